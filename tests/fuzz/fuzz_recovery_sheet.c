/* The recovery sheet. What was read must be read again from its printed form. */
#include <stdlib.h>
#include <string.h>

#include "tests/fuzz/fuzz.h"
#include "tools/agentctl/data/offsite/sheet.h"

static const json_t *find_password(const json_t *sheet)
{
    return json_object_get(json_object_get(sheet, "secret"), "password");
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *text = strndup(size > 0 ? (const char *)data : "", size);
    json_t *sheet = json_pack("{s:{}}", "secret"), *again = json_deep_copy(sheet);
    struct text printed = {0};
    struct err err;

    if (text != NULL && sheet_parse(text, sheet, &err) == ERR_NONE &&
        sheet_check(sheet, &err) == ERR_NONE && strchr(text, '\r') == NULL) {
        sheet_write(sheet, &printed);
        if (sheet_parse(printed.data, again, &err) != ERR_NONE ||
            !json_equal(find_password(sheet), find_password(again)))
            abort();
    }
    text_free(&printed);
    json_decref(sheet);
    json_decref(again);
    free(text);
    return 0;
}
