/* SQLite's temporary files, written late and in large pieces.
 *
 * A GROUP BY or ORDER BY over a batch doesn't fit into SQLite's cache, so SQLite sorts in a file.
 * It writes that file page by page, which costs four times as much as pieces of 64 KiB do. A larger
 * cache would avoid the file, but each sort of a statement would take that much memory.
 *
 * Each file keeps one piece that isn't written yet. While a pipeline's SQL runs, all files together
 * may keep an eighth of its memory limit more. So one sort of a batch is mostly never written.
 *
 * The ledger's VFS is the default one, but for these files. They keep their own methods too, but
 * for those that touch their bytes. A write that fails is told by the next of these calls. */
#include "ledger/ledger_internal.h"

#include "base/mem.h"

#include <stdlib.h>
#include <string.h>

enum { PIECE_BYTES = 64 * 1024, MEMORY_PART = 8 };

struct ledger_vfs {
    sqlite3_vfs base;
    sqlite3_vfs *real;
    char *name;
    int64_t more_pieces; /* of all files, beside the first of each */
};

struct temporary_file {
    sqlite3_io_methods methods; /* first: the file points here */
    const sqlite3_io_methods *real;
    struct ledger_vfs *vfs;
    sqlite3_int64 offset, size; /* these bytes of the file are only in the pieces */
    char **pieces;
    int64_t count;
};

static struct temporary_file *temporary_of(const sqlite3_file *file)
{
    return (struct temporary_file *)(uintptr_t)file->pMethods;
}

static void piece_add(struct temporary_file *own)
{
    own->pieces = mem_grow(own->pieces, (size_t)own->count + 1, sizeof(*own->pieces));
    own->pieces[own->count++] = mem_grow(NULL, PIECE_BYTES, 1);
}

/* Where the kept byte `at` is. *part_out: so many of `size` bytes are in the same piece. */
static char *piece_find(const struct temporary_file *own, int64_t at, int64_t size, int *part_out)
{
    int64_t left = PIECE_BYTES - at % PIECE_BYTES;

    *part_out = (int)(size < left ? size : left);
    return own->pieces[at / PIECE_BYTES] + at % PIECE_BYTES;
}

/* False: the file can't keep so many bytes more. */
static bool temporary_make_room(struct temporary_file *own, int size)
{
    while (own->size + size > own->count * PIECE_BYTES) {
        if (own->vfs->more_pieces >= sqlite3_hard_heap_limit64(-1) / MEMORY_PART / PIECE_BYTES) {
            return false;
        }
        piece_add(own);
        own->vfs->more_pieces++;
    }
    return true;
}

static int temporary_flush(sqlite3_file *file)
{
    struct temporary_file *own = temporary_of(file);
    int code = SQLITE_OK;
    int part = 0;

    for (int64_t at = 0; code == SQLITE_OK && at < own->size; at += part) {
        const char *piece = piece_find(own, at, own->size - at, &part);

        code = own->real->xWrite(file, piece, part, own->offset + at);
    }
    own->size = code == SQLITE_OK ? 0 : own->size; /* else every later call tries again */
    return code;
}

static int temporary_write(sqlite3_file *file, const void *bytes, int size, sqlite3_int64 offset)
{
    struct temporary_file *own = temporary_of(file);

    if (offset != own->offset + own->size || !temporary_make_room(own, size)) {
        int code = temporary_flush(file);

        if (code != SQLITE_OK) {
            return code;
        }
        own->offset = offset;
    }
    if (!temporary_make_room(own, size)) {
        return own->real->xWrite(file, bytes, size, offset);
    }
    for (int done = 0, part = 0; done < size; done += part) {
        char *to = piece_find(own, own->size + done, size - done, &part);

        memcpy(to, (const char *)bytes + done, (size_t)part);
    }
    own->size += size;
    return SQLITE_OK;
}

static int temporary_read(sqlite3_file *file, void *bytes, int size, sqlite3_int64 offset)
{
    const struct temporary_file *own = temporary_of(file);

    if (offset < own->offset || offset + size > own->offset + own->size) {
        int code = temporary_flush(file);

        return code != SQLITE_OK ? code : own->real->xRead(file, bytes, size, offset);
    }
    for (int done = 0, part = 0; done < size; done += part) {
        const char *from = piece_find(own, offset - own->offset + done, size - done, &part);

        memcpy((char *)bytes + done, from, (size_t)part);
    }
    return SQLITE_OK;
}

static int temporary_truncate(sqlite3_file *file, sqlite3_int64 size)
{
    int code = temporary_flush(file);

    return code != SQLITE_OK ? code : temporary_of(file)->real->xTruncate(file, size);
}

static int temporary_size(sqlite3_file *file, sqlite3_int64 *size_out)
{
    int code = temporary_flush(file);

    return code != SQLITE_OK ? code : temporary_of(file)->real->xFileSize(file, size_out);
}

/* The file is deleted now, so the pieces aren't written. */
static int temporary_close(sqlite3_file *file)
{
    struct temporary_file *own = temporary_of(file);

    file->pMethods = own->real;
    own->vfs->more_pieces -= own->count - 1;
    while (own->count > 0) {
        free(own->pieces[--own->count]);
    }
    free(own->pieces);
    free(own);
    return file->pMethods->xClose(file);
}

static int vfs_open(sqlite3_vfs *vfs, const char *name, sqlite3_file *file, int flags,
                    int *flags_out)
{
    const int sorts = SQLITE_OPEN_TEMP_JOURNAL | SQLITE_OPEN_DELETEONCLOSE;
    sqlite3_vfs *real = ((struct ledger_vfs *)vfs)->real;
    int code = real->xOpen(real, name, file, flags, flags_out);
    struct temporary_file *own;

    if (code != SQLITE_OK || (flags & sorts) != sorts) {
        return code;
    }
    own = mem_zero(sizeof(*own));
    own->vfs = (struct ledger_vfs *)vfs;
    piece_add(own);
    own->real = file->pMethods;
    own->methods = *file->pMethods;
    own->methods.iVersion = 1; /* without xFetch, which would read past the pieces */
    own->methods.xWrite = temporary_write;
    own->methods.xRead = temporary_read;
    own->methods.xTruncate = temporary_truncate;
    own->methods.xFileSize = temporary_size;
    own->methods.xClose = temporary_close;
    file->pMethods = &own->methods;
    return SQLITE_OK;
}

const char *ledger_temporary_open(struct ledger *ledger)
{
    sqlite3_vfs *real = sqlite3_vfs_find(NULL);
    struct ledger_vfs *vfs;

    if (real == NULL) {
        return NULL; /* SQLite can't start: opening the database says why */
    }
    vfs = mem_zero(sizeof(*vfs));
    *vfs = (struct ledger_vfs){
        .base = *real, .real = real, .name = mem_print("ledger-%p", (void *)ledger)};
    vfs->base.zName = vfs->name;
    vfs->base.xOpen = vfs_open;
    ledger->vfs = vfs;
    return sqlite3_vfs_register(&vfs->base, 0) == SQLITE_OK ? vfs->name : NULL;
}

void ledger_temporary_close(struct ledger *ledger)
{
    if (ledger->vfs != NULL) {
        sqlite3_vfs_unregister(&ledger->vfs->base);
        free(ledger->vfs->name);
        free(ledger->vfs);
    }
}
