/* This node's problems. Each has a record "trouble/SUBJECT" for as long as it lasts, which
 * every release shows. Its code and its advice are in a second record (value_finding.h). */
#include <stdio.h>
#include <string.h>

#include "agent/core/flock/flock.h"
#include "proto/base/shorten.h"
#include "proto/base/text.h"
#include "proto/base/trouble_subjects.h"
#include "proto/record/value_finding.h"

static void format_key(char key[RECORD_KEY_MAX], const char *subject)
{
    static const char *const unknown_to_0_7[] = {TROUBLE_OPEN,
                                                 TROUBLE_BYPASS,
                                                 TROUBLE_PLAIN_SECRET,
                                                 TROUBLE_NEWER_VERSION,
                                                 TROUBLE_IMAGE_UPDATED,
                                                 TROUBLE_IMAGE_NOT_UPDATED,
                                                 NULL};
    bool is_notice = text_starts_with(subject, VALUE_NOTICE_SUBJECTS) ||
                     text_starts_with(subject, TROUBLE_NEWER_IMAGE);
    const char *start = is_notice ? VALUE_NOTICE_KEY : VALUE_TROUBLE_KEY;

    for (const char *const *prefix = unknown_to_0_7; *prefix != NULL; prefix++)
        if (text_starts_with(subject, *prefix))
            start = VALUE_OPENING_KEY;
    snprintf(key, RECORD_KEY_MAX, "%s%.100s", start, subject);
}

static void publish_finding(struct flock *flock, const char *subject, const struct problem *problem)
{
    char key[RECORD_KEY_MAX];

    snprintf(key, sizeof key, VALUE_FINDING_KEY "%.100s", subject);
    if (problem->code != PROBLEM_GENERAL || advice_is_given(&problem->next))
        flock_publish_value(flock, key, &value_finding_codec, problem);
    else if (flock_has_record(flock, flock->core->config.self, key))
        flock_unpublish(flock, key);
}

static void read_problem(const struct node_event_trouble *event, struct problem *problem)
{
    problem_describe(problem, "%s", event->what);
    problem->code = (uint8_t)event->code;
    if (event->advice != NULL)
        advice_set(&problem->next, "%s", event->advice);
    if (event->command != NULL)
        advice_add_command(&problem->next, "%s", event->command);
}

void flock_trouble(struct flock *flock, const struct node_event_trouble *event)
{
    struct value_trouble before = {0};
    struct value_trouble now = {.since = flock->core->wall > 0 ? flock->core->wall : 0};
    uint8_t bytes[RECORD_VALUE_MAX];
    char key[RECORD_KEY_MAX], sentence[ADVICE_MAX];
    struct record_view view = {0};
    struct problem problem;
    size_t len;

    if (strcmp(event->subject, FLOCK_DISK) == 0 && flock->disk_problem != event->code) {
        flock->disk_problem = (uint8_t)event->code;
        flock->members_changed = true;
    }
    format_key(key, event->subject);
    if (records_get(flock->records, flock->core->config.self, key, &view) != ERR_NONE ||
        value_trouble_decode(view.value, view.value_len, &before) != ERR_NONE)
        before.what[0] = '\0';
    if (event->what == NULL) {
        if (before.what[0] == '\0')
            return;
        outbox_event(flock->outbox, EFFECT_INFO, event->subject, "resolved: %s", before.what);
        flock_unpublish(flock, key);
        publish_finding(flock, event->subject, &(struct problem){0});
        return;
    }
    read_problem(event, &problem);
    utf8_shorten(sentence, sizeof sentence, event->what);
    advice_append(&problem.next, NULL, ". ", sentence, sizeof sentence);
    utf8_shorten(now.what, sizeof now.what, sentence);
    if (before.what[0] != '\0') /* the same problem, perhaps with a new message */
        now.since = before.since;
    if (value_trouble_encode(&now, bytes, sizeof bytes, &len) != ERR_NONE)
        return;
    if (len == view.value_len && memcmp(bytes, view.value, len) == 0) {
        publish_finding(flock, event->subject, &problem); /* it has what was shortened here */
        return;
    }
    outbox_event(flock->outbox, EFFECT_WARNING, event->subject, "%s", sentence);
    /* In this order, no peer sees the trouble without its code. */
    publish_finding(flock, event->subject, &problem);
    flock_publish(flock, key, bytes, len);
}

void flock_problem(struct flock *flock, const char *subject, const struct problem *problem)
{
    const struct node_event_trouble trouble = trouble_of(subject, problem);

    flock_trouble(flock, &trouble);
}

bool flock_troubled(const struct flock *flock, const struct peer *peer, const char *subject)
{
    char key[RECORD_KEY_MAX];

    format_key(key, subject);
    return flock_has_record(flock, peer->id, key);
}
