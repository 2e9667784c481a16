/* The format is that of the AWS command line: [NAME] in credentials, [profile NAME] or [default] in
 * config, then `name = value`. Indented lines belong to the setting above them, and none of those
 * is for us. */
#include "kafka/login/aws_files.h"

#include "base/mem.h"
#include "base/text.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

enum { FILE_MIB_MAX = 1 };

const char *aws_variable(const char *name)
{
    const char *value = getenv(name);

    return value != NULL && *value != '\0' ? value : NULL;
}

static bool read_file(struct aws_file *file, const char *variable, const char *name,
                      struct err *err)
{
    const char *set = aws_variable(variable);
    const char *home = aws_variable("HOME");
    FILE *stream;
    size_t size;
    bool done;

    if (set != NULL) {
        file->path = mem_text(set);
    } else {
        file->path = mem_print("%s/.aws/%s", home != NULL ? home : "", name);
    }
    stream = fopen(file->path, "re");
    if (stream == NULL) {
        file->cause = errno;
        return true;
    }
    done = text_read(stream, file->path, FILE_MIB_MAX, &file->text, &size, err);
    fclose(stream);
    return done;
}

bool aws_files_read(struct aws_files *files, struct err *err)
{
    *files = (struct aws_files){0};
    return read_file(&files->credentials, "AWS_SHARED_CREDENTIALS_FILE", "credentials", err) &&
           read_file(&files->config, "AWS_CONFIG_FILE", "config", err);
}

void aws_files_deinit(struct aws_files *files)
{
    free(files->credentials.path);
    free(files->credentials.text);
    free(files->config.path);
    free(files->config.text);
    *files = (struct aws_files){0};
}

/* [NAME] or [profile NAME], also with blanks and quotation marks as the AWS command line writes
 * them. */
static bool is_section(const char *line, size_t size, const char *profile)
{
    const char *begin = line + 1;
    const char *end = memchr(line, ']', size);

    if (end == NULL) {
        return false;
    }
    text_trim(&begin, &end);
    if (end - begin > 8 && strncmp(begin, "profile", 7) == 0 && strchr(" \t", begin[7]) != NULL) {
        begin += 8;
        text_trim(&begin, &end);
    }
    if (end - begin >= 2 && strchr("\"'", *begin) != NULL && end[-1] == *begin) {
        begin++;
        end--;
    }
    return strlen(profile) == (size_t)(end - begin) &&
           memcmp(begin, profile, (size_t)(end - begin)) == 0;
}

/* The value if the line sets `name`. A comment may stand behind it. */
static char *value_in(const char *line, size_t size, const char *name)
{
    const char *equals = memchr(line, '=', size);
    const char *comment = memmem(line, size, " #", 2);
    const char *begin = line;
    const char *end = equals;

    if (equals == NULL) {
        return NULL;
    }
    text_trim(&begin, &end);
    if (strlen(name) != (size_t)(end - begin) || strncasecmp(begin, name, strlen(name)) != 0) {
        return NULL;
    }
    begin = equals + 1;
    end = comment != NULL && comment > equals ? comment : line + size;
    text_trim(&begin, &end);
    return begin < end ? mem_print("%.*s", (int)(end - begin), begin) : NULL;
}

/* Of a setting that is there twice the last one counts. */
static char *find(const struct aws_file *file, const char *profile, const char *name)
{
    bool is_ours = false;
    char *found = NULL;
    size_t size;

    for (const char *line = file->text; line != NULL && *line != '\0'; line += size) {
        size = strcspn(line, "\n");
        if (*line == '[') {
            is_ours = is_section(line, size, profile);
        } else if (is_ours && strchr("#; \t", *line) == NULL) {
            char *value = value_in(line, size, name);

            if (value != NULL) {
                free(found);
                found = value;
            }
        }
        size += line[size] == '\n';
    }
    return found;
}

char *aws_files_value(const struct aws_files *files, const char *profile, const char *name)
{
    char *value = find(&files->credentials, profile, name);

    return value != NULL ? value : find(&files->config, profile, name);
}
