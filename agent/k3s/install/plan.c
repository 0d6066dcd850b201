#include "agent/k3s/install/plan.h"

#include <string.h>

#include "proto/base/text.h"

/* ---- roles ---- */

static const struct desired_map *find_labels(const struct desired *desired, const char *name)
{
    static const struct desired_map none = {0};

    for (size_t i = 0; i < desired->node_count; i++)
        if (strcmp(desired->nodes[i].name, name) == 0)
            return &desired->nodes[i].labels;
    return &none;
}

static bool has_labels(const struct desired_map *labels, const struct desired_map *wanted)
{
    for (size_t i = 0; i < wanted->count; i++) {
        const char *value = desired_map_get(labels, wanted->pairs[i].name);
        if (value == NULL || strcmp(value, wanted->pairs[i].value) != 0)
            return false;
    }
    return true;
}

enum k3s_role k3s_role(const struct desired *desired, const char *name)
{
    const struct desired_k3s *k3s;

    if (desired == NULL || desired->k3s_count == 0)
        return K3S_NONE;
    k3s = &desired->k3s[0];
    for (size_t i = 0; k3s->servers[i] != NULL; i++)
        if (strcmp(k3s->servers[i], name) == 0)
            return i == 0 ? K3S_FIRST : K3S_SERVER;
    return has_labels(find_labels(desired, name), &k3s->agents) ? K3S_AGENT : K3S_NONE;
}

bool k3s_has_node(const struct desired *desired, const char *name)
{
    enum k3s_role role = k3s_role(desired, name);
    const char *const *args = role == K3S_FIRST || role == K3S_SERVER ? desired->k3s[0].args : NULL;

    return role != K3S_NONE && !text_list_has(args, "--disable-agent") &&
           !text_list_has(args, "--disable-agent=true");
}

/* Servers upgrade first, because a k3s agent may be older than its server but not newer. */
bool k3s_goes_before(const struct desired *desired, const char *before, const char *name)
{
    enum k3s_role first = k3s_role(desired, before);
    enum k3s_role second = k3s_role(desired, name);
    const char *const *server;

    if (first != second || first != K3S_SERVER)
        return first != K3S_NONE &&
               (first < second || (first == second && strcmp(before, name) < 0));
    for (server = desired->k3s[0].servers; strcmp(*server, before) != 0; server++)
        if (strcmp(*server, name) == 0)
            return false;
    return strcmp(before, name) != 0;
}

const char *k3s_warning_subject(enum k3s_warning warning)
{
    static const char *const subjects[K3S_WARNINGS] = {"k3s-upgrade", "k3s-downgrade",
                                                       "k3s-options", "k3s-certificates"};

    return subjects[warning];
}

/* ---- configuration file ---- */

/* Writes a double-quoted YAML string, with @suffix inside the quotes. */
static void put_quoted(struct text *out, const char *text, size_t len, const char *suffix)
{
    text_put(out, "\"");
    for (size_t i = 0; i < len; i++) {
        unsigned char c = (unsigned char)text[i];
        if (c == '"' || c == '\\')
            text_put(out, "\\%c", c);
        else if (c < ' ')
            text_put(out, "\\x%02x", c);
        else
            text_append(out, &c, 1);
    }
    text_put(out, "%s\"", suffix);
}

static void put_address(struct text *out, const char *key, const struct addr *address)
{
    char ip[ADDR_TEXT];

    addr_format_ip(address, ip);
    text_put(out, "%s: %s\n", key, ip);
}

/* The suffix "+" makes k3s append to the value from other configuration files. */
static void put_vips(struct text *out, const struct k3s_view *view)
{
    if (view->vip_count == 0)
        return;
    text_put(out, "tls-san+: [");
    for (size_t i = 0; i < view->vip_count; i++) {
        char ip[ADDR_TEXT];
        addr_format_ip(&view->vips[i], ip);
        text_put(out, "%s%s", i > 0 ? ", " : "", ip);
    }
    text_put(out, "]\n");
}

/* k3s' "disable" knows only its manifests. These parts have switches of their own. */
static bool has_own_switch(const char *part)
{
    return strcmp(part, "network-policy") == 0 || strcmp(part, "cloud-controller") == 0 ||
           strcmp(part, "helm-controller") == 0;
}

/* servicelb is always disabled, because Covey assigns the addresses of Services. */
static void put_disabled(struct text *out, const char *const *disable)
{
    text_put(out, "disable+: [servicelb");
    for (size_t i = 0; disable != NULL && disable[i] != NULL; i++)
        if (strcmp(disable[i], "servicelb") != 0 && !has_own_switch(disable[i]))
            text_put(out, ", %s", disable[i]);
    text_put(out, "]\n");
    for (size_t i = 0; disable != NULL && disable[i] != NULL; i++)
        if (has_own_switch(disable[i]))
            text_put(out, "disable-%s: true\n", disable[i]);
}

struct arg { /* "--name=value", "--name value", "--name" */
    const char *name, *value;
    size_t name_len;
};

static struct arg read_arg(const char *const *args, size_t i)
{
    struct arg arg = {.name = args[i] + strspn(args[i], "-"), .value = "true"};

    arg.name_len = strcspn(arg.name, "=");
    if (arg.name[arg.name_len] == '=')
        arg.value = arg.name + arg.name_len + 1;
    else if (args[i + 1] != NULL && args[i + 1][0] != '-')
        arg.value = args[i + 1];
    return arg;
}

static bool same_name(const struct arg *a, const struct arg *b)
{
    return a->name_len == b->name_len && strncmp(a->name, b->name, a->name_len) == 0;
}

/* Writes each option once, with a list of all its values. */
static void put_args(struct text *out, const char *const *args)
{
    for (size_t i = 0; args != NULL && args[i] != NULL; i++) {
        struct arg arg = read_arg(args, i);
        bool again = false;
        for (size_t k = 0; k < i; k++) {
            struct arg earlier = read_arg(args, k);
            again = again || (args[k][0] == '-' && same_name(&earlier, &arg));
        }
        if (args[i][0] != '-' || again)
            continue;
        put_quoted(out, arg.name, arg.name_len, "+");
        text_put(out, ": [");
        for (size_t k = i; args[k] != NULL; k++) {
            struct arg other = read_arg(args, k);
            if (args[k][0] != '-' || !same_name(&other, &arg))
                continue;
            text_put(out, "%s", k > i ? ", " : "");
            put_quoted(out, other.value, strlen(other.value), "");
        }
        text_put(out, "]\n");
    }
}

char *k3s_config(const struct k3s_view *view)
{
    const struct desired_k3s *document = view->document;
    const char *interface = document->interface != NULL ? document->interface : view->interface;
    struct text text = {0}, *out = &text;

    text_put(out,
             K3S_CONFIG_HEAD
             ": what K3s/%s says (%s). Your own settings go into other files here.\n",
             document->name, document->file);
    text_put(out, "node-name: %s\n", view->name);
    if (strcmp(interface, view->interface) == 0) /* otherwise k3s uses the interface's address */
        put_address(out, "node-ip", &view->address);
    text_put(out, "flannel-iface: %s\n", interface);
    if (view->role != K3S_FIRST) {
        char ip[ADDR_TEXT];
        addr_format_ip(&view->server, ip);
        text_put(out, "server: https://%s:%d\ntoken: ", ip, K3S_PORT);
        put_quoted(out, view->token, strlen(view->token), "");
        text_put(out, "\n");
    } else if (document->servers[1] != NULL) {
        text_put(out, "cluster-init: true\n");
    }
    /* A changed file restarts k3s. After a restore, resource versions have gone backwards, and a
     * kubelet that does not list again misses changes. */
    if (view->role == K3S_AGENT && view->restored != 0)
        text_put(out, "# The server's datastore was restored at %lld.\n",
                 (long long)view->restored);
    if (view->role != K3S_AGENT) {
        put_vips(out, view);
        put_disabled(out, document->disable);
        put_args(out, document->args);
    }
    return text_take(out);
}
