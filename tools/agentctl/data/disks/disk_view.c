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

    snprintf(subject, sizeof subject, "%s%s", prefix, name);
    return answer_find_trouble(status, subject);
}

bool disk_view_has(const json_t *disk, const char *workload)
{
    return listing_has_name(answer_read_disk(disk).workloads, workload);
}

static const char *format_size(const struct answer_disk *disk, uint64_t bytes, char text[SIZE_TEXT])
{
    return disk->is_readable ? size_format(bytes, text) : "-";
}

static const char *or_dash(const char *text)
{
    return text[0] != '\0' ? text : "-";
}

void disk_view_print_table(const struct context *context, const json_t *status)
{
    static const char *const columns[] = {"DISK", "NODE", "STATE",       "TYPE",
                                          "SIZE", "FREE", "HAS DATA OF", NULL};
    struct answer_disk disk = {0};
    struct table *table;

    if (!answer_next_disk(status, &disk))
        return;
    table = table_new(context, columns);
    do {
        char workloads[LIST_MAX] = "", size[SIZE_TEXT];
        const json_t *workload;
        size_t i;

        json_array_foreach(disk.workloads, i, workload)
            text_join(workloads, sizeof workloads, ", ", "%s", json_string_value(workload));
        table_cell(table, TABLE_PLAIN, "%s", disk.name);
        table_cell(table, TABLE_PLAIN, "%s", or_dash(disk.node));
        table_cell(table, disk.is_ready ? TABLE_GOOD : TABLE_BAD, "%s", disk.state);
        table_cell(table, TABLE_PLAIN, "%s", or_dash(disk.type));
        table_cell(table, TABLE_PLAIN, "%s", format_size(&disk, disk.size, size));
        table_cell(table, TABLE_PLAIN, "%s", format_size(&disk, disk.free, size));
        table_cell(table, TABLE_PLAIN, "%s", or_dash(workloads));
    } while (answer_next_disk(status, &disk));
    table_print(table);
}

void disk_view_print_added(const struct answer_disk *disk)
{
    char size[SIZE_TEXT];

    printf("The disk %s is mounted at %s on %s, with %s free.\n", disk->name, disk->path,
           disk->node, format_size(disk, disk->free, size));
    if (disk->can_hold_data)
        printf("To put an app's data on it: settings APP set disk=%s\n", disk->name);
    printf("To give an app a folder of it: settings APP set folders=%s/FOLDER\n", disk->path);
}

/* Returns whether there is another disk than @own. */
static bool print_other_disks(const json_t *status, const char *own, const char *workload)
{
    bool has_other = false;

    for (struct answer_disk disk = {0}; answer_next_disk(status, &disk);) {
        if (!listing_has_name(disk.workloads, workload) || strcmp(disk.name, own) == 0)
            continue;
        has_other = true;
        printf("The disk %s of %s takes its copies", disk.name, disk.node);
        if (!disk.is_ready)
            printf(", but is %s now", disk.state);
        printf(".\n");
    }
    return has_other;
}

void disk_view_print_data(const json_t *status, const char *workload)
{
    char instance[INSTANCE_MAX];
    struct answer_folder folder;

    snprintf(instance, sizeof instance, "%s.0", workload);
    folder = answer_find_folder(status, instance);
    if (folder.disk[0] == '\0')
        return;
    printf("\nThe data of %s is on the disk %s.\n", workload, folder.disk);
    if (!print_other_disks(status, folder.disk, workload))
        print_paragraph("No other Pi has a disk for it, so it cannot fail over, and its restore "
                        "points are on that same disk.");
    if (folder.offsite == ANSWER_OFFSITE_NONE)
        printf("It has no off-site backup. To set one up: add offsite DESTINATION\n");
    else if (folder.offsite == ANSWER_OFFSITE_FAILING)
        printf("The off-site backup has a problem, and may lack it. See: offsite list\n");
    else
        printf("The off-site backups include it. To see the last one: offsite list\n");
}

static const char *describe_offsite(enum answer_offsite offsite)
{
    if (offsite == ANSWER_OFFSITE_INCLUDED)
        return "in the off-site backup";
    if (offsite == ANSWER_OFFSITE_ELSEWHERE)
        return "not in the off-site backup, because the Pi that makes it lacks the disk";
    if (offsite == ANSWER_OFFSITE_FAILING)
        return "marked for the off-site backup, which has a problem: see offsite list";
    return "not in the off-site backup";
}

void disk_view_print_app(const json_t *status, const json_t *workloads)
{
    for (size_t i = 0; i < json_array_size(workloads); i++) {
        const struct answer_workload workload = answer_read_workload(json_array_get(workloads, i));

        disk_view_print_data(status, workload.name);
        for (struct answer_host_folder folder = {0}; answer_next_host_folder(&workload, &folder);) {
            if (folder.next == 1)
                printf("\n%s has these folders, which Covey does not copy to another Pi:\n",
                       workload.name);
            printf("  %s: %s, %s\n", folder.path, folder.is_writable ? "writable" : "read-only",
                   describe_offsite(folder.offsite));
        }
    }
}
