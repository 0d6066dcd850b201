/* Several apps in one repository: their manifests and their processes. */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/sim/cluster_internal.h"

static const struct {
    const char *app, *name, *path, *sources, *selector;
} apps[CLUSTER_APPS] = {{"a", "a", "apps/a/w.yaml", "apps/a//apps/a/a/", "{}"},
                        {"b", "b", "apps/b/w.yaml", "apps/b//apps/b/b/", "{covey.dev/node: pi2}"},
                        {"c", "c", "apps/c/w.yaml", "apps/c//apps/c/c/", "{covey.dev/node: pi1}"},
                        {"b", "d", "apps/b/d.yaml", "apps/b//apps/b/d/", "{covey.dev/node: pi1}"}};

size_t cluster_folder_of(size_t app)
{
    return (size_t)(apps[app].app[0] - 'a');
}

bool cluster_app_builds(const struct cluster_app *app)
{
    return app->fault == APP_BREAKS_BUILD || app->revision % 4 == 0;
}

size_t apps_write(const struct cluster_spec *spec, char *text, struct desired_file *files)
{
    size_t count = 0;

    for (size_t i = 0; i < CLUSTER_APPS; i++, text += APP_DOCUMENT_MAX) {
        const struct cluster_app *app = &spec->apps[i];
        bool has_link = spec->is_linked && strcmp(apps[i].name, "a") == 0;
        bool has_login = spec->is_linked && strcmp(apps[i].name, "c") == 0;
        char build[80] = "";

        if (app->revision == 0)
            continue;
        if (cluster_app_builds(app)) {
            snprintf(build, sizeof build, "  build: {source: %s, command: [\"%s\", \"%u\"]}\n",
                     apps[i].name, app->fault == APP_BREAKS_BUILD ? "false" : "make",
                     app->revision);
            files[count++] = (struct desired_file){
                .path = apps[i].sources, .data = "0000000000000000000000000000000000000001"};
        }
        snprintf(text, APP_DOCUMENT_MAX,
                 "apiVersion: covey.dev/v1\nkind: Workload\nmetadata: {name: %s}\nspec:\n"
                 "  command: [app]\n  nodeSelector: %s\n  ports: [{name: http, port: %zu}%s]\n"
                 "  env: [{name: REVISION, value: \"%s%u\"}%s%s]\n"
                 "  terminationGracePeriodSeconds: 2\n"
                 "  readinessProbe: {tcpSocket: {port: http}, periodSeconds: 2}\n%s",
                 apps[i].name, app->fault == APP_FITS_NOWHERE ? "{zone: z}" : apps[i].selector,
                 7000 + i, has_login ? ", {name: login, port: 7100}" : "",
                 app->fault == APP_HANGS ? PROCESS_SICK : "", app->revision,
                 app->fault == APP_EXITS ? ", {name: CRASH_MS, value: \"20\"}" : "",
                 has_link ? ", {name: URL, value: \"${service:c/login}\"}" : "", build);
        files[count++] = (struct desired_file){.path = apps[i].path, .data = text};
    }
    return count;
}

void apps_store_suspensions(struct machine *m, const struct suspensions *all)
{
    m->suspended_count = all->count;
    for (size_t i = 0; i < all->count; i++)
        m->suspended[i] = all->items[i];
}

void cluster_set_release(struct cluster *c, size_t node, enum cluster_release release)
{
    c->machines[node].heads[node].version[2] =
        release == RELEASE_THIS ? COVEY_VERSION[2] : (char)release;
    cluster_kill(c, node, 500);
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

bool cluster_app_is_good(const struct cluster *c, size_t app, unsigned revision)
{
    for (const struct machine *m = c->machines; m < c->machines + c->options.nodes; m++) {
        const struct app *stored = revisions_find(&m->revisions, apps[app].app);
        int good = stored != NULL ? git_find(c, stored->value.good) : -1;

        if (m->node != NULL && (good < 0 || c->commits[good].spec.apps[app].revision != revision))
            return false;
    }
    return true;
}

unsigned cluster_app_runs_on(const struct cluster *c, size_t node, size_t app)
{
    const struct machine *m = &c->machines[node];

    for (const struct program *p = m->processes; p < m->processes + PROCESSES_MAX; p++)
        if (is_of_app(p, app))
            return p->revision;
    return 0;
}

void apps_note_working(struct cluster *c)
{
    for (const struct machine *m = c->machines; m < c->machines + c->options.nodes; m++)
        for (const struct program *p = m->processes; p < m->processes + PROCESSES_MAX; p++)
            if (process_healthy(m, p) && p->crash_ms == 0 && p->revision < COMMITS_MAX)
                c->has_worked[p->revision] = true;
}

unsigned cluster_app_stays_on(const struct cluster *c, size_t node, size_t app)
{
    const struct machine *m = &c->machines[node];

    for (const struct program *p = m->processes; p < m->processes + PROCESSES_MAX; p++)
        if (is_of_app(p, app) && !p->stop_wanted && !p->stopping)
            return p->revision;
    return 0;
}
