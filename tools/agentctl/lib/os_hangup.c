#include "tools/agentctl/lib/os_hangup.h"

#include <signal.h>

void os_hangup_ignore(void)
{
    (void)signal(SIGHUP, SIG_IGN);  /* with a terminal */
    (void)signal(SIGPIPE, SIG_IGN); /* without one */
}
