#include "tools/agentctl/apps/push/os_scratch_repository.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/deploy/git/os_git_run.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"

static int borrow_objects(const struct scratch_repository *scratch, const char *lender,
                          struct err *err)
{
    char path[PATH_MAX], line[PATH_MAX];
    int rc = os_path_format(path, err, "%s/objects/info/alternates", scratch->path);

    if (rc == ERR_NONE)
        rc = os_path_format(line, err, "%s/objects\n", lender);
    if (rc == ERR_NONE)
        rc = os_file_replace(AT_FDCWD, path, line, strlen(line), 0600, OS_VOLATILE, err);
    return rc;
}

int scratch_repository_open(struct scratch_repository *scratch, const char *parent,
                            const char *lender, struct err *err)
{
    const struct git_call init = {
        .args = {"init", "--quiet", "--bare", "--template=", "--initial-branch=main"}};
    int rc;

    scratch->repo = (struct git_repo){.path = scratch->path, .branch = "main"};
    snprintf(scratch->path, sizeof scratch->path, "%s/covey-git-XXXXXX", parent);
    if (mkdtemp(scratch->path) == NULL) {
        scratch->path[0] = '\0';
        return err_errno(err, ERR_IO, errno, "make a folder in %s", parent);
    }
    rc = git_do(&scratch->repo, &init, ERR_IO, err, "make a temporary repository");
    return rc == ERR_NONE && lender != NULL ? borrow_objects(scratch, lender, err) : rc;
}

void scratch_repository_close(struct scratch_repository *scratch)
{
    if (scratch->path[0] != '\0')
        (void)os_folder_remove(scratch->path, NULL);
    scratch->path[0] = '\0';
}
