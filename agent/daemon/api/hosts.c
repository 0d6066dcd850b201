/* The Host names that the status page accepts. Others are refused to prevent DNS rebinding. */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "agent/daemon/api/inside.h"

#define NAME_SIZE 280 /* a host name with its domain */

/* Domains that nobody can register, so no internet site can use them: RFC 6762, RFC 8375, ICANN's
 * "internal", and "lan", which many routers use. */
static const char *const domains[] = {"", ".local", ".home.arpa", ".internal", ".lan"};
#define DOMAINS (sizeof domains / sizeof domains[0])

int api_hosts(struct api *api, struct err *err)
{
    const char *const *configured = api->self->config->web.hosts;
    char host[256] = "";
    const char *const own[] = {api->self->name, host};
    size_t count = 0, more = text_list_count(configured);
    char(*names)[NAME_SIZE];

    api->hosts = calloc(2 * DOMAINS + more + 1, sizeof *api->hosts);
    api->names = names = calloc(2 * DOMAINS, sizeof *names);
    if (api->hosts == NULL || names == NULL)
        return err_set(err, ERR_NOMEM, "start the status page: %s", err_text(ERR_NOMEM));
    if (gethostname(host, sizeof host - 1) != 0)
        host[0] = '\0';
    for (size_t i = 0; i < 2 * DOMAINS; i++) {
        if (own[i / DOMAINS][0] == '\0')
            continue;
        snprintf(names[i], NAME_SIZE, "%s%s", own[i / DOMAINS], domains[i % DOMAINS]);
        api->hosts[count++] = names[i];
    }
    for (size_t i = 0; configured[i] != NULL; i++)
        api->hosts[count++] = configured[i];
    return ERR_NONE;
}
