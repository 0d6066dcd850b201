/* Lists the events of this node or of the whole cluster. */
#include <stdlib.h>
#include <string.h>

#include "agent/daemon/api/inside.h"
#include "agent/sys/os_clock.h"

#define DUPLICATE_WINDOW 64             /* events searched for a duplicate from another node */
#define SAME_MS 30000                   /* maximum time between duplicates */
#define OTHERS_MS 20000                 /* between queries of the other nodes for the page */
#define ORDER_MAX ((json_int_t)1 << 53) /* jq and JavaScript read larger numbers inexactly */

static json_t *event_json(const struct journal_event *event)
{
    return json_pack("{s:I, s:o, s:s, s:s, s:s}", "number", (json_int_t)event->number, "time",
                     status_json_time(event->time_ms / 1000), "severity",
                     journal_severity(event->severity), "subject", event->subject, "text",
                     event->text);
}

json_t *api_events(const struct api *api, uint64_t since, uint64_t limit)
{
    const struct journal *journal = api->journal;
    json_t *items = json_array();

    if (since > journal->count) /* a number from an earlier run */
        since = 0;
    if (journal->count - since > limit)
        since = journal->count - limit;
    for (uint64_t number = since + 1; number <= journal->count; number++) {
        const struct journal_event *event = journal_find(journal, number);
        if (event != NULL)
            json_array_append_new(items, event_json(event));
    }
    return items;
}

/* ---- answering a peer's query ---- */

/* A cursor, "START.NUMBER.TIME" of the last event read. Numbers restart with the agent, so unread
 * events of an earlier run are found by time. If START is 0, only the time counts. */
struct cursor {
    unsigned long long start, number;
    long long time_ms;
};

static bool parse_cursor(const char *text, struct cursor *cursor)
{
    char *end;

    if (text == NULL)
        return false;
    cursor->start = strtoull(text, &end, 10);
    cursor->number = *end == '.' ? strtoull(end + 1, &end, 10) : 0;
    cursor->time_ms = *end == '.' ? strtoll(end + 1, &end, 10) : 0;
    return *end == '\0';
}

static bool is_read(const struct api *api, const struct cursor *cursor,
                    const struct journal_event *event)
{
    if (cursor->start == api->journal->start)
        return event->number <= cursor->number;
    return event->time_ms <= cursor->time_ms &&
           (cursor->start == 0 || event->number <= api->journal->loaded);
}

json_t *api_answer_events(struct api *api, const json_t *arguments, struct err *err)
{
    const struct journal *journal = api->journal;
    const char *after = json_string_value(json_object_get(arguments, "after"));
    json_int_t limit = json_integer_value(json_object_get(arguments, "limit"));
    const struct journal_event *newest = journal_find(journal, journal->count);
    json_t *items = json_array();
    uint64_t number = journal->count;
    struct cursor cursor;
    bool resumes = parse_cursor(after, &cursor);

    (void)err;
    while (limit-- > 0 && journal_find(journal, number) != NULL &&
           !(resumes && is_read(api, &cursor, journal_find(journal, number))))
        number--;
    while (number++ < journal->count) {
        const struct journal_event *event = journal_find(journal, number);
        json_t *item = event_json(event);
        json_object_set_new(item, "timeMs", json_integer(event->time_ms));
        json_object_set_new(item, "order", json_integer(event->order));
        json_array_append_new(items, item);
    }
    return json_pack("{s:o, s:o}", "items", items, "place",
                     json_sprintf("%llu.%llu.%lld", (unsigned long long)api->journal->start,
                                  (unsigned long long)journal->count,
                                  newest != NULL ? (long long)newest->time_ms : 0));
}

/* ---- merging the events of all nodes ---- */

struct source { /* the events of a node, oldest first */
    const char *node;
    json_t *items;
    size_t next;
};

static json_int_t order_of(const json_t *item)
{
    json_int_t order = json_integer_value(json_object_get(item, "order"));

    return order > 0 && order < ORDER_MAX ? order : 0;
}

/* Returns the source whose next event is oldest. Each node's order is kept even if clocks
 * differ. */
static struct source *oldest_source(struct source *sources, size_t count)
{
    struct source *found = NULL;
    json_int_t least = 0;

    for (size_t i = 0; i < count; i++) {
        const json_t *item = json_array_get(sources[i].items, sources[i].next);
        json_int_t time = order_of(item);
        if (item != NULL && (found == NULL || time < least)) {
            found = &sources[i];
            least = time;
        }
    }
    return found;
}

/* If another node reported the same event, adds @node to that event's "also" list and returns
 * true. */
static bool merge_duplicate(json_t *items, const json_t *item, const char *node)
{
    static const char *const same[] = {"severity", "subject", "text"};
    json_int_t time = json_integer_value(json_object_get(item, "timeMs"));

    for (size_t i = json_array_size(items), left = DUPLICATE_WINDOW; i-- > 0 && left-- > 0;) {
        json_t *before = json_array_get(items, i);
        json_t *also = json_object_get(before, "also");
        bool equal = strcmp(json_string_value(json_object_get(before, "node")), node) != 0 &&
                     time - json_integer_value(json_object_get(before, "timeMs")) < SAME_MS;
        for (size_t k = 0; equal && k < sizeof same / sizeof same[0]; k++)
            equal = json_equal(json_object_get(before, same[k]), json_object_get(item, same[k]));
        for (size_t k = 0; equal && k < json_array_size(also);
             k++) /* a repeat on one node is a new event */
            equal = strcmp(json_string_value(json_array_get(also, k)), node) != 0;
        if (!equal)
            continue;
        if (also == NULL)
            json_object_set_new(before, "also", also = json_array());
        json_array_append_new(also, json_string(node));
        return true;
    }
    return false;
}

/* Appends the events of all nodes but @except to @items, ordered by time. @except and @problems may
 * be NULL. */
static void merge_events(json_t *items, const json_t *answers, const char *except, json_t *cursors,
                         json_t *problems)
{
    struct source *sources = calloc(json_array_size(answers) + 1, sizeof *sources);
    struct source *source;
    const json_t *one;
    size_t count = 0, i;

    json_array_foreach(answers, i, one)
    {
        const char *node = json_string_value(json_object_get(one, "node"));
        const json_t *answer = json_object_get(one, "answer");
        if (answer == NULL)
            json_array_append_new(
                problems,
                json_sprintf("%s: %s", node, json_string_value(json_object_get(one, "problem"))));
        else if (sources != NULL && (except == NULL || strcmp(node, except) != 0))
            sources[count++] = (struct source){node, json_object_get(answer, "items"), 0};
        json_object_set(cursors, node, json_object_get(answer, "place"));
    }
    while (sources != NULL && (source = oldest_source(sources, count)) != NULL) {
        json_t *item = json_array_get(source->items, source->next++);
        if (merge_duplicate(items, item, source->node))
            continue;
        json_object_set_new(item, "node", json_string(source->node));
        json_array_append(items, item);
    }
    free(sources);
}

static void keep_newest(json_t *items, size_t limit)
{
    while (json_array_size(items) > limit)
        json_array_remove(items, 0);
}

/* Scripts tell new events by a "number" that is unique and rises. Whatever this node reports later
 * gets a higher one, even if another node's clock is ahead. */
static void number_events(struct journal *journal, json_t *items)
{
    json_int_t number = 0;
    json_t *item;
    size_t i;

    json_array_foreach(items, i, item)
    {
        number = order_of(item) > number ? order_of(item) : number + 1;
        json_object_set(item, "nodeNumber", json_object_get(item, "number"));
        json_object_set_new(item, "number", json_integer(number));
        json_object_del(item, "order");
        json_object_del(item, "timeMs");
    }
    if (number > journal->order)
        journal->order = number;
}

static void reply_all(struct api *api, struct http_request *request, const json_t *answers)
{
    json_t *items = json_array(), *problems = json_array(), *cursors = json_object();

    merge_events(items, answers, NULL, cursors, problems);
    number_events(api->journal, items);
    keep_newest(items, (size_t)api_query_number(request, "limit", API_LIST_DEFAULT));
    api_reply_json(request,
                   json_pack("{s:s, s:s, s:o, s:o, s:o}", "apiVersion", API_VERSION, "kind",
                             "EventList", "items", items, "places", cursors, "problems", problems));
}

void api_get_events(struct api *api, struct http_request *request)
{
    long since = api_query_number(request, "since", 0);
    long limit = api_query_number(request, "limit", API_LIST_DEFAULT);
    const char *after = http_query(request, "after");

    if (api_query_number(request, "flock", 0) == 0 || api->self->node == NULL || api->self->revoked)
        api_reply_json(request, status_json_list("EventList", api_events(api, (uint64_t)since,
                                                                         (uint64_t)limit)));
    else
        api_query_nodes(api, request, "events",
                        json_pack("{s:I, s:o*}", "limit", (json_int_t)limit, "after",
                                  after != NULL ? json_loads(after, 0, NULL) : NULL),
                        api_query_number(request, "near", 0) != 0 ? api->self->name
                                                                  : http_query(request, "node"),
                        reply_all);
}

/* ---- for the page ---- */

static void cache_others(struct api *api, struct http_request *request, const json_t *answers)
{
    (void)request;
    if (api->others != NULL && !api->self->stopping) {
        merge_events(api->others, answers, api->self->name, api->others_cursors, NULL);
        keep_newest(api->others, API_LIST_DEFAULT);
    }
}

const json_t *api_others_events(struct api *api)
{
    int64_t now = os_clock_now().ms;

    if (api->self->node == NULL || api->self->revoked || api->self->stopping)
        return NULL;
    if (api->others == NULL) {
        api->others = json_array();
        api->others_cursors = json_object();
        api->others_queried_ms = now - OTHERS_MS;
    }
    if (now - api->others_queried_ms >= OTHERS_MS) {
        api->others_queried_ms = now;
        api_query_nodes(
            api, NULL, "events",
            json_pack("{s:i, s:O}", "limit", API_LIST_DEFAULT, "after", api->others_cursors), NULL,
            cache_others);
    }
    return api->others;
}
