#include "agent/deploy/git/objects/os_git_reader.h"

#include <stdlib.h>
#include <string.h>

#include "agent/deploy/git/os_git_run.h"

#define FRAME_MAX 80 /* bytes that cat-file puts around an object, besides a missing one's name */

/* Git would read another name than @name, or two. */
static bool has_line_end(const char *name)
{
    return strchr(name, '\n') != NULL || text_ends_with(name, "\r");
}

void git_objects_add(struct git_objects *objects, const char *format, ...)
{
    struct text *names = &objects->names;
    size_t begin = names->size;
    va_list args;

    va_start(args, format);
    text_vput(names, format, args);
    va_end(args);
    if (names->size > begin && has_line_end(names->data + begin)) {
        text_truncate(names, begin);
        text_put(names, GIT_ZERO_ID);
    }
    text_put(names, "\n");
    objects->count++;
}

void git_objects_free(struct git_objects *objects)
{
    text_free(&objects->names);
    free(objects->items);
    free(objects->output);
    *objects = (struct git_objects){0};
}

/* How much of git's output is decoded. */
struct progress {
    struct git_objects *objects;
    bool has_data;
    size_t count, size;
};

static bool decode_answers(void *context, const char *output, size_t size)
{
    struct progress *done = context;

    for (; done->count < done->objects->count; done->count++) {
        size_t length = git_object_decode(output + done->size, size - done->size, done->has_data,
                                          &done->objects->items[done->count]);

        if (length == 0)
            return false;
        done->size += length;
    }
    return true;
}

static void put_commands(struct text *commands, const struct text *names, bool has_data)
{
    const char *verb = has_data ? "contents " : "info ";

    for (size_t at = 0, length; at < names->size; at += length) {
        length = strcspn(names->data + at, "\n") + 1;
        (void)text_append(commands, verb, strlen(verb));
        (void)text_append(commands, names->data + at, length);
    }
    text_put(commands, "flush\n");
}

static int ask(struct git_reader *reader, struct git_objects *objects, bool has_data, size_t max,
               struct err *err)
{
    const struct git_call call = {.args = {"cat-file", "--batch-command", "--buffer"}};
    struct progress done = {.objects = objects, .has_data = has_data};
    struct child_question question = {.output_max =
                                          max + objects->names.size + objects->count * FRAME_MAX,
                                      .is_answered = decode_answers,
                                      .context = &done};
    struct child_result answer;
    struct text commands = {0};
    int rc;

    if (objects->count == 0)
        return ERR_NONE;
    objects->items = calloc(objects->count, sizeof *objects->items);
    if (!objects->names.failed)
        put_commands(&commands, &objects->names, has_data);
    if (objects->items == NULL || objects->names.failed || commands.failed) {
        text_free(&commands);
        return err_set(err, ERR_NOMEM, "cannot %s: out of memory", reader->what);
    }
    question.input = commands.data;
    question.input_size = commands.size;
    rc = git_ask(reader->repo, &call, &reader->dialogue, &question, &answer, err, reader->what);
    text_free(&commands);
    if (rc != ERR_NONE)
        return rc;
    objects->output = answer.output;
    done.count = done.size = 0; /* the output has moved while it grew */
    (void)decode_answers(&done, answer.output, answer.output_size);
    return ERR_NONE;
}

int git_reader_identify(struct git_reader *reader, struct git_objects *objects, struct err *err)
{
    return ask(reader, objects, false, 0, err);
}

int git_reader_read(struct git_reader *reader, struct git_objects *objects, size_t max,
                    struct err *err)
{
    return ask(reader, objects, true, max, err);
}

void git_reader_close(struct git_reader *reader)
{
    child_dialogue_end(reader->dialogue);
    reader->dialogue = NULL;
}
