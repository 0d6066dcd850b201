#include "agent/daemon/web/actions.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "agent/daemon/web/form.h"
#include "proto/base/text.h"
#include "proto/base/unicode.h"

#define WORDS_MAX 16
#define FIELD_NAME_MAX 16

struct words {
    char text[ACTION_LINE_MAX];
    const char *list[WORDS_MAX + 1]; /* NULL-terminated */
    size_t count;
};

/* False: @line is empty or too long. */
static bool split_words(const char *line, struct words *words)
{
    char *rest = NULL;

    *words = (struct words){0};
    if (strlen(line) >= sizeof words->text)
        return false;
    memcpy(words->text, line, strlen(line));
    for (char *word = strtok_r(words->text, " ", &rest); word != NULL;
         word = strtok_r(NULL, " ", &rest)) {
        if (words->count == WORDS_MAX)
            return false;
        words->list[words->count++] = word;
    }
    return words->count > 0;
}

const struct action *action_find(const char *id)
{
    for (size_t i = 0; action_at(i) != NULL; i++)
        if (strcmp(action_at(i)->id, id) == 0)
            return action_at(i);
    return NULL;
}

/* ---- fields in a text ---- */

/* Copies the name of the field at @brace, and returns the text after it. */
static const char *read_name(const char *brace, char name[FIELD_NAME_MAX])
{
    size_t length = strcspn(brace + 1, "}");

    assert(brace[0] == '{' && brace[1 + length] == '}' && length < FIELD_NAME_MAX);
    snprintf(name, FIELD_NAME_MAX, "%.*s", (int)length, brace + 1);
    return brace + length + 2;
}

static bool is_one_field(const char *word)
{
    return word[0] == '{' && strchr(word, '}')[1] == '\0';
}

/* @missing stands for a field that @form lacks. */
static void put_filled(struct text *out, const char *pattern, const json_t *form,
                       const char *missing)
{
    char name[FIELD_NAME_MAX];

    for (const char *brace; (brace = strchr(pattern, '{')) != NULL;) {
        text_append(out, pattern, (size_t)(brace - pattern));
        pattern = read_name(brace, name);
        text_put(out, "%s", json_object_get(form, name) != NULL ? form_get(form, name) : missing);
    }
    text_put(out, "%s", pattern);
}

static void copy_text(const struct text *from, char *text, size_t size)
{
    size_t length = from->size > 0 ? utf8_prefix(from->data, from->size, size - 1) : 0;

    snprintf(text, size, "%.*s", (int)length, length > 0 ? from->data : "");
}

void action_fill(const char *pattern, const json_t *form, char *text, size_t size)
{
    struct text filled = {0};

    put_filled(&filled, pattern, form, "…");
    copy_text(&filled, text, size);
    text_free(&filled);
}

/* ---- commands that the status names ---- */

/* @consent may be NULL. */
static bool fits_pattern(const struct words *pattern, const char *consent, const struct words *line)
{
    bool has_consent = consent != NULL && strcmp(line->list[line->count - 1], consent) == 0;

    if (pattern->count + has_consent != line->count)
        return false;
    for (size_t i = 0; i < pattern->count; i++)
        if (is_one_field(pattern->list[i]) ? line->list[i][0] == '-'
                                           : strcmp(pattern->list[i], line->list[i]) != 0)
            return false;
    return true;
}

const struct action *action_match(const char *line, json_t *form)
{
    char name[FIELD_NAME_MAX];
    struct words words, pattern;
    bool is_split = split_words(line, &words) && strchr(line, '{') == NULL;

    for (size_t i = 0; is_split && action_at(i) != NULL; i++) {
        const struct action *action = action_at(i);

        if (action->input != NULL || !split_words(action->words, &pattern) ||
            !fits_pattern(&pattern, action->consent, &words))
            continue;
        for (size_t k = 0; form != NULL && k < pattern.count; k++) {
            if (!is_one_field(pattern.list[k]))
                continue;
            (void)read_name(pattern.list[k], name);
            json_object_set_new(form, name, json_string(words.list[k]));
        }
        return action;
    }
    return action_find(ACTION_LINE_FIELD);
}

/* The most specific row of the table of rights, or NULL. */
static const struct access_row *find_access_row(const struct words *words)
{
    const struct access_row *first = access_first_row(words->list[0]), *row = NULL;

    while (first != NULL && (row = access_next_row(row, first->name, words->list[1])) != NULL)
        if (row->selector == NULL || text_list_has(words->list, row->selector))
            return row;
    return NULL;
}

/* The workloads of an app are named APP and APP-TYPE. */
static bool names_app(const char *name, const char *app, enum access_scope scope)
{
    if (name == NULL || !text_starts_with(name, app))
        return false;
    return name[strlen(app)] == '\0' ||
           (scope == SCOPE_WORKLOAD && strchr("-.", name[strlen(app)]) != NULL);
}

bool action_is_offered(const struct access_key *rights, const char *line)
{
    struct words words;
    const struct access_row *row = split_words(line, &words) ? find_access_row(&words) : NULL;

    if (row == NULL || !access_allows(rights, false, row) || text_list_has(words.list, "-f"))
        return false;
    return rights->app[0] == '\0' ||
           names_app(words.list[row->verb != NULL ? 2 : 1], rights->app, row->scope);
}

/* ---- overrides ---- */

static const char *const overrides[] = {"--yes", "--force", NULL};

static const char *name_field(const char *option)
{
    return option + strlen("--");
}

/* An output may also suggest another command with @option. */
static bool asks_for(const char *output, const char *option, const struct words *words)
{
    static const char *const leads[] = {"add", "Add", "command with", NULL};
    char phrase[ACTION_LINE_MAX];

    for (const char *const *lead = leads; *lead != NULL; lead++) {
        snprintf(phrase, sizeof phrase, "%s %s", *lead, option);
        if (strstr(output, phrase) != NULL)
            return true;
    }
    /* A restore to a time repeats its whole command. */
    return text_list_has(words->list, "--at") && strstr(output, " --at ") != NULL &&
           strstr(output, option) != NULL;
}

const char *action_find_override(const char *line, const char *output)
{
    struct words words;
    const struct access_row *row = split_words(line, &words) ? find_access_row(&words) : NULL;

    for (const char *const *option = overrides; row != NULL && *option != NULL; option++)
        if (access_has_option(row, *option) && !text_list_has(words.list, *option) &&
            asks_for(output, *option, &words))
            return name_field(*option);
    return NULL;
}

/* ---- a submitted form ---- */

static const struct action_field *find_field(const struct action *action, const char *name)
{
    for (const struct action_field *field = action->fields; field->name != NULL; field++)
        if (strcmp(field->name, name) == 0)
            return field;
    return NULL;
}

/* Copies the field @name from @form to call->form. */
static int take_field(struct action_call *call, const json_t *form, const char *name,
                      bool begins_word, struct err *err)
{
    const struct action_field *field = find_field(call->action, name);
    const char *label = field != NULL && field->label != NULL ? field->label : name,
               *value = form_get(form, name);
    size_t length;

    /* A phone's keyboard adds a space after a word. */
    value += begins_word ? strspn(value, " ") : 0;
    length = strlen(value);
    while (begins_word && length > 0 && value[length - 1] == ' ')
        length--;
    if (length == 0 && (field == NULL || !field->is_optional))
        return err_set(err, ERR_INVALID, "The field \"%s\" is empty.", label);
    if (length > ACTION_VALUE_MAX)
        return err_set(err, ERR_INVALID, "The field \"%s\" has more than %d bytes.", label,
                       ACTION_VALUE_MAX);
    if (begins_word && value[0] == '-')
        return err_set(err, ERR_INVALID, "The field \"%s\" cannot begin with a hyphen.", label);
    if (json_object_set_new(call->form, name, json_stringn(value, length)) != 0)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    return ERR_NONE;
}

static int add_word(struct action_call *call, const char *word, struct err *err)
{
    if (word == NULL || json_array_append_new(call->words, json_string(word)) != 0)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    return ERR_NONE;
}

/* @previous is the word of the row before @pattern. */
static int fill_word(struct action_call *call, const json_t *form, const char *pattern,
                     const char *previous, struct err *err)
{
    char name[FIELD_NAME_MAX];
    struct text word = {0};
    int rc = ERR_NONE;

    for (const char *at = pattern; rc == ERR_NONE && (at = strchr(at, '{')) != NULL; at++) {
        (void)read_name(at, name);
        rc = take_field(call, form, name, at == pattern, err);
    }
    put_filled(&word, pattern, call->form, "");
    if (rc == ERR_NONE && (word.size > 0 || word.failed))
        rc = add_word(call, word.failed ? NULL : word.data, err);
    else if (rc == ERR_NONE && previous[0] == '-')
        json_array_remove(call->words, json_array_size(call->words) - 1);
    text_free(&word);
    return rc;
}

static int take_row(struct action_call *call, const json_t *form, struct err *err)
{
    const char *app = form_get(form, "app");
    json_t *public = name_valid(app) ? json_pack("{s:s}", "app", app) : NULL;
    struct words pattern;
    int rc = ERR_NONE;

    (void)split_words(call->action->words, &pattern);
    for (size_t i = 0; rc == ERR_NONE && i < pattern.count; i++)
        rc = fill_word(call, form, pattern.list[i], i > 0 ? pattern.list[i - 1] : "", err);
    if (call->action->input != NULL) {
        const struct action_field *field = find_field(call->action, call->action->input);

        assert(field != NULL);
        call->input = form_get(form, field->name);
        call->is_upload = field->type == ACTION_UPLOAD;
    }
    call->only_shows = call->action->only_shows;
    action_fill(call->action->words, public, call->summary, sizeof call->summary);
    json_decref(public);
    return rc;
}

/* A command that has no row of its own. */
static int take_line(struct action_call *call, const char *line, struct err *err)
{
    struct words words;
    const struct access_row *row = split_words(line, &words) ? find_access_row(&words) : NULL;
    int rc = ERR_NONE;

    if (row == NULL)
        return err_set(err, ERR_INVALID, "The page has no such command.");
    for (size_t i = 0; rc == ERR_NONE && i < words.count; i++)
        rc = add_word(call, words.list[i], err);
    json_object_set_new(call->form, ACTION_LINE_FIELD, json_string(line));
    call->only_shows = row->right == RIGHT_VIEW || row->right == RIGHT_LOGS;
    snprintf(call->summary, sizeof call->summary, "%s %s …", row->name,
             row->verb != NULL ? row->verb : "");
    return rc;
}

/* They stay in call->form, because a command may ask for one after the other. */
static int take_overrides(struct action_call *call, const json_t *form, struct err *err)
{
    for (const char *const *option = overrides; *option != NULL; option++) {
        if (form_get(form, name_field(*option))[0] == '\0')
            continue;
        if (take_field(call, form, name_field(*option), false, err) != ERR_NONE ||
            add_word(call, *option, err) != ERR_NONE)
            return err->code;
        text_join(call->summary, sizeof call->summary, " ", "%s", *option);
    }
    return ERR_NONE;
}

static enum action_step choose_step(const struct action_call *call, bool is_confirmed)
{
    if (call->action->question == NULL || call->only_shows || is_confirmed)
        return ACTION_RUN;
    return call->action->preview != NULL ? ACTION_PREVIEW : ACTION_ASK;
}

static void write_line(struct action_call *call)
{
    struct text line = {0};

    for (size_t i = 0; i < json_array_size(call->words); i++)
        text_put(&line, "%s%s", i > 0 ? " " : "",
                 json_string_value(json_array_get(call->words, i)));
    copy_text(&line, call->line, sizeof call->line);
    text_free(&line);
}

/* Errors: ERR_NOMEM. */
static int append_env(const struct action *action, json_t *form, struct err *err)
{
    const char *env = action->env != NULL ? form_get(form, action->env) : "";

    if (env[strspn(env, " \r\n")] != '\0' &&
        json_object_set_new(form, action->input,
                            json_sprintf("%s--- .env\n%s", form_get(form, action->input), env)) !=
            0)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    return ERR_NONE;
}

int action_prepare(json_t *form, struct action_call *call, struct err *err)
{
    const char *id = form_get(form, "action"), *line = form_get(form, ACTION_LINE_FIELD);
    bool is_line = id[0] == '\0' || strcmp(id, ACTION_LINE_FIELD) == 0;
    const struct action *action = is_line ? action_match(line, form) : action_find(id);
    int rc;

    *call = (struct action_call){action, .words = json_array(), .input = "", .form = json_object()};
    if (action == NULL)
        return err_set(err, ERR_INVALID, "The page has no such action. Reload it.");
    if (append_env(action, form, err) != ERR_NONE)
        return ERR_NOMEM;
    rc = action->words[0] != '\0' ? take_row(call, form, err) : take_line(call, line, err);
    if (rc == ERR_NONE)
        rc = take_overrides(call, form, err);
    call->step = choose_step(call, form_get(form, ACTION_CONFIRMED_FIELD)[0] != '\0');
    if (rc == ERR_NONE && call->step == ACTION_PREVIEW)
        rc = add_word(call, action->preview, err);
    if (rc == ERR_NONE && call->step == ACTION_RUN && action->consent != NULL)
        rc = add_word(call, action->consent, err);
    write_line(call);
    return rc;
}

void action_call_free(struct action_call *call)
{
    json_decref(call->words);
    json_decref(call->form);
    *call = (struct action_call){0};
}
