/* Measures the card with a file that has no name, so nothing remains however the process ends. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "agent/sys/os_clock.h"
#include "agent/sys/os_file.h"
#include "tools/agentctl/status/doctor/os_doctor_inside.h"

#define MIB ((size_t)1 << 20)
#define ROOM_MIB 500  /* that must be free, so that no app runs out of room */
#define PHASE_MS 3000 /* after which a slow card gets no further write */
#define SMALL_BYTES 4096
#define SMALL_COUNT 200
#define SMALL_SLOW_MS 20.0 /* each commit of a database waits for such a write */
#define LARGE_MIB 4
#define LARGE_COUNT 8
#define LARGE_SLOW_MIB_PER_S 5.0 /* half of what a card of class 10 promises */

/* Appends at most @count blocks, each on the card before the next. Returns the milliseconds for
 * one, or -1 with errno. */
static double time_writes(int fd, const void *block, size_t size, int count)
{
    const mono_t began = os_clock_now();
    int64_t elapsed = 0;
    int done = 0;

    for (; done < count && elapsed < PHASE_MS; done++) {
        if (!os_write_all(fd, block, size) || fdatasync(fd) != 0)
            return -1;
        elapsed = mono_diff(os_clock_now(), began);
    }
    return (double)(elapsed > 0 ? elapsed : 1) / done;
}

static void judge(double small_ms, double mib_per_s, struct doctor_finding *f)
{
    doctor_seen(f, "a synchronous write of 4 KiB takes %.1f ms; large writes reach %.1f MiB/s",
                small_ms, mib_per_s);
    if (small_ms > SMALL_SLOW_MS)
        doctor_wrong(
            f, DOCTOR_WARNING,
            "The card is too slow for databases: a small write should take at most %.0f ms",
            SMALL_SLOW_MS);
    else if (mib_per_s < LARGE_SLOW_MIB_PER_S)
        doctor_wrong(f, DOCTOR_WARNING,
                     "Pulls, builds and copies will be slow: the card should write %.0f MiB/s",
                     LARGE_SLOW_MIB_PER_S);
    else
        return;
    doctor_fix(f, "try again while no app or backup writes. If it stays slow, use a card of class "
                  "A2 or a USB SSD");
}

static void measure(int fd, const void *block, struct doctor_finding *f)
{
    double small_ms = time_writes(fd, block, SMALL_BYTES, SMALL_COUNT);
    double large_ms = small_ms >= 0 ? time_writes(fd, block, LARGE_MIB * MIB, LARGE_COUNT) : -1;

    if (large_ms >= 0) {
        judge(small_ms, LARGE_MIB * 1000.0 / large_ms, f);
        return;
    }
    doctor_seen(f, "a write failed: %s", strerror(errno));
    doctor_wrong(f, DOCTOR_BAD, "The card refuses writes, so it may be failing");
    doctor_fix(f, "see dmesg, and docs/guides/replace-card.md");
}

static void skip(struct doctor_finding *f, const char *why)
{
    doctor_seen(f, "%s", why);
    doctor_wrong(f, DOCTOR_SKIPPED, "The card's speed was not measured");
    doctor_fix(f, "correct what the check \"disk\" reports, and try again");
}

void doctor_card_speed(const struct doctor_where *where, struct doctor_finding *f)
{
    int fd = open(where->state_dir, O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600);
    struct statvfs disk;
    void *block = NULL;

    if (fd < 0) {
        skip(f, strerror(errno));
        return;
    }
    if (fstatvfs(fd, &disk) != 0 || (block = calloc(LARGE_MIB, MIB)) == NULL)
        skip(f, strerror(errno));
    else if ((uint64_t)disk.f_bavail * disk.f_frsize < ROOM_MIB * MIB)
        skip(f, "the card has too little room for the trial");
    else
        measure(fd, block, f);
    free(block);
    close(fd);
}
