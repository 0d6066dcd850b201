#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/sys/os_child.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"

#define NOBODY 65534

static char folder[] = "/tmp/covey-folder-XXXXXX";

static int enter_folder(void **state)
{
    (void)state;
    umask(0);
    return mkdtemp(folder) != NULL && chmod(folder, 0777) == 0 ? chdir(folder) : -1;
}

static int remove_folder(void **state)
{
    (void)state;
    return os_folder_remove(folder, NULL);
}

static struct stat stat_of(const char *path)
{
    struct stat st;

    assert_int_equal(lstat(path, &st), 0);
    return st;
}

static void parents_get_their_own_mode(void **state)
{
    (void)state;
    for (int i = 0; i < 2; i++)
        assert_int_equal(os_folder_make("a/b//c/", 0700, 0751, NULL), ERR_NONE);
    assert_int_equal(stat_of("a/b").st_mode & 0777, 0751);
    assert_int_equal(stat_of("a/b/c").st_mode & 0777, 0700);
    assert_int_equal(os_folder_make_parents("a/d/file", 0700, true, NULL), ERR_NONE);
    assert_int_equal(os_file_replace(AT_FDCWD, "a/d/file", "x", 1, 0600, OS_DURABLE, NULL), 0);
    assert_int_equal(os_folder_make("a/d/file/e", 0700, 0700, NULL), ERR_IO);
}

/* touch has a 64-bit time_t on every Debian. */
static void a_file_dated_after_2038_is_measured_and_given(void **state)
{
    const char *const touch[] = {"touch", "-d", "2100-01-01", "late/photo", "late", NULL};
    struct stat info;

    (void)state;
    assert_int_equal(os_folder_make("late", 0755, 0755, NULL), ERR_NONE);
    assert_int_equal(os_file_replace(AT_FDCWD, "late/photo", "x", 1, 0600, OS_DURABLE, NULL), 0);
    assert_int_equal(os_stat("late/photo", &info), 0);
    assert_int_equal(child_call(touch, "", 60000, NULL), ERR_NONE);
    assert_true(os_folder_bytes("late", SIZE_MAX) >= (uint64_t)info.st_blocks * 512);
    assert_int_equal(os_folder_give("late", geteuid(), getegid(), NULL, NULL), ERR_NONE);
    assert_int_equal(os_lstat("late/photo", &info), 0);
    assert_true(S_ISREG(info.st_mode) && info.st_size == 1 && info.st_mtime >= INT32_MAX);
}

static int count_entry(void *context, const struct tree_entry *entry, struct err *err)
{
    (void)err;
    ++*(int *)context;
    return strcmp(entry->name, "skip") == 0 ? WALK_SKIP : ERR_NONE;
}

static void a_walk_follows_no_link_and_has_a_limit(void **state)
{
    char deep[2 * WALK_DEPTH_MAX + 8] = "deep";
    int count = 0;

    (void)state;
    assert_int_equal(os_folder_make("walk/in/skip/unseen", 0755, 0755, NULL), ERR_NONE);
    assert_int_equal(symlink("in", "walk/link"), 0);
    assert_int_equal(os_folder_walk_path("walk", 0, count_entry, &count, NULL), ERR_NONE);
    assert_int_equal(os_folder_walk_path("walk/link", 0, count_entry, &count, NULL), ERR_NONE);
    assert_int_equal(count, 3);
    for (size_t i = 0; i < WALK_DEPTH_MAX; i++)
        memcpy(deep + 4 + 2 * i, "/d", sizeof "/d");
    assert_int_equal(os_folder_make(deep, 0755, 0755, NULL), ERR_NONE);
    assert_int_equal(os_folder_walk_path("deep", 0, count_entry, &count, NULL), ERR_LIMIT);
    assert_int_equal(os_folder_walk_path("deep", WALK_LENIENT, count_entry, &count, NULL), 0);
}

static void giving_spares_the_exception_and_the_targets_of_links(void **state)
{
    (void)state;
    if (geteuid() != 0)
        skip();
    assert_int_equal(os_folder_make("give/hooks/x", 0755, 0755, NULL), ERR_NONE);
    assert_int_equal(os_folder_make("give/in/hooks", 0755, 0755, NULL), ERR_NONE);
    assert_int_equal(symlink("hooks", "give/link"), 0);
    assert_int_equal(os_folder_give("give", NOBODY, NOBODY, "hooks", NULL), ERR_NONE);
    assert_int_equal(stat_of("give").st_uid, NOBODY);
    assert_int_equal(stat_of("give/in/hooks").st_uid, NOBODY);
    assert_int_equal(stat_of("give/hooks").st_uid, 0);
    assert_int_equal(stat_of("give/hooks/x").st_uid, 0);
}

static void a_user_can_remove_read_only_folders(void **state)
{
    pid_t pid = fork();
    int status;

    (void)state;
    if (pid == 0)
        _exit((geteuid() == 0 && setuid(NOBODY) != 0) ||
              os_folder_make("cache/module/src", 0555, 0755, NULL) != ERR_NONE ||
              chmod("cache/module", 0555) != 0 || chmod("cache", 0555) != 0 ||
              os_folder_remove("cache", NULL) != ERR_NONE || access("cache", F_OK) == 0);
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_int_equal(status, 0);
    assert_int_equal(os_folder_remove("cache", NULL), ERR_NONE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(parents_get_their_own_mode),
        cmocka_unit_test(a_file_dated_after_2038_is_measured_and_given),
        cmocka_unit_test(a_walk_follows_no_link_and_has_a_limit),
        cmocka_unit_test(giving_spares_the_exception_and_the_targets_of_links),
        cmocka_unit_test(a_user_can_remove_read_only_folders),
    };

    return cmocka_run_group_tests(tests, enter_folder, remove_folder);
}
