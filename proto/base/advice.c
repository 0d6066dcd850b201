#include "proto/base/advice.h"

#include <string.h>

#include "proto/base/quote.h"
#include "proto/base/text.h"

#define PROGRAM "agentctl "

const char *const advice_ssh_commands[] = {
    "add",      "alerts",   "apps",     "builds",  "config", "cron",    "data",
    "db",       "describe", "events",   "history", "logs",   "members", "protect",
    "releases", "restart",  "rollback", "routes",  "status", "top",     NULL};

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

const char *advice_find_command(const char *text, size_t *length)
{
    static const char *const starts[] = {"sudo agentctl ", PROGRAM, "ssh covey@", NULL};
    static const char *const ends[] = {". ", ", ", "; ", ")", " to ", " on ", QUOTE_BEGIN, NULL};
    const char *start = find_first(text, starts), *end = find_first(start, ends);

    if (*start == '\0')
        return NULL;
    if (*end == '\0' && end[-1] == '.')
        end--;
    *length = (size_t)(end - start);
    return start;
}

const char *advice_find_sentence(const char *text)
{
    size_t length;
    const char *command = advice_find_command(text, &length), *stop;

    if (command == NULL)
        return NULL;
    while ((stop = find_unquoted(text, ". ")) != NULL && stop < command)
        text = stop + strlen(". ");
    return text;
}

static bool is_offered(const char *arguments)
{
    size_t length = strcspn(arguments, " .,;)");

    /* These use files of the Pi. */
    if (text_starts_with(arguments, "data export") || text_starts_with(arguments, "data import"))
        return false;
    for (const char *const *name = advice_ssh_commands; *name != NULL; name++)
        if (strlen(*name) == length && strncmp(*name, arguments, length) == 0)
            return true;
    return false;
}

void advice_for_ssh(const char *text, const char *node, char out[ADVICE_MAX])
{
    bool needs_login = false;
    const char *command;
    size_t length;

    out[0] = '\0';
    while ((command = advice_find_command(text, &length)) != NULL) {
        if (text_starts_with(command, PROGRAM) && is_offered(command + strlen(PROGRAM))) {
            text_join(out, ADVICE_MAX, "", "%.*sssh covey@%s.local ", (int)(command - text), text,
                      node);
            text = command + strlen(PROGRAM);
        } else if (!text_starts_with(command, "ssh ")) {
            needs_login = true;
        }
        text_join(out, ADVICE_MAX, "", "%.*s", (int)(command + length - text), text);
        text = command + length;
    }
    text_join(out, ADVICE_MAX, "", "%s", text);
    if (needs_login)
        text_join(out, ADVICE_MAX, text_ends_with(out, ".") ? " " : ". ",
                  "For that, log in to the Pi with your own user.");
}
