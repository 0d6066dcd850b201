/* Data folders on a real disk: what counts as a file, identities, and installing a folder. */
#include <ftw.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/stat.h>

#include <cmocka.h>

#include "agent/data/folders/os_folders.h"
#include "agent/data/folders/os_marks.h"
#include "agent/sys/os_file.h"
#include "tests/unit/store_dir.h"

#define NAME "db.0"
#define HOME "instances/" NAME
#define STATE "." /* each test runs in a directory of its own */

static struct err err;

static int enter_directory(void **state)
{
    return store_dir_make(state) == 0 ? chdir(((struct store_dir *)*state)->path) : -1;
}

static int remove_entry(const char *path, const struct stat *info, int type, struct FTW *walk)
{
    (void)info;
    (void)type;
    (void)walk;
    return remove(path);
}

static int leave_directory(void **state)
{
    struct store_dir *dir = *state;
    int rc = chdir("/") == 0 ? nftw(dir->path, remove_entry, 8, FTW_DEPTH | FTW_PHYS) : -1;

    free(dir);
    return rc;
}

static void write_file(const char *path)
{
    OK(os_file_replace(AT_FDCWD, path, "x", 1, 0600, OS_VOLATILE, &err));
}

static struct data_folder scan(void)
{
    struct data_folder folder;

    os_folders_scan(STATE, NAME, &folder);
    return folder;
}

static enum data_flag check(uint64_t id)
{
    struct data_folder folder = scan();

    return data_folder_check(&folder, id);
}

static void only_files_count_at_any_depth(void **state)
{
    (void)state;
    assert_false(scan().exists);
    OK(os_folders_identify(STATE, NAME, 5, 0, &err));
    assert_true(scan().is_empty);
    assert_int_equal(mkdir(HOME "/a", 0700) + mkdir(HOME "/a/b", 0700) + mkfifo(HOME "/p", 0600),
                     0);
    assert_false(scan().is_empty || scan().has_files || scan().was_used);
    write_file(HOME "/a/b/file");
    assert_true(scan().has_files && scan().was_used);
}

static void a_deleted_or_emptied_folder_is_refused(void **state)
{
    (void)state;
    OK(os_folders_identify(STATE, NAME, 5, 0, &err));
    assert_int_equal(check(5), DATA_FLAG_NONE);
    assert_int_equal(check(6), DATA_FLAG_MISSING);
    write_file(HOME "/file");
    assert_int_equal(check(5), DATA_FLAG_NONE);
    assert_int_equal(unlink(HOME "/file"), 0);
    assert_int_equal(check(5), DATA_FLAG_EMPTIED);
    assert_int_equal(rmdir(HOME), 0);
    assert_int_equal(check(5), DATA_FLAG_MISSING);
}

static void a_late_identity_does_not_replace_a_newer_one(void **state)
{
    (void)state;
    OK(os_folders_install(STATE, NAME, NULL, 5, &err));
    OK(os_folders_identify(STATE, NAME, 6, 0, &err));
    assert_int_equal(scan().id, 5);
}

/* Counts the folders that were set aside with a file and the id 5. */
static unsigned count_aside(void)
{
    DIR *dir = opendir("data/aside/" NAME);
    const struct dirent *entry;
    unsigned count = 0;

    while (dir != NULL && (entry = readdir(dir)) != NULL) {
        char path[PATH_MAX];

        OK(os_path_format(path, &err, "data/aside/" NAME "/%s/file", entry->d_name));
        count += access(path, F_OK) == 0 && os_folders_aside_id(STATE, NAME, entry->d_name) == 5;
    }
    if (dir != NULL)
        closedir(dir);
    return count;
}

static void installing_sets_every_earlier_folder_aside(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 3; i++) { /* within a second, so their names must differ otherwise */
        assert_int_equal(mkdir("staged", 0700), 0);
        write_file("staged/file");
        OK(os_folders_install(STATE, NAME, "staged", 5, &err));
        assert_int_equal(count_aside(), i);
    }
    FAILS(os_folders_install(STATE, NAME, "staged", 6, &err), ERR_NOTFOUND, "staged");
    assert_int_equal(check(5), DATA_FLAG_NONE);
    OK(os_folders_install(STATE, NAME, NULL, 6, &err));
    assert_int_equal(count_aside(), 3);
    assert_true(scan().is_empty);
    assert_int_equal(check(6), DATA_FLAG_NONE);
}

static void replace_used_folder(uint64_t id)
{
    OK(os_folders_install(STATE, NAME, NULL, 5, &err));
    write_file(HOME "/file");
    OK(os_folders_install(STATE, NAME, NULL, id, &err));
}

static void an_install_without_its_claim_is_undone(void **state)
{
    (void)state;
    for (int has_new_folder = 0; has_new_folder < 2; has_new_folder++) {
        replace_used_folder(6);
        if (!has_new_folder)
            assert_int_equal(rmdir(HOME), 0);
        assert_int_equal(check(5), DATA_FLAG_MISSING);
        OK(os_folders_undo_install(STATE, NAME, 5, &err));
        assert_int_equal(check(5), DATA_FLAG_NONE);
        assert_int_equal(access(HOME "/file", F_OK), 0);
    }
}

static void a_finished_install_is_not_undone_when_its_folder_is_deleted(void **state)
{
    (void)state;
    for (uint64_t id = 5; id <= 6; id++) {
        replace_used_folder(id);
        assert_int_equal(rmdir(HOME), 0);
        assert_int_equal(os_folders_undo_install(STATE, NAME, id, &err), ERR_NOTFOUND);
        assert_false(scan().exists);
    }
}

static void damaged_claims_are_not_loaded(void **state)
{
    struct claims claims;
    bool synced;

    (void)state;
    assert_int_equal(os_folders_load_claims(STATE, &claims, &synced, &err), ERR_NOTFOUND);
    OK(os_folders_save_claims(STATE, "rubbish", 7, &err));
    FAILS(os_folders_load_claims(STATE, &claims, &synced, &err), ERR_CORRUPT, "data/claims");
}

static void damage_mark(off_t at)
{
    int fd = open("data/marks/" NAME, O_WRONLY);

    assert_int_equal(pwrite(fd, "torn", 4, at), 4);
    close(fd);
}

static void a_mark_survives_a_torn_write_and_goes_with_its_folder(void **state)
{
    struct pair_mark mark = {.folder = 7, .copy = 9, .term = 3, .role = PAIR_ROLE_STANDBY};

    (void)state;
    assert_int_equal(os_marks_load(STATE, NAME).role, PAIR_ROLE_NONE);
    OK(os_marks_save(STATE, NAME, &mark, &err));
    mark.term = 4;
    OK(os_marks_save(STATE, NAME, &mark, &err));
    damage_mark(20);
    assert_int_equal(os_marks_load(STATE, NAME).term, 4);
    damage_mark(4096 + 20);
    assert_int_equal(os_marks_load(STATE, NAME).role, PAIR_ROLE_DAMAGED);
    OK(os_folders_install(STATE, NAME, NULL, 8, &err));
    assert_int_equal(os_marks_load(STATE, NAME).role, PAIR_ROLE_NONE);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, enter_directory, leave_directory)
    const struct CMUnitTest tests[] = {
        TEST(only_files_count_at_any_depth),
        TEST(a_deleted_or_emptied_folder_is_refused),
        TEST(a_late_identity_does_not_replace_a_newer_one),
        TEST(installing_sets_every_earlier_folder_aside),
        TEST(an_install_without_its_claim_is_undone),
        TEST(a_finished_install_is_not_undone_when_its_folder_is_deleted),
        TEST(damaged_claims_are_not_loaded),
        TEST(a_mark_survives_a_torn_write_and_goes_with_its_folder),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
