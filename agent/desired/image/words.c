#include "agent/desired/image/words.h"

#include <ctype.h>
#include <string.h>

#define OPERATORS ";&|<>"

static char unescape(char letter)
{
    if (letter == 't')
        return '\t';
    return letter == 'n' ? '\n' : letter;
}

/* The length of the `COMMAND` or $(COMMAND) at @at, which stays as it is written. 0: it is none. */
static size_t measure_substitution(const char *at)
{
    const char *end = NULL;

    if (at[0] == '`')
        end = strchr(at + 1, '`');
    else if (text_starts_with(at, "$("))
        end = strchr(at, ')');
    return end != NULL ? (size_t)(end + 1 - at) : 0;
}

enum words_result words_next(const char **rest, struct text *word)
{
    const char *start = *rest + strspn(*rest, WORDS_BLANKS), *at = start;
    char quote = '\0';

    text_truncate(word, 0);
    (void)text_append(word, "", 0);
    for (; *at != '\0' && (quote != '\0' || strchr(WORDS_BLANKS OPERATORS, *at) == NULL); at++) {
        size_t length = quote == '\0' ? measure_substitution(at) : 0;

        if (length > 0) {
            (void)text_append(word, at, length);
            at += length - 1;
        } else if (*at == '\\' && quote != '\'' && at[1] != '\0') {
            text_put(word, "%c", unescape(*++at));
        } else if (*at == quote) {
            quote = '\0';
        } else if (quote == '\0' && (*at == '"' || *at == '\'')) {
            quote = *at;
        } else {
            (void)text_append(word, at, 1);
        }
    }
    *rest = at;
    if (quote != '\0')
        return WORDS_UNCLOSED;
    if (*at == '>' && word->size > 0 && isdigit((unsigned char)word->data[0])) /* as in 2>FILE */
        return WORDS_END;
    return at > start ? WORDS_NEXT : WORDS_END;
}

void words_quote(const char *value, struct text *out)
{
    const char *quote = strchr(value, '\'') != NULL ? "\"" : "'";

    (void)text_append(out, quote, 1);
    for (; *value != '\0'; value++) {
        if (*quote == '"' && strchr("\"\\$`", *value) != NULL)
            (void)text_append(out, "\\", 1);
        (void)text_append(out, value, 1);
    }
    (void)text_append(out, quote, 1);
}
