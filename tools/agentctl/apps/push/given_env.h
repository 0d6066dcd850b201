/* The .env that the owner gives to compose up. Unlike a pushed one, it replaces the config's
 * values. */
#ifndef COVEY_AGENTCTL_APPS_PUSH_GIVEN_ENV_H
#define COVEY_AGENTCTL_APPS_PUSH_GIVEN_ENV_H

#include <jansson.h>

#include "tools/agentctl/apps/push/os_import.h"

/* Takes the variables that import->given_env changes out of @variables, so that the plan treats
 * them as new. @changed gets their new values. The plan reports the file's errors. */
void given_env_take_changed(const struct import *import, json_t *variables, json_t *changed);

#endif
