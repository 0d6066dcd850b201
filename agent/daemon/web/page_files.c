/* An app's folder, whose entries are buttons, and one of its files, to edit or to download. */
#include <inttypes.h>
#include <string.h>

#include "agent/daemon/web/actions.h"
#include "agent/daemon/web/form.h"
#include "agent/daemon/web/page_parts.h"
#include "proto/base/encoding.h"
#include "proto/base/quote.h"
#include "proto/base/unicode.h"

#define ENTRIES_SHOWN 1000
#define NAME_COLUMN 12 /* of a line of the listing, after the size */
#define ENTRY_MAX 300  /* bytes of such a line; a name has at most 255 */

static void put_entry_form(struct html *html, const char *action, const char *app)
{
    html_put(html,
             "<form id=\"%s\" method=\"post\" action=\"" PAGE_RUN_PATH "\" hidden>"
             "<input type=\"hidden\" name=\"action\" value=\"%s\">"
             "<input type=\"hidden\" name=\"app\" value=\"%s\"></form>",
             action, action, app);
}

static void put_entry(struct html *html, const char *folder, const char *line)
{
    const char *name = line + NAME_COLUMN;
    bool is_folder = text_ends_with(name, "/");

    html_put(html,
             "<li><button form=\"%s\" name=\"path\" value=\"%s%s%s\"><bdi>%s</bdi></button>"
             "<span class=\"quiet\">%.10s</span></li>\n",
             is_folder ? "list" : "open", folder, text_ends_with(folder, "/") ? "" : "/", name,
             name, is_folder ? "" : line);
}

static void put_listing(struct html *html, const struct page_task *task)
{
    const char *app = form_get(task->form, "app"), *folder = form_get(task->form, "path");
    const char *rest = task->data;
    char line[ENTRY_MAX];
    size_t count = 0;

    put_entry_form(html, "list", app);
    put_entry_form(html, "open", app);
    html_raw(html, "<ul class=\"plain files\">\n");
    while (text_next_line(&rest, line, sizeof line))
        if (strlen(line) > NAME_COLUMN && ++count <= ENTRIES_SHOWN)
            put_entry(html, folder[0] != '\0' ? folder : "~/", line);
    html_raw(html, "</ul>");
    if (count == 0)
        html_raw(html, "<p class=\"empty\">The folder is empty.</p>");
    if (count > ENTRIES_SHOWN)
        html_put(html, "<p class=\"reason\">%zu more are not shown.</p>", count - ENTRIES_SHOWN);
}

/* Whether the file comes back from a text area as it is. A browser changes CR, and html_put the
 * characters that could mislead a reader. */
static bool is_editable(const char *data, size_t size)
{
    if (strcspn(data, "\r") != size || utf8_valid_length(data, size) != size ||
        quote_has_marks(data, size))
        return false;
    for (size_t i = 0; i < size; i++)
        if (utf8_direction_control(&data[i], size - i) != 0)
            return false;
    return true;
}

/* Leaves the form open. A browser drops the first line break. */
static void put_editor(struct html *html, const json_t *form, const char *label, const char *text)
{
    page_form_begin(html, action_find("save"), form);
    html_put(html,
             "<label>%s<textarea name=\"text\" rows=\"16\" " PAGE_PLAIN_TEXT
             ">\n%s</textarea></label>",
             label, text);
}

static void put_unsaved(struct html *html, const struct page_task *task)
{
    const char *field = action_find_override(task->line, task->output);

    put_editor(html, task->form, "Your text, which is not saved", task->input);
    if (field != NULL)
        html_put(html,
                 "<button name=\"%s\" value=\"yes\">Replace the changed file with this "
                 "text</button></form>",
                 field);
    else
        html_raw(html, "<button class=\"primary\">Save the file</button></form>");
    html_put(
        html,
        "<form class=\"act\" method=\"post\" action=\"" PAGE_RUN_PATH "\" target=\"_blank\">"
        "<input type=\"hidden\" name=\"action\" value=\"open\">"
        "<input type=\"hidden\" name=\"app\" value=\"%s\">"
        "<button name=\"path\" value=\"%s\">Open the present file in a new tab</button></form>",
        form_get(task->form, "app"), form_get(task->form, "path"));
}

static void put_file(struct html *html, const struct page_task *task)
{
    if (!task->is_too_large && is_editable(task->data, task->data_size)) {
        json_t *form = json_copy((json_t *)task->form);

        (void)json_object_set_new(form, "checksum",
                                  json_sprintf("%016" PRIx64, hash64(task->data, task->data_size)));
        put_editor(html, form, "Saving keeps the present file in ~/files-replaced", task->data);
        html_raw(html, "<button class=\"primary\">Save the file</button></form>");
        json_decref(form);
    } else {
        html_put(html,
                 "<p class=\"reason\">The page edits only plain text in UTF-8, with Unix line "
                 "ends and at most %d KiB.</p>",
                 PAGE_EDIT_KIB);
    }
    page_form_begin(html, action_find("download"), task->form);
    html_raw(html, "<button>Download the file</button></form>");
}

void page_files(struct html *html, const struct page_task *task)
{
    html_raw(html, "<div class=\"dialog\" data-key=\"data\" data-calm>");
    if (task->input != NULL)
        put_unsaved(html, task);
    else if (task->action->result == ACTION_LISTING)
        put_listing(html, task);
    else
        put_file(html, task);
    html_raw(html, "</div>");
}
