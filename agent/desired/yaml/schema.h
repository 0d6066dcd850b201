/* Tables that describe the fields of a document, and the reader that follows them.
 *
 * One table serves the reader below, the diff, the digests, the JSON Schemas for editors, and the
 * help that people ask for. CONTRIBUTING.md says how to add a field. */
#ifndef COVEY_DESIRED_YAML_SCHEMA_H
#define COVEY_DESIRED_YAML_SCHEMA_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "agent/desired/versions.h"
#include "agent/desired/yaml/arena.h"
#include "agent/desired/yaml/report.h"
#include "agent/desired/yaml/tree.h"

#define SCHEMA_PATH_MAX 192   /* bytes of "spec.env[3].value" */
#define SCHEMA_TEXT_MAX 65536 /* bytes of one text */
#define SCHEMA_FIELDS_MAX 64  /* fields of a table, those of its base included */

enum schema_type {
    SCHEMA_CONSTANT, /* choices[0]; stored nowhere */
    SCHEMA_INTEGER,  /* uint32_t, low..high */
    SCHEMA_BOOLEAN,  /* bool */
    SCHEMA_CHOICE,   /* an enum: low + the index in choices; normal < low: it has no default */
    SCHEMA_TEXT,     /* const char *, NULL where not given */
    SCHEMA_TEXTS,    /* const char *const *, ends with NULL; NULL where not given */
    SCHEMA_MAP,      /* struct desired_map of texts, sorted by name */
    SCHEMA_OBJECT,   /* const struct *, NULL where not given */
    SCHEMA_LIST,     /* struct schema_list of structs */
};

/* What a text must look like. */
struct schema_format {
    const char *expected; /* "a name like rest-api (a-z, 0-9 and -)" */
    const char *pattern;  /* the same for JSON Schema; it may accept more, never less */
    bool (*check)(const char *text);
    uint64_t (*number)(const char *text); /* instead of @check: what it means; 0: it is invalid */
};

/* Whether @text has @format. NULL is any text. */
bool schema_accepts(const struct schema_format *format, const char *text);

/* The number that @text, which has @format, stands for; 0 for NULL. */
uint64_t schema_value(const struct schema_format *format, const char *text);

struct schema_table;

struct schema_field {
    const char *name;
    enum schema_type type;
    bool required;
    bool verbatim;       /* TEXT: a plain null is the text "null", not a field left out */
    bool no_restart;     /* of a workload: a change here or below keeps the process running */
    bool unordered;      /* TEXTS, LIST: the order of the entries means nothing */
    bool no_diff;        /* the diff shows only the fields that change with it */
    size_t offset;       /* in the table's struct */
    uint32_t low, high;  /* INTEGER: value; TEXTS, MAP, LIST: number of entries */
    uint32_t normal;     /* INTEGER, BOOLEAN, CHOICE: the value where nothing is said */
    const char *same_as; /* TEXT, for the diff: leaving it out means this text */
    const char *const *choices;         /* ends with NULL */
    const struct schema_format *format; /* TEXT, TEXTS, values of MAP; NULL: any text */
    const struct schema_format *keys;   /* of MAP */
    const struct schema_table *table;   /* OBJECT, LIST */
    const char *help;

    /* Schema versions (versions.h). Mark everything that the last release would reject. */
    unsigned since;          /* of the field and all below it; on "kind", of a whole document */
    unsigned optional_since; /* it was required before this version */
    /* The version that introduced a value of an older field, or 0. It gets each scalar, and each
     * entry of TEXTS and MAP. */
    unsigned (*value_since)(const char *text);
};

struct schema_table {
    const char *help;                  /* of a whole document; a field has its own */
    size_t size;                       /* of the struct that it fills */
    const struct schema_table *base;   /* its fields belong here too, in the same struct; or NULL */
    const struct schema_field *fields; /* ends with a field without a name */
    bool implied;                      /* leaving the object out means the defaults of its fields */
};

struct schema_list {
    const void *items; /* an array of the table's struct */
    size_t count;
};

struct schema_reader {
    struct arena *arena; /* of all that is read */
    struct report *report;
    const char *file;
    char path[SCHEMA_PATH_MAX]; /* of the field being read; begin with "" */
    /* Receives each use of something that is marked with a schema version. May be NULL. Returns 0
     * or the code of an error in the report. */
    int (*use)(void *context, int line, const char *what, unsigned since);
    void *context;
    unsigned since; /* of the enclosing field, whose use was passed on already; begin with 0 */
};

/* Reads the map @node into @target (of table->size, zeroed but for the defaults of texts). Every
 * error goes to the report. Returns 0 or the code of an error; then @target is not to be used. */
int schema_read(struct schema_reader *reader, const struct tree_node *node,
                const struct schema_table *table, void *target);

/* The @index-th field of @table, those of its base first; NULL behind the last. */
const struct schema_field *schema_field(const struct schema_table *table, size_t index);

/* A struct of @table in which every field has its default. NULL: there is no memory. */
void *schema_new(struct arena *arena, const struct schema_table *table);

struct schema_hasher {
    unsigned since;    /* only fields of this schema version and later ones count */
    bool restart_only; /* fields with no_restart do not count */
    /* The hash of @text, which may be NULL; 0: it is not set. NULL: texts count as written. */
    uint64_t (*hash_text)(const void *context, const struct schema_field *field, const char *text);
    const void *context;
};

/* Hashes @field of the struct @owner and all below it. 0: all has its default, or @owner is NULL.
 */
uint64_t schema_hash_field(const struct schema_hasher *hasher, const struct schema_field *field,
                           const void *owner);

/* Mixes into @hash the fields of @spec that were added after release 0041352, as written. One that
 * has its default changes nothing, so that an upgrade restarts nothing. */
uint64_t schema_mix_added(uint64_t hash, const struct schema_table *table, const void *spec,
                          bool restart_only);

/* "0 to 256" and the like: what @field takes, for messages. */
void schema_expected(const struct schema_field *field, char *text, size_t size);

/* Texts that read as the whole number @value: digits only, no sign, no leading zero, at most 10
 * digits. */
bool schema_number(const char *text, uint64_t *value);

#endif
