/* The small formats of a Compose file. */
#include <ctype.h>
#include <errno.h>
#include <float.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#include "tools/agentctl/generate/compose/inside.h"

#define BLANKS " \t\r\n"
#define NUMBER_BYTES "0123456789."
#define NUMBER_MAX 1e18
#define DIGITS "0123456789"
#define PLAIN_NUMBER_MAX 64 /* bytes; a longer one stays as it is written */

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

/* ---- scalars without quotes, as Go reads and prints them ---- */

/* NULL: @text is no integer of 64 bits. */
static const char *convert_integer(struct compose *c, const char *text)
{
    const char *digits = text + (strchr("+-", text[0]) != NULL);
    int letter = digits[0] == '0' ? tolower((unsigned char)digits[1]) : 0;
    int base = letter == 'x' ? 16 : letter == 'b' ? 2 : digits[0] == '0' ? 8 : 10;
    unsigned long long number;
    char *end;

    if (letter == 'x' || letter == 'b' || letter == 'o')
        digits += strlen("0x");
    errno = 0;
    number = strtoull(digits, &end, base);
    if (!isxdigit((unsigned char)digits[0]) || *end != '\0' || errno != 0)
        return NULL;
    return compose_format(c, "%s%llu", text[0] == '-' ? "-" : "", number);
}

/* With the fewest digits that give the same number. NULL: @text is none. */
static const char *convert_fraction(struct compose *c, const char *text)
{
    char *end, shortest[PLAIN_NUMBER_MAX];
    double number = strtod(text, &end);
    int decimals = 0;
    long exponent;

    if (text[strspn(text, DIGITS "+-.eE")] != '\0' || end == text || *end != '\0' || isinf(number))
        return NULL;
    do
        snprintf(shortest, sizeof shortest, "%.*e", decimals, number);
    while (strtod(shortest, NULL) != number && ++decimals < DBL_DECIMAL_DIG);
    exponent = strtol(strchr(shortest, 'e') + 1, NULL, 10);
    if (exponent < -4 || exponent >= 6)
        return compose_format(c, "%s", shortest);
    return compose_format(c, "%.*f", decimals > exponent ? decimals - (int)exponent : 0, number);
}

static bool is_date(const char *text)
{
    struct tm date = {0};
    const char *end = strlen(text) == strlen("2001-02-03") ? strptime(text, "%F", &date) : NULL;

    return end != NULL && *end == '\0' && strspn(text, DIGITS) == strlen("2001");
}

const char *value_convert_plain(struct compose *c, const char *text)
{
    static const char *const truths[] = {"True", "TRUE", NULL};
    static const char *const falsehoods[] = {"False", "FALSE", NULL};
    char bare[PLAIN_NUMBER_MAX] = "";
    const char *converted;
    size_t length = 0;

    if (text_list_has(truths, text) || text_list_has(falsehoods, text))
        return text_list_has(truths, text) ? "true" : "false";
    if (strspn(text, DIGITS "+-.") == 0 || strlen(text) >= sizeof bare)
        return text;
    if (is_date(text))
        return compose_format(c, "%s 00:00:00 +0000 UTC", text);
    for (const char *at = text; *at != '\0'; at++)
        if (*at != '_')
            bare[length++] = *at;
    converted = convert_integer(c, bare);
    if (converted == NULL)
        converted = convert_fraction(c, bare);
    return converted != NULL ? converted : text;
}

/* ---- durations and sizes ---- */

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
