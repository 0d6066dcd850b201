#include "proto/base/earlier.h"

#include <stdlib.h>
#include <string.h>

#include "proto/base/quote.h"
#include "proto/base/text.h"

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

const char *earlier_find_hook_failure(const char *text)
{
    return text_starts_with(text, "preStart ") ? text + strlen("preStart ") : "";
}

bool earlier_has_hook_exited(const char *text)
{
    return strstr(text, "exit code") != NULL;
}

const char *earlier_find_drain_result(const char *message)
{
    return text_starts_with(message, "this node ") ? message + strlen("this node ") : NULL;
}

/* As strstr, outside of quotes. A program's output gives no advice, and the second half of a split
 * quote would not be hidden. */
static const char *find_unquoted(const char *text, const char *phrase)
{
    const char *at = strstr(text, phrase);

    while (at != NULL && quote_is_open(text, (size_t)(at - text)))
        at = strstr(at + 1, phrase);
    return at;
}

/* The earliest occurrence in @text of one of @phrases, or the end of @text. */
static const char *find_first(const char *text, const char *const *phrases)
{
    const char *first = text + strlen(text);

    for (; *phrases != NULL; phrases++) {
        const char *at = find_unquoted(text, *phrases);

        if (at != NULL && at < first)
            first = at;
    }
    return first;
}

/* The first command in @text and its *@length, or NULL. */
static const char *find_command(const char *text, size_t *length)
{
    static const char *const starts[] = {"sudo agentctl ", "agentctl ", "ssh covey@", NULL};
    static const char *const ends[] = {". ", ", ", "; ", ")", " to ", " on ", QUOTE_BEGIN, NULL};
    const char *start = find_first(text, starts), *end = find_first(start, ends);

    if (*start == '\0')
        return NULL;
    if (*end == '\0' && end[-1] == '.')
        end--;
    *length = (size_t)(end - start);
    return start;
}

bool earlier_read_advice(const char *text, struct advice *advice)
{
    const char *command;
    size_t length;

    *advice = (struct advice){0};
    if (strlen(text) >= ADVICE_PART_MAX || strstr(text, ADVICE_SLOT) != NULL)
        return false;
    for (size_t i = 0; i < ADVICE_COMMANDS && (command = find_command(text, &length)) != NULL;
         i++) {
        text_join(advice->words, sizeof advice->words, "", "%.*s" ADVICE_SLOT,
                  (int)(command - text), text);
        advice_add_command(advice, "%.*s", (int)length, command);
        text = command + length;
    }
    text_join(advice->words, sizeof advice->words, "", "%s", text);
    return true;
}
