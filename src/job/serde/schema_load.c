/* A .proto file is first compiled without its imports, since an import that is only there for
 * options needs no file. If that fails, its imports are read, and theirs.
 *
 * An import is looked for in the file's folder. One with a folder in its name is looked for in the
 * folders above, too: shop/order.proto imports the file beside it as "shop/money.proto". An import
 * that isn't found is left out, and proto_new tells whether it is needed. */
#include "job/serde/schema_load.h"

#include "base/mem.h"
#include "base/strlist.h"
#include "base/text.h"
#include "formats/proto.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

enum {
    FILES_MIB_MAX = 64, /* of a schema with its imports */
    IMPORTS_MAX = 1000, /* different ones */
    FOLDERS_ABOVE_MAX = 8,
    READ_BYTES = 16 * 1024,
};

struct loading {
    const char *path;                          /* of the schema itself */
    size_t size;                               /* of all that was read */
    struct schema_file files[IMPORTS_MAX + 1]; /* each after its imports; owns the bytes */
    size_t count;
    struct strlist imports; /* that were looked for */
    bool has_failed;
    struct err *err;
};

static bool refuse_reading(const char *path, struct err *err)
{
    if (errno == EISDIR) {
        return err_set(err, ERR_SETTINGS, errno, "%s is a folder: name the schema's file", path);
    }
    return err_set(err, ERR_SETTINGS, errno, "%s can't be read: %s%s", path, strerror(errno),
                   path[0] == '/' ? ""
                                  : "; give its whole path: a relative path starts at the working "
                                    "directory, not at the settings file");
}

/* Not by text_read: a compiled schema is no text. The caller frees file->at. */
static bool loading_read(struct loading *loading, const char *path, struct schema_file *file)
{
    const size_t size_max = (size_t)FILES_MIB_MAX << 20;
    FILE *stream = fopen(path, "re");
    struct buffer bytes = {0};
    size_t size = READ_BYTES;
    const char *fault;
    size_t at;
    bool ok;

    if (stream == NULL) {
        return refuse_reading(path, loading->err);
    }
    while (size == READ_BYTES && loading->size <= size_max) {
        size = fread(buffer_room(&bytes, READ_BYTES), 1, READ_BYTES, stream);
        bytes.size += size;
        loading->size += size;
    }
    ok = ferror(stream) == 0 || refuse_reading(path, loading->err);
    fclose(stream);
    if (ok && loading->size > size_max) {
        ok = err_set(loading->err, ERR_SETTINGS, 0,
                     "%s: a schema may have at most %d MiB, with its imports", path, FILES_MIB_MAX);
    }
    /* A compiled schema has zero bytes, but not at its beginning. */
    fault = ok ? text_fault(bytes.at, bytes.size, &at) : NULL;
    if (fault != NULL && at == 0) {
        ok = err_set(loading->err, ERR_SETTINGS, 0, "%s: %s", path, fault);
    }
    if (!ok) {
        buffer_deinit(&bytes);
    }
    file->at = bytes.at;
    file->size = bytes.size;
    return ok;
}

/* The caller frees the path. NULL: there is no such file. */
static char *find_import(const char *schema, const char *name)
{
    const char *slash = strrchr(schema, '/');
    int folder = slash == NULL ? 0 : (int)(slash + 1 - schema);
    int above_max = strchr(name, '/') == NULL ? 0 : FOLDERS_ABOVE_MAX;

    for (int above = 0; above <= above_max; above++) {
        char *path =
            mem_print("%.*s%.*s%s", folder, schema, 3 * above, "../../../../../../../../", name);

        if (access(path, F_OK) == 0) {
            return path;
        }
        free(path);
    }
    return NULL;
}

static void loading_import(void *arg, const char *name)
{
    struct loading *loading = arg;
    struct schema_file file = {0};
    char *path;

    if (loading->has_failed || strlist_has(&loading->imports, name)) {
        return;
    }
    if (loading->imports.count == IMPORTS_MAX) {
        loading->has_failed = true;
        err_set(loading->err, ERR_SETTINGS, 0,
                "%s: at most %d imports are read; protoc --include_imports --descriptor_set_out "
                "combines more imports into one file",
                loading->path, IMPORTS_MAX);
        return;
    }
    strlist_add(&loading->imports, mem_text(name));
    file.name = loading->imports.items[loading->imports.count - 1];
    path = find_import(loading->path, name);
    if (path == NULL) {
        return;
    }
    if (loading_read(loading, path, &file)) {
        proto_imports(&file, loading_import, loading);
        loading->files[loading->count++] = file;
    } else {
        loading->has_failed = true;
    }
    free(path);
}

static struct schema *loading_make(struct loading *loading, const struct config_format *format)
{
    const char *message = format->message == NULL ? "" : format->message;
    enum schema_kind kind = format->kind == FORMAT_AVRO ? SCHEMA_AVRO : SCHEMA_PROTOBUF;
    struct schema_file file = {.name = loading->path};
    struct schema *schema;

    if (!loading_read(loading, loading->path, &file)) {
        return NULL;
    }
    schema = schema_new(kind, &file, 1, message, loading->err);
    if (schema == NULL && kind == SCHEMA_PROTOBUF) {
        proto_imports(&file, loading_import, loading);
    }
    loading->files[loading->count++] = file;
    if (loading->has_failed) {
        return NULL;
    }
    if (loading->count > 1) {
        schema = schema_new(kind, loading->files, loading->count, message, loading->err);
    }
    if (schema == NULL) {
        err_wrap(loading->err, "%s", loading->path);
    }
    return schema;
}

struct schema *schema_load(const struct config_format *format, uint64_t *hash, struct err *err)
{
    char *path = mem_print("%.*s", format->file_size, format->file);
    struct loading *loading = mem_zero(sizeof(*loading));
    struct schema *schema;

    loading->path = path;
    loading->err = err;
    schema = loading_make(loading, format);
    for (size_t i = 0; i < loading->count; i++) {
        if (hash != NULL) {
            *hash = bytes_fnv(
                *hash, (struct bytes){loading->files[i].at, (int64_t)loading->files[i].size});
        }
        free((void *)(uintptr_t)loading->files[i].at);
    }
    strlist_deinit(&loading->imports);
    free(loading);
    free(path);
    return schema;
}
