#include "agent/supervisor/image/dockerfile/translation.h"

#include <inttypes.h>
#include <string.h>

#include "proto/base/id.h"

#define LINE_BYTES 4000 /* buildah reads no line above 64 KiB */

/* ---- words ---- */

static void put_escaped(const char *text, const char *special, struct text *out)
{
    for (; *text != '\0'; text++)
        text_put(out, "%s%c", strchr(special, *text) != NULL ? "\\" : "", *text);
}

void translation_quote_path(const char *path, struct text *out)
{
    put_escaped(path, "*?[\\", out);
}

/* Appends what buildah expands to @text. Debian 13's would take "<<" for a here-document. */
static void put_word(struct translation *t, const char *text, struct text *out)
{
    for (; *text != '\0'; text++) {
        t->uses_newline |= *text == '\n';
        if (*text == '\n')
            text_put(out, "${" TRANSLATION_NEWLINE "}");
        else
            put_escaped((char[]){*text, '\0'}, "\\\"'$<", out);
    }
}

static void put_quoted_word(struct translation *t, const char *text)
{
    struct text *out = &t->instructions;

    text_put(out, "\"");
    for (; *text != '\0'; text++) {
        if (*text == '\'' || *text == '<')
            text_put(out, "%c", *text);
        else
            put_word(t, (char[]){*text, '\0'}, out);
    }
    text_put(out, "\"");
}

/* buildah removes one level of backslashes from an option before it expands that. */
static void put_option_value(struct translation *t, const char *text, struct text *out)
{
    struct text word = {0};

    put_word(t, text, &word);
    put_escaped(word.size > 0 ? word.data : "", "\\\"' \t", out);
    out->failed |= word.failed;
    text_free(&word);
}

/* A continuation line begins with an escape, so that it is neither empty nor a comment. */
static void put_json_string(const char *text, struct text *out)
{
    size_t line_start = out->size;

    text_put(out, "\"");
    for (const unsigned char *c = (const unsigned char *)text; *c != '\0'; c++) {
        bool breaks = out->size - line_start > LINE_BYTES && *c < 0x80;

        if (breaks) {
            text_put(out, "\\\n");
            line_start = out->size;
        }
        if (breaks || *c < ' ' || strchr("\"\\<", *c) != NULL)
            text_put(out, "\\u%04x", *c);
        else
            (void)text_append(out, c, 1);
    }
    text_put(out, "\"");
}

static void put_json_word(struct translation *t, const char *text)
{
    struct text word = {0};

    put_word(t, text, &word);
    put_json_string(word.size > 0 ? word.data : "", &t->instructions);
    t->instructions.failed |= word.failed;
    text_free(&word);
}

/* ---- instructions ---- */

static void end_instruction(struct translation *t, const struct dockerfile_step *step)
{
    text_put(&t->instructions, "\n");
    if (step != NULL)
        text_put(&t->origins, "line %d: %s", step->line, step->text);
    text_put(&t->origins, "\n");
}

void translation_put_user(struct translation *t, const struct dockerfile_step *step)
{
    if (strcmp(t->user, step->user) == 0)
        return;
    text_put(&t->instructions, "USER ");
    put_quoted_word(t, step->user[0] != '\0' ? step->user : "0");
    end_instruction(t, NULL);
    t->user = step->user;
}

static void put_folder(struct translation *t, const struct dockerfile_step *step)
{
    if (strcmp(t->folder, step->folder) == 0)
        return;
    text_put(&t->instructions, "WORKDIR ");
    put_quoted_word(t, step->folder);
    end_instruction(t, NULL);
    t->folder = step->folder;
}

/* An ARG becomes an ENV too, because buildah gives an earlier ENV precedence over it. The image's
 * own configuration comes from the plan. */
static void put_variables(struct translation *t, json_t *variables)
{
    const char *name;
    json_t *value;

    json_object_foreach(variables, name, value)
    {
        if (strchr(json_string_value(value), '\n') == NULL)
            continue;
        text_put(&t->instructions, "ARG " TRANSLATION_NEWLINE);
        end_instruction(t, NULL);
        break;
    }
    if (json_object_size(variables) == 0)
        return;
    text_put(&t->instructions, "ENV");
    json_object_foreach(variables, name, value)
    {
        text_put(&t->instructions, " \\\n ");
        put_quoted_word(t, name);
        text_put(&t->instructions, "=");
        put_quoted_word(t, json_string_value(value));
    }
    end_instruction(t, NULL);
}

void translation_put_copy(struct translation *t, const struct dockerfile_step *step,
                          const struct translated_copy *copy)
{
    const char *const options[][2] = {
        {"from", copy->from}, {"chown", copy->owner}, {"chmod", copy->mode}};
    struct text *out = &t->instructions;

    text_put(out, "%s", copy->is_add ? "ADD" : "COPY");
    for (size_t i = 0; i < sizeof options / sizeof options[0]; i++) {
        if (options[i][1] == NULL || options[i][1][0] == '\0')
            continue;
        text_put(out, " --%s=", options[i][0]);
        put_option_value(t, options[i][1], out);
    }
    text_put(out, " [");
    for (size_t i = 0; i < json_array_size(copy->sources); i++) {
        put_json_word(t, json_string_value(json_array_get(copy->sources, i)));
        text_put(out, ", \\\n");
    }
    put_json_word(t, copy->destination);
    text_put(out, "]");
    end_instruction(t, step);
}

void translation_add_mount(struct translation *t, const struct dockerfile_mount *mount,
                           const char *image)
{
    static const char *const types[] = {
        [DOCKERFILE_BIND] = "bind", [DOCKERFILE_CACHE] = "cache", [DOCKERFILE_TMPFS] = "tmpfs"};
    struct text *out = &t->mounts;

    text_put(out, " --mount=type=%s,target=", types[mount->type]);
    put_option_value(t, mount->target, out);
    if (mount->type == DOCKERFILE_BIND) {
        text_put(out, ",from=%s%s,source=", image, mount->is_writable ? ",rw" : "");
        put_option_value(t, mount->source, out);
    }
    /* buildah makes a path of the id, and gives a cache its owner only once. */
    if (mount->type == DOCKERFILE_CACHE)
        text_put(out, ",id=%016" PRIx64 "-%lu-%lu-%lo,uid=%lu,gid=%lu,mode=%lo",
                 hash64_string(mount->id), mount->uid, mount->gid, mount->mode, mount->uid,
                 mount->gid, mount->mode);
    if (!mount->is_writable)
        text_put(out, ",ro");
}

void translation_put_run(struct translation *t, const struct dockerfile_step *step)
{
    const json_t *command = step->run.command;

    put_variables(t, step->run.variables);
    translation_put_user(t, step);
    put_folder(t, step);
    text_put(&t->instructions, "RUN%s [", t->mounts.size > 0 ? t->mounts.data : "");
    for (size_t i = 0; i < json_array_size(command); i++) {
        text_put(&t->instructions, "%s", i > 0 ? ", \\\n" : "");
        put_json_string(json_string_value(json_array_get(command, i)), &t->instructions);
    }
    text_put(&t->instructions, "]");
    end_instruction(t, step);
    t->instructions.failed |= t->mounts.failed;
    text_free(&t->mounts);
}

void translation_clear(struct translation *t)
{
    text_free(&t->instructions);
    text_free(&t->origins);
    text_free(&t->mounts);
    t->uses_newline = false;
}
