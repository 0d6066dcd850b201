/* Writing HTML: a buffer that grows, into which text goes escaped. */
#ifndef COVEY_WEB_HTML_H
#define COVEY_WEB_HTML_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/base/id.h"
#include "proto/base/text.h"

struct html { /* begins as {0} */
    struct text text;
    /* Of what has been written but for what always moves: as long as it stays, nobody needs to be
     * told. */
    uint64_t digest;
    bool calm;                        /* what is written now always moves */
    const struct page_reader *reader; /* who gets it (page.h); NULL: anybody */
};

/* Markup, as it is. */
void html_raw(struct html *html, const char *markup);

/* Markup with values: %s (escaped; NULL is nothing), %.10s, %d, %u, %zu and %% are known;
 * tests/unit/web/test_page.c sees that no page uses another. */
void html_put(struct html *html, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Writes @text escaped, and highlights the @length bytes at @match, which lie within it. */
void html_highlight(struct html *html, const char *text, const char *match, size_t length);

/* "5 min ago" or "in 40 s" seen from @now (Unix seconds; 0: the moment itself), with the moment in
 * the tooltip; @none where @at is 0. app.js keeps the words of these elements fresh. */
void html_time(struct html *html, int64_t now, int64_t at, const char *none);

/* @symbol is an id of the page's sprite (without "i-"), @tone a class: never colour alone. */
void html_badge(struct html *html, const char *tone, const char *symbol, const char *word);

/* Opens a section with the look of a card, and writes its heading. */
void html_card(struct html *html, const char *id, const char *title);

#define HTML_NUMBER " class=\"number\""

struct html_column {
    const char *name;       /* NULL after the last column */
    const char *attributes; /* markup: "", or such as HTML_NUMBER */
};

/* Opens a table, which the heading @id names, and its body. */
void html_table(struct html *html, const char *id, const struct html_column *columns);

/* "10.0.0.1", or nothing for no address. */
void html_ip(struct html *html, const struct addr *addr);

#endif
