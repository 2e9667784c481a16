/* Whether a process may make threads. The limit is tried in a child process. */
#include "base/threads.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

enum { NOBODY = 65534 };

static void as_many_threads_as_are_allowed_can_be_tried_again_and_again(void **state)
{
    (void)state;
    for (int i = 0; i < 100; i++) {
        assert_true(threads_try(8));
    }
}

/* In the child: the limit doesn't hold for root. Returns what was wrong, 0 = nothing. */
static int try_with_a_limit_of_one(void)
{
    const struct rlimit one = {.rlim_cur = 1, .rlim_max = 1};

    if (setrlimit(RLIMIT_NPROC, &one) != 0 || (geteuid() == 0 && setuid(NOBODY) != 0)) {
        return 1;
    }
    return threads_try(1) ? 2 : 0;
}

static void a_thread_beyond_the_users_limit_is_refused(void **state)
{
    pid_t child = fork();
    int status;

    (void)state;
    assert_true(child >= 0);
    if (child == 0) {
        _exit(try_with_a_limit_of_one());
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFEXITED(status));
    assert_int_equal(WEXITSTATUS(status), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(as_many_threads_as_are_allowed_can_be_tried_again_and_again),
        cmocka_unit_test(a_thread_beyond_the_users_limit_is_refused),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
