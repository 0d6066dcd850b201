#include "tools/agentctl/lib/suggest.h"

#include <stdio.h>
#include <stdlib.h>

#include "proto/base/id.h"

const char *suggest_program(void)
{
    static char login[sizeof "ssh covey@.local" + NODE_NAME_MAX];
    const char *node = getenv(LOGIN_VARIABLE);

    if (node == NULL || !name_valid(node))
        return "agentctl";
    snprintf(login, sizeof login, "ssh covey@%s.local", node);
    return login;
}

const char *suggest_unless_page(const char *words)
{
    return getenv(DEVICE_VARIABLE) == NULL ? words : "";
}
