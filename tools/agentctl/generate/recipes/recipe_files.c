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

/* NULL: memory has run out. */
static json_t *copy_with_lf(const struct unicode_text *text)
{
    struct text copy = {0};
    json_t *string = NULL;

    if (text_append(&copy, text->data, text->size))
        string =
            json_stringn_nocheck(copy.data, newline_convert(copy.data, copy.size, NEWLINE_ANY_CR));
    text_free(&copy);
    return string;
}

/* npm, Go, Cargo and Composer refuse such a file too. */
static void convert_encoding(struct recipe_plan *plan, const char *path,
                             const struct unicode_text *text)
{
    if (plan->script.size == 0 || strstr(plan->script.data, "to_utf8()") == NULL)
        text_put(&plan->script, "to_utf8() { iconv -f $1 -t UTF-8 $2 >\"$TMPDIR/text\"; "
                                "sed '1s/^\\xef\\xbb\\xbf//' \"$TMPDIR/text\" >$2; }\n");
    text_put(&plan->script, "to_utf8 %s %s\n", text->encoding, path);
    text_put(&plan->notes, "%s %s%s, so the build gets a copy in plain UTF-8\n", path,
             text->is_converted ? "is in " : "has a byte order mark",
             text->is_converted ? text->encoding : "");
}

static void convert_in_build(struct recipe_plan *plan, const char *path,
                             const struct unicode_text *text)
{
    if (text->is_converted || text->has_mark)
        convert_encoding(plan, path, text);
    if (newline_is_cr(text->data, text->size)) {
        text_put(&plan->script, "sed -i 's/\\r/\\n/g' %s\n", path);
        text_put(&plan->notes,
                 "%s has lines that end in CR alone, so the build gets a copy with LF\n", path);
    }
}

/* Replaces the file @path by its @text, if that @is_valid. *@named are the files that a recipe
 * names. Listing them parses all recipes, which few apps need. */
static int replace_file(struct app *app, const char *path, const struct unicode_text *text,
                        bool is_valid, json_t **named, struct err *err)
{
    bool is_named;

    if (*named == NULL)
        *named = recipe_list_files();
    if (*named == NULL)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    is_named = json_object_get(*named, path) != NULL; /* and not found by a glob */
    if (is_named && !is_valid)
        return err_set(err, ERR_INVALID, "%s is not valid %s. Save it as UTF-8", path,
                       text->encoding);
    /* Browsers take a page's encoding from its mark, and no build reads the Procfile. */
    if (is_named && !text_ends_with(path, ".html") && strcmp(path, PROCFILE) != 0)
        convert_in_build(app->plan, path, text);
    if (is_valid && json_object_set_new(app->files, path, copy_with_lf(text)) != 0)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    return ERR_NONE;
}

int recipe_decode_files(struct app *app, struct err *err)
{
    json_t *named = NULL;
    const json_t *content;
    const char *path;
    int rc = ERR_NONE;

    json_object_foreach(app->files, path, content)
    {
        struct unicode_text text;
        bool is_valid = unicode_decode(json_string_value(content), json_string_length(content),
                                       &text) == ERR_NONE;
        bool is_plain =
            !text.is_converted && !text.has_mark && !newline_is_cr(text.data, text.size);

        if (rc == ERR_NONE && !is_plain)
            rc = replace_file(app, path, &text, is_valid, &named, err);
        unicode_text_free(&text);
    }
    json_decref(named);
    return rc;
}
