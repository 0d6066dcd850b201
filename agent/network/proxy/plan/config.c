#include "agent/network/proxy/plan/config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/network/proxy/plan/hosts.h"
#include "agent/network/proxy/plan/own_page.h"
#include "agent/network/proxy/plan/sign_in.h"
#include "agent/network/proxy/plan/stats.h"
#include "agent/network/proxy/plan/unanswered.h"

#define CONNECT_MS 500 /* "timeout connect" below */

/* httpclient.ssl.verify: without it, each start loads all CA certificates for an unused client.
 * bufsize: 32 KB of headers fit, with room for those that are added. There is no tcp-ut, because
 * it also ends an upload to a program that pauses; see os_stalled.h. pool-purge-delay: an idle
 * connection to a replica would delay its stop. */
static const char head[] =
    "    nbthread 1\n"
    "    httpclient.ssl.verify none\n"
    "    user nobody\n"
    "    group nogroup\n"
    "    tune.bufsize 40960\n"
    "    tune.maxrewrite 2048\n"
    "    tune.http.maxhdr 256\n"
    "    lua-load " PROXY_UNANSWERED_FILE "\n"
    "defaults base\n"
    "    mode http\n"
    "    timeout connect 500ms\n"
    "    timeout http-request 10s\n"
    "    timeout http-keep-alive 60s\n"
    "    timeout client 1h\n"
    "    timeout server 1h\n"
    "    timeout tunnel 24h\n"
    "    retries 3\n"
    "    option redispatch 1\n"
    "    option srvtcpka\n"
    "    srvtcpka-intvl 2s\n"
    "    srvtcpka-cnt 3\n"
    "    default-server pool-purge-delay 250ms\n"
    "    http-error status 502 content-type \"text/plain; charset=utf-8\" lf-string "
    "\"" PROXY_APP_NAME " has given no valid answer.\\n"
    "It may have carried out the request, so check that before you repeat it.\\n\"\n"
    "    http-error status 503 content-type \"text/plain; charset=utf-8\" hdr Retry-After 2 "
    "hdr Refresh 5 lf-string \"" PROXY_APP_NAME " %[be_name,map(" PROXY_STATE_FILE ")].\\n"
    "The app is down. Try again in a moment; a browser reloads this page automatically.\\n\"\n";

/* Shared by the HTTP frontends. Facts about a connection are computed once, not per request. With
 * idle-close-on-response, a reload does not cut keep-alive connections. */
static const char http[] =
    "    option idle-close-on-response\n"
    "    tcp-request session set-var-fmt(sess.client) \"%[src]\"\n"
    "    tcp-request session set-var(sess.timed) bool(true) if { fe_sess_rate lt 3 } || { rand(20) "
    "eq 0 }\n"
    "    tcp-request session set-var-fmt(sess.at) \"%[dst]:%[dst_port]\"\n"
    "    tcp-request session set-var(sess.gate) var(sess.at),map(gates.map)\n"
    "    http-after-response set-header Connection close if { dst -f " PROXY_LEAVING_FILE " }\n";

/* All frontends share one table, so that a client cannot take the connections of the others. */
static const char limit[] = "    acl local src 127.0.0.0/8\n"
                            "    tcp-request connection track-sc2 src table connections\n"
                            "    tcp-request connection reject if { sc2_conn_cur gt %d } !local "
                            "!proxy || { sc2_conn_cur gt %d "
                            "}\n";

/* Removes what a client says about its own address and name. Many programs read "X_Forwarded_For"
 * as "X-Forwarded-For". */
static const char forwarded[] =
    "    http-request del-header '^(x.(forwarded.for|real.ip|user)|forwarded|"
    "x[^-]forwarded.proto|x.forwarded[^-]proto)$' -m reg unless proxy\n"
    "    http-request del-header ^x.user$ -m reg if proxy\n"
    "    http-request add-header X-Forwarded-For %%[var(%s.client)] unless proxy%s\n";

/* After an upgrade HAProxy only copies bytes, so further requests would pass no rule. Host names
 * let only a WebSocket through, and no CONNECT, which a program may answer with 200. */
static const char only_websockets[] =
    "    http-request return status 405 content-type text/plain string \"CONNECT is not "
    "supported.\\n\" if METH_CONNECT\n"
    "    acl websocket req.hdr(upgrade) -m str -i websocket\n"
    "    http-request set-header Upgrade websocket if websocket\n"
    "    acl unwanted req.hdr(upgrade),lower -m reg '^(?!websocket$)'\n";

/* For all backends. Ports have no access rules, so they keep other protocols, like Tailscale's.
 * HAProxy 3.0 removes "Upgrade: h2c" itself, but leaves the other headers of that offer. */
static const char no_h2c[] =
    "    http-request del-header '^(connection|http2-settings)$' -m reg if "
    "{ req.hdr(http2-settings) -m found } !{ req.hdr(upgrade) -m found }\n"
    "    acl unwanted req.hdr(upgrade) -m beg -i h2\n";

/* The program answers in the request's own version of HTTP, as if it had declined the offer. */
static const char drop_upgrade[] =
    "    http-request del-header '^(upgrade|connection|http2-settings)$' -m reg if unwanted\n";

/* A replaced HAProxy still has its old passwords and networks, and HTTP/2 clients can keep their
 * connections to it. It refuses their requests at once if the workload's rules have changed, and
 * otherwise from the time proc.until on, because it cannot be told of later changes. Clients repeat
 * the request on a new connection. */
static const char retired[] =
    "    acl retired be_name,field(1,.) -m str -f " POLICY_REVOKED_FILE "\n"
    "    acl retired date,sub(proc.until) -m int gt 0\n"
    "    http-request return status 421 if { stopping } retired { fc_http_major eq 2 }\n"
    "    http-request reject if { stopping } retired\n";

static const char to_name[] =
    "    use_backend %[var(txn.to),field(1,|)] if { var(txn.to) -m found }\n";

/* The default backend gets connections whose address and port match no listener. */
static const char by_port[] = "    use_backend %%[var(sess.gate)]\n"
                              "    default_backend %s\n";

static const char by_address[] =
    "    tcp-request session set-var-fmt(sess.at) \"%[dst]:%[dst_port]\"\n"
    "    use_backend %[var(sess.at),map(gates.map)]\n";

/* For a port that is only assumed to be HTTP/1.1: a TLS handshake and HTTP/2's preface pass. */
static const char detect[] =
    "    mode tcp\n"
    "    tcp-request inspect-delay 10s\n"
    "    tcp-request content accept if { var(sess.http) -m found }\n"
    "    tcp-request content set-var(txn.raw) bool(true) if { req.payload(0,4) -m bin 50524920 } "
    "|| { req.payload(0,2) -m bin 1603 }\n"
    "    tcp-request content accept if { var(txn.raw) -m found }\n"
    "    tcp-request content set-var(sess.http) bool(true)\n"
    "    tcp-request content switch-mode http\n";

static const char to_raw[] =
    "    use_backend %[var(sess.gate)]" PROXY_RAW " if { var(txn.raw) -m found }\n";

/* Response times are counted in histogram buckets: every request of a quiet service, and for a busy
 * one, one request in twenty on the sampled connections. An idempotent request is retried if the
 * replica exits. Copying requests for that costs a fifth of HAProxy's time, so a very busy service
 * does not retry. */
static const char service_http[] =
    "    balance leastconn\n"
    "    option allbackups\n"
    "    retry-on conn-failure empty-response\n"
    "    http-request disable-l7-retry if { be_sess_rate gt 5000 } || !{ method GET HEAD OPTIONS "
    "}\n"
    "    http-request allow if !{ var(sess.timed) -m found } { be_sess_rate ge 20 }\n"
    "    http-request allow if { rand(20) gt 0 } { be_sess_rate ge 20 }\n"
    "    http-request track-sc0 be_name table " PROXY_SPANS_TABLE "\n"
    "    http-request set-var(txn.began) date(0,ms)\n"
    "    http-response allow unless { sc0_tracked } || { status 501 505 }\n"
    "    http-response track-sc0 be_name table " PROXY_SPANS_TABLE " if { status 501 505 }\n"
    "    http-response sc-inc-gpc(" PROXY_UNSUPPORTED ",0) if { status 501 505 }\n"
    "    http-response set-var(txn.took) date(0,ms),sub(txn.began)\n";

/* It must come before service_http, whose "allow" skips all later rules, a backend's own too. */
static const char held_limit[] =
    "    %s if { be_conn gt %d } { be_name,map(" PROXY_STATE_FILE ") -m beg " PROXY_EMPTY " }\n";

/* It precedes down_page. */
static const char stopped_page[] =
    "    http-request deny deny_status 503 content-type \"text/plain; charset=utf-8\" "
    "hdr Refresh 30 hdr Cache-Control no-store lf-string \"" PROXY_APP_NAME " is stopped.\\n"
    "Its owner has switched it off, and can start it again.\\n\" "
    "if { be_name,nbsrv eq 0 } { be_name,map(" PROXY_STATE_FILE ") -m beg " PROXY_STOPPED " }\n";

/* For browsers; other clients get the text in "defaults base". It precedes service_http too. */
static const char down_page[] =
    "    http-request deny deny_status 503 content-type \"text/html; charset=utf-8\" "
    "hdr Retry-After 2 hdr Refresh 5 hdr Cache-Control no-store lf-string \"<!doctype html>"
    "<html lang=en><meta name=viewport content='width=device-width'>"
    "<meta name=color-scheme content='light dark'><title>" PROXY_APP_NAME " is down</title>"
    "<body style='font-family:sans-serif;max-width:32em;margin:15vh auto;padding:0 1em'>"
    "<h1>" PROXY_APP_NAME " is down</h1>"
    "<p>The app is not running at the moment. This page reloads by itself until it is back.</p>"
    "<p>If it is your app, the status of your cluster says why.</p>\\n\" "
    "if { be_name,nbsrv eq 0 } { req.hdr(accept) -m beg text/html }\n";

static const char service_tcp[] = "defaults plain from base\n"
                                  "    mode tcp\n"
                                  "    balance leastconn\n"
                                  "    option allbackups\n";

const char *proxy_file_name(enum proxy_file file)
{
    static const char *const names[PROXY_FILES] = {[PROXY_FILE_CONFIG] = "haproxy.cfg",
                                                   [PROXY_FILE_LISTENERS] = "gates.map",
                                                   [PROXY_FILE_NAMES] = PROXY_NAMES_FILE,
                                                   [PROXY_FILE_STRICT] = PROXY_STRICT_FILE,
                                                   [PROXY_FILE_KNOWN] = POLICY_KNOWN_FILE,
                                                   [PROXY_FILE_PUBLIC] = PROXY_PUBLIC_FILE,
                                                   [PROXY_FILE_TUNNEL] = PROXY_TUNNEL_FILE,
                                                   [PROXY_FILE_TLS] = "tls.lst",
                                                   [PROXY_FILE_INTERNET_TLS] = "internet.lst",
                                                   [PROXY_FILE_TUNNEL_TLS] = "tunnel.lst",
                                                   [PROXY_FILE_STATE] = PROXY_STATE_FILE,
                                                   [PROXY_FILE_LEAVING] = PROXY_LEAVING_FILE,
                                                   [PROXY_FILE_ACCESS] = "access.txt",
                                                   [PROXY_FILE_UNKNOWN] = "unknown.txt",
                                                   [PROXY_FILE_REVOKED] = POLICY_REVOKED_FILE,
                                                   [PROXY_FILE_SIGN_IN] = PROXY_SIGN_IN_FILE,
                                                   [PROXY_FILE_UNANSWERED] = PROXY_UNANSWERED_FILE};

    return names[file];
}

/* ---- services ---- */

static void put_spans(struct text *out, size_t services)
{
    uint32_t from = 0;

    for (int i = 0; i < PROXY_SPANS; i++) {
        text_put(out, "    http-response sc-inc-gpc(%d,0) if { var(txn.took) -m int ge %u }", i,
                 (unsigned)from);
        if (proxy_span_ms[i] != UINT32_MAX)
            text_put(out, " { var(txn.took) -m int le %u }", (unsigned)proxy_span_ms[i]);
        text_put(out, "\n");
        from = proxy_span_ms[i] + 1;
    }
    text_put(out,
             "backend " PROXY_SPANS_TABLE " from base\n"
             "    stick-table type string len %d size %zu store gpc(%d),gpc_rate(%d,%d)\n",
             PROXY_NAME_MAX, services + 1, PROXY_SPANS + 1, PROXY_SPANS, PROXY_SPANS_PERIOD_MS);
}

static void put_slot(struct text *out, char kind, unsigned number, const struct addr *address,
                     const char *options)
{
    char text[ADDR_TEXT] = "127.0.0.1:1";

    if (address != NULL && address->family != 0)
        addr_format(address, text);
    text_put(out, "    server %c%u %s%s%s%s\n", kind, number, text, options,
             kind == 't' ? " backup" : "",
             address == NULL || address->family == 0 ? " disabled" : "");
}

/* A replica's certificate is not verified: most are self-signed, and none names the replica.
 * Few programs take a WebSocket over HTTP/2, so it gets its own connection with HTTP/1.1. */
static const char *server_options(const struct proxy_service *service)
{
    if (service->port == NULL || !service->http)
        return "";
    switch (service->port->app_protocol) {
    case DESIRED_APP_HTTPS:
        return " ssl verify none alpn h2,http/1.1 sni var(txn.host) ws h1";
    case DESIRED_APP_H2C:
        return " proto h2 ws h1";
    case DESIRED_APP_GRPC:
        return " proto h2";
    case DESIRED_APP_AUTO:
    case DESIRED_APP_HTTP:
        break;
    }
    return "";
}

/* HAProxy waits for "timeout connect" between two tries. There is no other replica on which a
 * request could be repeated, so only one that was not sent is tried again. */
static void put_hold(struct text *out, const struct proxy_service *service, bool holds)
{
    text_put(out, "    retries %d\n%s    server hold 127.0.0.1:1 backup%s\n",
             PROXY_HOLD_MS / CONNECT_MS, service->http ? "    retry-on conn-failure\n" : "",
             holds ? "" : " disabled");
}

/* HAProxy does not check a disabled server, and takes an enabled one for up until a check fails. */
static void put_last(struct text *out, const struct proxy_service *service, const struct addr *last)
{
    char text[ADDR_TEXT] = "127.0.0.1:1";

    if (last != NULL)
        addr_format(last, text);
    text_put(out, "    server last %s%s check inter 1s rise 1 fall 2%s\n", text,
             server_options(service), last != NULL ? "" : " disabled");
}

/* Without @assigned, every server is written as a free slot. */
static void put_service(struct text *out, const struct proxy_service *service,
                        const struct proxy_row *row, bool assigned)
{
    bool uses_last = assigned && row->last.family != 0;
    bool uses_slots = assigned && !uses_last;

    text_put(out, "backend %s from %s\n", service->name, service->http ? "service" : "plain");
    if (service->http)
        proxy_unanswered_put_rules(out);
    if (service->port != NULL && service->port->proxy)
        text_put(out, "    default-server send-proxy-v2\n");
    for (uint8_t i = 0; i < row->slots; i++)
        put_slot(out, 'h', i + 1U, uses_slots ? &row->here[i] : NULL, server_options(service));
    for (uint8_t i = 0; i < row->slots; i++)
        put_slot(out, 't', i + 1U, uses_slots ? &row->remote[i] : NULL, server_options(service));
    if (row->can_hold) {
        put_hold(out, service, assigned && row->holds);
        put_last(out, service, uses_last ? &row->last : NULL);
    }
}

static void put_frontend(struct text *out, const struct proxy_plan *plan, const char *name,
                         int port)
{
    text_put(out, "frontend %s from base\n    bind 127.0.0.1:%d transparent\n", name, port);
    /* A container is a client with the address that it has asked, as each program of the Pi is. */
    if (plan->has_images)
        text_put(out,
                 "    bind " PROXY_CONTAINERS_ADDRESS ":%d transparent name containers\n"
                 "    tcp-request connection set-src dst if { so_name containers }\n",
                 port);
    proxy_policies_put_proxies(plan, out);
    text_put(out, limit, POLICY_CLIENT_MAX, PROXY_LOCAL_CONNECTIONS_MAX);
}

/* This frontend always exists, because the previous nftables rules may still use it. */
static void put_names_frontend(struct text *out, const struct proxy_plan *plan)
{
    static const int tls_ports[PROXY_AUDIENCES] = {[PROXY_FOR_HOME] = PROXY_PORT_TLS,
                                                   [PROXY_FOR_INTERNET] = PROXY_PORT_INTERNET_TLS,
                                                   [PROXY_FOR_TUNNELS] = PROXY_PORT_TUNNEL_TLS};

    put_frontend(out, plan, "names", PROXY_PORT_NAMES);
    for (int i = 0; proxy_policies_have_certificate(plan) && i < PROXY_AUDIENCES; i++)
        text_put(out,
                 "    bind 127.0.0.1:%d transparent ssl crt-list %s alpn h2,http/1.1 strict-sni\n",
                 tls_ports[i], proxy_file_name((enum proxy_file)(PROXY_FILE_TLS + i)));
    if (proxy_policies_have_certificate(plan) && plan->has_images)
        text_put(out,
                 "    bind " PROXY_CONTAINERS_ADDRESS
                 ":%d transparent name containers ssl crt-list %s alpn h2,http/1.1 strict-sni\n",
                 PROXY_PORT_TLS,
                 proxy_file_name((enum proxy_file)(PROXY_FILE_TLS + PROXY_FOR_HOME)));
    text_put(out, "%s%s%s", http, only_websockets, drop_upgrade);
    proxy_hosts_put_rules(plan, out);
    proxy_policies_put_client(out);
    proxy_strangers_put_rules(plan, out);
    proxy_page_put_rules(plan, out);
    proxy_hosts_put_path_rules(out);
    proxy_policies_put_rules(plan, out);
    text_put(out, forwarded, "txn", " { req.hdr(X-Forwarded-For) -m found }");
    proxy_policies_put_user_header(plan, out);
    proxy_hosts_put_rewrites(plan, out);
    proxy_page_put_choice(plan, out);
    text_put(out, "%s", to_name);
    text_put(out, by_port, plan->ingress ? PROXY_INGRESS : "unknown");
}

static void put_port_frontend(struct text *out, const struct proxy_plan *plan, bool detects)
{
    put_frontend(out, plan, detects ? "detect" : "http",
                 detects ? PROXY_PORT_DETECT : PROXY_PORT_HTTP);
    proxy_strangers_put_port_rule(plan, out);
    text_put(out, "%s%s    http-request del-header X-Forwarded-Proto unless proxy\n", http,
             detects ? detect : "");
    proxy_policies_put_port_rules(out);
    text_put(out, forwarded, "sess", "");
    text_put(out, "%s", detects ? to_raw : "");
    text_put(out, by_port, "unknown");
}

static bool has_stable_address(const struct proxy_plan *plan)
{
    for (size_t i = 0; i < plan->listener_count; i++)
        if (plan->listeners[i].stable)
            return true;
    return false;
}

static void put_stable_listener(struct text *out, const struct proxy_plan *plan,
                                const struct proxy_listener *listener)
{
    char ip[ADDR_TEXT];

    addr_format_ip(&listener->at, ip);
    text_put(out, "    bind %s:%u maxconn %d\n", ip, (unsigned)listener->at.port,
             PROXY_SERVICE_CONNECTIONS_MAX);
    if (!plan->services[listener->service].http) /* its server may speak first */
        text_put(out, "    tcp-request content accept if { dst %s }\n", ip);
}

/* Its clients are workloads that may also connect to the replicas themselves. So it has no access
 * rules, and passes on what they say about a visitor. */
static void put_stable_frontend(struct text *out, const struct proxy_plan *plan)
{
    text_put(out, "frontend " PROXY_STABLE_FRONTEND " from base\n    maxconn %d\n%s",
             PROXY_STABLE_CONNECTIONS_MAX, http);
    for (size_t i = 0; i < plan->listener_count; i++)
        if (plan->listeners[i].stable)
            put_stable_listener(out, plan, &plan->listeners[i]);
    text_put(out, "%s%s", detect, to_raw);
    text_put(out, by_port, "unknown");
}

static void put_frontends(struct text *out, const struct proxy_plan *plan)
{
    put_names_frontend(out, plan);
    put_port_frontend(out, plan, false);
    put_port_frontend(out, plan, true);
    if (has_stable_address(plan))
        put_stable_frontend(out, plan);
    put_frontend(out, plan, "tcp", PROXY_PORT_TCP);
    text_put(out, "    mode tcp\n%sbackend unknown from base\n", by_address);
    proxy_strangers_put_unknown(plan, out);
}

static void put_config(struct text *out, const struct proxy_plan *plan,
                       const struct proxy_slots *slots, bool assigned)
{
    int stable_max = has_stable_address(plan) ? PROXY_STABLE_CONNECTIONS_MAX : 0;

    text_put(out, "global\n    maxconn %d\n%s    srvtcpka-idle %ds\n    maxconn %d\n",
             PROXY_CONNECTIONS_MAX + stable_max, head, PROXY_KEEPALIVE_S, PROXY_CONNECTIONS_MAX);
    proxy_sign_in_put_global(plan, out);
    proxy_policies_put_userlists(plan->policies, plan->policy_count, out);
    put_frontends(out, plan);
    proxy_policies_put_tables(out);
    proxy_sign_in_put_sections(plan, out);
    proxy_page_put_backend(plan, out);
    text_put(out, "defaults service from base\n%s%s%s", retired, no_h2c, drop_upgrade);
    text_put(out, held_limit, "http-request deny deny_status 503", PROXY_HELD_MAX);
    text_put(out, "%s%s%s", stopped_page, down_page, service_http);
    put_spans(out, plan->service_count);
    text_put(out, "%s", service_tcp);
    text_put(out, held_limit, "tcp-request content reject", PROXY_HELD_MAX);
    for (size_t i = 0; i < plan->service_count; i++)
        if (!plan->services[i].udp)
            put_service(out, &plan->services[i], &slots->rows[i], assigned);
}

/* ---- maps and pages ---- */

static void put_listeners(struct text *out, const struct proxy_plan *plan)
{
    char at[ADDR_TEXT];

    for (size_t i = 0; i < plan->listener_count; i++) {
        if (plan->services[plan->listeners[i].service].udp)
            continue;
        addr_format(&plan->listeners[i].at, at);
        text_put(out, "%s %s\n", at, plan->services[plan->listeners[i].service].name);
    }
}

void proxy_certificate_put_line(const struct proxy_certificate *certificate,
                                enum proxy_audience audience, struct text *out)
{
    if (certificate->filters[audience].size > 0)
        text_put(out, "%s%s\n", certificate->name, certificate->filters[audience].data);
}

static bool copy_certificate(const struct proxy_plan *plan, const struct proxy_policy *policy,
                             unsigned number, struct proxy_config *config)
{
    struct proxy_certificate *copy = &config->certificates[config->certificate_count];
    const struct proxy_served *served = &policy->served[number];
    bool failed = false;

    copy->text = strdup(served->pem);
    if (copy->text == NULL)
        return false;
    config->certificate_count++;
    config->structure = hash64_mix(config->structure, hash64_string(served->pem));
    snprintf(copy->name, sizeof copy->name, "%s%s%.0u.pem", policy->route->name,
             number > 0 ? "." : "", number);
    copy->issued = served->issued;
    for (const char *const *host = policy->route->hosts; *host != NULL; host++)
        text_put(&copy->hosts, "%s ", *host);
    for (enum proxy_audience audience = 0; audience < PROXY_AUDIENCES; audience++) {
        struct text *list = &config->files[PROXY_FILE_TLS + audience];

        proxy_strangers_put_names(plan, served->names.data, audience, &copy->filters[audience]);
        proxy_certificate_put_line(copy, audience, list);
        failed |= copy->filters[audience].failed || list->failed;
    }
    return !failed && !copy->hosts.failed;
}

static bool copy_certificates(const struct proxy_plan *plan, struct proxy_config *config)
{
    size_t count = 0;

    for (size_t i = 0; i < plan->policy_count; i++)
        count += plan->policies[i].served_count;
    config->certificates = calloc(count + 1, sizeof *config->certificates);
    for (size_t i = 0; config->certificates != NULL && i < plan->policy_count; i++)
        for (unsigned k = 0; k < plan->policies[i].served_count; k++)
            if (!copy_certificate(plan, &plan->policies[i], k, config))
                return false;
    return config->certificates != NULL;
}

static void put_states(struct text *out, const struct proxy_slots *slots)
{
    for (size_t i = 0; i < slots->count; i++) {
        text_put(out, "%s ", slots->rows[i].name);
        proxy_slots_put_state(&slots->rows[i], " ", out);
        text_put(out, "\n");
    }
}

int proxy_config_make(const struct proxy_plan *plan, const struct proxy_slots *slots,
                      struct proxy_config *config)
{
    struct text shape = {0};
    bool failed;

    *config = (struct proxy_config){0};
    for (int i = 0; i < PROXY_FILES; i++)
        text_put(&config->files[i], "%s", "");
    put_config(&shape, plan, slots, false);
    put_config(&config->files[PROXY_FILE_CONFIG], plan, slots, true);
    put_listeners(&config->files[PROXY_FILE_LISTENERS], plan);
    proxy_hosts_put_maps(plan, &config->files[PROXY_FILE_NAMES], &config->files[PROXY_FILE_STRICT]);
    proxy_sign_in_put_script(plan, &config->files[PROXY_FILE_SIGN_IN]);
    proxy_unanswered_put_script(&config->files[PROXY_FILE_UNANSWERED]);
    put_states(&config->files[PROXY_FILE_STATE], slots);
    proxy_hosts_put_unknown(plan, &config->files[PROXY_FILE_UNKNOWN]);
    proxy_policies_put_summary(plan, &config->files[PROXY_FILE_ACCESS]);
    proxy_strangers_put_public(plan, &config->files[PROXY_FILE_PUBLIC]);
    text_append(&config->files[PROXY_FILE_TUNNEL], plan->tunnels.hosts.data,
                plan->tunnels.hosts.size);
    failed = shape.failed;
    for (int i = 0; i < PROXY_FILES; i++)
        failed = failed || config->files[i].failed;
    if (!failed) {
        config->structure = hash64_string(shape.data);
        failed = !copy_certificates(plan, config);
    }
    for (int i = PROXY_FILE_LISTENERS; !failed && i <= PROXY_FILE_TUNNEL_TLS; i++)
        config->structure = hash64_mix(config->structure, hash64_string(config->files[i].data));
    text_free(&shape);
    if (failed)
        proxy_config_free(config);
    return failed ? ERR_NOMEM : ERR_NONE;
}

void proxy_config_free(struct proxy_config *config)
{
    for (int i = 0; i < PROXY_FILES; i++)
        text_free(&config->files[i]);
    for (size_t i = 0; i < config->certificate_count; i++) {
        explicit_bzero(config->certificates[i].text, strlen(config->certificates[i].text));
        free(config->certificates[i].text);
        text_free(&config->certificates[i].hosts);
        for (int audience = 0; audience < PROXY_AUDIENCES; audience++)
            text_free(&config->certificates[i].filters[audience]);
    }
    free(config->certificates);
    *config = (struct proxy_config){.structure = 0};
}
