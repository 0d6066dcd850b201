/* One encoder and one decoder for the values of records. The table TYPE_fields below a struct lists
 * its members in the order in which they are sent, as one msgpack array. Both directions check the
 * same table, so the encoder refuses what the decoder would. Errors are as in value_codec.h.
 *
 * A value is strict unless the first row of its table has .extensible, as that of every new record
 * should. A later release can then add rows at the end of the table, and at the end of a
 * FIELD_LIST's element that has several fields. The decoder skips the fields that it does not know,
 * and leaves missing ones zero. A field that must not be zero cannot be missing. */
#ifndef COVEY_RECORD_FIELDS_H
#define COVEY_RECORD_FIELDS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/base/id.h"

struct pack; /* wire/codec_io.h */
struct unpack;

enum field_kind {
    FIELD_BOOL,
    FIELD_UINT,
    FIELD_INT,
    FIELD_TEXT,
    FIELD_BYTES,
    FIELD_ADDR,
    FIELD_LIST,   /* an array of elements; one with several fields is an array itself */
    FIELD_PACKED, /* one string of bytes for all elements, with numbers in big-endian order */
};

enum text_form {
    TEXT_FOR_PEOPLE, /* the encoder repairs it, as pack_text does */
    TEXT_EXACT,      /* the encoder refuses what it would have to repair */
    TEXT_NAME,       /* name_valid */
    TEXT_COMMIT,     /* a commit id, or empty */
};

struct field {
    int64_t min;           /* of a number, or of a text's length */
    uint64_t max;          /* of a number (0: that of its type), or of a list's length */
    uint16_t offset, size; /* of the member; in a list, of the first element */
    uint16_t count_offset; /* of a list's length, which has one byte */
    uint8_t kind;          /* enum field_kind */
    uint8_t form;          /* enum text_form */
    bool optional;         /* a number, bool or text at the end: not sent while zero or empty */
    bool bare;             /* the only field of its value: sent without the array around it */
    bool extensible;       /* in the first row: the value can gain fields; not with .bare */
};

#define FIELD_MEMBER(type, member) (((struct type *)0)->member)
#define FIELD_AT(type, member)                                                                     \
    .offset = offsetof(struct type, member), .size = sizeof FIELD_MEMBER(type, member)

/* clang-format off */
/* The member's C type selects the kind; another type does not compile. */
#define FIELD(type, member)                                                                        \
    FIELD_AT(type, member), .kind = _Generic(FIELD_MEMBER(type, member),                           \
        bool: FIELD_BOOL, char *: FIELD_TEXT, uint8_t *: FIELD_BYTES, struct addr: FIELD_ADDR,     \
        uint8_t: FIELD_UINT, uint16_t: FIELD_UINT, uint32_t: FIELD_UINT, uint64_t: FIELD_UINT,     \
        int16_t: FIELD_INT, int32_t: FIELD_INT, int64_t: FIELD_INT)

/* An array with its length. The next rows name the fields of its element [0]. */
#define FIELD_ARRAY(type, array, count)                                                            \
    FIELD_AT(type, array[0]), /* NOLINT(bugprone-macro-parentheses): a member's name */            \
    .max = sizeof FIELD_MEMBER(type, array) / sizeof *FIELD_MEMBER(type, array),                   \
    .count_offset = _Generic(FIELD_MEMBER(type, count), uint8_t: offsetof(struct type, count))
/* clang-format on */

struct fields {
    const struct field *first, *end;
};

#define FIELDS(table) ((struct fields){(table), (table) + sizeof(table) / sizeof *(table)})

/* A rule between the fields of a value. It sees only values whose fields are in their ranges. */
typedef bool fields_rule(const void *value);

/* @rule may be NULL. Decoding first clears the @size bytes of @value. */
int fields_encode(struct fields fields, fields_rule *rule, const void *value, uint8_t *out,
                  size_t cap, size_t *len);
int fields_decode(struct fields fields, fields_rule *rule, const uint8_t *data, size_t len,
                  void *value, size_t size);

/* The same for a part of a longer value. False: a field is out of its range. */
bool fields_pack(struct pack *p, struct fields fields, const void *value);
void fields_unpack(struct unpack *u, struct fields fields, void *value, size_t size);

struct value_codec { /* the arguments of fields_encode and fields_decode for one struct */
    struct fields fields;
    fields_rule *rule;
    size_t size;
};

/* Initializes the codec of struct @type, whose table is TYPE_fields. @rule may be NULL. */
#define CODEC_OF(type, rule)                                                                       \
    {                                                                                              \
        {type##_fields, type##_fields + sizeof type##_fields / sizeof(struct field)}, (rule),      \
            sizeof(struct type)                                                                    \
    }

/* Defines TYPE_codec, and the two typed functions that a header declares for struct @type. */
#define FIELDS_CODEC(type, rule, encode, decode)                                                   \
    const struct value_codec type##_codec = CODEC_OF(type, rule);                                  \
    int encode(const struct type *v, uint8_t *out, size_t cap, size_t *len)                        \
    {                                                                                              \
        return fields_encode(FIELDS(type##_fields), rule, v, out, cap, len);                       \
    }                                                                                              \
    int decode(const uint8_t *data, size_t len, struct type *v)                                    \
    {                                                                                              \
        return fields_decode(FIELDS(type##_fields), rule, data, len, v, sizeof *v);                \
    }                                                                                              \
    _Static_assert(sizeof(struct type) <= UINT16_MAX, "offsets have 16 bits")

#endif
