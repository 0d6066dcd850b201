#include "tools/agentctl/apps/compose/input.h"

#include <string.h>

#include "proto/base/unicode.h"

#define NAME_BYTES "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_"
#define LINE_SIZE 256

/* A file may lack its last line end, so the separator need not begin a line. But it ends one, and
 * cmd's echo adds a space. *@after: where the next line begins. */
static const char *find_separator(const char *bytes, size_t size, const char **after)
{
    const char *end = bytes + size, *at = bytes;

    while ((at = memmem(at, (size_t)(end - at), INPUT_SEPARATOR, strlen(INPUT_SEPARATOR))) !=
           NULL) {
        const char *rest = at + strlen(INPUT_SEPARATOR), *blanks_end;
        bool is_comment = at > bytes && (at[-1] == '-' || at[-1] == '#');

        is_comment = is_comment || (at - bytes >= 2 && memcmp(at - 2, "# ", 2) == 0);
        while (rest < end && *rest == ' ')
            rest++;
        blanks_end = rest;
        rest += rest < end && *rest == '\r';
        rest += rest < end && *rest == '\n';
        if (!is_comment && (rest > blanks_end || rest == end)) {
            *after = rest;
            return at;
        }
        at++;
    }
    return NULL;
}

static int decode(const char *bytes, size_t size, const char *name, struct text *text,
                  struct err *err)
{
    if (size == 0 || unicode_make_plain(bytes, size, text))
        return ERR_NONE;
    if (text->failed)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    return err_set(err, ERR_INVALID, "%s is not text. Save it as UTF-8", name);
}

/* YAML has no such line at its top, so two files were joined without the separator. */
static int check_no_variables(const char *compose, struct err *err)
{
    char line[LINE_SIZE];

    for (int number = 1; text_next_line(&compose, line, sizeof line); number++) {
        size_t length = strspn(line, NAME_BYTES);

        if (length > 0 && line[length] == '=')
            return err_set(err, ERR_INVALID,
                           "line %d sets %.*s, as a .env does. Send the Compose file first, then "
                           "the line \"" INPUT_SEPARATOR "\", and then the .env",
                           number, (int)length, line);
    }
    return ERR_NONE;
}

static int split(const char *bytes, size_t size, struct input *input, struct err *err)
{
    const char *env = bytes + size, *separator = find_separator(bytes, size, &env);
    int rc = decode(bytes, separator != NULL ? (size_t)(separator - bytes) : size,
                    "the Compose file", &input->compose, err);

    return rc == ERR_NONE ? decode(env, (size_t)(bytes + size - env), "the .env", &input->env, err)
                          : rc;
}

int input_split(const char *bytes, size_t size, struct input *input, struct err *err)
{
    struct input whole = {0};
    const char *unused;
    int rc = split(bytes, size, input, err);

    /* In UTF-16, the separator shows only now. */
    if (rc == ERR_NONE && input->compose.size > 0 && find_separator(bytes, size, &unused) == NULL) {
        whole = *input;
        *input = (struct input){0};
        rc = split(whole.compose.data, whole.compose.size, input, err);
    }
    input_free(&whole);
    if (rc != ERR_NONE)
        return rc;
    if (input->compose.size == 0 || strspn(input->compose.data, " \t\n") == input->compose.size)
        return err_set(err, ERR_INVALID,
                       "standard input has no Compose file. Pipe it in: cat compose.yaml | ...");
    if (input->compose.data[input->compose.size - 1] != '\n' &&
        !text_append(&input->compose, "\n", 1))
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    return check_no_variables(input->compose.data, err);
}

void input_free(struct input *input)
{
    if (input->env.data != NULL)
        explicit_bzero(input->env.data, input->env.size);
    text_free(&input->compose);
    text_free(&input->env);
}
