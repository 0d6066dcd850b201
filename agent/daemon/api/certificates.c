/* Has the certificates that are due tried now. */
#include "agent/daemon/api/inside.h"
#include "agent/network/certificates/uv_certifier.h"

void api_post_renew(struct api *api, struct http_request *request)
{
    struct text lines = {0};
    struct err err;

    if (certifier_retry(api->certifier, &lines, &err) != ERR_NONE) {
        api_reply_error(request, &err);
        return;
    }
    text_put(&lines, lines.size > 0 ? "agentctl events shows the results"
                                    : "no certificate is missing or due for renewal");
    api_reply_json(request, lines.failed ? NULL : api_message("Renewal", "%s", lines.data));
    text_free(&lines);
}
