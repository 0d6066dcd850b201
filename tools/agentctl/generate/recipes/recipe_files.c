/* The files of an app that recipes read: their globs and their encodings. */
#include <fnmatch.h>
#include <string.h>

#include "proto/base/unicode.h"
#include "tools/agentctl/generate/recipes/recipe_inside.h"

#define ANY_FOLDER "**/"
#define ALL_BELOW "/**"

bool recipe_matches_glob(const char *glob, const char *path)
{
    const char *slash = strrchr(path, '/');
    bool is_hidden = path[0] == '.' || strstr(path, "/.") != NULL;

    if (strchr(glob, '*') == NULL)
        return strcmp(glob, path) == 0;
    if (is_hidden && strstr(glob, "/.") == NULL)
        return false;
    if (text_starts_with(glob, ANY_FOLDER))
        return fnmatch(glob + strlen(ANY_FOLDER), slash != NULL ? slash + 1 : path, FNM_CASEFOLD) ==
               0;
    return fnmatch(glob, path, text_ends_with(glob, ALL_BELOW) ? 0 : FNM_PATHNAME) == 0;
}

/* iconv's name for it; NULL: it is UTF-8 without a byte order mark. */
static const char *find_encoding(const char *bytes, size_t size)
{
    if (utf8_bom_length(bytes, size) > 0)
        return "UTF-8";
    if (utf16_has_bom(bytes, size))
        return bytes[0] == '\xff' ? "UTF-16LE" : "UTF-16BE";
    if (size < 2 || (bytes[0] == '\0') == (bytes[1] == '\0'))
        return NULL;
    return bytes[1] == '\0' ? "UTF-16LE" : "UTF-16BE";
}

/* Returns the text with LF line ends. NULL: it is not valid, or memory has run out. */
static json_t *decode(const char *bytes, size_t size, const char *encoding, bool *has_cr)
{
    size_t bom = utf8_bom_length(bytes, size), length = size - bom;
    struct text text = {0};
    json_t *decoded = NULL;
    bool is_valid = text_reserve(&text, size + UTF16_DECODED(size));

    if (is_valid && (encoding == NULL || bom > 0))
        memcpy(text.data, bytes + bom, length);
    else if (is_valid)
        is_valid = utf16_decode(bytes, size, text_ends_with(encoding, "BE"), text.data, &length);
    if (is_valid) {
        *has_cr = newline_is_cr(text.data, length);
        length = newline_convert(text.data, length, NEWLINE_ANY_CR);
        decoded = json_stringn_nocheck(text.data, length);
    }
    text_free(&text);
    return decoded;
}

/* npm, Go, Cargo and Composer refuse such a file too. */
static void convert_encoding(struct recipe_plan *plan, const char *path, const char *encoding)
{
    if (plan->script.size == 0 || strstr(plan->script.data, "to_utf8()") == NULL)
        text_put(&plan->script, "to_utf8() { iconv -f $1 -t UTF-8 $2 >\"$TMPDIR/text\"; "
                                "sed '1s/^\\xef\\xbb\\xbf//' \"$TMPDIR/text\" >$2; }\n");
    text_put(&plan->script, "to_utf8 %s %s\n", encoding, path);
    text_put(&plan->notes, "%s %s, so the build gets a copy in plain UTF-8\n", path,
             strcmp(encoding, "UTF-8") == 0 ? "has a byte order mark" : "is in UTF-16");
}

static void convert_in_build(struct recipe_plan *plan, const char *path, const char *encoding,
                             bool has_cr)
{
    if (encoding != NULL)
        convert_encoding(plan, path, encoding);
    if (has_cr) {
        text_put(&plan->script, "sed -i 's/\\r/\\n/g' %s\n", path);
        text_put(&plan->notes,
                 "%s has lines that end in CR alone, so the build gets a copy with LF\n", path);
    }
}

int recipe_decode_files(struct app *app, struct err *err)
{
    json_t *named = NULL; /* listing them parses all recipes, which few apps need */
    const json_t *content;
    const char *path;
    int rc = ERR_NONE;

    json_object_foreach(app->files, path, content)
    {
        const char *bytes = json_string_value(content);
        size_t size = json_string_length(content);
        const char *encoding = bytes != NULL ? find_encoding(bytes, size) : NULL;
        bool has_cr = bytes != NULL && newline_is_cr(bytes, size);
        bool is_named, is_decoded;

        if (encoding == NULL && !has_cr)
            continue;
        if (named == NULL)
            named = recipe_list_files();
        if (named == NULL)
            return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
        is_named = json_object_get(named, path) != NULL; /* and not found by a glob */
        is_decoded =
            json_object_set_new(app->files, path, decode(bytes, size, encoding, &has_cr)) == 0;
        if (is_named && !is_decoded)
            rc = err_set(err, ERR_INVALID, "%s is not valid %s. Save it as UTF-8", path,
                         encoding != NULL ? encoding : "text");
        /* Browsers take a page's encoding from its mark, and no build reads the Procfile. */
        else if (is_named && !text_ends_with(path, ".html") && strcmp(path, PROCFILE) != 0)
            convert_in_build(app->plan, path, encoding, has_cr);
    }
    json_decref(named);
    return rc;
}
