/* A command has one of two forms:
 *
 *     [env -C FOLDER] oncesink-recover COMMAND [--set …] FILE [OPTION…]
 *     [env -C FOLDER] oncesinkd [--set …] OPTION… FILE
 *
 * The job's --set comes before FILE, so that half a command names no job at all. It also comes
 * before the advised options, so that these win. Unlike `cd`, `env -C` works behind sudo and
 * kubectl exec. A job without a file has its -b, -t and --table in place of FILE. */
#include "base/advice.h"

#include "base/mem.h"
#include "base/text.h"

#include <dirent.h>
#include <stdarg.h>
#include <string.h>
#include <unistd.h>

/* Each is quoted. One that was cut fills a command alone, so it is never printed. */
static struct advice_job {
    char folder[ADVICE_SIZE];
    char options[ADVICE_SIZE];
    char file[ADVICE_SIZE];
    bool is_ledger; /* the file is one, which only oncesink-recover takes */
} the_job = {.file = "FILE"};

/* Adds the word, quoted, between two texts. */
static void add_word(char text[ADVICE_SIZE], const char *before, const char *word,
                     const char *after)
{
    const size_t used = strlen(text);
    char *quoted = text_shell_word(word);

    snprintf(text + used, ADVICE_SIZE - used, "%s%s%s", before, quoted, after);
    free(quoted);
}

/* The file's name for another process, quoted. A link stays: in a ConfigMap's volume it leads to a
 * folder that no other pod has. But the name of a descriptor is only ours. */
static char *name_for_others(const char *file)
{
    char *real = file == NULL ? NULL : realpath(file, NULL);
    bool is_descriptor;
    char *word;

    if (real == NULL) {
        return mem_text("FILE");
    }
    is_descriptor = strcmp(file, "/dev/stdin") == 0 || strstr(file, "/fd/") != NULL;
    word = advice_path(is_descriptor ? real : file);
    free(real);
    return word;
}

void advice_set_job(const char *file, const char *flags, const char *options, bool needs_folder)
{
    char *path = name_for_others(file);
    char *folder = needs_folder ? getcwd(NULL, 0) : NULL;

    the_job = (struct advice_job){0};
    snprintf(the_job.file, sizeof(the_job.file), "%s", flags == NULL ? path : flags);
    snprintf(the_job.options, sizeof(the_job.options), "%s", options == NULL ? "" : options);
    if (folder != NULL) {
        add_word(the_job.folder, "env -C ", folder, " ");
    }
    free(folder);
    free(path);
}

void advice_set_ledger(const char *path)
{
    advice_set_job(path, NULL, NULL, false);
    the_job.is_ledger = true;
}

/* `command`: NULL for oncesinkd. False: it doesn't fit. */
static bool advice_write(struct advice *advice, const struct advice_job *job, const char *command,
                         const char *options)
{
    if (command == NULL) {
        return snprintf(advice->text, ADVICE_SIZE, "%soncesinkd%s%s %s", job->folder, job->options,
                        options, job->is_ledger ? "FILE" : job->file) < ADVICE_SIZE;
    }
    return snprintf(advice->text, ADVICE_SIZE, "%soncesink-recover %s%s %s%s", job->folder, command,
                    job->options, job->file, options) < ADVICE_SIZE;
}

struct advice advice_command(const char *format, ...)
{
    static const struct advice_job TOO_LONG = {
        .options = " (in the folder of the job and with each of its --set)", .file = "FILE"};
    struct advice advice;
    char words[ADVICE_SIZE];
    char options[ADVICE_SIZE] = "";
    char *rest = words;
    const char *command;
    va_list values;

    va_start(values, format);
    vsnprintf(words, sizeof(words), format, values);
    va_end(values);
    command = words[0] == '-' ? NULL : strsep(&rest, " ");
    while (rest != NULL) {
        const char *word = strsep(&rest, " ");
        const size_t used = strlen(options);

        if (strcmp(word, "delivered|missing") == 0) { /* the user chooses */
            snprintf(options + used, sizeof(options) - used, " %s", word);
        } else {
            add_word(options, " ", word, "");
        }
    }
    if (!advice_write(&advice, &the_job, command, options)) {
        advice_write(&advice, &TOO_LONG, command, options);
    }
    return advice;
}

char *advice_path(const char *path)
{
    char *here = path[0] == '/' ? NULL : getcwd(NULL, 0);
    char *whole = here == NULL ? mem_text(path) : mem_print("%s/%s", here, path);
    char *word = text_shell_word(whole);

    free(whole);
    free(here);
    return word;
}

char *advice_ledger_files(const char *path)
{
    const char *slash = strrchr(path, '/');
    const char *name = slash == NULL ? path : slash + 1;
    char *folder = mem_print("%.*s.", (int)(name - path), path);
    char *word = advice_path(path);
    DIR *files = opendir(folder);
    bool has_others = files == NULL;
    char *words;

    for (const struct dirent *file; !has_others && (file = readdir(files)) != NULL;) {
        if (strncmp(file->d_name, name, strlen(name)) == 0) {
            const char *end = file->d_name + strlen(name);

            has_others = *end != '\0' && strcmp(end, "-wal") != 0 && strcmp(end, "-shm") != 0 &&
                         strcmp(end, ".lock") != 0;
        }
    }
    /* The pattern is better where it is safe: no command complains of a file that isn't there. */
    words = has_others ? mem_print("%s %s-wal %s-shm %s.lock", word, word, word, word)
                       : mem_print("%s*", word);
    if (files != NULL) {
        closedir(files);
    }
    free(word);
    free(folder);
    return words;
}

struct advice advice_wrong_folder(const char *ledger_path)
{
    struct advice advice = {""};

    if (ledger_path[0] != '/') {
        char *path = advice_path(ledger_path);

        snprintf(
            advice.text, ADVICE_SIZE,
            "this may be the wrong folder, since ledger.path is relative and means %.600s here. "
            "Run this in the job's folder (a service has /var/lib/oncesink/NAME). If you are "
            "there, ",
            path);
        free(path);
    }
    return advice;
}
