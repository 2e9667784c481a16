/* Preloaded by bad_disk.py. Files in the folder $BAD_DISK are on the bad disk. The files
 * $BAD_DISK.full, $BAD_DISK.stalled and $BAD_DISK.slow say what is wrong with it now. */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { STEP_US = 20000, SLOW_S = 4 };

/* The file that has the fault; "" = `fd` is elsewhere, or the disk doesn't have the fault. */
static const char *disk_find(int fd, const char *fault, char path[PATH_MAX])
{
    const char *disk = getenv("BAD_DISK");
    char name[PATH_MAX];
    ssize_t size;

    snprintf(name, sizeof(name), "%s.%s", disk, fault);
    if (access(name, F_OK) != 0) {
        return "";
    }
    snprintf(name, sizeof(name), "/proc/self/fd/%d", fd);
    size = readlink(name, path, PATH_MAX - 1);
    path[size < 0 ? 0 : size] = '\0';
    return strncmp(path, disk, strlen(disk)) == 0 ? path : "";
}

static int disk_sync(long call, int fd)
{
    char path[PATH_MAX];

    while (*disk_find(fd, "stalled", path) != '\0') {
        usleep(STEP_US);
    }
    if (*disk_find(fd, "slow", path) != '\0') {
        sleep(SLOW_S);
    }
    return (int)syscall(call, fd);
}

/* NOLINTBEGIN(readability-inconsistent-declaration-parameter-name): glibc's names are reserved */
int fsync(int fd)
{
    return disk_sync(SYS_fsync, fd);
}

int fdatasync(int fd)
{
    return disk_sync(SYS_fdatasync, fd);
}

/* The -shm and .lock files have their blocks already. */
ssize_t pwrite64(int fd, const void *bytes, size_t size, off64_t at)
{
    char path[PATH_MAX];

    if (*disk_find(fd, "full", path) != '\0' && strstr(path, ".db-shm") == NULL &&
        strstr(path, ".db.lock") == NULL) {
        errno = ENOSPC;
        return -1;
    }
    return syscall(SYS_pwrite64, fd, bytes, size, at);
}

ssize_t pwrite(int fd, const void *bytes, size_t size, off_t at)
{
    return pwrite64(fd, bytes, size, at);
}
/* NOLINTEND(readability-inconsistent-declaration-parameter-name) */
