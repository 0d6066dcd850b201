/* agentctl files APP list: the entries of one folder, as the app sees them. */
#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/sys/os_file.h"
#include "proto/base/encoding.h"
#include "tools/agentctl/apps/one_off/os_app_transfer.h"
#include "tools/agentctl/lib/agentctl.h"

static int is_listed(const struct dirent *entry)
{
    return strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0;
}

/* A link or a mount point shows as what it leads to. */
static void print_entry(const struct app_transfer *transfer, char *name)
{
    char path[PATH_MAX], inside[PATH_MAX], real[PATH_MAX], size[SIZE_TEXT] = "-";
    struct stat info = {0};
    bool is_known = os_path_format(path, NULL, "%s/%s", transfer->path, name) == ERR_NONE &&
                    view_resolve(transfer->view, path, inside, NULL) == ERR_NONE &&
                    view_locate(transfer->view, inside, real, NULL) == ERR_NONE &&
                    os_lstat(real, &info) == 0;

    if (is_known && S_ISREG(info.st_mode))
        (void)size_format((uint64_t)info.st_size, size);
    printf("%10s  %s%s\n", size, harmless(name), is_known && S_ISDIR(info.st_mode) ? "/" : "");
}

int app_transfer_list(const struct app_transfer *transfer, struct err *err)
{
    struct dirent **entries;
    char real[PATH_MAX];
    int count, rc = view_locate(transfer->view, transfer->path, real, err);

    if (rc != ERR_NONE)
        return rc;
    count = scandir(real[0] != '\0' ? real : "/", &entries, is_listed, alphasort);
    if (count < 0 && (errno == ENOENT || errno == ENOTDIR))
        return err_set(err, ERR_NOTFOUND, "the app has no folder %.200s", transfer->name);
    if (count < 0)
        return err_errno(err, ERR_IO, errno, "open %.200s", transfer->name);
    for (int i = 0; i < count; i++) {
        print_entry(transfer, entries[i]->d_name);
        free(entries[i]);
    }
    free((void *)entries);
    return ERR_NONE;
}
