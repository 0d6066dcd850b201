/* The file pg_control, which an app writes. */
#include <string.h>

#include "agent/data/copy/instant/postgres_control.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    uint8_t control[POSTGRES_CONTROL_BYTES] = {0};

    memcpy(control, data, size < sizeof control ? size : sizeof control);
    (void)postgres_control_logs_all(control);
    return 0;
}
