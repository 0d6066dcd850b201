/* Decides from a request's headers whether the page itself has sent it. A browser adds its cookie
 * to requests that other sites cause, and an app's name may count as the same site. Pure. */
#ifndef COVEY_DAEMON_API_PAGE_GUARD_H
#define COVEY_DAEMON_API_PAGE_GUARD_H

#include <stdbool.h>

/* With this prefix, browsers let no other host set the cookie, and send it only with HTTPS. */
#define GUARD_COOKIE "__Host-covey"
#define GUARD_SECRET_LENGTH 32 /* hexadecimal digits of a cookie, and of a link's code */

struct guard_request { /* the values of headers; NULL: it is absent */
    const char *host, *origin, *cookie;
    const char *fetch_site, *fetch_dest; /* Sec-Fetch-Site and Sec-Fetch-Dest */
};

/* @own_host is the page's name, or NULL if it has none. */
bool guard_is_for_page(const struct guard_request *request, const char *own_host);

/* Whether the request may change anything. */
bool guard_is_from_page(const struct guard_request *request, const char *own_host);

/* Copies the value of the cookie. False: there is none, or another site has embedded the page. */
bool guard_read_cookie(const struct guard_request *request, char secret[GUARD_SECRET_LENGTH + 1]);

#endif
