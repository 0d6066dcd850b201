#include "agent/daemon/web/html.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/quote.h"
#include "proto/base/rfc3339.h"
#include "proto/base/unicode.h"

#define NUMBER_MAX 24

static void append(struct html *html, const char *data, size_t size)
{
    if (text_append(&html->text, data, size) && !html->calm && size > 0)
        html->digest = hash64_mix(html->digest, hash64(data, size));
}

void html_raw(struct html *html, const char *markup)
{
    append(html, markup, strlen(markup));
}

static const char *entity(char c)
{
    switch (c) {
    case '&':
        return "&amp;";
    case '<':
        return "&lt;";
    case '>':
        return "&gt;";
    case '"':
        return "&quot;";
    case '\'':
        return "&#39;";
    default:
        return NULL;
    }
}

static void put_escaped(struct html *html, const char *text, size_t max)
{
    const char *from = text;

    for (size_t left = strnlen(text, max); left > 0;) {
        bool turns = utf8_direction_control(text, left) != 0; /* it would reorder what follows */
        const char *escaped = turns ? "&#xfffd;" : entity(*text);
        size_t len = turns ? 3 : 1;

        if (escaped != NULL) {
            append(html, from, (size_t)(text - from));
            html_raw(html, escaped);
            from = text + len;
        }
        text += len;
        left -= len;
    }
    append(html, from, (size_t)(text - from));
}

/* Everybody in the network can read a page, so it shows no quoted output. */
static void put_text(struct html *html, const char *text, size_t max)
{
    struct text filtered = {0};

    if (text == NULL)
        return;
    if (!quote_has_marks(text, strnlen(text, max))) {
        put_escaped(html, text, max);
        return;
    }
    quote_filter(text, strnlen(text, max), QUOTE_HIDE, &filtered);
    if (filtered.size > 0)
        put_escaped(html, filtered.data, filtered.size);
    text_free(&filtered);
}

void html_put(struct html *html, const char *format, ...)
{
    char number[NUMBER_MAX];
    const char *percent;
    va_list args;

    va_start(args, format);
    while ((percent = strchr(format, '%')) != NULL) {
        size_t max = SIZE_MAX;
        append(html, format, (size_t)(percent - format));
        number[0] = '\0';
        if (percent[1] == '.') {
            char *end;
            max = strtoul(percent + 2, &end, 10);
            percent = end - 1;
        }
        format = percent + 2;
        switch (percent[1]) {
        case 's':
            put_text(html, va_arg(args, const char *), max);
            break;
        case 'd':
            snprintf(number, sizeof number, "%d", va_arg(args, int));
            break;
        case 'u':
            snprintf(number, sizeof number, "%u", va_arg(args, unsigned));
            break;
        case 'z': /* %zu */
            snprintf(number, sizeof number, "%zu", va_arg(args, size_t));
            format++;
            break;
        default: /* %% */
            html_raw(html, "%");
        }
        html_raw(html, number);
    }
    html_raw(html, format);
    va_end(args);
}

void html_highlight(struct html *html, const char *text, const char *match, size_t length)
{
    put_text(html, text, (size_t)(match - text));
    if (length > 0) {
        html_raw(html, "<mark>");
        put_text(html, match, length);
        html_raw(html, "</mark>");
    }
    put_text(html, match + length, SIZE_MAX);
}

/* The same words as ago() of app.js. */
static void relative(int64_t seconds, char text[NUMBER_MAX + 8])
{
    int64_t size = seconds < 0 ? -seconds : seconds;
    const char *unit = "s";

    if (size >= 172800) {
        size /= 86400;
        unit = "days";
    } else if (size >= 3600) {
        size /= 3600;
        unit = "h";
    } else if (size >= (seconds < 0 ? 120 : 60)) { /* a countdown is more exact */
        size /= 60;
        unit = "min";
    }
    if (seconds == 0)
        snprintf(text, NUMBER_MAX + 8, "now");
    else
        snprintf(text, NUMBER_MAX + 8, "%s%lld %s%s", seconds < 0 ? "in " : "", (long long)size,
                 unit, seconds > 0 ? " ago" : "");
}

void html_time(struct html *html, int64_t now, int64_t at, const char *none)
{
    char words[NUMBER_MAX + 8];
    char machine[RFC3339_TEXT];
    char people[32];
    bool was_calm = html->calm;

    if (at <= 0 || at > RFC3339_MAX / RFC3339_SECOND) {
        html_raw(html, none);
        return;
    }
    rfc3339_format(at * RFC3339_SECOND, 0, machine);
    snprintf(people, sizeof people, "%.10s %.8s UTC", machine, machine + sizeof "2026-01-31");
    relative(now - at, words);
    html_put(html, "<time datetime=\"%s\" title=\"%s\">", machine, people);
    html->calm = true;
    html_raw(html, now == 0 ? people : words);
    html->calm = was_calm;
    html_raw(html, "</time>");
}

void html_badge(struct html *html, const char *tone, const char *symbol, const char *word)
{
    html_put(html,
             "<span class=\"badge %s\"><svg class=\"i\" aria-hidden=\"true\">"
             "<use href=\"#i-%s\"/></svg>%s</span>",
             tone, symbol, word);
}

void html_card(struct html *html, const char *id, const char *title)
{
    html_put(html, "<section class=\"card\" aria-labelledby=\"%s\"><h2 id=\"%s\">%s</h2>", id, id,
             title);
}

void html_table(struct html *html, const char *id, const struct html_column *columns)
{
    html_put(html,
             "<table role=\"table\" aria-labelledby=\"%s\"><thead role=\"rowgroup\">"
             "<tr role=\"row\">",
             id);
    for (; columns->name != NULL; columns++) {
        html_raw(html, "<th role=\"columnheader\" scope=\"col\"");
        html_raw(html, columns->attributes);
        html_put(html, ">%s</th>", columns->name);
    }
    html_raw(html, "</tr></thead><tbody role=\"rowgroup\">\n");
}

void html_ip(struct html *html, const struct addr *addr)
{
    char text[ADDR_TEXT] = "";

    if (addr->family != 0)
        addr_format_ip(addr, text);
    put_text(html, text, SIZE_MAX);
}
