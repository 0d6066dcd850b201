/* What becomes of each key of the Compose specification: it is read, passed over, or refused. */
#include <string.h>
#include <strings.h>

#include "agent/desired/yaml/report.h"
#include "tools/agentctl/generate/compose/inside.h"

#define NO_PRIVILEGES "a container has no privileges on the Pi"

/* clang-format off */
static const char *const read_keys[] = {
    "build", "cap_add", "command", "configs", "container_name", "cpus", "depends_on", "deploy",
    "devices", "entrypoint", "env_file", "environment", "expose", "extends", "external_links",
    "extra_hosts", "healthcheck", "hostname", "image", "links", "mem_limit", "network_mode",
    "networks", "pids_limit", "ports", "profiles", "restart", "scale", "secrets",
    "stop_grace_period", "stop_signal", "tmpfs", "ulimits", "user", "volumes", "volumes_from",
    "working_dir", NULL};

/* These concern Docker itself, or tighten a sandbox, or tune what Covey decides. */
static const char *const idle_keys[] = {
    "annotations", "attach", "blkio_config", "cap_drop", "cgroup_parent", "cpu_count",
    "cpu_percent", "cpu_period", "cpu_quota", "cpu_rt_period", "cpu_rt_runtime", "cpu_shares",
    "cpuset", "develop", "dns", "dns_opt", "dns_search", "domainname", "group_add", "init",
    "isolation", "label_file", "labels", "logging", "mac_address", "mem_reservation",
    "mem_swappiness", "memswap_limit", "oom_kill_disable", "oom_score_adj", "platform",
    "pull_policy", "pull_refresh_after", "read_only", "security_opt", "shm_size", "stdin_open",
    "storage_opt", "sysctls", "tty", NULL};
/* clang-format on */

static const struct {
    const char *key, *why;
} refused_keys[] = {
    {"privileged", NO_PRIVILEGES},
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

static void check_capability(struct compose *c, const struct entry *item)
{
    static const char *const given[] = {"CHOWN",   "DAC_OVERRIDE", "FOWNER",           "FSETID",
                                        "KILL",    "SETGID",       "SETUID",           "SETPCAP",
                                        "SETFCAP", "SYS_CHROOT",   "NET_BIND_SERVICE", NULL};
    /* Programs that ask for these usually run without them. */
    static const char *const optional[] = {"AUDIT_WRITE", "DAC_READ_SEARCH", "IPC_LOCK",
                                           "MKNOD",       "NET_RAW",         "SYS_NICE",
                                           "SYS_PTRACE",  "SYS_RESOURCE",    NULL};
    const char *name = entry_clear_text(c, item);

    if (name == NULL)
        return;
    name += text_starts_with(name, "CAP_") ? strlen("CAP_") : 0;
    if (text_list_has(optional, name))
        compose_note(c, item, "it runs without the capability %s", name);
    if (text_list_has(optional, name) || text_list_has(given, name))
        return;
    compose_refuse(c, item, "it cannot have the capability %.40s: " NO_PRIVILEGES, name);
    compose_offer_skip(c);
}

static void check_network_mode(struct compose *c, const struct entry *mode)
{
    const char *text = entry_clear_text(c, mode);

    if (text == NULL || strcmp(text, "bridge") == 0 || strcmp(text, "default") == 0)
        return;
    if (strcmp(text, "host") == 0)
        compose_refuse(c, mode,
                       "a container cannot take over the Pi's network. If it needs no "
                       "broadcasts, remove this line and list its ports");
    else if (strcmp(text, "none") == 0)
        compose_note(c, mode, "it has a network all the same. networkPolicy limits the whole app");
    else
        compose_refuse(c, mode,
                       "each service has its own address. Remove this line, and use the "
                       "other service's name in place of localhost");
}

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
            compose_offer_skip(c);
        }
    }
    check_shapes(c, service);
    for (const struct entry *item = entry_first(entry_get(service, "cap_add")); item != NULL;
         item = item->next)
        check_capability(c, item);
    check_network_mode(c, entry_get(service, "network_mode"));
}

/* ---- the top ---- */

static void check_network(struct compose *c, const struct entry *network)
{
    const char *driver = entry_clear_text(c, entry_get(network, "driver"));

    if (text_equals(driver, "macvlan") || text_equals(driver, "ipvlan"))
        compose_refuse(c, network,
                       "a container cannot have an address in the home network. Publish "
                       "its ports instead");
    if (entry_is_true(entry_get(network, "internal")))
        compose_note(c, network,
                     "its services reach the internet all the same. networkPolicy "
                     "limits the whole app");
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
    if (entry_first(networks) != NULL)
        compose_pass_over(c, "networks (all services share one)");
}
