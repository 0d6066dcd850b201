#include "tools/agentctl/data/offsite/end.h"

#include <stdio.h>

#include "agent/desired/offsite.h"
#include "tools/agentctl/data/answers.h"
#include "tools/agentctl/data/offsite/sheet.h"
#include "tools/agentctl/generate/settings_file.h"

#define CLUSTER_FILE "cluster.yaml"

bool offsite_is_named(const struct desired *desired, const char *name)
{
    return text_equals(name, OFFSITE_NAME) && !apps_has_workloads(desired, name) &&
           offsite_find_secret(desired) != NULL;
}

static int remove_settings(json_t *before, json_t *files, struct err *err)
{
    static const char *const keys[] = {"spec", "offsite", NULL};
    const char *content = answer_find_file(before, CLUSTER_FILE);
    struct desired *next = NULL;
    struct text file = {0};
    int rc;

    text_put(&file, "%s", content != NULL ? content : "");
    rc = settings_file_unset_cluster(&file, CLUSTER_FILE, keys, err);
    if (rc == ERR_NOTFOUND)
        rc = err_set(err, rc, "Covey finds no spec.offsite in " CLUSTER_FILE);
    if (rc == ERR_NONE && json_object_set_new(files, CLUSTER_FILE, json_string(file.data)) != 0)
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    if (rc == ERR_NONE)
        rc = apps_check_files(before, files, false, &next, err);
    desired_free(next);
    text_free(&file);
    return rc;
}

static void print_consequences(const struct desired *desired)
{
    char label[SHEET_LABEL_MAX + 1];
    bool is_usb = sheet_find_label(desired->offsite->repository, label);

    printf(
        "This ends the off-site backups to %s%s. The copies between the Pis go on.\n"
        "Every snapshot stays there. Keep the recovery sheet: on other Pis, only it opens them.\n"
        "The password stays sealed in %s.\n"
        "To resume the backups, run add offsite with that destination.\n",
        is_usb ? "usb:" : "", is_usb ? label : desired->offsite->repository,
        offsite_find_secret(desired)->file);
    (void)fflush(stdout);
}

static int confirm_and_commit(const struct context *context, json_t *before,
                              const struct desired *desired, json_t *files)
{
    print_consequences(desired);
    if (!option_given(context, "--yes") && !confirm("End the off-site backups?"))
        return fail_with(ERR_USAGE, "nothing was changed. Add --yes to end them. To print the "
                                    "recovery sheet first, run: add offsite");
    return apps_commit_files(context, before, files, "End the off-site backups", "");
}

int offsite_end(const struct context *context, json_t *before, const struct desired *desired)
{
    json_t *files;
    struct err err;
    int status;

    /* A command that is typed again after a lost connection must not remove the password. */
    if (desired->offsite == NULL) {
        printf("The off-site backups have ended already. Their password stays sealed in %s.\n",
               OFFSITE_SECRET_FILE);
        return 0;
    }
    files = json_object();
    if (remove_settings(before, files, &err) == ERR_NONE)
        status = confirm_and_commit(context, before, desired, files);
    else
        status = fail_with(err.code, "the off-site backups go on: %s", err.text);
    json_decref(files);
    return status;
}
