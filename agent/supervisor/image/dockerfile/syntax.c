/* The lines of a Dockerfile: directives, continuations, options and here-documents. */
#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "agent/supervisor/image/dockerfile/inside.h"

#define DIGITS "0123456789"
#define DOCUMENTS_MAX 64 /* of one instruction */

struct lines {
    const char *rest;
    int count; /* of those that were taken */
};

struct line {
    const char *text;
    size_t length; /* without its end */
};

static struct line take_line(struct lines *lines)
{
    struct line line = {lines->rest, strcspn(lines->rest, "\n")};

    lines->rest += line.length + (line.text[line.length] == '\n');
    lines->count++;
    return line;
}

static struct line trim_end(struct line line)
{
    while (line.length > 0 && strchr(BLANKS, line.text[line.length - 1]) != NULL)
        line.length--;
    return line;
}

static const char *skip_blanks(const char *text)
{
    return text + strspn(text, BLANKS);
}

/* ---- directives ---- */

/* The value, if @line is "# NAME = VALUE" with that @name; or NULL. */
static const char *read_directive(struct reading *r, struct line line, const char *name)
{
    const char *at = skip_blanks(line.text), *end = line.text + trim_end(line).length;

    if (*at != '#' || strncasecmp(skip_blanks(at + 1), name, strlen(name)) != 0)
        return NULL;
    at = skip_blanks(skip_blanks(at + 1) + strlen(name));
    if (*at != '=' || at + 1 == end)
        return NULL;
    at = skip_blanks(at + 1);
    return reading_format(r, "%.*s", (int)(end - at), at);
}

void syntax_read_directives(struct reading *r, const char *text)
{
    struct instruction place = {0};
    struct lines lines = {text, 0};
    bool is_directive = true;

    r->escape = '\\';
    r->at.instruction = &place;
    while (is_directive) {
        struct line line = take_line(&lines);
        const char *frontend = read_directive(r, line, "syntax");
        const char *escape = read_directive(r, line, "escape");

        place.line = lines.count;
        if (frontend != NULL)
            verdicts_judge_frontend(r, frontend);
        if (text_equals(escape, "`") || text_equals(escape, "\\"))
            r->escape = escape[0];
        else if (escape != NULL)
            reading_refuse(r, "the escape character must be \\ or `");
        is_directive = frontend != NULL || escape != NULL || read_directive(r, line, "check");
    }
    r->at.instruction = NULL;
}

/* ---- words ---- */

/* The end of the word at @at. Unless @bare is NULL, it gets the word without its quotes. */
static const char *skip_word(const char *at, char escape, struct text *bare)
{
    char quote = '\0';

    for (; *at != '\0' && (quote != '\0' || strchr(BLANKS, *at) == NULL); at++) {
        bool is_text = false;

        if (*at == quote) {
            quote = '\0';
        } else if (quote == '\0' && (*at == '"' || *at == '\'')) {
            quote = *at;
        } else {
            at += *at == escape && quote != '\'' && at[1] != '\0';
            is_text = true;
        }
        if (is_text && bare != NULL)
            (void)text_append(bare, at, 1);
    }
    return at;
}

json_t *syntax_split(struct reading *r, const char *text)
{
    json_t *words = reading_keep(r, json_array());

    for (const char *at = skip_blanks(text), *end; *at != '\0'; at = skip_blanks(end)) {
        end = skip_word(at, r->escape, NULL);
        reading_append(r, words, reading_format(r, "%.*s", (int)(end - at), at));
    }
    return words;
}

json_t *syntax_split_at_blanks(struct reading *r, const char *text)
{
    json_t *words = reading_keep(r, json_array());

    for (const char *at = skip_blanks(text), *end; *at != '\0'; at = skip_blanks(end)) {
        end = at + strcspn(at, BLANKS);
        reading_append(r, words, reading_format(r, "%.*s", (int)(end - at), at));
    }
    return words;
}

json_t *syntax_read_list(struct reading *r, const char *text)
{
    json_t *list = text[0] == '[' ? json_loads(text, 0, NULL) : NULL;

    if (list == NULL)
        return NULL;
    list = reading_keep(r, list);
    for (size_t i = 0; i < json_array_size(list); i++)
        if (!json_is_string(json_array_get(list, i)))
            return NULL;
    return list;
}

const char *syntax_find_option(const struct reading *r, const char *name)
{
    const json_t *options = r->at.instruction->options;
    size_t length = strlen(name);

    for (size_t i = json_array_size(options); i-- > 0;) {
        const char *option = reading_item(options, i);

        if (strcspn(option, "=") == length && text_starts_with(option, name))
            return option[length] == '=' ? option + length + 1 : "true";
    }
    return "";
}

/* ---- here-documents ---- */

/* Reads the marker at @at, such as <<-"EOF". Returns its end, or NULL if there is none. */
static const char *read_marker(struct reading *r, const char *at,
                               struct dockerfile_document *document)
{
    struct text name = {0};
    const char *end;

    at += strspn(at, DIGITS);
    if (!text_starts_with(at, "<<"))
        return NULL;
    document->strips_tabs = at[2] == '-';
    at = document->strips_tabs ? at + strlen("<<-") : skip_blanks(at + strlen("<<"));
    end = skip_word(at, '\\', &name);
    document->name = reading_take(r, &name);
    document->expands = strcspn(at, "\"'") >= (size_t)(end - at);
    return document->name[0] != '\0' && strchr(document->name, '<') == NULL ? end : NULL;
}

const struct dockerfile_document *syntax_find_document(struct reading *r, const char *word)
{
    const struct dockerfile_document *found = NULL;
    struct dockerfile_document marker;
    const char *end = read_marker(r, word, &marker);

    if (end == NULL || *end != '\0')
        return NULL;
    for (const struct dockerfile_document *d = r->at.instruction->documents; d != NULL; d = d->next)
        if (strcmp(d->name, marker.name) == 0)
            found = d;
    return found;
}

/* False: no line closes it, and none is taken. */
static bool read_content(struct reading *r, struct lines *lines,
                         struct dockerfile_document *document)
{
    for (struct lines ahead = *lines; *ahead.rest != '\0';) {
        struct line line = take_line(&ahead);
        size_t tabs = document->strips_tabs ? strspn(line.text, "\t") : 0;

        if (line.length - tabs == strlen(document->name) &&
            text_starts_with(line.text + tabs, document->name)) {
            document->content =
                reading_format(r, "%.*s", (int)(line.text - lines->rest), lines->rest);
            *lines = ahead;
            return true;
        }
    }
    return false;
}

static bool takes_documents(struct reading *r, const struct instruction *instruction)
{
    static const char *const keywords[] = {"RUN", "COPY", "ADD", "ONBUILD", NULL};

    return text_list_has(keywords, instruction->keyword) &&
           strstr(instruction->arguments, "<<") != NULL &&
           syntax_read_list(r, instruction->arguments) == NULL;
}

static void read_documents(struct reading *r, struct lines *lines, struct instruction *instruction)
{
    struct dockerfile_document **end = &instruction->documents, marker = {0};
    size_t count = 0;

    for (const char *at = instruction->arguments; *at != '\0' && !instruction->is_refused;
         at = skip_blanks(skip_word(at, '\\', NULL))) {
        if (read_marker(r, at, &marker) == NULL)
            continue;
        if (++count > DOCUMENTS_MAX) {
            reading_refuse(r, "an instruction may have %d here-documents", DOCUMENTS_MAX);
            instruction->is_refused = true;
        } else if (read_content(r, lines, &marker)) {
            *end = reading_allocate(r, sizeof **end);
            if (*end == NULL)
                return;
            **end = marker;
            end = &(*end)->next;
        } else if (strchr(BLANKS, strstr(at, "<<")[2]) == NULL) { /* and not $((1 << 2)) */
            reading_refuse(
                r, "its here-document has no end. Add a line with only %.40s, and no blanks",
                marker.name);
            instruction->is_refused = true;
            lines->rest += strlen(lines->rest);
        }
    }
}

/* ---- instructions ---- */

static bool is_comment_or_empty(struct line line)
{
    size_t indent = strspn(line.text, BLANKS);

    return indent >= line.length || line.text[indent] == '#';
}

/* An escape character that is itself escaped continues nothing. */
static bool is_continued(struct line line, char escape)
{
    return line.text[line.length - 1] == escape &&
           (line.length == 1 || line.text[line.length - 2] != escape);
}

/* Joins the lines of the next instruction. Returns "" if there is none. */
static const char *join_lines(struct reading *r, struct lines *lines, int *first)
{
    struct text joined = {0};
    bool continues = true;

    for (*first = 0; continues && *lines->rest != '\0';) {
        struct line line = trim_end(take_line(lines));

        if (is_comment_or_empty(line))
            continue;
        if (*first == 0)
            *first = lines->count;
        continues = is_continued(line, r->escape);
        (void)text_append(&joined, line.text, line.length - continues);
    }
    text_truncate(&joined, trim_end((struct line){joined.data, joined.size}).length);
    return skip_blanks(reading_take(r, &joined));
}

static void split_instruction(struct reading *r, struct instruction *instruction)
{
    const char *at = instruction->text;
    struct text word = {0};

    for (; *at != '\0' && strchr(BLANKS, *at) == NULL; at++)
        (void)text_append(&word, &(char){(char)toupper((unsigned char)*at)}, 1);
    instruction->keyword = reading_take(r, &word);
    instruction->options = reading_keep(r, json_array());
    for (at = skip_blanks(at); text_starts_with(at, "--");) {
        const char *option;

        at = skip_blanks(skip_word(at + strlen("--"), r->escape, &word));
        option = reading_take(r, &word);
        if (option[0] == '\0')
            break;
        reading_append(r, instruction->options, option);
    }
    instruction->arguments = at;
}

struct instruction *syntax_read(struct reading *r, const char *text, int line)
{
    struct instruction *first = NULL, **end = &first;
    struct lines lines = {text, 0};
    const struct place before = r->at;
    const char *joined;
    int own_line;

    while ((joined = join_lines(r, &lines, &own_line))[0] != '\0') {
        struct instruction *instruction = reading_allocate(r, sizeof *instruction);

        if (instruction == NULL)
            break;
        *instruction = (struct instruction){.line = line != 0 ? line : own_line, .text = joined};
        r->at = (struct place){.instruction = instruction};
        if (++r->instruction_count > DOCKERFILE_INSTRUCTIONS_MAX) {
            reading_refuse(r, "a Dockerfile may have %d instructions. Join some of them",
                           DOCKERFILE_INSTRUCTIONS_MAX);
            break;
        }
        split_instruction(r, instruction);
        if (takes_documents(r, instruction))
            read_documents(r, &lines, instruction);
        instruction->is_refused = instruction->is_refused || !verdicts_judge_instruction(r);
        *end = instruction;
        end = &instruction->next;
    }
    r->at = before;
    return first;
}
