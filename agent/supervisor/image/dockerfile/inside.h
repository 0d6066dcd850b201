/* What the files of this folder share while they read one Dockerfile. */
#ifndef COVEY_IMAGE_DOCKERFILE_INSIDE_H
#define COVEY_IMAGE_DOCKERFILE_INSIDE_H

#include "agent/supervisor/image/dockerfile/plan.h"

#define BLANKS " \t\v\f\r"
#define WORK_MAX ((size_t)16 << 20) /* bytes that the variables of a file may make and compare */

struct instruction {
    struct instruction *next;
    int line;
    const char *keyword;   /* in capitals */
    const char *text;      /* all of it, on one line */
    json_t *options;       /* "NAME" or "NAME=VALUE" */
    const char *arguments; /* what follows those */
    struct dockerfile_document *documents;
    bool is_refused;
};

struct written_stage {
    struct written_stage *next;
    const struct instruction *from;
    const char *name;
    size_t number;
    struct dockerfile_stage *planned; /* NULL: nothing has needed it yet */
};

struct place { /* what is being read */
    const struct instruction *instruction;
    const struct written_stage *written;
    struct dockerfile_stage *stage;
    bool has_command; /* the stage has a CMD of its own */
    bool is_guess;    /* the instruction uses a variable, which a push does not know for sure */
};

struct reading {
    const struct dockerfile_input *input;
    struct dockerfile_plan *plan;
    char escape;
    size_t instruction_count, work;
    struct written_stage *written;
    json_t *globals; /* the ARGs before the first FROM, and Docker's own */
    struct place at;
    bool lacks_memory;
    struct err failure; /* of find_image */
};

/* ---- reading.c: all that these return belongs to the plan. They note a lack of memory. ---- */

void *reading_allocate(struct reading *r, size_t size); /* zeroed, or NULL */
const char *reading_format(struct reading *r, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
const char *reading_take(struct reading *r, struct text *text); /* frees @text */
json_t *reading_keep(struct reading *r, json_t *value);
void reading_append(struct reading *r, json_t *list, const char *text);
void reading_set(struct reading *r, json_t *object, const char *key, json_t *new_value);

/* Lists a fault of the present instruction. Returns it, or NULL. */
struct dockerfile_fault *reading_refuse(struct reading *r, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

const char *reading_item(const json_t *list, size_t index);        /* or "" */
const char *reading_member(const json_t *object, const char *key); /* or "" */

/* The absolute form of @path in @folder, without "." and "..". */
const char *reading_resolve(struct reading *r, const char *folder, const char *path);

/* ---- syntax.c ---- */

/* Reads the directives at the top of @text, and sets the escape character. */
void syntax_read_directives(struct reading *r, const char *text);

/* With a @line other than 0, each instruction counts as written there. */
struct instruction *syntax_read(struct reading *r, const char *text, int line);

/* The words of @text as they are written. A quotation may have blanks. */
json_t *syntax_split(struct reading *r, const char *text);

json_t *syntax_split_at_blanks(struct reading *r, const char *text);

/* NULL: @text is no JSON list of strings. */
json_t *syntax_read_list(struct reading *r, const char *text);

/* The present instruction's document, if all of @word is its marker; or NULL. */
const struct dockerfile_document *syntax_find_document(struct reading *r, const char *word);

/* The value of the present instruction's last option @name: "true" if it has none, and "" if it is
 * not given. */
const char *syntax_find_option(const struct reading *r, const char *name);

/* ---- verdicts.c ---- */

void verdicts_judge_frontend(struct reading *r, const char *image);
bool verdicts_judge_instruction(struct reading *r); /* false: it is refused */
bool verdicts_judge_mount(struct reading *r, const char *type, const char *key);
bool verdicts_judge_source(struct reading *r, const char *source);

/* ---- words.c ---- */

/* @word without its quotes, and with the variables of the present stage. */
const char *words_expand(struct reading *r, const char *word);

/* The same for a here-document, in which quotes are text. */
const char *words_expand_document(struct reading *r, const char *content);

/* ---- plan.c ---- */

/* The stage or image @name, from which a step takes files. NULL: it has been refused. */
const struct dockerfile_stage *plan_find_source(struct reading *r, const char *name);

/* ---- config.c and steps.c: these read the present instruction ---- */

void config_read(struct reading *r);
json_t *config_add_shell(struct reading *r, const char *command);

void steps_read_run(struct reading *r);
void steps_read_copy(struct reading *r);
void steps_read_workdir(struct reading *r);

#endif
