#include "agent/data/copy/result.h"

#include <string.h>

#include "proto/base/text.h"

const char *copy_find_quote(const struct node_event_instance *event)
{
    return event->quotes_error ? event->reason : NULL;
}

void copy_explain_exit(const char *hook, const struct node_event_instance *event, struct err *err)
{
    const struct supervise_exit *exit = &event->exit;
    const char *quote = copy_find_quote(event);
    const char *reason = event->reason != NULL && quote == NULL ? event->reason : "";
    const char *line = quote != NULL ? quote : "";

    if (exit->kind == SUPERVISE_EXIT_LEASE)
        err_set(err, ERR_TIMEOUT, "%s did not finish within its timeoutSeconds", hook);
    else if (exit->kind == SUPERVISE_EXIT_CODE || exit->kind == SUPERVISE_EXIT_SIGNAL)
        err_set(err, ERR_IO, "%s ended with %s %d%s%s%s%s. See agentctl logs %.*s", hook,
                exit->kind == SUPERVISE_EXIT_CODE ? "exit code" : "signal", exit->value,
                reason[0] != '\0' ? " " : "", reason, line[0] != '\0' ? ": " : "", line,
                (int)strcspn(event->instance, "."), event->instance);
    else
        err_set(err, ERR_IO, "%s failed: %s", hook, reason);
}
