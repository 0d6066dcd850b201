/* Commits that a Pi makes itself, and what is said about them. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tools/agentctl/apps/apps.h"
#include "tools/agentctl/deploy/verdict.h"

int apps_get_repository(const struct context *context, bool can_sign, const char *instead,
                        json_t **repository, struct err *err)
{
    int rc = client_request(context, "GET", "/v1/repository", NULL, repository, NULL, err);

    if (rc == ERR_NONE && member_true(*repository, "pulls"))
        return err_set(err, ERR_DENIED,
                       "this Pi pulls from a Git remote, which would lack a commit that is made "
                       "here. %s",
                       instead);
    if (rc == ERR_NONE && member_true(*repository, "mustBeSigned") && !can_sign)
        return err_set(err, ERR_DENIED, "this cluster accepts only signed commits. %s", instead);
    return rc;
}

void apps_print_urls(const struct context *context, const struct desired *desired, const char *app,
                     bool explains)
{
    json_t *network;
    bool has_ca = false;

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
    for (size_t i = 0; desired != NULL && i < desired->route_count; i++) {
        const struct desired_route *route = &desired->routes[i];

        if (strcmp(route->app, app) == 0)
            fprintf(stderr, VERDICT_PREFIX "%s %s http%s://%s%s\n", route->workload,
                    desired->vip_count > 0 ? "is at" : "needs a VirtualIP to be reached at",
                    desired_host_has_tls(desired, route->hosts[0]) ? "s" : "", route->hosts[0],
                    route->path);
    }
}

static bool is_held_back(const json_t *status, const char *app)
{
    char held[NODE_NAME_MAX + 8];

    snprintf(held, sizeof held, "held/%s", app);
    return member_find(json_object_get(status, "troubles"), "subject", held) != NULL;
}

/* A commit in which @app is held back has failed for that app. */
static enum verdict get_verdict(const struct context *context, const char *commit, const char *app)
{
    json_t *status = client_get(context, "/v1/status", NULL);
    enum verdict verdict = verdict_of(status, commit);

    if (verdict == VERDICT_GOOD && is_held_back(status, app))
        verdict = VERDICT_ROLLED_BACK;
    json_decref(status);
    return verdict;
}

bool apps_find_running(const struct context *context, const char *app, char commit[COMMIT_TEXT])
{
    json_t *status = client_get(context, "/v1/status", NULL);
    const char *self = member_string(json_object_get(status, "self"), "name");
    const json_t *item;
    size_t i, own = 0, ready = 0;
    bool runs;

    snprintf(commit, COMMIT_TEXT, "%s", member_string(verdict_find_state(status, self), "commit"));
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
    runs = own > 0 && ready == own && !is_held_back(status, app);
    json_decref(status);
    return runs;
}

/* Parses @before with @files into *@next, and refuses what a push would refuse. */
static int check_files(json_t *before, json_t *files, struct desired **next, struct err *err)
{
    json_t *document = before != NULL ? json_deep_copy(before) : json_pack("{s:{}}", "files");
    json_t *texts = json_object_get(document, "files"), *content;
    struct desired *old = NULL;
    char *warnings = NULL;
    const char *path;
    int rc;

    (void)parse_commit_files(before, &old, NULL);
    json_object_foreach(files, path, content)
    {
        json_object_del(json_object_get(document, "binaryFiles"), path);
        if (json_is_null(content))
            json_object_del(texts, path);
        else
            json_object_set(texts, path, content);
    }
    rc = parse_commit_files(document, next, err);
    if (rc == ERR_NONE)
        rc = desired_admit(old, *next, false, NULL, &warnings, NULL, err);
    print_prefixed(VERDICT_PREFIX "warning: ", warnings);
    free(warnings);
    desired_free(old);
    json_decref(document);
    return rc;
}

static int follow_commit(const struct context *context, const char *commit,
                         const struct desired *desired, const char *app, bool is_first)
{
    enum verdict verdict;

    fprintf(stderr, VERDICT_PREFIX "committed as %.10s\n", commit);
    if (option_given(context, "--no-wait"))
        return 0;
    progress_follow(context, commit, 0);
    verdict = get_verdict(context, commit, app);
    if (verdict != VERDICT_GOOD)
        return err_exit_status(verdict == VERDICT_PENDING ? ERR_TIMEOUT : ERR_DEGRADED);
    apps_print_urls(context, desired, app, is_first);
    return 0;
}

int apps_commit_files(const struct context *context, json_t *before, json_t *files,
                      const char *subject, const char *app)
{
    json_t *done = NULL;
    struct desired *next = NULL;
    struct err err;
    int status, rc = check_files(before, files, &next, &err);

    if (rc == ERR_NONE)
        rc = submit_files(context, json_pack("{s:O, s:s}", "files", files, "subject", subject),
                          member_string(before, "commit"), &done, &err);
    status = rc != ERR_NONE
                 ? fail(&err)
                 : follow_commit(context, member_string(done, "commit"), next, app, before == NULL);
    desired_free(next);
    json_decref(done);
    return status;
}
