#include "agent/daemon/api/page/guard.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "proto/base/text.h"

#define SCHEME "https://"

bool guard_is_for_page(const struct guard_request *request, const char *own_host)
{
    const char *port;

    if (own_host == NULL || request->host == NULL ||
        strncasecmp(request->host, own_host, strlen(own_host)) != 0)
        return false;
    port = request->host + strlen(own_host);
    return port[0] == '\0' || strcmp(port, ":443") == 0;
}

/* Every browser sends Origin with a POST. Sec-Fetch-Site came later. */
bool guard_is_from_page(const struct guard_request *request, const char *own_host)
{
    if (!guard_is_for_page(request, own_host) || request->origin == NULL)
        return false;
    if (request->fetch_site != NULL && strcmp(request->fetch_site, "same-origin") != 0)
        return false;
    return text_starts_with(request->origin, SCHEME) &&
           strcmp(request->origin + strlen(SCHEME), own_host) == 0;
}

/* A link from elsewhere, as in a notification, opens a document that its sender cannot read. */
static bool is_embedded(const struct guard_request *request)
{
    static const char *const own_sites[] = {"same-origin", "none", NULL};

    return request->fetch_site != NULL && !text_list_has(own_sites, request->fetch_site) &&
           !text_equals(request->fetch_dest, "document");
}

bool guard_read_cookie(const struct guard_request *request, char secret[GUARD_SECRET_LENGTH + 1])
{
    static const char start[] = GUARD_COOKIE "=";

    if (request->cookie == NULL || is_embedded(request))
        return false;
    for (const char *at = request->cookie; *at != '\0'; at += strspn(at, "; ")) {
        size_t length = strcspn(at, ";");

        if (text_starts_with(at, start) && length == strlen(start) + GUARD_SECRET_LENGTH) {
            snprintf(secret, GUARD_SECRET_LENGTH + 1, "%.*s", GUARD_SECRET_LENGTH,
                     at + strlen(start));
            return true;
        }
        at += length;
    }
    return false;
}
