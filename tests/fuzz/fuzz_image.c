/* All that a registry or an image's author decides: names, headers, JSON and accounts. */
#include <stdlib.h>
#include <string.h>

#include "agent/desired/image/fields.h"
#include "agent/supervisor/image/bundle.h"
#include "agent/supervisor/image/distribution.h"
#include "agent/sys/namespaces/id_block.h"
#include "tests/fuzz/fuzz.h"
#include "tools/agentctl/apps/image/image_release.h"

#define NAME "a:1@sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"

static void read_text(const char *text)
{
    char value[IMAGE_NAME_MAX];
    struct image_name name, again;
    struct bundle_user user;

    if (image_name_parse(text, &name, NULL) == ERR_NONE &&
        (image_name_parse(image_name_format(&name, value), &again, NULL) != ERR_NONE ||
         !image_name_has_same_registry(&name, &again)))
        abort();
    (void)distribution_read_challenge(text, "realm", value, sizeof value);
    (void)bundle_parse_signal(text);
    if (bundle_find_user("git", text, text, &user, NULL) == ERR_NONE &&
        (user.uid >= ID_BLOCK_SIZE || user.gid >= ID_BLOCK_SIZE))
        abort();
}

static void read_config(const json_t *config)
{
    static const char *const command[] = {IMAGE_ENTRYPOINT, NULL}, *const env[] = {NULL};
    const struct bundle_user user = {.home = "/"};
    const struct bundle_order order = {config, command, env, &user, "/r", .hostname = "a"};
    struct image_release release = {0};
    struct text manifest = {0};
    json_t *bundle = NULL;

    if (bundle_make(&order, &bundle, NULL) == ERR_NONE)
        json_decref(bundle);
    (void)image_name_parse(NAME, &release.name, NULL);
    image_release_take_config(&release, config);
    image_release_write(&release, "a", &manifest);
    image_release_free(&release);
    if (!manifest.failed)
        (void)image_release_read(manifest.data, "a", &release);
    image_release_free(&release);
    text_free(&manifest);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *text = strndup(size > 0 ? (const char *)data : "", size);
    json_t *document = text != NULL ? json_loads(text, 0, NULL) : NULL;
    const char *digest = distribution_choose(document, "armhf");
    uint64_t bytes;

    if (text == NULL || (digest != NULL && !image_digest_is_valid(digest)))
        abort(); /* it becomes part of a URL */
    read_text(text);
    (void)distribution_check_manifest(document, &bytes, NULL);
    read_config(document);
    json_decref(document);
    free(text);
    return 0;
}
