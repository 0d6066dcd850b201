/* agentctl timeout: shows the health timeout of cluster.yaml, or changes it as a commit. */
#include <stdio.h>
#include <string.h>

#include "tools/agentctl/apps/apps.h"
#include "tools/agentctl/apps/change/change.h"
#include "tools/agentctl/deploy/progress/remedies.h"
#include "tools/agentctl/manifest/settings_file.h"

#define CLUSTER_FILE "cluster.yaml"
#define INSTEAD "Set sync.healthTimeoutSeconds in " CLUSTER_FILE " in a clone, and push that."

struct timeout_edit {
    char seconds[24];
    json_t *files; /* the changes */
};

/* Fills the files of the struct timeout_edit @editor, on top of @base. */
static int edit_cluster(void *editor, json_t *base, struct err *err)
{
    static const char *const keys[] = {"spec", "sync", "healthTimeoutSeconds", NULL};
    const struct timeout_edit *edit = editor;
    struct text file = {0};
    int rc;

    text_put(&file, "%s", member_string(json_object_get(base, "files"), CLUSTER_FILE));
    if (file.size == 0)
        rc = err_set(err, ERR_NOTFOUND, "the cluster's repository has no " CLUSTER_FILE ". %s",
                     "Add one in a clone, with sync.healthTimeoutSeconds, and push that");
    else
        rc = settings_file_set_cluster(&file, CLUSTER_FILE, keys, edit->seconds, err);
    if (rc == ERR_NONE &&
        json_object_set_new(edit->files, CLUSTER_FILE, json_string(file.data)) != 0)
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    text_free(&file);
    return rc;
}

static int change_timeout(const struct context *context, json_t *before, long long seconds)
{
    struct timeout_edit edit = {.files = json_object()};
    char subject[64];
    struct file_change change = {.before = before,
                                 .files = edit.files,
                                 .subject = subject,
                                 .app = "",
                                 .edit = edit_cluster,
                                 .editor = &edit};
    json_t *repository = NULL;
    struct err err;
    int status, rc = apps_get_repository(context, option_given(context, "--key"), INSTEAD,
                                         &repository, &err);

    snprintf(edit.seconds, sizeof edit.seconds, "%lld", seconds);
    snprintf(subject, sizeof subject, "Set the health timeout to %lld s", seconds);
    if (rc == ERR_NONE)
        rc = edit_cluster(&edit, before, &err);
    status = rc == ERR_NONE ? change_deploy(context, &change) : fail(&err);
    json_decref(repository);
    json_decref(edit.files);
    return status;
}

static int cmd_timeout(const struct context *context, int argc, char **argv)
{
    long long seconds = argc == 1 ? duration(argv[0]) : 0, present;
    struct desired *desired;
    json_t *before = NULL;
    struct err err;
    int status = 0;

    if (argc > 0 && (seconds < 1 || seconds > HEALTH_TIMEOUT_MAX_S))
        return usage("timeout", "takes one time of up to an hour, such as 600 or 10m");
    desired = branch_read_for_change(context, &before, &err);
    present = desired != NULL ? desired->sync.health_timeout_s : 0;
    if (desired == NULL)
        status = fail(&err);
    else if (argc > 0 && seconds != present)
        status = change_timeout(context, before, seconds);
    else if (context->json)
        print_document(context, "HealthTimeout", json_pack("{s:I}", "seconds", present));
    else if (present == 0)
        printf("The health timeout is off.\n");
    else
        printf("A workload has %lld s to become ready.\n", present);
    desired_free(desired);
    json_decref(before);
    return status;
}

static const struct command_option timeout_options[] = {
    {"--no-wait", .help = "do not wait for the health check"},
    {"--key", "FILE", .help = "the key of an allowed signer, if commits must be signed"},
    {0},
};

const struct command timeout_command = {
    .name = "timeout",
    .arguments = "[TIME]",
    .summary = "show or change how long a workload may take to become ready",
    .help = "A change is a commit of sync.healthTimeoutSeconds in cluster.yaml, and counts\n"
            "for all apps. An app whose last change has failed is then tried again.\n",
    .examples = "  agentctl timeout 600\n",
    .options = timeout_options,
    .run = cmd_timeout,
};
