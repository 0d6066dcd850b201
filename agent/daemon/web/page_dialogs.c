/* What the page has only under its own name: signing in, the devices, and an action's question,
 * progress and result. */
#include <stdio.h>
#include <string.h>

#include "agent/daemon/web/actions.h"
#include "agent/daemon/web/form.h"
#include "agent/daemon/web/page_parts.h"
#include "proto/base/rfc3339.h"

#define QUESTION_MAX 512

static void open_card(struct html *html, const char *title)
{
    html_put(html, "<section class=\"card dialog\"><h1>%s</h1>", title);
}

static void put_problem(struct html *html, const char *problem)
{
    if (problem != NULL)
        html_put(html, "<p class=\"problem\" role=\"alert\">%s</p>", problem);
}

/* ---- signing in ---- */

static const char *guess_name(const char *browser)
{
    static const struct {
        const char *mark, *name;
    } systems[] = {{"iPhone", "iPhone"},      {"iPad", "iPad"},     {"Android", "Android phone"},
                   {"Windows", "Windows PC"}, {"Macintosh", "Mac"}, {"Linux", "Linux PC"}};

    for (size_t i = 0; browser != NULL && i < sizeof systems / sizeof systems[0]; i++)
        if (strstr(browser, systems[i].mark) != NULL)
            return systems[i].name;
    return "";
}

static void put_sign_in(struct html *html, const struct page *page,
                        const struct page_dialog *dialog)
{
    open_card(html, "Sign in");
    put_problem(html, dialog->problem);
    if (dialog->code == NULL) {
        html_raw(html, "<p>The page has no password. An ssh key signs a device in, which can then "
                       "do what that key can.</p>");
        page_command(html, page, "On your PC, print a new link and its QR code", "page");
    } else {
        html_put(html,
                 "<p>This device gets the rights of the ssh key that has printed the link.</p>"
                 "<form class=\"act\" method=\"post\" action=\"" PAGE_SIGN_IN_PATH "\">"
                 "<input type=\"hidden\" name=\"code\" value=\"%s\">"
                 "<input type=\"hidden\" name=\"app\" value=\"%s\">"
                 "<label>Its name, for events and commits"
                 "<input name=\"name\" value=\"%s\" maxlength=\"30\" required></label>"
                 "<button class=\"primary\">Sign in</button></form>",
                 dialog->code, dialog->app, guess_name(dialog->browser));
    }
    html_raw(html, "</section>\n");
}

/* ---- tasks ---- */

static struct page_look look_at_task(const struct page_task *task)
{
    if (task->state == PAGE_TASK_RUNS)
        return (struct page_look){"busy", "busy", "running"};
    if (task->state == PAGE_TASK_FAILED)
        return (struct page_look){"bad", "bad", "failed"};
    if (task->is_preview || task->state == PAGE_TASK_ASKS)
        return (struct page_look){"idle", "info", "nothing has changed yet"};
    return (struct page_look){"ok", "ok", "done"};
}

static void put_task_link(struct html *html, const struct page *page, const struct page_task *task)
{
    struct page_look look = look_at_task(task);

    html_put(html, "<li data-key=\"task-%s\">", task->id);
    html_badge(html, look.tone, look.symbol,
               task->is_preview && task->state == PAGE_TASK_SUCCEEDED ? "preview" : look.word);
    html_put(html, " <a href=\"" PAGE_TASK_PATH "%s\"><code>%s</code></a> ", task->id, task->line);
    html_time(html, page->status->now, task->began, "");
    html_raw(html, "</li>\n");
}

void page_running_tasks(struct html *html, const struct page *page)
{
    size_t count = 0;

    for (size_t i = 0; i < page->task_count; i++) {
        if (page->tasks[i].state != PAGE_TASK_RUNS)
            continue;
        if (count++ == 0)
            html_raw(html, "<section class=\"card slim\" data-key=\"tasks\" aria-label=\"Running "
                           "actions\"><ul class=\"plain entries\">");
        put_task_link(html, page, &page->tasks[i]);
    }
    html_raw(html, count > 0 ? "</ul></section>\n" : "");
}

static void put_way_back(struct html *html, const struct page *page, const struct page_task *task,
                         const char *words)
{
    const struct desired *desired = page->status->desired;
    const char *app = form_get(task->form, "app");
    const struct desired_workload *w = desired != NULL ? desired_workload(desired, app) : NULL;
    bool is_removed = task->action->group == ACTION_REMOVAL && task->state == PAGE_TASK_SUCCEEDED;

    if (w != NULL && !page_has_app(page->status, app))
        app = w->app;
    if (page_has_app(page->status, app) && !is_removed)
        html_put(html, "<a class=\"button\" href=\"" PAGE_APP_PATH "%s\">%s %s</a>", app, words,
                 app);
    else
        html_put(html, "<a class=\"button\" href=\"/\">%s the overview</a>", words);
}

static void put_question(struct html *html, const struct page *page, const struct page_task *task)
{
    char question[QUESTION_MAX];

    action_fill(task->action->question, task->form, question, sizeof question);
    html_put(html, "<p class=\"big\">%s</p>", question);
    page_form_begin(html, task->action, task->form);
    html_put(html,
             "<button class=\"primary\" name=\"" ACTION_CONFIRMED_FIELD "\" value=\"yes\">%s"
             "</button>",
             task->action->label);
    put_way_back(html, page, task, "No, back to");
    html_raw(html, "</form>");
}

/* A preview is repeated, and its question still follows. */
static void put_override(struct html *html, const struct page_task *task)
{
    const char *field =
        task->output != NULL ? action_find_override(task->line, task->output) : NULL;

    if (field == NULL)
        return;
    html_put(html, "<p class=\"big\">It has stopped for the reason above. Go on with --%s?</p>",
             field);
    page_form_begin(html, task->action, task->form);
    if (!task->is_preview)
        html_raw(html, "<input type=\"hidden\" name=\"" ACTION_CONFIRMED_FIELD "\" value=\"yes\">");
    html_put(html, "<button name=\"%s\" value=\"yes\">Go on anyway</button></form>", field);
}

/* The file is not kept, so no button can repeat the upload. */
static void put_upload_advice(struct html *html, const struct page_task *task)
{
    if (task->action->fields[0].type == ACTION_UPLOAD && task->output != NULL &&
        action_find_override(task->line, task->output) != NULL)
        html_raw(html, "<p>To replace the file, upload it again, and tick the box above the "
                       "button.</p>");
}

/* A preview of all apps fails if one has no copy. The others can still come back. */
static bool asks_now(const struct page_task *task)
{
    if (!task->is_preview)
        return task->state == PAGE_TASK_ASKS;
    return task->state == PAGE_TASK_SUCCEEDED || task->is_partial;
}

/* The output names the address only at its end. An entry of the catalogue names its app. */
static void put_address(struct html *html, const struct page *page, const struct page_task *task)
{
    const char *app = form_get(task->form, "app");

    if (task->action->result != ACTION_DEPLOYMENT && task->action->group != ACTION_NEW_APP)
        return;
    html_raw(html, "<p class=\"address\" data-key=\"address\">");
    page_app_links(html, page, app[0] != '\0' ? app : form_get(task->form, "entry"));
    html_raw(html, "</p>");
}

static void put_task(struct html *html, const struct page *page, const struct page_task *task)
{
    struct page_look look = look_at_task(task);

    open_card(html, task->action->words[0] != '\0' ? task->action->label : "A command");
    html_put(html, "<p id=\"state\" role=\"status\" data-state=\"%s\">", look.tone);
    html_badge(html, look.tone, look.symbol, look.word);
    html_put(html, " <code>%s</code></p>", task->line);
    if (task->state == PAGE_TASK_SUCCEEDED)
        put_address(html, page, task);
    if (task->output != NULL && task->output[0] != '\0' && !page_add_app_explains(task))
        html_put(html, "<pre class=\"output\" data-key=\"output\" data-calm>\n%s</pre>",
                 task->output);
    put_problem(html, task->problem);
    if (task->action->result >= ACTION_STORE_APPS)
        page_add_app(html, page, task);
    else if (task->data != NULL || task->input != NULL || task->is_too_large)
        page_files(html, task);
    if (asks_now(task)) {
        put_question(html, page, task);
    } else {
        if (task->state == PAGE_TASK_RUNS)
            html_raw(html, "<p class=\"reason\">It goes on if you close this page.</p>");
        if (task->state == PAGE_TASK_FAILED && task->action->input == NULL)
            put_override(html, task);
        else if (task->state == PAGE_TASK_FAILED)
            put_upload_advice(html, task);
        html_raw(html, "<p data-key=\"back\">");
        put_way_back(html, page, task, "Back to");
        html_raw(html, "</p>");
    }
    html_raw(html, "</section>\n");
}

/* ---- devices ---- */

bool page_may_list_devices(const struct page_reader *reader)
{
    const struct access_row *row = access_first_row("page");

    while (row != NULL && !text_equals(row->selector, "--devices"))
        row = access_next_row(row, "page", NULL);
    return row != NULL && access_allows(&reader->rights, reader->needs_signatures, row);
}

static void put_device(struct html *html, const struct page *page, const json_t *device)
{
    const char *id = page_json_text(device, "id"), *app = page_json_text(device, "app");
    bool is_link = !json_is_true(json_object_get(device, "signedIn"));

    html_put(html, "<li data-key=\"device-%s\"><p><b><bdi>%s</bdi></b> <code>%s</code>", id,
             is_link ? "An unused link" : page_json_text(device, "name"), id);
    if (app[0] != '\0')
        html_put(html, " <span class=\"tag\">only %s</span>", app);
    html_raw(html, " ");
    html_time(html, page->status->now,
              rfc3339_read(page_json_text(device, "created")) / RFC3339_SECOND, "");
    html_raw(html, "</p>");
    if (strcmp(id, page->reader->id) == 0)
        html_raw(html, "<p class=\"reason\">This device.</p>");
    else
        page_command(html, page, is_link ? "End it" : "Sign it out", "page --end %s", id);
    html_raw(html, "</li>\n");
}

static void put_devices(struct html *html, const struct page *page, const json_t *devices)
{
    const struct page_reader *reader = page->reader;

    open_card(html, reader->name);
    if (reader->needs_signatures)
        html_put(html, "<p>%s</p>", PAGE_NEEDS_SIGNATURES);
    else if (reader->rights.app[0] != '\0')
        html_put(html, "<p>This device has the rights of a key that is limited to %s.</p>",
                 reader->rights.app);
    else
        html_raw(html, "<p>This device can do all that the ssh login can.</p>");
    html_raw(html, "<form class=\"act\" method=\"post\" action=\"" PAGE_SIGN_OUT_PATH
                   "\"><button>Sign out</button></form></section>\n");
    if (page->task_count > 0) {
        html_card(html, "actions", "Its last actions");
        html_raw(html, "<ul class=\"plain entries\">\n");
        for (size_t i = 0; i < page->task_count; i++)
            put_task_link(html, page, &page->tasks[i]);
        html_raw(html, "</ul></section>\n");
    }
    if (devices == NULL)
        return;
    html_card(html, "devices", "All devices");
    html_raw(html, "<ul class=\"plain entries\">\n");
    for (size_t i = 0; i < json_array_size(devices); i++)
        put_device(html, page, json_array_get(devices, i));
    html_raw(html, "</ul>");
    page_command(html, page, "Sign another one in", "page");
    html_raw(html, "</section>\n");
}

const char *page_dialog_title(const struct page_dialog *dialog)
{
    static const char *const titles[] = {[PAGE_SIGN_IN] = "Sign in",
                                         [PAGE_DEVICES] = "Devices",
                                         [PAGE_REFUSAL] = "That did not work"};

    return dialog->kind == PAGE_TASK ? dialog->task->action->label : titles[dialog->kind];
}

void page_dialog(struct html *html, const struct page *page, const struct page_dialog *dialog)
{
    switch (dialog->kind) {
    case PAGE_SIGN_IN:
        put_sign_in(html, page, dialog);
        break;
    case PAGE_DEVICES:
        put_devices(html, page, dialog->devices);
        break;
    case PAGE_TASK:
        put_task(html, page, dialog->task);
        break;
    case PAGE_REFUSAL:
        open_card(html, page_dialog_title(dialog));
        put_problem(html, dialog->problem);
        html_raw(html,
                 "<p><a class=\"button\" href=\"/\">Back to the overview</a></p></section>\n");
        break;
    }
}
