#include "agent/sys/os_clock.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/timex.h>
#include <time.h>

#include "agent/sys/os_file.h"

#define UNSYNCHRONIZED_US 16000000 /* the maximum error of a clock that nothing corrects */

static const char boot_id_path[] = "/proc/sys/kernel/random/boot_id";

static int64_t read_ms(clockid_t clock)
{
    struct timespec t;
    /* Fails only for an unknown clock: Linux has had CLOCK_BOOTTIME since 2.6.39. */
    int rc = clock_gettime(clock, &t);

    assert(rc == 0);
    (void)rc;
    return (int64_t)t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

mono_t os_clock_now(void)
{
    return (mono_t){read_ms(CLOCK_BOOTTIME)};
}

void os_clock_sleep(int ms)
{
    const struct timespec pause = {.tv_sec = ms / 1000, .tv_nsec = ms % 1000 * 1000000L};

    nanosleep(&pause, NULL);
}

int64_t os_clock_wall_ms(void)
{
    return read_ms(CLOCK_REALTIME);
}

/* The flag STA_UNSYNC would not do: chrony clears it only with its option rtcsync. */
bool os_clock_is_synchronized(void)
{
    struct timex state = {.modes = 0};

    return adjtimex(&state) >= 0 && state.maxerror < UNSYNCHRONIZED_US;
}

int os_clock_boot_id(char id[OS_BOOT_ID_TEXT], struct err *err)
{
    char text[OS_BOOT_ID_TEXT + 1];
    ssize_t n = os_file_read_into(AT_FDCWD, boot_id_path, 0, text, sizeof text);

    if (n < 0 && errno != EFBIG)
        return err_errno(err, ERR_IO, errno, "read %s", boot_id_path);
    if (n != OS_BOOT_ID_TEXT || text[OS_BOOT_ID_TEXT - 1] != '\n')
        return err_set(err, ERR_INVALID, "%s does not hold an id of %d characters", boot_id_path,
                       OS_BOOT_ID_TEXT - 1);
    memcpy(id, text, OS_BOOT_ID_TEXT - 1);
    id[OS_BOOT_ID_TEXT - 1] = '\0';
    return ERR_NONE;
}
