/* One KEY=VALUE of agentctl settings, which a key that is limited to an app may type. */
#include <stdlib.h>
#include <string.h>

#include "tests/fuzz/fuzz.h"
#include "tools/agentctl/generate/setting.h"
#include "tools/agentctl/generate/settings_file.h"

/* What is accepted must leave a file that can be read again. */
static void write_setting(const struct setting *setting, const char *yaml)
{
    struct text file = {0}, lines = {0};

    settings_file_write(&file, "shop", "", NULL);
    if (settings_file_set(&file, "f", setting->keys, yaml, NULL) == ERR_NONE &&
        setting_list(file.data, "shop", &lines, NULL) != ERR_NONE)
        abort();
    (void)settings_file_unset(&file, "f", setting->keys, NULL);
    text_free(&lines);
    text_free(&file);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *key = strndup((const char *)data, size), *value = key;
    struct setting setting;
    struct text yaml = {0};
    struct err err;

    if (key == NULL)
        return 0;
    (void)strsep(&value, "=");
    if (setting_parse_key(&setting, "shop", key, &err) == ERR_NONE && value != NULL &&
        setting_parse_value(&setting, "shop", value, &yaml, &err) == ERR_NONE) {
        if (setting_is_confined(&setting, yaml.data) && setting_is_for_recipe(&setting))
            abort();
        write_setting(&setting, yaml.data);
    }
    text_free(&yaml);
    free(key);
    return 0;
}
