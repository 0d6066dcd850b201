#include "agent/deploy/builds/helper/os_recent_images.h"

#include <stdio.h>
#include <string.h>

#include "agent/deploy/builds/helper/os_results.h"
#include "agent/sys/os_file.h"

#define RECENT_FILE "recent-images" /* ",WORKLOAD=ID", for each workload with the newest first */
#define RECENT_FILE_MAX ((size_t)4 << 20)

/* The length of the entry at @entry, with its comma. */
static size_t measure_entry(const char *entry)
{
    return 1 + strcspn(entry + 1, ",");
}

static void put_entry(const char *entry, struct text *file, struct text *recent)
{
    size_t length = measure_entry(entry);
    const char *equals = memchr(entry, '=', length);

    text_append(file, entry, length);
    if (equals != NULL)
        text_put(recent, ",%.*s", (int)(entry + length - equals - 1), equals + 1);
}

static void put_workload(const char *present, const char *before, struct text *file,
                         struct text *recent)
{
    size_t length = measure_entry(present), name = strcspn(present, "=") + 1, count = 1;

    put_entry(present, file, recent);
    for (; *before != '\0' && count < RECENT_IMAGES_MAX; before += measure_entry(before)) {
        bool is_present = measure_entry(before) == length && memcmp(before, present, length) == 0;

        if (strncmp(before, present, name) == 0 && !is_present) {
            put_entry(before, file, recent);
            count++;
        }
    }
}

int recent_images_update(const char *state_dir, const char *running, struct text *recent,
                         struct err *err)
{
    struct text before = {0}, file = {0};
    char path[PATH_MAX];
    const char *known;
    int rc;

    if (!results_path(state_dir, RECENT_FILE, NULL, path))
        return err_set(err, ERR_LIMIT, "state_dir is too long");
    rc = os_file_read(AT_FDCWD, path, 0, RECENT_FILE_MAX, &before, err);
    if (rc != ERR_NONE && rc != ERR_NOTFOUND)
        return rc;
    known = rc == ERR_NONE ? before.data : "";
    text_put(&file, "%s", "");
    for (; *running != '\0'; running += measure_entry(running))
        put_workload(running, known, &file, recent);
    rc = file.failed || recent->failed ? err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM))
                                       : ERR_NONE;
    /* On a full card, the pruning that follows matters more than this record. */
    if (rc == ERR_NONE && strcmp(file.data, known) != 0)
        (void)os_file_replace(AT_FDCWD, path, file.data, file.size, 0644, OS_DURABLE, NULL);
    text_free(&before);
    text_free(&file);
    return rc;
}
