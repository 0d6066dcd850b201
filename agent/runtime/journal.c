#include "agent/runtime/journal.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/runtime/task.h"
#include "agent/sys/os_clock.h"
#include "proto/base/shorten.h"
#include "proto/base/unicode.h"

#define BATCH_DELAY_MS 2000 /* events are written in batches to limit flash wear */
#define REPEAT_MS 60000     /* a repeated report is dropped within this time, */
#define REPEAT_WINDOW 16    /* if the original is among this many newest events */

struct event_batch {
    struct journal *journal;
    size_t count;
    struct store_event events[64];
    int rc;
    struct err err;
};

void journal_open(struct journal *journal, uv_loop_t *loop, void (*changed)(void *context),
                  void *context)
{
    journal->start = (uint64_t)os_clock_wall_ms();
    journal->changed = changed;
    journal->changed_context = context;
    uv_timer_init(loop, &journal->timer);
    journal->timer.data = journal;
}

const char *journal_severity(enum effect_severity severity)
{
    static const char *const names[] = {
        [EFFECT_INFO] = "info", [EFFECT_WARNING] = "warning", [EFFECT_ERROR] = "error"};

    return names[severity];
}

const struct journal_event *journal_find(const struct journal *journal, uint64_t number)
{
    if (number == 0 || number > journal->count || journal->count - number >= JOURNAL_EVENTS_MAX)
        return NULL;
    return &journal->events[number % JOURNAL_EVENTS_MAX];
}

/* ---- storing events ---- */

static void run_batch(void *value, struct store *store)
{
    struct event_batch *batch = value;

    batch->rc = store_events_append(store, batch->events, batch->count, &batch->err);
}

/* Prints directly, because the journal would try to store an event about the failure too. */
static void report_failure(const struct err *err)
{
    fprintf(stderr, "error   store: events are not kept: %s\n", err->text);
}

static void batch_done(void *value)
{
    struct event_batch *batch = value;

    if (batch->rc != ERR_NONE)
        report_failure(&batch->err);
    batch->journal->written(batch->journal->written_context, batch->rc);
}

void journal_flush(struct journal *journal)
{
    struct event_batch *batch = journal->batch;
    struct err err;

    if (batch == NULL)
        return;
    journal->batch = NULL;
    if (task_start(journal->store, run_batch, batch_done, batch, sizeof *batch, &err) != ERR_NONE)
        report_failure(&err);
    free(batch);
}

static void on_batch(uv_timer_t *timer)
{
    journal_flush(timer->data);
}

void journal_attach_store(struct journal *journal, struct worker *store,
                          void (*written)(void *context, int rc), void *context)
{
    assert(journal->store == NULL && store != NULL);
    journal->store = store;
    journal->written = written;
    journal->written_context = context;
}

void journal_close(struct journal *journal)
{
    journal_flush(journal);
    journal->store = NULL;
    uv_close((uv_handle_t *)&journal->timer, NULL);
}

static void add_to_batch(struct journal *journal, const struct journal_event *event)
{
    struct event_batch *batch = journal->batch;
    struct store_event *to;

    if (journal->store == NULL)
        return;
    if (batch == NULL) {
        batch = journal->batch = calloc(1, sizeof *batch);
        if (batch == NULL)
            return;
        batch->journal = journal;
        uv_timer_start(&journal->timer, on_batch, BATCH_DELAY_MS, 0);
    }
    to = &batch->events[batch->count++];
    to->time_ms = event->time_ms;
    to->severity = (enum store_severity)((int)event->severity + STORE_INFO);
    snprintf(to->subject, sizeof to->subject, "%s", event->subject);
    snprintf(to->text, sizeof to->text, "%s", event->text);
    snprintf(to->kind, sizeof to->kind, "%.*s", (int)strcspn(event->subject, "/"), event->subject);
    if (batch->count == sizeof batch->events / sizeof batch->events[0])
        journal_flush(journal);
}

/* ---- adding events ---- */

static struct journal_event *add_event(struct journal *journal, int64_t time_ms)
{
    uint64_t number = ++journal->count;
    struct journal_event *event = &journal->events[number % JOURNAL_EVENTS_MAX];

    journal->order = time_ms * 1000 > journal->order ? time_ms * 1000 : journal->order + 1;
    event->number = number;
    event->time_ms = time_ms;
    event->order = journal->order;
    return event;
}

void journal_load(struct journal *journal, const struct store_event *events, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        struct journal_event *event = add_event(journal, events[i].time_ms);
        event->severity = (enum effect_severity)((int)events[i].severity - STORE_INFO);
        snprintf(event->subject, sizeof event->subject, "%s", events[i].subject);
        snprintf(event->text, sizeof event->text, "%.*s", EFFECT_TEXT_MAX - 1, events[i].text);
    }
    journal->loaded = journal->count;
}

/* Replaces control characters. Text from peers and git must stay one line, without escape codes. */
static void replace_controls(char *text)
{
    for (; *text != '\0'; text++)
        if ((unsigned char)*text < ' ' || *text == 0x7f)
            *text = ' ';
}

void journal_note(struct journal *journal, enum effect_severity severity, const char *subject,
                  const char *text)
{
    /* The line prefixes that journald reads as priorities (sd-daemon(3)). */
    static const int priorities[] = {[EFFECT_INFO] = 6, [EFFECT_WARNING] = 4, [EFFECT_ERROR] = 3};
    struct journal_event *event = add_event(journal, os_clock_wall_ms());

    event->severity = severity;
    snprintf(event->subject, sizeof event->subject, "%s", subject);
    snprintf(event->text, sizeof event->text, "%s", text);
    replace_controls(event->subject);
    replace_controls(utf8_repair(event->text));
    if (getenv("JOURNAL_STREAM") != NULL)
        fprintf(stderr, "<%d>%s: %s\n", priorities[severity], event->subject, event->text);
    else
        fprintf(stderr, "%-7s %s: %s\n", journal_severity(severity), event->subject, event->text);
    add_to_batch(journal, event);
    journal->changed(journal->changed_context);
}

/* Without this check, a persistent failure would fill the journal and wear out the flash. */
static bool is_repeat(const struct journal *journal, const char *subject, const char *text)
{
    int64_t now = os_clock_wall_ms();

    for (uint64_t back = 0; back < REPEAT_WINDOW && back < journal->count; back++) {
        const struct journal_event *event = journal_find(journal, journal->count - back);
        if (event->time_ms <= now && now - event->time_ms < REPEAT_MS &&
            strcmp(event->subject, subject) == 0 && strcmp(event->text, text) == 0)
            return true;
    }
    return false;
}

void journal_report(struct journal *journal, enum effect_severity severity, const char *subject,
                    const char *format, ...)
{
    char text[EFFECT_TEXT_MAX];
    va_list args;

    va_start(args, format);
    shorten_vformat(text, sizeof text, format, args);
    va_end(args);
    replace_controls(text);
    if (!is_repeat(journal, subject, text))
        journal_note(journal, severity, subject, text);
}
