/* A writable build with the real kernel, on an ext4 file system of its own. Shell commands play the
 * builds and the program. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <linux/capability.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/ptrace.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "agent/supervisor/overlay/os_locks.h"
#include "agent/supervisor/overlay/os_overlay.h"
#include "agent/supervisor/overlay/os_reconcile.h"

#define STATE "/mnt/card/state"
#define HOME STATE "/instances/shop.0"
#define USER 2000000001
#define V1 STATE "/builds/results/1111111111111111-test"
#define V2 STATE "/builds/results/2222222222222222-test"
#define V3 STATE "/builds/results/3333333333333333-test"
#define FUNCTIONS                                                                                  \
    "db() { printf 'SQLite format 3\\0%s\\n' $2 >$1; }\n"                                          \
    "has() { grep -aq \"$2\\$\" $1 || { echo \"$1 lacks $2\"; exit 1; }; }\n"                      \
    "gone() { for f; do [ ! -e $f ] || { echo \"$f exists\"; exit 1; }; done; }\n"                 \
    "cd $0; eval \"$1\""

static struct overlay_access *last; /* of the last start; shared with the children */

static bool shell(const char *folder, const char *script, uid_t user)
{
    int status = -1;
    pid_t pid = fork();

    if (pid == 0) {
        if (setgid(user) == 0 && setuid(user) == 0)
            execl("/bin/sh", "sh", "-ec", FUNCTIONS, folder, script, NULL);
        _exit(1);
    }
    return waitpid(pid, &status, 0) == pid && status == 0;
}

static bool as_root(const char *folder, const char *script)
{
    return shell(folder, script, 0);
}

/* Those concerning files that agentd.service leaves out. */
static bool drop_capabilities(void)
{
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct data[2] = {{0}};

    if (syscall(SYS_capget, &header, data) != 0)
        return false;
    data[0].effective &= ~(1U << CAP_DAC_READ_SEARCH | 1U << CAP_MKNOD | 1U << CAP_SETFCAP);
    return syscall(SYS_capset, &header, data) == 0;
}

static struct overlay_spec describe(const char *build)
{
    return (struct overlay_spec){build, HOME, .caches = "__pycache__", .code = "*.py"};
}

/* As a shim does, runs @script in the overlay of @build. It stays there until stop(). 0: failed. */
static pid_t start(const char *build, const char *script)
{
    const struct overlay_spec spec = describe(build);
    struct err err = {0};
    int status = 0, locks;
    pid_t pid = fork();

    if (pid != 0)
        return waitpid(pid, &status, WUNTRACED) == pid && WIFSTOPPED(status) ? pid : 0;
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (!drop_capabilities() || os_locks_open(HOME, "", &locks, &err) != ERR_NONE ||
        os_overlay_acquire(&spec, locks, last, &err) != ERR_NONE ||
        setns(last->mounts, CLONE_NEWNS) != 0 ||
        os_locks_offer(locks, last->layer, false, &err) != ERR_NONE) {
        fprintf(stderr, "start: %s\n", err.text);
        _exit(1);
    }
    os_locks_end_turn(locks);
    if (shell(HOME "/app", script, USER))
        (void)raise(SIGSTOP);
    _exit(1);
}

static bool stop(pid_t pid)
{
    return pid > 0 && kill(pid, SIGKILL) == 0 && waitpid(pid, NULL, 0) == pid;
}

static bool run(const char *build, const char *script)
{
    return stop(start(build, script));
}

static int insert_card(void **state)
{
    (void)state;
    umask(022);
    last = mmap(NULL, sizeof *last, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (unshare(CLONE_NEWNS) != 0 || mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL) != 0 ||
        mount("tmpfs", "/mnt", "tmpfs", 0, NULL) != 0)
        return -1;
    return !as_root("/mnt", "mkfs.ext4 -q -b 4096 image 32M; mkdir card; mount image card");
}

static int make_builds(void **state)
{
    (void)state;
    return !as_root("/", "rm -rf " STATE "; mkdir -p " HOME "; chown 2000000001:2000000001 " HOME
                         "\nn=1; for build in " V1 " " V2 " " V3 "; do\n"
                         "  mkdir -p $build/static; cd $build; db db v$n; echo same >config.py\n"
                         "  for f in app.py data.json run static/a; do echo v$n >$f; done\n"
                         "  n=$((n + 1))\n"
                         "done");
}

static void data_stays_and_code_comes_from_the_push(void **state)
{
    (void)state;
    assert_true(as_root(V1, "mkdir old; touch old/a.py"));
    assert_true(run(V1, "rm -r static app.py; mkdir -p static/up old/__pycache__ empty\n"
                        "echo mine >new; mv new static/up/photo; echo mine >config.py\n"
                        "chmod +x run old/a.py; : >>db; touch old/__pycache__/a"));
    assert_true(run(V1, "gone app.py static/a; [ -x run ]"));
    assert_true(run(V2, "for f in app.py run static/a db; do has $f v2; done; gone old\n"
                        "has static/up/photo mine; has config.py mine; [ -d empty ]"));
    assert_string_equal(last->conflicts.kept, "");
    assert_string_equal(last->conflicts.replaced, "");
    assert_string_equal(last->conflicts.edited, "config.py");
    assert_true(as_root(HOME, "[ $(find . ! -type d | wc -l) = 2 ]"));
}

static void a_folder_keeps_its_setgid_bit(void **state)
{
    (void)state;
    assert_true(run(V1, "mkdir uploads; chmod 2775 uploads; [ -g uploads ]"));
}

static void a_conflict_loses_neither_version(void **state)
{
    (void)state;
    assert_true(run(V1, "echo mine | tee app.py >data.json"));
    assert_true(run(V2, "has data.json mine; has app.py v2; has ../app-replaced/1*/app.py mine"));
    assert_string_equal(last->conflicts.kept, "data.json");
    assert_string_equal(last->conflicts.replaced, "app.py");
    assert_true(run(V1, "has data.json mine; has app.py mine; gone ../app-replaced"));
}

static void a_folder_that_hides_a_pushed_file_is_reported(void **state)
{
    (void)state;
    assert_true(as_root(V1, "mkdir used unused") && as_root(V2, "echo v2 | tee used >unused"));
    assert_true(run(V1, "echo mine >used/a; touch unused"));
    assert_true(run(V2, "has used/a mine; has unused v2"));
    assert_string_equal(last->conflicts.kept, "used");
}

static void a_committed_copy_of_the_data_stays_data(void **state)
{
    (void)state;
    assert_true(run(V1, "db db v2"));
    assert_true(run(V2, ":"));
    assert_true(run(V1, "has db v2"));
}

static void a_rollback_returns_code_that_the_owner_has_committed(void **state)
{
    (void)state;
    assert_true(as_root(V2, "echo mine | tee config.py >local.py"));
    assert_true(run(V1, "echo mine | tee config.py >local.py"));
    assert_true(run(V2, ":"));
    assert_string_equal(last->conflicts.replaced, "");
    assert_true(run(V1, "has config.py mine; has local.py mine; gone ../app-replaced"));
}

static void data_in_use_stays_when_git_stops_tracking_it(void **state)
{
    (void)state;
    assert_true(as_root(V1, "touch -d 2001-01-01 app.py data.json"));
    assert_true(as_root(V2, "rm db data.json app.py static/a"));
    assert_true(run(V1, ": >>db; echo v1 | tee app.py >data.json; chmod +x static/a"));
    assert_true(run(V2, "has db v1; has data.json v1; gone app.py static/a"));
}

static void a_data_folder_holds_no_code(void **state)
{
    (void)state;
    assert_true(as_root(V2, "mkdir data; echo test >data/pages.py"));
    assert_true(run(V1, "mkdir data; echo mine >data/pages.py"));
    assert_true(run(V2, "has data/pages.py mine"));
    assert_string_equal(last->conflicts.kept, "data/pages.py");
}

static void deleted_files_that_return_are_reported(void **state)
{
    (void)state;
    assert_true(as_root(V2, "rm run"));
    assert_true(run(V1, "rm -r config.py run static; mkdir static; echo v1 >static/a"));
    assert_true(run(V2, "has config.py same; rm -r static; mkdir static"));
    assert_string_equal(last->conflicts.returned, "config.py");
    assert_true(run(V3, "has static/a v3"));
    assert_string_equal(last->conflicts.returned, "static");
}

#define INSTALL                                                                                    \
    "install() { rm -rf $1; mkdir -p $1; echo same >$1/shared; echo $2 >$1/$2; }\n"                \
    "is() { [ \"$(ls $1 | xargs)\" = \"shared $2\" ] || { ls $1; exit 1; }; }\n"

/* V1 and V2 have the same packages, and V3 has others. */
static void push_packages(void)
{
    assert_true(as_root(V1, INSTALL "install node_modules/a v1; install node_modules/@s/b v1\n"
                                    "install site-packages/c-1.dist-info v1"));
    assert_true(as_root(V1, "cp -r node_modules site-packages " V2));
    assert_true(as_root(V2, "mkdir node_modules/a/__pycache__"));
    assert_true(as_root(V3, INSTALL "install node_modules/a v3; install node_modules/plugin v3"));
}

static void a_package_is_the_programs_or_the_pushed_one_as_a_whole(void **state)
{
    static const char *const installers[] = {
        INSTALL "install node_modules/a x; install node_modules/@s/b x",
        INSTALL "rm -r node_modules; install node_modules/a x; install node_modules/@s/b x",
    };
    const char *own = INSTALL "is node_modules/a x; is node_modules/@s/b x\n"
                              "is node_modules/plugin x; gone site-packages/c-1.dist-info";

    for (size_t i = 0; i < sizeof installers / sizeof installers[0]; i++) {
        assert_int_equal(make_builds(state), 0);
        push_packages();
        assert_true(run(V1, installers[i]));
        assert_true(run(V1, INSTALL "install node_modules/plugin x; rm -r site-packages/c-*"));
        assert_true(run(V2, own));
        assert_non_null(strstr(last->conflicts.edited, "node_modules/a"));
        assert_true(run(V3, INSTALL "is node_modules/a v3; is node_modules/plugin v3\n"
                                    "is node_modules/@s/b x; echo note >node_modules/a/note"));
        assert_non_null(strstr(last->conflicts.replaced, "node_modules/a"));
        assert_true(run(V2, own));
        assert_true(as_root(HOME, "has app-replaced/overlap/node_modules/a/note note"));
    }
}

static void a_file_that_an_installer_has_deleted_stays_away(void **state)
{
    (void)state;
    push_packages();
    assert_true(run(V1, "cd node_modules/a; rm v1; echo x >x"));
    assert_true(run(V2, "cd node_modules/a; gone v1; has x x; has shared same"));
    assert_true(run(V3, INSTALL "is node_modules/a v3"));
    assert_true(run(V2, "cd node_modules/a; gone v1; has x x"));
}

static void a_package_with_a_database_is_not_set_aside(void **state)
{
    (void)state;
    push_packages();
    assert_true(run(V1, INSTALL "install node_modules/a x; db node_modules/a/db mine"));
    assert_true(run(V3, "has node_modules/a/db mine; has node_modules/a/v3 v3"));
}

static void a_database_keeps_its_own_log_and_gets_no_other(void **state)
{
    (void)state;
    assert_true(as_root(V2, "echo pushed | tee db-wal >db-journal"));
    assert_true(run(V1, ": >>db; echo rows >db-wal"));
    assert_true(run(V2, "has db v1; has db-wal rows; gone db-journal"));
    assert_string_equal(last->conflicts.kept, "db");
}

static void without_its_base_a_layer_loses_nothing(void **state)
{
    (void)state;
    assert_true(run(V1, "db db mine; echo mine >app.py"));
    assert_true(as_root("/", "rm -r " V1));
    assert_true(run(V2, "has db mine; has app.py v2; has ../app-replaced/*/app.py mine"));
}

static void links_are_not_followed(void **state)
{
    (void)state;
    assert_true(as_root(STATE, "mkdir other; echo v1 >other/a"));
    assert_true(run(V1, "rm -r static; ln -s " STATE "/other static; echo mine >app.py\n"
                        "ln -s " STATE "/other ../app-replaced"));
    assert_false(run(V2, ":"));
    assert_true(as_root(HOME, "rm app-replaced"));
    assert_true(run(V2, "[ -L static ]"));
    assert_true(as_root(HOME, "mv app moved; ln -s " STATE "/other app"));
    assert_false(run(V2, ":"));
    assert_true(as_root(STATE, "[ \"$(ls other)\" = a ]"));
}

static void programs_and_backups_share_their_locks(void **state)
{
    pid_t web = start(V1, "gone late; touch static/db");
    struct overlay_view view;
    char script[64];

    (void)state;
    assert_true(run(V1, "echo worker >late"));
    assert_int_equal(os_overlay_open_view(HOME, "app/static/db", &view, NULL), ERR_NONE);
    assert_int_equal(fcntl(view.dir, F_SETFD, 0), 0);
    snprintf(script, sizeof script, "flock db flock -n -E 7 /dev/fd/%d/db true", view.dir);
    assert_int_equal(setenv("LOCK_TWICE", script, 1), 0);
    assert_true(run(V1, "has late worker; cd static; $LOCK_TWICE && exit 1; [ $? = 7 ]"));
    os_overlay_close_view(&view);
    assert_true(stop(web));
}

/* V2 starts beside V1, which has no data until then. Both go on to write. */
static void overlap(void)
{
    pid_t old = start(V1, "mkdir __pycache__; echo v1 >__pycache__/a");

    assert_true(run(V2, "has app.py v2; db notes new; echo new | tee notes-wal >static/new"));
    assert_true(run(V1, "db notes old; echo old | tee notes-journal app.py >static/old\n"
                        "touch -d 2001-01-01 notes; chmod +x run; rm static/a"));
    assert_true(stop(old));
}

static bool is_merged(void)
{
    return run(V3, "has notes new; has notes-wal new; gone notes-journal __pycache__\n"
                   "has static/new new; has static/old old; gone ../app-overlap\n"
                   "for f in app.py run static/a; do has $f v3; done; cd ../app-replaced\n"
                   "has overlap/notes old; has overlap/notes-journal old; has 1*/app.py old");
}

static bool is_change(uint64_t call)
{
    return call == SYS_unlinkat || call == SYS_renameat || call == SYS_renameat2 ||
           call == SYS_mkdirat || call == SYS_fchown || call == SYS_fchmod ||
           call == SYS_fsetxattr || call == SYS_fremovexattr;
}

/* Reconciles for V3, and kills that process after @changes. False: it has finished before. */
static bool interrupt_after(unsigned changes)
{
    const struct overlay_spec spec = describe(V3);
    struct __ptrace_syscall_info info;
    int status = 0;
    pid_t pid = fork();

    if (pid == 0) {
        const struct reconciliation job = {&spec, os_layer_open(AT_FDCWD, HOME), &last->conflicts};

        if (ptrace(PTRACE_TRACEME, 0, NULL, NULL) != 0 || raise(SIGSTOP) != 0)
            _exit(1);
        _exit(os_reconcile_all(&job, NULL));
    }
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_int_equal(ptrace(PTRACE_SETOPTIONS, pid, NULL, (long)PTRACE_O_TRACESYSGOOD), 0);
    while (ptrace(PTRACE_SYSCALL, pid, NULL, NULL) == 0 && waitpid(pid, &status, 0) == pid &&
           WIFSTOPPED(status)) {
        assert_true(ptrace(PTRACE_GET_SYSCALL_INFO, pid, sizeof info, &info) > 0);
        if (info.op == PTRACE_SYSCALL_INFO_ENTRY && is_change(info.entry.nr) && changes-- == 0)
            return stop(pid);
    }
    assert_int_equal(status, 0);
    return false;
}

/* ext4 commits changes of directories in order, so a power cut leaves what such a kill leaves. */
static void two_layers_are_merged_wherever_that_is_interrupted(void **state)
{
    unsigned changes = 0;
    bool was_interrupted;

    do {
        assert_int_equal(make_builds(state), 0);
        overlap();
        was_interrupted = interrupt_after(changes++);
        assert_true(is_merged());
    } while (was_interrupted);
    assert_true(changes > 20);
}

static void a_full_card_allows_a_restart_and_a_rollback(void **state)
{
    pid_t web;

    (void)state;
    assert_true(run(V2, "db db mine"));
    assert_true(as_root(STATE, "mkdir filler; cd filler\n"
                               "for f in a b c; do cat /dev/zero >$f 2>&- || sync -f .; done\n"
                               "n=0; while mkdir $n 2>&-; do n=$((n + 1)); done"));
    assert_true(run(V2, "has db mine"));
    web = start(V1, "has db mine");
    assert_true(as_root(STATE, "rm -r filler; sync -f ."));
    assert_true(run(V1, "echo more >>data.json"));
    assert_true(stop(web));
}

/* ramfs has no extended attributes. */
static void another_file_system_never_hides_data(void **state)
{
    const struct overlay_spec spec = describe(V1);
    struct err err;
    int locks;

    (void)state;
    assert_int_equal(mount("ramfs", HOME, "ramfs", 0, NULL), 0);
    assert_int_equal(os_locks_open(HOME, "", &locks, &err), ERR_NONE);
    assert_int_equal(os_overlay_acquire(&spec, locks, last, &err), ERR_DENIED);
    assert_true(as_root(HOME, "touch app/notes"));
    assert_int_equal(os_overlay_acquire(&spec, locks, last, &err), ERR_IO);
    close(locks);
    assert_int_equal(umount(HOME), 0);
}

/* Prepares the layer for the image V1, which has a volume in /var/lib. */
static bool reconcile_image(const char *reset_revision)
{
    struct overlay_spec spec = describe(V1);
    const struct reconciliation job = {&spec, open(HOME, O_RDONLY | O_DIRECTORY), &last->conflicts};
    struct err err;
    int rc;

    spec.volumes = "/var/lib/declared/\n";
    spec.reset_revision = reset_revision;
    rc = os_reconcile_all(&job, &err);
    close(job.home);
    return rc == ERR_NONE;
}

static void a_reset_leaves_only_the_volumes_and_can_be_undone(void **state)
{
    (void)state;
    assert_true(reconcile_image(NULL));
    assert_true(as_root(HOME "/app",
                        "mkdir -p etc var/lib/declared var/lib/declared2 srv/marked\n"
                        "for f in etc var/lib/declared var/lib/declared2 srv/marked srv; do\n"
                        "  echo old >$f/a\n"
                        "done; db srv/db old; echo log >srv/db-wal"));
    assert_int_equal(setxattr(HOME "/app/srv/marked", LAYER_VOLUME, "1", 1, 0), 0);
    assert_true(reconcile_image("first"));
    assert_true(as_root(HOME "/app", "has var/lib/declared/a old; has srv/marked/a old\n"
                                     "gone etc var/lib/declared2 srv/a srv/db srv/db-wal\n"
                                     "mkdir etc; echo new >etc/a"));
    assert_true(reconcile_image("first"));
    assert_true(as_root(HOME "/app", "has etc/a new"));
    assert_true(reconcile_image(NULL));
    assert_true(as_root(HOME "/app",
                        "has etc/a old; has srv/db old; has srv/db-wal log\n"
                        "has var/lib/declared2/a old; has ../app-replaced/*/etc/a new"));
    /* A copy has no attribute of this kind. */
    assert_int_equal(removexattr(HOME "/app", LAYER_STAMP), 0);
    assert_true(reconcile_image("second"));
    assert_true(as_root(HOME "/app", "has etc/a old"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(data_stays_and_code_comes_from_the_push, make_builds),
        cmocka_unit_test_setup(a_folder_keeps_its_setgid_bit, make_builds),
        cmocka_unit_test_setup(a_conflict_loses_neither_version, make_builds),
        cmocka_unit_test_setup(a_folder_that_hides_a_pushed_file_is_reported, make_builds),
        cmocka_unit_test_setup(a_committed_copy_of_the_data_stays_data, make_builds),
        cmocka_unit_test_setup(a_rollback_returns_code_that_the_owner_has_committed, make_builds),
        cmocka_unit_test_setup(data_in_use_stays_when_git_stops_tracking_it, make_builds),
        cmocka_unit_test_setup(a_data_folder_holds_no_code, make_builds),
        cmocka_unit_test_setup(deleted_files_that_return_are_reported, make_builds),
        cmocka_unit_test(a_package_is_the_programs_or_the_pushed_one_as_a_whole),
        cmocka_unit_test_setup(a_file_that_an_installer_has_deleted_stays_away, make_builds),
        cmocka_unit_test_setup(a_package_with_a_database_is_not_set_aside, make_builds),
        cmocka_unit_test_setup(a_database_keeps_its_own_log_and_gets_no_other, make_builds),
        cmocka_unit_test_setup(without_its_base_a_layer_loses_nothing, make_builds),
        cmocka_unit_test_setup(links_are_not_followed, make_builds),
        cmocka_unit_test_setup(programs_and_backups_share_their_locks, make_builds),
        cmocka_unit_test(two_layers_are_merged_wherever_that_is_interrupted),
        cmocka_unit_test_setup(a_full_card_allows_a_restart_and_a_rollback, make_builds),
        cmocka_unit_test_setup(a_reset_leaves_only_the_volumes_and_can_be_undone, make_builds),
        cmocka_unit_test_setup(another_file_system_never_hides_data, make_builds),
    };

    return cmocka_run_group_tests(tests, insert_card, NULL);
}
