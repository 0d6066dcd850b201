#include "proto/base/earlier.h"

#include <stdlib.h>
#include <string.h>

#include "proto/base/text.h"

#define COMMIT_DIGITS 10 /* of a commit in a sentence */

bool earlier_is_outdated(const char *reason)
{
    return text_starts_with(reason, EARLIER_NEXT_VERSION);
}

bool earlier_has_refused(const char *reason, const char *commit)
{
    return strncmp(reason, commit, strnlen(commit, COMMIT_DIGITS)) == 0;
}

bool earlier_misses_canary(const char *reason)
{
    return text_ends_with(reason, "is unavailable");
}

bool earlier_is_building(const char *reason)
{
    return text_starts_with(earlier_find_progress(reason), "building");
}

const char *earlier_find_progress(const char *reason)
{
    const char *colon = strstr(reason, ": ");

    return colon != NULL ? colon + 2 : "";
}

bool earlier_has_failed_to_build(const char *cause)
{
    return strstr(cause, " failed to ") != NULL;
}

bool earlier_has_failed_to_start(const char *cause)
{
    return strstr(cause, "could not be started") != NULL;
}

int64_t earlier_read_ready_time(const char *reason)
{
    return text_starts_with(reason, EARLIER_READY_AT)
               ? strtoll(reason + strlen(EARLIER_READY_AT), NULL, 10)
               : 0;
}
