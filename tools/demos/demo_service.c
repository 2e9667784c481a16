/* The service is a child process that dies with this one. Its log goes to a file, and its ledger is
 * opened read-only. */
#include "demos/demo_service.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum {
    FILE_BYTES_MAX = DEMO_PATH_BYTES_MAX + 64,
    END_POLL_MS = 2,
    END_MS_MAX = 120000,
    BUSY_MS = 1000,
};

static void file_of_job(const struct demo_service *service, const char *ending,
                        char path_out[FILE_BYTES_MAX])
{
    snprintf(path_out, FILE_BYTES_MAX, "%s/%s%s", service->folder, service->job, ending);
}

static void find_program(struct demo_service *service)
{
    char self[DEMO_PATH_BYTES_MAX - 16];
    ssize_t size = readlink("/proc/self/exe", self, sizeof(self) - 1);

    if (size <= 0) {
        demo_give_up("can't find oncesinkd: %s", strerror(errno));
    }
    self[size] = '\0';
    *strrchr(self, '/') = '\0';
    snprintf(service->program, sizeof(service->program), "%s/oncesinkd", self);
    if (access(service->program, X_OK) != 0) {
        demo_give_up("%s: %s", service->program, strerror(errno));
    }
}

static void make_folder(struct demo_service *service)
{
    const char *base = getenv("TMPDIR");

    snprintf(service->folder, sizeof(service->folder), "%s/oncesink-demo-XXXXXX",
             base != NULL && base[0] != '\0' ? base : "/tmp");
    if (mkdtemp(service->folder) == NULL) {
        demo_give_up("can't create %s: %s", service->folder, strerror(errno));
    }
}

void demo_service_init(struct demo_service *service)
{
    *service = (struct demo_service){0};
    find_program(service);
    make_folder(service);
}

static void __attribute__((format(printf, 3, 4))) write_file(const struct demo_service *service,
                                                             const char *ending, const char *format,
                                                             ...)
{
    char path[FILE_BYTES_MAX];
    FILE *file;
    va_list args;

    file_of_job(service, ending, path);
    file = fopen(path, "a");
    if (file == NULL) {
        demo_give_up("can't write %s: %s", path, strerror(errno));
    }
    va_start(args, format);
    vfprintf(file, format, args);
    va_end(args);
    if (fclose(file) != 0) {
        demo_give_up("can't write %s: %s", path, strerror(errno));
    }
}

void demo_service_set_job(struct demo_service *service, const struct demo_topics *topics,
                          const char *limits, const char *pipeline)
{
    service->job = topics->output;
    write_file(service, ".conf",
               "job.name          = %s\n"
               "bootstrap.servers = %s\n"
               "input.topics      = %s\n"
               "output.topic      = %s\n"
               "%s"
               "\n"
               "# Small requests, so that a batch has several.\n"
               "producer.batch.num.messages = 500\n"
               "\n"
               "# The mock cluster tells of new records only when a fetch has waited its time.\n"
               "consumer.fetch.wait.max.ms = 20\n",
               topics->output, topics->bootstrap, topics->input, topics->output, limits);
    if (pipeline != NULL) {
        write_file(service, ".conf", "\npipeline.sql = %s.sql\n", topics->output);
        write_file(service, ".sql", "%s", pipeline);
    }
}

/* In the child. The parent has threads, so only system calls are safe before exec. */
[[noreturn]] static void become_service(const char *folder, char *const *argv, int log)
{
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    dup2(log, STDOUT_FILENO);
    dup2(log, STDERR_FILENO);
    if (chdir(folder) == 0) {
        execv(argv[0], argv);
    }
    _exit(127);
}

void demo_service_start(struct demo_service *service)
{
    char settings[FILE_BYTES_MAX];
    char path[FILE_BYTES_MAX];
    char *const argv[] = {service->program, settings, NULL};
    int log;

    file_of_job(service, ".conf", settings);
    file_of_job(service, ".log", path);
    log = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644);
    if (log < 0) {
        demo_give_up("can't write %s: %s", path, strerror(errno));
    }
    service->pid = fork();
    if (service->pid == 0) {
        become_service(service->folder, argv, log);
    }
    close(log);
    if (service->pid < 0) {
        demo_give_up("can't start a process: %s", strerror(errno));
    }
}

int demo_service_end(struct demo_service *service, int signal_number)
{
    const struct timespec pause = {.tv_nsec = END_POLL_MS * 1000000};
    int status;

    kill(service->pid, signal_number);
    for (int polls = 0; waitpid(service->pid, &status, WNOHANG) == 0; polls++) {
        if (polls > END_MS_MAX / END_POLL_MS) {
            demo_service_failed(service, "oncesinkd doesn't end");
        }
        nanosleep(&pause, NULL);
    }
    service->pid = 0;
    return status;
}

void demo_service_check(struct demo_service *service)
{
    int status;

    if (waitpid(service->pid, &status, WNOHANG) != 0) {
        demo_service_failed(service, "oncesinkd ended by itself");
    }
}

void demo_service_failed(const struct demo_service *service, const char *what)
{
    demo_give_up("%s; its log: %s/%s.log", what, service->folder, service->job);
}

static bool open_ledger(struct demo_service *service)
{
    char path[FILE_BYTES_MAX];

    if (service->ledger != NULL) {
        return true;
    }
    file_of_job(service, ".db", path);
    if (sqlite3_open_v2(path, &service->ledger, SQLITE_OPEN_READONLY, NULL) != SQLITE_OK) {
        demo_service_close_ledger(service);
        return false;
    }
    sqlite3_busy_timeout(service->ledger, BUSY_MS);
    return true;
}

bool demo_service_ask(struct demo_service *service, const char *sql, int64_t *numbers, int count)
{
    sqlite3_stmt *statement = NULL;
    bool found = open_ledger(service) &&
                 sqlite3_prepare_v2(service->ledger, sql, -1, &statement, NULL) == SQLITE_OK &&
                 sqlite3_step(statement) == SQLITE_ROW;

    for (int i = 0; found && i < count; i++) {
        numbers[i] = sqlite3_column_int64(statement, i);
    }
    sqlite3_finalize(statement);
    return found;
}

void demo_service_show(const struct demo_service *service, const char *sql)
{
    char path[FILE_BYTES_MAX];
    char text[256];
    char *const argv[] = {"sqlite3", "-box", path, text, NULL};
    pid_t pid;
    int status = -1;

    file_of_job(service, ".db", path);
    snprintf(text, sizeof(text), "%s", sql);
    printf("\n$ sqlite3 -box %s '%s'\n", path, sql);
    fflush(stdout);
    if (posix_spawnp(&pid, argv[0], NULL, NULL, argv, environ) != 0 ||
        waitpid(pid, &status, 0) != pid || status != 0) {
        demo_give_up("sqlite3 doesn't answer");
    }
}

void demo_service_close_ledger(struct demo_service *service)
{
    sqlite3_close(service->ledger);
    service->ledger = NULL;
}
