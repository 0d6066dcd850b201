/* Several apps in one repository: their manifests, and how agent/git/uv_sync_load.c takes a
 * suspended or failed one from an earlier commit. */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/commit/apps.h"
#include "tests/sim/cluster_internal.h"

static const struct {
    const char *app, *name, *path, *sources, *selector;
} apps[CLUSTER_APPS] = {{"a", "a", "apps/a/w.yaml", "apps/a//apps/a/a/", "{}"},
                        {"b", "b", "apps/b/w.yaml", "apps/b//apps/b/b/", "{covey.dev/node: pi2}"},
                        {"c", "c", "apps/c/w.yaml", "apps/c//apps/c/c/", "{covey.dev/node: pi1}"},
                        {"b", "d", "apps/b/d.yaml", "apps/b//apps/b/d/", "{covey.dev/node: pi1}"}};

size_t apps_write(const struct cluster_spec *spec, char *text, struct desired_file *files)
{
    size_t count = 0;

    for (size_t i = 0; i < CLUSTER_APPS; i++, text += APP_DOCUMENT_MAX) {
        const struct cluster_app *app = &spec->apps[i];
        char build[80] = "";

        if (app->revision == 0)
            continue;
        if (app->fault == APP_BREAKS_BUILD || app->revision % 4 == 0) {
            snprintf(build, sizeof build, "  build: {source: %s, command: [\"%s\", \"%u\"]}\n",
                     apps[i].name, app->fault == APP_BREAKS_BUILD ? "false" : "make",
                     app->revision);
            files[count++] = (struct desired_file){
                .path = apps[i].sources, .data = "0000000000000000000000000000000000000001"};
        }
        snprintf(text, APP_DOCUMENT_MAX,
                 "apiVersion: covey.dev/v1\nkind: Workload\nmetadata: {name: %s}\nspec:\n"
                 "  command: [app]\n  nodeSelector: %s\n  ports: [{name: http, port: %zu}]\n"
                 "  env: [{name: REVISION, value: \"%s%u\"}%s]\n"
                 "  terminationGracePeriodSeconds: 2\n"
                 "  readinessProbe: {tcpSocket: {port: http}, periodSeconds: 2}\n%s",
                 apps[i].name, app->fault == APP_FITS_NOWHERE ? "{zone: z}" : apps[i].selector,
                 7000 + i, app->fault == APP_HANGS ? PROCESS_SICK : "", app->revision,
                 app->fault == APP_EXITS ? ", {name: CRASH_MS, value: \"20\"}" : "", build);
        files[count++] = (struct desired_file){.path = apps[i].path, .data = text};
    }
    return count;
}

struct loading {
    struct machine *machine;
    int commit;
};

/* As git_mixed_read does, where the first entry for an app counts. */
static struct desired *parse_mixture(void *context, const struct app_source *sources, size_t count)
{
    const struct loading *loading = context;
    struct cluster *c = loading->machine->cluster;
    const struct cluster_spec *own = &c->commits[loading->commit].spec;
    struct cluster_spec spec = *own;

    while (count-- > 0) {
        int from = git_find(c, sources[count].commit);
        bool is_earlier = from >= 0 && git_descends(c, loading->commit, from);

        for (size_t i = 0; i < CLUSTER_APPS; i++)
            if (strcmp(apps[i].app, sources[count].app) == 0)
                spec.apps[i] = (is_earlier ? &c->commits[from].spec : own)->apps[i];
    }
    return git_parse(c, loading->commit, &spec);
}

void apps_load(struct machine *m, int commit, struct node_event_desired *loaded)
{
    const struct holds *holds = &m->sync.holds;
    struct loading loading = {m, commit};
    struct holds_loader loader = {parse_mixture, &loading, loaded->place, false};
    struct desired *pushed = parse_mixture(&loading, holds->suspended, holds->suspended_count);
    struct desired *mixed = holds_apply(holds, &loader, pushed, &loaded->held);

    loaded->desired = mixed != NULL ? mixed : pushed;
    loaded->pushed = mixed != NULL ? pushed : NULL;
}

void apps_store_standings(struct machine *m, const struct standings *all)
{
    for (const struct standing *item = all->items; item < all->items + all->count; item++)
        if (standings_merge(&m->standings, item->name, &item->value) == ERR_NONE)
            world_trace(m->cluster, "pi%zu: %s has failed %d, is untried %d, is held at %d",
                        m->index + 1, item->name, item->value.failed[0].inputs != 0,
                        item->value.untried != 0, git_find(m->cluster, item->value.held_at));
}

void apps_store_suspensions(struct machine *m, const struct suspensions *all)
{
    m->suspended_count = all->count;
    for (size_t i = 0; i < all->count; i++)
        m->suspended[i] = all->items[i];
}

static bool is_older(const struct machine *m)
{
    return m->heads[m->index].version[2] == '3';
}

void cluster_set_release(struct cluster *c, size_t node, bool older)
{
    if (is_older(&c->machines[node]))
        standings_free(&c->machines[node].standings);
    c->machines[node].heads[node].version[2] = older ? '3' : '4';
    cluster_kill(c, node, 500);
}

/* Release 0.3 ignores the records, and starts its workloads without waiting for its peers. Its
 * version makes all nodes follow its other rules. */
void apps_look(struct machine *m)
{
    if (!is_older(m))
        return;
    standings_free(&m->node->commits.standings);
    m->node->commits.listen_until = MONO_NEVER;
}

void cluster_suspend(struct cluster *c, size_t node, size_t app, bool on)
{
    struct node_event event = {.type = NODE_SUSPEND, .suspend = {.on = on, .reason = "a test"}};

    event.suspend.app = apps[app].app;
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

/* Only an entry for this very version counts, wherever its commit is in the branch. */
static bool has_failed(struct standing item, const struct desired *desired)
{
    item.value.former_until = 0;
    return standing_holds(&item, desired, 0, false);
}

/* Whether a node, running or not, has listed this version of @w as untried, or knows that it fails
 * and is about to take it back. */
static bool is_waived(const struct cluster *c, const struct desired *desired,
                      const struct desired_workload *w)
{
    char name[STANDING_NAME_MAX];

    snprintf(name, sizeof name, "%s/%s", w->app, w->name);
    for (const struct machine *m = c->machines; m < c->machines + c->options.nodes; m++) {
        const struct standing *known =
            standings_find(m->node != NULL ? &m->node->commits.standings : &m->standings, name);

        if (known != NULL &&
            (known->value.untried == (w->digest | 1) || has_failed(*known, desired)))
            return true;
    }
    return false;
}

static unsigned read_revision(const struct desired_workload *w)
{
    return (unsigned)strtoul(desired_map_get(&w->env, "REVISION"), NULL, 10);
}

unsigned cluster_app_applied(const struct cluster *c, size_t app)
{
    unsigned lowest = UINT_MAX;

    for (const struct machine *m = c->machines; m < c->machines + c->options.nodes; m++)
        if (m->node != NULL && m->node->desired != NULL) {
            unsigned revision = read_revision(desired_workload(m->node->desired, apps[app].name));

            lowest = revision < lowest ? revision : lowest;
        }
    return lowest;
}

unsigned cluster_app_runs_on(const struct cluster *c, size_t node, size_t app)
{
    const struct machine *m = &c->machines[node];

    for (const struct program *p = m->processes; p < m->processes + PROCESSES_MAX; p++)
        if (is_of_app(p, app))
            return p->revision;
    return 0;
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
            unsigned revision;

            if (m->node == NULL || m->node->commits.rollout.state != ROLLOUT_GOOD || is_older(m))
                break;
            w = desired_workload(m->node->desired, apps[i].name);
            revision = read_revision(w);
            if ((revision == 0 || !c->has_worked[revision]) && !is_waived(c, m->node->desired, w))
                cluster_break(c, "pi%zu calls a commit good whose app %s nobody has tried",
                              m->index + 1, w->name);
        }
}

bool cluster_has_failed_late(const struct cluster *c, const char *name)
{
    for (const struct machine *m = c->machines; m < c->machines + c->options.nodes; m++) {
        const struct standing *known = standings_find(&m->standings, name);

        if (known != NULL && known->value.failed[0].inputs != 0)
            return true;
    }
    return false;
}
