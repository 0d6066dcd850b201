/* Log lines of a workload or an app from every node that has some, merged by time. */

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/daemon/api/inside.h"
#include "agent/daemon/web/page.h"
#include "agent/runtime/task.h"
#include "agent/supervisor/logs/line_json.h"
#include "agent/supervisor/logs/os_pages.h"

#define WAIT_MS 5000                            /* for the next answer */
#define ANSWER_MAX ((size_t)LOG_TAIL_BYTES * 2) /* bytes of one */
#define PAGES_BYTES ((size_t)2 << 20)           /* of the pages of all nodes together */

struct asked { /* a node, and its answer about one name */
    struct gathering *gathering;
    char node[NODE_NAME_MAX + 1];
    char name[INSTANCE_MAX];
    char
        key[NODE_NAME_MAX + 1 + INSTANCE_MAX]; /* in the cursor: NODE, or NODE/WORKLOAD of an app */
    node_id id;
    bool alive; /* else it is not asked */
    bool came;
    bool malformed;
    char *text; /* NULL: none, and problem says why */
    size_t size;
    const char *part; /* of the cursor that the request came with; NULL: none */
    size_t part_len;
    char problem[ERR_TEXT_MAX];
};

struct gathering {
    struct api *api;
    struct http_request *request; /* NULL: it was answered */
    struct log_query query;
    char cursor[LOG_CURSOR_MAX]; /* as it came */
    bool known;                  /* there is such a workload, instance or app */
    bool is_for_page;
    size_t count;
    size_t next;    /* the first node that was not asked yet */
    size_t waiting; /* answers that have not come, and one while nodes are being asked */
    uv_timer_t timer;
    bool late; /* the merge does not wait for what is still to come */
    bool merging;
    size_t sources; /* instances of all pages */
    size_t missing; /* living nodes without a page */
    struct text merged;
    struct asked asked[]; /* room for every node and name */
};

/* ---- on the worker's thread ---- */

static void emit(void *context, const struct log_answer *answer, const struct log_page_line *line)
{
    struct gathering *g = context;
    const char *instance = answer->page.sources[line->source].instance;

    if (g->is_for_page)
        log_json_write_readable(&g->merged, answer->node, instance, &line->line);
    else
        log_json_write(&g->merged, answer->node, instance, &line->line);
}

/* Takes @item. A node that is asked about several workloads is still named once. */
static void add_once(json_t *list, json_t *item)
{
    bool is_new = true;

    for (size_t i = 0; i < json_array_size(list); i++)
        is_new = is_new && !json_equal(json_array_get(list, i), item);
    if (is_new)
        json_array_append(list, item);
    json_decref(item);
}

static void add_problem(json_t *problems, const char *node, const char *text)
{
    add_once(problems, json_sprintf("%s: %s", node, text));
}

struct summary { /* the last line of the answer */
    json_t *problems;
    json_t *missing; /* names of living nodes whose lines are not in the answer */
    bool partial;    /* some log was not searched far enough back for its last lines */
    int cursor_rc;
    char cursor[LOG_CURSOR_MAX];
};

static bool has_page(const struct asked *a)
{
    return a->text != NULL && !a->malformed;
}

/* Fills @answers with the pages that came, and returns their number. */
static size_t read_pages(struct gathering *g, struct log_answer *answers, struct summary *summary)
{
    size_t count = 0;
    struct err err;

    for (size_t i = 0; i < g->count; i++) {
        struct asked *a = &g->asked[i];
        if (a->text != NULL &&
            log_page_read(a->text, a->size, &answers[count].page, &err) != ERR_NONE) {
            snprintf(a->problem, sizeof a->problem, "%s", err.text);
            a->malformed = true;
        }
        if (has_page(a)) {
            answers[count++].node = a->node;
            continue;
        }
        add_problem(summary->problems, a->node, a->problem);
        if (a->alive)
            add_once(summary->missing, json_string(a->node));
        g->missing += a->alive;
        if (a->part != NULL && summary->cursor_rc == ERR_NONE)
            summary->cursor_rc = log_cursor_keep(summary->cursor, a->key, a->part, a->part_len);
    }
    return count;
}

static void summarize_page(const struct log_answer *answer, const char *key, bool tail,
                           struct summary *summary)
{
    if (answer->page.skipped)
        add_problem(summary->problems, answer->node,
                    "some lines were deleted to free disk space before they were read");
    if (tail && answer->page.more) {
        summary->partial = true;
        add_problem(summary->problems, answer->node,
                    "only the newest part of the log was searched; ask for all lines to find more");
    }
    if (summary->cursor_rc == ERR_NONE)
        summary->cursor_rc = log_cursor_add(summary->cursor, key, &answer->page);
}

static void write_summary(struct gathering *g, struct summary *summary, bool more)
{
    json_t *end;
    char *text;

    if (summary->cursor_rc != ERR_NONE)
        add_problem(summary->problems, g->api->self->name,
                    "too many instances to follow: name one of them");
    end = json_pack("{s:s, s:s, s:s, s:b, s:o, s:o, s:b, s:b}", "apiVersion", API_VERSION, "kind",
                    "LogPage", "cursor", summary->cursor, "more", more && !summary->partial,
                    "problems", summary->problems, "missing", summary->missing, "partial",
                    summary->partial, "resumable", summary->cursor_rc == ERR_NONE);
    text = json_dumps(end, JSON_COMPACT);
    if (text != NULL)
        text_put(&g->merged, "%s\n", text);
    else
        g->merged.failed = true;
    free(text);
    json_decref(end);
}

static void run_merge(void *value, struct store *store)
{
    struct gathering *g = *(struct gathering **)value;
    struct log_answer *answers = calloc(g->count + 1, sizeof *answers);
    struct summary summary = {0};
    /* With a cursor its nodes go on; who is new to it shows all that it has: it is little. */
    struct log_merge merge = {.tail = g->cursor[0] == '\0' ? g->query.tail : 0,
                              .follow = g->query.follow};
    size_t count;

    (void)store;
    if (answers == NULL) {
        g->merged.failed = true;
        return;
    }
    summary.problems = json_array();
    summary.missing = json_array();
    count = read_pages(g, answers, &summary);
    log_merge(answers, count, &merge, emit, g);
    for (size_t i = 0, k = 0; i < g->count; i++) {
        if (!has_page(&g->asked[i]))
            continue;
        g->sources += answers[k].page.source_count;
        summarize_page(&answers[k++], g->asked[i].key, merge.tail > 0, &summary);
    }
    write_summary(g, &summary, merge.more);
    free(answers);
}

/* ---- on the loop's thread ---- */

static void free_gathering(uv_handle_t *timer)
{
    struct gathering *g = timer->data;

    for (size_t i = 0; i < g->count; i++)
        free(g->asked[i].text);
    free(g);
}

/* After the merge, and after the last answer. */
static void release(struct gathering *g)
{
    if (g->waiting == 0 && !g->merging && !uv_is_closing((uv_handle_t *)&g->timer))
        uv_close((uv_handle_t *)&g->timer, free_gathering);
}

/* A request of the page's: people read the answer. */
static bool is_page(const struct http_request *request)
{
    return strcmp(request->path, "/log") == 0;
}

static void merged(void *value)
{
    struct gathering *g = *(struct gathering **)value;
    size_t size = g->merged.size;
    char *text = text_take(&g->merged);
    bool empty = g->sources == 0 && (g->missing == 0 || !g->known || is_page(g->request));

    if (text == NULL) {
        api_reply_nomem(g->request);
    } else if (empty && (!g->query.follow || (!g->known && g->cursor[0] == '\0'))) {
        const char *problem = g->known ? "it has logged nothing yet"
                                       : "there is no workload or instance of that name. See "
                                         "agentctl apps";
        char absence[NODE_NAME_MAX + ERR_TEXT_MAX + 32];

        for (const struct asked *a = g->asked; a < g->asked + g->count; a++) {
            if (!a->alive) {
                snprintf(absence, sizeof absence, "its log is on %s, which %s", a->node,
                         a->problem);
                problem = absence;
            } else if (a->text == NULL || a->malformed) {
                problem = a->problem;
            }
        }
        if (is_page(g->request))
            api_log_page(g->api, g->request, g->query.name, NULL, problem);
        else
            uv_http_text(g->request, 404, "%s: %s\n", g->query.name, problem);
        free(text);
    } else if (is_page(g->request)) {
        api_log_page(g->api, g->request, g->query.name, text, NULL);
        free(text);
    } else {
        uv_http_reply(g->request, 200, "application/x-ndjson", text, size, NULL);
    }
    g->request = NULL;
    g->merging = false;
    release(g);
}

/* Long texts are dealt with on the thread of git, which reads the logs too. */
static void finish(struct gathering *g)
{
    struct err err;

    if (g->request != NULL && !g->merging && (g->waiting == 0 || g->late)) {
        g->merging = true;
        if (task_start(g->api->repository->git, run_merge, merged, &g, sizeof g, &err) !=
            ERR_NONE) {
            uv_http_text(g->request, 503, "%s\n", err.text);
            g->request = NULL;
            g->merging = false;
        }
    }
    release(g);
}

static void on_late(uv_timer_t *timer)
{
    struct gathering *g = timer->data;

    g->late = true;
    for (size_t i = 0; i < g->count; i++)
        if (!g->asked[i].came)
            snprintf(g->asked[i].problem, sizeof g->asked[i].problem, "no answer within %d s",
                     WAIT_MS / 1000);
    finish(g);
}

static void ask_next(struct gathering *g);

static void answered(void *context, int code, uint8_t *data, size_t size, const char *reason)
{
    struct asked *a = context;
    struct gathering *g = a->gathering;

    a->came = true;
    if (g->late || code != ERR_NONE || size > ANSWER_MAX) {
        free(data); /* the merge may be under way: nothing of it is touched */
        if (!g->late)
            snprintf(a->problem, sizeof a->problem, "%s",
                     code != ERR_NONE ? reason : "its answer is too large");
    } else {
        a->text = (char *)data;
        a->size = size;
    }
    ask_next(g);
}

static void ask(struct gathering *g, struct asked *a)
{
    struct log_query query = g->query;
    size_t share = PAGES_BYTES / g->count;

    memcpy(query.name, a->name, sizeof query.name);
    query.page_bytes = share < LOG_PAGE_MIN ? LOG_PAGE_MIN : share;
    if (query.page_bytes > LOG_PAGE_MAX)
        query.page_bytes = LOG_PAGE_MAX;
    if (a->part != NULL) {
        query.resume = a->part_len < sizeof query.cursor;
        snprintf(query.cursor, sizeof query.cursor, "%.*s", (int)a->part_len, a->part);
    }
    g->waiting++;
    wire_logs(g->api->wire, a->id, &query, answered, a);
}

/* The caller is counted in g->waiting until the end, because an answer may come at once. */
static void ask_next(struct gathering *g)
{
    if (!g->late)
        uv_timer_start(&g->timer, on_late, WAIT_MS, 0);
    while (!g->late && g->next < g->count && g->waiting <= API_PARALLEL_MAX) {
        struct asked *a = &g->asked[g->next++];
        if (a->alive)
            ask(g, a);
    }
    if (--g->waiting == 0)
        uv_timer_stop(&g->timer);
    finish(g);
}

/* A job has no instance between its runs, but their lines stay on the node. */
static bool has_run(const struct status_app *job, const struct status_node *node)
{
    for (size_t i = 0; i < job->run_count; i++)
        if (strcmp(job->runs[i].node_name, node->name) == 0)
            return true;
    return false;
}

static bool has_instance(const struct status *status, const struct status_node *node,
                         const char *name)
{
    for (size_t a = 0; a < status->app_count; a++) {
        const struct status_app *app = &status->apps[a];
        if (app->object != NULL && strcmp(app->name, name) == 0)
            return true; /* k3s may start a pod anywhere */
        if (strcmp(app->name, name) == 0 && has_run(app, node))
            return true;
        for (size_t i = app->first; i < app->first + app->count; i++)
            if (node_id_equal(status->instances[i].node, node->id) &&
                (strcmp(app->name, name) == 0 || strcmp(status->instances[i].name, name) == 0))
                return true;
    }
    return false;
}

static bool is_known(const struct status *status, const char *name)
{
    for (size_t a = 0; a < status->app_count; a++)
        if (strcmp(status->apps[a].name, name) == 0)
            return true;
    for (size_t i = 0; i < status->instance_count; i++)
        if (strcmp(status->instances[i].name, name) == 0)
            return true;
    return false;
}

/* At first all who live: an instance may have run anywhere. Later those who had something. */
static void select_nodes(struct gathering *g, const struct status *status, const char *name,
                         const char *only)
{
    bool is_of_app = strcmp(name, g->query.name) != 0;

    for (size_t i = 0; i < status->node_count; i++) {
        const struct status_node *node = &status->nodes[i];
        bool alive = node->self || node->state == STATUS_ALIVE || node->state == STATUS_SUSPECT;
        const char *part = NULL;
        size_t len = 0;
        bool runs = has_instance(status, node, name), had;
        struct asked *a = &g->asked[g->count];
        char key[sizeof a->key];

        snprintf(key, sizeof key, "%s%s%s", node->name, is_of_app ? "/" : "",
                 is_of_app ? name : "");
        had = log_cursor_find(g->cursor, key, &part, &len);
        if (node->role == VALUE_ROLE_WITNESS || (only != NULL && strcmp(only, node->name) != 0))
            continue;
        if ((g->cursor[0] != '\0' && len == 0 && !runs) || !(alive || had || runs || only != NULL))
            continue;
        *a = (struct asked){.gathering = g,
                            .id = node->id,
                            .alive = alive,
                            .came = !alive,
                            .part = part,
                            .part_len = len};
        snprintf(a->node, sizeof a->node, "%s", node->name);
        snprintf(a->name, sizeof a->name, "%s", name);
        memcpy(a->key, key, sizeof key);
        snprintf(a->problem, sizeof a->problem, "is %s", status_member_state_name(node->state));
        g->count++;
    }
}

/* Whether the workload at @index belongs to @app. Objects of k3s can share a name, which counts
 * once. */
static bool is_workload_of(const struct status *status, size_t index, const char *app)
{
    const struct status_app *workload = &status->apps[index];

    if (strcmp(workload->app, app) != 0 || strpbrk(workload->name, " ,:~") != NULL)
        return false;
    for (const struct status_app *other = status->apps; other < workload; other++)
        if (strcmp(other->app, app) == 0 && strcmp(other->name, workload->name) == 0)
            return false;
    return true;
}

/* The number of workloads that the name in @request stands for as an app's. */
static size_t count_workloads(const struct status *status, const struct http_request *request)
{
    const char *name = http_query(request, "name");
    size_t count = 0;

    if (name == NULL || api_query_number(request, "apps", 0) == 0 || is_known(status, name))
        return 0;
    for (size_t i = 0; i < status->app_count; i++)
        count += is_workload_of(status, i, name);
    return count;
}

/* ---- the request ---- */

static bool read_count(const struct http_request *request, const char *name, long long max,
                       long long *value)
{
    const char *text = http_query(request, name);
    char *end;

    if (text == NULL)
        return true;
    errno = 0;
    *value = strtoll(text, &end, 10);
    return errno == 0 && end != text && *end == '\0' && *value >= 0 && *value <= max;
}

static int read_query(const struct http_request *request, struct gathering *g, struct err *err)
{
    const char *name = http_query(request, "name");
    const char *level = http_query(request, "level");
    const char *after = http_query(request, "after");
    const char *search = is_page(request) ? http_query(request, "search") : NULL;
    long long lines = search != NULL && search[0] != '\0' ? PAGE_LOG_SEARCHED : 100;
    long long since = 0;
    long long follow = 0;
    long long previous = 0;

    if (name == NULL || strlen(name) >= sizeof g->query.name || strcspn(name, " ,:~") == 0 ||
        name[strcspn(name, " ,:~@")] != '\0')
        return err_set(err, ERR_INVALID, "name the workload: /v1/logs?name=rest-api");
    snprintf(g->query.name, sizeof g->query.name, "%s", name);
    if (!read_count(request, "lines", LOG_TAIL_MAX, &lines))
        return err_set(err, ERR_INVALID, "lines: a number up to %d is expected; 0: all",
                       LOG_TAIL_MAX);
    if (!read_count(request, "since", INT64_MAX, &since) ||
        !read_count(request, "follow", 1, &follow) ||
        !read_count(request, "previous", follow != 0 ? 0 : 1, &previous))
        return err_set(
            err, ERR_INVALID,
            "since: expected milliseconds since 1970; follow: 1; previous: 1, and not with follow");
    g->query.tail = (size_t)lines;
    g->query.since_ms = since;
    g->query.follow = follow != 0;
    g->query.previous = previous != 0;
    g->query.hides_probes = api_query_number(request, "probes", !is_page(request)) == 0;
    if (level != NULL && (g->query.level = log_level_find(level, strlen(level))) == 0)
        return err_set(err, ERR_INVALID,
                       "level: trace, debug, info, warning, error or fatal is expected");
    if (after != NULL && strlen(after) >= sizeof g->cursor)
        return err_set(err, ERR_INVALID, "after: the cursor is too long");
    snprintf(g->cursor, sizeof g->cursor, "%s", after != NULL ? after : "");
    return ERR_NONE;
}

void api_get_logs(struct api *api, struct http_request *request)
{
    const char *only = http_query(request, "node");
    struct status *status = self_status(api->self);
    size_t workloads = status != NULL ? count_workloads(status, request) : 0;
    size_t room = status != NULL ? status->node_count * (1 + workloads) : 0;
    struct gathering *g = status != NULL ? calloc(1, sizeof *g + room * sizeof g->asked[0]) : NULL;
    struct err err;
    int rc;

    if (g == NULL) {
        status_free(status);
        api_reply_nomem(request);
        return;
    }
    rc = read_query(request, g, &err);
    if (rc != ERR_NONE) {
        api_reply_error(request, &err);
        status_free(status);
        free(g);
        return;
    }
    g->api = api;
    g->request = request;
    g->is_for_page = is_page(request);
    g->known = workloads > 0 || is_known(status, g->query.name);
    g->waiting = 1;
    uv_timer_init(api->self->loop, &g->timer);
    g->timer.data = g;
    select_nodes(g, status, g->query.name,
                 only); /* a removed workload may have had an app's name */
    for (size_t i = 0; workloads > 0 && i < status->app_count; i++)
        if (is_workload_of(status, i, g->query.name))
            select_nodes(g, status, status->apps[i].name, only);
    status_free(status);
    if (g->count == 0 && only != NULL) {
        uv_http_text(request, 404, "there is no node %.64s. See agentctl members\n", only);
        g->request = NULL;
    }
    ask_next(g);
}
