/* Nodes, virtual addresses and the commit that the flock applies. */
#include "agent/daemon/web/page_parts.h"

#include <string.h>


struct page_look page_look_node(enum status_member_state state)
{
    static const struct page_look looks[] = {[STATUS_ALIVE] = {"ok", "ok", "alive"},
                                             [STATUS_SUSPECT] = {"warn", "warn", "suspect"},
                                             [STATUS_DEAD] = {"bad", "bad", "dead"},
                                             [STATUS_LEFT] = {"idle", "idle", "left"},
                                             [STATUS_QUARANTINED] = {"bad", "bad", "quarantined"}};
    return looks[state];
}

/* "3f2a91c0", the whole id in the tooltip. */
static void put_commit(struct html *html, const char *commit)
{
    if (commit[0] == '\0')
        html_raw(html, "none");
    else
        html_put(html, "<code title=\"%s\">%.10s</code>", commit, commit);
}

static void put_failed_push(struct html *html, const struct status_failed_push *push)
{
    if (push->commit == NULL)
        return;
    html_raw(html, "<p class=\"reason\">");
    html_badge(html, "bad", "bad", status_failed_push_outcome(push));
    html_put(html, " commit %.10s was %s and is not retried", push->commit,
             status_failed_push_outcome(push));
    if (push->cause.detail.cause[0] != '\0')
        html_put(html, ": %s", push->cause.detail.cause);
    html_raw(html, "</p>");
}

static void put_refusal(struct html *html, const struct value_commit *commit)
{
    if (commit->state != VALUE_COMMIT_FAILED && commit->state != VALUE_COMMIT_DIVERGED)
        return;
    html_raw(html, "<p class=\"reason\">");
    html_badge(html, "bad", "bad",
               commit->state == VALUE_COMMIT_FAILED ? "newest commit refused" : "diverged");
    html_put(html, " %s</p>", commit->reason);
}

static void put_duration_ms(struct html *html, int64_t ms)
{
    if (ms < 0)
        html_raw(html, "never");
    else if (ms < 10000)
        html_put(html, "%d.%d s ago", (int)(ms / 1000), (int)(ms % 1000 / 100));
    else if (ms < 120000)
        html_put(html, "%d s ago", (int)(ms / 1000));
    else
        html_put(html, "%d min ago", (int)(ms / 60000));
}

static void put_node_name(struct html *html, const struct status_node *n)
{
    char id[NODE_ID_TEXT];

    node_id_format(n->id, id);
    html_put(html, "<th role=\"rowheader\" scope=\"row\"><b title=\"node %s\">%s</b>", id, n->name);
    if (n->self)
        html_raw(html, " <span class=\"tag\">this node</span>");
    if (n->role == VALUE_ROLE_WITNESS)
        html_raw(html, " <span class=\"tag\">witness</span>");
    if (n->facts.draining)
        html_raw(html, " <span class=\"tag\">draining</span>");
    html_raw(html, "</th>");
}

static void put_node(struct html *html, const struct page *page, const struct status_node *n)
{
    struct page_look look = page_look_node(n->state);
    char addr[ADDR_TEXT] = "";

    if (n->addr.family != 0)
        addr_format(&n->addr, addr);
    html_put(html, "<tr role=\"row\" id=\"node-%s\" data-key=\"node-%s\" class=\"%s\">", n->name,
             n->name, n->state == STATUS_ALIVE ? "" : "dim");
    put_node_name(html, n);
    html_raw(html, "<td role=\"cell\" data-label=\"State\">");
    html_badge(html, look.tone, look.symbol, look.word);
    html_put(html,
             "</td><td role=\"cell\" data-label=\"Address\"><span class=\"mono\">%s</span></td>",
             addr);
    html_raw(html, "<td role=\"cell\" data-label=\"RTT\" class=\"number\" data-calm>");
    html->calm = true;
    if (n->rtt_ms >= 0 && n->state != STATUS_DEAD)
        html_put(html, "%d ms", (int)n->rtt_ms);
    else
        html_raw(html, n->self ? "<span class=\"quiet\">–</span>" : "–");
    html_raw(html, "</td><td role=\"cell\" data-label=\"Heard\" class=\"number\" data-calm>");
    if (n->self)
        html_raw(html, "–");
    else
        put_duration_ms(html, n->heard_ms);
    html->calm = false;
    html_raw(html, "</td><td role=\"cell\" data-label=\"Commit\">");
    put_commit(html, n->commit.commit);
    put_refusal(html, &n->commit);
    html_raw(html, "</td><td role=\"cell\" data-label=\"Started\">");
    html_time(html, page->status->now, n->facts.started, "unknown");
    html_put(html,
             "</td><td role=\"cell\" data-label=\"Machine\">%u CPU%s, %u MiB, "
             "<span class=\"quiet\">Covey %s</span></td></tr>\n",
             (unsigned)n->facts.cpus, n->facts.cpus == 1 ? "" : "s", (unsigned)n->facts.memory_mib,
             n->version);
}

void page_nodes(struct html *html, const struct page *page)
{
    static const struct html_column columns[] = {
        {"Node", ""},         {"State", ""},          {"Address", ""},
        {"RTT", HTML_NUMBER}, {"Heard", HTML_NUMBER}, {"Commit", ""},
        {"Started", ""},      {"Machine", ""},        {0}};
    const struct status *status = page->status;

    html_card(html, "nodes", "Nodes");
    html_table(html, "nodes", columns);
    for (size_t i = 0; i < status->node_count; i++)
        put_node(html, page, &status->nodes[i]);
    html_raw(html, "</tbody></table></section>\n");
}

void page_past(struct html *html, const struct page *page)
{
    static const enum history_metric trends[] = {HISTORY_CPU,         HISTORY_MEMORY, HISTORY_DISK,
                                                 HISTORY_TEMPERATURE, HISTORY_RTT,    HISTORY_LOSS};

    html_raw(html, "<section aria-labelledby=\"past\"><h2 id=\"past\">The last 24 hours</h2>"
                   "<ul class=\"plain tiles wide\">\n");
    for (size_t i = 0; i < page->status->node_count; i++) {
        const char *name = page->status->nodes[i].name;
        html_put(html, "<li class=\"tile\" data-key=\"past-%s\"><b>%s</b>", name, name);
        for (size_t k = 0; k < sizeof trends / sizeof trends[0]; k++)
            page_trend(html, page, trends[k], name);
        html_raw(html, "</li>\n");
    }
    html_put(html,
             "</ul><p class=\"quiet\">The highest of each half hour. Round trip and loss are those "
             "between the node and %s.</p></section>\n",
             page->status->self_name);
}

/* ---- virtual addresses ---- */

static void put_owner(struct html *html, const struct status_vip *v)
{
    if (v->address.family == 0)
        html_badge(html, "idle", "idle", "pending");
    else if (v->owner.v == 0)
        html_badge(html, "bad", "bad", "held by nobody");
    else
        html_badge(html, "ok", "ok", v->owner_name);
}

static void put_vip(struct html *html, const struct page *page, const struct status_vip *v)
{
    html_put(html, "<li class=\"vip\" id=\"vip-%s\" data-key=\"vip-%s\"><h3>%s", v->name, v->name,
             v->name);
    if (v->app != NULL && v->app[0] != '\0')
        html_put(html, " <span class=\"quiet\">app %s</span>", v->app);
    html_raw(html, "</h3>");
    if (v->address.family != 0) {
        html_raw(html, "<p class=\"big mono\">");
        html_ip(html, &v->address);
        html_raw(html, "</p>");
    }
    html_raw(html, "<p class=\"facts\">");
    put_owner(html, v);
    if (v->since != 0) {
        html_put(html, " <span>%s ", v->owner.v != 0 ? "taken" : "lost");
        html_time(html, page->status->now, v->since, "");
        html_raw(html, "</span>");
    }
    if (v->before != NULL && v->before[0] != '\0')
        html_put(html, " <span>previously on %s</span>", v->before);
    html_raw(html, "</p>");
    if (v->reason[0] != '\0')
        html_put(html, "<p class=\"reason\">%s</p>", v->reason);
    if (v->unreached[0] != '\0')
        html_put(html, "<p class=\"reason\">%s</p>", v->unreached);
    page_trend(html, page, HISTORY_MOVES, v->name);
    html_raw(html, "</li>\n");
}

void page_vips(struct html *html, const struct page *page)
{
    const struct status *status = page->status;

    html_card(html, "vips", "Virtual IPs");
    if (status->vip_count == 0)
        html_raw(html, "<p class=\"empty\">No virtual IP is defined.</p>");
    else
        html_raw(html, "<ul class=\"plain vips\">\n");
    for (size_t i = 0; i < status->vip_count; i++)
        put_vip(html, page, &status->vips[i]);
    html_raw(html, status->vip_count == 0 ? "</section>\n" : "</ul></section>\n");
}

/* ---- the commit ---- */

static void put_agreement(struct html *html, const struct status *status,
                          const struct value_commit *ours)
{
    size_t with_us = 0;
    size_t living = 0;

    for (size_t i = 0; i < status->node_count; i++) {
        const struct status_node *n = &status->nodes[i];
        if (n->role == VALUE_ROLE_WITNESS || n->state == STATUS_DEAD || n->state == STATUS_LEFT)
            continue;
        living++;
        with_us += strcmp(n->commit.commit, ours->commit) == 0;
    }
    if (status->agreed) {
        html_badge(html, "ok", "ok",
                   living == 1 ? "applied by this node" : "applied by every live node");
        return;
    }
    html_put(html,
             "<span class=\"badge warn\"><svg class=\"i\" aria-hidden=\"true\">"
             "<use href=\"#i-warn\"/></svg>%zu of %zu nodes apply it</span>",
             with_us, living);
}

void page_commit(struct html *html, const struct status *status)
{
    const struct status_node *self = page_find_node(status, status->self);

    html_raw(html, "<section class=\"card\" data-key=\"commit\" aria-labelledby=\"commit\"><h2 "
                   "id=\"commit\">Desired "
                   "state</h2>");
    if (self == NULL || self->commit.commit[0] == '\0') {
        html_raw(html, "<p class=\"empty\">Nothing was pushed yet. Push a repository with an "
                       "<code>apps/</code> folder to any node.</p></section>\n");
        return;
    }
    html_put(html, "<p class=\"big\"><bdi>%s</bdi></p><p class=\"facts\"><span>commit ",
             self->commit.subject);
    put_commit(html, self->commit.commit);
    html_raw(html, "</span> ");
    put_agreement(html, status, &self->commit);
    html_raw(html, " <span>applied ");
    html_time(html, status->now, self->commit.applied, "never");
    html_raw(html, "</span></p>");
    put_failed_push(html, &status->failed_push);
    put_refusal(html, &self->commit);
    html_raw(html, "</section>\n");
}
