#include "agent/sys/os_kernel_log.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/sys/os_child.h"
#include "agent/sys/os_power.h"

#define JOURNAL_MS 8000
#define MESSAGE_MAX 1024 /* bytes: the kernel's limit */
#define MESSAGES 500
#define RECORD_MAX 8192   /* bytes of a record of /dev/kmsg, with its escapes */
#define RECORDS_MAX 65536 /* more than the buffer holds: a flood must not keep the reader */

void kernel_log_parse(const char *log, const char *card, struct kernel_faults *faults)
{
    char failed[96];

    /* blk_print_req_error in block/blk-mq.c: "I/O error, dev mmcblk0, sector 8192 op 0x1:(WRITE)".
     * A USB disk has "critical medium error" and others in place of the first words. */
    snprintf(failed, sizeof failed, " error, dev %.63s, sector", card);
    faults->undervoltage = faults->undervoltage || os_log_has_undervoltage(log);
    for (const char *at = log; (at = strstr(at, failed)) != NULL; at++) {
        const char *op = strstr(at, ":(");
        /* A device may refuse a discard or a WRITE_ZEROES without any harm. */
        if (op != NULL && (strncmp(op, ":(READ)", 7) == 0 || strncmp(op, ":(WRITE)", 8) == 0))
            faults->card_errors = true;
    }
}

void os_kernel_log_read(const char *card, struct kernel_faults *faults)
{
    char lines[24];
    const char *const argv[] = {"journalctl", "--dmesg", "--priority=err", "--output=cat",
                                "--quiet",    lines,     "--no-pager",     NULL};
    const struct child_spec spec = {
        .argv = argv, .output_max = (size_t)MESSAGES * MESSAGE_MAX, .timeout_ms = JOURNAL_MS};
    struct child_result result;

    snprintf(lines, sizeof lines, "--lines=%d", MESSAGES);
    if (child_run(&spec, &result, NULL) != ERR_NONE)
        return;
    kernel_log_parse(result.output, card, faults);
    child_result_free(&result);
}

/* mm/oom_kill.c writes "oom-kill:constraint=…,task_memcg=/covey/shop.0,task=convert,pid=812,uid=0".
 * /dev/kmsg escapes all bytes that are not printable ASCII. */
static bool read_kill(const char *record, const char *group, char *text, size_t size)
{
    const char *at = strstr(record, ",task_memcg=");
    char name[32], pid[12];

    at = at != NULL ? strstr(at, group) : NULL;
    if (at == NULL || sscanf(at + strlen(group), ",task=%31[^,],pid=%11[0-9]", name, pid) != 2)
        return false;
    snprintf(text, size, "%s (pid %s)", name, pid);
    return true;
}

bool os_kernel_log_last_killed(const char *group, char *text, size_t size)
{
    int fd = open("/dev/kmsg", O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    char record[RECORD_MAX + 1];
    bool found = false;

    if (fd < 0)
        return false;
    for (int i = 0; i < RECORDS_MAX; i++) {
        ssize_t n = read(fd, record, RECORD_MAX);

        if (n < 0 && errno == EPIPE) /* that record was overwritten meanwhile */
            continue;
        if (n <= 0)
            break;
        record[n] = '\0';
        found = read_kill(record, group, text, size) || found;
    }
    close(fd);
    return found;
}
