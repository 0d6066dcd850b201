/* The instructions that change an image's files: RUN, COPY, ADD and WORKDIR. */
#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "agent/desired/image/name.h"
#include "agent/supervisor/image/dockerfile/inside.h"

#define MODE_MAX 07777

static const char *find_folder(struct reading *r)
{
    return reading_resolve(r, "/", reading_member(r->at.stage->config, "WorkingDir"));
}

/* Completes a copy of @step, and appends that to the stage. */
static void add_step(struct reading *r, const struct dockerfile_step *step)
{
    struct dockerfile_step **end = &r->at.stage->steps;

    while (*end != NULL)
        end = &(*end)->next;
    *end = reading_allocate(r, sizeof **end);
    if (*end == NULL)
        return;
    **end = *step;
    (*end)->line = r->at.instruction->line;
    (*end)->text = r->at.instruction->text;
    (*end)->user = reading_format(r, "%s", reading_member(r->at.stage->config, "User"));
    (*end)->folder = find_folder(r);
}

void steps_read_workdir(struct reading *r)
{
    const char *path =
        reading_resolve(r, find_folder(r), words_expand(r, r->at.instruction->arguments));

    reading_set(r, r->at.stage->config, "WorkingDir", json_string_nocheck(path));
    if (strcmp(path, "/") != 0)
        add_step(r, &(struct dockerfile_step){.kind = DOCKERFILE_WORKDIR});
}

/* ---- here-documents ---- */

static const char *strip_tabs(struct reading *r, const struct dockerfile_document *document)
{
    struct text text = {0};

    for (const char *line = document->content; *line != '\0'; line += strcspn(line, "\n") + 1) {
        line += document->strips_tabs ? strspn(line, "\t") : 0;
        (void)text_append(&text, line, strcspn(line, "\n") + 1);
    }
    return reading_take(r, &text);
}

/* The file that @document becomes, or NULL. */
static struct dockerfile_document *make_file(struct reading *r,
                                             const struct dockerfile_document *document)
{
    struct dockerfile_document *file;

    if (strchr(document->name, '/') != NULL ||
        strspn(document->name, ".") == strlen(document->name)) {
        reading_refuse(r, "%.40s cannot be the name of a file. Write <<EOF", document->name);
        return NULL;
    }
    file = reading_allocate(r, sizeof *file);
    if (file != NULL)
        *file = (struct dockerfile_document){.name = document->name,
                                             .content = strip_tabs(r, document)};
    return file;
}

/* ---- mounts ---- */

static bool is_true(const char *value)
{
    return strcasecmp(value, "true") == 0 || strcasecmp(value, "t") == 0 || strcmp(value, "1") == 0;
}

/* Stores "KEY[=VALUE]" under the usual name of its key. */
static void read_mount_field(struct reading *r, const char *field, json_t *fields)
{
    static const char *const names[][2] = {{"src", "source"},
                                           {"dst", "target"},
                                           {"destination", "target"},
                                           {"readwrite", "rw"},
                                           {"readonly", "ro"}};
    const char *equals = field + strcspn(field, "="), *key;
    const char *value = *equals == '=' ? words_expand(r, equals + 1) : "true";
    struct text lower = {0};

    for (; field < equals; field++)
        text_put(&lower, "%c", tolower((unsigned char)*field));
    key = reading_take(r, &lower);
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
        if (strcmp(key, names[i][0]) == 0)
            key = names[i][1];
    if (strcmp(key, "ro") == 0 || strcmp(key, "rw") == 0 || strcmp(key, "required") == 0)
        value = is_true(value) != (strcmp(key, "ro") == 0) ? "true" : "false";
    if (strchr(value, ',') != NULL)
        reading_refuse(r, "the %.20s of a mount cannot have a comma", key);
    reading_set(r, fields, strcmp(key, "ro") == 0 ? "rw" : key, json_string_nocheck(value));
}

/* NULL: it is refused. */
static json_t *read_mount_fields(struct reading *r, const char *option)
{
    json_t *fields = reading_keep(r, json_pack("{s:s}", "type", "bind")), *value;
    const char *key;

    for (const char *at = option; *at != '\0'; at += *at == ',') {
        size_t length = strcspn(at, ",");

        read_mount_field(r, reading_format(r, "%.*s", (int)length, at), fields);
        at += length;
    }
    json_object_foreach(fields, key, value)
    {
        const char *field = reading_format(r, "%s=%s", key, json_string_value(value));

        if (strcmp(key, "type") != 0 &&
            !verdicts_judge_mount(r, reading_member(fields, "type"), field))
            return NULL;
    }
    return fields;
}

/* NULL: it is refused, or mounts nothing. */
static struct dockerfile_mount *read_mount(struct reading *r, const char *option)
{
    const json_t *fields = read_mount_fields(r, option);
    const char *type = reading_member(fields, "type"), *target = reading_member(fields, "target");
    const char *rw = reading_member(fields, "rw"), *from = reading_member(fields, "from");
    const char *id = reading_member(fields, "id"), *mode = reading_member(fields, "mode");
    struct dockerfile_mount *mount = reading_allocate(r, sizeof *mount);

    if (mount == NULL || fields == NULL || strcmp(type, "secret") == 0 || strcmp(type, "ssh") == 0)
        return NULL;
    if (strcmp(type, "bind") != 0)
        mount->type = strcmp(type, "cache") == 0 ? DOCKERFILE_CACHE : DOCKERFILE_TMPFS;
    mount->source = reading_resolve(r, "/", reading_member(fields, "source"));
    mount->target = reading_resolve(r, find_folder(r), target);
    mount->id = id[0] != '\0' ? id : target;
    mount->mode = mode[0] != '\0' ? strtoul(mode, NULL, 8) : 0755;
    mount->uid = strtoul(reading_member(fields, "uid"), NULL, 10);
    mount->gid = strtoul(reading_member(fields, "gid"), NULL, 10);
    mount->is_writable = rw[0] != '\0' ? is_true(rw) : mount->type != DOCKERFILE_BIND;
    if (target[0] == '\0' || strcmp(mount->target, "/") == 0) {
        reading_refuse(r, "a mount needs a target other than /");
        return NULL;
    }
    if (from[0] != '\0' && (mount->from = plan_find_source(r, from)) == NULL)
        return NULL;
    return mount;
}

/* ---- RUN ---- */

/* A lone here-document is a script. In a longer command, the shell reads the documents itself. */
static const char *read_script(struct reading *r, struct dockerfile_run *run)
{
    const struct instruction *instruction = r->at.instruction;
    const struct dockerfile_document *lone = syntax_find_document(r, instruction->arguments);
    struct text script = {0};

    if (lone != NULL && !text_starts_with(strip_tabs(r, lone), "#!"))
        return strip_tabs(r, lone);
    if (lone != NULL) {
        run->script = make_file(r, lone);
        return reading_format(r, DOCKERFILE_SCRIPTS "/%s", lone->name);
    }
    text_put(&script, "%s", instruction->arguments);
    for (const struct dockerfile_document *d = instruction->documents; d != NULL; d = d->next)
        text_put(&script, "\n%s%s", d->content, d->name);
    return reading_take(r, &script);
}

void steps_read_run(struct reading *r)
{
    const struct instruction *instruction = r->at.instruction;
    struct dockerfile_step step = {.kind = DOCKERFILE_RUN};
    struct dockerfile_mount **end = &step.run.mounts;

    for (size_t i = 0; i < json_array_size(instruction->options); i++) {
        const char *option = reading_item(instruction->options, i);

        if (text_starts_with(option, "mount=") &&
            (*end = read_mount(r, option + strlen("mount="))) != NULL)
            end = &(*end)->next;
    }
    step.run.command = syntax_read_list(r, instruction->arguments);
    if (step.run.command == NULL)
        step.run.command = config_add_shell(r, read_script(r, &step.run));
    if (json_array_size(step.run.command) == 0)
        reading_refuse(r, "RUN needs a command");
    step.run.variables = r->at.stage->changed;
    r->at.stage->changed = reading_keep(r, json_object());
    add_step(r, &step);
}

/* ---- COPY and ADD ---- */

bool dockerfile_is_url(const char *source)
{
    return text_starts_with(source, "http://") || text_starts_with(source, "https://");
}

bool dockerfile_is_octal(const char *mode)
{
    return mode[strspn(mode, "01234567")] == '\0';
}

static void read_source(struct reading *r, const char *word, struct dockerfile_copy *copy)
{
    const struct dockerfile_document *document = syntax_find_document(r, word);
    struct dockerfile_document **end = &copy->documents;

    if (document == NULL) {
        word = words_expand(r, word);
        if (verdicts_judge_source(r, word))
            reading_append(r, copy->sources, word);
        return;
    }
    while (*end != NULL)
        end = &(*end)->next;
    *end = make_file(r, document);
    if (*end != NULL && document->expands)
        (*end)->content = words_expand_document(r, (*end)->content);
}

static const char *read_destination(struct reading *r, const char *word, bool is_folder)
{
    const char *written = words_expand(r, word);
    const char *path = reading_resolve(r, find_folder(r), written);

    is_folder |= text_ends_with(written, "/") || text_ends_with(written, "/.") ||
                 strcmp(written, ".") == 0 || written[0] == '\0';
    return is_folder && strcmp(path, "/") != 0 ? reading_format(r, "%s/", path) : path;
}

static void read_copy_options(struct reading *r, struct dockerfile_copy *copy)
{
    const json_t *options = r->at.instruction->options;
    const char *unpack = syntax_find_option(r, "unpack");

    copy->owner = words_expand(r, syntax_find_option(r, "chown"));
    copy->mode = words_expand(r, syntax_find_option(r, "chmod"));
    copy->checksum = words_expand(r, syntax_find_option(r, "checksum"));
    copy->keeps_parents = is_true(syntax_find_option(r, "parents"));
    copy->unpacks_downloads = is_true(unpack);
    copy->unpacks_files =
        unpack[0] != '\0' ? is_true(unpack) : strcmp(r->at.instruction->keyword, "ADD") == 0;
    copy->excluded = reading_keep(r, json_array());
    for (size_t i = 0; i < json_array_size(options); i++)
        if (text_starts_with(reading_item(options, i), "exclude="))
            reading_append(r, copy->excluded, reading_item(options, i) + strlen("exclude="));
}

static bool is_mode(const char *mode)
{
    if (dockerfile_is_octal(mode))
        return strtoul(mode, NULL, 8) <= MODE_MAX;
    return mode[strspn(mode, "ugoa+-=rwxXst,")] == '\0' && strpbrk(mode, "+-=") != NULL;
}

static void check_copy(struct reading *r, const struct dockerfile_copy *copy)
{
    bool is_one_download =
        json_array_size(copy->sources) == 1 && dockerfile_is_url(reading_item(copy->sources, 0));

    if (!is_mode(copy->mode))
        reading_refuse(r, "--chmod needs a mode such as 755 or u+x");
    if (copy->checksum[0] != '\0' && !(is_one_download && image_digest_is_valid(copy->checksum)))
        reading_refuse(r, "--checksum needs one URL, and sha256: with 64 of 0-9 and a-f");
}

void steps_read_copy(struct reading *r)
{
    const struct instruction *instruction = r->at.instruction;
    const json_t *words = syntax_read_list(r, instruction->arguments);
    const char *from = words_expand(r, syntax_find_option(r, "from")), *last;
    struct dockerfile_step step = {.kind = DOCKERFILE_COPY};
    struct dockerfile_copy *copy = &step.copy;

    if (words == NULL)
        words = syntax_split_at_blanks(r, instruction->arguments);
    last = reading_item(words, json_array_size(words) - 1);
    if (json_array_size(words) < 2 || syntax_find_document(r, last) != NULL) {
        reading_refuse(r, "%s needs a source and a destination", instruction->keyword);
        return;
    }
    copy->sources = reading_keep(r, json_array());
    for (size_t i = 0; i + 1 < json_array_size(words); i++)
        read_source(r, reading_item(words, i), copy);
    read_copy_options(r, copy);
    copy->destination =
        read_destination(r, last, json_array_size(words) > 2 || copy->keeps_parents);
    check_copy(r, copy);
    if (from[0] == '\0' || (copy->from = plan_find_source(r, from)) != NULL)
        add_step(r, &step);
}
