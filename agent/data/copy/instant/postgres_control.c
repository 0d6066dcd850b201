/* The layout is struct ControlFileData in PostgreSQL's src/include/catalog/pg_control.h. Its start
 * differs between versions and word sizes, so the settings are found from a constant after them. */
#include "agent/data/copy/instant/postgres_control.h"

#include <string.h>

#define VERSION_AT 8
#define VERSION_MIN 1201
#define VERSION_MAX 1999
#define FLOAT_FORMAT 1234567.0
#define LEVEL_BEFORE_ALIGNMENT 32 /* bytes from wal_level to maxAlign */
#define LEVEL_REPLICA 1
#define LEVEL_LOGICAL 2

static uint32_t read_number(const uint8_t *at)
{
    uint32_t number;

    memcpy(&number, at, sizeof number);
    return number;
}

bool postgres_control_logs_all(const uint8_t control[POSTGRES_CONTROL_BYTES])
{
    const double format = FLOAT_FORMAT;
    const size_t first = LEVEL_BEFORE_ALIGNMENT + sizeof format;
    uint32_t version = read_number(control + VERSION_AT), level;
    const uint8_t *at =
        memmem(control + first, POSTGRES_CONTROL_BYTES - first, &format, sizeof format);

    if (version < VERSION_MIN || version > VERSION_MAX || at == NULL)
        return false;
    at -= sizeof level;
    if (read_number(at) == 0) /* padding between maxAlign and the constant */
        at -= sizeof level;
    level = read_number(at - LEVEL_BEFORE_ALIGNMENT);
    return level == LEVEL_REPLICA || level == LEVEL_LOGICAL;
}
