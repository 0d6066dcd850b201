#include "agent/desired/image/dockerfile.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "proto/base/unicode.h"

#define BLANKS DOCKERFILE_BLANKS
#define DELIMITER_BYTES "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.-"
#define MOUNT_OPTION "--mount="
#define DEFAULT_SHELL "[\"/bin/sh\", \"-c\""

/* ---- reading ---- */

struct line {
    const char *text;
    size_t length; /* without its end */
};

static struct line take_line(const char **rest)
{
    struct line line = {*rest, strcspn(*rest, "\n")};

    *rest += line.length + (line.text[line.length] == '\n');
    if (line.length > 0 && line.text[line.length - 1] == '\r')
        line.length--;
    return line;
}

static bool is_comment_or_empty(struct line line)
{
    size_t indent = strspn(line.text, BLANKS);

    return indent >= line.length || line.text[indent] == '#';
}

struct dockerfile dockerfile_open(const char *text)
{
    struct dockerfile file = {.rest = text + utf8_bom_length(text, strlen(text)), .escape = '\\'};

    for (const char *rest = file.rest; *rest == '#';) {
        const char *directive = take_line(&rest).text + 1;

        if (strncasecmp(directive + strspn(directive, BLANKS), "escape=`", strlen("escape=`")) == 0)
            file.escape = '`';
    }
    return file;
}

/* Appends @line without the mark that continues it. Returns whether it has one. */
static bool append_part(struct dockerfile *file, struct line line)
{
    bool continues;

    while (line.length > 0 && strchr(BLANKS, line.text[line.length - 1]) != NULL)
        line.length--;
    continues = line.length > 0 && line.text[line.length - 1] == file->escape;
    (void)text_append(&file->arguments, line.text, line.length - continues);
    return continues;
}

struct marker { /* such as <<-"EOF" */
    const char *delimiter, *end;
    size_t length;
    bool strips_tabs;
};

/* Reads the marker with which @word begins. */
static bool read_marker(const char *word, struct marker *marker)
{
    bool is_quoted;

    word += strspn(word, "0123456789");
    if (!text_starts_with(word, "<<"))
        return false;
    marker->strips_tabs = word[2] == '-';
    word += strlen("<<") + marker->strips_tabs;
    is_quoted = *word == '"' || *word == '\'';
    marker->delimiter = word + is_quoted;
    marker->length = strspn(marker->delimiter, DELIMITER_BYTES);
    if (marker->length == 0 || (is_quoted && marker->delimiter[marker->length] != *word))
        return false;
    marker->end = marker->delimiter + marker->length + is_quoted;
    return true;
}

/* The end of the word at @at, in which a quotation may have blanks. */
static const char *skip_word(const char *at)
{
    char quote = '\0';

    for (; *at != '\0' && (quote != '\0' || strchr(BLANKS, *at) == NULL); at++) {
        if (*at == '\\' && quote != '\'' && at[1] != '\0')
            at++;
        else if (*at == quote)
            quote = '\0';
        else if (quote == '\0' && (*at == '"' || *at == '\''))
            quote = *at;
    }
    return at;
}

static const char *next_word(const char *at)
{
    at = skip_word(at);
    return at + strspn(at, BLANKS);
}

static void read_document(struct dockerfile *file, const struct marker *marker)
{
    bool is_closed = false;

    while (!is_closed && *file->rest != '\0') {
        struct line line = take_line(&file->rest);
        size_t tabs = marker->strips_tabs ? strspn(line.text, "\t") : 0;

        is_closed = line.length - tabs == marker->length &&
                    memcmp(line.text + tabs, marker->delimiter, marker->length) == 0;
        text_put(&file->documents, "%.*s\n", (int)(line.length - tabs), line.text + tabs);
    }
}

static void read_documents(struct dockerfile *file)
{
    static const char *const keywords[] = {"RUN", "COPY", "ADD", NULL};
    struct marker marker;

    if (!text_list_has(keywords, file->keyword))
        return;
    for (const char *word = file->arguments.data; *word != '\0'; word = next_word(word))
        if (read_marker(word, &marker))
            read_document(file, &marker);
}

/* Moves the first word of the arguments to the keyword. */
static void split_keyword(struct dockerfile *file)
{
    char *all = file->arguments.data;
    const char *keyword = all + strspn(all, BLANKS), *rest = keyword + strcspn(keyword, BLANKS);

    snprintf(file->keyword, sizeof file->keyword, "%.*s", (int)(rest - keyword), keyword);
    for (char *letter = file->keyword; *letter != '\0'; letter++)
        *letter = (char)toupper((unsigned char)*letter);
    rest += strspn(rest, BLANKS);
    file->arguments.size = strlen(rest);
    memmove(all, rest, file->arguments.size + 1);
}

bool dockerfile_next(struct dockerfile *file)
{
    bool continues = true;

    text_truncate(&file->arguments, 0);
    text_truncate(&file->documents, 0);
    while (continues && *file->rest != '\0') {
        struct line line = take_line(&file->rest);

        if (!is_comment_or_empty(line))
            continues = append_part(file, line);
    }
    if (file->arguments.size == 0 || file->arguments.failed)
        return false;
    split_keyword(file);
    read_documents(file);
    return !file->documents.failed;
}

bool dockerfile_close(struct dockerfile *file)
{
    bool has_failed = file->arguments.failed || file->documents.failed;

    text_free(&file->arguments);
    text_free(&file->documents);
    return !has_failed;
}

const char *dockerfile_skip_options(const char *arguments)
{
    while (text_starts_with(arguments, "--"))
        arguments = next_word(arguments);
    return arguments;
}

/* ---- simplifying ---- */

struct bind_mount { /* an option of RUN, such as --mount=type=bind,source=a,target=b */
    struct line from, source, target;
};

/* Sets *@value if @field is KEY=VALUE with one of @keys. */
static void read_field(struct line field, const char *const *keys, struct line *value)
{
    for (; *keys != NULL; keys++) {
        size_t length = strlen(*keys);

        if (field.length > length && field.text[length] == '=' &&
            strncasecmp(field.text, *keys, length) == 0)
            *value = (struct line){field.text + length + 1, field.length - length - 1};
    }
}

static bool read_bind_mount(const char *option, struct bind_mount *mount)
{
    static const char *const types[] = {"type", NULL}, *const stages[] = {"from", NULL};
    static const char *const sources[] = {"source", "src", NULL};
    static const char *const targets[] = {"target", "dst", "destination", NULL};
    const char *end = skip_word(option);
    struct line type = {"bind", strlen("bind")};

    *mount = (struct bind_mount){.source = {".", 1}};
    if (!text_starts_with(option, MOUNT_OPTION))
        return false;
    for (const char *at = option + strlen(MOUNT_OPTION); at < end;) {
        const char *comma = memchr(at, ',', (size_t)(end - at));
        struct line field = {at, (size_t)((comma != NULL ? comma : end) - at)};

        read_field(field, types, &type);
        read_field(field, stages, &mount->from);
        read_field(field, sources, &mount->source);
        read_field(field, targets, &mount->target);
        at += field.length + (comma != NULL);
    }
    return type.length == strlen("bind") && text_starts_with(type.text, "bind") &&
           mount->target.length > 0;
}

/* Debian 12's buildah would reuse a step although its mounted files have changed. That of Debian 13
 * would repeat the step at each push, because the files have new times. Both judge a COPY by its
 * content. */
static void put_copies_for_mounts(const char *arguments, struct text *out)
{
    struct bind_mount mount;

    for (const char *at = arguments; text_starts_with(at, "--"); at = next_word(at)) {
        if (!read_bind_mount(at, &mount))
            continue;
        text_put(out, "COPY");
        if (mount.from.length > 0)
            text_put(out, " --from=%.*s", (int)mount.from.length, mount.from.text);
        text_put(out, " %.*s %.*s\n", (int)mount.source.length, mount.source.text,
                 (int)mount.target.length, mount.target.text);
    }
}

/* A Pi builds for itself, and --link only concerns BuildKit's cache. */
static bool is_needless(const char *option)
{
    return text_starts_with(option, "--link") || text_starts_with(option, "--platform=$");
}

static void put_options(const char *arguments, struct text *out)
{
    struct bind_mount mount;

    for (const char *at = arguments; text_starts_with(at, "--"); at = next_word(at))
        if (!is_needless(at) && !read_bind_mount(at, &mount))
            text_put(out, " %.*s", (int)(skip_word(at) - at), at);
}

/* Appends the inside of a JSON string. */
static void put_escaped(const char *text, size_t length, struct text *out)
{
    for (size_t i = 0; i < length; i++) {
        if (text[i] == '\n' || text[i] == '"' || text[i] == '\\')
            text_put(out, "\\%c", text[i] == '\n' ? 'n' : text[i]);
        else if ((unsigned char)text[i] < ' ')
            text_put(out, "\\u%04x", (unsigned)text[i]);
        else
            (void)text_append(out, &text[i], 1);
    }
}

/* The length of the only here-document of @file without its closing line. */
static size_t measure_document(const struct dockerfile *file)
{
    const char *last_end = memrchr(file->documents.data, '\n', file->documents.size - 1);

    return last_end != NULL ? (size_t)(last_end + 1 - file->documents.data) : 0;
}

/* A shell knows here-documents itself. One without a command is a script. */
static void write_run_script(const struct dockerfile *file, const char *command,
                             struct text *script)
{
    const char *documents = file->documents.data;
    struct marker marker;

    if (!read_marker(command, &marker) || *marker.end != '\0')
        text_put(script, "%s\n%s", command, documents);
    else if (text_starts_with(documents, "#!"))
        text_put(script,
                 "s=/tmp/.script; cat >$s <<'%.*s'\n%schmod +x $s; $s; e=$?; rm $s; exit $e",
                 (int)marker.length, marker.delimiter, documents);
    else
        text_put(script, "%.*s", (int)measure_document(file), documents);
}

/* "COPY <<EOF PATH". False: it has another form, which buildah may refuse. */
static bool write_copy_script(const struct dockerfile *file, const char *sources,
                              struct text *script)
{
    const char *path = next_word(sources);
    struct marker marker;

    if (!read_marker(sources, &marker) || *path == '\0' || *next_word(path) != '\0')
        return false;
    text_put(script, "f=%s; case $f in */) f=${f}%.*s;; esac; mkdir -p \"$(dirname \"$f\")\" && ",
             path, (int)marker.length, marker.delimiter);
    text_put(script, "cat >\"$f\" %.*s\n%s", (int)(marker.end - sources), sources,
             file->documents.data);
    for (const char *at = file->arguments.data; at < sources; at = next_word(at))
        if (text_starts_with(at, "--chmod=") || text_starts_with(at, "--chown="))
            text_put(script, "%.5s %.*s \"$f\"\n", at + strlen("--"),
                     (int)(skip_word(at) - strchr(at, '=') - 1), strchr(at, '=') + 1);
    return true;
}

/* @shell is a JSON list without its closing bracket. */
static void put_instruction(const struct dockerfile *file, const char *shell, struct text *out)
{
    const char *rest = dockerfile_skip_options(file->arguments.data);
    bool is_run = strcmp(file->keyword, "RUN") == 0;
    struct text script = {0};

    if (is_run)
        put_copies_for_mounts(file->arguments.data, out);
    if (file->documents.size > 0 && is_run)
        write_run_script(file, rest, &script);
    if (file->documents.size == 0 || (!is_run && !write_copy_script(file, rest, &script))) {
        text_put(out, "%s", file->keyword);
        put_options(file->arguments.data, out);
        text_put(out, " %s\n%s", rest, file->documents.size > 0 ? file->documents.data : "");
        return;
    }
    text_put(out, "RUN");
    if (is_run)
        put_options(file->arguments.data, out);
    text_put(out, " %s, \"", is_run ? shell : DEFAULT_SHELL);
    put_escaped(script.data, script.size, out);
    text_put(out, "\"]\n");
    out->failed |= script.failed;
    text_free(&script);
}

void dockerfile_simplify(const char *text, struct text *out)
{
    struct dockerfile file = dockerfile_open(text);
    struct text shell = {0};

    text_put(out, "%s", file.escape == '`' ? "# escape=`\n" : "");
    while (dockerfile_next(&file)) {
        bool names_shell =
            strcmp(file.keyword, "SHELL") == 0 && text_ends_with(file.arguments.data, "]");

        if (names_shell || strcmp(file.keyword, "FROM") == 0)
            text_truncate(&shell, 0);
        if (names_shell)
            (void)text_append(&shell, file.arguments.data, file.arguments.size - 1);
        put_instruction(&file, shell.size > 0 ? shell.data : DEFAULT_SHELL, out);
    }
    out->failed |= !dockerfile_close(&file) || shell.failed;
    text_free(&shell);
}
