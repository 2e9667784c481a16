/* The paths are those of tools/systemd/oncesinkd@.service. Systemd makes the job's folder at the
 * service's first start: without this folder the job runs in another way. */
#include "recover/as_service.h"

#include "base/mem.h"

#include <errno.h>
#include <limits.h>
#include <signal.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

static const char SETTINGS[] = "/etc/oncesink/";
static const char ENDING[] = ".conf";

static bool is_folder(const char *path)
{
    struct stat found;

    return stat(path, &found) == 0 && S_ISDIR(found.st_mode);
}

/* The NAME of /etc/oncesink/NAME.conf, if systemd runs that job; else NULL. */
static char *find_job(const char *path)
{
    const size_t start = strlen(SETTINGS);
    const size_t size = strlen(path);
    char *job;
    char *folder;
    bool runs;

    if (size <= start + strlen(ENDING) || strncmp(path, SETTINGS, start) != 0 ||
        strcmp(path + size - strlen(ENDING), ENDING) != 0 || strchr(path + start, '/') != NULL) {
        return NULL;
    }
    job = mem_print("%.*s", (int)(size - start - strlen(ENDING)), path + start);
    folder = mem_print("/var/lib/oncesink/%s", job);
    runs = is_folder("/run/systemd/system") && is_folder(folder);
    free(folder);
    if (!runs) {
        free(job);
        return NULL;
    }
    return job;
}

/* Systemd takes $$ for a $, and $NAME for a variable. */
static char *escape(const char *text)
{
    char *escaped = mem_zero(2 * strlen(text) + 1);
    char *to = escaped;

    for (; *text != '\0'; text++) {
        if (*text == '$') {
            *to++ = '$';
        }
        *to++ = *text;
    }
    return escaped;
}

[[noreturn]] static void fail(const char *what, int cause)
{
    struct err err;

    err_set(&err, ERR_FAILED, cause, "%s: %s", what, strerror(cause));
    exit(command_line_failed(&err));
}

/* Runs a program to its end, and returns its status. Ctrl-C ends the program, not this process. */
static int run(char **argv)
{
    pid_t child;
    int cause = posix_spawnp(&child, argv[0], NULL, NULL, argv, environ);
    int status = 0;

    if (cause != 0) {
        fail(argv[0], cause);
    }
    signal(SIGINT, SIG_IGN);
    waitpid(child, &status, 0);
    return status;
}

/* Ctrl-C only ends systemd-run, so the service is stopped then. (With --pty it would get the
 * Ctrl-C, but also the next lines that somebody has pasted.) */
[[noreturn]] static void run_as(const char *job, int argc, char **argv,
                                const struct command_line *line)
{
    char program[PATH_MAX] = "";
    char *unit = mem_print("oncesink-recover-%ld.service", (long)getpid());
    char *stop[] = {"systemctl", "stop", unit, NULL};
    char *begin[] = {
        "systemd-run",
        "--quiet",
        "--pipe",
        "--collect",
        mem_print("--unit=%s", unit),
        "--property=User=oncesink",
        mem_print("--property=WorkingDirectory=/var/lib/oncesink/%s", job),
        mem_print("--property=LoadCredential=password:oncesinkd.%s.password", job),
        program,
        strchr(argv[0], ' ') + 1, /* behind "oncesink-recover" */
    };
    const size_t count = sizeof(begin) / sizeof(begin[0]);
    char **all = mem_array(count + (size_t)argc, sizeof(*all)); /* the last one stays NULL */
    int status;

    if (readlink("/proc/self/exe", program, sizeof(program) - 1) < 0) {
        fail("/proc/self/exe", errno);
    }
    memcpy(all, begin, sizeof(begin));
    for (int i = 1; i < argc; i++) {
        /* the service has another working directory */
        bool is_path = argv[i] == line->file || argv[i] == line->copy || argv[i] == line->metrics;
        char *path = is_path ? command_line_absolute(argv[i]) : NULL;

        all[count + (size_t)i - 1] = escape(is_path ? path : argv[i]);
        free(path);
    }
    status = run(all);
    if (WIFSIGNALED(status)) {
        run(stop);
        exit(128 + WTERMSIG(status)); /* as a shell says it */
    }
    exit(WEXITSTATUS(status));
}

void as_service(int argc, char **argv, const struct command_line *line)
{
    char *path = line->file == NULL ? NULL : command_line_absolute(line->file);
    char *job = path != NULL && geteuid() == 0 ? find_job(path) : NULL;

    free(path);
    if (job != NULL) {
        run_as(job, argc, argv, line);
    }
}
