/* A link to this node's status page, with a new key. */
#ifndef COVEY_DAEMON_API_PAGE_PAGE_LINK_H
#define COVEY_DAEMON_API_PAGE_PAGE_LINK_H

#include <jansson.h>

#include "agent/daemon/api/page/page_keys.h"
#include "agent/runtime/self.h"

/* Returns the URL of the view of @app, or with NULL of the overview. @forwarded, which may be NULL,
 * replaces "http://HOST:PORT". NULL: out of memory. */
json_t *page_link_make(struct page_keys *keys, const struct self *self, const char *app,
                       const char *forwarded);

#endif
