/* The order of a job for restore points, which a user of the control socket or a peer sends. */
#include <stdlib.h>

#include "tests/fuzz/fuzz.h"
#include "tools/agentctl/data/job_order.h"

/* What is accepted must be written and read again without a change. */
static void check_round_trip(const struct job_order *order)
{
    json_t *first = job_order_encode(order), *second = NULL;
    struct job_order again;
    struct err err;

    if (job_order_decode(first, &again, &err) == ERR_NONE)
        second = job_order_encode(&again);
    if (!json_equal(first, second))
        abort();
    json_decref(first);
    json_decref(second);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    json_t *json = json_loadb((const char *)data, size, 0, NULL);
    struct job_task task;
    struct err err;

    if (job_task_decode(json, &task, &err) == ERR_NONE && task.type == JOB_RESTORE)
        check_round_trip(&task.restore);
    json_decref(json);
    return 0;
}
