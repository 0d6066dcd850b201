/* The .env files of agentctl secret seal, and those of a Compose project. */
#include <stdlib.h>
#include <string.h>

#include "proto/keys/seal.h"
#include "tests/fuzz/fuzz.h"
#include "tools/agentctl/repository/files/env_file.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *text = strndup((const char *)data, size);
    json_t *values = json_object(), *value;
    struct text warnings = {0};
    struct err err = {0};
    const char *key;

    if (text != NULL && env_file_parse("f", text, values, &warnings, &err) != ERR_NONE &&
        strncmp(err.text, "f:", 2) != 0)
        abort();
    for (int is_raw = 0; text != NULL && is_raw <= 1; is_raw++) {
        json_t *own = json_object();
        const struct env_file_project project = {values, json_object(), is_raw};

        if (env_file_parse_in_project("f", text, &project, own, &warnings, &err) != ERR_NONE &&
            strncmp(err.text, "f:", 2) != 0)
            abort();
        json_decref(project.named);
        json_decref(own);
    }
    json_object_foreach(values, key, value)
    {
        if (key[0] == '\0' || json_string_length(value) > SEAL_VALUE_MAX)
            abort();
    }
    text_free(&warnings);
    json_decref(values);
    free(text);
    return 0;
}
