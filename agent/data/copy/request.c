/* copy 1 ROLE KEY FROM KIND NAME FOLDER LIVE KEEP MAX-BYTES MAX-RATE SOURCE
 * copy 2 DAILY WEEKLY ROLE KEY ...      since release 0.3, and only if DAILY or WEEKLY is not 0
 * copy 3 ONLY ROLE KEY ...              ONLY is in base64; never sent to another node
 * copy 4 PINNED PINNED DAILY WEEKLY ROLE KEY ...   since release 0.5, and only if a copy is pinned
 * copy 5 EPOCH ORIGIN ROLE KEY ...      since release 0.6, and only for a current copy
 *
 * The source is last, because it may contain spaces. A staged directory has the folder "-". */
#include "agent/data/copy/request.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "proto/base/disk_paths.h"
#include "proto/base/encoding.h"
#include "proto/base/text.h"

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"
#define LINE_PREFIX "copy 1 "
#define HISTORY_PREFIX "copy 2 "
#define ONLY_PREFIX "copy 3 "
#define PINNED_PREFIX "copy 4 "
#define CURRENT_PREFIX "copy 5 "
#define NUMBER_DIGITS_MAX 19

static const char *const kinds[COPY_KINDS] = {[COPY_FILES] = "files",
                                              [COPY_DUMP] = "dump",
                                              [COPY_STAGED] = "staged",
                                              [COPY_STAGED_EXACT] = "staged-exact",
                                              [COPY_CURRENT] = "current"};

/* The length of the valid name that @text starts with, or 0. */
static size_t name_length(const char *text)
{
    size_t len = strspn(text, NAME_CHARACTERS);

    return text[0] != '.' && text[0] != '-' && len < INSTANCE_MAX ? len : 0;
}

bool copy_name_valid(const char *name)
{
    return name[0] != '\0' && name[name_length(name)] == '\0';
}

const char *copy_staged_instance(const char *name)
{
    const char *separator = strchr(name, '_');

    return separator != NULL ? separator + 1 : name;
}

/* Whether @path is @prefix followed by exactly @parts names. */
static bool has_form(const char *path, const char *prefix, int parts)
{
    if (strncmp(path, prefix, strlen(prefix)) != 0)
        return false;
    path += strlen(prefix);
    for (int i = 0; i < parts; i++) {
        if (path[0] != '/' || name_length(path + 1) == 0)
            return false;
        path += 1 + name_length(path + 1);
    }
    return path[0] == '\0';
}

bool copy_source_is_copy(const char *source)
{
    return has_form(source, "data/copies", 3);
}

bool copy_source_is_current(const char *source)
{
    return has_form(source, COPY_CURRENT_AREA, 1);
}

const char *copy_source_instance(const char *source)
{
    return has_form(source, "instances", 1) ? strchr(source, '/') + 1 : NULL;
}

bool copy_source_shared(const char *source)
{
    bool is_folder = copy_source_instance(source) != NULL || has_form(source, "data/aside", 2);
    bool is_of_k3s = has_form(source, "data/k3s", 1) || has_form(source, "data/k3s", 2);
    bool is_copy = copy_source_is_copy(source) || copy_source_is_current(source);

    return is_folder || is_of_k3s || is_copy;
}

int copy_check_sender(const struct copy_request *request, node_id sender,
                      const struct data_claim *claim, struct err *err)
{
    bool is_of_folder = request->kind == COPY_FILES || request->kind == COPY_CURRENT;
    char folder[DATA_FOLDER_TEXT];

    if (!is_of_folder || claim == NULL || claim->state != DATA_KEPT)
        return ERR_NONE;
    data_folder_format(claim->folder, folder);
    if (node_id_equal(claim->node, sender) && strcmp(folder, request->folder) == 0)
        return ERR_NONE;
    return err_set(err, ERR_CONFLICT, "this is not the current folder of %s, which is on %s",
                   claim->instance, claim->node_name);
}

bool copy_kind_is_staged(enum copy_kind kind)
{
    return kind == COPY_STAGED || kind == COPY_STAGED_EXACT;
}

const char *copy_kind_name(enum copy_kind kind)
{
    return kinds[kind];
}

bool copy_path_valid(const char *path)
{
    return strlen(path) < COPY_ONLY_MAX && copy_path_is_below(path);
}

bool copy_path_is_below(const char *path)
{
    for (size_t len;; path += len + 1) {
        len = strcspn(path, "/");
        if (len <= 2 && strspn(path, ".") >= len)
            return false;
        if (path[len] == '\0')
            return true;
    }
}

static bool names_claim(const struct copy_request *r)
{
    node_id folder; /* a folder id is written as a node id is */

    if (node_id_parse(r->folder, &folder) != ERR_NONE || node_id_none(folder))
        return false;
    return data_instance_valid(r->name) && !node_id_none(r->origin);
}

static bool has_valid_retention(const struct copy_request *r)
{
    bool is_history_valid = r->keep_daily <= COPY_KEEP_MAX && r->keep_weekly <= COPY_KEEP_MAX;

    return r->keep >= 1 && r->keep <= COPY_KEEP_MAX && is_history_valid;
}

static int check_order(const struct copy_order *order, struct err *err)
{
    const struct copy_request *r = &order->request;
    bool is_backup = r->kind == COPY_FILES || r->kind == COPY_DUMP;

    if (!copy_source_shared(r->source) && (r->source[0] != '/' || strchr(r->source, '\n') != NULL))
        return err_set(err, ERR_INVALID, "\"%.100s\" is not a folder that can be copied",
                       r->source);
    if (r->kind >= COPY_KINDS || !copy_name_valid(r->name) || !name_valid(order->from))
        return err_set(err, ERR_INVALID, "\"%.100s\" is not a valid name for a copy", r->name);
    if (r->kind == COPY_CURRENT && !names_claim(r))
        return err_set(err, ERR_INVALID, "a current copy needs an instance, a folder and a node");
    if (is_backup && (!copy_name_valid(r->folder) || !has_valid_retention(r)))
        return err_set(err, ERR_INVALID, "a copy needs a folder id, and 1 to %d copies to keep",
                       COPY_KEEP_MAX);
    if (r->only[0] != '\0' && (!copy_kind_is_staged(r->kind) || !copy_path_valid(r->only)))
        return err_set(err, ERR_INVALID, "\"%s\" is not a path inside a folder", r->only);
    if (r->max_bytes > INT64_MAX || r->max_rate > INT64_MAX)
        return err_set(err, ERR_INVALID, "the size limit or the rate limit is too large");
    return ERR_NONE;
}

int copy_order_write(const struct copy_order *order, char line[COPY_LINE_MAX], struct err *err)
{
    const struct copy_request *r = &order->request;
    char key[BASE64_TEXT(COPY_KEY)], only[BASE64_TEXT(COPY_ONLY_MAX)];
    char prefix[sizeof only + 16] = LINE_PREFIX, origin[NODE_ID_TEXT];
    int len, rc = check_order(order, err);

    if (rc != ERR_NONE)
        return rc;
    base64_encode(BASE64_URL, order->key, COPY_KEY, key);
    if (r->keep_daily != 0 || r->keep_weekly != 0)
        snprintf(prefix, sizeof prefix, HISTORY_PREFIX "%" PRIu32 " %" PRIu32 " ", r->keep_daily,
                 r->keep_weekly);
    if (r->pinned[0] != 0 || r->pinned[1] != 0)
        snprintf(prefix, sizeof prefix,
                 PINNED_PREFIX "%" PRIu32 " %" PRIu32 " %" PRIu32 " %" PRIu32 " ", r->pinned[0],
                 r->pinned[1], r->keep_daily, r->keep_weekly);
    node_id_format(r->origin, origin);
    if (r->kind == COPY_CURRENT)
        snprintf(prefix, sizeof prefix, CURRENT_PREFIX "%" PRIu32 " %s ", r->epoch, origin);
    if (base64_encode(BASE64_URL, r->only, strlen(r->only), only) > 0)
        snprintf(prefix, sizeof prefix, ONLY_PREFIX "%s ", only);
    len = snprintf(line, COPY_LINE_MAX,
                   "%s%s %s %s %s %s %s %d %" PRIu32 " %" PRIu64 " %" PRIu64 " %s", prefix,
                   order->send ? "send" : "receive", key, order->from, kinds[r->kind], r->name,
                   copy_kind_is_staged(r->kind) ? "-" : r->folder, r->live, r->keep, r->max_bytes,
                   r->max_rate, r->source);
    return len < COPY_LINE_MAX ? ERR_NONE : err_set(err, ERR_INVALID, "the path is too long");
}

bool copy_read_word(const char **at, char *word, size_t size)
{
    size_t len = strcspn(*at, " \n");

    if (len == 0 || len >= size)
        return false;
    memcpy(word, *at, len);
    word[len] = '\0';
    *at += len + ((*at)[len] != '\0');
    return true;
}

bool copy_read_number(const char **at, uint64_t *number)
{
    char word[NUMBER_DIGITS_MAX + 1];

    if (!copy_read_word(at, word, sizeof word) || word[strspn(word, "0123456789")] != '\0')
        return false;
    *number = 0;
    for (const char *digit = word; *digit != '\0'; digit++)
        *number = *number * 10 + (uint64_t)(*digit - '0');
    return true;
}

bool copy_read_kind(const char **at, enum copy_kind *kind)
{
    char word[sizeof "staged-exact"];

    if (!copy_read_word(at, word, sizeof word))
        return false;
    for (*kind = 0; *kind < COPY_KINDS; (*kind)++)
        if (strcmp(word, kinds[*kind]) == 0)
            return true;
    return false;
}

int copy_read_error(const char *text, struct err *err)
{
    uint64_t code = 0;

    if (!copy_read_number(&text, &code) || code == ERR_NONE || code >= ERR_CODES)
        code = ERR_INTERNAL;
    return err_set(err, (int)code, "%s", text);
}

/* ---- reading an order ---- */

/* The five forms at the top of this file. They are bits, because most fields are in several. */
enum line_form {
    FORM_UNKNOWN = 0,
    FORM_PLAIN = 1 << 0,
    FORM_HISTORY = 1 << 1,
    FORM_ONLY = 1 << 2,
    FORM_PINNED = 1 << 3,
    FORM_CURRENT = 1 << 4,
    FORM_ANY = FORM_PLAIN | FORM_HISTORY | FORM_ONLY | FORM_PINNED | FORM_CURRENT,
};

enum line_syntax {
    SYNTAX_WORD,   /* char[limit] */
    SYNTAX_REST,   /* char[limit]: the rest of the line */
    SYNTAX_UINT32, /* uint32_t, at most limit */
    SYNTAX_UINT64, /* uint64_t */
    SYNTAX_FLAG,   /* bool: 0 or 1 */
    SYNTAX_ROLE,   /* bool: true for "send" */
    SYNTAX_KIND,   /* enum copy_kind */
    SYNTAX_NODE,   /* node_id */
    SYNTAX_KEY,    /* uint8_t[COPY_KEY], in base64 */
    SYNTAX_ONLY,   /* char[COPY_ONLY_MAX], in base64 */
};

struct line_field {
    unsigned forms; /* that have this field */
    enum line_syntax syntax;
    void *value;
    uint32_t limit;
};

static enum line_form read_form(const char **at)
{
    static const struct {
        const char *prefix;
        enum line_form form;
    } forms[] = {
        {LINE_PREFIX, FORM_PLAIN},    {HISTORY_PREFIX, FORM_HISTORY}, {ONLY_PREFIX, FORM_ONLY},
        {PINNED_PREFIX, FORM_PINNED}, {CURRENT_PREFIX, FORM_CURRENT},
    };

    for (size_t i = 0; i < sizeof forms / sizeof forms[0]; i++)
        if (text_starts_with(*at, forms[i].prefix)) {
            *at += strlen(forms[i].prefix);
            return forms[i].form;
        }
    return FORM_UNKNOWN;
}

/* @only is all zero. */
static bool read_only(const char **at, char only[COPY_ONLY_MAX])
{
    char word[BASE64_TEXT(COPY_ONLY_MAX)];
    size_t size;

    return copy_read_word(at, word, sizeof word) &&
           base64_decode(BASE64_URL, word, strlen(word), only, COPY_ONLY_MAX - 1, &size);
}

static bool read_rest(const char **at, char *text, size_t size)
{
    size_t len = strlen(*at);

    if (len >= size)
        return false;
    memcpy(text, *at, len + 1);
    *at += len;
    return true;
}

static bool read_uint32(const char **at, uint32_t *value, uint32_t max)
{
    uint64_t number;

    if (!copy_read_number(at, &number) || number > max)
        return false;
    *value = (uint32_t)number;
    return true;
}

static bool read_flag(const char **at, bool *flag)
{
    uint32_t number;

    if (!read_uint32(at, &number, 1))
        return false;
    *flag = number == 1;
    return true;
}

static bool read_role(const char **at, bool *send)
{
    char word[sizeof "receive"];

    if (!copy_read_word(at, word, sizeof word))
        return false;
    *send = strcmp(word, "send") == 0;
    return *send || strcmp(word, "receive") == 0;
}

static bool read_node(const char **at, node_id *node)
{
    char word[NODE_ID_TEXT];

    return copy_read_word(at, word, sizeof word) && node_id_parse(word, node) == ERR_NONE;
}

static bool read_key(const char **at, uint8_t key[COPY_KEY])
{
    char word[BASE64_TEXT(COPY_KEY)];
    size_t size;

    return copy_read_word(at, word, sizeof word) &&
           base64_decode(BASE64_URL, word, strlen(word), key, COPY_KEY, &size) && size == COPY_KEY;
}

static bool read_field(const char **at, const struct line_field *field)
{
    switch (field->syntax) {
    case SYNTAX_WORD:
        return copy_read_word(at, field->value, field->limit);
    case SYNTAX_REST:
        return read_rest(at, field->value, field->limit);
    case SYNTAX_UINT32:
        return read_uint32(at, field->value, field->limit);
    case SYNTAX_UINT64:
        return copy_read_number(at, field->value);
    case SYNTAX_FLAG:
        return read_flag(at, field->value);
    case SYNTAX_ROLE:
        return read_role(at, field->value);
    case SYNTAX_KIND:
        return copy_read_kind(at, field->value);
    case SYNTAX_NODE:
        return read_node(at, field->value);
    case SYNTAX_KEY:
        return read_key(at, field->value);
    case SYNTAX_ONLY:
        return read_only(at, field->value);
    }
    return false;
}

static int refuse_malformed(struct err *err)
{
    return err_set(err, ERR_INVALID, "the request for a copy is malformed");
}

/* @order->request is all zero, which is the value of each field that the line's form lacks. */
static int read_order(const char *line, struct copy_order *order, struct err *err)
{
    struct copy_request *r = &order->request;
    const struct line_field fields[] = {
        {FORM_ONLY, SYNTAX_ONLY, r->only, 0},
        {FORM_CURRENT, SYNTAX_UINT32, &r->epoch, UINT32_MAX},
        {FORM_CURRENT, SYNTAX_NODE, &r->origin, 0},
        {FORM_PINNED, SYNTAX_UINT32, &r->pinned[0], UINT32_MAX},
        {FORM_PINNED, SYNTAX_UINT32, &r->pinned[1], UINT32_MAX},
        {FORM_PINNED | FORM_HISTORY, SYNTAX_UINT32, &r->keep_daily, COPY_KEEP_MAX},
        {FORM_PINNED | FORM_HISTORY, SYNTAX_UINT32, &r->keep_weekly, COPY_KEEP_MAX},
        {FORM_ANY, SYNTAX_ROLE, &order->send, 0},
        {FORM_ANY, SYNTAX_KEY, order->key, 0},
        {FORM_ANY, SYNTAX_WORD, order->from, sizeof order->from},
        {FORM_ANY, SYNTAX_KIND, &r->kind, 0},
        {FORM_ANY, SYNTAX_WORD, r->name, sizeof r->name},
        {FORM_ANY, SYNTAX_WORD, r->folder, sizeof r->folder},
        {FORM_ANY, SYNTAX_FLAG, &r->live, 0},
        {FORM_ANY, SYNTAX_UINT32, &r->keep, UINT32_MAX},
        {FORM_ANY, SYNTAX_UINT64, &r->max_bytes, 0},
        {FORM_ANY, SYNTAX_UINT64, &r->max_rate, 0},
        {FORM_ANY, SYNTAX_REST, r->source, sizeof r->source},
    };
    enum line_form form = read_form(&line);

    if (form == FORM_UNKNOWN)
        return err_set(err, ERR_INVALID, "the nodes run different versions: upgrade the older one");
    for (size_t i = 0; i < sizeof fields / sizeof fields[0]; i++)
        if ((fields[i].forms & form) != 0 && !read_field(&line, &fields[i]))
            return refuse_malformed(err);
    /* Without its claim's epoch, a round could replace the copy of a later one. */
    if ((form == FORM_CURRENT) != (r->kind == COPY_CURRENT))
        return refuse_malformed(err);
    return check_order(order, err);
}

int copy_order_read(const char *line, struct copy_order *order, struct err *err)
{
    memset(order, 0, sizeof *order);
    if (strncmp(line, COPY_RELEASE_PREFIX, strlen(COPY_RELEASE_PREFIX)) == 0) {
        line += strlen(COPY_RELEASE_PREFIX);
        if (!copy_read_word(&line, order->release, sizeof order->release))
            return refuse_malformed(err);
    }
    order->takes_any_moment =
        strncmp(line, COPY_ANY_MOMENT_PREFIX, strlen(COPY_ANY_MOMENT_PREFIX)) == 0;
    if (order->takes_any_moment)
        line += strlen(COPY_ANY_MOMENT_PREFIX);
    return read_order(line, order, err);
}

/* ---- the passes of a move ---- */

bool copy_is_first_pass(const struct copy_request *request)
{
    bool is_relocation = text_starts_with(request->name, DATA_NEXT_PREFIX);
    bool is_for_folder = is_relocation || data_instance_valid(request->name);

    return request->kind == COPY_STAGED && request->live && is_for_folder;
}

bool copy_is_last_round(const struct copy_request *request)
{
    return request->kind == COPY_CURRENT && !request->live;
}

int copy_check_last_round(const struct copy_request *request, bool is_stopped, struct err *err)
{
    if (!copy_is_last_round(request) || is_stopped)
        return ERR_NONE;
    return err_set(err, ERR_CONFLICT, "%s has started again, because the move was interrupted",
                   request->name);
}

bool copy_is_torn_by_start(const char *needs_stopped, bool is_stopped)
{
    return needs_stopped[0] != '\0' && !is_stopped;
}

int copy_check_relocation(const char *node, const char *relocating, const char *name,
                          struct err *err)
{
    char workload[NODE_NAME_MAX + 1];
    bool is_of_relocation = text_starts_with(name, DATA_NEXT_PREFIX);

    if (is_of_relocation || !data_find_workload(name, workload, sizeof workload) ||
        strcmp(workload, relocating) != 0)
        return ERR_NONE;
    return err_set(err, ERR_BUSY, "%s is moving the data of %s to or from a disk. Try again later",
                   node, workload);
}
