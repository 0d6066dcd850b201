#include "tools/agentctl/repository/protections.h"

#include <stdio.h>
#include <string.h>

#include "agent/desired/policy/policy.h"
#include "agent/desired/policy/recommended.h"
#include "proto/base/unicode.h"
#include "tools/agentctl/apps/change/apps.h"
#include "tools/agentctl/generate/yaml_add.h"
#include "tools/agentctl/lib/app_revisions.h"
#include "tools/agentctl/repository/connections.h"

#define CLUSTER_FILE "cluster.yaml"
#define MIB (1024.0 * 1024.0)

/* One protection, which is tried on a copy of the changes so far. */
struct attempt {
    json_t *files;
    struct err err; /* why it cannot be made */
};

/* ---- what a change would break ---- */

static double member_number(const json_t *object, const char *name)
{
    return json_number_value(json_object_get(object, name));
}

/* Without a Route, a port with a number is there for clients that are given its address. */
static bool is_server(const struct desired *desired, const struct desired_workload *w)
{
    for (size_t i = 0; i < desired->route_count; i++)
        if (strcmp(desired->routes[i].workload, w->name) == 0)
            return policy_is_database(w);
    return w->port_count > 0 && w->ports[0].port != 0;
}

/* The URL of a database is usually sealed. No health check would notice that it is refused, because
 * open connections stay. */
static void list_possible_clients(const struct desired *next, const struct desired_workload *w,
                                  struct text *lines)
{
    bool may_hide_address = w->spec->build != NULL && text_list_count(w->secrets) > 0;
    size_t count = 0;

    for (size_t i = 0; may_hide_address && i < next->workload_count; i++) {
        const struct desired_workload *server = &next->workloads[i];

        if (is_server(next, server) && connections_are_closed(next, w, server))
            text_put(lines, "%s%s", count++ > 0 ? ", " : "", server->name);
    }
    if (count > 0)
        text_put(lines,
                 " would be closed to %s, whose sealed values may have such an address. Link what "
                 "it uses (docs/reference/isolation.md), then run: protect networkPolicy\n",
                 w->name);
}

static void list_cut_connections(const struct protections *plan, const struct desired *next,
                                 struct text *lines)
{
    for (size_t i = 0; i < next->workload_count; i++) {
        connections_list_refused(next, plan->status, &next->workloads[i], lines);
        if (text_list_count(plan->names) == 0) /* naming the setting settles a doubt */
            list_possible_clients(next, &next->workloads[i], lines);
    }
}

/* The limits are those of docs/reference/shortages.md. */
static void list_large_instances(const struct desired *next, const json_t *node, struct text *lines)
{
    const json_t *instance;
    size_t i;

    json_array_foreach(json_object_get(node, "instances"), i, instance)
    {
        const char *name = member_string(instance, "name");
        double used = member_number(instance, "memoryBytes");
        bool is_large =
            used > (double)next->default_memory || used > member_number(node, "memoryBytes") / 2;
        char workload[NODE_NAME_MAX + 1];
        const struct desired_workload *w;

        snprintf(workload, sizeof workload, "%.*s", (int)strcspn(name, "."), name);
        w = desired_workload(next, workload);
        if (is_large && w != NULL && w->memory_limit == 0 && used > (double)w->memory_request)
            text_put(lines,
                     "%s uses %.0f MiB, which is above that limit. Give it a limit of its own "
                     "first (docs/reference/shortages.md)\n",
                     name, used / MIB);
    }
}

static void list_full_card(const struct desired *next, const json_t *node, struct text *lines)
{
    double room = member_number(node, "diskFreeBytes");

    if (room < (double)next->disk_reserve && room < member_number(node, "diskBytes") / 4)
        text_put(lines,
                 "%s has only %.0f MiB free, so an app that writes there would be stopped. Make "
                 "room first\n",
                 member_string(node, "name"), room / MIB);
}

static void list_harm(const struct protections *plan, const struct desired *next,
                      struct text *lines)
{
    const json_t *node;
    size_t i;

    if (policy_isolates(next) && !policy_isolates(plan->desired))
        list_cut_connections(plan, next, lines);
    json_array_foreach(json_object_get(plan->usage, "items"), i, node)
    {
        if (next->default_memory != plan->desired->default_memory)
            list_large_instances(next, node, lines);
        if (next->disk_reserve != plan->desired->disk_reserve)
            list_full_card(next, node, lines);
    }
}

/* A change of @name, an app or cluster.yaml, would also try its last change again. */
static int check_settled(const struct protections *plan, const char *name, struct err *err)
{
    const json_t *candidate = json_object_get(app_revisions_find(plan->status, name), "candidate");

    if (!json_is_object(candidate))
        return ERR_NONE;
    return err_set(err, ERR_CONFLICT,
                   "the last change of %s has not passed (%s), and would be deployed with this "
                   "one. Settle that first: see agentctl status",
                   name, member_string(candidate, "state"));
}

/* ---- attempts ---- */

/* False: the attempt has failed already. */
static bool begin_attempt(const struct protections *plan, const char *app, struct attempt *attempt)
{
    *attempt = (struct attempt){.files = json_copy(plan->files)};
    if (attempt->files == NULL)
        err_set(&attempt->err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    return attempt->files != NULL && check_settled(plan, app, &attempt->err) == ERR_NONE;
}

/* Lists the protection, and keeps its change if that passes the checks of a push and does no harm.
 * It releases @change. False: it is left out. */
static bool end_attempt(struct protections *plan, struct attempt *attempt, const char *name,
                        json_t *change, const char *effect)
{
    struct err *err = &attempt->err;
    struct desired *next = NULL;
    struct text obstacle = {0};
    int rc = err->code;
    bool is_kept;

    if (rc == ERR_NONE)
        rc = apps_check_files(plan->before, attempt->files, false, &next, err);
    if (rc == ERR_NONE)
        rc = versions_check_members(plan->desired, next, &plan->members, NULL, err);
    if (rc == ERR_NONE)
        list_harm(plan, next, &obstacle);
    else
        text_put(&obstacle, "%s\n", err->text);
    if (obstacle.size > 0)
        text_truncate(&obstacle, obstacle.size - 1);
    json_array_append_new(plan->items,
                          json_pack("{s:s, s:o, s:s, s:s?}", "name", name, "change", change,
                                    "effect", effect, "obstacle",
                                    obstacle.failed ? err_text(ERR_NOMEM) : obstacle.data));
    is_kept = obstacle.size == 0 && !obstacle.failed;
    if (is_kept) {
        desired_free(plan->desired);
        json_decref(plan->files);
        plan->desired = desired_share(next);
        plan->files = json_incref(attempt->files);
    }
    desired_free(next);
    json_decref(attempt->files);
    text_free(&obstacle);
    return is_kept;
}

static const char *read_file(const struct protections *plan, const char *path)
{
    bool is_changed = json_object_get(plan->files, path) != NULL;

    return member_string(is_changed ? plan->files : json_object_get(plan->before, "files"), path);
}

/* Frees @file, the text to which @field is added. */
static void add_field(const struct protections *plan, struct attempt *attempt, struct text *file,
                      const struct yaml_field *field)
{
    struct err *err = &attempt->err;
    bool is_utf8 =
        json_object_get(json_object_get(plan->before, "binaryFiles"), field->path) == NULL;

    if (!is_utf8)
        err_set(err, ERR_INVALID,
                "this command edits only UTF-8 whose lines end in LF or CRLF: save %s as that, and "
                "push it",
                field->path);
    if (file->failed)
        err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    if (err->code == ERR_NONE && yaml_add_field(file, field, err) == ERR_NONE &&
        json_object_set_new(attempt->files, field->path, json_string(file->data)) != 0)
        err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    text_free(file);
}

/* ---- the protections ---- */

static bool changes_any(const struct protections *plan, json_t *files)
{
    const json_t *content;
    const char *path;

    json_object_foreach(files, path, content)
    {
        if (!text_equals(json_string_value(content), read_file(plan, path)))
            return true;
    }
    return false;
}

static void plan_closing(struct protections *plan, const char *app)
{
    struct closing closing = {.files = json_object()};
    struct attempt attempt;
    struct err why;
    int rc = plan->close(plan->context, plan->before, app, &closing, &why);

    if (rc == ERR_NONE && closing.lines.size > 0 && !changes_any(plan, closing.files))
        rc = err_set(&why, ERR_INVALID, "%.*s", (int)strcspn(utf8_repair(closing.lines.data), "\n"),
                     closing.lines.data);
    if (rc != ERR_NONE || closing.lines.size > 0) {
        if (begin_attempt(plan, app, &attempt) && rc != ERR_NONE)
            attempt.err = why;
        if (attempt.err.code == ERR_NONE && json_object_update(attempt.files, closing.files) != 0)
            err_set(&attempt.err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
        text_put(&closing.lines, "The app restarts, and may be built again");
        if (end_attempt(plan, &attempt, app, json_sprintf("%s: close its openings", app),
                        closing.lines.failed ? "" : utf8_repair(closing.lines.data)))
            text_append(&plan->notice, closing.notice.data, closing.notice.size);
    }
    json_decref(closing.files);
    text_free(&closing.lines);
    text_free(&closing.notice);
}

static void plan_setting(struct protections *plan, const struct recommended_setting *setting)
{
    const struct yaml_field field = {.path = CLUSTER_FILE,
                                     .kind = "Cluster",
                                     .keys = {"spec", setting->section, setting->key},
                                     .value = setting->value};
    struct attempt attempt;
    struct text file = {0};

    if (begin_attempt(plan, CLUSTER_FILE, &attempt)) {
        text_put(&file, "%s", read_file(plan, CLUSTER_FILE));
        if (file.size == 0)
            text_put(&file,
                     "apiVersion: covey.dev/v1\nkind: Cluster\nmetadata: {name: %s}\nspec:\n",
                     plan->desired->cluster_name);
        add_field(plan, &attempt, &file, &field);
    }
    end_attempt(plan, &attempt, setting->key, json_sprintf("%s: %s", setting->key, setting->value),
                setting->effect);
}

/* ---- the plan ---- */

static bool is_wanted(const struct protections *plan, const char *name)
{
    return text_list_count(plan->names) == 0 || text_list_has(plan->names, name);
}

static int check_names(const struct protections *plan, struct err *err)
{
    for (size_t i = 0; i < text_list_count(plan->names); i++) {
        const char *name = plan->names[i];
        bool is_known = apps_has_workloads(plan->desired, name);

        for (size_t k = 0; recommended_at(k) != NULL; k++)
            is_known = is_known || strcmp(recommended_at(k)->key, name) == 0;
        if (!is_known)
            return err_set(err, ERR_NOTFOUND,
                           "%.63s is neither an app nor a protection. Without a name, this command "
                           "lists what the cluster lacks",
                           name);
    }
    return ERR_NONE;
}

static bool is_first_of_app(const struct desired *desired, const struct desired_workload *w)
{
    const struct desired_workload *first = desired->workloads;

    while (strcmp(first->app, w->app) != 0)
        first++;
    return first == w;
}

/* Each attempt that is kept replaces plan->desired, so this holds on to its own. */
static void plan_closings(struct protections *plan)
{
    struct desired *desired = desired_share(plan->desired);

    for (size_t i = 0; i < desired->workload_count; i++) {
        const struct desired_workload *w = &desired->workloads[i];

        if (is_first_of_app(desired, w) && is_wanted(plan, w->app))
            plan_closing(plan, w->app);
    }
    desired_free(desired);
}

int protections_plan(struct protections *plan, struct err *err)
{
    const struct recommended_setting *setting;
    int rc = parse_commit_files(plan->before, &plan->desired, err);

    plan->files = json_object();
    plan->items = json_array();
    if (plan->files == NULL || plan->items == NULL)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    if (rc == ERR_NONE)
        rc = check_names(plan, err);
    if (rc != ERR_NONE)
        return rc;
    plan_closings(plan);
    for (size_t i = 0; (setting = recommended_at(i)) != NULL; i++)
        if (recommended_is_missing(plan->desired, setting) && is_wanted(plan, setting->key))
            plan_setting(plan, setting);
    return ERR_NONE;
}

void protections_free(struct protections *plan)
{
    desired_free(plan->desired);
    json_decref(plan->files);
    json_decref(plan->items);
    text_free(&plan->notice);
}
