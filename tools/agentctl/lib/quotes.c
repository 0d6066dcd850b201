#include "tools/agentctl/lib/quotes.h"

#include <jansson.h>
#include <string.h>

#include "proto/base/quote.h"

#define QUOTES_MAX 65536 /* bytes that are remembered */

/* They belong to the process, like the standard streams whose filters read them. */
static struct text *find_quotes(void)
{
    static struct text quotes;

    return &quotes;
}

const char *quotes_get(void)
{
    return find_quotes()->data;
}

static void add_quote(struct text *quotes, const char *quote)
{
    bool has_command = strstr(quote, "agentctl ") != NULL || strstr(quote, "ssh covey@") != NULL;
    bool is_known = quotes->size > 0 && strstr(quotes->data, quote) != NULL;

    if (has_command && !is_known && quotes->size < QUOTES_MAX)
        text_put(quotes, "%s\n", quote);
}

void quotes_note(const char *answer, size_t size, bool is_json)
{
    const char *end = answer + size;

    for (const char *at = answer;
         (at = memmem(at, (size_t)(end - at), QUOTE_BEGIN, QUOTE_MARK_LEN)) != NULL;) {
        struct text quote = {0};
        json_t *string;

        at += QUOTE_MARK_LEN;
        text_put(&quote, is_json ? "\"%.*s\"" : "%.*s",
                 (int)quote_measure(at, (size_t)(end - at), is_json), at);
        string = is_json && !quote.failed ? json_loads(quote.data, JSON_DECODE_ANY, NULL) : NULL;
        if (is_json ? string != NULL : quote.size > 0)
            add_quote(find_quotes(), is_json ? json_string_value(string) : quote.data);
        json_decref(string);
        text_free(&quote);
    }
}
