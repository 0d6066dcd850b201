#include "tools/agentctl/generate/recipes/link_advice.h"

#include <stdio.h>
#include <string.h>

#define PLACEHOLDER " --for APP"
#define LOGIN "covey@"
#define SCHEME " --scheme "
#define PATTERN_SIZE 192

/* The entry is the word before @placeholder. Its secret is named as in catalog/link.c. */
static bool has_link(const char *line, const char *placeholder, const char *app,
                     const char *settings)
{
    char shared[PATTERN_SIZE], own[PATTERN_SIZE];
    const char *entry = placeholder;

    while (entry > line && entry[-1] != ' ')
        entry--;
    snprintf(shared, sizeof shared, "${secret:%.*s-for-%s/", (int)(placeholder - entry), entry,
             app);
    snprintf(own, sizeof own, "${secret:%.*s-%s/", (int)(placeholder - entry), entry, app);
    return strstr(settings, shared) != NULL || strstr(settings, own) != NULL;
}

static bool has_scheme(const char *options, const char *settings)
{
    char start[PATTERN_SIZE];

    if (!text_starts_with(options, SCHEME))
        return true;
    options += strlen(SCHEME);
    snprintf(start, sizeof start, "%.*s://", (int)strcspn(options, " \n"), options);
    return strstr(settings, start) != NULL;
}

void link_advice_fill(const char *notes, const char *app, const char *settings, struct text *out)
{
    for (const char *line = notes; *line != '\0';) {
        const char *end = line + strcspn(line, "\n");
        const char *found = memmem(line, (size_t)(end - line), PLACEHOLDER, strlen(PLACEHOLDER));
        const char *options = found != NULL ? found + strlen(PLACEHOLDER) : end;

        if (found == NULL)
            text_put(out, "%.*s\n", (int)(end - line), line);
        else if (!has_link(line, found, app, settings) || !has_scheme(options, settings))
            text_put(out, "%.*s --for %s%.*s\n", (int)(found - line), line, app,
                     (int)(end - options), options);
        line = end + (*end == '\n');
    }
}

/* Where the app's name stands in a @command that follows the host, or NULL. */
static const char *find_app_name(const char *command)
{
    if (text_starts_with(command, ":APP"))
        return command + 1;
    if (*command != ' ')
        return NULL;
    command += 1 + strcspn(command + 1, " \n");
    return text_starts_with(command, " APP") ? command + 1 : NULL;
}

void link_advice_name_host(const char *notes, const char *host, const char *app, struct text *out)
{
    for (const char *found; (found = strstr(notes, LOGIN "PI")) != NULL;) {
        text_put(out, "%.*s" LOGIN "%s", (int)(found - notes), notes,
                 host[0] != '\0' ? host : EXAMPLE_HOST);
        notes = found + strlen(LOGIN "PI");
        found = find_app_name(notes);
        if (found != NULL) {
            text_put(out, "%.*s%s", (int)(found - notes), notes, app);
            notes = found + strlen("APP");
        }
    }
    text_put(out, "%s", notes);
}

void link_advice_complete(const char *notes, const char *host, const char *app,
                          const char *settings, struct text *out)
{
    struct text named = {0};

    link_advice_name_host(notes, host, app, &named);
    link_advice_fill(named.size > 0 && !named.failed ? named.data : notes, app, settings, out);
    text_free(&named);
}
