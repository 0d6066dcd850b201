#include "agent/daemon/api/page/page_link.h"

#include <stdio.h>

#include "agent/daemon/web/page.h"
#include "agent/sys/os_clock.h"

#define BASE_MAX 96 /* bytes of "http://HOST:PORT" */

/* The node's name may not lead to a page that listens on one address only. */
static void format_base(const struct self *self, char base[BASE_MAX])
{
    static const struct addr any;
    const struct addr *listen = &self->config->web.listen;
    char address[ADDR_TEXT];

    addr_format(listen, address);
    if (memcmp(listen->ip, any.ip, sizeof any.ip) == 0)
        snprintf(base, BASE_MAX, "http://%s.local:%u", self->name, (unsigned)listen->port);
    else
        snprintf(base, BASE_MAX, "http://%s", address);
}

json_t *page_link_make(struct page_keys *keys, const struct self *self, const char *app,
                       const char *forwarded)
{
    uint8_t random[PAGE_KEY_BYTES];
    char base[BASE_MAX];

    keys_random(random, sizeof random);
    format_base(self, base);
    return json_sprintf("%s%s%s?key=%s", forwarded != NULL ? forwarded : base,
                        app != NULL ? PAGE_APP_PATH : "/", app != NULL ? app : "",
                        page_keys_add(keys, os_clock_now(), random));
}
