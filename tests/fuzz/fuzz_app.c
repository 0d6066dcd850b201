/* What the owner of a push key chooses: an app's Procfile, an ssh command, and a manifest whose
 * variables are edited. */
#include <stdlib.h>
#include <string.h>

#include "tests/fuzz/fuzz.h"
#include "tools/agentctl/apps/manifest.h"
#include "tools/agentctl/apps/words.h"

static void write_manifest(const char *procfile)
{
    const struct recipe_platform platform = {.debian = 12};
    json_t *files = json_pack("{s:o}", "Procfile", json_string_nocheck(procfile));
    struct recipe_plan plan;
    struct text manifest = {0};

    if (recipe_plan(files, &platform, &plan, NULL) == ERR_NONE)
        manifest_write("shop", &plan, &manifest);
    if (manifest.failed)
        abort();
    text_free(&manifest);
    recipe_plan_free(&plan);
    json_decref(files);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *text = strndup((const char *)data, size), *words[8];
    struct text manifest = {0};

    if (text == NULL)
        return 0;
    write_manifest(text);
    text_put(&manifest, "%s", text);
    (void)manifest_set_variable(&manifest, "f", "A", "1", NULL);
    (void)manifest_set_variable(&manifest, "f", "B", NULL, NULL);
    (void)apps_split_words(text, words, 8);
    text_free(&manifest);
    free(text);
    return 0;
}
