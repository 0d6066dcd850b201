/* The last 24 hours: sparklines next to nodes, workloads and addresses, and each app's
 * availability. */
#include "agent/daemon/web/page_parts.h"

#include <stdio.h>
#include <string.h>

#define POINTS 48                      /* per sparkline at most, and per availability bar */
#define SLOTS (HISTORY_SLOTS / POINTS) /* per segment of an availability bar */
#define HEIGHT 16
#define PATH_MAX_BYTES (POINTS * 12)

static const struct trend {
    const char *name;
    const char *unit;
    unsigned top;  /* the least value at the top of the y axis */
    bool is_count; /* events per slot: drawn as bars and labelled with the sum */
} trends[] = {
    [HISTORY_CPU] = {"CPU", " %", 100, false},
    [HISTORY_MEMORY] = {"Memory", " %", 100, false},
    [HISTORY_DISK] = {"Disk", " %", 100, false},
    [HISTORY_TEMPERATURE] = {"Temperature", " °C", 90, false},
    [HISTORY_RTT] = {"Round trip", " ms", 20, false},
    [HISTORY_LOSS] = {"Loss", " %", 20, false},
    [HISTORY_RESTARTS] = {"Restarts", "", 1, true},
    [HISTORY_MOVES] = {"Moves", "", 1, true},
};

struct sparkline {
    uint16_t points[POINTS]; /* oldest first */
    unsigned count;          /* of points; they are stretched over the whole width */
    unsigned minutes;        /* that they cover */
    uint16_t newest;         /* HISTORY_NONE: nothing is known */
    unsigned highest;
    unsigned sum;
};

static void collect_points(const struct history *history, const struct history_series *series,
                           struct sparkline *sparkline)
{
    size_t known = HISTORY_SLOTS, step;

    while (known > 0 && history_value(history, series, known - 1) == HISTORY_NONE)
        known--;
    step = known > POINTS ? (known + POINTS - 1) / POINTS : 1;
    *sparkline = (struct sparkline){.newest = HISTORY_NONE,
                                    .count = (unsigned)((known + step - 1) / step),
                                    .minutes = (unsigned)known * HISTORY_SLOT_S / 60};
    for (size_t i = 0; i < POINTS; i++)
        sparkline->points[i] = HISTORY_NONE;
    for (size_t age = known; age-- > 0;) {
        uint16_t value = history_value(history, series, age);
        uint16_t *point = &sparkline->points[sparkline->count - 1 - age / step];
        if (value == HISTORY_NONE)
            continue;
        if (*point == HISTORY_NONE || *point < value)
            *point = value;
        sparkline->newest = value;
        sparkline->sum += value;
        sparkline->highest = value > sparkline->highest ? value : sparkline->highest;
    }
    /* A short history is drawn from the single samples, which are a minute apart. */
    if (known > 0 && series->recent_count > 0 && sparkline->minutes <= HISTORY_RECENT) {
        memcpy(sparkline->points, series->recent, series->recent_count * sizeof *series->recent);
        sparkline->count = sparkline->minutes = series->recent_count;
    }
}

static void draw_path(const struct trend *trend, const struct sparkline *sparkline,
                      char path[PATH_MAX_BYTES])
{
    unsigned top = sparkline->highest > trend->top ? sparkline->highest : trend->top;
    bool pen = false; /* the previous point had a value */
    size_t used = 0;

    path[0] = '\0';
    for (unsigned i = 0; i < sparkline->count; i++) {
        unsigned up = sparkline->points[i] == HISTORY_NONE
                          ? 0
                          : (sparkline->points[i] * HEIGHT + top - 1) / top;
        up = up < HEIGHT ? up : HEIGHT;
        if (sparkline->points[i] == HISTORY_NONE || (trend->is_count && up == 0)) {
            pen = false;
            continue;
        }
        if (trend->is_count)
            snprintf(path + used, PATH_MAX_BYTES - used, "M%u.5 %uv-%u", i, HEIGHT, up);
        else if (pen)
            snprintf(path + used, PATH_MAX_BYTES - used, "L%u %u", i + 1, HEIGHT - up);
        else
            snprintf(path + used, PATH_MAX_BYTES - used, "M%u %uh1", i, HEIGHT - up);
        used += strlen(path + used);
        pen = !trend->is_count;
    }
}

/* The node's current reading if there is one, else @newest, which is the maximum of its slot. */
static uint16_t get_current_value(const struct status *status, enum history_metric metric,
                                  const char *subject, uint16_t newest)
{
    const struct status_node *node = NULL;

    for (size_t i = 0; i < status->node_count; i++)
        if (strcmp(status->nodes[i].name, subject) == 0)
            node = &status->nodes[i];
    if (node == NULL || node->state != STATUS_ALIVE)
        return newest;
    if (metric == HISTORY_CPU && node->load.cpu_pct != VALUE_LOAD_NONE)
        return node->load.cpu_pct;
    if (metric == HISTORY_TEMPERATURE && node->load.temperature != VALUE_LOAD_NONE)
        return node->load.temperature;
    return metric == HISTORY_RTT && node->rtt_ms >= 0 ? (uint16_t)node->rtt_ms : newest;
}

void page_trend(struct html *html, const struct page *page, enum history_metric metric,
                const char *subject)
{
    const struct history_series *series = history_find(page->history, metric, subject);
    const struct trend *trend = &trends[metric];
    char path[PATH_MAX_BYTES], span[16];
    struct sparkline sparkline;

    collect_points(page->history, series, &sparkline);
    if (sparkline.newest == HISTORY_NONE || (trend->is_count && sparkline.sum == 0))
        return;
    draw_path(trend, &sparkline, path);
    sparkline.newest = get_current_value(page->status, metric, subject, sparkline.newest);
    html->calm = true;
    snprintf(span, sizeof span, sparkline.minutes < 120 ? "%u min" : "%u hours",
             sparkline.minutes < 120 ? sparkline.minutes : (sparkline.minutes + 59) / 60);
    html_put(html,
             "<p class=\"trend\" data-calm><span>%s%s%s</span> <b>%u%s</b>"
             "<svg viewBox=\"0 -1 %u %d\" preserveAspectRatio=\"none\" role=\"img\">"
             "<title>the last %s: %s %u%s</title><path d=\"%s\"/></svg></p>",
             trend->name, trend->is_count ? " in " : "", trend->is_count ? span : "",
             trend->is_count ? sparkline.sum : (unsigned)sparkline.newest, trend->unit,
             sparkline.count, HEIGHT + 2, span, trend->is_count ? "total" : "at most",
             trend->is_count ? sparkline.sum : sparkline.highest, trend->unit, path);
    html->calm = false;
}

/* The CSS class of a segment, or "" if it has no samples. Adds its samples to @total. */
static const char *read_segment(const struct history *history, const struct history_series *series,
                                size_t segment, struct availability *total)
{
    struct availability before = *total;

    for (size_t i = 0; i < SLOTS; i++) {
        struct availability slot = history_availability(
            history_value(history, series, (POINTS - 1 - segment) * SLOTS + i));

        total->samples += slot.samples;
        total->down += slot.down;
        total->degraded += slot.degraded;
    }
    if (total->down > before.down)
        return "bad";
    if (total->degraded > before.degraded)
        return "warn";
    return total->samples > before.samples ? "ok" : "";
}

static void put_minutes(struct html *html, unsigned minutes)
{
    if (minutes < 120)
        html_put(html, "%u min", minutes);
    else
        html_put(html, "%u h", (minutes + 30) / 60);
}

/* A short history has wide segments. A red one stays red only for its share of outages, but at
 * least as wide as a segment of a whole day. @count is the number of segments in the bar. */
static void narrow_outage(struct html *html, const struct page *page,
                          const struct history_series *series, unsigned segment, unsigned count)
{
    struct availability own = {0};
    unsigned red_pct, least_pct = count * 100 / POINTS;

    (void)read_segment(page->history, series, segment, &own);
    if (own.down == 0 || own.down >= own.samples)
        return;
    red_pct = own.down * 100 / own.samples;
    red_pct = red_pct > least_pct ? red_pct : least_pct;
    if (red_pct < 100)
        html_put(html, "<path class=\"%s\" d=\"M%u.%u%u .5H%u\"/>",
                 own.degraded > 0 ? "warn" : "ok", segment, red_pct / 10, red_pct % 10,
                 segment + 1);
}

void page_availability(struct html *html, const struct page *page, const char *app)
{
    const struct history_series *series = history_find(page->history, HISTORY_AVAILABILITY, app);
    struct availability total = {0};
    const char *tones[POINTS];
    unsigned permille, first = 0;

    for (size_t i = 0; i < POINTS; i++)
        tones[i] = read_segment(page->history, series, i, &total);
    if (total.samples == 0 || total.down > total.samples)
        return;
    if (series->was_down) { /* the next sample will count it, but that is up to a minute away */
        total.samples++;
        total.down++;
        tones[POINTS - 1] = "bad";
    }
    while (first < POINTS - 1 && tones[first][0] == '\0') /* the bar begins with the first sample */
        first++;
    permille = (total.samples - total.down) * 1000 / total.samples;
    html->calm = true;
    html_put(html,
             "<p class=\"uptime\" data-calm><svg viewBox=\"%u 0 %u 1\" "
             "preserveAspectRatio=\"none\" aria-hidden=\"true\">",
             first, POINTS - first);
    for (unsigned i = 0, end; i < POINTS; i = end) {
        for (end = i + 1; end < POINTS && strcmp(tones[end], tones[i]) == 0; end++)
            ;
        if (tones[i][0] != '\0')
            html_put(html, "<path class=\"%s\" d=\"M%u .5H%u\"/>", tones[i], i, end);
    }
    for (unsigned i = first; i < POINTS; i++)
        narrow_outage(html, page, series, i, POINTS - first);
    /* There is one sample a minute, so their number is the time that was measured. */
    html_put(html, "</svg>%u.%u %% up in ", permille / 10, permille % 10);
    put_minutes(html, total.samples);
    if (total.degraded > 0) {
        html_raw(html, ", degraded for ");
        put_minutes(html, total.degraded);
    }
    html_raw(html, "</p>");
    html->calm = false;
}
