/* What a service asks of its network. All containers of an app share one, and ask the Pi's name
 * servers. */
#include <string.h>

#include "agent/desired/image/dockerfile.h"
#include "tools/agentctl/generate/compose/inside.h"

static void refuse_isolation(struct compose *c, const struct entry *entry, const char *name)
{
    protections_refuse(
        c, entry, name,
        compose_format(c,
                       "it reaches the internet and the home network (to close both to the "
                       "whole app, run: %s)",
                       compose_suggest(c, "networkPolicy.egress.internet=false "
                                          "networkPolicy.egress.homeNetwork=false")));
}

static void check_mode(struct compose *c, const struct entry *mode)
{
    const char *text = entry_clear_text(c, mode);

    if (text == NULL || strcmp(text, "bridge") == 0 || strcmp(text, "default") == 0)
        return;
    if (strcmp(text, "host") == 0)
        compose_refuse(c, mode,
                       "a container cannot take over the Pi's network. If it needs no "
                       "broadcasts, remove this line and list its ports. The whole home network "
                       "then reaches those");
    else if (strcmp(text, "none") == 0)
        refuse_isolation(c, mode, "the network mode none");
    else if (strchr(text, ':') != NULL)
        skip_refuse_shared_network(c, mode, strchr(text, ':') + 1);
    else
        compose_refuse(c, mode,
                       "Covey has no such network. Without this line, the service reaches the "
                       "internet by the home's address, whatever that network would do");
}

static bool is_switched_off(struct compose *c, const struct entry *flag)
{
    return flag != NULL && !protections_read_flag(c, flag);
}

static void check_network(struct compose *c, const char *name)
{
    const struct entry *network = entry_get(entry_get(c->top, "networks"), name);
    const struct entry *internal = entry_get(network, "internal");
    const struct entry *options = entry_get(network, "driver_opts");
    const struct entry *routes =
        entry_get(options, "com.docker.network.bridge.enable_ip_masquerade");
    const struct entry *connects = entry_get(options, "com.docker.network.bridge.enable_icc");

    if (protections_read_flag(c, internal))
        refuse_isolation(c, internal, "an internal network");
    if (is_switched_off(c, routes))
        refuse_isolation(c, routes, "a network without a way out");
    if (is_switched_off(c, connects))
        protections_refuse(c, connects, "a network that keeps services apart",
                           "the app's other services reach its ports");
}

/* The value may be sealed, and is not needed. */
static bool has_value(const struct entry *entry)
{
    for (const struct entry *item = entry_first(entry); item != NULL; item = item->next)
        if (!text_equals(item->text, "") || item->unset != NULL)
            return true;
    return false;
}

static void check_resolver(struct compose *c, const struct entry *service)
{
    static const struct {
        const char *key, *name;
    } keys[] = {{"dns", "its own name servers"},
                {"dns_search", "its own search domains"},
                {"dns_opt", "its own options for name servers"}};

    for (size_t i = 0; i < sizeof keys / sizeof keys[0]; i++)
        if (has_value(entry_get(service, keys[i].key)))
            protections_refuse(c, entry_get(service, keys[i].key), keys[i].name,
                               "it looks names up as the Pi does, whose name servers see them and "
                               "may filter nothing");
}

void networks_read(struct compose *c)
{
    const struct entry *service = c->current->entry, *mode = entry_get(service, "network_mode");
    const struct entry *network = entry_first(entry_get(service, "networks"));
    const struct entry *of_build = entry_get(entry_get(service, "build"), "network");

    check_mode(c, mode);
    if (network == NULL && mode == NULL)
        check_network(c, "default");
    for (; network != NULL && network->key != NULL; network = network->next)
        check_network(c, network->key);
    if (of_build != NULL && text_equals(of_build->text, "none"))
        refuse_isolation(c, of_build, "a build without a network");
    check_resolver(c, service);
}

/* The number of the line of @text that ends before @rest. */
static int find_line(const char *text, const char *rest)
{
    int line = 1;

    for (; text + 1 < rest; text++)
        line += *text == '\n';
    return line;
}

void networks_read_dockerfile(struct compose *c, const char *path)
{
    const char *text = c->input->read(c->input->context, path);
    struct dockerfile file = dockerfile_open(text != NULL ? text : "");

    while (text != NULL && dockerfile_next(&file)) {
        const char *option = strstr(file.arguments.data, "--network=none");

        if (option != NULL && option < dockerfile_skip_options(file.arguments.data)) {
            const struct entry place = {.file = path, .line = find_line(text, file.rest)};

            protections_refuse(c, &place, "a RUN with --network=none",
                               "that step reaches the internet and the home network");
        }
    }
    c->lacks_memory |= !dockerfile_close(&file);
}

static const char *find_binding(struct compose *c, const char *name)
{
    const struct entry *network = entry_get(entry_get(c->top, "networks"), name);

    return protections_read_text(c, entry_get(entry_get(network, "driver_opts"),
                                              "com.docker.network.bridge.host_binding_ipv4"));
}

const char *networks_find_address(struct compose *c)
{
    const struct entry *network = entry_first(entry_get(c->current->entry, "networks"));
    const char *address = network == NULL ? find_binding(c, "default") : NULL;

    for (; address == NULL && network != NULL && network->key != NULL; network = network->next)
        address = find_binding(c, network->key);
    return address != NULL ? address : "";
}
