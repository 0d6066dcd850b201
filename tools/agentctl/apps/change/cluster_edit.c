#include "tools/agentctl/apps/change/cluster_edit.h"

#include <stdio.h>

#include "tools/agentctl/apps/change/apps.h"
#include "tools/agentctl/apps/change/change.h"
#include "tools/agentctl/generate/settings_file.h"

#define CLUSTER_FILE "cluster.yaml"
#define FIELD_MAX 128

struct editor {
    const struct cluster_edit *edit;
    char field[FIELD_MAX]; /* for messages */
    json_t *files;         /* the changes */
};

/* Fills the files of the struct editor @context, on top of @base. */
static int edit_cluster(void *context, json_t *base, struct err *err)
{
    const struct editor *editor = context;
    const struct cluster_edit *edit = editor->edit;
    struct text file = {0};
    int rc;

    text_put(&file, "%s", member_string(json_object_get(base, "files"), CLUSTER_FILE));
    if (file.size == 0)
        rc = err_set(err, ERR_NOTFOUND,
                     "the cluster's repository has no " CLUSTER_FILE
                     ". Add one in a clone, with %s, and push that",
                     editor->field);
    else if (edit->yaml != NULL)
        rc = settings_file_set_cluster(&file, CLUSTER_FILE, edit->keys, edit->yaml, err);
    else if ((rc = settings_file_unset_cluster(&file, CLUSTER_FILE, edit->keys, err)) ==
             ERR_NOTFOUND)
        rc = err_set(err, rc, CLUSTER_FILE " does not set %s", editor->field);
    if (rc == ERR_NONE &&
        json_object_set_new(editor->files, CLUSTER_FILE, json_string(file.data)) != 0)
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    text_free(&file);
    return rc;
}

int cluster_edit_commit(const struct context *context, json_t *before,
                        const struct cluster_edit *edit)
{
    struct editor editor = {edit, .files = json_object()};
    struct file_change change = {.before = before,
                                 .files = editor.files,
                                 .subject = edit->subject,
                                 .app = "",
                                 .edit = edit_cluster,
                                 .editor = &editor};
    char instead[2 * FIELD_MAX];
    json_t *repository = NULL;
    struct err err;
    int status, rc;

    for (const char *const *key = edit->keys + 1; *key != NULL; key++)
        text_join(editor.field, sizeof editor.field, ".", "%s", *key);
    snprintf(instead, sizeof instead, "%s %s in " CLUSTER_FILE " in a clone, and push that.",
             edit->yaml != NULL ? "Set" : "Remove", editor.field);
    rc = apps_get_repository(context, option_given(context, "--key"), instead, &repository, &err);
    if (rc == ERR_NONE)
        rc = edit_cluster(&editor, before, &err);
    status = rc == ERR_NONE ? change_deploy(context, &change) : fail(&err);
    json_decref(repository);
    json_decref(editor.files);
    return status;
}
