#include "agent/prerequisites/installs.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/backoff.h"
#include "proto/base/shorten.h"
#include "proto/base/text.h"

static struct install *find_install(const struct installs *installs, uint64_t key)
{
    for (size_t i = 0; i < installs->count; i++)
        if (installs->items[i].shown.key == key)
            return &installs->items[i];
    return NULL;
}

static char *join_names(const char *const *packages)
{
    struct text names = {0};

    for (size_t i = 0; packages[i] != NULL; i++)
        text_put(&names, "%s%s", i > 0 ? " " : "", packages[i]);
    return text_take(&names);
}

void installs_free(struct installs *installs)
{
    for (size_t i = 0; i < installs->count; i++)
        free(installs->items[i].names);
    free(installs->items);
    *installs = (struct installs){0};
}

int installs_set(struct installs *installs, const struct effect_prerequisites *needed)
{
    struct installs next = {.items = calloc(needed->count + 1, sizeof *next.items)};

    if (next.items == NULL)
        return ERR_NOMEM;
    for (size_t i = 0; i < needed->count; i++) {
        const struct install *before = find_install(installs, needed->items[i].key);
        struct install *install = &next.items[next.count];

        if (needed->items[i].packages == NULL)
            continue;
        *install = before != NULL ? *before : (struct install){.shown.key = needed->items[i].key};
        if (before != NULL && before == installs->running)
            next.running = install;
        else
            install->job = INSTALL_CHECK;
        install->due = MONO_ZERO;
        install->names = join_names(needed->items[i].packages);
        next.count++;
        if (install->names == NULL) {
            installs_free(&next);
            return ERR_NOMEM;
        }
    }
    installs_free(installs);
    *installs = next;
    return ERR_NONE;
}

void installs_start(struct installs *installs, mono_t now)
{
    struct install *best = NULL;

    if (installs->running != NULL)
        return;
    for (size_t i = 0; i < installs->count; i++) {
        struct install *install = &installs->items[i];

        if (install->job == INSTALL_NOTHING || !mono_reached(now, install->due))
            continue;
        if (best == NULL || install->job < best->job ||
            (install->job == best->job && install->due.ms < best->due.ms))
            best = install;
    }
    installs->running = best;
}

mono_t installs_deadline(const struct installs *installs)
{
    mono_t next = MONO_NEVER;

    for (size_t i = 0; installs->running == NULL && i < installs->count; i++)
        if (installs->items[i].job != INSTALL_NOTHING)
            next = mono_min(next, installs->items[i].due);
    return next;
}

/* The rest of @line if it begins with @word, or NULL. */
static const char *skip_word(const char *line, const char *word)
{
    return strncmp(line, word, strlen(word)) == 0 ? line + strlen(word) : NULL;
}

static void take_progress(struct install *install, const char *text)
{
    /* A retry does not undo PREREQUISITE_FAILED, or the commit's health timeout would never end. */
    if (install->shown.state != PREREQUISITE_FAILED)
        install->shown.state = PREREQUISITE_INSTALLING;
    shorten_format(install->shown.reason, sizeof install->shown.reason, "installing packages: %s",
                   text);
}

static void take_failure(struct install *install, mono_t now, enum prerequisite_state state,
                         const char *text)
{
    int64_t longest =
        state == PREREQUISITE_FAILED ? INSTALLS_RETRY_FAILED_MS : INSTALLS_RETRY_BLOCKED_MS;

    install->retry_ms = backoff_next(install->retry_ms, INSTALLS_RETRY_MIN_MS, longest);
    install->due = mono_add(now, install->retry_ms);
    install->shown.state = state;
    shorten_format(install->failure, sizeof install->failure, "%s", text);
    memcpy(install->shown.reason, install->failure, sizeof install->shown.reason);
}

const struct install *installs_take_line(struct installs *installs, mono_t now, const char *line)
{
    struct install *install = installs->running;
    const char *progress = skip_word(line, "progress ");
    const char *blocked = skip_word(line, "blocked ");
    const char *failed = skip_word(line, "failed ");

    if (install == NULL)
        return NULL;
    if (progress != NULL) {
        if (install->failure[0] == '\0' || strchr(progress, '%') != NULL)
            take_progress(install, progress);
        return install;
    }
    if (blocked != NULL) {
        take_failure(install, now, PREREQUISITE_BLOCKED, blocked);
    } else if (failed != NULL) {
        take_failure(install, now, PREREQUISITE_FAILED, failed);
    } else if (strcmp(line, "missing") == 0) {
        install->job = INSTALL_RUN;
        if (install->failure[0] == '\0')
            take_progress(install, "queued");
    } else if (strcmp(line, "ready") == 0) {
        *install = (struct install){.shown = {.key = install->shown.key, .state = PREREQUISITE_MET},
                                    .names = install->names};
    } else {
        return NULL;
    }
    installs->running = NULL;
    return install;
}

const char *installs_failure(const struct installs *installs)
{
    for (size_t i = 0; i < installs->count; i++)
        if (installs->items[i].failure[0] != '\0')
            return installs->items[i].failure;
    return NULL;
}
