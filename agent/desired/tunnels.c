#include "agent/desired/tunnels.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "agent/desired/certificates.h"
#include "agent/desired/mentions.h"
#include "agent/desired/policy/home.h"
#include "agent/desired/policy/policy.h"

#define HOST_MAX 253

bool tunnel_is_known(const struct desired_workload *w)
{
    static const char *const programs[] = {"cloudflared", "ngrok", "frpc", "zrok", "rathole"};

    if (policy_egress(w)->tunnel)
        return true;
    for (size_t i = 0; i < sizeof programs / sizeof programs[0]; i++)
        for (size_t k = 0; w->command[k] != NULL; k++)
            if (mentions_in_text(w->command[k], programs[i]))
                return true;
    return text_equals(w->startup.path, DESIRED_TUNNEL_PATH) || mentions(w, "cloudflared tunnel") ||
           mentions(w, "tailscale funnel") || mentions(w, "127.0.0.1" TUNNEL_PROXY_PORT) ||
           mentions(w, "localhost" TUNNEL_PROXY_PORT);
}

static bool has_route(const struct desired *desired, const char *host)
{
    for (size_t i = 0; i < desired->route_count; i++)
        if (desired_route_has_host(&desired->routes[i], host))
            return true;
    return false;
}

/* Adds @word if it may be a host of the cluster, and returns whether it surely is one. A private
 * name counts without a Route, so that the removal of its app opens no other. */
static bool add_host(const struct desired *desired, const char *word, struct text *hosts)
{
    bool is_host = desired_is_private_host(word) || has_route(desired, word);
    bool may_be_ingress = desired->k3s_count > 0 && strchr(word, '.') != NULL;

    if (is_host || may_be_ingress)
        text_put(hosts, "%s\n", word);
    return is_host;
}

static bool add_hosts_of_text(const struct desired *desired, const char *text, struct text *hosts)
{
    char word[HOST_MAX + 1];
    bool has_host = false;

    while (*text != '\0') {
        size_t length = text_starts_with(text, "*.") ? 1 : 0;

        while (mentions_is_name_byte(text[length]))
            length++;
        if (length > 0 && length <= HOST_MAX) {
            for (size_t i = 0; i < length; i++)
                word[i] = (char)tolower((unsigned char)text[i]);
            word[length] = '\0';
            has_host |= add_host(desired, word, hosts);
        }
        text += length > 0 ? length : 1;
    }
    return has_host;
}

static void add_tunnel(const struct desired *desired, const struct desired_workload *w,
                       struct tunnels *tunnels)
{
    bool has_host = false;
    const char *text;

    for (size_t i = 0; (text = mentions_text_at(w, i)) != NULL; i++)
        has_host |= add_hosts_of_text(desired, text, &tunnels->hosts);
    tunnels->lead_to_public |= !has_host;
}

struct tunnels tunnels_list(const struct desired *desired, const struct desired_workload *w)
{
    struct tunnels tunnels = {0};
    bool has_tunnel = false;

    text_put(&tunnels.hosts, "\n");
    for (size_t i = 0; i < desired->workload_count; i++) {
        const struct desired_workload *one = &desired->workloads[i];
        /* Whoever may only push an app can write "cloudflared" into its Procfile. */
        bool is_owners = one->links != NULL && one->links->is_tunnel;
        bool counts = w != NULL ? one == w : is_owners && one->replicas > 0 && tunnel_is_known(one);

        if (counts)
            add_tunnel(desired, one, &tunnels);
        has_tunnel |= counts;
    }
    tunnels.lead_to_public |= !has_tunnel;
    return tunnels;
}

bool tunnels_lead_to(const struct tunnels *tunnels, const char *host)
{
    const char *lines = tunnels->hosts.data != NULL ? tunnels->hosts.data : "";
    const char *parent = host + strcspn(host, ".");
    char exact[HOST_MAX + sizeof "\n\n"], wildcard[HOST_MAX + sizeof "\n*\n"];

    /* For a wildcard, this is the end of any host below it. */
    snprintf(exact, sizeof exact, "%s%s\n", host[0] == '*' ? "" : "\n",
             host[0] == '*' ? parent : host);
    snprintf(wildcard, sizeof wildcard, "\n*%s\n", parent);
    return strstr(lines, exact) != NULL || strstr(lines, wildcard) != NULL ||
           (tunnels->lead_to_public && home_is_public_name(host));
}
