/* What the status lists on a full disk. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#include "agent/data/folders/os_space.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"

#define MIB (UINT64_C(1) << 20)

static void the_three_largest_are_listed(void **state)
{
    static const struct space_share all[] = {{SHARE_LOGS, "", 20 * MIB},
                                             {SHARE_DATA, "shop", 300 * MIB},
                                             {SHARE_BUILDS, "", 900 * MIB},
                                             {SHARE_BACKUPS, "", 40 * MIB},
                                             {SHARE_ASIDE, "", 30 * MIB}};
    struct space_shares shares = {0}, later;
    struct problem problem;

    (void)state;
    for (size_t i = 0; i < sizeof all / sizeof all[0]; i++)
        space_shares_offer(&shares, &all[i]);
    space_shares_describe(&shares, "mostly", "pi1", &problem);
    assert_string_equal(problem.what,
                        "mostly builds (900 MiB), data of shop (300 MiB), backups (40 MiB)");
    assert_string_equal(problem.next.commands[0], "agentctl builds");

    later = shares;
    later.list[1].bytes += 10 * MIB;
    assert_false(space_shares_differ(&shares, &later));
    later.list[1].bytes += 100 * MIB;
    assert_true(space_shares_differ(&shares, &later));
}

static void make_file(const char *path, off_t mib)
{
    int fd;

    assert_int_equal(os_folder_make_parents(path, 0700, false, NULL), ERR_NONE);
    fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    assert_int_equal(posix_fallocate(fd, 0, mib * (off_t)MIB), 0);
    close(fd);
}

static uint64_t find_mib(const struct space_shares *shares, enum share_kind kind)
{
    for (size_t i = 0; i < SPACE_SHARES_SHOWN; i++)
        if (shares->list[i].kind == kind)
            return shares->list[i].bytes / MIB;
    return 0;
}

static void a_file_that_backups_share_counts_once(void **state)
{
    char folder[] = "/tmp/covey-shares-XXXXXX";
    struct space_shares shares = {0};
    atomic_bool cancelled = false;

    (void)state;
    assert_non_null(mkdtemp(folder));
    assert_int_equal(chdir(folder), 0);
    make_file("instances/shop.0/file", 2);
    make_file("instances/shop.1/file", 3);
    make_file("data/copies/old", 4);
    assert_int_equal(link("data/copies/old", "data/copies/new"), 0);
    assert_true(os_space_survey(folder, &cancelled, &shares));
    assert_int_equal(os_folder_remove(folder, NULL), ERR_NONE);
    assert_int_equal(find_mib(&shares, SHARE_DATA), 5);
    assert_int_equal(find_mib(&shares, SHARE_BACKUPS), 4);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_three_largest_are_listed),
        cmocka_unit_test(a_file_that_backups_share_counts_once),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
