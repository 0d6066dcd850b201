/* A Pi has no samples of the time when it was off, which is when its apps were most likely down. So
 * after its start it takes that part of their availability from a peer. */
#include <stdlib.h>

#include "agent/daemon/api/inside.h"

#define TRIES_MAX 8 /* a peer with Covey 0.7 does not know the query */

json_t *api_answer_availability(struct api *api, const json_t *arguments, struct err *err)
{
    char *text = history_encode_availability(&api->recorder->history);
    json_t *answer = text != NULL ? json_pack("{s:s}", "history", text) : NULL;

    (void)arguments;
    free(text);
    if (answer == NULL)
        err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    return answer;
}

static void take_answer(struct api *api, struct http_request *request, const json_t *answers)
{
    const json_t *answer = json_object_get(json_array_get(answers, 0), "answer");
    const char *text = json_string_value(json_object_get(answer, "history"));
    struct history seen;

    (void)request;
    if (api->self->stopping || text == NULL || history_decode(&seen, text) != ERR_NONE)
        return;
    history_fill_availability(&api->recorder->history, &seen);
    api->recorder->is_filled = true;
    history_free(&seen);
}

void api_fill_history(struct api *api, const struct status *status)
{
    struct history_recorder *recorder = api->recorder;

    /* The first sample moves the history to the present. */
    if (recorder->samples == 0 || recorder->is_filled || recorder->fill_tries >= TRIES_MAX ||
        api->self->stopping)
        return;
    for (size_t i = 0; i < status->node_count; i++) {
        const struct status_node *peer =
            &status->nodes[(recorder->fill_tries + i) % status->node_count];

        if (peer->self || peer->state != STATUS_ALIVE || peer->role == VALUE_ROLE_WITNESS)
            continue;
        recorder->fill_tries++;
        api_query_nodes(api, NULL, "availability", json_object(), peer->name, take_answer);
        return;
    }
}
