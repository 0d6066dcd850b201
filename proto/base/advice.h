/* A problem and what to do about it, as data. Their sentence is written last, for the login that
 * its reader has, and nothing reads that sentence (docs/design/findings.md). Pure. */
#ifndef COVEY_BASE_ADVICE_H
#define COVEY_BASE_ADVICE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/base/access_table.h"

#define ADVICE_SLOT "{}"    /* in the words of an advice: its next command */
#define ADVICE_COMMANDS 2   /* in one advice */
#define ADVICE_PART_MAX 192 /* bytes of its words, and of a command */
#define ADVICE_MAX 1024     /* bytes of a written advice */
#define PROBLEM_WHAT_MAX 256

struct advice { /* all zero: there is none */
    /* Sentences, "Run {} to see why.", or a clause that begins with ':' or ';', "; see {}". */
    char words[ADVICE_PART_MAX];
    char commands[ADVICE_COMMANDS][ADVICE_PART_MAX]; /* as they are typed: "agentctl apps" */
};

/* Tells apart the problems of one subject. Codes are sent to other nodes: add them at the end. */
enum problem_code {
    PROBLEM_GENERAL, /* its subject says all that a decision needs */
    PROBLEM_DISK_FULL,
    PROBLEM_CERTIFICATE_EXPIRES, /* but it is still valid */
    PROBLEM_DISK_READ_ONLY,
    PROBLEM_DISK_ERRORS, /* I/O errors, or damaged data */
    PROBLEM_DISK_HANGS,
    PROBLEM_DISK_UNSTEADY, /* it works, but has had one of these three a short time ago */
};

/* Whether the disk stores nothing, however much room it has. */
static inline bool problem_is_disk_failure(uint8_t code)
{
    return code == PROBLEM_DISK_READ_ONLY || code == PROBLEM_DISK_ERRORS ||
           code == PROBLEM_DISK_HANGS;
}

struct problem {  /* all zero: there is none */
    uint8_t code; /* enum problem_code, or a code of a later release */
    char what[PROBLEM_WHAT_MAX];
    struct advice next;
};

/* Makes @advice one with these words and no command yet. */
void advice_set(struct advice *advice, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Adds the command for the next slot. */
void advice_add_command(struct advice *advice, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

bool advice_is_given(const struct advice *advice);
bool advice_is_clause(const struct advice *advice); /* it cannot stand without its problem */

enum access_login advice_find_login(const char *command);

typedef void advice_writer(void *context, const char *part, bool is_command);

/* Passes the parts of @advice to @writer, in their order. With an @ssh_node, the reader has only
 * the login covey on that Pi: a command is written for it, or else a last sentence names the login
 * that it needs. With NULL, the reader is on a Pi. */
void advice_write_parts(const struct advice *advice, const char *ssh_node, advice_writer *writer,
                        void *context);

/* The same, appended to the string at @text. @separator goes between that string, unless it is
 * empty, and an advice that is no clause. What does not fit is cut off. */
void advice_append(const struct advice *advice, const char *ssh_node, const char *separator,
                   char *text, size_t size);

/* Makes @problem a general one without advice. */
void problem_describe(struct problem *problem, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Writes what is wrong and what to do, for a reader on a Pi. It is shortened as in shorten.h. */
void problem_write(const struct problem *problem, char *text, size_t size);

const char *problem_code_name(uint8_t code); /* "DiskFull"; NULL: it is general or unknown */

#endif
