/* Adding an app: the apps of the stores, one of them, a Compose file, and the questions about one.
 * Each is the JSON that a command has printed (docs/reference/stores.md). All in it is untrusted.
 */
#include <stdio.h>
#include <string.h>

#include "agent/daemon/web/actions.h"
#include "agent/daemon/web/form.h"
#include "agent/daemon/web/page_parts.h"
#include "proto/base/unicode.h"

#define CASAOS "https://github.com/IceWhaleTech/CasaOS-AppStore"
#define FOLDERS "folders="
#define LINE_SIZE 200 /* bytes that are shown of a line of the file */
#define SETTING_SIZE 1024

/* Takes @hidden over. */
static void begin_form(struct html *html, const char *action, json_t *hidden)
{
    page_form_begin(html, action_find(action), hidden);
    json_decref(hidden);
}

static void put_input(struct html *html, const char *label, const char *name, const char *value,
                      const char *example)
{
    html_put(html,
             "<label>%s<input name=\"%s\" value=\"%s\" placeholder=\"%s\" "
             "autocomplete=\"off\" " PAGE_PLAIN_TEXT "></label>",
             label, name, value, example);
}

static void put_choice(struct html *html, const char *type, const char *name, const char *value,
                       bool is_chosen)
{
    html_put(html, "<label class=\"choice\"><input type=\"%s\" name=\"%s\" value=\"%s\"%s><span>",
             type, name, value, is_chosen ? " checked" : "");
}

/* ---- the stores ---- */

static void put_store_button(struct html *html, const char *url, const char *verb, const char *name)
{
    begin_form(html, "store", json_pack("{s:s}", "url", url));
    html_put(html, "<button>%s %s</button></form>", verb, name);
}

static void put_found(struct html *html, const json_t *app)
{
    const char *name = page_json_text(app, "name"), *title = page_json_text(app, "title");
    const char *store = page_json_text(app, "store");

    html_put(html,
             "<li><p><button class=\"small\" form=\"choose\" name=\"entry\" value=\"%s/%s\">"
             "<bdi>%s</bdi></button> <span class=\"tag\">%s</span></p><p class=\"reason\"><bdi>%s"
             "</bdi>%s</p></li>\n",
             store, name, title[0] != '\0' ? title : name, store, page_json_text(app, "summary"),
             json_is_true(json_object_get(app, "fits"))
                 ? ""
                 : " (The store does not list it for the processor of your Pis.)");
}

static void put_search(struct html *html, const struct page_task *task, const json_t *result)
{
    const json_t *apps = json_object_get(result, "items"),
                 *stores = json_object_get(result, "stores");

    if (json_array_size(stores) == 0) {
        html_raw(html, "<p>No store is connected. That of CasaOS is freely licensed, and has "
                       "programs for the home.</p>");
        put_store_button(html, CASAOS, "Connect the store of", "CasaOS");
        return;
    }
    begin_form(html, "search", NULL);
    put_input(html, "Words", "words", form_get(task->form, "words"), "music");
    html_put(html,
             "<button>Search the stores</button></form><p class=\"reason\">%s</p>"
             "<form id=\"choose\" method=\"post\" action=\"" PAGE_RUN_PATH "\" hidden>"
             "<input type=\"hidden\" name=\"action\" value=\"store-app\"></form>"
             "<ul class=\"plain entries\">\n",
             json_array_size(apps) > 0 ? "Covey has tested none of these."
                                       : "No app has all these words.");
    for (size_t i = 0; i < json_array_size(apps); i++)
        put_found(html, json_array_get(apps, i));
    html_raw(html, "</ul>");
    for (size_t i = 0; i < json_array_size(stores); i++)
        put_store_button(html, page_json_text(json_array_get(stores, i), "url"),
                         "Renew the list of", page_json_text(json_array_get(stores, i), "name"));
}

static void put_connected(struct html *html, const json_t *result)
{
    html_put(html, "<p>%s</p>", page_json_text(result, "message"));
    begin_form(html, "search", NULL);
    html_raw(html, "<button class=\"primary\">Show the apps</button></form>");
}

/* ---- a refusal ---- */

static void put_message(struct html *html, const json_t *result, const json_t *message)
{
    json_int_t number = json_integer_value(json_object_get(message, "line"));
    const char *rest = page_json_text(result, "text"), *file = page_json_text(message, "file");
    bool has_line = number > 0 && strcmp(file, page_json_text(result, "path")) == 0;
    char line[LINE_SIZE];

    for (json_int_t i = 0; has_line && i < number; i++)
        has_line = text_next_line(&rest, line, sizeof line);
    html_raw(html, "<li>");
    if (number > 0)
        html_put(html, "<p><b>%s, line %u</b> <code>%s</code></p>", file, (unsigned)number,
                 has_line ? utf8_repair(line) : "");
    html_put(html, "<p class=\"cause\">%s</p></li>\n", page_json_text(message, "text"));
}

static void put_refusal(struct html *html, const json_t *result)
{
    const json_t *messages = json_object_get(result, "messages");

    html_raw(html, "<ul class=\"plain entries\">\n");
    for (size_t i = 0; i < json_array_size(messages); i++)
        put_message(html, result, json_array_get(messages, i));
    html_put(html, "</ul><p class=\"problem\" role=\"alert\">%s</p>",
             page_json_text(result, "error"));
}

/* The KEY=VALUE of the command "settings APP set …" in @message, without the quotes for two shells.
 * False: it has none, or several. */
static bool read_setting(const json_t *message, char setting[SETTING_SIZE])
{
    const char *word = strstr(page_json_text(message, "command"), " set ");
    size_t quotes, length;

    if (word == NULL)
        return false;
    word += strlen(" set ");
    quotes = strspn(word, "\"'");
    length = strcspn(word + quotes, quotes > 0 ? "\"'" : " ");
    snprintf(setting, SETTING_SIZE, "%.*s", (int)length, word + quotes);
    return length < SETTING_SIZE && strlen(word) == length + 2 * quotes;
}

/* Only the owner knows where a folder is, so this answer is typed. */
static void put_folders(struct html *html, const char *suggested)
{
    html_put(html,
             "<p class=\"reason\">It asks for <code>%s</code>. Before each path, write that of a "
             "folder on a Pi and a colon, as in <code>" FOLDERS
             "/media/covey/media/films:/DATA/Media:rw</code></p>",
             suggested);
    put_input(html, "Its folders", "folders", "", FOLDERS);
}

/* None is chosen in advance, because it gives the app a right or takes a feature away. */
static void put_answers(struct html *html, const json_t *result)
{
    static const char *const keys[] = {
        "grants=",           "devices=", "source.without=", "source.skip=", "source.data=",
        "source.leaveData=", NULL};
    const json_t *messages = json_object_get(result, "messages");
    char setting[SETTING_SIZE];

    for (size_t i = 0; i < json_array_size(messages); i++) {
        const char *const *key = keys;

        if (!read_setting(json_array_get(messages, i), setting))
            continue;
        while (*key != NULL && !text_starts_with(setting, *key))
            key++;
        if (*key != NULL) {
            put_choice(html, "radio", "setting", setting, false);
            html_put(html, "Set <code>%s</code></span></label>", setting);
        } else if (text_starts_with(setting, FOLDERS)) {
            put_folders(html, setting);
        }
    }
}

/* ---- an app of a store ---- */

/* @choices says what the entry asks for, and @given what the owner has answered so far. */
static void put_choices(struct html *html, const json_t *choices, const json_t *given)
{
    const char *ports = page_json_text(choices, "ports"), *needs = page_json_text(choices, "needs");
    const char *publish = form_get(given, "ports");

    if (ports[0] != '\0' || publish[0] != '\0') {
        html_put(
            html,
            "<p class=\"reason\">Besides a page, it has ports that stay closed unless you name "
            "them: %s</p>",
            ports);
        put_input(html, "Ports to open to the home network, or none", "ports", publish, ports);
    }
    if (json_is_true(json_object_get(choices, "sharesFolders"))) {
        put_choice(html, "checkbox", "own", "own", form_get(given, "own")[0] != '\0');
        html_raw(html, "Keep its media and downloads with its other data, which is copied to the "
                       "other Pi. Otherwise it asks for a folder.</span></label>");
    }
    if (needs[0] != '\0' || form_get(given, "variable")[0] != '\0') {
        html_put(html, "<p class=\"reason\">It needs a value for %s</p>",
                 needs[0] != '\0' ? needs : "this variable");
        put_input(html, "NAME=VALUE", "variable", form_get(given, "variable"), needs);
    }
}

static void put_store_app(struct html *html, const struct page *page, const struct page_task *task,
                          const json_t *app)
{
    const char *name = page_json_text(app, "name"), *entry = form_get(task->form, "entry");

    html_put(
        html,
        "<p class=\"big\"><bdi>%s</bdi> <bdi>%s</bdi></p><p><bdi>%s</bdi></p><p class=\"reason\">"
        "From the store %s, %s. Covey has not tested it.</p>",
        page_json_text(app, "title"), page_json_text(app, "version"),
        page_json_text(app, "summary"), page_json_text(app, "store"), page_json_text(app, "url"));
    if (page_json_text(app, "tips")[0] != '\0')
        html_put(html,
                 "<details><summary>The store's notes, for CasaOS</summary><pre class=\"output\">%s"
                 "</pre></details>",
                 page_json_text(app, "tips"));
    html_put(html,
             "<details><summary>Its Compose file</summary><pre class=\"output\">%s</pre></details>",
             page_json_text(app, "compose"));
    if (page_has_app(page->status, name)) {
        begin_form(html, "store-update", json_pack("{s:s, s:s}", "entry", entry, "app", name));
        if (page_json_text(app, "ports")[0] != '\0')
            put_input(html, "All ports to open, if that is to change", "ports", "",
                      page_json_text(app, "ports"));
        html_put(html, "<button>Update %s to this version</button></form>", name);
    }
    begin_form(html, "install", json_pack("{s:s}", "entry", entry));
    put_input(html, "Name of the app", "app", page_has_app(page->status, name) ? "" : name, name);
    put_choices(html, app, NULL);
    html_raw(html, "<button class=\"primary\">Install it</button></form>");
}

static void put_install_again(struct html *html, const struct page_task *task, const json_t *result)
{
    begin_form(html, task->action->id, json_pack("{s:s}", "entry", form_get(task->form, "entry")));
    put_input(html, "Name of the app", "app", form_get(task->form, "app"), "");
    put_choices(html, json_object_get(result, "entry"), task->form);
    put_answers(html, result);
    html_raw(html, "<button class=\"primary\">Try again</button></form>");
}

/* ---- a Compose file ---- */

/* @action is a row with the fields of "compose". A browser drops the first line break. */
static void put_editor(struct html *html, const char *action, const json_t *result)
{
    const char *app = page_json_text(result, "app");
    bool is_new = strcmp(action, "compose") == 0;
    bool has_failed = json_object_get(result, "result") != NULL;

    begin_form(html, action, is_new ? NULL : json_pack("{s:s}", "app", app));
    if (is_new)
        put_input(html, "Name of the app", "app", app, "");
    html_put(html,
             "<label>Its Compose file<textarea name=\"file\" rows=\"16\" " PAGE_PLAIN_TEXT
             " required>\n%s</textarea></label><label>%s<textarea name=\"env\" "
             "rows=\"3\" " PAGE_PLAIN_TEXT "></textarea></label>",
             page_json_text(result, "text"),
             is_new ? "Its .env, if it has one. Paste it again if it is missing here"
                    : "Variables to add or change, as in a .env. The others stay as they are");
    put_answers(html, result);
    html_put(html, "<button class=\"primary\">%s</button></form>",
             has_failed ? "Try again" : action_find(action)->label);
}

/* ---- which of these ---- */

static json_t *read_result(const struct page_task *task)
{
    return task->data != NULL ? json_loadb(task->data, task->data_size, 0, NULL) : NULL;
}

bool page_add_app_explains(const struct page_task *task)
{
    json_t *result = task->action->result == ACTION_DEPLOYMENT ? read_result(task) : NULL;
    bool has_lines = json_array_size(json_object_get(result, "messages")) > 0;
    /* The refusal of a setting or of a commit is only in the output. */
    bool explains = has_lines && json_object_get(result, "error") != NULL &&
                    form_get(task->form, "setting")[0] == '\0' &&
                    form_get(task->form, "folders")[0] == '\0';

    json_decref(result);
    return explains;
}

static void put_deployment(struct html *html, const struct page_task *task, const json_t *result)
{
    if (task->state == PAGE_TASK_SUCCEEDED)
        return;
    if (page_add_app_explains(task))
        put_refusal(html, result);
    if (task->action->input != NULL && strcmp(page_json_text(result, "result"), "refused") == 0)
        put_editor(html, task->action->id, result);
    else if (task->action->input != NULL) /* it is committed, so the app exists */
        put_editor(html, "compose-edit", result);
    else if (strcmp(page_json_text(result, "result"), "refused") == 0)
        put_install_again(html, task, result);
}

void page_add_app(struct html *html, const struct page *page, const struct page_task *task)
{
    json_t *result = read_result(task);

    if (result == NULL)
        return;
    html_raw(html, "<div class=\"dialog\" data-key=\"data\" data-calm>");
    if (task->action->result == ACTION_STORE_APPS)
        put_search(html, task, result);
    else if (task->action->result == ACTION_STORE)
        put_connected(html, result);
    else if (task->action->result == ACTION_STORE_APP)
        put_store_app(html, page, task, result);
    else if (task->action->result == ACTION_COMPOSE_FILE)
        put_editor(html, "compose-edit", result);
    else
        put_deployment(html, task, result);
    html_raw(html, "</div>");
    json_decref(result);
}
