#include "agent/desired/offsite.h"

#include <string.h>

#include "agent/desired/desired.h"
#include "agent/desired/yaml/formats.h"
#include "proto/base/id.h"

static bool has_location(const char *text, const char *prefix)
{
    size_t len = strlen(prefix);

    /* ssh would read a host that begins with a dash as an option. */
    return strncmp(text, prefix, len) == 0 && text[len] != '\0' &&
           text[len + strspn(text + len, "/")] != '-';
}

bool offsite_is_repository(const char *text)
{
    for (const char *at = text; *at != '\0'; at++)
        if ((unsigned char)*at < ' ')
            return false;
    return strlen(text) <= OFFSITE_REPOSITORY_MAX &&
           (text[0] == '/' || has_location(text, "sftp:") || has_location(text, "s3:"));
}

static const struct schema_format format_repository = {
    .expected = "a folder on a disk, such as /media/usb/covey, or sftp:USER@HOST:FOLDER, or "
                "s3:https://HOST/BUCKET",
    .pattern = "^(/|sftp:|s3:)",
    .check = offsite_is_repository,
};

static const struct schema_field offsite_fields[] = {
    {.name = "repository",
     .type = SCHEMA_TEXT,
     .required = true,
     .format = &format_repository,
     .offset = offsetof(struct desired_offsite, repository),
     .help = "the restic repository: a folder on a mounted disk, sftp:USER@HOST:FOLDER or "
             "s3:https://HOST/BUCKET"},
    {.name = "secret",
     .type = SCHEMA_TEXT,
     .required = true,
     .format = &format_name,
     .offset = offsetof(struct desired_offsite, secret),
     .help = "a SealedSecret with the key password; for SFTP also ssh-key, and for S3 "
             "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"},
    {.name = "node",
     .type = SCHEMA_TEXT,
     .format = &format_name,
     .offset = offsetof(struct desired_offsite, node),
     .help = "the node that runs restic, which must hold the cluster key; default: each node that "
             "holds it"},
    {.name = "schedule",
     .type = SCHEMA_TEXT,
     .format = &format_not_empty,
     .same_as = OFFSITE_SCHEDULE,
     .offset = offsetof(struct desired_offsite, schedule),
     .help = "five cron fields; default: at 03:30"},
    {.name = "timeZone",
     .type = SCHEMA_TEXT,
     .format = &format_time_zone,
     .offset = offsetof(struct desired_offsite, time_zone),
     .help = "the time zone of the schedule; default: Etc/UTC"},
    {.name = "maxRate",
     .type = SCHEMA_TEXT,
     .format = &format_memory,
     .offset = offsetof(struct desired_offsite, max_rate),
     .help = "bytes per second that restic may upload; default: no limit"},
    {.name = NULL},
};

const struct schema_table kind_offsite_table = {
    .size = sizeof(struct desired_offsite),
    .fields = offsite_fields,
};

bool offsite_is_for(const struct desired_offsite *offsite, const char *name, bool holds_key)
{
    return offsite != NULL && holds_key &&
           (offsite->node == NULL || strcmp(offsite->node, name) == 0);
}

const struct desired_secret *offsite_find_secret(const struct desired *desired)
{
    const struct desired_secret *left = desired_secret(desired, OFFSITE_NAME);

    if (desired->offsite != NULL)
        return desired_secret(desired, desired->offsite->secret);
    return left != NULL && strcmp(left->file, OFFSITE_SECRET_FILE) == 0 ? left : NULL;
}

uint64_t offsite_hash(const struct desired_offsite *offsite)
{
    uint64_t hash = 0;

    for (const struct schema_field *field = offsite_fields; offsite != NULL && field->name != NULL;
         field++) {
        const char *text;

        memcpy((void *)&text, (const char *)offsite + field->offset,
               sizeof text); /* all are text */
        hash = hash64_mix(hash, hash64_string(text != NULL ? text : ""));
    }
    return hash;
}
