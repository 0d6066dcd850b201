#include "tools/agentctl/lib/status_poll.h"

#include <stdio.h>

json_t *status_poll(const struct context *context, json_t **last, struct err *err)
{
    char path[64];
    json_t *answer;

    snprintf(path, sizeof path, "/v1/status?brief=1&unless=%.16s", member_string(*last, "tag"));
    answer = client_get(context, path, err);
    if (answer == NULL)
        return NULL;
    if (member_is(answer, "kind", "Unchanged")) {
        json_decref(answer);
    } else {
        json_decref(*last);
        *last = answer;
    }
    return json_incref(*last);
}
