/* Answers a node's EFFECT_MIX and EFFECT_STORE for tests in which each commit changes everything,
 * so that a mixture is always one whole commit. */
#ifndef COVEY_TESTS_UNIT_MIXING_H
#define COVEY_TESTS_UNIT_MIXING_H

#include <string.h>

#include "agent/core/node_parts.h"

#define MIXING_MAX 64

struct mixing { /* {0} is empty */
    struct node_event_desired loaded[MIXING_MAX];
    size_t count;
    struct node_event answer;
    char to_store[COMMIT_TEXT];
    bool store_is_manual; /* the test answers EFFECT_STORE itself */
    struct revisions stored;
};

/* Call it with each event before the node gets it. */
static inline void mixing_note_event(struct mixing *mixing, const struct node_event *event)
{
    if (event->type != NODE_DESIRED || event->desired.recipe != 0)
        return;
    mixing->loaded[mixing->count++] = (struct node_event_desired){
        .desired = desired_share(event->desired.desired), .canary = event->desired.canary};
}

static inline void mixing_note_effect(struct mixing *mixing, const struct effect *effect)
{
    for (size_t i = 0; effect->type == EFFECT_MIX && i < mixing->count; i++)
        if (strcmp(mixing->loaded[i].desired->commit, effect->recipe->commit) == 0) {
            mixing->answer =
                (struct node_event){.type = NODE_DESIRED, .desired = mixing->loaded[i]};
            mixing->answer.desired.recipe = effect->recipe->key;
            mixing->answer.desired.is_older = true;
        }
    if (effect->type == EFFECT_STORE && !mixing->store_is_manual)
        memcpy(mixing->to_store, effect->store.desired->commit, COMMIT_TEXT);
    if (effect->type != EFFECT_REVISIONS)
        return;
    revisions_free(&mixing->stored);
    mixing->stored.summary = effect->revisions->summary;
    for (size_t i = 0; i < effect->revisions->count; i++) {
        const struct app *app = &effect->revisions->apps[i];

        revisions_add(&mixing->stored, app->name)->value = app->value;
    }
}

/* False: no answer is due. */
static inline bool mixing_take_answer(struct mixing *mixing, struct node_event *event)
{
    if (mixing->to_store[0] != '\0') {
        *event = (struct node_event){.type = NODE_COMMIT, .commit.result = NODE_COMMIT_STORED};
        memcpy(event->commit.commit, mixing->to_store, COMMIT_TEXT);
        mixing->to_store[0] = '\0';
        return true;
    }
    *event = mixing->answer;
    mixing->answer.desired.desired = NULL;
    return desired_share(event->desired.desired) != NULL;
}

static inline void mixing_free(struct mixing *mixing)
{
    for (size_t i = 0; i < mixing->count; i++)
        desired_free(mixing->loaded[i].desired);
    revisions_free(&mixing->stored);
    *mixing = (struct mixing){0};
}

#endif
