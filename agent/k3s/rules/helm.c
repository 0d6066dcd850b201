#include "agent/k3s/rules/helm.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <zlib.h>

#include "agent/k3s/manifest/document.h"
#include "proto/base/text.h"
#include "proto/base/unicode.h"

#define KEY_MAX 400
#define MASK_MIN 4
#define GZIP_WINDOW (15 + 16) /* zlib's code for the largest window and a gzip header */
#define CHUNK 65536
#define TIMEOUT_MAX_MS 1e12
/* An upgrade without any value keeps the values of the last revision. This one sets nothing, and
 * every chart that can be a subchart accepts it. */
#define NO_VALUES "global: {}\n"

/* ---- requests ---- */

/* Returns the milliseconds of a duration such as "1h30m", or -1. */
static double parse_duration(const char *text)
{
    double total = 0;

    while (text[0] != '\0') {
        char *unit;
        double number = strtod(text, &unit);
        bool ms = strncmp(unit, "ms", 2) == 0;
        if (unit == text || !(number >= 0) || unit[0] == '\0' || strchr("hms", unit[0]) == NULL)
            return -1;
        total += number * (ms ? 1 : unit[0] == 'h' ? 3600000 : unit[0] == 'm' ? 60000 : 1000);
        text = unit + 1 + ms;
    }
    return total;
}

/* Writes the timeout as Go's Duration.String does: "10m" becomes "10m0s". */
static void normalize_timeout(json_t *spec)
{
    double parsed = parse_duration(object_text(spec, "timeout"));
    long long ms = parsed > 0 && parsed < TIMEOUT_MAX_MS ? (long long)(parsed + 0.5) : 0;
    struct text text = {0};

    if (ms == 0)
        return;
    if (ms >= 3600000)
        text_put(&text, "%lldh", ms / 3600000);
    if (ms >= 60000)
        text_put(&text, "%lldm", ms / 60000 % 60);
    if (ms >= 1000)
        text_put(&text, "%gs", (double)(ms % 60000) / 1000);
    else
        text_put(&text, "%lldms", ms);
    if (!text.failed)
        json_object_set_new(spec, "timeout", json_string(text.data));
    text_free(&text);
}

static bool is_empty(const json_t *value)
{
    return json_is_false(value) || json_is_null(value) ||
           (json_is_string(value) && json_string_length(value) == 0) ||
           (json_is_array(value) && json_array_size(value) == 0) ||
           (json_is_object(value) && json_object_size(value) == 0);
}

static void remove_empty_fields(json_t *object)
{
    const char *key;
    json_t *value;
    void *next;

    json_object_foreach_safe(object, next, key, value)
    {
        /* An empty security context replaces k3s' default. */
        if (is_empty(value) && !text_ends_with(key, "ecurityContext"))
            json_object_del(object, key);
    }
}

static bool has_values(const json_t *chart)
{
    return object_text(chart, "spec.valuesContent")[0] != '\0' ||
           json_array_size(object_at(chart, "spec.valuesSecrets")) > 0 ||
           json_object_size(object_at(chart, "spec.set")) > 0;
}

char *helm_build_request(const struct object *chart, const json_t *live, const char *version,
                         bool force)
{
    json_t *body = json_loads(chart->text, 0, NULL), *spec = json_object_get(body, "spec");
    char *text;

    if (force && json_object_get(spec, "forceConflicts") == NULL)
        json_object_set_new(spec, "forceConflicts", json_true());
    remove_empty_fields(json_object_get(body, "metadata"));
    remove_empty_fields(spec);
    normalize_timeout(spec);
    if (version[0] != '\0')
        json_object_set_new(spec, "version", json_string(version));
    if (!has_values(body) && has_values(live))
        json_object_set_new(spec, "valuesContent", json_string(NO_VALUES));
    text = json_dumps(body, JSON_COMPACT | JSON_SORT_KEYS);
    json_decref(body);
    return text;
}

bool helm_is_same_release(const struct object *chart, const json_t *live)
{
    static const char *const fields[] = {"spec.chart",         "spec.repo",          "spec.version",
                                         "spec.valuesContent", "spec.valuesSecrets", "spec.set"};
    json_t *body = json_loads(chart->text, 0, NULL);
    bool same = body != NULL && live != NULL;

    for (size_t i = 0; i < sizeof fields / sizeof fields[0] && same; i++) {
        const json_t *wanted = object_at(body, fields[i]), *actual = object_at(live, fields[i]);
        same = wanted == actual || json_equal(wanted, actual);
    }
    json_decref(body);
    return same;
}

/* ---- versions ---- */

const char *helm_find_version(const json_t *versions, const char *commit,
                              const struct object *chart)
{
    char key[KEY_MAX];

    snprintf(key, sizeof key, "%s/%s", chart->ns, chart->name);
    return object_text(json_object_get(json_object_get(versions, commit), key), "");
}

/* jansson keeps the order of insertion, so the first commit is the one that was applied longest
 * ago. */
bool helm_record_version(json_t *versions, const char *commit, const struct object *chart)
{
    const char *newest = "", *name;
    json_t *charts, *value;
    char key[KEY_MAX];

    json_object_foreach(versions, name, value)
    {
        newest = name;
    }
    if (versions == NULL || chart->chart.version[0] == '\0' ||
        (strcmp(newest, commit) == 0 &&
         strcmp(helm_find_version(versions, commit, chart), chart->chart.version) == 0))
        return false;
    charts = json_object_get(versions, commit);
    charts = json_is_object(charts) ? json_incref(charts) : json_object();
    snprintf(key, sizeof key, "%s/%s", chart->ns, chart->name);
    json_object_set_new(charts, key, json_string(chart->chart.version));
    json_object_del(versions, commit);
    json_object_set_new(versions, commit, charts);
    while (json_object_size(versions) > HELM_COMMITS_MAX)
        json_object_del(versions, json_object_iter_key(json_object_iter(versions)));
    return true;
}

/* ---- results ---- */

static json_t *parse_gzip(char *packed, size_t size)
{
    z_stream stream = {.next_in = (Bytef *)packed, .avail_in = (uInt)size};
    struct text plain = {0};
    json_t *value = NULL;
    int status = inflateInit2(&stream, GZIP_WINDOW);

    if (status != Z_OK)
        return NULL;
    while (status == Z_OK && plain.size < HELM_RELEASE_MAX && text_reserve(&plain, CHUNK)) {
        stream.next_out = (Bytef *)plain.data + plain.size;
        stream.avail_out = CHUNK;
        status = inflate(&stream, Z_NO_FLUSH);
        plain.size = stream.total_out;
    }
    if (status == Z_STREAM_END)
        value = json_loadb(plain.data, plain.size, JSON_ALLOW_NUL | JSON_DECODE_INT_AS_REAL, NULL);
    inflateEnd(&stream);
    text_free(&plain);
    return value;
}

/* Helm stores gzip as base64, and the API server encodes that again. */
json_t *helm_decode_release(const json_t *secret)
{
    size_t size;
    char *stored = document_decode(object_text(secret, "data.release"), &size);
    char *packed = stored != NULL ? document_decode(stored, &size) : NULL;
    json_t *release = packed != NULL ? parse_gzip(packed, size) : NULL;

    free(packed);
    free(stored);
    return release;
}

const char *helm_find_error(const char *log)
{
    static const char start[] = "Error: ";
    const char *found = NULL;

    for (const char *at = log; (at = strstr(at, start)) != NULL; at++)
        if (at == log || at[-1] == '\n')
            found = at + strlen(start);
    return found;
}

const char *helm_shorten_error(char *error)
{
    char *end = strstr(error, "\n+ "), *next; /* the trace of k3s' shell script may follow */
    const char *invalid;
    size_t len = end != NULL ? (size_t)(end - error) : strlen(error);

    for (size_t i = 0; i < len; i++)
        if ((unsigned char)error[i] < ' ')
            error[i] = ' ';
    while (len > 0 && error[len - 1] == ' ')
        len--;
    error[len] = '\0';
    invalid = strstr(error, " is invalid: "); /* the API server's message: the field comes first */
    while (strlen(error) > HELM_ERROR_MAX && (next = strstr(error, ": ")) != NULL &&
           (invalid != NULL ? next < invalid : strlen(next) > HELM_ERROR_MAX / 2))
        error = next + 2;
    error[utf8_prefix(error, strlen(error), HELM_ERROR_MAX)] = '\0';
    return error;
}

static void mask_word(char *text, const char *word, const char *public_values)
{
    size_t len = strlen(word);

    if (len < MASK_MIN || strstr(public_values, word) != NULL)
        return;
    for (char *at = text; (at = strstr(at, word)) != NULL; at += len)
        memset(at, '*', len);
}

void helm_mask_values(char *text, const json_t *values, const char *public_values)
{
    const char *key;
    char number[32];
    json_t *item;
    size_t at;

    if (json_is_integer(values)) {
        snprintf(number, sizeof number, "%" JSON_INTEGER_FORMAT, json_integer_value(values));
        mask_word(text, number, public_values);
    } else if (json_is_string(values)) {
        char *encoded = document_encode(json_string_value(values), json_string_length(values));
        mask_word(text, json_string_value(values), public_values);
        if (encoded != NULL && strstr(public_values, json_string_value(values)) == NULL)
            mask_word(text, encoded, public_values); /* as in the data of a Secret */
        free(encoded);
    }
    json_array_foreach(values, at, item)
    {
        helm_mask_values(text, item, public_values);
    }
    json_object_foreach((json_t *)values, key, item)
    {
        helm_mask_values(text, item, public_values);
    }
}
