#include "agent/network/proxy/plan/own_page.h"

#define BACKEND "covey_page"
#define CLIENT_REQUESTS_MAX 16 /* at a time, so that one client cannot take all of agentd's */

/* No Route opens this name to strangers, not even one with a wildcard. A trusted proxy may carry
 * anybody, and would see the cookies. */
static const char rules[] =
    "    http-request return status 404 content-type text/plain string \"Not found.\\n\" if "
    "own_page { var(txn.stranger) -m found } || own_page proxy\n"
    "    http-request redirect location https://%[var(txn.host)]%[pathq] code 308 if own_page "
    "!{ ssl_fc }\n"
    "    http-request unset-var(txn.to) if own_page\n"
    "    http-request unset-var(txn.route) if own_page\n";

void proxy_page_put_rules(const struct proxy_plan *plan, struct text *out)
{
    if (plan->page_host != NULL)
        text_put(out, "    acl own_page var(txn.host) -m str %s\n%s", plan->page_host, rules);
}

void proxy_page_put_choice(const struct proxy_plan *plan, struct text *out)
{
    if (plan->page_host != NULL)
        text_put(out, "    use_backend " BACKEND " if own_page\n");
}

/* The path is the owner's text, so each of its bytes is escaped. agentd has few connections, so
 * none is kept open. */
void proxy_page_put_backend(const struct proxy_plan *plan, struct text *out)
{
    if (plan->page_host == NULL || plan->run_dir == NULL)
        return;
    text_put(out,
             "backend " BACKEND " from base\n"
             "    option http-server-close\n"
             "    stick-table type ip size 1k expire 10s store conn_cur\n"
             "    http-request track-sc0 src\n"
             "    http-request return status 429 content-type text/plain hdr Retry-After 1 string "
             "\"Too many open requests.\\n\" if { sc0_conn_cur gt %d }\n"
             "    http-error status 503 content-type text/plain hdr Refresh 2 string "
             "\"The agent of this Pi does not answer. This page reloads by itself.\\n\"\n"
             "    server agentd unix@",
             CLIENT_REQUESTS_MAX);
    for (const char *c = plan->run_dir; *c != '\0'; c++)
        text_put(out, "\\x%02x", (unsigned char)*c);
    text_put(out, "/" PROXY_PAGE_SOCKET "\n");
}
