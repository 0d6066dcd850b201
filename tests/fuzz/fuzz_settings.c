/* An app's settings.yaml, which is merged and edited. */
#include <stdlib.h>
#include <string.h>

#include "agent/desired/desired.h"
#include "tests/fuzz/fuzz.h"
#include "tools/agentctl/generate/settings_file.h"
#include "tools/agentctl/generate/yaml_add.h"
#include "tools/agentctl/repository/connections.h"

static const char manifest[] =
    "apiVersion: covey.dev/v1\nkind: Workload\nmetadata: {name: shop}\n"
    "spec: {command: [a], env: [{name: A}], packages: [git], ports: [{name: http}], backup: {}}\n"
    "---\napiVersion: covey.dev/v1\nkind: Route\nmetadata: {name: shop}\n"
    "spec: {hosts: [shop.local], service: {name: shop}}\n";

static void merge(const struct text *generated, const struct text *settings)
{
    const struct desired_file files[] = {
        {"apps/shop/shop.yaml", generated->data, generated->size},
        {"apps/shop/settings.yaml", settings->data, settings->size}};
    struct desired *desired = NULL;
    struct text refused = {0};

    (void)desired_parse("", files, 2, &desired, NULL, NULL);
    for (size_t i = 0; desired != NULL && i < desired->workload_count; i++)
        connections_list_refused(desired, NULL, &desired->workloads[i], &refused);
    text_free(&refused);
    desired_free(desired);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char *const hosts[] = {"spec", "routes", "shop", "hosts", NULL};
    static const struct yaml_field backup = {
        "f", SETTINGS_KIND, NULL, {"spec", "workloads", "shop", "backup"}, "{}"};
    struct text generated = {0}, input = {0};

    generated_write(manifest, &generated);
    text_append(&input, data, size);
    if (input.size > 0) {
        (void)generated_state((const char *)data, size);
        merge(&generated, &input);
        (void)yaml_add_field(&input, &backup, NULL);
        (void)settings_file_set(&input, "f", hosts, "[a.local]", NULL);
        (void)settings_file_set_variable(&input, "f", manifest, "A", NULL, NULL);
    }
    text_free(&generated);
    text_free(&input);
    return 0;
}
