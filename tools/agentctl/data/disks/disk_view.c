#include "tools/agentctl/data/disks/disk_view.h"

#include <stdio.h>
#include <string.h>

#include "agent/data/listing.h"
#include "proto/base/encoding.h"
#include "proto/base/id.h"
#include "proto/base/text.h"

#define LIST_MAX 1024

const char *disk_view_find_trouble(const json_t *status, const char *prefix, const char *name)
{
    char subject[INSTANCE_MAX];
    const json_t *trouble;

    snprintf(subject, sizeof subject, "%s%s", prefix, name);
    trouble = member_find(json_object_get(status, "troubles"), "subject", subject);
    return trouble != NULL ? member_string(trouble, "what") : NULL;
}

bool disk_view_has(const json_t *disk, const char *workload)
{
    return listing_has_name(json_object_get(disk, "workloads"), workload);
}

static const char *format_mib(const json_t *disk, const char *key, char text[SIZE_TEXT])
{
    bool is_known = member_is(disk, "state", "ready") || member_is(disk, "state", "read-only");

    return is_known ? size_format((uint64_t)member_integer(disk, key) << 20, text) : "-";
}

static const char *or_dash(const char *text)
{
    return text[0] != '\0' ? text : "-";
}

void disk_view_print_table(const struct context *context, const json_t *disks)
{
    static const char *const columns[] = {"DISK", "NODE", "STATE",       "TYPE",
                                          "SIZE", "FREE", "HAS DATA OF", NULL};
    struct table *table = json_array_size(disks) > 0 ? table_new(context, columns) : NULL;
    const json_t *disk, *workload;
    char size[SIZE_TEXT];
    size_t i, k;

    json_array_foreach(disks, i, disk)
    {
        char workloads[LIST_MAX] = "";

        json_array_foreach(json_object_get(disk, "workloads"), k, workload)
            text_join(workloads, sizeof workloads, ", ", "%s", json_string_value(workload));
        table_cell(table, TABLE_PLAIN, "%s", member_string(disk, "name"));
        table_cell(table, TABLE_PLAIN, "%s", or_dash(member_string(disk, "node")));
        table_cell(table, member_is(disk, "state", "ready") ? TABLE_GOOD : TABLE_BAD, "%s",
                   member_string(disk, "state"));
        table_cell(table, TABLE_PLAIN, "%s", or_dash(member_string(disk, "type")));
        table_cell(table, TABLE_PLAIN, "%s", format_mib(disk, "sizeMiB", size));
        table_cell(table, TABLE_PLAIN, "%s", format_mib(disk, "freeMiB", size));
        table_cell(table, TABLE_PLAIN, "%s", or_dash(workloads));
    }
    if (table != NULL)
        table_print(table);
}

void disk_view_print_added(const json_t *disk)
{
    const char *name = member_string(disk, "name"), *path = member_string(disk, "path");
    char size[SIZE_TEXT];

    printf("The disk %s is mounted at %s on %s, with %s free.\n", name, path,
           member_string(disk, "node"), format_mib(disk, "freeMiB", size));
    if (member_true(disk, "canHoldData"))
        printf("To put an app's data on it: settings APP set disk=%s\n", name);
    printf("To give an app a folder of it: settings APP set folders=%s/FOLDER\n", path);
}

/* Returns whether there is another disk. */
static bool print_other_disks(const json_t *status, const json_t *folder, const char *workload)
{
    const json_t *disk;
    bool has_other = false;
    size_t i;

    json_array_foreach(json_object_get(status, "disks"), i, disk)
    {
        if (!disk_view_has(disk, workload) ||
            member_is(disk, "name", member_string(folder, "disk")))
            continue;
        has_other = true;
        printf("The disk %s of %s takes its copies", member_string(disk, "name"),
               member_string(disk, "node"));
        if (!member_is(disk, "state", "ready"))
            printf(", but is %s now", member_string(disk, "state"));
        printf(".\n");
    }
    return has_other;
}

void disk_view_print_data(const json_t *status, const char *workload)
{
    char instance[INSTANCE_MAX];
    const json_t *folder;

    snprintf(instance, sizeof instance, "%s.0", workload);
    folder = member_find(json_object_get(status, "data"), "instance", instance);
    if (member_string(folder, "disk")[0] == '\0')
        return;
    printf("\nThe data of %s is on the disk %s.\n", workload, member_string(folder, "disk"));
    if (!print_other_disks(status, folder, workload))
        print_paragraph("No other Pi has a disk for it, so it cannot fail over, and its restore "
                        "points are on that same disk.");
    if (member_is(folder, "offsite", "none"))
        printf("It has no off-site backup. To set one up: add offsite DESTINATION\n");
    else if (member_is(folder, "offsite", "failing"))
        printf("The off-site backup has a problem, and may lack it. See: offsite list\n");
    else
        printf("The off-site backups include it. To see the last one: offsite list\n");
}

static const char *describe_offsite(const json_t *folder)
{
    if (member_is(folder, "offsite", "included"))
        return "in the off-site backup";
    if (member_is(folder, "offsite", "elsewhere"))
        return "not in the off-site backup, because the Pi that makes it lacks the disk";
    if (member_is(folder, "offsite", "failing"))
        return "marked for the off-site backup, which has a problem: see offsite list";
    return "not in the off-site backup";
}

void disk_view_print_app(const json_t *status, const json_t *workloads)
{
    const json_t *workload, *folder;
    size_t i, k;

    json_array_foreach(workloads, i, workload)
    {
        disk_view_print_data(status, member_string(workload, "name"));
        json_array_foreach(json_object_get(workload, "folders"), k, folder)
        {
            if (k == 0)
                printf("\n%s has these folders, which Covey does not copy to another Pi:\n",
                       member_string(workload, "name"));
            printf("  %s: %s, %s\n", member_string(folder, "path"),
                   member_true(folder, "writable") ? "writable" : "read-only",
                   describe_offsite(folder));
        }
    }
}
