/* The redirects of a container are replaced while it runs, whenever another container starts. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/supervisor/image/interface.h"
#include "agent/supervisor/process/os_port_redirect.h"

#define REPLACEMENTS 50

enum outcome { ALL_MARKED, UNMARKED, NOT_ENTERED };

static const struct os_port_redirects of_image = {
    .items = {{80, 20080, false}}, .count = 1, .loopback = 0x7f400001};
static char group[PATH_MAX];

static int make_group(void **state)
{
    const char *hybrid = "/sys/fs/cgroup/unified";

    (void)state;
    snprintf(group, sizeof group, "%s/covey-test-%ld",
             access(hybrid, F_OK) == 0 ? hybrid : "/sys/fs/cgroup", (long)getpid());
    if (mkdir(group, 0755) != 0)
        group[0] = '\0';
    return 0;
}

static int remove_group(void **state)
{
    (void)state;
    return group[0] != '\0' ? rmdir(group) : 0;
}

static bool gets_marked_socket(void)
{
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    uint32_t mark = 0;
    socklen_t size = sizeof mark;

    (void)getsockopt(fd, SOL_SOCKET, SO_MARK, &mark, &size);
    close(fd);
    return mark == IMAGE_SOCKET_MARK;
}

/* Enters the group, says so on @line, and makes sockets until the other end is closed. */
static enum outcome make_sockets(int line)
{
    struct pollfd end = {.fd = line, .events = POLLIN};
    int members = openat(open(group, O_RDONLY | O_DIRECTORY), "cgroup.procs", O_WRONLY);

    if (write(members, "0", 1) != 1 || write(line, "", 1) != 1)
        return NOT_ENTERED;
    do {
        if (!gets_marked_socket())
            return UNMARKED;
    } while (poll(&end, 1, 0) == 0);
    return ALL_MARKED;
}

static void set(const struct os_port_redirects *redirects)
{
    struct err err;

    if (os_port_redirect_set(group, redirects, &err) != ERR_NONE)
        fail_msg("%s", err.text);
}

static int replace_beside_process(int times)
{
    int ends[2], status;
    pid_t child;
    char entered;

    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
    child = fork();
    assert_true(child >= 0);
    if (child == 0) {
        close(ends[0]);
        _exit((int)make_sockets(ends[1]));
    }
    close(ends[1]);
    assert_int_equal(read(ends[0], &entered, 1), 1);
    for (int i = 0; i < times; i++)
        set(&of_image);
    close(ends[0]);
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFEXITED(status));
    return WEXITSTATUS(status);
}

static void no_call_falls_between_two_sets_of_redirects(void **state)
{
    (void)state;
    if (group[0] == '\0')
        skip(); /* only root can make a cgroup */
    set(&of_image);
    assert_int_equal(replace_beside_process(REPLACEMENTS), ALL_MARKED);
    set(&(struct os_port_redirects){0});
    assert_int_equal(replace_beside_process(0), UNMARKED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_call_falls_between_two_sets_of_redirects),
    };

    return cmocka_run_group_tests(tests, make_group, remove_group);
}
