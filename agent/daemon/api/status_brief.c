/* GET /v1/status?brief=1, which a push asks for five times a second. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "agent/daemon/api/inside.h"
#include "agent/sys/os_clock.h"
#include "agent/web/status_json.h"

#define TAG_TEXT 17
#define TAG_LIFE_MS 2000 /* parts of the status change with time alone */

/* The progress of a commit is in the nodes' records. */
static void format_tag(const struct node *node, char tag[TAG_TEXT])
{
    uint64_t hash = hash64_mix(node_records_hash(node), node_number(node));

    hash = hash64_mix(hash, (uint64_t)(os_clock_now().ms / TAG_LIFE_MS));
    snprintf(tag, TAG_TEXT, "%016" PRIx64, hash);
}

void api_get_brief_status(struct api *api, struct http_request *request)
{
    const char *known = http_query(request, "unless");
    json_t *document = NULL;
    struct status *status;
    char tag[TAG_TEXT];

    format_tag(api->self->node, tag);
    if (known != NULL && strcmp(known, tag) == 0) {
        api_reply_json(request,
                       json_pack("{s:s, s:s}", "apiVersion", API_VERSION, "kind", "Unchanged"));
        return;
    }
    status = self_status(api->self);
    if (status != NULL) {
        status->is_brief = true;
        document = status_json(status);
        json_object_set_new(document, "k3s", api_k3s(api, status));
        json_object_set_new(document, "tag", json_string(tag));
    }
    status_free(status);
    api_reply_json(request, document);
}
