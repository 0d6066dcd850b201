/* The warnings about the backup of the cluster key. */
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "agent/sys/os_backup_age.h"

#define DAY ((int64_t)86400)
#define FOUNDED (1000 * DAY)

static char folder[] = "/tmp/covey-backup-XXXXXX";

static void create_file(const char *name, time_t changed)
{
    const struct timespec times[2] = {{.tv_sec = changed}, {.tv_sec = changed}};
    char path[128];
    int fd;

    snprintf(path, sizeof path, "%s/%s", folder, name);
    fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    assert_true(fd >= 0);
    assert_int_equal(futimens(fd, times), 0);
    close(fd);
}

static int remove_files(void **state)
{
    static const char *const names[] = {"cluster.key", BACKUP_MARK, "flock.git.signers"};
    char path[128];
    (void)state;

    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        snprintf(path, sizeof path, "%s/%s", folder, names[i]);
        unlink(path);
    }
    return rmdir(folder);
}

static void assert_warning(int64_t now, const char *expected)
{
    char text[160];

    os_backup_format_warning(folder, now, "pi1", text, sizeof text);
    assert_string_equal(text, expected);
}

static void missing_or_old_backup_is_reported(void **state)
{
    int days;
    (void)state;

    assert_non_null(mkdtemp(folder));
    assert_warning(FOUNDED, ""); /* it has no cluster key */
    assert_int_equal(os_backup_check(folder, FOUNDED, &days), BACKUP_NOT_NEEDED);
    create_file("cluster.key", FOUNDED);
    assert_int_equal(os_backup_check(folder, FOUNDED, &days), BACKUP_MISSING);
    assert_warning(FOUNDED + DAY / 2, "");
    assert_warning(FOUNDED + DAY, "no backup of pi1: agentctl doctor");
    create_file(BACKUP_MARK, FOUNDED + DAY);
    assert_warning(FOUNDED + DAY, "");
    assert_warning(FOUNDED - DAY, ""); /* a clock that is not set yet */
    assert_warning(FOUNDED + 91 * DAY, "");
    assert_warning(FOUNDED + 92 * DAY, "the backup of pi1 is 91 days old: agentctl doctor");
    create_file("flock.git.signers", FOUNDED + 2 * DAY);
    assert_warning(FOUNDED + 2 * DAY, "the backup of pi1 is out of date: agentctl doctor");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(missing_or_old_backup_is_reported, remove_files)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
