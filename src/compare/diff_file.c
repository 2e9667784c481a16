#include "compare/diff_internal.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

/* What stands before a suspect's key. */
struct suspect_head {
    uint32_t xmins[TABLE_SIDES];
    uint32_t key_size;
};

static const char *diff_file_folder(void)
{
    const char *folder = getenv("TMPDIR");

    return folder == NULL || folder[0] == '\0' ? "/tmp" : folder;
}

static bool diff_file_refuse(int cause, struct err *err)
{
    return err_set(err, ERR_FAILED, cause,
                   "a temporary file in %s: %s. TMPDIR names another folder", diff_file_folder(),
                   strerror(cause));
}

bool diff_file_open(FILE **file_out, struct err *err)
{
    char *path = mem_print("%s/oncesink-XXXXXX", diff_file_folder());
    int fd = mkostemp(path, O_CLOEXEC);
    FILE *file = fd < 0 ? NULL : fdopen(fd, "w+");
    int cause = errno;

    if (fd >= 0) {
        unlink(path);
    }
    free(path);
    if (file == NULL) {
        if (fd >= 0) {
            close(fd);
        }
        return diff_file_refuse(cause, err);
    }
    *file_out = file;
    return true;
}

void diff_file_close(FILE *file)
{
    if (file != NULL) {
        fclose(file);
    }
}

bool diff_file_seek(FILE *file, int64_t from, struct err *err)
{
    if (fseeko(file, from, SEEK_SET) != 0) {
        return diff_file_refuse(errno, err);
    }
    return ferror(file) == 0 ||
           diff_file_refuse(ENOSPC, err); /* an earlier write's errno is gone */
}

bool diff_file_read(FILE *file, void *to, size_t size, struct err *err)
{
    return fread(to, 1, size, file) == size || diff_file_refuse(EIO, err);
}

void diff_file_add(FILE *file, struct diff_slice *slice, const struct suspect *suspect)
{
    const struct suspect_head head = {.xmins = {suspect->xmins[IN_COPY], suspect->xmins[IN_SOURCE]},
                                      .key_size = (uint32_t)strlen(suspect->key) + 1};

    if (slice->count++ == 0) {
        slice->from = ftello(file);
    }
    fwrite(&head, sizeof(head), 1, file);
    fwrite(suspect->key, 1, head.key_size, file);
}

int64_t diff_file_size(const struct suspect *suspect)
{
    return (int64_t)(sizeof(struct suspect_head) + strlen(suspect->key) + 1);
}

bool diff_file_take(FILE *file, struct buffer *room, struct suspect *suspect_out, struct err *err)
{
    struct suspect_head head;

    if (!diff_file_read(file, &head, sizeof(head), err) ||
        !diff_file_read(file, buffer_room(room, head.key_size), head.key_size, err)) {
        return false;
    }
    *suspect_out =
        (struct suspect){.key = room->at, .xmins = {head.xmins[IN_COPY], head.xmins[IN_SOURCE]}};
    return true;
}
