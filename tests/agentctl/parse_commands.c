/* For test_suggestions.py: parses command lines as agentctl does, and runs none of them. Each line
 * of input has the words after "agentctl", with tabs between them. Each answer is a line of JSON.
 * A line that begins with ">" is a message, and its answer is what two keys read over ssh. */
#include <stdio.h>
#include <string.h>

#include "tools/agentctl/login/reader.h"

#define LINE_SIZE 4096
#define WORDS_MAX 64

/* The decision of the ssh login, for a key without limits. */
static bool is_allowed(const struct command_line *line)
{
    const struct access_row *row = access_first_row(line->name);
    const struct access_key key = {0};
    const char *workload;
    struct err err;

    if (row == NULL || (row->command != NULL && strcmp(row->command, line->name) != 0))
        return false;
    return access_check(&(struct access_request){&key, false, row->name, line}, &workload, &err) ==
           ERR_NONE;
}

static json_t *describe(const struct command_line *line, const char *text)
{
    json_t *arguments;

    if (line->command == NULL)
        return json_null();
    arguments = json_array();
    for (int i = 0; i < line->argc; i++)
        json_array_append_new(arguments, json_string(line->argv[i]));
    return json_pack("{s:s?, s:o, s:s?, s:b, s:b, s:s}", "usage", line->command->arguments,
                     "arguments", arguments, "unknown", line->unknown, "incomplete",
                     line->incomplete != NULL, "allowed", is_allowed(line), "login",
                     access_login_name(access_find_login(text)));
}

static json_t *rewrite(const char *message, struct access_key key)
{
    const struct reader reader = {.node = "pi1", .key = key};
    struct text out = {0};
    json_t *answer;

    reader_put_line(&out, &reader, message);
    answer = json_string(out.data);
    text_free(&out);
    return answer;
}

static json_t *answer_command(char *input)
{
    char text[LINE_SIZE] = "", *words[WORDS_MAX], *rest = input;
    struct command_line line;
    json_t *answer = NULL;
    int count = 0;

    for (; rest != NULL && count < WORDS_MAX; count++) {
        words[count] = strsep(&rest, "\t");
        text_join(text, sizeof text, " ", "%s", words[count]);
    }
    if (command_line_parse(&line, count, words))
        answer = describe(&line, text);
    command_line_free(&line);
    return answer;
}

int main(void)
{
    char input[LINE_SIZE];

    while (fgets(input, sizeof input, stdin) != NULL) {
        json_t *answer;

        input[strcspn(input, "\n")] = '\0';
        if (input[0] == '>')
            answer = json_pack("[o, o]", rewrite(input + 1, (struct access_key){0}),
                               rewrite(input + 1, (struct access_key){.app = "shop"}));
        else
            answer = answer_command(input);
        if (json_dumpf(answer, stdout, JSON_ENCODE_ANY) != 0 || puts("") < 0 || fflush(stdout) != 0)
            return 1;
        json_decref(answer);
    }
    return 0;
}
