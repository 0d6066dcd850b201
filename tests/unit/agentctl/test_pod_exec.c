/* A dump that is incomplete in either direction is an error. A shell script stands in for kubectl
 * and runs the pod's script here; tests/k3s/test_volumes.py uses a real pod. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>
#undef fail /* agentctl has a function of that name */

#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"
#include "proto/wire/keys.h"
#include "tools/agentctl/worker/k3s/job.h"

#define INTACT "exec \"$@\""
#define NUMBERS "seq 100000" /* more than a pipe holds */

static char folder[] = "/tmp/covey-exec-XXXXXX";
static char dump[PATH_MAX];
static struct job job = {.run_dir = folder, .server = "unused"};
static struct err err;

/* @kubectl is the line of the stand-in that runs the pod's command line. */
static int run(const char *kubectl, struct exec_call call)
{
    char script[512];
    int len = snprintf(script, sizeof script,
                       "#!/bin/sh\nwhile [ \"$1\" != -- ]; do shift; done; shift; cd %s\n%s\n",
                       folder, kubectl);

    assert_int_equal(
        os_file_replace(AT_FDCWD, job.k3s, script, (size_t)len, 0700, OS_VOLATILE, &err), ERR_NONE);
    return exec_run(&job, "default", "db-0", &call, &err);
}

static int backup(const char *kubectl, const char *command)
{
    return run(kubectl, (struct exec_call){.command = command, .output = dump});
}

static int restore(const char *kubectl, const char *command)
{
    return run(kubectl, (struct exec_call){.command = command, .input = dump});
}

static void test_a_dump_comes_back_unchanged(void **state)
{
    (void)state;
    assert_int_equal(backup(INTACT, NUMBERS), ERR_NONE);
    assert_int_equal(restore(INTACT, "cat >got && " NUMBERS " | cmp - got"), ERR_NONE);
    assert_int_equal(restore(INTACT, "true"), ERR_NONE);
    assert_int_equal(backup("\"$@\" | dd bs=1 status=none", "printf abc"), ERR_NONE);
    assert_int_equal(restore(INTACT, "cat >got && printf abc | cmp - got"), ERR_NONE);
}

static void test_a_failed_command_is_quoted(void **state)
{
    (void)state;
    assert_int_equal(backup(INTACT, NUMBERS "; echo broken >&2; exit 3"), ERR_IO);
    assert_non_null(strstr(err.text, "exit code 3: broken"));
    assert_int_equal(backup(INTACT, NUMBERS), ERR_NONE);
    assert_int_equal(restore(INTACT, "echo refused >&2; exit 4"), ERR_IO);
    assert_non_null(strstr(err.text, "exit code 4: refused"));
}

static void test_a_broken_connection_is_no_success(void **state)
{
    (void)state;
    assert_int_equal(backup("\"$@\" </dev/null | head -c 1000", NUMBERS), ERR_TRUNCATED);
    assert_int_equal(backup(INTACT, NUMBERS), ERR_NONE);
    assert_int_equal(restore("head -c 1000 | \"$@\" >/dev/null", "cat"), ERR_TRUNCATED);
}

static void test_a_pod_without_head_restores_nothing(void **state)
{
    (void)state;
    assert_int_equal(backup(INTACT, "printf abc"), ERR_NONE);
    assert_int_equal(restore("ln -s /bin/sh /bin/cat .; PATH=$PWD; " INTACT, "cat"), ERR_IO);
    assert_non_null(strstr(err.text, "head"));
}

static void test_a_full_disk_is_named(void **state)
{
    (void)state;
    assert_int_equal(run(INTACT, (struct exec_call){.command = NUMBERS, .output = "/dev/full"}),
                     ERR_NOSPACE);
}

static int set_up(void **state)
{
    (void)state;
    if (mkdtemp(folder) == NULL)
        return -1;
    snprintf(dump, sizeof dump, "%s/dump", folder);
    snprintf(job.k3s, sizeof job.k3s, "%s/k3s", folder);
    return keys_start(&err);
}

static int tear_down(void **state)
{
    (void)state;
    return os_folder_remove(folder, &err);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_dump_comes_back_unchanged),
        cmocka_unit_test(test_a_failed_command_is_quoted),
        cmocka_unit_test(test_a_broken_connection_is_no_success),
        cmocka_unit_test(test_a_pod_without_head_restores_nothing),
        cmocka_unit_test(test_a_full_disk_is_named),
    };

    return cmocka_run_group_tests(tests, set_up, tear_down);
}
