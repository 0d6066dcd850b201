#include "agent/supervisor/image/os_accounts.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/supervisor/image/interface.h"
#include "agent/sys/namespaces/os_root.h"
#include "agent/sys/os_file.h"

#define ACCOUNTS_MAX ((size_t)1 << 20) /* bytes of /etc/passwd, and of /etc/group */

/* An image need not have the file. */
static void read_accounts(int root, const char *path, struct text *text)
{
    int fd = os_root_open(root, path, O_RDONLY | O_NONBLOCK);

    if (fd >= 0) {
        (void)os_fd_read(fd, path, ACCOUNTS_MAX, text, NULL);
        close(fd);
    }
}

int accounts_find_user(int root, const char *wanted, struct bundle_user *user, struct err *err)
{
    struct text passwd = {0}, group = {0};
    int rc;

    read_accounts(root, "etc/passwd", &passwd);
    read_accounts(root, "etc/group", &group);
    rc = bundle_find_user(wanted, passwd.size > 0 ? passwd.data : "",
                          group.size > 0 ? group.data : "", user, err);
    text_free(&passwd);
    text_free(&group);
    return rc;
}

int accounts_add_groups(int root, const char *wanted, struct bundle_user *user, struct err *err)
{
    struct text group = {0};
    int rc;

    read_accounts(root, "etc/group", &group);
    rc = bundle_add_groups(wanted, group.size > 0 ? group.data : "", user, err);
    text_free(&group);
    return rc;
}

int accounts_write_users(int root, const char *wanted, struct err *err)
{
    struct text passwd = {0}, users = {0};
    char line[IMAGE_USER_LINE_MAX];
    struct bundle_user user;
    const char *rest;
    int rc;

    if (accounts_find_user(root, wanted, &user, NULL) != ERR_NONE) /* its start says so */
        user.uid = user.gid = 0;
    text_put(&users, ":%" PRIu32 ":%" PRIu32 "\n", user.uid, user.gid);
    read_accounts(root, "etc/passwd", &passwd);
    rest = passwd.size > 0 ? passwd.data : "";
    while (text_next_line(&rest, line, sizeof line) &&
           users.size + sizeof line <= IMAGE_USERS_TEXT_MAX) {
        char name[sizeof line], uid[sizeof "65535"], gid[sizeof "65535"];

        if (sscanf(line, "%60[^:]:%*[^:]:%5[0-9]:%5[0-9]", name, uid, gid) == 3)
            text_put(&users, "%s:%s:%s\n", name, uid, gid);
    }
    rc = os_file_replace(AT_FDCWD, IMAGE_USERS, users.data, users.size, 0644, OS_VOLATILE, err);
    text_free(&passwd);
    text_free(&users);
    return rc;
}
