#include "agent/network/proxy/os_replaced.h"

#include "agent/network/proxy/os_runtime.h"
#include "agent/network/proxy/plan/config.h"

/* "disable frontend" would shut down the sockets, which the next HAProxy shares. */
static const char stop_accepting[] = "set maxconn frontend names 0\n"
                                     "set maxconn frontend http 0\n"
                                     "set maxconn frontend detect 0\n"
                                     "set maxconn frontend tcp 0\n";

static bool holds_requests(const struct proxy_slots *slots)
{
    for (size_t i = 0; i < slots->count; i++)
        if (slots->rows[i].holds)
            return true;
    return false;
}

void os_replaced_add(struct os_replaced *replaced, const char *proxy, uint32_t number,
                     const struct proxy_slots *slots)
{
    if (replaced->count == OS_REPLACED_MAX || !holds_requests(slots) ||
        os_runtime_send(proxy, number, stop_accepting, NULL, NULL) != ERR_NONE)
        return;
    /* Not every HAProxy has this frontend. */
    (void)os_runtime_send(proxy, number, "set maxconn frontend " PROXY_STABLE_FRONTEND " 0\n", NULL,
                          NULL);
    replaced->numbers[replaced->count++] = number;
}

bool os_replaced_has(const struct os_replaced *replaced, uint32_t number)
{
    for (size_t i = 0; i < replaced->count; i++)
        if (replaced->numbers[i] == number)
            return true;
    return false;
}

/* A replaced HAProxy refuses the commands for a service that it lacks, and carries out the rest. */
bool os_replaced_update(struct os_replaced *replaced, const char *proxy,
                        const struct proxy_slots *from, const struct proxy_slots *to)
{
    struct text commands = {0};

    if (replaced->count == 0)
        return false;
    proxy_slots_put_commands(from, to, &commands);
    for (size_t i = 0; !commands.failed && commands.size > 0 && i < replaced->count; i++)
        (void)os_runtime_send(proxy, replaced->numbers[i], commands.data, NULL, NULL);
    text_free(&commands);
    if (holds_requests(to))
        return false;
    replaced->count = 0;
    return true;
}
