#include "tools/agentctl/upgrade/changes.h"

#include <string.h>

#include "agent/desired/parse/sources.h"
#include "agent/desired/policy/policy.h"
#include "agent/desired/versions.h"
#include "tools/agentctl/lib/agentctl.h"
#include "tools/agentctl/upgrade/connections.h"

#define HELD "held/" /* the subject of a trouble, before a name */

struct change {
    unsigned since;
    /* Either .text follows the names of the workloads that it concerns, */
    bool (*concerns)(const struct cluster_facts *facts, const struct desired_workload *w);
    const char *text;
    /* or this writes the lines. */
    void (*list)(const struct cluster_facts *facts, struct text *lines);
};

/* ---- release 0.4 ---- */

static void list_orders(const struct cluster_facts *facts, struct text *lines)
{
    for (size_t i = 0; i < facts->desired->workload_count; i++)
        workload_report_order(&facts->desired->workloads[i], lines);
}

static void list_redirects(const struct cluster_facts *facts, struct text *lines)
{
    for (size_t i = 0; i < facts->desired->route_count; i++) {
        const struct desired_route *route = &facts->desired->routes[i];

        for (const char *const *host = route->hosts; *host != NULL; host++)
            if (!desired_route_has_tls(route) && desired_host_has_tls(facts->desired, *host))
                text_put(lines,
                         "%s:%d: http://%s%s is redirected to HTTPS, which another Route gives "
                         "that host. If it needs plain HTTP, give it a host of its own\n",
                         route->file, route->line, *host, route->path);
    }
}

/* ---- release 0.5 ---- */

static void list_refusals(const struct cluster_facts *facts, struct text *lines)
{
    const struct desired *desired = facts->desired;

    for (size_t i = 0; i < desired->workload_count; i++)
        connections_list_refused(desired, facts->status, &desired->workloads[i], lines);
}

static bool is_closed_to_some(const struct cluster_facts *facts, const struct desired_workload *w)
{
    for (size_t i = 0; i < facts->desired->workload_count; i++)
        if (connections_are_closed(facts->desired, &facts->desired->workloads[i], w))
            return true;
    return false;
}

/* Release 0.4 holds back an app or a single workload. */
static bool is_held_back(const struct cluster_facts *facts, const struct desired_workload *w)
{
    const json_t *trouble;
    size_t i;

    json_array_foreach(json_object_get(facts->status, "troubles"), i, trouble)
    {
        const char *subject = member_string(trouble, "subject");
        const char *name = text_starts_with(subject, HELD) ? subject + strlen(HELD) : "";

        if (strcmp(name, w->name) == 0 || strcmp(name, w->app) == 0)
            return true;
    }
    return false;
}

static bool is_in_source(const struct cluster_facts *facts, const struct desired_workload *w)
{
    char app[NODE_NAME_MAX + 1];

    (void)facts;
    return sources_is_in_default(w->file, app);
}

static bool has_old_manifest(const struct cluster_facts *facts, const struct desired_workload *w)
{
    (void)facts;
    return w->links->is_of_0_4 && strcmp(w->name, w->app) == 0;
}

static bool is_probed_by_host(const struct cluster_facts *facts, const struct desired_workload *w)
{
    (void)facts;
    if (strcmp(w->app, "welcome") == 0) /* the page of bootstrap accepts any host */
        return false;
    return w->startup.origin != NULL || w->readiness.origin != NULL || w->liveness.origin != NULL;
}

bool changes_lacks_backup(const struct cluster_facts *facts, const struct desired_workload *w)
{
    bool has_copies =
        w->backup.schedule != NULL || w->pair != NULL || facts->desired->offsite != NULL;
    const json_t *folder;
    size_t i;

    if (has_copies || w->backup.suspend || w->data_from != NULL || w->replicas == 0)
        return false;
    if (w->data != DESIRED_DATA_ONCE_WRITTEN)
        return w->data == DESIRED_DATA_KEEP;
    json_array_foreach(json_object_get(facts->status, "data"), i, folder)
    {
        const char *instance = member_string(folder, "instance");

        if (text_starts_with(instance, w->name) && instance[strlen(w->name)] == '.')
            return true;
    }
    return false;
}

static bool has_database_off(const struct cluster_facts *facts, const struct desired_workload *w)
{
    for (const char *const *name = w->links->workloads; *name != NULL; name++) {
        const struct desired_workload *server = desired_workload(facts->desired, *name);

        if (policy_is_database(server) && server->replicas == 0)
            return !w->cron;
    }
    return false;
}

static bool names_folder_of(const char *text, const struct desired_workload *other)
{
    static const char parent[] = "/instances/";

    for (const char *at = text; (at = strstr(at, parent)) != NULL;) {
        at += strlen(parent);
        if (text_starts_with(at, other->name) && at[strlen(other->name)] == '.')
            return true;
    }
    return false;
}

static bool uses_other_folder(const struct cluster_facts *facts, const struct desired_workload *w)
{
    const char *text;

    if (text_equals(w->user, "root"))
        return false;
    for (size_t i = 0; (text = connections_text_at(w, i)) != NULL; i++)
        for (size_t k = 0; k < facts->desired->workload_count; k++) {
            const struct desired_workload *other = &facts->desired->workloads[k];

            if (strcmp(other->app, w->app) != 0 && names_folder_of(text, other))
                return true;
        }
    return false;
}

static void list_lone_secrets(const struct cluster_facts *facts, struct text *lines)
{
    const json_t *node;
    size_t i, pis = 0;

    json_array_foreach(json_object_get(facts->status, "nodes"), i, node)
    {
        pis += !member_is(node, "role", "witness");
    }
    for (i = 0; pis > 1 && i < facts->desired->secret_count; i++) {
        const struct desired_secret *secret = &facts->desired->secrets[i];

        if (secret->recipient_count == 1 && secret->spec->scope == SECRET_SCOPE_UNSET)
            text_put(lines,
                     "only %s can open the secret %s, which ends \"All good\" and raises an alert. "
                     "After the upgrade, add the scope that the status names\n",
                     secret->recipients[0].node, secret->name);
    }
}

/* ---- release 0.6 ---- */

static bool is_unconfined(const struct cluster_facts *facts, const struct desired_workload *w)
{
    (void)facts;
    return w->security.unfiltered;
}

/* It may also come from a copy of the example, or be edited, so that no update replaces it. */
static bool has_old_broker_script(const struct cluster_facts *facts,
                                  const struct desired_workload *w)
{
    (void)facts;
    for (size_t i = 0; !w->cron && i < w->file_count; i++)
        if (strstr(w->files[i].text, "| \"$scripts/rabbitmqctl\" --quiet import_definitions") !=
            NULL)
            return true;
    return false;
}

/* ---- every release ---- */

static void list_outdated(const struct cluster_facts *facts, struct text *lines)
{
    const json_t *name;
    size_t i;

    json_array_foreach(facts->outdated, i, name)
    {
        text_put(lines,
                 "%s: the catalogue has an update, which the upgrade does not install. Afterwards, "
                 "run: agentctl add %s --update\n",
                 json_string_value(name), json_string_value(name));
    }
}

static const struct change changes[] = {
    {SCHEMA_0_4, .list = list_orders},
    {SCHEMA_0_4, .list = list_redirects},

    {SCHEMA_0_5, .list = list_refusals},
    {SCHEMA_0_5, is_closed_to_some,
     .text = "a Route with auth or allow closes the workload's ports to apps that are not linked. "
             "This check cannot see an address in an app's code or sealed values, so link such "
             "an app first (docs/reference/isolation.md)"},
    {SCHEMA_0_5, is_held_back,
     .text = "what is held back takes its whole app back with it, and \"wait healthy commit=REV\" "
             "and \"sync --wait\" exit with 3. Push a fix first"},
    {SCHEMA_0_5, is_in_source,
     .text = "a manifest below apps/NAME/src is ignored if an app's push has written that folder. "
             "Move it out of there first"},
    {SCHEMA_0_5, uses_other_folder,
     .text = "from its next start, a workload no longer sees another app's data folder. Share the "
             "files by dataFrom"},
    {SCHEMA_0_5, has_old_manifest,
     .text = "the app's next push follows new rules, and converts its manifest unless you have "
             "edited it. To see the difference after the upgrade, run: agentctl protect"},
    {SCHEMA_0_5, is_probed_by_host,
     .text = "HTTP probes send the Route's host. If the program does not accept that, it keeps "
             "running, but its next push fails"},
    {SCHEMA_0_5, changes_lacks_backup,
     .text = "kept data without a backup ends \"All good\" and raises an alert. After the upgrade, "
             "run: agentctl protect"},
    {SCHEMA_0_5, has_database_off,
     .text = "a database server with \"replicas: 0\" ends \"All good\" and raises an alert. Switch "
             "the server on, or what uses it off"},
    {SCHEMA_0_5, .list = list_lone_secrets},

    {SCHEMA_0_6, is_unconfined,
     .text =
         "once agentd and the workload have restarted, an Unconfined workload can create "
         "setuid files, which the systemd unit has forbidden so far (docs/reference/isolation.md)"},
    {SCHEMA_0_6, has_old_broker_script,
     .text = "on Debian 13, this rabbitmq.sh cannot change the users of a running broker. After "
             "the upgrade, update it from the catalogue, or as in docs/reference/upgrading.md"},

    {SCHEMA_CURRENT, .list = list_outdated},
};

static void list_concerned(const struct cluster_facts *facts, const struct change *change,
                           struct text *lines)
{
    size_t count = 0;

    for (size_t i = 0; i < facts->desired->workload_count; i++) {
        const struct desired_workload *w = &facts->desired->workloads[i];

        if (w->replicas > 0 && change->concerns(facts, w))
            text_put(lines, "%s%s", count++ > 0 ? ", " : "", w->name);
    }
    if (count > 0)
        text_put(lines, ": %s\n", change->text);
}

void changes_list(const struct cluster_facts *facts, unsigned schema, struct text *lines)
{
    for (size_t i = 0; i < sizeof changes / sizeof changes[0]; i++) {
        if (changes[i].since <= schema)
            continue;
        if (changes[i].list != NULL)
            changes[i].list(facts, lines);
        else
            list_concerned(facts, &changes[i], lines);
    }
}
