/* SQLite's temporary files, written in large pieces.
 *
 * A GROUP BY or ORDER BY over a batch doesn't fit into SQLite's cache, so SQLite sorts in a file.
 * It writes that file page by page, which costs four times as much as pieces of 64 KiB do. A larger
 * cache would avoid the file, but each sort of a statement would take that much memory.
 *
 * The ledger's VFS is the default one, but for these files. They keep their own methods too, but
 * for those that touch their bytes. A write that fails is told by the next of these calls. */
#include "ledger/ledger_internal.h"

#include "base/mem.h"

#include <stdlib.h>
#include <string.h>

enum { PIECE_BYTES = 64 * 1024 };

struct ledger_vfs {
    sqlite3_vfs base;
    sqlite3_vfs *real;
    char *name;
};

struct temporary_file {
    sqlite3_io_methods methods; /* first: the file points here */
    const sqlite3_io_methods *real;
    sqlite3_int64 offset; /* in the file, of `piece` */
    int size;             /* of `piece`: these bytes aren't written yet */
    char piece[PIECE_BYTES];
};

static struct temporary_file *temporary_of(const sqlite3_file *file)
{
    return (struct temporary_file *)(uintptr_t)file->pMethods;
}

static int temporary_flush(sqlite3_file *file)
{
    struct temporary_file *own = temporary_of(file);
    int code =
        own->size == 0 ? SQLITE_OK : own->real->xWrite(file, own->piece, own->size, own->offset);

    own->size = code == SQLITE_OK ? 0 : own->size; /* else every later call tries again */
    return code;
}

static int temporary_write(sqlite3_file *file, const void *bytes, int size, sqlite3_int64 offset)
{
    struct temporary_file *own = temporary_of(file);

    if (offset != own->offset + own->size || size > PIECE_BYTES - own->size) {
        int code = temporary_flush(file);

        if (code != SQLITE_OK) {
            return code;
        }
        own->offset = offset;
    }
    if (size > PIECE_BYTES) {
        return own->real->xWrite(file, bytes, size, offset);
    }
    memcpy(own->piece + own->size, bytes, (size_t)size);
    own->size += size;
    return SQLITE_OK;
}

static int temporary_read(sqlite3_file *file, void *bytes, int size, sqlite3_int64 offset)
{
    int code = temporary_flush(file);

    return code != SQLITE_OK ? code : temporary_of(file)->real->xRead(file, bytes, size, offset);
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

/* The file is deleted now, so the last piece isn't written. */
static int temporary_close(sqlite3_file *file)
{
    struct temporary_file *own = temporary_of(file);

    file->pMethods = own->real;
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
    own->real = file->pMethods;
    own->methods = *file->pMethods;
    own->methods.iVersion = 1; /* without xFetch, which would read past the piece */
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
