/* Decides from the manifests whether a new version of a workload starts before the old one stops.
 * What a folder contains is no evidence: a program may keep its data in memory until it stops. */
#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "agent/desired/parse/build.h"
#include "agent/desired/versions.h"

/* Whether @word occurs in @text, and not as a part of a longer word or number. */
static bool has_word(const char *text, const char *word)
{
    size_t len = strlen(word);

    for (const char *at = text; (at = strstr(at, word)) != NULL; at++)
        if ((at == text || !isalnum((unsigned char)at[-1])) && !isalnum((unsigned char)at[len]))
            return true;
    return false;
}

/* Searches the command, the environment and the files of @w. */
static bool mentions(const struct desired_workload *w, const char *word, bool templates_only)
{
    for (size_t i = 0; w->command[i] != NULL; i++)
        if (has_word(w->command[i], word))
            return true;
    for (size_t i = 0; i < w->env.count; i++)
        if (has_word(w->env.pairs[i].value, word))
            return true;
    for (size_t i = 0; i < w->file_count; i++)
        if ((!templates_only || w->files[i].references) && has_word(w->files[i].text, word))
            return true;
    return false;
}

/* A number in spec.ports is only a wish, unless the program is told that number instead of $PORT.
 * A UDP server with a number usually has clients that address the node itself. */
static bool is_fixed(const struct desired_workload *w, const struct desired_port *port)
{
    char number[sizeof "65535"];

    if (port->port == 0)
        return false;
    snprintf(number, sizeof number, "%u", (unsigned)port->port);
    return port->udp || (mentions(w, number, false) && !mentions(w, "PORT", false) &&
                         !mentions(w, "${port", false));
}

static bool can_overlap(const struct desired_workload *w)
{
    if (w->port_count == 0 || w->singleton || w->pair != NULL || w->data_from != NULL ||
        w->data == DESIRED_DATA_KEEP || w->image != NULL)
        return false;
    for (size_t i = 0; i < w->port_count; i++)
        if (is_fixed(w, &w->ports[i]))
            return false;
    return true;
}

/* Whether @w may write to lasting files outside its data folder. */
static bool writes_elsewhere(const struct desired_workload *w)
{
    const struct desired_security *security = &w->security;

    return security->writable_root || security->shared_tmp ||
           (security->writable_paths != NULL && security->writable_paths[0] != NULL);
}

/* Whether the manifest gives @w no place to keep data. */
static bool is_stateless(const struct desired_workload *w)
{
    return w->data == DESIRED_DATA_SCRATCH && !writes_elsewhere(w);
}

static enum desired_order choose_order(enum desired_order by_default,
                                       const struct desired_workload *w)
{
    if (by_default != DESIRED_ORDER_START_FIRST || !can_overlap(w))
        return DESIRED_ORDER_STOP_FIRST;
    return is_stateless(w) || w->hand_over ? DESIRED_ORDER_START_FIRST : DESIRED_ORDER_UNDECLARED;
}

/* A CronWorkload does not count: each of its runs gets the current address. */
static bool has_dependents(const struct desired_workload *all, size_t count, const char *name)
{
    char word[NODE_NAME_MAX + sizeof "${service:"];

    snprintf(word, sizeof word, "${service:%s", name);
    for (size_t i = 0; i < count; i++)
        if (all[i].references && !all[i].cron && mentions(&all[i], word, true))
            return true;
    return false;
}

/* A run of a CronWorkload is left to finish. */
static bool uses_host(const struct desired_workload *w)
{
    if (w->image != NULL) /* it listens on all addresses */
        return false;
    return !w->cron && (w->listen == DESIRED_LISTEN_NODE || w->listen == DESIRED_LISTEN_CLUSTER) &&
           (w->port_count > 0 || mentions(w, "$HOST", false) || mentions(w, "${HOST", false) ||
            mentions(w, "${self:host", false));
}

void workloads_choose_order(enum desired_order by_default, struct desired_workload *all,
                            size_t count)
{
    for (size_t i = 0; i < count; i++) {
        struct desired_workload *w = &all[i];

        if (w->order == DESIRED_ORDER_UNSET && by_default != DESIRED_ORDER_UNSET && !w->cron)
            w->order = choose_order(by_default, w);
        w->uses_host = uses_host(w);
        w->fail_early = w->order != DESIRED_ORDER_UNSET;
        w->has_dependents =
            w->order == DESIRED_ORDER_START_FIRST && has_dependents(all, count, w->name);
    }
}

static void report_order(const struct desired_workload *w, struct text *warnings)
{
    if (w->order != DESIRED_ORDER_UNDECLARED || w->replicas == 0)
        return;
    text_put(warnings, "%s:%d: %s is stopped before its new version starts, because it may ",
             w->file, w->line, w->name);
    if (writes_elsewhere(w))
        text_put(warnings, "write outside its data folder. Add \"updateStrategy: {order: "
                           "StartFirst}\" if two versions can run at once, or else StopFirst\n");
    else
        text_put(warnings, "have data. Add \"data: scratch\" to start the new version first "
                           "if it has none, or else \"data: keep\"\n");
}

/* Only a push that replaces the workload, or takes its overlap away, has this warning. */
void workloads_report_order(const struct desired *before, const struct desired *next,
                            struct text *warnings)
{
    for (size_t i = 0; before != NULL && i < next->workload_count; i++) {
        const struct desired_workload *w = &next->workloads[i];
        const struct desired_workload *old = desired_workload(before, w->name);

        if (old != NULL &&
            (old->generation != w->generation || old->order == DESIRED_ORDER_START_FIRST))
            report_order(w, warnings);
    }
}
