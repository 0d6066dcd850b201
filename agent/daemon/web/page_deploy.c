/* The Deployments view: the commits that are on their way, and the results of the recent ones. */
#include "agent/daemon/web/page_parts.h"

#include <string.h>

#include "agent/core/revision/changes.h"
#include "proto/base/rfc3339.h"

static void put_step(struct html *html, const char *name, const char *node, struct page_look look,
                     const char *detail)
{
    html_put(html, "<li data-key=\"step-%s-%s\"><span><b>%s</b>%s%s</span> ", name, node, name,
             node[0] != '\0' ? " on " : "", node);
    html_badge(html, look.tone, look.symbol, look.word);
    html_put(html, " <span class=\"quiet\">%s</span></li>\n", detail);
}

static const char *find_subject(const struct page *page, const struct status_push *push)
{
    for (size_t i = 0; push->subject[0] == '\0' && i < json_array_size(page->deployments); i++) {
        const json_t *entry = json_array_get(page->deployments, i);

        if (strcmp(page_json_text(entry, "commit"), push->commit) == 0)
            return page_json_text(entry, "subject");
    }
    return push->subject;
}

static void begin_progress(struct html *html, const struct page *page,
                           const struct status_push *push, const char *title)
{
    unsigned at = (unsigned)(push - page->status->pushes);

    html_put(html,
             "<section class=\"card\" data-key=\"push-%u\" aria-labelledby=\"push-%u\"><h2 "
             "id=\"push-%u\">%s</h2><p class=\"big\"><bdi>%s</bdi></p><p class=\"facts\"><span>"
             "commit <code>%.10s</code></span> ",
             at, at, at, title, find_subject(page, push), push->commit);
}

/* ---- a commit that waits for its builds or a canary ---- */

/* A peer tells only about the newest commit that waits there. */
static void put_held(struct html *html, const struct page *page, const struct status_push *push)
{
    const struct status *status = page->status;

    begin_progress(html, page, push, "Not applied yet");
    html_raw(html,
             "<span>The previous commit keeps running.</span></p><ul class=\"plain rollout\">\n");
    for (size_t i = 0; i < status->node_count; i++) {
        const struct status_node *n = &status->nodes[i];
        bool has_holdup = strcmp(n->holdup.commit, push->commit) == 0;
        bool has_progress = has_holdup && n->holdup.progress[0] != '\0';
        bool builds = has_holdup && n->holdup.why == VALUE_HOLDUP_BUILDING;

        if (status_is_present(n) && (has_holdup || n->self))
            put_step(html, n->name, "",
                     (struct page_look){"busy", "busy", builds ? "building" : "waiting"},
                     has_progress ? n->holdup.progress : push->wait);
    }
    html_raw(html, "</ul></section>\n");
}

/* ---- the health check ---- */

static bool is_old_version(const struct status_instance *instance)
{
    return instance->node_alive && instance->value.state == VALUE_READY && instance->outdated;
}

static void put_instance(struct html *html, const struct status *status,
                         const struct status_instance *instance)
{
    const struct status_node *self = page_find_node(status, status->self);
    const struct status_node *node = page_find_node(status, instance->node);
    const char *reason = instance->value.reason;
    struct page_look look = page_look_instance(instance);
    bool has_other_commit =
        node != NULL && self != NULL && strcmp(node->commit.commit, self->commit.commit) != 0;

    if (instance->node_alive && has_other_commit) {
        look = (struct page_look){"idle", "busy", "waiting"};
        reason = "its node has not applied the commit yet";
    } else if (is_old_version(instance)) {
        look = (struct page_look){"busy", "busy", "old version serves"};
    } else if (instance->node_alive && instance->value.state == VALUE_RUNNING) {
        look.word = "starting";
    }
    put_step(html, instance->name, instance->node_name, look, reason);
}

static bool is_done(const struct status *status, const struct status_app *a)
{
    for (size_t i = a->first; i < a->first + a->count; i++)
        if (is_old_version(&status->instances[i]))
            return false;
    return a->ready >= a->desired;
}

/* An object in k3s is shown while it is not ready. */
static void put_workload(struct html *html, const struct status *status, const struct status_app *a,
                         const char *commit)
{
    bool is_changed = a->changed_by != NULL && strcmp(a->changed_by, commit) == 0;

    if (a->off || (a->object != NULL ? a->ready >= a->desired : !is_changed))
        return;
    if (a->pending != NULL || a->count == 0)
        put_step(html, a->name, "", (struct page_look){"idle", "busy", "waiting"}, a->pending);
    for (size_t i = a->first; i < a->first + a->count; i++)
        put_instance(html, status, &status->instances[i]);
}

static void put_trial(struct html *html, const struct page *page, const struct status_push *push)
{
    const struct status *status = page->status;

    begin_progress(html, page, push, push->state == PUSH_CHECKING ? "Health check" : "Not ready");
    html_raw(html, "<span>applied ");
    html_time(html, status->now, push->since, "");
    html_raw(html, "</span>");
    if (push->rollback_at > status->now) {
        html_raw(html, " <b>unless it becomes ready, it is rolled back ");
        html_time(html, status->now, push->rollback_at, "");
        html_raw(html, "</b>");
    }
    html_raw(html, "</p><ul class=\"plain rollout\">\n");
    for (int done = 0; done < 2; done++) /* what is not ready comes first */
        for (size_t i = 0; i < status->app_count; i++)
            if (is_done(status, &status->apps[i]) == (done == 1))
                put_workload(html, status, &status->apps[i], push->commit);
    html_raw(html, "</ul></section>\n");
}

/* ---- the recent commits ---- */

static const struct result {
    struct page_look look; /* the word is the result */
    const char *note;
} results[] = {
    {{"ok", "ok", "ready"}, ""},
    {{"bad", "bad", "failed"}, ""},
    {{"bad", "bad", "not ready"}, "It has failed its health check, and stays applied."},
    {{"busy", "busy", "checking"}, ""},
    {{"busy", "busy", "waiting"}, ""},
    {{"busy", "busy", "building"}, ""},
    {{"bad", "bad", "unhealthy"}, ""},
    {{"warn", "warn", "undone"}, "A later commit failed, and its rollback undid this one too."},
    {{"idle", "idle", "replaced"}, "A later commit arrived before this one was ready."},
    {{"idle", "info", "applied"}, ""}, /* also for an unknown result */
};

static const struct result *find_result(const char *word)
{
    const struct result *result = results, *last = &results[sizeof results / sizeof results[0] - 1];

    while (result < last && strcmp(result->look.word, word) != 0)
        result++;
    return result;
}

struct page_look page_look_result(const char *result)
{
    return find_result(result)->look;
}

static void put_duration(struct html *html, const json_t *value)
{
    unsigned seconds = (unsigned)json_integer_value(value);

    if (!json_is_integer(value))
        return;
    if (seconds < 120)
        html_put(html, "%u s", seconds);
    else if (seconds < 7200)
        html_put(html, "%u min", seconds / 60);
    else
        html_put(html, "%u h", seconds / 3600);
}

static void put_deployment(struct html *html, const struct status *status, const json_t *entry)
{
    const struct result *result = find_result(page_json_text(entry, "result"));
    const char *commit = page_json_text(entry, "commit"), *time = page_json_text(entry, "time");
    const char *reason = page_json_text(entry, "reason");

    html_put(html,
             "<tr role=\"row\" data-key=\"commit-%s\"><th role=\"rowheader\" scope=\"row\">"
             "<code class=\"quiet\" title=\"%s\">%.10s</code> <bdi>%s</bdi>",
             commit, commit, commit, page_json_text(entry, "subject"));
    if (json_is_true(json_object_get(entry, "running")))
        html_raw(html, " <span class=\"tag\">runs now</span>");
    if (reason[0] != '\0' || result->note[0] != '\0')
        html_put(html, "<p class=\"reason\">%s</p>", reason[0] != '\0' ? reason : result->note);
    html_raw(html, "</th><td role=\"cell\" data-label=\"Result\">");
    html_badge(html, result->look.tone, result->look.symbol, result->look.word);
    html_raw(html, "</td><td role=\"cell\" data-label=\"Duration\" class=\"number\">");
    put_duration(html, json_object_get(entry, "seconds"));
    html_raw(html, "</td><td role=\"cell\" data-label=\"Arrived\">");
    html_time(html, status->now, rfc3339_read(time) / RFC3339_SECOND, "");
    html_raw(html, "</td></tr>\n");
}

static void put_recent(struct html *html, const struct page *page)
{
    static const struct html_column columns[] = {
        {"Commit", ""}, {"Result", ""}, {"Duration", HTML_NUMBER}, {"Arrived", ""}, {0}};

    if (json_array_size(page->deployments) == 0)
        return;
    html_raw(html, "<section class=\"card\" data-key=\"recent\" aria-labelledby=\"recent\"><h2 "
                   "id=\"recent\">Recent commits</h2>");
    html_table(html, "recent", columns);
    for (size_t i = 0; i < json_array_size(page->deployments); i++)
        put_deployment(html, page->status, json_array_get(page->deployments, i));
    html_raw(html, "</tbody></table></section>\n");
}

static void put_revision(struct html *html, const char *label, const char *commit)
{
    html_put(html, "<td role=\"cell\" data-label=\"%s\"><code title=\"%s\">%.10s</code></td>",
             label, commit, commit[0] != '\0' ? commit : "none");
}

/* The apps whose newest revision has not passed. */
static void put_candidates(struct html *html, const struct status *status)
{
    static const struct html_column columns[] = {
        {"App", ""}, {"Applied", ""}, {"Last good", ""}, {"Candidate", ""}, {"State", ""}, {0}};
    size_t shown = 0;

    for (size_t i = 0; i < status->revision_count; i++) {
        const struct status_revision *app = &status->revisions[i];
        const struct status_candidate *c = &app->candidates[0];

        if (app->count == 0 || strcmp(app->app, PART_OTHER) == 0)
            continue;
        if (shown++ == 0) {
            html_raw(html, "<section class=\"card\" data-key=\"revisions\" "
                           "aria-labelledby=\"revisions\"><h2 id=\"revisions\">New revisions</h2>");
            html_table(html, "revisions", columns);
        }
        html_put(html,
                 "<tr role=\"row\" data-key=\"revision-%s\"><th role=\"rowheader\" scope=\"row\">",
                 app->app);
        page_app_link(html, status, app->app);
        if (c->cause[0] != '\0')
            html_put(html, "<p class=\"reason\">%s</p>", c->cause);
        html_raw(html, "</th>");
        put_revision(html, "Applied", app->revision);
        put_revision(html, "Last good", app->good);
        put_revision(html, "Candidate", c->revision);
        html_put(html, "<td role=\"cell\" data-label=\"State\">%s</td></tr>\n", c->state);
    }
    if (shown > 0)
        html_raw(html, "</tbody></table></section>\n");
}

void page_deployments(struct html *html, const struct page *page)
{
    const struct status *status = page->status;
    bool has_trial = false;

    for (size_t i = 0; i < status->push_count; i++) {
        if (status->pushes[i].state == PUSH_WAITING) {
            put_held(html, page, &status->pushes[i]);
        } else {
            put_trial(html, page, &status->pushes[i]);
            has_trial = true;
        }
    }
    if (!has_trial)
        page_commit(html, status);
    put_candidates(html, page->status);
    put_recent(html, page);
}
