/* Waiting for a real child process that stands for restic. */
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "tools/agentctl/data/offsite/wait.h"

static void a_child_without_progress_is_killed(void **state)
{
    struct err err;
    int status = 0;
    pid_t pid;

    (void)state;
    if (access("/proc/self/io", R_OK) != 0)
        skip();
    pid = fork();
    assert_true(pid >= 0);
    if (pid == 0)
        _exit(pause());
    assert_int_equal(restic_wait(pid, -1, 0, 1, &status, &err), ERR_TIMEOUT);
    assert_true(WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL);
}

static void the_exit_code_of_a_child_is_passed_on(void **state)
{
    struct err err;
    int status = 0;
    pid_t pid = fork();

    (void)state;
    assert_true(pid >= 0);
    if (pid == 0)
        _exit(3);
    assert_int_equal(restic_wait(pid, -1, 0, RESTIC_STALL_S, &status, &err), ERR_NONE);
    assert_true(WIFEXITED(status) && WEXITSTATUS(status) == 3);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_child_without_progress_is_killed),
                                       cmocka_unit_test(the_exit_code_of_a_child_is_passed_on)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
