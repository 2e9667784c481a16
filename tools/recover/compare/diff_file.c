#include "recover/compare/diff_internal.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

/* What stands before a candidate's key. */
struct candidate_head {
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
                   "a temporary file in %s: %s. Set TMPDIR to use another folder",
                   diff_file_folder(), strerror(cause));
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

void diff_file_add(FILE *file, struct candidate_list *list, const struct candidate *candidate)
{
    const struct candidate_head head = {
        .xmins = {candidate->xmins[IN_COPY], candidate->xmins[IN_SOURCE]},
        .key_size = (uint32_t)strlen(candidate->key) + 1};

    if (list->count++ == 0) {
        list->from = ftello(file);
    }
    fwrite(&head, sizeof(head), 1, file);
    fwrite(candidate->key, 1, head.key_size, file);
}

int64_t diff_file_size(const struct candidate *candidate)
{
    return (int64_t)(sizeof(struct candidate_head) + strlen(candidate->key) + 1);
}

bool diff_file_take(FILE *file, struct buffer *room, struct candidate *candidate_out,
                    struct err *err)
{
    struct candidate_head head;

    if (!diff_file_read(file, &head, sizeof(head), err) ||
        !diff_file_read(file, buffer_room(room, head.key_size), head.key_size, err)) {
        return false;
    }
    *candidate_out =
        (struct candidate){.key = room->at, .xmins = {head.xmins[IN_COPY], head.xmins[IN_SOURCE]}};
    return true;
}
