/* The last good and bad commits, which the history shows, and which an earlier release would go by.
 * They are derived from the revisions. */
#include <stdio.h>
#include <string.h>

#include "agent/core/commit/commits.h"

/* Returns the effect, so that the caller can add to the history; NULL: there is no memory. */
static struct effect_marks *emit(struct commits *commits)
{
    struct effect_marks *effect = outbox_alloc(commits->outbox, sizeof *effect);

    if (effect == NULL)
        return NULL;
    effect->marks = commits->marks;
    outbox_add(commits->outbox, EFFECT_MARKS)->marks = effect;
    return effect;
}

static size_t find_bad(const struct commits *commits, const char *commit)
{
    size_t at = 0;

    while (at < ROLLOUT_BAD_MAX && strcmp(commits->marks.bad[at], commit) != 0)
        at++;
    return at;
}

bool commits_is_bad(const struct commits *commits, const char *commit)
{
    return commit[0] != '\0' && find_bad(commits, commit) < ROLLOUT_BAD_MAX;
}

static const char *find_subject(const struct commits *commits, const char *commit)
{
    for (const struct state *state = commits->states.first; state != NULL; state = state->next)
        if (strcmp(state->recipe->commit, commit) == 0 && state->subject[0] != '\0')
            return state->subject;
    return "";
}

void marks_note_cause(struct commits *commits, const char *commit, const char *cause)
{
    struct effect_marks *effect = emit(commits);

    if (effect == NULL || strcmp(commit, commits->marks.bad[0]) != 0)
        return;
    snprintf(effect->reason, sizeof effect->reason, "%s", cause);
    snprintf(effect->subject, sizeof effect->subject, "%s", find_subject(commits, commit));
}

void marks_add_bad(struct commits *commits, const char *commit)
{
    struct rollout_marks *marks = &commits->marks;

    memmove(marks->bad + 1, marks->bad, sizeof marks->bad - COMMIT_TEXT);
    snprintf(marks->bad[0], COMMIT_TEXT, "%s", commit);
}

void marks_remove_bad(struct commits *commits, const char *commit)
{
    struct rollout_marks *marks = &commits->marks;
    size_t at = find_bad(commits, commit);

    if (at == ROLLOUT_BAD_MAX)
        return;
    memmove(marks->bad + at, marks->bad + at + 1, (ROLLOUT_BAD_MAX - 1 - at) * COMMIT_TEXT);
    memset(marks->bad[ROLLOUT_BAD_MAX - 1], 0, COMMIT_TEXT);
    (void)emit(commits);
}

void marks_note_ready(struct commits *commits, const char *commit)
{
    struct effect_marks *effect = emit(commits);

    if (effect != NULL)
        snprintf(effect->ready, sizeof effect->ready, "%s", commit);
}

void marks_note_unready(struct commits *commits, const char *commit)
{
    struct effect_marks *effect = emit(commits);

    if (effect != NULL)
        snprintf(effect->unready, sizeof effect->unready, "%s", commit);
}

void marks_update(struct commits *commits)
{
    struct rollout_marks *marks = &commits->marks;
    const char *passed = commits->revisions.summary.passed;
    const char *before = commits->own.next[0] != '\0' ? commits->own.commit : "";
    bool has_passed = strcmp(marks->good[0], passed) != 0;

    if (commits->head == NULL || commits->running == NULL)
        return;
    if (!has_passed && strcmp(marks->before, before) == 0)
        return;
    if (has_passed) {
        memcpy(marks->good[1], marks->good[0], COMMIT_TEXT);
        memcpy(marks->good[0], passed, COMMIT_TEXT);
    }
    snprintf(marks->before, sizeof marks->before, "%s", before);
    if (commits_is_bad(commits, passed)) /* another of its groups has failed */
        marks_remove_bad(commits, passed);
    else
        (void)emit(commits);
}
