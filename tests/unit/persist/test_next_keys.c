/* A change of the cluster key that is interrupted leaves the old keys or the new ones. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "agent/cluster/persist/os_next_keys.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"

#define FILES 3

static const char *const staged[FILES] = {"next-keys/admission", "next-keys/epoch.keys",
                                          "next-keys/cluster.pub"};

static const char *installed(int file)
{
    return strchr(staged[file], '/') + 1;
}

static void put(const char *path, const char *text)
{
    assert_int_equal(os_file_replace(AT_FDCWD, path, text, strlen(text), 0600, OS_VOLATILE, NULL),
                     0);
}

/* The steps are writing each file, and then moving each. */
static void interrupt_after(int steps)
{
    struct next_keys next;

    for (int i = 0; i < FILES; i++)
        put(installed(i), "old");
    assert_int_equal(next_keys_open(".", &next, NULL), ERR_NONE);
    next_keys_close(&next);
    for (int i = 0; i < FILES && i < steps; i++)
        put(staged[i], "new");
    for (int i = 0; i < steps - FILES; i++)
        assert_int_equal(rename(staged[i], installed(i)), 0);
}

static void test_every_interruption(void **state)
{
    char folder[] = "/tmp/covey-next-keys-XXXXXX", text[8];

    (void)state;
    assert_non_null(mkdtemp(folder));
    assert_int_equal(chdir(folder), 0);
    for (int steps = 0; steps <= 2 * FILES; steps++) {
        interrupt_after(FILES); /* an earlier attempt, which was never installed */
        interrupt_after(steps);
        assert_int_equal(next_keys_install(folder, NULL), ERR_NONE);
        for (int i = 0; i < FILES; i++) {
            assert_true(os_file_read_into(AT_FDCWD, installed(i), 0, text, sizeof text) > 0);
            assert_string_equal(text, steps < FILES ? "old" : "new");
        }
        assert_int_not_equal(access("next-keys", F_OK), 0);
    }
    assert_int_equal(os_folder_remove(folder, NULL), ERR_NONE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_every_interruption)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
