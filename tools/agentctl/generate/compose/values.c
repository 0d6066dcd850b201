/* The small formats of a Compose file. */
#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "tools/agentctl/generate/compose/inside.h"

#define BLANKS " \t\r\n"
#define NUMBER_BYTES "0123456789."
#define NUMBER_MAX 1e18

/* Appends the word at @at without its quotes, and returns its end. NULL: a quotation has none. */
static const char *take_word(const char *at, struct text *word)
{
    char quote = '\0';

    for (; *at != '\0' && (quote != '\0' || strchr(BLANKS, *at) == NULL); at++) {
        if (*at == '\\' && quote != '\'' && at[1] != '\0')
            (void)text_append(word, ++at, 1);
        else if (*at == quote)
            quote = '\0';
        else if (quote == '\0' && (*at == '"' || *at == '\''))
            quote = *at;
        else
            (void)text_append(word, at, 1);
    }
    return quote == '\0' ? at : NULL;
}

json_t *value_split_words(const char *line)
{
    json_t *words = json_array();

    while (words != NULL && *(line += strspn(line, BLANKS)) != '\0') {
        struct text word = {0};

        line = take_word(line, &word);
        if (line == NULL || word.failed ||
            json_array_append_new(words, json_string(word.size > 0 ? word.data : "")) != 0) {
            json_decref(words);
            words = NULL;
        }
        text_free(&word);
    }
    return words;
}

static bool take_number(const char **text, double *number)
{
    char *end;

    *number = strtod(*text, &end);
    if (end == *text || (size_t)(end - *text) != strspn(*text, NUMBER_BYTES))
        return false;
    *text = end;
    return true;
}

bool value_parse_duration(const char *text, int64_t *nanoseconds)
{
    static const struct {
        const char *name;
        double nanoseconds;
    } units[] = {{"ns", 1},   {"us", 1e3},  {"ms", 1e6},   {"s", 1e9},
                 {"m", 6e10}, {"h", 36e11}, {"d", 864e11}, {NULL, 0}};
    double sum = 0, number;

    if (strcmp(text, "0") == 0)
        text = "0s";
    do {
        size_t i = 0;

        if (!take_number(&text, &number))
            return false;
        while (units[i].name != NULL && !text_starts_with(text, units[i].name))
            i++;
        if (units[i].name == NULL)
            return false;
        text += strlen(units[i].name);
        sum += number * units[i].nanoseconds;
    } while (*text != '\0');
    *nanoseconds = sum < NUMBER_MAX ? (int64_t)sum : 0;
    return sum < NUMBER_MAX;
}

bool value_parse_bytes(const char *text, uint64_t *bytes)
{
    static const char prefixes[] = "kmgt";
    const char *prefix;
    double number;

    if (!take_number(&text, &number))
        return false;
    text += strspn(text, " ");
    prefix = *text != '\0' ? strchr(prefixes, tolower((unsigned char)*text)) : NULL;
    for (const char *at = prefixes; prefix != NULL && at <= prefix; at++)
        number *= 1024;
    if (prefix != NULL)
        text += tolower((unsigned char)text[1]) == 'i' ? 2 : 1;
    *bytes = number < NUMBER_MAX ? (uint64_t)number : 0;
    return number < NUMBER_MAX && (*text == '\0' || strcasecmp(text, "b") == 0);
}
