/* agentctl image add, update and set: each is one commit. An image takes the place of a pushed
 * app's source, so releases and rollbacks treat it as code, and keep the settings. */
#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/desired/image/fields.h"
#include "agent/desired/image/word_size.h"
#include "agent/desired/kinds.h"
#include "agent/desired/results.h"
#include "agent/desired/settings/settings.h"
#include "agent/sys/os_clock.h"
#include "proto/base/encoding.h"
#include "tools/agentctl/apps/change/apps.h"
#include "tools/agentctl/apps/change/change.h"
#include "tools/agentctl/apps/change/file_sets.h"
#include "tools/agentctl/apps/change/regenerate.h"
#include "tools/agentctl/apps/change/removed_app.h"
#include "tools/agentctl/apps/change/variable_seal.h"
#include "tools/agentctl/apps/image/image.h"
#include "tools/agentctl/generate/compose/way.h"
#include "tools/agentctl/generate/recipes/manifest.h"
#include "tools/agentctl/repository/files/secret_file.h"
#include "tools/agentctl/repository/progress/verdict.h"

#define INSTEAD "Write spec.image in a clone of the cluster's repository, and push that."
#define SOURCE_PATH "apps/%s/src/image"

struct request {
    const struct context *context;
    enum image_verb verb;
    const char *app;
    char *const *arguments;
    json_t *before;                                      /* the files of the branch */
    struct desired *desired;                             /* of those files */
    struct image_name name;                              /* once it is described, with its digest */
    json_t *description;                                 /* NULL for IMAGE_SET */
    unsigned word_sizes;                                 /* that the app may have with this image */
    char login_secret[NODE_NAME_MAX + 1], *sealed_login; /* of --login; or "" and NULL */
    json_t *variables;                                   /* of --env, as they are stored */
    json_t *earlier;                                     /* as in struct removed_app */

    json_t *files; /* the changes; edit_files sets this and what follows */
    struct image_release release;
    struct text comeback; /* lines on what a removed app gets back */
    char trailers[2 * NODE_NAME_MAX + COMMIT_TEXT];
};

static const char *read_manifest(const json_t *commit, const char *app)
{
    char path[DESIRED_PATH_MAX];

    generated_path(app, path);
    return member_string(json_object_get(commit, "files"), path);
}

/* ---- the files ---- */

static int set_file(const struct request *r, const char *path, const char *content, struct err *err)
{
    if (json_object_set_new(r->files, path, json_string(content)) != 0)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    return ERR_NONE;
}

static void take_image(struct request *r)
{
    const json_t *config = json_object_get(r->description, "config");
    struct image_release *release = &r->release;

    if (!image_name_has_same_registry(&release->name, &r->name))
        release->login_secret[0] = '\0'; /* a login must not reach another registry */
    release->name = r->name;
    release->bits = word_size_choose(r->word_sizes);
    if (r->verb == IMAGE_ADD && !option_given(r->context, "--port"))
        release->web_port = image_choose_web_port(config);
    if (r->verb == IMAGE_ADD && release->web_port != 0)
        (void)image_release_add_port(release, (struct image_port){.number = release->web_port},
                                     NULL);
    image_release_take_config(release, config);
}

/* With the old web port, the app would be down until its health check has timed out. */
static int check_web_port(const struct request *r, struct err *err)
{
    const json_t *config = json_object_get(r->description, "config");
    uint16_t present = r->release.web_port, likely = image_choose_web_port(config);
    bool is_new =
        likely != 0 && !image_release_has_port(&r->release, (struct image_port){.number = likely});

    if (present == 0 || !is_new || image_exposes(config, present) ||
        option_given(r->context, "--port"))
        return ERR_NONE;
    return err_set(err, ERR_USAGE,
                   "the new image exposes the port %u, and not %u, which is the web port of %s. "
                   "Repeat this with --port %u, or with --port %u to keep it",
                   (unsigned)likely, (unsigned)present, r->app, (unsigned)likely,
                   (unsigned)present);
}

static int plan_release(struct request *r, const json_t *base, struct err *err)
{
    image_release_free(&r->release);
    if (r->verb != IMAGE_ADD &&
        !image_release_read(read_manifest(base, r->app), r->app, &r->release))
        return err_set(err, ERR_CONFLICT, "%s has just been removed, so nothing was changed",
                       r->app);
    if (check_web_port(r, err) != ERR_NONE)
        return err->code;
    if (r->description != NULL)
        take_image(r);
    if (r->sealed_login != NULL)
        memcpy(r->release.login_secret, r->login_secret, sizeof r->login_secret);
    return image_apply_web_port(r->context, &r->release, err);
}

/* The source differs whenever the manifest does, because that makes two releases differ in code. */
static int write_release(struct request *r, const char *manifest, struct err *err)
{
    char path[DESIRED_PATH_MAX], name[IMAGE_NAME_MAX], source[IMAGE_NAME_MAX + 32];
    int rc;

    generated_path(r->app, path);
    rc = set_file(r, path, manifest, err);
    snprintf(path, sizeof path, SOURCE_PATH, r->app);
    snprintf(source, sizeof source, "%s\n%016" PRIx64 "\n",
             image_name_format(&r->release.name, name), generated_hash(manifest, strlen(manifest)));
    if (rc == ERR_NONE)
        rc = set_file(r, path, source, err);
    snprintf(path, sizeof path, "apps/%s/secret-%s.yaml", r->app, r->login_secret);
    if (rc == ERR_NONE && r->sealed_login != NULL)
        rc = set_file(r, path, r->sealed_login, err);
    snprintf(r->trailers, sizeof r->trailers, "Source-Commit: %.40s\nRetry: %s\n",
             r->release.name.digest + strlen(IMAGE_DIGEST_PREFIX), r->app);
    return rc;
}

static int write_settings(struct request *r, const json_t *base, const char *manifest,
                          struct err *err)
{
    const struct image_settings target = {r->app, manifest, desired_workload(r->desired, r->app),
                                          r->arguments, r->variables};
    char path[DESIRED_PATH_MAX];
    struct removed_app removed = {r->app, r->earlier, .desired = r->desired};
    struct text file = {0};
    int rc;

    settings_path(r->app, path);
    removed.since = member_string(json_object_get(base, "files"), path);
    text_put(&file, "%s", removed.since);
    text_truncate(&r->comeback, 0);
    rc = apps_prepare_settings(base, r->app, manifest, &file, err);
    if (rc == ERR_NONE)
        rc = removed_app_restore(&removed, &file, err);
    if (rc == ERR_NONE)
        rc = removed_app_finish(&removed, manifest, &file, r->files, &r->comeback, err);
    if (rc == ERR_NONE)
        rc = image_apply_setting_options(r->context, &target, &file, err);
    if (rc == ERR_NONE)
        rc = set_file(r, path, file.data, err);
    text_free(&file);
    return rc;
}

/* Fills the files of the struct request @editor, on top of @base. */
static int edit_files(void *editor, json_t *base, struct err *err)
{
    struct request *r = editor;
    struct text manifest = {0};
    int rc = plan_release(r, base, err);

    if (rc == ERR_NONE && r->verb == IMAGE_ADD &&
        strcmp(read_manifest(base, r->app), read_manifest(r->before, r->app)) != 0)
        rc = err_set(err, ERR_CONFLICT, "%s has just been added, so nothing was changed", r->app);
    if (rc != ERR_NONE)
        return rc;
    r->release.has_0_7 = !cluster_knows(r->context, SCHEMA_0_8);
    image_release_write(&r->release, r->app, &manifest);
    rc = manifest.failed ? err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM))
                         : write_release(r, manifest.data, err);
    if (rc == ERR_NONE)
        rc = write_settings(r, base, manifest.data, err);
    text_free(&manifest);
    return rc;
}

/* ---- the app and its image ---- */

/* An app whose first image has failed is only in the branch, and may be added anew. */
static int check_new_app(const struct request *r, bool is_image_app, struct err *err)
{
    struct desired *applied = fetch_desired(r->context, "/v1/files", NULL, NULL);
    bool is_applied = apps_has_workloads(applied, r->app);

    desired_free(applied);
    if (desired_node(r->desired, r->app) != NULL)
        return err_set(err, ERR_EXISTS, "%s.local is the name of a Pi. Choose another name",
                       r->app);
    if (is_image_app && is_applied)
        return err_set(err, ERR_EXISTS,
                       "%s exists already. Use \"image update %s\" for another image, or \"image "
                       "set %s\" for other options",
                       r->app, r->app, r->app);
    if (!is_image_app &&
        (apps_has_workloads(r->desired, r->app) || desired_workload(r->desired, r->app) != NULL))
        return err_set(err, ERR_EXISTS, "the cluster has an app %s already. Choose another name",
                       r->app);
    return manifest_check_name(r->app, err);
}

static int check_app(struct request *r, struct err *err)
{
    const struct desired_workload *w = desired_workload(r->desired, r->app);
    bool is_image_app = image_release_read(read_manifest(r->before, r->app), r->app, &r->release);

    if (r->verb == IMAGE_ADD)
        return check_new_app(r, is_image_app, err);
    if (is_image_app)
        return ERR_NONE;
    if (way_of_manifest(read_manifest(r->before, r->app)) != WAY_BY_LANGUAGE)
        return err_set(
            err, ERR_CONFLICT,
            "%s comes from a Compose file or a Dockerfile, so change that file, or the variable "
            "that has its tag. For what its tags stand for now, run: %s %s%s",
            r->app, w != NULL && w->container != NULL ? "image update" : "rebuild", r->app,
            w != NULL && w->container != NULL ? "" : " --no-cache");
    if (w != NULL && w->image != NULL)
        return err_set(err, ERR_CONFLICT,
                       "%s is your own manifest, so change it there, and push. For the newest "
                       "digest of its tag, run: image show %s",
                       w->file, r->app);
    return err_set(err, ERR_NOTFOUND, "there is no app %s with an image. See: image list", r->app);
}

/* @image is a whole name, ":TAG" for another tag of the present one, or NULL for the same tag. */
static int choose_name(struct request *r, const char *image, struct err *err)
{
    char present[IMAGE_NAME_MAX], retagged[2 * IMAGE_NAME_MAX];
    bool is_version = image != NULL && isdigit((unsigned char)image[image[0] == 'v']) &&
                      strpbrk(image, "/:") == NULL;

    if (is_version && r->verb == IMAGE_UPDATE)
        return err_set(err, ERR_USAGE, "a tag begins with a colon: write :%.100s", image);
    if (image != NULL && (image[0] != ':' || r->verb == IMAGE_ADD))
        return image_name_parse(image, &r->name, err);
    r->name = r->release.name;
    if (image == NULL && r->name.tag[0] == '\0')
        return err_set(err, ERR_USAGE, "the image of %s has no tag to follow: name the new image",
                       r->app);
    r->name.digest[0] = '\0';
    if (image == NULL)
        return ERR_NONE;
    r->name.tag[0] = '\0';
    snprintf(retagged, sizeof retagged, "%s%.200s", image_name_format(&r->name, present), image);
    return image_name_parse(retagged, &r->name, err);
}

/* Each registry has its own secret, so a rollback to another one finds its login. */
static int seal_login(struct request *r, const char *login, struct err *err)
{
    json_t *values = json_pack("{s:s}", IMAGE_LOGIN_KEY, login);
    int rc;

    snprintf(r->login_secret, sizeof r->login_secret, "%.40s-login-%08x", r->app,
             (unsigned)hash64_string(r->name.registry));
    rc = secret_seal_values(r->context, r->login_secret, values, &r->sealed_login, err);
    json_decref(values);
    return rc;
}

/* The owner's setting comes first. An app that comes back may find the data that it had. */
static unsigned list_word_sizes(const struct request *r, const struct image_query *query)
{
    const struct desired_workload *w = r->verb != IMAGE_ADD ? query->workload : NULL;

    if (w != NULL && w->image != NULL && w->image->bits != 0)
        return w->image->bits;
    return image_list_word_sizes(r->context, query,
                                 read_manifest(w != NULL ? r->before : r->earlier, r->app));
}

static int describe_image(struct request *r, const char *image, struct err *err)
{
    struct image_query query = {
        &r->name, .desired = r->desired, .workload = desired_workload(r->desired, r->app),
        .node = option_value(r->context, "--node"), .choices = &r->word_sizes};
    char *login = NULL;
    int rc = ERR_NONE;

    if (r->verb == IMAGE_SET)
        r->name = r->release.name;
    else
        rc = choose_name(r, image, err);
    if (rc == ERR_NONE)
        rc = image_read_login(r->context, &login, err);
    query.login = login;
    r->word_sizes = list_word_sizes(r, &query);
    /* With set, only a new login needs the registry, which must accept it. */
    if (rc == ERR_NONE && (r->verb != IMAGE_SET || login != NULL || query.node != NULL))
        rc = image_describe(r->context, &query, &r->description, err);
    if (rc == ERR_NONE && r->verb == IMAGE_SET) {
        json_decref(r->description);
        r->description = NULL;
    } else if (rc == ERR_NONE) {
        rc = image_name_parse(member_string(r->description, "image"), &r->name, err);
    }
    if (rc == ERR_NONE && login != NULL)
        rc = seal_login(r, login, err);
    if (login != NULL)
        secret_free(login, strlen(login));
    return rc;
}

/* ---- the commit ---- */

/* Whether the branch has these files, and its version of the app is the one that runs. */
static bool is_deployed(const struct request *r)
{
    json_t *applied = NULL, *visible = json_copy(r->files);
    char source[DESIRED_PATH_MAX];
    bool has_all;

    snprintf(source, sizeof source, SOURCE_PATH, r->app);
    json_object_del(visible, source); /* the agent does not send sources */
    desired_free(fetch_desired(r->context, "/v1/files", &applied, NULL));
    has_all = file_sets_has_already(r->before, visible) && file_sets_has_already(applied, visible);
    json_decref(visible);
    json_decref(applied);
    return has_all;
}

static int commit_request(struct request *r)
{
    char name[IMAGE_NAME_MAX], subject[IMAGE_NAME_MAX + 2 * NODE_NAME_MAX];
    struct file_change change = {.before = r->before,
                                 .files = r->files,
                                 .subject = subject,
                                 .trailers = r->trailers,
                                 .app = r->app,
                                 .is_setting = r->verb == IMAGE_SET,
                                 .edit = edit_files,
                                 .editor = r};
    const struct image_report report = {r->context,  r->verb,        r->app,
                                        &r->release, r->description, os_clock_wall_ms()};
    bool was_open = false;
    int status;

    if (is_deployed(r)) {
        status = change_await_open(r->context, r->app, &was_open);
        if (status == 0 && !was_open)
            printf("Nothing has changed: %s %s.\n", r->app,
                   r->verb == IMAGE_UPDATE ? "has that image already" : "is like that already");
        return status;
    }
    if (r->verb == IMAGE_SET)
        snprintf(subject, sizeof subject, "Configure %s: image set", r->app);
    else
        snprintf(subject, sizeof subject, "Deploy %s: %s", r->app,
                 image_name_format_tagged(&r->name, name));
    if (r->description != NULL)
        image_report_choice(&report);
    print_prefixed(VERDICT_PREFIX, r->comeback.data);
    status = change_deploy(r->context, &change);
    if (status == 0 && !option_given(r->context, "--no-wait"))
        image_report_success(&report);
    if (status == err_exit_status(ERR_DEGRADED))
        image_report_failure(&report);
    return status;
}

static int change_image(struct request *r, const char *image)
{
    const struct variable_seal seal = {r->context, r->app, r->before, r->desired};
    struct err err;
    int rc = check_app(r, &err);

    if (rc == ERR_NONE)
        rc = image_read_variables(r->context, r->variables, &err);
    if (rc == ERR_NONE && r->verb == IMAGE_ADD)
        rc = removed_app_fetch(r->context, r->app, &r->earlier, &err);
    if (rc == ERR_NONE)
        rc = describe_image(r, image, &err);
    if (rc == ERR_NONE)
        rc = variable_seal_values(&seal, r->variables, r->files, &err);
    if (rc == ERR_NONE)
        rc = edit_files(r, r->before, &err);
    return rc == ERR_NONE ? commit_request(r) : fail(&err);
}

/* The name may be an app's, or that of one of its services. */
static int update_tags(struct request *r)
{
    const struct desired_workload *w = desired_workload(r->desired, r->app);

    if (regenerate_is_compose(r->before, r->app))
        return image_renew(r->context, r->before, r->desired, r->app, NULL);
    if (w != NULL && regenerate_is_compose(r->before, w->app))
        return image_renew(r->context, r->before, r->desired, w->app, w);
    return change_image(r, NULL);
}

int image_change(const struct context *context, enum image_verb verb, const char *app,
                 const char *image, char *const *arguments)
{
    struct request r = {
        context, verb, app, arguments, .variables = json_object(), .files = json_object()};
    bool is_plain = arguments == NULL && !image_has_setting_option(context);
    json_t *repository = NULL;
    struct err err;
    int status, rc = apps_get_repository(context, option_given(context, "--key"), INSTEAD,
                                         &repository, &err);

    if (rc == ERR_NONE && (r.desired = branch_read_for_change(context, &r.before, &err)) == NULL)
        rc = err.code == ERR_NOTFOUND
                 ? err_set(&err, ERR_NOTFOUND,
                           "the cluster has no commit yet. Run agentctl bootstrap on a Pi")
                 : err.code;
    if (rc != ERR_NONE)
        status = fail(&err);
    else if (verb == IMAGE_UPDATE && image == NULL && is_plain)
        status = update_tags(&r);
    else
        status = change_image(&r, image);
    image_release_free(&r.release);
    desired_free(r.desired);
    free(r.sealed_login);
    json_decref(r.description);
    json_decref(r.variables);
    json_decref(r.earlier);
    text_free(&r.comeback);
    json_decref(r.files);
    json_decref(r.before);
    json_decref(repository);
    return status;
}
