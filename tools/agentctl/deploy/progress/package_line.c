#include "tools/agentctl/deploy/progress/package_line.h"

#include <string.h>

#include "tools/agentctl/deploy/verdict.h"

#define INSTALLING "installing packages: " /* as agent/prerequisites/installs.c has it */

bool package_line_take(struct package_line *line, const char *node, const char *reason)
{
    const char *step = strstr(reason, INSTALLING);

    if (step == NULL)
        return false;
    step += strlen(INSTALLING);
    if (line->steps == NULL)
        line->steps = json_object();
    /* A node installs one list of packages at a time, and the others are queued. */
    if (json_object_get(line->steps, node) == NULL || strcmp(step, "queued") != 0)
        json_object_set_new(line->steps, node, json_string(step));
    return true;
}

static void show_text(struct package_line *line, const char text[PACKAGE_LINE_WIDTH + 1],
                      struct text *out)
{
    if (strcmp(line->shown, text) == 0)
        return;
    text_put(out, VERDICT_PREFIX "  %-*s\r", (int)strlen(line->shown), text);
    memcpy(line->shown, text, sizeof line->shown);
}

void package_line_erase(struct package_line *line, struct text *out)
{
    static const char empty[PACKAGE_LINE_WIDTH + 1];

    show_text(line, empty, out);
}

void package_line_draw(struct package_line *line, struct text *out)
{
    char text[PACKAGE_LINE_WIDTH + 1] = "";
    const char *node;
    json_t *step;

    json_object_foreach(line->steps, node, step)
        text_join(text, sizeof text, ", ", "%s: %s", node, json_string_value(step));
    json_decref(line->steps);
    line->steps = NULL;
    /* The filter of standard error would replace the carriage return, so this line goes past it. */
    for (char *at = text; *at != '\0'; at++)
        if (*at < ' ' || *at > '~')
            *at = '?';
    if (text[0] != '\0' && !line->has_begun) {
        text_put(out, VERDICT_PREFIX "  installing Debian packages\n");
        line->has_begun = true;
    }
    show_text(line, text, out);
}
