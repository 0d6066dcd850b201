/* Requests to the agents (proto/wire/points.h), and to the scripts of the servers. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "tools/agentctl/db/db.h"
#include "tools/agentctl/points/points.h"

#define LAST_WORDS_MAX 200 /* bytes */

static int take_answer(const json_t *item, bool is_needed, json_t *answers, struct err *err)
{
    json_t *answer = json_object_get(item, "answer");
    long long code = member_integer(answer, "code");

    if (answer == NULL && is_needed)
        return err_set(err, ERR_UNREACHABLE, "%s: %s", member_string(item, "node"),
                       member_string(item, "problem"));
    if (code > ERR_NONE && json_object_get(answer, "id") == NULL)
        return err_set(err, code < ERR_CODES ? (int)code : ERR_IO, "%s",
                       member_string(answer, "error"));
    json_object_set(answers, member_string(item, "node"), answer);
    return ERR_NONE;
}

int points_ask(const struct context *context, const char *verb, const char *app, json_t *request,
               json_t **answers, struct err *err)
{
    bool names_node = json_object_get(request, "node") != NULL;
    json_t *document = NULL, *by_node = json_object();
    const json_t *items;
    int rc;

    json_object_set_new(request, "verb", json_string(verb));
    json_object_set_new(request, "app", json_string(app));
    rc = client_post(context, "/v1/points", request, &document, err);
    items = json_object_get(document, "items");
    for (size_t i = 0; i < json_array_size(items) && rc == ERR_NONE; i++)
        rc = take_answer(json_array_get(items, i), names_node, by_node, err);
    json_decref(document);
    if (answers != NULL)
        *answers = by_node;
    else
        json_decref(by_node);
    return rc;
}

/* The last whole lines of @fd that fit, as one line. */
static const char *read_last_words(int fd, char text[LAST_WORDS_MAX + 1])
{
    off_t size = lseek(fd, 0, SEEK_END), from = size > LAST_WORDS_MAX ? size - LAST_WORDS_MAX : 0;
    ssize_t len = pread(fd, text, LAST_WORDS_MAX, from);
    const char *first_end;

    while (len > 0 && (text[len - 1] == '\n' || text[len - 1] == '.'))
        len--;
    text[len > 0 ? len : 0] = '\0';
    first_end = strchr(text, '\n');
    for (char *at = text; (at = strchr(at, '\n')) != NULL;)
        *at = ' ';
    return from > 0 && first_end != NULL ? first_end + 1 : text;
}

int points_run_script(const struct context *context, const struct part *part,
                      const struct db_script *script, int *status, struct err *err)
{
    int messages = memfd_create("messages", MFD_CLOEXEC), rc;
    struct db_script quiet = *script;
    char text[LAST_WORDS_MAX + 1];

    *status = -1;
    if (messages < 0)
        return err_errno(err, ERR_IO, errno, "make a file in memory");
    quiet.errors = &messages;
    quiet.output = script->output >= 0 ? script->output : messages;
    rc = db_try_script(context, &part->link, &quiet, status, err);
    if (rc == ERR_NONE && *status != 0)
        rc = err_set(err, ERR_IO, "%s: %s", part->link.server, read_last_words(messages, text));
    close(messages);
    return rc;
}
