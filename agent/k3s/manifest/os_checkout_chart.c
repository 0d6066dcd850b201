/* Packs a chart of the checkout as `helm package` does: a tar archive, compressed with gzip. */
#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <zlib.h>

#include "agent/k3s/manifest/document.h"
#include "agent/k3s/manifest/ignore.h"
#include "agent/k3s/manifest/object.h"
#include "agent/k3s/manifest/os_checkout.h"
#include "agent/sys/os_file.h"

#define BLOCK 512
#define TAR_NAME_MAX 99
#define GZIP_WINDOW (15 + 16) /* zlib's code for the largest window and a gzip header */
#define MEMORY_LEVEL 8
#define FILE_URL "file://"
#define ENTRIES_MAX 10000 /* files and folders; symbolic links can form a loop */

struct packer {
    const struct render *render;
    struct text tar;
    unsigned entries;
    struct err *err;
};

struct chart {
    const char *path;    /* its folder in the checkout */
    const char *name;    /* its folder in the archive */
    const char *ignored; /* its .helmignore */
    const char *values;  /* replaces its values.yaml, or NULL */
};

/* ---- tar ---- */

static void add_entry(struct text *tar, char type, const char *name, const char *data, size_t size)
{
    enum { MODE = 100, SIZE = 124, CHECKSUM = 148, TYPE = 156, MAGIC = 257 };
    static const char zeros[BLOCK];
    char header[BLOCK] = "";
    unsigned sum = 0;

    if (strlen(name) > TAR_NAME_MAX) /* GNU tar's long names */
        add_entry(tar, 'L', "././@LongLink", name, strlen(name) + 1);
    snprintf(header, TAR_NAME_MAX + 1, "%.99s", name);
    snprintf(header + MODE, 8, "0000644");
    snprintf(header + SIZE, 12, "%011o", (unsigned)size);
    memset(header + CHECKSUM, ' ', 8);
    header[TYPE] = type;
    snprintf(header + MAGIC, 8, "ustar  ");
    for (size_t i = 0; i < BLOCK; i++)
        sum += (unsigned char)header[i];
    snprintf(header + CHECKSUM, 7, "%06o", sum & 0777777);
    text_append(tar, header, BLOCK);
    text_append(tar, data, size);
    text_append(tar, zeros, (BLOCK - size % BLOCK) % BLOCK);
}

static int compress_archive(struct text *tar, struct text *packed, struct err *err)
{
    static const char end[2 * BLOCK];
    z_stream stream = {0};
    int status;

    if (!text_append(tar, end, sizeof end) || !text_reserve(packed, CHECKOUT_PACKED_MAX) ||
        deflateInit2(&stream, Z_BEST_COMPRESSION, Z_DEFLATED, GZIP_WINDOW, MEMORY_LEVEL,
                     Z_DEFAULT_STRATEGY) != Z_OK)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    stream.next_in = (Bytef *)tar->data;
    stream.avail_in = (uInt)tar->size;
    stream.next_out = (Bytef *)packed->data;
    stream.avail_out = CHECKOUT_PACKED_MAX;
    status = deflate(&stream, Z_FINISH);
    packed->size = stream.total_out;
    deflateEnd(&stream);
    if (status == Z_STREAM_END)
        return ERR_NONE;
    return err_set(err, ERR_LIMIT,
                   "packed, it is larger than the %d KiB that k3s takes: list files that it does "
                   "not need in .helmignore, or put it into a HelmRepository",
                   CHECKOUT_PACKED_MAX / 1024);
}

/* ---- the chart's files ---- */

/* Reads the checkout's file "@folder/@name". Errors: ERR_INVALID, and as os_file_read. */
static int read_file(const struct packer *packer, const char *folder, const char *name, size_t max,
                     struct text *text)
{
    char path[PATH_MAX], real[PATH_MAX];

    *text = (struct text){0};
    if (os_path_format(path, NULL, "%s/%s", folder, name) != ERR_NONE ||
        !checkout_resolve(packer->render, path, real))
        return err_set(packer->err, ERR_INVALID, "this repository has no file %s%s%s", folder,
                       folder[0] != '\0' ? "/" : "", name);
    return os_file_read(AT_FDCWD, real, O_NOFOLLOW, max, text, packer->err);
}

/* Sets *@document to a new reference to the file's first document, or to NULL. */
static int read_document(const struct packer *packer, const char *folder, const char *name,
                         json_t **document)
{
    json_t *documents = NULL;
    struct text text;
    int rc = read_file(packer, folder, name, RENDER_FILE_MAX, &text);

    if (rc == ERR_NONE) {
        if (document_read(text.data, text.size, &documents, packer->err) != ERR_NONE)
            rc = err_wrap(packer->err, "%s", name);
        text_free(&text);
    }
    *document = json_incref(json_array_get(documents, 0));
    json_decref(documents);
    return rc;
}

static int add_file(struct packer *packer, const struct chart *chart, const char *file)
{
    char name[PATH_MAX];
    struct text text;
    int rc;

    if (ignore_matches(chart->ignored, file, false) || strncmp(file, "templates/.", 11) == 0 ||
        (chart->values != NULL && strcmp(file, "values.yaml") == 0))
        return ERR_NONE;
    rc = os_path_format(name, packer->err, "%s/%s", chart->name, file);
    if (rc == ERR_NONE)
        rc = read_file(packer, chart->path, file, CHECKOUT_CHART_MAX, &text);
    if (rc != ERR_NONE)
        return rc;
    add_entry(&packer->tar, '0', name, text.data, text.size);
    text_free(&text);
    return ERR_NONE;
}

static int compare_names(const struct dirent **a, const struct dirent **b)
{
    return strcmp((*a)->d_name, (*b)->d_name);
}

/* Adds @inner, a file or folder of the chart; "" is the whole chart. */
static int add_path(struct packer *packer, const struct chart *chart, const char *inner, int depth)
{
    char path[PATH_MAX], real[PATH_MAX];
    struct dirent **entries = NULL;
    int count = -1, rc = os_path_format(path, packer->err, "%s/%s", chart->path, inner);

    if (depth > CHECKOUT_DEPTH_MAX || ++packer->entries > ENTRIES_MAX ||
        packer->tar.size > CHECKOUT_CHART_MAX)
        return err_set(packer->err, ERR_LIMIT,
                       "it has more than %d MiB, %d files or %d nested folders",
                       CHECKOUT_CHART_MAX >> 20, ENTRIES_MAX, CHECKOUT_DEPTH_MAX);
    if (rc == ERR_NONE && checkout_resolve(packer->render, path, real))
        count = scandir(real, &entries, NULL, compare_names);
    if (count < 0)
        return rc == ERR_NONE ? add_file(packer, chart, inner) : rc;
    for (int i = 0; i < count; i++) {
        const char *name = entries[i]->d_name;
        if (rc == ERR_NONE && strcmp(name, ".") != 0 && strcmp(name, "..") != 0) {
            rc = os_path_format(path, packer->err, "%s%s%s", inner, depth > 0 ? "/" : "", name);
            rc = rc == ERR_NONE ? add_path(packer, chart, path, depth + 1) : rc;
        }
        free(entries[i]);
    }
    free((void *)entries);
    return rc;
}

/* Whether the folder "charts" of @chart has the dependency @name, packed or not. */
static bool is_vendored(const struct packer *packer, const struct chart *chart, const char *name)
{
    char path[PATH_MAX];
    json_t *names = NULL, *item;
    bool found = false;
    size_t at, len = strlen(name);

    if (os_path_format(path, NULL, "%s/charts", chart->path) == ERR_NONE)
        names = render_list(packer->render, path);
    json_array_foreach(names, at, item)
    {
        const char *text = json_string_value(item);
        found = found || (strncmp(text, name, len) == 0 && (text[len] == '/' || text[len] == '-'));
    }
    json_decref(names);
    return found;
}

static int add_chart(struct packer *packer, struct chart chart, int depth);

static int add_dependency(struct packer *packer, const struct chart *chart,
                          const json_t *dependency, int depth)
{
    const char *name = object_text(dependency, "name"),
               *url = object_text(dependency, "repository");
    char path[PATH_MAX], inner[PATH_MAX];
    int rc;

    if (is_vendored(packer, chart, name))
        return ERR_NONE;
    if (strncmp(url, FILE_URL, strlen(FILE_URL)) != 0)
        return err_set(packer->err, ERR_INVALID,
                       "k3s does not download its dependency %s: run `helm dependency build %s` "
                       "and commit the folder charts",
                       name, chart->path);
    rc = os_path_format(path, packer->err, "%s/%s", chart->path, url + strlen(FILE_URL));
    if (rc == ERR_NONE)
        rc = os_path_format(inner, packer->err, "%s/charts/%s", chart->name, name);
    return rc == ERR_NONE ? add_chart(packer, (struct chart){path, inner, "", NULL}, depth + 1)
                          : rc;
}

static int add_chart(struct packer *packer, struct chart chart, int depth)
{
    json_t *metadata, *dependency, *seen = json_object();
    struct text ignored;
    size_t at;
    bool ignores = read_file(packer, chart.path, ".helmignore", RENDER_FILE_MAX, &ignored) == 0;
    int rc = read_document(packer, chart.path, "Chart.yaml", &metadata);

    chart.ignored = ignores ? ignored.data : "";
    if (rc == ERR_NONE && depth > CHECKOUT_DEPTH_MAX)
        rc = err_set(packer->err, ERR_INVALID, "its dependencies form a loop");
    if (rc == ERR_NONE)
        rc = add_path(packer, &chart, "", 0);
    json_array_foreach(json_object_get(metadata, "dependencies"), at, dependency)
    {
        const char *name = object_text(dependency, "name"); /* repeated for each alias */
        if (rc == ERR_NONE && json_object_get(seen, name) == NULL)
            rc = add_dependency(packer, &chart, dependency, depth);
        json_object_set_new(seen, name, json_true());
    }
    text_free(&ignored);
    json_decref(metadata);
    json_decref(seen);
    return rc;
}

/* Merges spec.valuesFiles, whose paths start at the repository's root. *@text is NULL if none is
 * named; otherwise the caller frees it. */
static int merge_values_files(const struct packer *packer, const json_t *spec, char **text)
{
    bool optional = json_is_true(json_object_get(spec, "ignoreMissingValuesFiles"));
    json_t *merged = json_object(), *item, *values;
    char real[PATH_MAX];
    size_t at;
    int rc = ERR_NONE;

    json_array_foreach(json_object_get(spec, "valuesFiles"), at, item)
    {
        const char *path = object_text(item, "");
        if (rc != ERR_NONE || (optional && !checkout_resolve(packer->render, path, real)))
            continue;
        rc = read_document(packer, "", path, &values);
        json_object_update_recursive(merged, values);
        json_decref(values);
    }
    *text = json_object_size(merged) > 0 ? json_dumps(merged, JSON_SORT_KEYS) : NULL;
    if (rc == ERR_NONE && *text == NULL && json_object_size(merged) > 0)
        rc = err_set(packer->err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    json_decref(merged);
    return rc;
}

static int pack_folder(struct packer *packer, const json_t *spec, struct text *packed)
{
    char *values;
    int rc = merge_values_files(packer, spec, &values);

    if (rc == ERR_NONE)
        rc = add_chart(packer, (struct chart){object_text(spec, "chart"), "chart", "", values}, 0);
    if (rc == ERR_NONE && values != NULL)
        add_entry(&packer->tar, '0', "chart/values.yaml", values, strlen(values));
    if (rc == ERR_NONE)
        rc = compress_archive(&packer->tar, packed, packer->err);
    text_free(&packer->tar);
    free(values);
    return rc;
}

int checkout_pack_chart(const struct render *render, const json_t *spec, json_t *chart,
                        struct err *err)
{
    struct packer packer = {.render = render, .err = err};
    const char *path = object_text(spec, "chart");
    struct text packed = {0};
    char *encoded = NULL;
    int rc;

    if (!text_ends_with(path, ".tgz"))
        rc = pack_folder(&packer, spec, &packed);
    else if (json_array_size(json_object_get(spec, "valuesFiles")) > 0)
        rc = err_set(err, ERR_INVALID, "valuesFiles needs the chart as a folder; unpack it");
    else
        rc = read_file(&packer, "", path, CHECKOUT_PACKED_MAX, &packed);
    if (rc == ERR_NONE)
        encoded = document_encode(packed.data, packed.size);
    if (rc == ERR_NONE && json_object_set_new(json_object_get(chart, "spec"), "chartContent",
                                              json_string(encoded)) != 0)
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    free(encoded);
    text_free(&packed);
    return rc == ERR_NONE ? rc : err_wrap(err, "the chart %s", path);
}
