/* What Route, K3s and SealedSecret say. */
#include <ctype.h>
#include <string.h>

#include "agent/desired/certificates.h"
#include "agent/desired/kinds.h"
#include "agent/desired/yaml/formats.h"
#include "proto/base/text.h"

/* Route */

static const struct schema_field service_fields[] = {
    {.name = "name",
     .type = SCHEMA_TEXT,
     .required = true,
     .format = &format_name,
     .offset = offsetof(struct kind_service, name),
     .help = "the workload that receives the requests"},
    {.name = "port",
     .type = SCHEMA_TEXT,
     .format = &format_probe_port,
     .offset = offsetof(struct kind_service, port),
     .help = "name or number of the workload's port; default: its only port"},
    {.name = NULL},
};

static const struct schema_table service_table = {
    .size = sizeof(struct kind_service),
    .fields = service_fields,
};

static bool is_header_name(const char *text)
{
    size_t len = strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-");

    return isalpha((unsigned char)text[0]) && len <= 63 && text[len] == '\0';
}

static const struct schema_format format_header_name = {
    .expected = "the name of an HTTP header, such as X-Auth-Request-Email",
    .pattern = "^[A-Za-z][A-Za-z0-9-]{0,62}$",
    .check = is_header_name,
};

static const struct schema_field forward_fields[] = {
    {.name = "service",
     .type = SCHEMA_OBJECT,
     .required = true,
     .table = &service_table,
     .offset = offsetof(struct kind_forward, service),
     .help = "the workload that is asked; it answers 2xx to let a request pass"},
    {.name = "path",
     .type = SCHEMA_TEXT,
     .format = &format_url_path,
     .offset = offsetof(struct kind_forward, path),
     .help = "the path at which it is asked; default: /"},
    {.name = "userHeader",
     .type = SCHEMA_TEXT,
     .format = &format_header_name,
     .offset = offsetof(struct kind_forward, user_header),
     .help = "the header of its answer that names the user; default: X-Auth-Request-User"},
    {.name = "headers",
     .type = SCHEMA_TEXTS,
     .high = DESIRED_FORWARD_HEADERS_MAX,
     .format = &format_header_name,
     .offset = offsetof(struct kind_forward, headers),
     .help = "headers of its answer that the program gets, and that clients cannot send"},
    {.name = NULL},
};

static const struct schema_table forward_table = {
    .size = sizeof(struct kind_forward),
    .fields = forward_fields,
};

static const struct schema_field auth_fields[] = {
    {.name = "secret",
     .type = SCHEMA_TEXT,
     .format = &format_name,
     .offset = offsetof(struct kind_auth, secret),
     .optional_since = SCHEMA_0_4,
     .help = "the SealedSecret that holds the users and password hashes"},
    {.name = "key",
     .type = SCHEMA_TEXT,
     .format = &format_secret_key,
     .same_as = DESIRED_USERS_KEY,
     .offset = offsetof(struct kind_auth, key),
     .help = "key of the value that holds lines from htpasswd -B; default: htpasswd"},
    {.name = "forward",
     .type = SCHEMA_OBJECT,
     .table = &forward_table,
     .offset = offsetof(struct kind_auth, forward),
     .since = SCHEMA_0_4,
     .help = "instead of secret: ask another workload, such as oauth2-proxy, about each request"},
    {.name = "exemptPaths",
     .type = SCHEMA_TEXTS,
     .high = DESIRED_EXEMPT_MAX,
     .format = &format_url_path,
     .offset = offsetof(struct kind_auth, exempt),
     .since = SCHEMA_0_2,
     .help = "path prefixes that need no password; the program's own bearer tokens pass there"},
    {.name = "exemptPreflight",
     .type = SCHEMA_BOOLEAN,
     .offset = offsetof(struct kind_auth, exempt_preflight),
     .since = SCHEMA_0_3,
     .help = "let CORS preflight requests through without a password"},
    {.name = NULL},
};

static const struct schema_table auth_table = {
    .size = sizeof(struct kind_auth),
    .fields = auth_fields,
};

static const char *const issuers[] = {"cluster", "acme", NULL};

static const struct schema_field tls_fields[] = {
    {.name = "issuer",
     .type = SCHEMA_CHOICE,
     .choices = issuers,
     .low = DESIRED_ISSUER_CLUSTER,
     .offset = offsetof(struct kind_tls, issuer),
     .since = SCHEMA_0_3,
     .help = "the cluster CA, for private names, or the ACME server of cluster.yaml"},
    {.name = "secret",
     .type = SCHEMA_TEXT,
     .format = &format_name,
     .offset = offsetof(struct kind_tls, secret),
     .optional_since = SCHEMA_0_3,
     .help = "instead, a SealedSecret with your own tls.crt (the chain) and tls.key"},
    {.name = NULL},
};

static const struct schema_table tls_table = {
    .size = sizeof(struct kind_tls),
    .fields = tls_fields,
};

static unsigned host_since(const char *host)
{
    return host[0] == '*' ? SCHEMA_0_2 : 0;
}

static const struct schema_field route_fields[] = {
    {.name = "hosts",
     .type = SCHEMA_TEXTS,
     .required = true,
     .low = 1,
     .high = DESIRED_HOSTS_MAX,
     .format = &format_host,
     .offset = offsetof(struct kind_route, hosts),
     .value_since = host_since,
     .help = "host names to serve, such as grafana.local or the wildcard *.apps.lan"},
    {.name = "path",
     .type = SCHEMA_TEXT,
     .format = &format_url_path,
     .same_as = "/",
     .offset = offsetof(struct kind_route, path),
     .help = "path prefix; the longest match wins; default: /"},
    {.name = "stripPrefix",
     .type = SCHEMA_BOOLEAN,
     .offset = offsetof(struct kind_route, strip_prefix),
     .since = SCHEMA_0_2,
     .help = "remove the Route's path from each request, and pass it in X-Forwarded-Prefix"},
    {.name = "service",
     .type = SCHEMA_OBJECT,
     .required = true,
     .table = &service_table,
     .offset = offsetof(struct kind_route, service),
     .help = "the workload whose ready replicas receive the requests"},
    {.name = "virtualIP",
     .type = SCHEMA_TEXT,
     .format = &format_name,
     .offset = offsetof(struct kind_route, vip),
     .help = "name of the VirtualIP to listen on; default: all of them"},
    {.name = "auth",
     .type = SCHEMA_OBJECT,
     .table = &auth_table,
     .offset = offsetof(struct kind_route, auth),
     .since = SCHEMA_0_1,
     .help =
         "require a password or a sign-in; the program gets the user name in the X-User header"},
    {.name = "allow",
     .type = SCHEMA_TEXTS,
     .high = DESIRED_ALLOW_MAX,
     .format = &format_network,
     .unordered = true,
     .offset = offsetof(struct kind_route, allow),
     .since = SCHEMA_0_1,
     .help = "allow only these clients; default: the home network for a private name, and all for "
             "a public one"},
    {.name = "accessFrom",
     .type = SCHEMA_TEXT,
     .format = &format_name,
     .offset = offsetof(struct kind_route, access_from),
     .since = SCHEMA_0_8,
     .help = "another Route, whose auth and allow hold here too"},
    {.name = "exemptPorts",
     .type = SCHEMA_TEXTS,
     .high = DESIRED_EXEMPT_MAX,
     .format = &format_port_number,
     .unordered = true,
     .offset = offsetof(struct kind_route, exempt_ports),
     .since = SCHEMA_0_8,
     .help =
         "in the Route with its app's name: the app's ports that stay open without the password"},
    {.name = "hideHomeClients",
     .type = SCHEMA_BOOLEAN,
     .offset = offsetof(struct kind_route, hides_home_clients),
     .since = SCHEMA_0_8,
     .help = "send no X-Forwarded-For for a client at home"},
    {.name = "requestsPerSecond",
     .type = SCHEMA_INTEGER,
     .high = DESIRED_RATE_MAX,
     .offset = offsetof(struct kind_route, rate),
     .since = SCHEMA_0_1,
     .help = "rate limit per client; 0: none, except through a tunnel"},
    {.name = "tls",
     .type = SCHEMA_OBJECT,
     .table = &tls_table,
     .offset = offsetof(struct kind_route, tls),
     .since = SCHEMA_0_1,
     .help = "serve HTTPS on port 443, and redirect HTTP to it"},
    {.name = NULL},
};

const struct schema_table kind_route_table = {
    .size = sizeof(struct kind_route),
    .fields = route_fields,
};

/* spec.certificates of Cluster */

#define WORD "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"

/* lego makes it the name of a folder. */
static bool is_email(const char *text)
{
    size_t user = strspn(text, WORD "+");

    return user > 0 && user <= 64 && text[user] == '@' && text[user + 1] != '*' &&
           strlen(text) < 200 && format_host.check(text + user + 1);
}

static bool is_acme_server(const char *text)
{
    size_t scheme = strlen("https://");

    return strncmp(text, "https://", scheme) == 0 && isalnum((unsigned char)text[scheme]) &&
           text[strspn(text, WORD ":/~%")] == '\0' && strlen(text) < 200;
}

static bool is_resolver(const char *text)
{
    struct addr address;

    return addr_parse(text, 53, &address, NULL) == ERR_NONE;
}

static bool is_pem(const char *text)
{
    return strstr(text, "-----BEGIN CERTIFICATE-----") != NULL;
}

static const struct schema_format format_email = {
    .expected = "a mail address, such as ann@example.com",
    .pattern = "^[A-Za-z0-9._+-]+@[a-z0-9.-]+$",
    .check = is_email,
};
static const struct schema_format format_acme_server = {
    .expected = "the https:// URL of an ACME directory",
    .pattern = "^https://[A-Za-z0-9._:/~%-]+$",
    .check = is_acme_server,
};
static const struct schema_format format_resolver = {
    .expected = "an IP address with an optional port, such as 1.1.1.1:53",
    .pattern = "^[0-9A-Fa-f.:\\[\\]]+$",
    .check = is_resolver,
};
static const struct schema_format format_pem = {
    .expected = "a certificate in PEM format",
    .pattern = "-----BEGIN CERTIFICATE-----",
    .check = is_pem,
};

static const struct schema_field dns_fields[] = {
    {.name = "provider",
     .type = SCHEMA_TEXT,
     .required = true,
     .format = &format_name,
     .offset = offsetof(struct desired_acme_dns, provider),
     .help = "lego's code of your DNS provider, such as duckdns; lego dnshelp lists them"},
    {.name = "secret",
     .type = SCHEMA_TEXT,
     .format = &format_name,
     .offset = offsetof(struct desired_acme_dns, secret),
     .help = "a SealedSecret whose values are the provider's variables, such as DUCKDNS_TOKEN"},
    {.name = "resolvers",
     .type = SCHEMA_TEXTS,
     .high = 4,
     .format = &format_resolver,
     .offset = offsetof(struct desired_acme_dns, resolvers),
     .help = "DNS servers that lego asks; default: those of the node"},
    {.name = "skipPropagationCheck",
     .type = SCHEMA_BOOLEAN,
     .offset = offsetof(struct desired_acme_dns, skip_propagation_check),
     .help = "do not wait until all name servers have the challenge"},
    {.name = NULL},
};

static const struct schema_table dns_table = {
    .size = sizeof(struct desired_acme_dns),
    .fields = dns_fields,
};

static const struct schema_field acme_fields[] = {
    {.name = "email",
     .type = SCHEMA_TEXT,
     .required = true,
     .format = &format_email,
     .offset = offsetof(struct desired_acme, email),
     .help = "your mail address for the account; with it you accept the CA's terms of service"},
    {.name = "server",
     .type = SCHEMA_TEXT,
     .format = &format_acme_server,
     .offset = offsetof(struct desired_acme, server),
     .help = "URL of the ACME directory; default: that of Let's Encrypt"},
    {.name = "serverCA",
     .type = SCHEMA_TEXT,
     .format = &format_pem,
     .offset = offsetof(struct desired_acme, server_ca),
     .help = "the CA of a private ACME server's HTTPS"},
    {.name = "dns",
     .type = SCHEMA_OBJECT,
     .table = &dns_table,
     .offset = offsetof(struct desired_acme, dns),
     .help = "prove the domain by DNS-01; default: by HTTP-01, on port 80 of the virtual IPs"},
    {.name = NULL},
};

static const struct schema_table acme_table = {
    .size = sizeof(struct desired_acme),
    .fields = acme_fields,
};

static const struct schema_field certificates_fields[] = {
    {.name = "acme",
     .type = SCHEMA_OBJECT,
     .table = &acme_table,
     .offset = offsetof(struct desired_certificates, acme),
     .help = "the account and challenge for Routes with issuer: acme"},
    {.name = "lifetimeSeconds",
     .type = SCHEMA_INTEGER,
     .low = 10,
     .high = 2 * DESIRED_LIFETIME_S,
     .normal = DESIRED_LIFETIME_S,
     .offset = offsetof(struct desired_certificates, lifetime_s),
     .help = "how long certificates of the cluster CA are valid"},
    {.name = "generation",
     .type = SCHEMA_INTEGER,
     .low = 1,
     .high = 1000000,
     .normal = 1,
     .offset = offsetof(struct desired_certificates, generation),
     .help = "raise it after a theft, to replace the cluster CA, the ACME account and all their "
             "certificates"},
    {.name = NULL},
};

const struct schema_table kind_certificates_table = {
    .size = sizeof(struct desired_certificates),
    .fields = certificates_fields,
    .implied = true,
};

/* K3s */

static const char *const parts[] = {"traefik",          "servicelb",       "metrics-server",
                                    "local-storage",    "coredns",         "network-policy",
                                    "cloud-controller", "helm-controller", NULL};

static bool is_part(const char *text)
{
    return text_list_has(parts, text);
}

static const struct schema_format format_part = {
    .expected = "a k3s component, such as traefik or servicelb",
    .pattern = "^(traefik|servicelb|metrics-server|local-storage|coredns|network-policy|"
               "cloud-controller|helm-controller)$",
    .check = is_part,
};

static const struct schema_field k3s_fields[] = {
    {.name = "servers",
     .type = SCHEMA_TEXTS,
     .required = true,
     .low = 1,
     .high = 7,
     .format = &format_name,
     .offset = offsetof(struct kind_k3s, servers),
     .help = "nodes that run the k3s server"},
    {.name = "agents",
     .type = SCHEMA_MAP,
     .high = DESIRED_LABELS_MAX,
     .keys = &format_label_key,
     .format = &format_label_value,
     .offset = offsetof(struct kind_k3s, agents),
     .help = "labels of the nodes that run the k3s agent; default: all other nodes"},
    {.name = "version",
     .type = SCHEMA_TEXT,
     .format = &format_not_empty,
     .offset = offsetof(struct kind_k3s, version),
     .help = "k3s version to install, such as v1.36.4+k3s1; default: the installed version"},
    {.name = "interface",
     .type = SCHEMA_TEXT,
     .format = &format_port_name,
     .offset = offsetof(struct kind_k3s, interface),
     .help = "network interface for pod traffic; default: the node's cluster interface"},
    {.name = "disable",
     .type = SCHEMA_TEXTS,
     .high = 16,
     .format = &format_part,
     .offset = offsetof(struct kind_k3s, disable),
     .help = "k3s components to disable, such as traefik"},
    {.name = "args",
     .type = SCHEMA_TEXTS,
     .high = DESIRED_ARGS_MAX,
     .offset = offsetof(struct kind_k3s, args),
     .help = "additional arguments of the k3s server"},
    {.name = "ingressPort",
     .type = SCHEMA_INTEGER,
     .high = UINT16_MAX,
     .offset = offsetof(struct kind_k3s, ingress),
     .since = SCHEMA_0_1,
     .help = "port of the ingress on the k3s servers, which gets host names that match no Route; "
             "default: 80 unless traefik is disabled"},
    {.name = NULL},
};

const struct schema_table kind_k3s_table = {
    .size = sizeof(struct kind_k3s),
    .fields = k3s_fields,
};

/* SealedSecret */

static const struct schema_field recipient_fields[] = {
    {.name = "node",
     .type = SCHEMA_TEXT,
     .required = true,
     .format = &format_name,
     .offset = offsetof(struct desired_recipient, node),
     .help = "name of the node"},
    {.name = "key",
     .type = SCHEMA_TEXT,
     .required = true,
     .format = &format_base64,
     .no_diff = true,
     .offset = offsetof(struct desired_recipient, key),
     .help = "the data key, encrypted for that node"},
    {.name = NULL},
};

static const struct schema_table recipient_table = {
    .size = sizeof(struct desired_recipient),
    .fields = recipient_fields,
};

static const char *const scope_choices[] = {"Cluster", "Recipients", NULL}; /* secret_scope */

static const struct schema_field secret_fields[] = {
    {.name = "recipients",
     .type = SCHEMA_LIST,
     .required = true,
     .low = 1,
     .high = DESIRED_NODES_MAX,
     .table = &recipient_table,
     .offset = offsetof(struct kind_secret, recipients),
     .help = "nodes that can decrypt the values"},
    {.name = "encryptedData",
     .type = SCHEMA_MAP,
     .required = true,
     .low = 1,
     .high = DESIRED_SECRET_KEYS_MAX,
     .keys = &format_secret_key,
     .format = &format_base64,
     .offset = offsetof(struct kind_secret, data),
     .help = "encrypted values by key; use one as ${secret:NAME/KEY} in env and files"},
    {.name = "scope",
     .type = SCHEMA_CHOICE,
     .choices = scope_choices,
     .low = SECRET_SCOPE_CLUSTER,
     .since = SCHEMA_0_5,
     .offset = offsetof(struct kind_secret, scope),
     .help = "Cluster: nodes that join later get the key from a member; Recipients, or left out: "
             "they do not"},
    {.name = NULL},
};

const struct schema_table kind_secret_table = {
    .size = sizeof(struct kind_secret),
    .fields = secret_fields,
};
