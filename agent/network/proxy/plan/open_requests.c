#include "agent/network/proxy/plan/open_requests.h"

#include <stdio.h>
#include <string.h>

#include "agent/network/proxy/plan/config.h"

/* Copies the word that follows @key in the line at @line. */
static void read_field(const char *line, const char *key, char value[PROXY_NAME_MAX])
{
    const char *at = memmem(line, strcspn(line, "\n"), key, strlen(key));

    at = at != NULL ? at + strlen(key) : "";
    snprintf(value, PROXY_NAME_MAX, "%.*s", (int)strcspn(at, " \n"), at);
}

/* A backend's name is WORKLOAD.PORT. The switchover of a pair ends its connections anyway, and the
 * watches of k3s' API never end. */
static int64_t find_grace_ms(const struct desired *desired, char *backend)
{
    char *dot = strchr(backend, '.');
    const struct desired_workload *workload;

    if (dot == NULL)
        return strcmp(backend, PROXY_INGRESS) == 0 ? PROXY_OPEN_GRACE_MS : 0;
    *dot = '\0';
    workload = desired_workload(desired, backend);
    if (workload == NULL)
        return PROXY_OPEN_GRACE_MS;
    return workload->pair != NULL ? 0 : (int64_t)workload->stop_grace_s * 1000;
}

enum proxy_open proxy_open_requests(const char *sessions, bool unlisted,
                                    const struct desired *desired, int64_t waited_ms)
{
    enum proxy_open open = PROXY_OPEN_NONE;

    if (unlisted && waited_ms < PROXY_OPEN_GRACE_MS)
        return PROXY_OPEN_LONG;
    for (const char *line = sessions; *line != '\0'; line += strspn(line, "\n")) {
        char frontend[PROXY_NAME_MAX], backend[PROXY_NAME_MAX], age[PROXY_NAME_MAX];

        read_field(line, " fe=", frontend);
        read_field(line, " be=", backend);
        read_field(line, " age=", age);
        line += strcspn(line, "\n");
        if (strcmp(frontend, PROXY_STABLE_FRONTEND) == 0) /* it uses no virtual IP */
            continue;
        if (waited_ms >= find_grace_ms(desired, backend))
            continue;
        if (strcmp(age, "0s") != 0 && strcmp(age, "1s") != 0)
            return PROXY_OPEN_LONG;
        open = PROXY_OPEN_SHORT;
    }
    return open;
}
