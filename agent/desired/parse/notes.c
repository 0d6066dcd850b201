/* Notes are warnings about documents that parse but probably do not do what their author intended.
 * This file collects them, and decides whether a push is admitted. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "agent/desired/archive.h"
#include "agent/desired/bypass.h"
#include "agent/desired/exposure.h"
#include "agent/desired/k3s_version.h"
#include "agent/desired/parse/build.h"
#include "agent/desired/protection.h"
#include "proto/base/id.h"
#include "proto/base/shorten.h"
#include "proto/base/text.h"

#define NODE_LABEL "covey.dev/node"

/* @digest is the hash of the document that the note is about. */
static int append_note(struct build *build, bool fault, const char *file, int line, uint64_t digest,
                       const char *message)
{
    if (build->notes == NULL)
        build->notes = arena_array(&build->scratch, DESIRED_NOTES_MAX, sizeof *build->notes);
    if (build->notes == NULL)
        return report_no_memory(&build->report);
    if (build->note_count < DESIRED_NOTES_MAX)
        build->notes[build->note_count++] = (struct desired_note){
            .text = build_text(build, build->arena, "%.200s:%d: %.400s", file, line, message),
            .digest = hash64_mix(digest, hash64_string(message)),
            .fault = fault};
    return 0;
}

int note_add(struct build *build, bool fault, const char *file, const struct tree_node *root,
             const char *path, const char *format, ...)
{
    char message[REPORT_LINE];
    va_list args;

    va_start(args, format);
    shorten_vformat(message, sizeof message, format, args);
    va_end(args);
    return append_note(build, fault, file, tree_line(root, path), tree_hash(root), message);
}

int note_line(struct build *build, const char *file, int line, const char *format, ...)
{
    char message[REPORT_LINE];
    va_list args;

    va_start(args, format);
    shorten_vformat(message, sizeof message, format, args);
    va_end(args);
    return append_note(build, false, file, line, 0, message);
}

int note_fault(struct build *build, const char *file, int line, const char *message)
{
    return append_note(build, true, file, line, 0, message);
}

int notes_finish(struct build *build)
{
    struct desired_note *notes = arena_array(build->arena, build->note_count, sizeof *notes);

    if (notes == NULL)
        return report_no_memory(&build->report);
    for (size_t i = 0; i < build->note_count; i++)
        notes[i] = build->notes[i];
    build->desired->notes = notes;
    build->desired->note_count = build->note_count;
    return 0;
}

/* ---- admission of a push ---- */

static bool had_note(const struct desired *before, const struct desired_note *note)
{
    if (before == NULL)
        return false;
    for (size_t i = 0; i < before->note_count; i++)
        if (before->notes[i].digest == note->digest)
            return true;
    return before->note_count ==
           DESIRED_NOTES_MAX; /* the list was truncated, so it may have had it */
}

static bool is_enabled(const struct desired_workload *workload)
{
    return workload->cron ? !workload->schedule.suspend : workload->replicas > 0;
}

static size_t count_enabled(const struct desired *desired)
{
    size_t count = desired->vip_count;

    for (size_t i = 0; i < desired->workload_count; i++)
        count += is_enabled(&desired->workloads[i]);
    return count;
}

/* Counts the enabled workloads and the addresses of @before that @next still has by name, whether
 * enabled or not. */
static size_t count_remaining(const struct desired *before, const struct desired *next)
{
    size_t count = 0;

    for (size_t i = 0; i < before->workload_count; i++)
        count += is_enabled(&before->workloads[i]) &&
                 desired_workload(next, before->workloads[i].name) != NULL;
    for (size_t i = 0; i < before->vip_count; i++)
        for (size_t k = 0; k < next->vip_count; k++)
            count += strcmp(before->vips[i].name, next->vips[k].name) == 0;
    return count;
}

/* Detects a moved folder or a wrong repository, which removes everything that runs. Replacing the
 * only workload with another is normal. */
static bool removes_everything(const struct desired *before, const struct desired *next)
{
    size_t count = before != NULL ? count_enabled(before) : 0;

    return count > 0 && count_remaining(before, next) == 0 &&
           (count > 1 || count_enabled(next) == 0);
}

/* Rejects a commit that is empty, loses the address pool or removes everything. */
static int check_removals(const struct desired *before, const struct desired *next, struct err *err)
{
    if (next->file_count == 0 && !next->for_flux)
        return err_set(err, ERR_INVALID,
                       "found neither cluster.yaml nor a manifest below apps/: is this the root of "
                       "the right repository? If so, " DESIRED_ADD_CLUSTER("flock", ""));
    if (before != NULL && before->pool_place != NULL && next->pool_first.family == 0) {
        char first[ADDR_TEXT], last[ADDR_TEXT];
        addr_format_ip(&before->pool_first, first);
        addr_format_ip(&before->pool_last, last);
        return err_set(err, ERR_CONFLICT,
                       "virtual IPs come from MetalLB's pool (%.120s), which this commit loses; "
                       "add to spec of cluster.yaml: pool: %s-%s",
                       before->pool_place, first, last);
    }
    if (removes_everything(before, next))
        return err_set(
            err, ERR_CONFLICT,
            "this commit removes everything that runs (workloads and virtual IPs: %zu): was a "
            "folder moved, or is it another repository? If you intend this, use agentctl push "
            "--allow-empty, or the trailer \"Allow-Empty: yes\" in the commit message",
            count_enabled(before));
    return ERR_NONE;
}

static bool is_outside(const struct desired_network *network, const struct addr *address)
{
    uint32_t mask = network->prefix == 0 ? 0 : UINT32_MAX << (32 - network->prefix);

    return address->family == 4 &&
           ((addr_ipv4_number(address) ^ addr_ipv4_number(&network->address)) & mask) != 0;
}

/* Rejects a pool outside the node's subnet, where no neighbour would send ARP requests for it. An
 * unchanged pool, or MetalLB's, only gets a warning: ERR_EXISTS. */
static int check_network(const struct desired *before, const struct desired *next,
                         const struct desired_network *network, struct err *err)
{
    const struct addr *ends[] = {&next->pool_first, &next->pool_last};
    const struct addr *old[] = {before != NULL ? &before->pool_first : ends[0],
                                before != NULL ? &before->pool_last : ends[1]};
    char text[ADDR_TEXT], own[ADDR_TEXT];

    addr_format_ip(&network->address, own);
    for (size_t i = 0; i < 2; i++) {
        if (!is_outside(network, ends[i]))
            continue;
        addr_format_ip(ends[i], text);
        if (next->pool_place != NULL)
            return err_set(err, ERR_EXISTS,
                           "%.200s: %s of MetalLB's pool is not in the network of this node's %s "
                           "(%s/%u), so it would be unreachable; set spec.pool in cluster.yaml",
                           next->pool_place, text, network->interface, own,
                           (unsigned)network->prefix);
        err_set(err, ERR_INVALID,
                "cluster.yaml:1: spec.pool: %s is not in the network of this node's %s (%s/%u), so "
                "it would be unreachable; expected free addresses of that network",
                text, network->interface, own, (unsigned)network->prefix);
        return before != NULL && addr_equal(ends[0], old[0]) && addr_equal(ends[1], old[1])
                   ? ERR_EXISTS
                   : ERR_INVALID;
    }
    return ERR_NONE;
}

/* Counts the replicas that are pinned to the node @name, or all replicas if it is NULL. *@most is
 * the workload with the most of them. */
static uint32_t count_replicas(const struct desired *desired, const char *name,
                               const struct desired_workload **most)
{
    uint32_t sum = 0;

    *most = NULL;
    for (size_t i = 0; desired != NULL && i < desired->workload_count; i++) {
        const struct desired_workload *w = &desired->workloads[i];
        const char *node = desired_map_get(&w->node_selector, NODE_LABEL);
        if (name != NULL && (node == NULL || strcmp(node, name) != 0))
            continue;
        sum += w->replicas;
        if (*most == NULL || w->replicas > (*most)->replicas)
            *most = w;
    }
    return sum;
}

/* Rejects more replicas than @nodes can run. If the count has not grown, this is only a warning:
 * ERR_EXISTS. */
static int check_capacity(const struct desired *before, const struct desired *next,
                          const char *name, unsigned nodes, struct err *err)
{
    const struct desired_workload *most, *unused;
    uint32_t wanted = count_replicas(next, name, &most);

    if (nodes == 0 || wanted <= nodes * DESIRED_NODE_MAX)
        return ERR_NONE;
    err_set(err, ERR_INVALID,
            "%.200s:%d: %u replicas are requested on %s%.60s, %u of them by %.100s, and a node "
            "runs at most %d; use fewer replicas, or add nodes first",
            most->file, most->line, (unsigned)wanted,
            name != NULL ? ""
            : nodes == 1 ? "one node"
                         : "all nodes",
            name != NULL ? name : "", (unsigned)most->replicas, most->name, DESIRED_NODE_MAX);
    return wanted <= count_replicas(before, name, &unused) ? ERR_EXISTS : ERR_INVALID;
}

/* Checks each node that has pinned replicas, then the cluster as a whole. */
static int check_all_capacities(const struct desired *before, const struct desired *next,
                                unsigned nodes, struct err *err)
{
    for (size_t i = 0; i < next->workload_count; i++) {
        const char *name = desired_map_get(&next->workloads[i].node_selector, NODE_LABEL);
        int rc = name != NULL ? check_capacity(before, next, name, 1, err) : ERR_NONE;
        if (rc != ERR_NONE)
            return rc;
    }
    return check_capacity(before, next, NULL, nodes, err);
}

/* Each node also compares the version with the one that it has installed. */
static void check_k3s_version(const struct desired *before, const struct desired *next,
                              struct report *faults, struct text *warnings)
{
    const char *from = before != NULL && before->k3s_count > 0 ? before->k3s[0].version : NULL;
    const struct desired_k3s *k3s = next->k3s;
    enum k3s_change change = k3s_version_change(from, next->k3s_count > 0 ? k3s->version : NULL);
    struct err line;

    if (change == K3S_CHANGE_DOWNGRADE)
        text_put(warnings, "%s:%d: k3s is not downgraded: nodes that have %s keep it\n", k3s->file,
                 k3s->line, from);
    if (change != K3S_CHANGE_SKIPS_MINOR)
        return;
    err_set(&line, ERR_INVALID,
            "%.200s:%d: k3s cannot go from %.40s to %.40s, because Kubernetes upgrades one minor "
            "version at a time; push the next minor version first",
            k3s->file, k3s->line, from, k3s->version);
    report_err(faults, &line);
}

static void check_bypasses(const struct desired *before, const struct desired *next,
                           struct report *faults)
{
    struct err line = {.code = ERR_INVALID};
    struct text ways = {0};

    bypass_list_new(before, next, &ways);
    if (ways.failed)
        report_no_memory(faults);
    for (char *rest = ways.data, *way; !ways.failed && (way = strsep(&rest, "\n")) != NULL;) {
        snprintf(line.text, sizeof line.text, "%s", way);
        if (rest != NULL)
            report_err(faults, &line);
    }
    text_free(&ways);
}

int desired_admit(const struct desired *before, const struct desired *next, bool emptied,
                  const struct desired_network *network, char **warnings, char **report,
                  struct err *err)
{
    struct report faults = {0};
    struct err line = {.code = ERR_INVALID};
    struct text lines = {0};

    for (size_t i = 0; i < next->note_count; i++) {
        const struct desired_note *note = &next->notes[i];
        snprintf(line.text, sizeof line.text, "%s", note->text);
        if (note->fault && !had_note(before, note))
            report_err(&faults, &line);
        else
            text_put(&lines, "%s\n", note->text);
    }
    protection_report_closed_ports(before, next, &lines);
    exposure_warn(before, next, &lines);
    protection_report(before, next, &lines);
    workloads_report_order(before, next, &lines);
    check_bypasses(before, next, &faults);
    check_k3s_version(before, next, &faults, &lines);
    limits_check(before, next, &faults, &lines);
    if (archive_check_settings(before, next, &line) != ERR_NONE)
        report_err(&faults, &line);
    for (int check = 0; check < 2; check++) {
        int found = check == 1        ? check_all_capacities(before, next,
                                                      network != NULL ? network->nodes : 0, &line)
                    : network != NULL ? check_network(before, next, network, &line)
                                      : ERR_NONE;
        if (found == ERR_INVALID)
            report_err(&faults, &line);
        else if (found == ERR_EXISTS)
            text_put(&lines, "%s\n", line.text);
    }
    if (faults.count == 0 && !emptied && check_removals(before, next, &line) != ERR_NONE)
        report_err(&faults, &line);
    if (lines.failed)
        report_no_memory(&faults);
    *warnings = lines.data;
    return report_finish(&faults, report, err);
}
