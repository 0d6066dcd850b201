#include "tools/agentctl/nodes/upgrade_report.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>

#include "agent/desired/desired.h"
#include "agent/sys/os_child.h"
#include "tools/agentctl/apps/catalog/add_for.h"

#define CHECK_MS 10000

/* ---- before ---- */

static void add_step(json_t *steps, const char *text)
{
    const json_t *step;
    size_t i;

    json_array_foreach(steps, i, step)
    {
        if (strcmp(json_string_value(step), text) == 0)
            return;
    }
    json_array_append_new(steps, json_string(text));
}

static void add_catalog_updates(const struct context *context, json_t *files,
                                struct desired *desired, json_t *steps)
{
    json_t *outdated = add_list_outdated(context, files, desired);
    char step[ERR_TEXT_MAX];
    const json_t *name;
    size_t i;

    json_array_foreach(outdated, i, name)
    {
        snprintf(step, sizeof step,
                 "%.63s: the catalogue has an update, which the upgrade does not install. "
                 "Afterwards, run: agentctl add %.63s --update",
                 json_string_value(name), json_string_value(name));
        add_step(steps, step);
    }
    json_decref(outdated);
}

int upgrade_check_commits(const struct context *context, json_t *steps, struct err *err)
{
    static const char *const paths[] = {"/v1/files", "/v1/files?rev=branch"};

    for (size_t i = 0; i < 2; i++) {
        struct desired *desired = NULL;
        json_t *files = NULL;
        int rc = client_request(context, "GET", paths[i], NULL, &files, NULL, err);

        if (rc == ERR_NOTFOUND || rc == ERR_CONFLICT) /* there is no commit, or no cluster */
            continue;
        if (rc != ERR_NONE)
            return rc;
        rc = parse_commit_files(files, &desired, err);
        if (rc == ERR_NONE)
            add_catalog_updates(context, files, desired, steps);
        json_decref(files);
        if (rc != ERR_NONE && i == 0)
            return err_wrap(err, "Covey " COVEY_VERSION " cannot run the applied commit");
        if (rc != ERR_NONE)
            add_step(steps, err->text);
        for (size_t k = 0; desired != NULL && k < desired->note_count; k++)
            if (desired->notes[k].fault)
                add_step(steps, desired->notes[k].text);
        desired_free(desired);
    }
    return ERR_NONE;
}

int upgrade_check_config(const struct context *context, struct err *err)
{
    char program[PATH_MAX];
    json_t *answer = NULL;
    int rc = client_request(context, "GET", "/v1/upgrade", NULL, &answer, NULL, err);
    const char *path = member_string(answer, "config");
    const char *const argv[] = {program, "--check", path[0] != '\0' ? "--config" : NULL, path,
                                NULL};

    find_helper_program("agentd", program);
    if (rc == ERR_NONE)
        rc = child_call(argv, "", CHECK_MS, err);
    json_decref(answer);
    return rc;
}

/* ---- afterwards ---- */

static void put_item(json_t *items, json_t *what, json_t *state)
{
    if (what != NULL)
        json_object_set(items, json_string_value(what), state);
    json_decref(what);
    json_decref(state);
}

/* A scheduled run may end at any time, so it is left out. */
static void put_processes(json_t *processes, json_t *unknown, const json_t *app)
{
    const json_t *instance;
    size_t i;

    json_array_foreach(json_object_get(app, "instances"), i, instance)
    {
        if (!member_is(app, "kind", "CronWorkload") && member_integer(instance, "pid") != 0)
            put_item(member_true(instance, "nodeAlive") ? processes : unknown,
                     json_sprintf("%s on %s", member_string(instance, "name"),
                                  member_string(instance, "node")),
                     json_sprintf("%s with pid %lld", member_string(instance, "state"),
                                  member_integer(instance, "pid")));
    }
}

json_t *upgrade_snapshot(const json_t *apps, const json_t *vips)
{
    json_t *processes, *addresses, *unknown;
    const json_t *item;
    size_t i;

    if (apps == NULL || vips == NULL)
        return NULL;
    processes = json_object();
    addresses = json_object();
    unknown = json_object();
    json_array_foreach(json_object_get(apps, "items"), i, item)
    {
        put_processes(processes, unknown, item);
    }
    json_array_foreach(json_object_get(vips, "items"), i, item)
    {
        if (member_string(item, "owner")[0] != '\0')
            put_item(addresses,
                     json_sprintf("the virtual IP %s (%s)", member_string(item, "name"),
                                  member_string(item, "address")),
                     json_sprintf("on %s", member_string(item, "owner")));
    }
    return json_pack("{s:o, s:o, s:o}", "processes", processes, "addresses", addresses, "unknown",
                     unknown);
}

static void compare_items(const json_t *before, const json_t *after, const char *kind,
                          json_t *changes)
{
    const char *what;
    json_t *was;

    json_object_foreach(json_object_get(before, kind), what, was)
    {
        const json_t *is = json_object_get(json_object_get(after, kind), what);
        const char *absent = json_object_get(json_object_get(after, "unknown"), what) != NULL
                                 ? "unknown now, because its Pi is not responding"
                                 : "gone";

        if (!json_equal(was, is))
            json_array_append_new(changes,
                                  json_sprintf("%s was %s, and is %s", what, json_string_value(was),
                                               is != NULL ? json_string_value(is) : absent));
    }
}

json_t *upgrade_compare(const json_t *before, const json_t *after)
{
    json_t *changes = json_array();

    compare_items(before, after, "processes", changes);
    compare_items(before, after, "addresses", changes);
    return changes;
}
