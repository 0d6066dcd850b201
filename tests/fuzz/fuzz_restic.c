/* restic's messages, which quote the names of a workload's files. */
#include <stdlib.h>
#include <string.h>

#include "tests/fuzz/fuzz.h"
#include "tools/agentctl/data/offsite/messages.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *messages = strndup(size > 0 ? (const char *)data : "", size);
    json_t *packs = json_object(), *others = json_object(), *value;
    const char *id;
    struct err err;

    if (messages == NULL || messages_classify(messages, size % 2 == 0) == ERR_NONE)
        abort();
    (void)messages_find_damaged(messages, packs, others, &err);
    (void)messages_find_unrestored(messages, others, others, &err);
    messages_find_ids(messages, "blob ", RESTIC_ID_LEN, packs);
    json_object_foreach(packs, id, value)
    {
        if (strlen(id) != RESTIC_ID_LEN || strspn(id, "0123456789abcdef") != RESTIC_ID_LEN)
            abort(); /* it becomes part of a path */
    }
    json_decref(packs);
    json_decref(others);
    free(messages);
    return 0;
}
