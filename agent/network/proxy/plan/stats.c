#include "agent/network/proxy/plan/stats.h"

#include <stdlib.h>
#include <string.h>

#include "proto/base/array.h"

const uint32_t proxy_span_ms[PROXY_SPANS] = {1,   2,   5,   10,   20,   50,
                                             100, 200, 500, 1000, 5000, UINT32_MAX};

/* ---- "show stat": CSV with a header line ---- */

enum column {
    NAME,
    KIND,
    TOTAL,
    RATE,
    OPEN,
    HTTP_200,
    HTTP_300,
    HTTP_400,
    HTTP_500,
    CONNECT,
    ANSWER,
    COLUMNS
};

static const char *const columns[COLUMNS] = {
    [NAME] = "# pxname",     [KIND] = "svname",       [TOTAL] = "stot",
    [RATE] = "rate",         [OPEN] = "scur",         [HTTP_200] = "hrsp_2xx",
    [HTTP_300] = "hrsp_3xx", [HTTP_400] = "hrsp_4xx", [HTTP_500] = "hrsp_5xx",
    [CONNECT] = "econ",      [ANSWER] = "eresp"};

struct cell {
    const char *text;
    size_t len;
};

/* Reads the next cell of the line at *text. Returns false at the end of the line. */
static bool next_cell(const char **text, struct cell *cell)
{
    if (**text == '\n' || **text == '\0')
        return false;
    *cell = (struct cell){*text, strcspn(*text, ",\n")};
    *text += cell->len + ((*text)[cell->len] == ',');
    return true;
}

static bool cell_equals(const struct cell *cell, const char *text)
{
    return cell->len == strlen(text) && memcmp(cell->text, text, cell->len) == 0;
}

static const char *next_line(const char *text)
{
    text += strcspn(text, "\n");
    return *text == '\n' ? text + 1 : text;
}

/* Finds the index of each column; -1 if it is missing. */
static bool find_columns(const char *line, int at[COLUMNS])
{
    struct cell cell;

    for (int i = 0; i < COLUMNS; i++)
        at[i] = -1;
    for (int n = 0; next_cell(&line, &cell); n++)
        for (int i = 0; i < COLUMNS; i++)
            if (cell_equals(&cell, columns[i]))
                at[i] = n;
    return at[NAME] >= 0 && at[KIND] >= 0;
}

static uint64_t parse_number(const struct cell *cell)
{
    return cell->len > 0 ? strtoull(cell->text, NULL, 10) : 0;
}

static void read_line(const char *line, const int at[COLUMNS], struct cell found[COLUMNS])
{
    struct cell cell;

    memset(found, 0, COLUMNS * sizeof *found);
    for (int n = 0; next_cell(&line, &cell); n++)
        for (int i = 0; i < COLUMNS; i++)
            if (at[i] == n)
                found[i] = cell;
}

/* HAProxy answers a failed connection or response with a 5xx of its own and counts both, so the
 * sum would count such a request twice. A TCP service has no 5xx. */
static uint64_t count_errors(const struct cell found[COLUMNS])
{
    uint64_t responses = parse_number(&found[HTTP_500]);
    uint64_t failures = parse_number(&found[CONNECT]) + parse_number(&found[ANSWER]);

    return responses > failures ? responses : failures;
}

/* A client can provoke a reset of a TCP connection, so that does not count. */
static void count_answers(const struct cell found[COLUMNS], struct proxy_stat *stat)
{
    if (found[HTTP_500].len == 0) {
        stat->failed = parse_number(&found[CONNECT]);
        stat->good = stat->requests > stat->failed ? stat->requests - stat->failed : 0;
        return;
    }
    stat->good = parse_number(&found[HTTP_200]) + parse_number(&found[HTTP_300]);
    stat->refused = parse_number(&found[HTTP_400]);
    stat->failed = parse_number(&found[HTTP_500]);
}

static bool is_service(const struct cell *name)
{
    return name->len > 0 && name->len < PROXY_NAME_MAX &&
           (memchr(name->text, '.', name->len) != NULL || cell_equals(name, PROXY_K3S) ||
            cell_equals(name, PROXY_INGRESS));
}

static int read_stat(const char *text, struct proxy_stats *stats)
{
    int at[COLUMNS];
    size_t capacity = 0;

    if (!find_columns(text, at))
        return ERR_INVALID;
    for (text = next_line(text); *text != '\0'; text = next_line(text)) {
        struct cell found[COLUMNS];
        struct proxy_stat *stat;
        read_line(text, at, found);
        if (!cell_equals(&found[KIND], "BACKEND") || !is_service(&found[NAME]))
            continue;
        stat = array_grow(stats->list, stats->count, &capacity, sizeof *stat);
        if (stat == NULL)
            return ERR_NOMEM;
        stats->list = stat;
        stat = &stats->list[stats->count++];
        *stat = (struct proxy_stat){.requests = parse_number(&found[TOTAL]),
                                    .errors = count_errors(found),
                                    .rate = (uint32_t)parse_number(&found[RATE]),
                                    .open = (uint32_t)parse_number(&found[OPEN]),
                                    .p95_ms = -1};
        memcpy(stat->name, found[NAME].text, found[NAME].len);
        count_answers(found, stat);
    }
    return ERR_NONE;
}

/* ---- "show table": "… key=api.http … gpc0_rate(60000)=…" ---- */

static struct proxy_stat *find_stat(const struct proxy_stats *stats, const char *name, size_t len)
{
    for (size_t i = 0; i < stats->count; i++)
        if (strlen(stats->list[i].name) == len && memcmp(stats->list[i].name, name, len) == 0)
            return &stats->list[i];
    return NULL;
}

/* Returns the upper bound of the bucket that holds the 95th percentile. */
static int32_t estimate_p95(const uint32_t spans[PROXY_SPANS])
{
    uint64_t all = 0;
    uint64_t sum = 0;

    for (int i = 0; i < PROXY_SPANS; i++)
        all += spans[i];
    for (int i = 0; i < PROXY_SPANS && all > 0; i++) {
        sum += spans[i];
        if (100 * sum >= 95 * all)
            return (int32_t)(i + 1 < PROXY_SPANS ? proxy_span_ms[i] : 2 * proxy_span_ms[i - 1]);
    }
    return -1;
}

static void read_spans(const char *line, size_t len, struct proxy_stat *stat)
{
    const char *end = line + len;
    const char *at = line;

    for (int i = 0; i < PROXY_SPANS; i++) {
        at = memmem(at, (size_t)(end - at), "_rate(", strlen("_rate("));
        if (at == NULL)
            return;
        at += strcspn(at, "=\n");
        if (*at != '=')
            return;
        stat->spans[i] = (uint32_t)strtoul(at + 1, NULL, 10);
    }
    stat->p95_ms = estimate_p95(stat->spans);
}

static void read_unsupported(const char *line, size_t len, struct proxy_stat *stat)
{
    static const char name[] = " gpc" PROXY_UNSUPPORTED "=";
    const char *at = memmem(line, len, name, strlen(name));
    uint64_t count = at != NULL ? strtoull(at + strlen(name), NULL, 10) : 0;

    stat->refused += count;
    stat->failed -= count < stat->failed ? count : stat->failed;
}

static void read_table(const char *text, struct proxy_stats *stats)
{
    for (; *text != '\0'; text = next_line(text)) {
        size_t len = strcspn(text, "\n");
        const char *key = memmem(text, len, "key=", strlen("key="));
        struct proxy_stat *stat =
            key != NULL ? find_stat(stats, key + 4, strcspn(key + 4, " \n")) : NULL;
        if (stat == NULL)
            continue;
        read_spans(text, len, stat);
        read_unsupported(text, len, stat);
    }
}

int proxy_stats_read(const char *stat, const char *table, struct proxy_stats *stats)
{
    int rc;

    *stats = (struct proxy_stats){0};
    rc = read_stat(stat, stats);
    if (rc != ERR_NONE)
        proxy_stats_free(stats);
    else
        read_table(table, stats);
    return rc;
}

void proxy_stats_free(struct proxy_stats *stats)
{
    free(stats->list);
    *stats = (struct proxy_stats){0};
}

const struct proxy_stat *proxy_stats_find(const struct proxy_stats *stats, const char *service)
{
    return find_stat(stats, service, strlen(service));
}

/* In "show sess all", a session is a line "0xID: …" followed by indented lines. The one that starts
 * with "frontend=" ends with the address that the client connected to: " addr=10.77.0.50:80". */

static bool is_connected_to(const char *line, size_t len, const struct addr *vips, size_t count)
{
    const char *at = memmem(line, len, " addr=", strlen(" addr="));
    char text[ADDR_TEXT];
    size_t size;

    if (at == NULL)
        return false;
    at += strlen(" addr=");
    size = strcspn(at, ":\n ");
    for (size_t i = 0; i < count; i++) {
        addr_format_ip(&vips[i], text);
        if (strlen(text) == size && memcmp(at, text, size) == 0)
            return true;
    }
    return false;
}

void proxy_sessions_end(const char *sessions, const struct addr *vips, size_t count,
                        struct text *commands)
{
    static const char side[] = "  frontend=";
    const char *id = NULL;

    for (; *sessions != '\0'; sessions = next_line(sessions)) {
        size_t len = strcspn(sessions, "\n");
        if (len > 2 && memcmp(sessions, "0x", 2) == 0)
            id = sessions;
        if (id != NULL && len > strlen(side) && memcmp(sessions, side, strlen(side)) == 0 &&
            is_connected_to(sessions, len, vips, count))
            text_put(commands, "shutdown session %.*s\n", (int)strspn(id, "0123456789abcdefx"), id);
    }
}
