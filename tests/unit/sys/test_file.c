#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <unistd.h>

#include "agent/sys/os_file.h"

static char folder[] = "/tmp/covey-file-XXXXXX";

static int enter_folder(void **state)
{
    (void)state;
    return mkdtemp(folder) != NULL ? chdir(folder) : -1;
}

/* Fails if a temporary file was left behind. */
static int remove_folder(void **state)
{
    (void)state;
    unlink("a");
    unlink("victim");
    return rmdir(folder);
}

static int replace(const char *path, const char *text)
{
    return os_file_replace(AT_FDCWD, path, text, strlen(text), 0644, OS_DURABLE, NULL);
}

static void assert_content(const char *path, const char *expected)
{
    char buffer[64];

    assert_int_equal(os_file_read_into(AT_FDCWD, path, 0, buffer, sizeof buffer), strlen(expected));
    assert_string_equal(buffer, expected);
}

static void replacing_sets_the_mode_and_follows_no_link(void **state)
{
    struct stat info;

    (void)state;
    umask(077);
    assert_int_equal(replace("victim", "untouched"), ERR_NONE);
    assert_int_equal(symlink("victim", "a") | symlink("victim", ".a.new"), 0);
    assert_int_equal(replace("./a", "new"), ERR_NONE);
    assert_content("a", "new");
    assert_content("victim", "untouched");
    assert_int_equal(lstat("a", &info), 0);
    assert_int_equal(info.st_mode, S_IFREG | 0644);
}

static void a_failed_write_keeps_the_old_file(void **state)
{
    struct rlimit before, small;
    int rc;

    (void)state;
    assert_int_equal(replace("a", "old"), ERR_NONE);
    assert_int_equal(getrlimit(RLIMIT_FSIZE, &before), 0);
    small = (struct rlimit){4, before.rlim_max};
    signal(SIGXFSZ, SIG_IGN);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &small), 0);
    rc = replace("a", "too long");
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &before), 0);
    assert_int_equal(rc, ERR_IO);
    assert_content("a", "old");
    assert_int_equal(access(".a.new", F_OK), -1);
}

static void reading_has_a_limit(void **state)
{
    struct text text;
    char buffer[4];

    (void)state;
    assert_int_equal(replace("a", "four"), ERR_NONE);
    assert_int_equal(os_file_read(AT_FDCWD, "a", 0, 3, &text, NULL), ERR_LIMIT);
    assert_int_equal(os_file_read(AT_FDCWD, "/dev/zero", 0, 99999, &text, NULL), ERR_LIMIT);
    assert_int_equal(os_file_read(AT_FDCWD, "b", 0, 3, &text, NULL), ERR_NOTFOUND);
    assert_int_equal(os_file_read(AT_FDCWD, "a", 0, 4, &text, NULL), ERR_NONE);
    assert_string_equal(text.data, "four");
    text_free(&text);
    assert_int_equal(os_file_read_into(AT_FDCWD, "a", 0, buffer, sizeof buffer), -1);
    assert_int_equal(errno, EFBIG);
    assert_string_equal(buffer, "fou");
}

static int full_pipe;

static void empty_pipe(int number)
{
    int saved = errno;
    char bytes[4096];

    (void)number;
    while (read(full_pipe, bytes, sizeof bytes) == (ssize_t)sizeof bytes)
        continue;
    errno = saved;
}

/* The write blocks until the signal's handler has made room, so the signal interrupts it. */
static void setting_a_file_survives_a_signal(void **state)
{
    const struct itimerval soon = {.it_value.tv_usec = 20000};
    const struct sigaction interrupt = {.sa_handler = empty_pipe};
    char bytes[4096] = {0};

    (void)state;
    assert_int_equal(mkfifo("pipe", 0600), 0);
    full_pipe = open("pipe", O_RDWR | O_NONBLOCK | O_CLOEXEC);
    while (write(full_pipe, bytes, sizeof bytes) > 0)
        continue;
    assert_int_equal(sigaction(SIGALRM, &interrupt, NULL), 0);
    assert_int_equal(setitimer(ITIMER_REAL, &soon, NULL), 0);
    assert_true(os_file_set(AT_FDCWD, "pipe", "max"));
    assert_int_equal(read(full_pipe, bytes, sizeof bytes), 3);
    assert_string_equal(bytes, "max");
    close(full_pipe);
    unlink("pipe");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(replacing_sets_the_mode_and_follows_no_link),
        cmocka_unit_test(a_failed_write_keeps_the_old_file),
        cmocka_unit_test(reading_has_a_limit),
        cmocka_unit_test(setting_a_file_survives_a_signal),
    };

    return cmocka_run_group_tests(tests, enter_folder, remove_folder);
}
