#include "agent/core/commit/states.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/shorten.h"

static struct state *find_state(const struct states *states, uint64_t key)
{
    struct state *state = states->first;

    while (state != NULL && state->recipe->key != key)
        state = state->next;
    return state;
}

/* The key leaves out the head, so a state outlives the pushes to other apps. @sources may be NULL.
 */
static void write_recipe(struct recipe *recipe, struct app_source *sources,
                         const struct revisions *all, states_selector *select, const void *context)
{
    recipe->key = hash64_string(recipe->commit);
    recipe->count = 0;
    for (const struct app *app = all->apps; app < all->apps + all->count; app++) {
        const char *revision = select(app, context);

        if (strcmp(app->name, PART_OTHER) == 0)
            continue;
        if (revision[0] != '\0')
            recipe->key += hash64_mix(hash64_string(app->name), hash64_string(revision));
        if (strcmp(revision, app_in_head(app)) == 0)
            continue;
        if (sources != NULL) {
            memcpy(sources[recipe->count].app, app->name, sizeof app->name);
            snprintf(sources[recipe->count].commit, COMMIT_TEXT, "%s", revision);
        }
        recipe->count++;
    }
}

struct state *states_get(struct states *states, const struct revisions *all, const char *commit,
                         states_selector *select, const void *context)
{
    struct recipe outline = {0}, *recipe;
    struct state *state;

    snprintf(outline.commit, sizeof outline.commit, "%s", commit);
    memcpy(outline.head, all->summary.head, sizeof outline.head);
    write_recipe(&outline, NULL, all, select, context);
    state = find_state(states, outline.key);
    if (state != NULL)
        return state;
    state = calloc(1, sizeof *state);
    recipe = calloc(1, recipe_size(outline.count));
    if (state == NULL || recipe == NULL) {
        free(state);
        free(recipe);
        return NULL;
    }
    *recipe = outline;
    write_recipe(recipe, recipe->sources, all, select, context);
    state->recipe = recipe;
    state->next = states->first;
    states->first = state;
    return state;
}

static const char *or_empty(const char *text)
{
    return text != NULL ? text : "";
}

void states_fill(struct state *state, const struct node_event_desired *event)
{
    if (state == NULL || state->desired != NULL) {
        desired_free(event->desired);
        return;
    }
    state->desired = event->desired;
    state->is_invalid = false;
    snprintf(state->parent, sizeof state->parent, "%s", or_empty(event->parent));
    snprintf(state->subject, sizeof state->subject, "%s", or_empty(event->subject));
    snprintf(state->canary, sizeof state->canary, "%s", or_empty(event->canary));
}

void states_request(struct states *states, struct outbox *outbox, const struct state *state,
                    mono_t now)
{
    if (!state_is_loading(state) || states->asked != 0 || !mono_reached(now, states->retry_at))
        return;
    states->asked = state->recipe->key;
    outbox_add(outbox, EFFECT_MIX)->recipe = state->recipe;
}

void states_loaded(struct states *states, const struct node_event_desired *event)
{
    states->asked = 0;
    states->retry_at = (mono_t){0};
    states_fill(find_state(states, event->recipe), event);
}

void states_failed(struct states *states, const struct node_event_commit *event, mono_t now)
{
    struct state *state = find_state(states, event->recipe);

    states->asked = 0;
    if (event->result != NODE_COMMIT_FAILED) {
        states->retry_at = mono_add(now, STATES_RETRY_MS);
    } else if (state_is_loading(state)) {
        state->is_invalid = true;
        utf8_shorten(state->error, sizeof state->error, or_empty(event->reason));
    }
}

void states_use(struct state *state)
{
    if (state != NULL)
        state->is_used = true;
}

void states_sweep(struct states *states)
{
    for (struct state **link = &states->first; *link != NULL;) {
        struct state *state = *link;

        if (state->is_used) {
            state->is_used = false;
            link = &state->next;
            continue;
        }
        *link = state->next;
        desired_free(state->desired);
        free(state->recipe);
        free(state);
    }
}
