#include "tools/agentctl/apps/push/conflicts.h"

#include <string.h>

#include "agent/supervisor/overlay/spec.h"

struct remedy {
    const char *event, *advice;
    const char *sentence; /* in place of the event's own; NULL: that fits */
};

static const struct remedy for_images[] = {
    {OVERLAY_KEPT_TEXT, "For the image's versions instead, see docs/reference/images.md, \"Files\"",
     "the app and its new image have changed the same files; the app's stay in use: "},
    {OVERLAY_REPLACED_TEXT,
     "A rollback brings them back. To read them, see docs/reference/images.md, \"Files\"",
     "the new image has replaced files that the app had changed: "},
    {0},
};

static const struct remedy for_pushes[] = {
    {OVERLAY_KEPT_TEXT,
     .advice = "The pushed versions stay in Git. If a file is data, run git rm --cached FILE and "
               "add it to .gitignore.\n"
               "  To use the pushed version instead, see docs/reference/app-files.md"},
    {OVERLAY_REPLACED_TEXT,
     .advice =
         "If you need the app's changes, copy them from there: see docs/reference/app-files.md"},
    {OVERLAY_RETURNED_TEXT,
     .advice = "To delete a file for good, run git rm FILE, commit, and push"},
    {OVERLAY_EDITED_TEXT,
     .advice = "Commit the app's version, or push a change of that file to replace it: "
               "see docs/reference/app-files.md"},
    {0},
};

static bool is_folder_of(const char *subject, const char *app)
{
    return subject != NULL && text_starts_with(subject, app) && subject[strlen(app)] == '.';
}

static void describe(const struct remedy *remedies, const json_t *events, const char *app,
                     int64_t since_ms, struct text *out)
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
        for (const struct remedy *r = remedies; r->event != NULL; r++)
            if (text_starts_with(text, r->event))
                text_put(out, "warning: %s%s\n  %s\n", r->sentence != NULL ? r->sentence : r->event,
                         text + strlen(r->event), r->advice);
    }
}

void conflicts_describe(const json_t *events, const char *app, int64_t since_ms, struct text *out)
{
    describe(for_pushes, events, app, since_ms, out);
}

void conflicts_describe_for_image(const json_t *events, const char *app, int64_t since_ms,
                                  struct text *out)
{
    describe(for_images, events, app, since_ms, out);
}
