#include "base/command.h"

#include "base/clock.h"
#include "base/mem.h"
#include "base/strbuf.h"
#include "base/text.h"

#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
    PIECE = 4096,
    END_PAUSE_US = 1000,
    NOT_EXECUTABLE = 126, /* the shell's exit codes */
    NOT_FOUND = 127,
};

enum { PRINTED, COMPLAINTS, STREAMS };

struct command {
    pid_t child;    /* leads a process group of its own */
    int64_t end_ms; /* clock_monotonic_ms: then its time is over */
    int fds[STREAMS];
    struct buffer texts[STREAMS];
};

/* Returns an error number, or 0. */
static int command_close_our_files(posix_spawn_file_actions_t *files)
{
#if __GLIBC_PREREQ(2, 34)
    return posix_spawn_file_actions_addclosefrom_np(files, STDERR_FILENO + 1);
#else
    /* A file that another thread opens from now on is closed only by its own O_CLOEXEC. */
    DIR *folder = opendir("/proc/self/fd");

    if (folder == NULL) {
        return errno;
    }
    for (const struct dirent *entry; (entry = readdir(folder)) != NULL;) {
        int fd = (int)strtol(entry->d_name, NULL, 10);

        if (fd > STDERR_FILENO) {
            posix_spawn_file_actions_addclose(files, fd);
        }
    }
    closedir(folder);
    return 0;
#endif
}

/* As posix_spawn, with its result. `files` sets the child's standard streams, and is added to: the
 * child gets no other file of ours, and no blocked signal. It leads a process group of its own:
 * Ctrl-C is for us, and what the child starts can be ended with it. */
static int command_spawn(const char *path, char *const argv[], posix_spawn_file_actions_t *files,
                         pid_t *child_out)
{
    posix_spawnattr_t attributes;
    sigset_t none;
    sigset_t usual;
    int cause = command_close_our_files(files);

    if (cause != 0) {
        return cause;
    }
    sigemptyset(&none);
    sigemptyset(&usual);
    sigaddset(&usual, SIGPIPE);
    posix_spawnattr_init(&attributes);
    posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGMASK |
                                              POSIX_SPAWN_SETSIGDEF);
    posix_spawnattr_setpgroup(&attributes, 0);
    posix_spawnattr_setsigmask(&attributes, &none);
    posix_spawnattr_setsigdefault(&attributes, &usual);
    cause = posix_spawn(child_out, path, files, &attributes, argv, environ);
    posix_spawnattr_destroy(&attributes);
    return cause;
}

static int command_spawn_shell(struct command *command, const char *line, const int ends[STREAMS])
{
    char *const argv[] = {(char[]){"sh"}, (char[]){"-c"}, mem_text(line), NULL};
    posix_spawn_file_actions_t files;
    int cause;

    posix_spawn_file_actions_init(&files);
    posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
    posix_spawn_file_actions_adddup2(&files, ends[PRINTED], STDOUT_FILENO);
    posix_spawn_file_actions_adddup2(&files, ends[COMPLAINTS], STDERR_FILENO);
    cause = command_spawn("/bin/sh", argv, &files, &command->child);
    posix_spawn_file_actions_destroy(&files);
    free(argv[2]);
    return cause;
}

static bool command_start(struct command *command, const char *line, struct err *err)
{
    int ends[STREAMS] = {-1, -1};
    int cause = 0;

    for (size_t i = 0; i < STREAMS; i++) {
        int pipe_ends[2];

        if (pipe2(pipe_ends, O_CLOEXEC) != 0) {
            cause = errno;
            break;
        }
        command->fds[i] = pipe_ends[0];
        ends[i] = pipe_ends[1];
    }
    cause = cause != 0 ? cause : command_spawn_shell(command, line, ends);
    for (size_t i = 0; i < STREAMS; i++) {
        if (ends[i] >= 0) {
            close(ends[i]);
        }
    }
    return cause == 0 ||
           err_set(err, ERR_TEMPORARY, cause, "can't be started: %s", strerror(cause));
}

/* Takes a piece of what has come. What is too much is read, too, and forgotten. */
static void command_take(struct command *command, size_t stream)
{
    char piece[PIECE];
    ssize_t got = read(command->fds[stream], piece, sizeof(piece));
    struct buffer *text = &command->texts[stream];

    if (got <= 0) {
        close(command->fds[stream]);
        command->fds[stream] = -1;
    } else if (text->size + (size_t)got <= COMMAND_PRINTED_BYTES_MAX) {
        buffer_put(text, piece, (size_t)got);
        *buffer_room(text, 1) = '\0';
    }
}

/* False: the time is over. */
static bool command_read_all(struct command *command)
{
    while (command->fds[PRINTED] >= 0 || command->fds[COMPLAINTS] >= 0) {
        struct pollfd fds[STREAMS] = {{.fd = command->fds[PRINTED], .events = POLLIN},
                                      {.fd = command->fds[COMPLAINTS], .events = POLLIN}};
        int64_t left_ms = command->end_ms - clock_monotonic_ms();

        if (left_ms <= 0) {
            return false;
        }
        if (poll(fds, STREAMS, (int)left_ms) <= 0) {
            continue;
        }
        for (size_t i = 0; i < STREAMS; i++) {
            if (fds[i].revents != 0) {
                command_take(command, i);
            }
        }
    }
    return true;
}

/* The program may have closed its output before it ends. False: the time is over. */
static bool await_end(const struct command *command, int *status_out)
{
    while (waitpid(command->child, status_out, WNOHANG) != command->child) {
        if (clock_monotonic_ms() >= command->end_ms) {
            return false;
        }
        usleep(END_PAUSE_US);
    }
    return true;
}

/* The last line that isn't empty; it belongs to the text. */
static const char *last_line(char *text)
{
    const char *line;
    char *end = text + strlen(text);

    while (end > text && isspace((unsigned char)end[-1])) {
        *--end = '\0';
    }
    line = strrchr(text, '\n');
    line = line != NULL ? line + 1 : text;
    text_clean(text + (line - text), strlen(line) + 1);
    return line;
}

static bool command_judge(int status, char *complaints, struct err *err)
{
    int code = WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
    const char *why = complaints != NULL ? last_line(complaints) : "it printed no reason";

    return code == 0 ||
           err_set(err, code == NOT_FOUND || code == NOT_EXECUTABLE ? ERR_SETTINGS : ERR_TEMPORARY,
                   code, "ended with exit code %d: %s", code, why);
}

bool command_run(const char *line, int64_t timeout_ms, char **printed_out, struct err *err)
{
    struct command command = {.fds = {-1, -1}, .end_ms = clock_monotonic_ms() + timeout_ms};
    int status;
    bool done = command_start(&command, line, err);

    if (done && !(command_read_all(&command) && await_end(&command, &status))) {
        done =
            err_set(err, ERR_TEMPORARY, 0, "hasn't ended within %" PRId64 " s", timeout_ms / 1000);
        kill(-command.child, SIGKILL);
        (void)waitpid(command.child, &status, 0);
    } else {
        done = done && command_judge(status, command.texts[COMPLAINTS].at, err);
    }
    if (done) {
        *printed_out = text_trimmed(strbuf_text(&command.texts[PRINTED]));
    }
    for (size_t i = 0; i < STREAMS; i++) {
        if (command.fds[i] >= 0) {
            close(command.fds[i]);
        }
        buffer_deinit(&command.texts[i]);
    }
    return done;
}
