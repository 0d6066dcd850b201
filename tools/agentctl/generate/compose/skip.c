/* The setting source.skip leaves services out. One of them may protect the others: a VPN, or a
 * proxy that asks for a login. */
#include <string.h>

#include "tools/agentctl/generate/compose/inside.h"

#define BY_HOME_ADDRESS "would leave by the home's address"

static const struct entry *list_services(const struct compose *c)
{
    return entry_first(entry_get(c->top, "services"));
}

/* ---- what a service is for ---- */

static bool contains_any(const char *text, const char *const *words)
{
    for (; text != NULL && *words != NULL; words++)
        if (strcasestr(text, *words) != NULL)
            return true;
    return false;
}

static const char *read_raw(const struct entry *map, const char *key)
{
    return entry_get(map, key) != NULL ? entry_get(map, key)->text : NULL;
}

static bool is_called(const struct entry *service, const char *const *words)
{
    return contains_any(service->key, words) || contains_any(read_raw(service, "image"), words);
}

/* Whether a key or a value in the list or map @parent has one of the @words. */
static bool mentions(const struct entry *parent, const char *const *words)
{
    for (const struct entry *item = entry_first(parent); item != NULL; item = item->next)
        if (contains_any(item->key, words) || contains_any(item->text, words))
            return true;
    return false;
}

bool skip_is_vpn(const struct entry *service)
{
    static const char *const names[] = {"gluetun",   "vpn",      "wireguard",  "tailscale",
                                        "wg-easy",   "nordlynx", "protonwire", "wireproxy",
                                        "tun2socks", "zerotier", "netbird",    NULL};
    static const char *const devices[] = {GRANT_TUN_DEVICE, NULL};

    return is_called(service, names) || mentions(entry_get(service, "devices"), devices);
}

/* A VPN of an unknown name needs this too, and so does a firewall. */
static bool manages_network(const struct entry *service)
{
    static const char *const capabilities[] = {"NET_ADMIN", NULL};

    return mentions(entry_get(service, "cap_add"), capabilities);
}

static bool is_filter(const struct entry *service)
{
    static const char *const names[] = {"fail2ban", "crowdsec",  "modsecurity",
                                        "firewall", "bunkerweb", NULL};

    return is_called(service, names);
}

static bool is_named(const struct entry *service, const char *name)
{
    return text_equals(service->key, name) ||
           text_equals(read_raw(service, "container_name"), name);
}

/* A service that runs and has the network of @service, or NULL. */
static const struct service *find_network_user(const struct compose *c, const struct entry *service)
{
    for (const struct service *s = c->services; s < c->services + c->service_count; s++) {
        const char *mode = read_raw(s->entry, "network_mode");

        if (mode != NULL && strchr(mode, ':') != NULL && is_named(service, strchr(mode, ':') + 1))
            return s;
    }
    return NULL;
}

static bool is_gate(const struct entry *service)
{
    static const char *const names[] = {"authelia", "authentik", "oauth",    "forward-auth",
                                        "tinyauth", "vouch",     "pomerium", NULL};

    return is_called(service, names);
}

static bool is_proxy(const struct entry *service)
{
    static const char *const names[] = {"traefik", "caddy", "nginx", "proxy", "swag", NULL};
    static const char *const of_socket[] = {"socket", NULL};

    return is_called(service, names) && !is_called(service, of_socket);
}

/* As far as the Compose file shows it. A proxy's own files can ask for one too. */
static bool asks_for_login(const struct compose *c)
{
    static const char *const words[] = {"basicauth",    "basic_auth",  "digestauth",  "forwardauth",
                                        "forward_auth", "ipallowlist", "ipwhitelist", "htpasswd",
                                        ".middlewares", NULL};

    for (const struct entry *service = list_services(c); service != NULL; service = service->next)
        if (is_gate(service) || mentions(entry_get(service, "labels"), words) ||
            mentions(entry_get(service, "volumes"), words))
            return true;
    return false;
}

/* What the app loses without @service, or NULL. */
static const char *describe_loss(struct compose *c, const struct entry *service)
{
    if (skip_is_vpn(service))
        return "traffic that went through its VPN " BY_HOME_ADDRESS;
    if (is_filter(service))
        return "the requests that it blocks reach the app";
    if (!is_gate(service) && !is_proxy(service))
        return manages_network(service) ? "any VPN or firewall that it runs is gone, and traffic "
                                          "that went through it " BY_HOME_ADDRESS
                                        : NULL;
    return compose_format(c,
                          "%s is gone, and the whole home network reaches the pages behind it. To "
                          "ask for a password, run: ssh covey@%s password %s set USER",
                          asks_for_login(c) ? "the login or the list of addresses that it checks"
                                            : "any login or list of addresses that it checks",
                          c->input->host, c->input->app);
}

bool skip_may_carry_traffic(const struct compose *c, const struct service *s)
{
    return skip_is_vpn(s->entry) || find_network_user(c, s->entry) != NULL;
}

/* ---- the offer ---- */

/* What the app builds is hardly something that it can do without. */
void skip_offer(struct compose *c, bool can_be_granted)
{
    const struct entry *service = c->current->entry;
    bool is_essential =
        entry_get(service, "build") != NULL || skip_may_carry_traffic(c, c->current);

    if (!can_be_granted && skip_is_vpn(service))
        compose_refuse(c, service,
                       "this VPN cannot run here. Without it, traffic that is to go through "
                       "it " BY_HOME_ADDRESS
                       ", unprotected. Run it and its users on another machine");
    else if (!can_be_granted && manages_network(service))
        compose_refuse(c, service,
                       "a VPN or a firewall in it cannot work here. If it has one, its "
                       "traffic " BY_HOME_ADDRESS ", unprotected");
    if (!is_essential && !compose_list_has(c->to_skip.data, c->current->name))
        text_put(&c->to_skip, "%s%s", c->to_skip.size > 0 ? "," : "", c->current->name);
}

void skip_put_offer(struct compose *c, struct text *lines)
{
    const char *skipped = compose_read_setting(c->input, "skip");
    const struct service *s, *end = c->services + c->service_count;
    size_t count = 0;

    for (s = c->services; s < end; s++)
        count += compose_list_has(c->to_skip.data, s->name);
    if (count == 0 || count == c->service_count)
        return;
    text_put(
        lines, "To leave out a service that the app can do without, run: %s\n",
        compose_suggest(c, compose_format(c, "source.skip=%s%s%s", skipped != NULL ? skipped : "",
                                          skipped != NULL ? "," : "", c->to_skip.data)));
    for (s = c->services; s < end; s++)
        if (compose_list_has(c->to_skip.data, s->name) && describe_loss(c, s->entry) != NULL)
            text_put(lines, "Without %s, %s\n", s->name, describe_loss(c, s->entry));
}

/* ---- the setting ---- */

static void check_skipped(struct compose *c, const struct entry *service)
{
    const struct service *user = find_network_user(c, service);
    const char *loss = describe_loss(c, service);
    bool is_protection =
        skip_is_vpn(service) || is_filter(service) || manages_network(service) || asks_for_login(c);
    bool is_by_earlier_advice = c->input->occasion == COMPOSE_COMMAND &&
                                c->input->previous != NULL && c->input->previous[0] != '\0' &&
                                !allowance_is_recorded(c->input->previous);

    if (skip_is_vpn(service) && is_by_earlier_advice)
        compose_note_opening(c, service,
                             "source.skip leaves out this VPN, so traffic leaves by "
                             "the home's address");
    c->has_lost_login |= (is_gate(service) || is_proxy(service)) && asks_for_login(c);
    if (user != NULL)
        compose_refuse(c, service,
                       "source.skip cannot leave it out, because %s uses its network, and that "
                       "service's traffic " BY_HOME_ADDRESS ". Leave out both, or neither",
                       user->name);
    else if (loss != NULL && is_protection)
        compose_warn(c, "source.skip leaves out %.60s. Without it, %s", service->key, loss);
}

void skip_check(struct compose *c)
{
    const char *list = compose_read_setting(c->input, "skip");

    for (size_t length; list != NULL && *list != '\0';
         list += length + strspn(list + length, ", ")) {
        const char *name = compose_format(c, "%.*s", (int)(length = strcspn(list, ", ")), list);
        const struct entry *service = entry_get(entry_get(c->top, "services"), name);

        if (service == NULL)
            compose_warn(c, "the setting source.skip names %.60s, which is no service", name);
        else
            check_skipped(c, service);
    }
}

const struct service *skip_find_running(const struct compose *c, const char *name)
{
    for (const struct service *s = c->services; s < c->services + c->service_count; s++)
        if (is_named(s->entry, name))
            return s;
    return NULL;
}

bool skip_check_shared_network(struct compose *c, const struct entry *mode, const char *name)
{
    const struct service *running = skip_find_running(c, name);

    if (running != NULL && skip_is_vpn(running->entry) && grants_find_vpn(c, running) == NULL)
        compose_refuse(c, mode,
                       "%.60s can make no tunnel without \"cap_add: [NET_ADMIN]\", so this "
                       "service's traffic " BY_HOME_ADDRESS ", unprotected. Add that line there",
                       name);
    else if (running == NULL)
        compose_refuse(c, mode,
                       "no service %.60s runs in this app. If that is a VPN or a filter, this "
                       "service's traffic " BY_HOME_ADDRESS " without it, unprotected",
                       name);
    else if (networks_has_host(running))
        compose_refuse(c, mode, "%.60s has the Pi's network. Write network_mode: host here too",
                       name);
    else if (networks_find_owner(c, running) != NULL)
        compose_refuse(c, mode, "%.60s has no network of its own. Name the service that has it",
                       name);
    else
        return true;
    return false;
}
