#include "tools/agentctl/apps/push/os_comeback.h"

#include "tools/agentctl/apps/change/removed_app.h"
#include "tools/agentctl/repository/progress/verdict.h"

static struct removed_app describe(const struct push_comeback *comeback)
{
    const char *since = comeback->since.size > 0 ? comeback->since.data : "";

    return (struct removed_app){comeback->import->name, comeback->earlier, .since = since};
}

int push_comeback_begin(struct push_comeback *comeback, const struct git_repo *repo,
                        const char *head, const struct import *import, json_t *files,
                        struct err *err)
{
    char path[DESIRED_PATH_MAX];
    struct removed_app app;
    int rc;

    *comeback = (struct push_comeback){repo, head, import, .earlier = NULL};
    rc = removed_app_read(repo, head, import->name, &comeback->earlier, err);
    if (rc != ERR_NONE || comeback->earlier == NULL)
        return rc;
    settings_path(import->name, path);
    text_put(&comeback->since, "%s", member_string(files, path));
    text_put(&comeback->restored, "%s", member_string(files, path));
    app = describe(comeback);
    rc = removed_app_restore(&app, &comeback->restored, err);
    if (rc == ERR_NONE && comeback->restored.size > 0 &&
        json_object_set_new(files, path, json_string(comeback->restored.data)) != 0)
        rc = ERR_NOMEM;
    if (rc == ERR_NOMEM || comeback->since.failed || comeback->restored.failed)
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    return rc;
}

static int list_secrets(struct import_changes *changes, struct err *err)
{
    const char *path;
    json_t *text;

    if (json_object_size(changes->earlier_secrets) > IMPORT_EARLIER_SECRETS_MAX)
        return err_set(err, ERR_LIMIT,
                       "the app had more than %d passwords. Bring it back with rollback",
                       IMPORT_EARLIER_SECRETS_MAX);
    json_object_foreach(changes->earlier_secrets, path, text)
    {
        import_changes_add(changes, path, json_string_value(text));
    }
    return ERR_NONE;
}

int push_comeback_finish(const struct push_comeback *comeback, struct import_changes *changes,
                         struct err *err)
{
    struct removed_app app;
    struct desired *desired;
    struct text lines = {0};
    int rc;

    if (comeback->restored.size == 0)
        return ERR_NONE;
    if (changes->settings.size == 0) /* otherwise the plan has added to the restored text */
        text_put(&changes->settings, "%s", comeback->restored.data);
    if (changes->settings.failed || changes->manifest.failed)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    app = describe(comeback);
    app.desired = desired = git_load_desired(comeback->repo, comeback->head);
    changes->earlier_secrets = json_object();
    rc = removed_app_finish(&app, changes->manifest.data, &changes->settings,
                            changes->earlier_secrets, &lines, err);
    import_changes_add(changes, changes->settings_path, changes->settings.data);
    if (rc == ERR_NONE)
        rc = list_secrets(changes, err);
    if (rc == ERR_NONE && !comeback->import->is_repeated)
        print_prefixed(VERDICT_PREFIX, lines.data);
    text_free(&lines);
    desired_free(desired);
    return rc;
}

void push_comeback_free(struct push_comeback *comeback)
{
    json_decref(comeback->earlier);
    text_free(&comeback->since);
    text_free(&comeback->restored);
}
