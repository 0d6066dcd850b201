/* Commits that a Pi makes itself, and what is said about them. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/desired/bypass.h"
#include "agent/desired/parse/sources.h"
#include "agent/desired/versions.h"
#include "agent/sys/os_file.h"
#include "proto/base/path.h"
#include "proto/base/unicode.h"
#include "tools/agentctl/apps/change/apps.h"
#include "tools/agentctl/apps/change/change.h"
#include "tools/agentctl/apps/push/os_import.h"
#include "tools/agentctl/generate/recipes/recipe.h"
#include "tools/agentctl/generate/settings_file.h"
#include "tools/agentctl/lib/app_revisions.h"
#include "tools/agentctl/lib/commit_files.h"
#include "tools/agentctl/repository/progress/verdict.h"

int apps_get_repository(const struct context *context, bool can_sign, const char *instead,
                        json_t **repository, struct err *err)
{
    int rc = client_request(context, "GET", "/v1/repository", NULL, repository, NULL, err);

    if (rc == ERR_NONE && member_true(*repository, "diskFailed"))
        return err_set(err, ERR_IO,
                       "the SD card of this Pi has failed, so it cannot store a change. Send the "
                       "same push or command to another Pi. See agentctl status");
    if (rc == ERR_NONE && member_true(*repository, "pulls"))
        return err_set(err, ERR_DENIED,
                       "this Pi pulls from a Git remote, which would lack a commit that is made "
                       "here. %s To let the Pis push there instead, run: remote connect URL",
                       instead);
    if (rc == ERR_NONE && member_true(*repository, "mustBeSigned") && !can_sign)
        return err_set(err, ERR_DENIED, "this cluster accepts only signed commits. %s", instead);
    return rc;
}

json_t *apps_read_platform(const struct context *context, struct recipe_platform *platform)
{
    json_t *architectures = json_array(), *members = client_get(context, "/v1/members", NULL);
    char release[64] = "";
    const json_t *member;
    size_t i;

    (void)os_file_read_into(AT_FDCWD, "/etc/debian_version", 0, release, sizeof release);
    json_array_foreach(json_object_get(members, "items"), i, member)
    {
        if (member_string(member, "architecture")[0] != '\0' &&
            !member_is(member, "role", "witness"))
            json_array_append(architectures, json_object_get(member, "architecture"));
        if (member_true(member, "self"))
            snprintf(platform->host, sizeof platform->host, "%s.local",
                     member_string(member, "name"));
    }
    json_decref(members);
    platform->debian = strtol(release, NULL, 10) >= 13 ? 13 : 12;
    platform->architectures = architectures;
    platform->has_0_7 = !cluster_knows(context, SCHEMA_0_8);
    return architectures;
}

int apps_find_readable_repository(const struct context *context, json_t **repository,
                                  struct err *err)
{
    int rc = client_request(context, "GET", "/v1/repository", NULL, repository, NULL, err);

    if (rc == ERR_NONE && access(member_string(*repository, "path"), R_OK | X_OK) != 0)
        rc = err_set(err, ERR_DENIED,
                     "cannot read the cluster's repository. Run this on a Pi with sudo, or with "
                     "ssh covey@pi1.local in place of agentctl");
    return rc;
}

int apps_plan_push(const struct context *context, const char *head, const char *commit,
                   struct import *import, struct import_changes *changes, struct err *err)
{
    json_t *architectures = apps_read_platform(context, &import->platform), *repository = NULL;
    int rc = apps_find_readable_repository(context, &repository, err);
    const struct git_repo repo = {.path = member_string(repository, "path")};
    char source[COMMIT_TEXT + IMPORT_PATH_SIZE];
    const struct git_call find = {.args = {"rev-parse", "--verify", source}};

    import->context = context;
    snprintf(source, sizeof source, "%.40s:apps/%s/src", commit, import->name);
    if (rc == ERR_NONE && import_read_id(&repo, &find, "find its files", import->tree, err) != 0)
        rc = err_wrap(err, "this is only for a pushed app, and %s seems to be none", import->name);
    if (rc == ERR_NONE)
        rc = import_plan(&repo, head, import, changes, err);
    import->platform.architectures = NULL;
    json_decref(architectures);
    json_decref(repository);
    return rc;
}

const char *apps_find_generated(const json_t *before, const struct desired_workload *w)
{
    return apps_find_generated_object(before, w->app, "workloads", w->name);
}

const char *apps_find_generated_object(const json_t *before, const char *app, const char *section,
                                       const char *name)
{
    const struct tree_document *documents = NULL;
    char path[DESIRED_PATH_MAX];
    struct arena arena = {0};
    const char *text;
    bool found;

    generated_path(app, path);
    text = member_string(json_object_get(before, "files"), path);
    found = generated_has_checksum(text, strlen(text)) &&
            tree_parse(&arena, path, text, strlen(text), &documents, NULL) == ERR_NONE &&
            settings_find_target(documents, section, name) != NULL;
    arena_free(&arena);
    return found ? text : NULL;
}

int apps_prepare_settings(const json_t *before, const char *app, const char *generated,
                          struct text *file, struct err *err)
{
    const struct tree_document *documents = NULL;
    char path[DESIRED_PATH_MAX];
    struct arena arena = {0};
    int rc;

    settings_path(app, path);
    /* A file that the agent has converted to UTF-8 and LF is in both lists. */
    if (json_object_get(json_object_get(before, "binaryFiles"), path) != NULL &&
        json_object_get(json_object_get(before, "files"), path) == NULL)
        return err_set(err, ERR_INVALID, "Covey edits only UTF-8: save %s as that, and push it",
                       path);
    if (file->size > 0 && newline_is_cr(file->data, file->size)) /* as read from a clone */
        text_truncate(file, newline_convert(file->data, file->size, NEWLINE_ANY_CR));
    rc = tree_parse(&arena, path, file->size > 0 ? file->data : "", file->size, &documents, err);
    if (rc == ERR_NONE && settings_find(documents) == NULL)
        settings_file_write(file, app, generated, NULL);
    arena_free(&arena);
    return file->failed ? err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM)) : rc;
}

static bool is_open_at_home(const struct desired *desired, const char *app)
{
    const struct desired_route *route = bypass_find_main(desired, app);

    return route != NULL && bypass_is_checked(desired, app) && !desired_route_restricts(route);
}

/* Whether @w runs, and none of its ports has answered HTTP. */
static bool has_no_page(const struct context *context, const struct desired_workload *w)
{
    const json_t *item;
    bool lacks_it = false;
    json_t *status;
    size_t i;

    if (w == NULL || w->page == NULL || !w->page->is_optional)
        return false;
    status = client_get(context, "/v1/status", NULL);
    json_array_foreach(json_object_get(status, "apps"), i, item)
    {
        const json_t *instance = json_array_get(json_object_get(item, "instances"), 0);

        lacks_it |= text_equals(member_string(item, "name"), w->name) &&
                    json_is_true(json_object_get(instance, "noPage"));
    }
    json_decref(status);
    return lacks_it;
}

void apps_print_urls(const struct context *context, const struct desired *desired, const char *app,
                     bool explains)
{
    json_t *network;
    bool has_ca = false;

    if (desired != NULL && has_no_page(context, desired_workload(desired, app))) {
        fprintf(stderr, VERDICT_PREFIX "%s has no web page: none of its ports answers HTTP\n", app);
        return;
    }
    for (size_t i = 0; desired != NULL && i < desired->route_count; i++)
        has_ca = has_ca || (strcmp(desired->routes[i].app, app) == 0 &&
                            desired->routes[i].issuer == DESIRED_ISSUER_CLUSTER);
    network = has_ca && explains ? client_get(context, "/v1/network", NULL) : NULL;
    if (network != NULL)
        fprintf(stderr,
                VERDICT_PREFIX "for HTTPS, install the cluster's CA on each device, once: "
                               "http://%s:8800/ca.crt\n",
                member_string(network, "address"));
    json_decref(network);
    if (explains && is_open_at_home(desired, app))
        fprintf(stderr,
                VERDICT_PREFIX "everybody in the home network can open %s. To ask for a password, "
                               "run: password %s set USER\n",
                app, app);
    for (size_t i = 0; desired != NULL && i < desired->route_count; i++) {
        const struct desired_route *route = &desired->routes[i];
        const struct desired_workload *served = desired_workload(desired, route->workload);

        if (strcmp(route->app, app) == 0 && served != NULL && served->replicas == 0)
            fprintf(stderr, VERDICT_PREFIX "%s is off, so it has had no health check\n",
                    route->workload);
        else if (strcmp(route->app, app) == 0)
            fprintf(stderr, VERDICT_PREFIX "%s %s http%s://%s%s\n", route->workload,
                    desired->vip_count > 0 ? "is at" : "needs a VirtualIP to be reached at",
                    desired_host_has_tls(desired, route->hosts[0]) ? "s" : "", route->hosts[0],
                    route->path);
    }
}

bool apps_find_running(const struct context *context, const char *app, char commit[COMMIT_TEXT])
{
    json_t *status = client_get(context, "/v1/status", NULL);
    const char *self = member_string(json_object_get(status, "self"), "name");
    const json_t *item;
    size_t i, own = 0, ready = 0;
    bool runs;

    snprintf(commit, COMMIT_TEXT, "%s", member_string(verdict_find_state(status, self), "commit"));
    if (app_revisions_find(status, app) != NULL)
        snprintf(commit, COMMIT_TEXT, "%s",
                 member_string(app_revisions_find(status, app), "revision"));
    json_array_foreach(json_object_get(status, "apps"), i, item)
    {
        if (!member_is(item, "app", app))
            continue;
        own++;
        ready += !member_true(item, "changed") && !member_true(item, "untried") &&
                 !json_is_object(json_object_get(item, "suspended")) &&
                 (member_is(item, "kind", "CronWorkload") ||
                  member_integer(item, "ready") >= member_integer(item, "desired"));
    }
    runs = own > 0 && ready == own;
    json_decref(status);
    return runs;
}

/* The parser gets a marker in place of the files of a source folder. Any id will do for a check. */
static void mark_source(json_t *texts, const char *app)
{
    char manifest[DESIRED_PATH_MAX], folder[DESIRED_PATH_MAX], marker[DESIRED_PATH_MAX];

    generated_path(app, manifest);
    if (sources_resolve(manifest, SOURCES_DEFAULT, folder, marker) == NULL)
        json_object_set_new(texts, marker, json_string(NO_COMMIT));
}

static void remove_path(json_t *files, const char *removed)
{
    const char *path;
    json_t *content;
    void *next;

    json_object_foreach_safe(files, next, path, content)
    {
        if (path_is_at_or_below(path, removed))
            json_object_del(files, path);
    }
}

int apps_check_files(json_t *before, json_t *files, bool warns, struct desired **next,
                     struct err *err)
{
    json_t *document = before != NULL ? json_deep_copy(before) : json_pack("{s:{}}", "files");
    json_t *texts = json_object_get(document, "files"), *content;
    struct desired *old = NULL;
    char app[NODE_NAME_MAX + 1], *warnings = NULL;
    const char *path;
    int rc;

    (void)parse_commit_files(before, &old, NULL);
    json_object_foreach(files, path, content)
    {
        remove_path(json_object_get(document, "binaryFiles"), path);
        if (json_is_null(content))
            remove_path(texts, path);
        else if (sources_is_in_default(path, app))
            mark_source(texts, app);
        else
            json_object_set(texts, path, content);
    }
    rc = parse_commit_files(document, next, err);
    if (rc == ERR_NONE)
        rc = desired_admit(old, *next, false, NULL, &warnings, NULL, err);
    if (warns)
        print_prefixed(VERDICT_PREFIX "warning: ", warnings);
    free(warnings);
    desired_free(old);
    json_decref(document);
    return rc;
}

int apps_follow_commit(const struct context *context, const char *commit,
                       const struct desired *desired, const char *app, bool is_first,
                       const char *notice)
{
    enum verdict verdict;

    fprintf(stderr, VERDICT_PREFIX "committed as %.10s\n", commit);
    if (!option_given(context, "--no-wait"))
        print_prefixed(VERDICT_PREFIX, notice);
    (void)branch_await_load(context, NULL); /* the wait below reports an agent that is silent */
    if (option_given(context, "--no-wait"))
        return 0;
    verdict = progress_follow_app(context, commit, app, 0);
    if (verdict_exit_status(verdict) != 0)
        return verdict_exit_status(verdict);
    apps_print_urls(context, desired, app, is_first);
    return 0;
}

int apps_await_commit(const struct context *context, const char *commit, const char *app)
{
    return apps_follow_commit(context, commit, NULL, app, false, NULL);
}

int apps_commit_files(const struct context *context, json_t *before, json_t *files,
                      const char *subject, const char *app)
{
    struct file_change change = {.before = before, .files = files, .subject = subject, .app = app};

    return change_deploy(context, &change);
}
