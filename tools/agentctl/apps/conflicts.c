#include "tools/agentctl/apps/conflicts.h"

#include <string.h>

#include "agent/overlay/spec.h"

static const struct {
    const char *event, *advice;
} remedies[] = {
    {OVERLAY_KEPT_TEXT,
     "The pushed versions stay in Git. If a file is data, run git rm --cached FILE and add it to "
     ".gitignore.\n  To use the pushed version instead, see docs/reference/app-files.md"},
    {OVERLAY_REPLACED_TEXT,
     "If you need the app's changes, copy them from there: see docs/reference/app-files.md"},
    {OVERLAY_RETURNED_TEXT, "To delete a file for good, run git rm FILE, commit, and push"},
    {OVERLAY_EDITED_TEXT, "Commit the app's version, or push a change of that file to replace it: "
                          "see docs/reference/app-files.md"},
};

static bool is_folder_of(const char *subject, const char *app)
{
    return subject != NULL && text_starts_with(subject, app) && subject[strlen(app)] == '.';
}

void conflicts_describe(const json_t *events, const char *app, int64_t since_ms, struct text *out)
{
    const json_t *event;
    size_t i;

    json_array_foreach(json_object_get(events, "items"), i, event)
    {
        const char *subject = json_string_value(json_object_get(event, "subject"));
        const char *text = json_string_value(json_object_get(event, "text"));
        /* The numbers of the cluster's events follow the clock, in microseconds. */
        bool is_new = json_integer_value(json_object_get(event, "number")) / 1000 >= since_ms;

        if (!is_new || !is_folder_of(subject, app) || text == NULL)
            continue;
        for (size_t k = 0; k < sizeof remedies / sizeof remedies[0]; k++)
            if (text_starts_with(text, remedies[k].event))
                text_put(out, "warning: %s\n  %s\n", text, remedies[k].advice);
    }
}
