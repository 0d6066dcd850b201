/* Finds each app's links while a commit is read. Only what the owner has written counts. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/desired/tunnels.h"
#include "agent/desired/parse/files.h"
#include "agent/desired/policy/policy.h"
#include "agent/desired/reference.h"
#include "agent/desired/settings/settings.h"
#include "agent/desired/yaml/formats.h"
#include "proto/base/array.h"

#define TARGETS_PATH "/v1/targets" /* tells Prometheus what to scrape */

struct member {
    const char *app;
    struct desired_workload *workload;
};

struct search { /* for the links of one app */
    struct build *build;
    const char *app;
    struct desired_links *links;
    const char **names; /* with room for all workloads */
    size_t count;
};

static void add_link(struct search *search, const struct desired_workload *target)
{
    if (target == NULL || strcmp(target->app, search->app) == 0)
        return;
    for (size_t i = 0; i < search->count; i++)
        if (search->names[i] == target->name)
            return;
    search->names[search->count++] = target->name;
}

static void link_declarers(struct search *search, unsigned long port)
{
    const struct desired *desired = search->build->desired;

    for (size_t i = 0; port != 0 && i < desired->workload_count; i++)
        for (size_t k = 0; k < desired->workloads[i].port_count; k++)
            if (desired->workloads[i].ports[k].port == port)
                add_link(search, &desired->workloads[i]);
}

static void link_local_ports(struct search *search, const struct desired_workload *w,
                             const char *text)
{
    static const char *const hosts[] = {"127.0.0.1:", "localhost:", "${node:address}:"};

    for (size_t i = 0; i < sizeof hosts / sizeof hosts[0]; i++)
        for (const char *at = strstr(text, hosts[i]); at != NULL; at = strstr(at + 1, hosts[i])) {
            unsigned long port = strtoul(at + strlen(hosts[i]), NULL, 10);
            bool is_own = false;

            for (size_t k = 0; k < w->port_count; k++)
                is_own = is_own || w->ports[k].port == port;
            if (!is_own)
                link_declarers(search, port);
        }
}

/* The path must follow a port or a placeholder, because other APIs have paths that end like it. */
static bool names_targets(const char *text)
{
    for (const char *at = strstr(text, TARGETS_PATH); at != NULL; at = strstr(at + 1, TARGETS_PATH))
        if (at > text && strchr("0123456789}", at[-1]) != NULL)
            return true;
    return false;
}

static void link_text(struct search *search, const struct desired_workload *w, const char *text)
{
    struct reference reference;

    for (size_t at = 0; reference_next(text, at, &reference, NULL) == 1; at = reference.end)
        if (reference.kind == REFERENCE_SERVICE)
            add_link(search, desired_workload(search->build->desired, reference.name));
    /* Whoever pushes a Compose file writes its texts, but only the owner's config has references.
     */
    if (w->container != NULL)
        return;
    link_local_ports(search, w, text);
    if (names_targets(text))
        search->links->to_all = true;
}

enum author { AUTHOR_OWNER, AUTHOR_COVEY, AUTHOR_COVEY_0_4 };

/* Covey is the author if it has derived the manifest of @w from pushed source. */
static enum author find_author(const struct build *build, const struct desired_workload *w)
{
    char path[DESIRED_PATH_MAX], settings[DESIRED_PATH_MAX];
    const struct desired_file *file;

    if (w->spec->build == NULL && w->spec->build_from == NULL && w->container == NULL)
        return AUTHOR_OWNER;
    generated_path(w->app, path);
    settings_path(w->app, settings);
    file = files_find(build, path);
    if (file == NULL || (strcmp(w->file, path) != 0 && strcmp(w->file, settings) != 0))
        return AUTHOR_OWNER;
    if (generated_has_checksum(file->data, file->size))
        return AUTHOR_COVEY;
    return memmem(file->data, file->size, GENERATED_HEADER_0_4, strlen(GENERATED_HEADER_0_4)) !=
                   NULL
               ? AUTHOR_COVEY_0_4
               : AUTHOR_OWNER;
}

static bool has_command_in_settings(struct build *build, const struct desired_workload *w)
{
    struct arena trees = {0};
    const struct tree_node *spec = tree_get(app_settings_find(build, w->app, &trees), "spec");
    const struct tree_node *entry = tree_get(tree_get(spec, "workloads"), w->name);
    bool found = patch_first(tree_get(entry, "command")) != NULL;

    arena_free(&trees);
    return found;
}

static bool is_stopped(struct build *build, const struct desired_workload *w)
{
    struct arena trees = {0};
    bool is_off = w->cron ? w->schedule.suspend : w->replicas == 0;
    const struct tree_node *settings = is_off ? app_settings_find(build, w->app, &trees) : NULL;
    bool is_set = text_equals(tree_text(tree_get(settings, "spec"), "stopped"), "true");

    arena_free(&trees);
    return is_set;
}

static void link_workload(struct search *search, const struct desired_workload *w)
{
    const struct desired *desired = search->build->desired;
    const struct kind_egress *egress = policy_egress(w);
    enum author author = find_author(search->build, w);
    bool is_pushed = author != AUTHOR_OWNER;
    bool trusts_command = !is_pushed || has_command_in_settings(search->build, w);
    bool is_prometheus = !is_pushed && strcmp(files_base_name(w->command[0]), "prometheus") == 0;
    char kind[SCHEMA_PATH_MAX];

    search->links->is_pushed |= is_pushed;
    search->links->is_stopped |= is_stopped(search->build, w);
    search->links->is_of_0_4 |= author == AUTHOR_COVEY_0_4;
    for (size_t i = 0; trusts_command && w->command[i] != NULL; i++)
        link_text(search, w, w->command[i]);
    for (size_t i = 0; i < w->env.count; i++)
        link_text(search, w, w->env.pairs[i].value);
    for (size_t i = 0; i < w->file_count; i++)
        link_text(search, w, w->files[i].text);
    for (size_t i = 0; i < text_list_count(w->spec->depends_on); i++) {
        const char *name = needs_split(w->spec->depends_on[i], kind, sizeof kind);

        if (strcmp(kind, "Workload") == 0)
            add_link(search, desired_workload(desired, name));
    }
    for (size_t i = 0; egress->to != NULL && i < desired->workload_count; i++)
        if (text_list_has(egress->to, desired->workloads[i].app))
            add_link(search, &desired->workloads[i]);
    if (is_prometheus || text_list_has(egress->to, POLICY_EVERY_APP))
        search->links->to_all = true;
    if (egress->tunnel || (!is_pushed && tunnel_is_known(w)))
        search->links->is_tunnel = true;
}

/* Links the app of the first of @members. Returns how many of them belong to it. */
static size_t link_app(struct build *build, const struct member *members, size_t count,
                       const char **room)
{
    struct desired_links *links = arena_alloc(build->arena, sizeof *links);
    struct search search = {build, members->app, links, .names = room};
    const char **names;
    size_t own = 0;

    for (; links != NULL && own < count && strcmp(members[own].app, search.app) == 0; own++) {
        link_workload(&search, members[own].workload);
        members[own].workload->links = links;
    }
    for (size_t i = 0; i < own; i++)
        members[i].workload->next_in_app = members[(i + 1) % own].workload;
    names = arena_array(build->arena, search.count + 1, sizeof *names);
    if (links == NULL || names == NULL) {
        report_no_memory(&build->report);
        return count;
    }
    for (size_t i = 0; i < search.count; i++)
        names[i] = room[i];
    links->workloads = names;
    return own;
}

/* It is no error, because the app may be pushed later. */
static void note_unknown_apps(struct build *build, const struct member *members,
                              const struct desired_workload *w, const char *const *apps)
{
    for (; apps != NULL && *apps != NULL; apps++)
        if (strcmp(*apps, POLICY_EVERY_APP) != 0 &&
            array_find(members, build->desired->workload_count, sizeof *members,
                       offsetof(struct member, app), *apps) == NULL)
            note_line(build, w->file, w->line,
                      "spec.networkPolicy of %s names %s, but no workload belongs to such an app: "
                      "use the name of a folder below apps/",
                      w->name, *apps);
}

/* In Kubernetes, a list of networks forbids all others. */
static void note_unused_blocks(struct build *build, const struct desired_workload *w)
{
    if (text_list_count(policy_egress(w)->ip_blocks) == 0)
        return;
    for (size_t i = 0; i < build->desired->workload_count; i++)
        if (strcmp(build->workloads[i].app, w->app) == 0 &&
            policy_limits_egress(&build->workloads[i]))
            return;
    note_line(build, w->file, w->line,
              "spec.networkPolicy.egress.ipBlocks of %s has no effect, because it lists exceptions "
              "and nothing is forbidden: add homeNetwork: false, internet: false, or both",
              w->name);
}

/* "ip address" shows a device as 192.168.1.20/24, which here means its whole network. */
static void note_wide_blocks(struct build *build, const struct desired_workload *w)
{
    const char *const *blocks = policy_egress(w)->ip_blocks;

    for (; blocks != NULL && *blocks != NULL; blocks++) {
        char written[ADDR_TEXT], network[ADDR_TEXT];
        struct addr first, device;
        uint8_t prefix;

        snprintf(written, sizeof written, "%.*s", (int)strcspn(*blocks, "/"), *blocks);
        if (!format_read_network(*blocks, &first, &prefix) || !format_read_ipv4(written, &device) ||
            addr_equal(&first, &device))
            continue;
        addr_format_ip(&first, network);
        note_line(build, w->file, w->line,
                  "spec.networkPolicy.egress.ipBlocks of %s has %s, which allows all of %s/%u: "
                  "write that, or %s for one device",
                  w->name, *blocks, network, (unsigned)prefix, written);
    }
}

static void check_policy(struct build *build, const struct member *members,
                         const struct desired_workload *w)
{
    if (w->apart_from != NULL) /* a backup has the policy of its workload */
        return;
    if (policy_ingress(w) != NULL)
        note_unknown_apps(build, members, w, policy_ingress(w)->from);
    note_unknown_apps(build, members, w, policy_egress(w)->to);
    note_unused_blocks(build, w);
    note_wide_blocks(build, w);
    if (policy_limits_egress(w) && policy_exempts(w->user))
        report_add(&build->report, ERR_INVALID, w->file, w->line,
                   "spec.networkPolicy.egress cannot limit the user %s, which Covey itself uses: "
                   "remove spec.user from %s",
                   w->user, w->name);
}

void links_finish(struct build *build)
{
    size_t count = build->desired->workload_count;
    struct member *members = arena_array(&build->scratch, count, sizeof *members);
    const char **room = arena_array(&build->scratch, count, sizeof *room);

    if (members == NULL || room == NULL)
        report_no_memory(&build->report);
    if (members == NULL || room == NULL || report_failed(&build->report, 0))
        return;
    for (size_t i = 0; i < count; i++)
        members[i] = (struct member){build->workloads[i].app, &build->workloads[i]};
    array_sort(members, count, sizeof *members, offsetof(struct member, app));
    for (size_t i = 0; i < count;)
        i += link_app(build, members + i, count - i, room);
    for (size_t i = 0; i < count; i++)
        check_policy(build, members, &build->workloads[i]);
}
