#include "tools/agentctl/apps/compose/messages.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/id.h"
#include "proto/base/text.h"
#include "proto/base/unicode.h"

#define LOGIN ": ssh covey@"
#define WARNING "warning: "

/* Much of a line may quote the file, which must not be able to suggest a command. Covey's own is
 * the last, and changes only a setting of @app. */
static const char *find_command(const char *line, const char *app)
{
    char start[NODE_NAME_MAX + sizeof " settings  set "];
    const char *last = NULL;

    snprintf(start, sizeof start, " settings %.63s set ", app);
    for (const char *at = line; (at = strstr(at, LOGIN)) != NULL; at++)
        last = strchr(at + strlen(LOGIN), ' ');
    return last != NULL && line[0] != ' ' && text_starts_with(last, start) ? last + 1 : NULL;
}

static json_t *describe(const char *line, const char *app)
{
    const char *place = line + (text_starts_with(line, WARNING) ? strlen(WARNING) : 0);
    const char *colon = place + strcspn(place, ": ");
    size_t digits = *colon == ':' ? strspn(colon + 1, "0123456789") : 0;

    if (digits > 0 && colon[digits + 1] == ':') {
        const char *text = colon + digits + 2;

        return json_pack("{s:s%, s:I, s:s+}", "file", place, (size_t)(colon - place), "line",
                         (json_int_t)strtoll(colon + 1, NULL, 10), "text",
                         place != line ? WARNING : "", text + strspn(text, " "));
    }
    return json_pack("{s:s, s:s*}", "text", line, "command", find_command(line, app));
}

void messages_add(json_t *messages, const char *app, const char *lines)
{
    char *copy = lines != NULL ? strdup(lines) : NULL, *rest = copy, *line;

    while ((line = strsep(&rest, "\n")) != NULL)
        if (line[0] != '\0')
            (void)json_array_append_new(messages, describe(utf8_repair(line), app));
    free(copy);
}
