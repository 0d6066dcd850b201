/* What the owner of a push key chooses: an app's files, an ssh command, and a manifest whose
 * variables are edited. */
#include <stdlib.h>
#include <string.h>

#include "tests/fuzz/fuzz.h"
#include "tools/agentctl/generate/recipes/manifest.h"
#include "tools/agentctl/generate/recipes/version_range.h"
#include "tools/agentctl/login/words.h"

static void write_manifest(const char *path, const uint8_t *data, size_t size)
{
    const struct recipe_platform platform = {.debian = 12};
    json_t *files = json_pack("{s:s, s:o}", "server.js", ".listen(", path,
                              json_stringn_nocheck((const char *)data, size));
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
    write_manifest("Procfile", data, size);
    write_manifest("package.json", data, size);
    (void)version_check_range("3.11.2", text, 2);
    text_put(&manifest, "%s", text);
    (void)manifest_set_variable(&manifest, "f", "A", "1", NULL);
    (void)manifest_set_variable(&manifest, "f", "B", NULL, NULL);
    (void)apps_split_words(text, words, 8);
    text_free(&manifest);
    free(text);
    return 0;
}
