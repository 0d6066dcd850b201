/* What needs all documents: unique names, what they name of each other, cycles. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/desired/parse/build.h"
#include "proto/base/shorten.h"

struct vertex { /* an object */
    const char *kind, *name, *file;
    int line;
    const struct need *needs;                /* the first; NULL: it names nothing */
    const struct desired_workload *workload; /* Workload, CronWorkload */
    const struct desired_secret *secret;     /* SealedSecret */
    bool foreign;                            /* names are unique only in a namespace */
    unsigned visit;                          /* of the search for cycles */
};

struct graph {
    struct build *build;
    struct vertex *vertices; /* sorted by kind and name */
    size_t count;
    bool own_first; /* the second pass of graph_finish */
};

/* Reports an error, or in the second pass a fault. */
__attribute__((format(printf, 4, 5))) static int refuse(const struct graph *g, const char *file,
                                                        int line, const char *format, ...)
{
    char message[REPORT_LINE];
    va_list args;

    va_start(args, format);
    shorten_vformat(message, sizeof message, format, args);
    va_end(args);
    if (g->own_first)
        note_fault(g->build, file, line, message);
    else
        report_add(&g->build->report, ERR_INVALID, file, line, "%s", message);
    return ERR_INVALID;
}

/* Workload and CronWorkload share their names. */
static const char *space_of(const char *kind)
{
    return strcmp(kind, "CronWorkload") == 0 ? "Workload" : kind;
}

static int compare(const char *kind_a, const char *name_a, const char *kind_b, const char *name_b)
{
    int order = strcmp(space_of(kind_a), space_of(kind_b));

    return order != 0 ? order : strcmp(name_a, name_b);
}

/* Of one name the first in the repository's order first. */
static int by_name(const void *left, const void *right)
{
    const struct vertex *a = left, *b = right;
    int order = compare(a->kind, a->name, b->kind, b->name);

    order = order != 0 ? order : strcmp(a->file, b->file);
    return order != 0 ? order : (a->line > b->line) - (a->line < b->line);
}

/* Likewise, but Covey's own come before the documents for k3s. */
static int by_name_own_first(const void *left, const void *right)
{
    const struct vertex *a = left, *b = right;

    if (a->foreign != b->foreign && compare(a->kind, a->name, b->kind, b->name) == 0)
        return a->foreign ? 1 : -1;
    return by_name(left, right);
}

static struct vertex *find(const struct graph *g, const char *kind, const char *name)
{
    size_t low = 0, high = g->count;

    while (low < high) {
        size_t middle = low + (high - low) / 2;
        const struct vertex *v = &g->vertices[middle];
        if (compare(v->kind, v->name, kind, name) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    if (low == g->count || compare(g->vertices[low].kind, g->vertices[low].name, kind, name) != 0)
        return NULL;
    return &g->vertices[low];
}

static const char *suggest(const struct graph *g, const char *kind, const char *name)
{
    const char **names = arena_array(&g->build->scratch, g->count + 1, sizeof *names);
    size_t n = 0;

    if (names == NULL)
        return NULL;
    for (size_t i = 0; i < g->count; i++)
        if (strcmp(space_of(g->vertices[i].kind), kind) == 0)
            names[n++] = g->vertices[i].name;
    return report_suggest(name, names);
}

static int unknown_object(const struct graph *g, const struct vertex *from, const struct need *need)
{
    const char *close = suggest(g, need->kind, need->name);
    const char *kind = strcmp(need->kind, "Workload") == 0 ? "workload" : need->kind;

    if (close != NULL)
        return refuse(g, from->file, need->name_line,
                      "%s: there is no %s \"%s\"; did you mean \"%s\"?", need->name_path, kind,
                      need->name, close);
    return refuse(g, from->file, need->name_line, "%s: there is no %s \"%s\" in this repository",
                  need->name_path, kind, need->name);
}

static int check_port(const struct graph *g, const struct vertex *from, const struct need *need,
                      const struct desired_workload *to)
{
    char names[160];

    if (need->part[0] == '\0' && to->port_count == 1) /* the only one */
        return 0;
    for (size_t i = 0; i < to->port_count; i++) {
        char number[8];
        snprintf(number, sizeof number, "%u", (unsigned)to->ports[i].port);
        if (strcmp(to->ports[i].name, need->part) == 0 ||
            (to->ports[i].port != 0 && strcmp(number, need->part) == 0 &&
             (strcmp(from->kind, "Route") == 0 || strcmp(from->kind, "VirtualIP") == 0)))
            return 0;
    }
    workload_port_names(to, "no ports", names, sizeof names);
    if (need->part[0] == '\0')
        return refuse(g, from->file, need->line,
                      "%s: specify a port of the workload %s; it has %s (%s:%d)", need->path,
                      to->name, names, to->file, to->line);
    return refuse(g, from->file, need->line,
                  "%s: the workload %s has no port \"%s\"; it has %s (%s:%d)", need->path, to->name,
                  need->part, names, to->file, to->line);
}

static int check_key(const struct graph *g, const struct vertex *from, const struct need *need,
                     const struct desired_secret *to)
{
    if (desired_map_get(&to->data, need->part) != NULL)
        return 0;
    return refuse(g, from->file, need->line, "%s: the SealedSecret %s has no value \"%s\" (%s:%d)",
                  need->path, to->name, need->part, to->file, to->line);
}

static int check_need(const struct graph *g, const struct vertex *from, const struct need *need)
{
    const struct vertex *to = find(g, need->kind, need->name);

    if (to == NULL)
        return unknown_object(g, from, need);
    if (g->own_first && from->foreign) /* it may name either */
        return 0;
    if (g->own_first && to->foreign)
        return refuse(g, from->file, need->name_line,
                      "%s: the %s \"%s\" (%s:%d) is a document for k3s; expected one with "
                      "apiVersion: " KIND_API_VERSION,
                      need->name_path, to->kind, to->name, to->file, to->line);
    if (to->workload != NULL && to->workload->cron && need->part == NULL)
        return refuse(g, from->file, need->line,
                      "%s: %s is a CronWorkload, which is never ready: depend on a Workload",
                      need->path, need->name);
    if (need->part != NULL && to->workload != NULL)
        return check_port(g, from, need, to->workload);
    if (need->part != NULL && to->secret != NULL)
        return check_key(g, from, need, to->secret);
    return 0;
}

static void check_names_and_needs(const struct graph *g)
{
    for (size_t i = 0; i < g->count; i++) {
        const struct vertex *v = &g->vertices[i];
        const struct vertex *before = i > 0 ? v - 1 : NULL;
        if (before != NULL && !v->foreign && !before->foreign &&
            compare(before->kind, before->name, v->kind, v->name) == 0)
            refuse(g, v->file, v->line,
                   "metadata.name: the %s \"%s\" already exists (%s:%d): names are unique "
                   "in the whole repository; rename one of them",
                   v->workload != NULL ? "workload" : v->kind, v->name, before->file, before->line);
        for (const struct need *need = v->needs; need != NULL; need = need->next)
            check_need(g, v, need);
    }
}

/* ---- cycles ---- */

struct step {
    struct vertex *vertex;
    const struct need *next; /* to follow next */
    const struct need *last; /* that was followed */
};

static int cycle_error(const struct graph *g, const struct step *path, size_t depth,
                       const struct vertex *closing)
{
    const struct step *end = &path[depth - 1];
    char text[REPORT_LINE / 3]; /* the message is not to be cut */
    size_t used = 0, i = 0;

    while (path[i].vertex != closing)
        i++;
    for (; i < depth && used + 80 < sizeof text; i++) {
        snprintf(text + used, sizeof text - used, "%s -> ", path[i].vertex->name);
        used = strlen(text);
    }
    if (i < depth) {
        snprintf(text + used, sizeof text - used, "... -> ");
        used = strlen(text);
    }
    return refuse(g, end->vertex->file, end->last->line,
                  "%s: dependency cycle, so none of these could start: %.*s%s; remove one of "
                  "the dependencies",
                  strncmp(end->last->path, "spec.dependsOn", 14) == 0 ? "spec.dependsOn"
                                                                      : end->last->path,
                  (int)used, text, closing->name);
}

enum { VISIT_NEW, VISIT_OPEN, VISIT_DONE };

/* Depth first from @start; @path has room for every vertex. */
static int find_cycle(const struct graph *g, struct vertex *start, struct step *path)
{
    size_t depth = 1;

    path[0] = (struct step){.vertex = start, .next = start->needs};
    start->visit = VISIT_OPEN;
    while (depth > 0) {
        struct step *top = &path[depth - 1];
        struct vertex *to;

        while (top->next != NULL && !top->next->order)
            top->next = top->next->next;
        if (top->next == NULL) {
            top->vertex->visit = VISIT_DONE;
            depth--;
            continue;
        }
        top->last = top->next;
        top->next = top->next->next;
        to = find(g, top->last->kind, top->last->name);
        if (to->visit == VISIT_OPEN)
            return cycle_error(g, path, depth, to);
        if (to->visit == VISIT_NEW) {
            to->visit = VISIT_OPEN;
            path[depth++] = (struct step){.vertex = to, .next = to->needs};
        }
    }
    return 0;
}

static int check_cycles(const struct graph *g)
{
    struct step *path = arena_array(&g->build->scratch, g->count, sizeof *path);

    if (path == NULL)
        return report_no_memory(&g->build->report);
    for (size_t i = 0; i < g->count; i++)
        g->vertices[i].visit = VISIT_NEW;
    for (size_t i = 0; i < g->count; i++)
        if (g->vertices[i].visit == VISIT_NEW && find_cycle(g, &g->vertices[i], path) != 0)
            return ERR_INVALID;
    return 0;
}

/* ---- all objects ---- */

static void add_objects(struct graph *g)
{
    const struct desired_k3s *k3s = g->build->desired->k3s;

    for (const struct workload_item *i = g->build->workload_items; i != NULL; i = i->next)
        g->vertices[g->count++] =
            (struct vertex){.kind = i->workload.cron ? "CronWorkload" : "Workload",
                            .name = i->workload.name,
                            .file = i->workload.file,
                            .line = i->workload.line,
                            .needs = i->needs.first,
                            .workload = &i->workload};
    for (const struct vip_item *i = g->build->vip_items; i != NULL; i = i->next)
        g->vertices[g->count++] = (struct vertex){.kind = "VirtualIP",
                                                  .name = i->vip.name,
                                                  .file = i->vip.file,
                                                  .line = i->vip.line,
                                                  .needs = i->needs.first};
    for (const struct route_item *i = g->build->route_items; i != NULL; i = i->next)
        g->vertices[g->count++] = (struct vertex){.kind = "Route",
                                                  .name = i->route.name,
                                                  .file = i->route.file,
                                                  .line = i->route.line,
                                                  .needs = i->needs.first};
    if (k3s != NULL)
        g->vertices[g->count++] =
            (struct vertex){.kind = "K3s", .name = k3s->name, .file = k3s->file, .line = k3s->line};
    for (const struct secret_item *i = g->build->secret_items; i != NULL; i = i->next)
        g->vertices[g->count++] = (struct vertex){.kind = "SealedSecret",
                                                  .name = i->secret.name,
                                                  .file = i->secret.file,
                                                  .line = i->secret.line,
                                                  .secret = &i->secret};
    for (const struct foreign_item *i = g->build->foreign_items; i != NULL; i = i->next)
        g->vertices[g->count++] = (struct vertex){.kind = i->foreign.kind,
                                                  .name = i->foreign.name,
                                                  .file = i->foreign.file,
                                                  .line = i->foreign.line,
                                                  .needs = i->needs.first,
                                                  .foreign = true};
}

static int check_graph(const struct graph *g)
{
    qsort(g->vertices, g->count, sizeof *g->vertices, g->own_first ? by_name_own_first : by_name);
    check_names_and_needs(g);
    return report_failed(&g->build->report, 0) ? ERR_INVALID : check_cycles(g);
}

/* In the first pass a document for k3s can stand in for one of Covey's with the same kind and name,
 * as in release 0.3, whose commits must still parse. What the second pass finds without that is
 * only refused in a push that introduces it. */
int graph_finish(struct build *build)
{
    struct graph g = {.build = build};

    g.vertices = arena_array(&build->scratch, build->objects, sizeof *g.vertices);
    if (g.vertices == NULL)
        return report_no_memory(&build->report);
    add_objects(&g);
    g.own_first = check_graph(&g) == 0;
    if (g.own_first && build->foreign_items != NULL)
        check_graph(&g);
    return report_failed(&build->report, 0) ? ERR_INVALID : 0;
}
