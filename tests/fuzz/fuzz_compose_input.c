/* The standard input of agentctl compose up, and the messages that quote it. */
#include <stdlib.h>
#include <string.h>

#include "tests/fuzz/fuzz.h"
#include "tools/agentctl/apps/compose/input.h"
#include "tools/agentctl/apps/compose/messages.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    json_t *messages = json_array();
    struct input input = {0};
    struct err err;

    if (input_split((const char *)data, size, &input, &err) == ERR_NONE) {
        if (strlen(input.compose.data) != input.compose.size ||
            !text_ends_with(input.compose.data, "\n"))
            abort();
        messages_add(messages, "app", input.compose.data);
    }
    input_free(&input);
    json_decref(messages);
    return 0;
}
