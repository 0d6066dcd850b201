/* read_only, capabilities, ulimits and security_opt: how a service restricts its own processes. */
#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "agent/desired/image/restrictions.h"
#include "agent/desired/yaml/formats.h"
#include "tools/agentctl/generate/compose/inside.h"

#define CAPABILITY_TEXT_MAX 41
#define NO_ULIMIT (-1)

static const char *const given_capabilities[] = {
    "CHOWN",   "DAC_OVERRIDE", "FOWNER",     "FSETID",           "KILL", "SETGID", "SETUID",
    "SETPCAP", "SETFCAP",      "SYS_CHROOT", "NET_BIND_SERVICE", NULL};

void sandbox_restrict(struct compose *c, const struct entry *entry, const char *name,
                      const char *field, json_t *value)
{
    const struct tree_node *deployed = tree_get(compare_find_deployed(c, c->current), "container");

    if (protections_take(c, entry, name, tree_get(deployed, field) != NULL))
        (void)json_object_set(compose_object(c->current->spec, "container"), field, value);
    json_decref(value);
}

/* ---- capabilities ---- */

const char *sandbox_name_capability(struct compose *c, const char *text)
{
    char name[CAPABILITY_TEXT_MAX] = "";

    if (text == NULL)
        return NULL;
    text += strspn(text, " ");
    for (size_t i = 0; i < sizeof name - 1 && text[i] != '\0' && text[i] != ' '; i++)
        name[i] = (char)toupper((unsigned char)text[i]);
    return compose_format(c, "%s", name + (text_starts_with(name, "CAP_") ? strlen("CAP_") : 0));
}

/* Its bit among the given capabilities, or 0. */
static unsigned find_given(const char *name)
{
    for (unsigned i = 0; given_capabilities[i] != NULL; i++)
        if (strcmp(given_capabilities[i], name) == 0)
            return 1U << i;
    return 0;
}

static unsigned read_added(struct compose *c, const struct entry *item)
{
    const char *name = sandbox_name_capability(c, entry_clear_text(c, item));
    bool is_all = text_equals(name, "ALL");

    if (name == NULL || strcmp(name, "NET_ADMIN") == 0 || strcmp(name, "NET_RAW") == 0)
        return 0; /* grants.c reads those two */
    if (find_given(name) != 0)
        return find_given(name);
    if (strcmp(name, "SYS_MODULE") == 0 && grants_find_vpn(c, c->current) != NULL)
        compose_pass_over(c, "SYS_MODULE (the kernel loads a tunnel's modules itself)");
    else if (!is_all && !schema_accepts(&format_capability, name))
        compose_refuse(c, item, "there is no capability %s", name);
    else if (!without_ask(c, item, name,
                          compose_format(
                              c, "it cannot have the capability %s: " COMPOSE_NO_PRIVILEGES, name),
                          without_describe_capability(name)))
        skip_offer(c, true);
    return is_all ? ~0U : 0;
}

static unsigned read_dropped(struct compose *c, const struct entry *item)
{
    const char *name = sandbox_name_capability(c, protections_read_text(c, item));

    if (name == NULL || strcmp(name, "ALL") == 0)
        return ~0U;
    if (name[0] != '\0' && !schema_accepts(&format_capability, name))
        protections_refuse(c, item, "the cap_drop of a name that is no capability",
                           "it keeps the one that was meant");
    return find_given(name);
}

/* As with Docker, cap_add wins. */
static void read_capabilities(struct compose *c, const struct entry *service)
{
    const struct entry *drop = entry_get(service, "cap_drop"), *item;
    json_t *names = json_array();
    unsigned dropped = 0;

    for (item = entry_first(drop); item != NULL; item = item->next)
        dropped |= read_dropped(c, item);
    for (item = entry_first(entry_get(service, "cap_add")); item != NULL; item = item->next)
        dropped &= ~read_added(c, item);
    for (unsigned i = 0; given_capabilities[i] != NULL; i++)
        if ((dropped >> i & 1) != 0)
            c->lacks_memory |=
                json_array_append_new(names, json_string(given_capabilities[i])) != 0;
    if (json_array_size(names) > 0)
        sandbox_restrict(c, drop, "its cap_drop", "dropCapabilities", json_incref(names));
    json_decref(names);
}

/* ---- ulimits ---- */

static long long read_ulimit_number(struct compose *c, const struct entry *entry)
{
    const char *text = protections_read_text(c, entry);
    char *end = NULL;
    long long number = text != NULL ? strtoll(text, &end, 10) : NO_ULIMIT;

    return text != NULL && end != text && *end == '\0' && number >= 0 ? number : NO_ULIMIT;
}

/* Without a hard limit, the program could lift the soft one. */
static void read_ulimit(struct compose *c, const struct entry *entry, json_t *list)
{
    bool has_both = entry->kind == TREE_MAP;
    long long hard = read_ulimit_number(c, has_both ? entry_get(entry, "hard") : entry);
    long long soft = has_both ? read_ulimit_number(c, entry_get(entry, "soft")) : hard;
    const char *text = compose_format(c, "%s=%lld:%lld", entry->key,
                                      soft != NO_ULIMIT && soft < hard ? soft : hard, hard);

    if (format_ulimit.check(text))
        c->lacks_memory |= json_array_append_new(list, json_string(text)) != 0;
    else
        compose_pass_over(c, compose_format(c, "ulimits.%.20s", entry->key));
}

/* process.c reads nofile. */
static void read_ulimits(struct compose *c, const struct entry *ulimits)
{
    json_t *list = json_array();

    for (const struct entry *limit = entry_first(ulimits); limit != NULL && limit->key != NULL;
         limit = limit->next)
        if (strcmp(limit->key, "nofile") != 0)
            read_ulimit(c, limit, list);
    if (json_array_size(list) > 0)
        sandbox_restrict(c, ulimits, "its ulimits", "ulimits", json_incref(list));
    json_decref(list);
}

/* ---- security_opt ---- */

/* "NAME", "NAME:VALUE" or "NAME=VALUE"; a space after the colon makes a map of it. */
static const char *read_option(struct compose *c, const struct entry *item)
{
    const struct entry *pair = item->kind == TREE_MAP && item->first != NULL ? item->first : item;
    const char *text = protections_read_text(c, pair);
    size_t length;

    if (text == NULL)
        return "";
    if (pair->key != NULL)
        return compose_format(c, "%s=%s", pair->key, text);
    length = strcspn(text, ":=");
    return compose_format(c, "%.*s=%s", (int)length, text, text + length + (text[length] != '\0'));
}

static void check_security_option(struct compose *c, const struct entry *item)
{
    /* These ask for Docker's default, or switch off what no container has here. */
    static const char *const idle[] = {
        "seccomp=builtin",        "apparmor=unconfined",    "apparmor=docker-default",
        "label=disable",          "label=type:spc_t",       "label=type:container_runtime_t",
        "systempaths=unconfined", "writable-cgroups=false", NULL};
    static const char *const looser[] = {"seccomp=unconfined", "writable-cgroups=true",
                                         "no-new-privileges=false", NULL};
    const char *option = read_option(c, item);

    if (text_list_has(looser, option))
        (void)without_ask(c, item, "security_opt",
                          "a file cannot loosen the sandbox of a container",
                          "the sandbox of every container holds, and what that forbids fails");
    else if (text_starts_with(option, "no-new-privileges=")) /* no container gains any */
        return;
    else if (text_list_has(idle, option))
        compose_pass_over(c, compose_format(c, "security_opt %s", option));
    else
        protections_refuse(c, item,
                           text_starts_with(option, "seccomp=")
                               ? "its own seccomp profile"
                               : "its own security profile or label",
                           "it may do what that forbids, within the sandbox of every container");
}

void sandbox_read(struct compose *c)
{
    const struct entry *service = c->current->entry, *read_only = entry_get(service, "read_only");

    if (protections_read_flag(c, read_only))
        sandbox_restrict(c, read_only, "a read-only root", "readOnlyRoot", json_true());
    read_capabilities(c, service);
    read_ulimits(c, entry_get(service, "ulimits"));
    for (const struct entry *item = entry_first(entry_get(service, "security_opt")); item != NULL;
         item = item->next)
        check_security_option(c, item);
}
