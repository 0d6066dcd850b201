#include "tools/agentctl/repository/progress/package_line.h"

#include <string.h>

#include "tools/agentctl/repository/progress/verdict.h"

bool package_line_take(struct package_line *line, const json_t *item)
{
    json_t *step = json_object_get(item, "packageStep");

    if (!json_is_string(step))
        return false;
    if (line->steps == NULL)
        line->steps = json_object();
    json_object_set(line->steps, member_string(item, "node"), step);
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
