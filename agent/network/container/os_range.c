#include "agent/network/container/os_range.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/network/container/network.h"
#include "agent/sys/os_file.h"

#define ROUTES "/proc/net/route"
#define ROUTES_MAX 512 /* further ones are not looked at */

int os_range_make_folder(const char *run_dir, char folder[PATH_MAX], struct err *err)
{
    int rc = os_path_format(folder, err, "%s/" CONTAINER_NETWORKS, run_dir);

    /* The name servers read their files as the apps' users. */
    if (rc == ERR_NONE && (mkdir(folder, 0711) == 0 ? chmod(folder, 0711) != 0 : errno != EEXIST))
        rc = err_errno(err, ERR_IO, errno, "create the folder %s", folder);
    return rc;
}

/* A line has the destination in its second column and the mask in its eighth (proc(5)). */
static int choose(uint32_t *range, struct err *err)
{
    struct container_route routes[ROUTES_MAX];
    FILE *file = fopen(ROUTES, "re");
    char line[256], name[CONTAINER_LINK_MAX], first[9], mask[9];
    size_t count = 0;

    if (file == NULL)
        return err_errno(err, ERR_IO, errno, "open " ROUTES);
    while (count < ROUTES_MAX && fgets(line, sizeof line, file) != NULL)
        if (sscanf(line, "%15s %8[0-9A-F] %*s %*s %*s %*s %*s %8[0-9A-F]", name, first, mask) ==
                3 &&
            !text_starts_with(name, CONTAINER_LINK_PREFIX))
            routes[count++] = (struct container_route){ntohl((uint32_t)strtoul(first, NULL, 16)),
                                                       ntohl((uint32_t)strtoul(mask, NULL, 16))};
    (void)fclose(file);
    *range = container_choose_range(routes, count);
    if (*range == 0)
        return err_set(err, ERR_FULL,
                       "the routes of this Pi leave no private addresses for containers. Make its "
                       "route for 10.0.0.0/8 or 172.16.0.0/12 narrower");
    return ERR_NONE;
}

int os_range_get(const char *run_dir, uint32_t *range, struct err *err)
{
    char folder[PATH_MAX], path[PATH_MAX], text[ADDR_TEXT];
    struct in_addr kept;
    int rc = os_range_make_folder(run_dir, folder, err);

    if (rc == ERR_NONE)
        rc = os_path_format(path, err, "%s/range", folder);
    if (rc != ERR_NONE)
        return rc;
    if (os_file_read_into(AT_FDCWD, path, 0, text, sizeof text) > 0 &&
        inet_pton(AF_INET, text, &kept) == 1) {
        *range = ntohl(kept.s_addr) & CONTAINER_RANGE_MASK;
        return ERR_NONE;
    }
    rc = choose(range, err);
    if (rc != ERR_NONE)
        return rc;
    container_format_address(*range, text);
    return os_file_replace(AT_FDCWD, path, text, strlen(text), 0644, OS_VOLATILE, err);
}
