/* The words of a command that is written as one line, as Docker Compose finds them (the package
 * go-shellwords); and a value as one word. Pure. */
#ifndef COVEY_DESIRED_IMAGE_WORDS_H
#define COVEY_DESIRED_IMAGE_WORDS_H

#include "proto/base/text.h"

#define WORDS_BLANKS " \t\r\n"

enum words_result {
    WORDS_NEXT,
    WORDS_END,      /* at the end of the line, or at an operator of a shell, such as && */
    WORDS_UNCLOSED, /* a quotation has no end */
};

/* Replaces @word by the one at *@rest, without its quotes, and moves on. Nothing is expanded. After
 * WORDS_END, *@rest is empty unless an operator has ended the command. */
enum words_result words_next(const char **rest, struct text *word);

/* Appends @value in quotes, which a shell and the readers of .env files take off again. They are
 * single ones, unless it has an apostrophe. That takes at most 2 * strlen(@value) + 2 bytes. */
void words_quote(const char *value, struct text *out);

#endif
