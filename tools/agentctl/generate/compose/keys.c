/* What becomes of each key of the Compose specification: it is read, passed over, or refused. */
#include <string.h>

#include "agent/desired/yaml/report.h"
#include "tools/agentctl/generate/compose/inside.h"

/* clang-format off */
static const char *const read_keys[] = {
    "build", "cap_add", "cap_drop", "command", "configs", "container_name", "cpu_period",
    "cpu_quota", "cpus", "depends_on", "deploy", "devices", "dns", "dns_opt", "dns_search",
    "entrypoint", "env_file", "environment", "expose", "extends", "external_links", "extra_hosts",
    "healthcheck", "hostname", "image", "links", "mem_limit", "network_mode", "networks",
    "pids_limit", "ports", "privileged", "profiles", "read_only", "restart", "scale", "secrets",
    "security_opt", "stop_grace_period", "stop_signal", "sysctls", "tmpfs", "ulimits", "user",
    "volumes", "volumes_from", "working_dir", NULL};

/* These concern Docker itself, or give a container more, or tune what Covey decides. */
static const char *const idle_keys[] = {
    "annotations", "attach", "blkio_config", "cgroup_parent", "cpu_count", "cpu_percent",
    "cpu_rt_period", "cpu_rt_runtime", "cpu_shares", "cpuset", "develop", "domainname",
    "group_add", "init", "isolation", "label_file", "labels", "logging", "mac_address",
    "mem_reservation", "mem_swappiness", "memswap_limit", "oom_kill_disable", "oom_score_adj",
    "platform", "pull_policy", "pull_refresh_after", "shm_size", "stdin_open", "storage_opt",
    "tty", NULL};
/* clang-format on */

static const struct {
    const char *key, *why;
} refused_keys[] = {
    {"device_cgroup_rules", "a container sees only the devices that it lists"},
    {"gpus", "a container sees only the devices that it lists"},
    {"pid", "a container sees only its own processes"},
    {"ipc", "a container shares no memory with others"},
    {"uts", "a container has its own host name"},
    {"cgroup", "a container sees only its own control group"},
    {"userns_mode", "a container has its own users"},
    {"runtime", "Covey runs only Linux programs, with crun"},
    {"use_api_socket", "there is no Docker on the Pis"},
    {"post_start", "Covey runs no such hook. Put the command into the entrypoint"},
    {"pre_stop", "Covey runs no such hook. Let the program handle its stop_signal"},
    {"credential_spec", "this is for Windows"},
    {"provider", "there is no Docker on the Pis"},
    {"models", "there is no Docker on the Pis"},
};

static bool is_extension(const char *key)
{
    return text_starts_with(key, "x-");
}

static void check_key(struct compose *c, const struct entry *entry, const char *name,
                      const char *const *read, const char *const *passed_over)
{
    const char *close;

    if (text_list_has(read, entry->key) || is_extension(entry->key))
        return;
    if (text_list_has(passed_over, entry->key)) {
        compose_pass_over(c, name);
        return;
    }
    close = report_suggest(entry->key, read);
    if (close != NULL)
        compose_refuse(c, entry, "there is no such key; did you mean %s?", close);
    else
        compose_refuse(c, entry, "Covey does not support this key");
}

void keys_check_map(struct compose *c, const struct entry *map, const char *const *read,
                    const char *const *passed_over)
{
    if (map == NULL)
        return;
    if (map->kind != TREE_MAP) {
        compose_refuse(c, map, "expected indented lines of the form \"name: value\"");
        return;
    }
    for (const struct entry *entry = entry_first(map); entry != NULL; entry = entry->next)
        check_key(c, entry,
                  map->key != NULL ? compose_format(c, "%s.%s", map->key, entry->key) : entry->key,
                  read, passed_over);
}

/* ---- a service ---- */

/* Such a line asks for nothing. */
static bool is_off(const struct entry *entry)
{
    static const char *const defaults[] = {"false", "private", "shareable", "runc",
                                           "crun",  "",        NULL};

    return entry->kind == TREE_SCALAR ? entry->text == NULL || text_list_has(defaults, entry->text)
                                      : entry->first == NULL;
}

static const char *find_refusal(const char *key)
{
    for (size_t i = 0; i < sizeof refused_keys / sizeof refused_keys[0]; i++)
        if (strcmp(key, refused_keys[i].key) == 0)
            return refused_keys[i].why;
    return NULL;
}

/* A scalar in their place would have no entries, and so no effect. */
static void check_shapes(struct compose *c, const struct entry *service)
{
    static const char *const lists[] = {
        "cap_add",  "configs", "env_file", "expose",  "external_links", "links",   "ports",
        "profiles", "secrets", "tmpfs",    "volumes", "volumes_from",   "devices", NULL};
    static const char *const maps[] = {"depends_on", "environment", "networks", "ulimits", NULL};

    for (const struct entry *entry = service->first; entry != NULL; entry = entry->next) {
        bool is_wrong = (text_list_has(lists, entry->key) && entry->kind != TREE_LIST) ||
                        (text_list_has(maps, entry->key) && entry->kind != TREE_MAP);

        if (is_wrong && !is_off(entry))
            compose_refuse(c, entry, "expected a list, with a dash before each entry");
    }
}

void keys_check_service(struct compose *c)
{
    const struct entry *service = c->current->entry;

    for (const struct entry *entry = service->first; entry != NULL; entry = entry->next) {
        const char *why = find_refusal(entry->key);

        if (why == NULL) {
            check_key(c, entry, entry->key, read_keys, idle_keys);
        } else if (!is_off(entry)) {
            compose_refuse(c, entry, "%s", why);
            skip_offer(c, false);
        }
    }
    check_shapes(c, service);
}

/* ---- the top ---- */

static void check_network(struct compose *c, const struct entry *network)
{
    const char *driver = entry_clear_text(c, entry_get(network, "driver"));

    if (text_equals(driver, "macvlan") || text_equals(driver, "ipvlan"))
        compose_refuse(c, network,
                       "a container cannot have an address in the home network. Publish "
                       "its ports instead");
}

void keys_check_top(struct compose *c)
{
    static const char *const read[] = {"services", "volumes", "networks", "secrets", "configs",
                                       "include",  "name",    "version",  NULL};
    const struct entry *networks = entry_get(c->top, "networks");

    keys_check_map(c, c->top, read, NULL);
    for (const struct entry *network = entry_first(networks); network != NULL;
         network = network->next)
        check_network(c, network);
}
