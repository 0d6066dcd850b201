/* An entry of a store. Whatever it has, the app's file is YAML that names where it is from. */
#include <stdlib.h>
#include <string.h>

#include "agent/desired/yaml/tree.h"
#include "tests/fuzz/fuzz.h"
#include "tools/agentctl/apps/store/adapt.h"
#include "tools/agentctl/apps/store/entry.h"

static void fill(void *bytes, size_t size)
{
    memset(bytes, 1, size);
}

static void check_file(const struct text *file)
{
    const struct tree_document *documents = NULL;
    struct arena arena = {0};

    /* libyaml refuses a very long key, and so would the push. */
    if (tree_parse(&arena, "f", file->data, file->size, &documents, NULL) == ERR_NONE &&
        (documents->next != NULL ||
         strcmp(tree_text(tree_get(documents->root, ADAPT_ORIGIN), "store"), "lab") != 0))
        abort();
    arena_free(&arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    json_t *entry = NULL, *store = json_pack("{s:s}", "name", "lab");
    json_t *variables = json_pack("{s:b}", "GIVEN", 1);
    struct adaptation adaptation = {0};
    struct err err;

    if (entry_read("Apps/a/docker-compose.yml", (const char *)data, size, &entry, &err) ==
        ERR_NONE) {
        const struct adapt_input input = {entry, store, "UTC", "53", false, variables, "", fill};

        if (adapt_entry(&input, &adaptation, &err) == ERR_NONE)
            check_file(&adaptation.compose);
    }
    adaptation_free(&adaptation);
    json_decref(variables);
    json_decref(entry);
    json_decref(store);
    return 0;
}
