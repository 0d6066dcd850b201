#include "tools/agentctl/apps/change/rollback_manifest.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/desired/settings/settings.h"
#include "tools/agentctl/apps/change/apps.h"
#include "tools/agentctl/apps/change/regenerate.h"
#include "tools/agentctl/apps/push/os_import.h"
#include "tools/agentctl/generate/setting.h"
#include "tools/agentctl/lib/limited_key.h"

static bool is_generated(const char *text)
{
    return generated_state(text, strlen(text)) == GENERATED_INTACT;
}

static enum manifest_change find_change(const char *then, const char *now)
{
    if (strcmp(then, now) == 0 || !is_generated(now))
        return MANIFEST_KEPT;
    return is_generated(then) ? MANIFEST_REGENERATED : MANIFEST_CONVERTED;
}

int rollback_manifest_compare(const struct context *context, struct rollback_manifest *manifest,
                              struct err *err)
{
    json_t *now = NULL, *then = NULL;
    const char *old, *kept; /* the settings */
    char path[DESIRED_PATH_MAX];
    bool has_old_values, has_old_limits;
    int rc = client_request(context, "GET", "/v1/files?rev=branch", NULL, &now, NULL, err);

    snprintf(path, sizeof path, "/v1/files?rev=%.40s", manifest->to);
    if (rc == ERR_NONE)
        rc = client_request(context, "GET", path, NULL, &then, NULL, err);
    generated_path(manifest->app, path);
    snprintf(manifest->head, sizeof manifest->head, "%s", member_string(now, "commit"));
    manifest->change = find_change(member_string(json_object_get(then, "files"), path),
                                   member_string(json_object_get(now, "files"), path));
    settings_path(manifest->app, path);
    old = member_string(json_object_get(then, "files"), path);
    kept = manifest->settings != NULL ? manifest->settings
                                      : member_string(json_object_get(now, "files"), path);
    manifest->has_other_settings = strcmp(old, kept) != 0;
    has_old_values = regenerate_is_compose(then, manifest->app) &&
                     !regenerate_has_same_inputs(manifest->app, old, kept);
    /* The owner may have lowered a limit or closed a port since. A manifest of Covey 0.7 may
     * publish a port that leads around the password. */
    has_old_limits =
        (getenv(LIMITED_KEY_VARIABLE) != NULL || regenerate_has_password(manifest->app, kept)) &&
        manifest->change == MANIFEST_REGENERATED && regenerate_is_compose(then, manifest->app);
    if (manifest->change != MANIFEST_CONVERTED &&
        (has_old_values || has_old_limits || !setting_agree_for_recipe(old, kept)))
        manifest->change = MANIFEST_RECONFIGURED;
    json_decref(then);
    json_decref(now);
    return rc;
}

/* Adds a manifest to @body, if the agent needs one. */
static int generate(const struct context *context, const struct rollback_manifest *manifest,
                    json_t *body, struct err *err)
{
    struct import import = {.name = manifest->app,
                            .settings = manifest->settings,
                            .release = manifest->to,
                            .is_rollback = true,
                            .is_repeated = manifest->is_trial,
                            .asks_no_registry = manifest->is_trial};
    struct import_changes changes = {0};
    int rc;

    if (manifest->change == MANIFEST_KEPT || manifest->change == MANIFEST_REGENERATED)
        return ERR_NONE;
    rc = apps_plan_push(context, manifest->head, manifest->to, &import, &changes, err);
    if (rc != ERR_NONE) {
        err_wrap(err, "nothing was changed, because that release needs a new manifest");
    } else if (changes.manifest.size > 0 &&
               (changes.count > 1 || manifest->change == MANIFEST_RECONFIGURED)) {
        if (json_object_set_new(body, "manifest", json_string(changes.manifest.data)) != 0)
            rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    }
    import_changes_free(&changes);
    return rc;
}

int rollback_manifest_propose(const struct context *context,
                              const struct rollback_manifest *manifest, bool with_settings,
                              json_t **proposal, struct err *err)
{
    json_t *body = json_pack("{s:s, s:s*}", "manifest", "", "settings", manifest->settings);
    char path[DESIRED_PATH_MAX];
    int rc = with_settings ? ERR_NONE : generate(context, manifest, body, err);
    bool has_texts = manifest->settings != NULL || !member_is(body, "manifest", "");

    snprintf(path, sizeof path, "/v1/releases/rollback?app=%s&to=%.40s&settings=%d", manifest->app,
             manifest->to, with_settings);
    if (rc == ERR_NONE)
        rc = client_request(context, has_texts ? "POST" : "GET", path, has_texts ? body : NULL,
                            proposal, NULL, err);
    json_decref(body);
    return rc;
}
