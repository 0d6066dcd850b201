/* Several apps in one repository: their manifests, and how agent/git/uv_sync_load.c takes a
 * suspended or failed one from an earlier commit. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/commit/apps.h"
#include "tests/sim/cluster_internal.h"

static const struct {
    const char *name, *path, *selector;
} apps[CLUSTER_APPS] = {{"a", "apps/a/w.yaml", "{}"},
                        {"b", "apps/b/w.yaml", "{covey.dev/node: pi2}"},
                        {"c", "apps/c/w.yaml", "{covey.dev/node: pi1}"}};

size_t apps_write(const struct cluster_spec *spec, char *text, struct desired_file *files)
{
    size_t count = 0;

    for (size_t i = 0; i < CLUSTER_APPS; i++, text += APP_DOCUMENT_MAX) {
        const struct cluster_app *app = &spec->apps[i];

        if (app->revision == 0)
            continue;
        snprintf(text, APP_DOCUMENT_MAX,
                 "apiVersion: covey.dev/v1\nkind: Workload\nmetadata: {name: %s}\nspec:\n"
                 "  command: [app]\n  nodeSelector: %s\n  ports: [{name: http, port: %zu}]\n"
                 "  env: [{name: REVISION, value: \"%s%u\"}%s]\n"
                 "  terminationGracePeriodSeconds: 2\n"
                 "  readinessProbe: {tcpSocket: {port: http}, periodSeconds: 1}\n",
                 apps[i].name, app->fault == APP_FITS_NOWHERE ? "{zone: z}" : apps[i].selector,
                 7000 + i, app->fault == APP_HANGS ? PROCESS_SICK : "", app->revision,
                 app->fault == APP_EXITS ? ", {name: CRASH_MS, value: \"20\"}" : "");
        files[count++] = (struct desired_file){.path = apps[i].path, .data = text};
    }
    return count;
}

/* Takes the app @name of @spec from the commit @id, as git_mixed_read does. */
static void take_app(const struct machine *m, int commit, const char *name, const char *id,
                     struct cluster_spec *spec)
{
    int from = git_find(m->cluster, id);

    for (size_t i = 0; i < CLUSTER_APPS; i++)
        if (strcmp(apps[i].name, name) == 0 && from >= 0 && git_descends(m->cluster, commit, from))
            spec->apps[i] = m->cluster->commits[from].spec.apps[i];
}

static void take_suspended(const struct machine *m, int commit, struct cluster_spec *spec)
{
    for (size_t i = 0; i < m->suspended_count; i++)
        if (m->suspended[i].active)
            take_app(m, commit, m->suspended[i].app, m->suspended[i].value.commit, spec);
}

struct desired *apps_load(struct machine *m, int commit, struct held_apps *held)
{
    struct cluster_spec spec = m->cluster->commits[commit].spec;
    struct desired *pushed, *mixed;
    const struct holds *holds = &m->sync.holds;

    take_suspended(m, commit, &spec);
    pushed = git_parse(m->cluster, commit, &spec);
    *held = (struct held_apps){.number = holds->number};
    if (holds->count == 0)
        return pushed;
    for (size_t i = 0; i < holds->count; i++)
        if (standing_holds(&holds->items[i], pushed, false))
            take_app(m, commit, holds->items[i].app, holds->items[i].value.held_at, &spec);
    take_suspended(m, commit, &spec);
    mixed = git_parse(m->cluster, commit, &spec);
    (void)holds_compare(holds, pushed, mixed, held);
    desired_free(pushed);
    return mixed;
}

void apps_store_standings(struct machine *m, const struct effect_standings *effect)
{
    for (size_t i = 0; i < effect->all->count; i++) {
        const struct standing *item = &effect->all->items[i];
        const struct value_standing *v = &item->value;

        if (standings_merge(&m->standings, item->app, v) == ERR_NONE)
            world_trace(m->cluster, "pi%zu: app %s has failed %d, held at %d; untried %d, from %d",
                        m->index + 1, item->app, v->failed[0].inputs != 0,
                        git_find(m->cluster, v->held_at), v->untried[0] != 0,
                        git_find(m->cluster, v->proven));
    }
    if (effect->reload)
        git_reload(m);
}

void apps_store_suspensions(struct machine *m, const struct suspensions *all)
{
    m->suspended_count = all->count;
    for (size_t i = 0; i < all->count; i++)
        m->suspended[i] = all->items[i];
    git_reload(m);
}

void cluster_suspend(struct cluster *c, size_t node, size_t app, bool on)
{
    struct node_event event = {.type = NODE_SUSPEND, .suspend = {.on = on, .reason = "a test"}};

    event.suspend.app = apps[app].name;
    world_trace(c, "%s is %s", apps[app].name, on ? "suspended" : "resumed");
    agent_post(&c->machines[node], &event);
}

static bool is_of_app(const struct program *p, size_t app)
{
    return p->state == PROCESS_RUNNING && p->name[0] == apps[app].name[0] && p->name[1] == '.';
}

unsigned cluster_app_serves(const struct cluster *c, size_t app)
{
    unsigned count = 0, revision = 0;

    for (const struct machine *m = c->machines; m < c->machines + c->options.nodes; m++)
        for (const struct program *p = m->processes; p < m->processes + PROCESSES_MAX; p++)
            if (is_of_app(p, app)) {
                count++;
                revision = process_healthy(m, p) && p->crash_ms == 0 ? p->revision : 0;
            }
    return count == 1 ? revision : 0;
}

static bool is_waived(const struct cluster *c, const struct desired_workload *w)
{
    for (const struct machine *m = c->machines; m < c->machines + c->options.nodes; m++) {
        const struct standing *known =
            m->node != NULL ? standings_find(&m->node->commits.apps.standings, w->app) : NULL;

        /* A version that has failed is on its way out. */
        if (m->node != NULL && m->node->desired != NULL &&
            (apps_is_untried(&m->node->commits, w) || (known != NULL && known->value.late)))
            return true;
    }
    return false;
}

void cluster_check_waivers(struct cluster *c)
{
    for (const struct machine *m = c->machines; m < c->machines + c->options.nodes; m++)
        for (const struct program *p = m->processes; p < m->processes + PROCESSES_MAX; p++)
            if (process_healthy(m, p) && p->crash_ms == 0 && p->revision < COMMITS_MAX)
                c->has_worked[p->revision] = true;
    for (const struct machine *m = c->machines; m < c->machines + c->options.nodes; m++)
        for (size_t i = 0; i < CLUSTER_APPS; i++) {
            const struct desired_workload *w;
            unsigned long revision;

            if (m->node == NULL || m->node->commits.rollout.state != ROLLOUT_GOOD)
                break;
            w = desired_workload(m->node->desired, apps[i].name);
            revision = strtoul(desired_map_get(&w->env, "REVISION"), NULL, 10);
            if ((revision == 0 || !c->has_worked[revision]) && !is_waived(c, w))
                cluster_break(c, "pi%zu calls a commit good whose app %s nobody has tried",
                              m->index + 1, w->name);
        }
}
