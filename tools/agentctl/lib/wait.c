#include "tools/agentctl/lib/wait.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>
#include <time.h>

#include "agent/sys/os_clock.h"

static void pause_once(struct wait *wait)
{
    const struct timespec interval = {.tv_sec = wait->interval_ms / 1000,
                                      .tv_nsec = wait->interval_ms % 1000 * 1000000L};

    if (wait->signals != NULL)
        wait->is_interrupted = sigtimedwait(wait->signals, NULL, &interval) > 0;
    else if (wait->interval_ms > 0)
        os_clock_sleep(wait->interval_ms);
}

int wait_until(struct wait *wait, enum wait_state (*check)(struct wait *wait, struct err *err),
               struct err *err)
{
    mono_t heard = os_clock_now();
    struct err unused;

    if (err == NULL)
        err = &unused;
    if (wait->pauses_first)
        pause_once(wait);
    for (wait->checks = 0;; wait->checks++) {
        enum wait_state state;
        mono_t now;

        err->code = ERR_NONE;
        state = check(wait, err);
        now = os_clock_now();
        if (state == WAIT_DONE)
            return ERR_NONE;
        assert(state == WAIT_PENDING || err->code != ERR_NONE);
        if (state != WAIT_SILENT)
            heard = now;
        else if (mono_diff(now, heard) >= wait->silence_ms)
            state = WAIT_FAILED;
        if (state == WAIT_FAILED || mono_reached(now, wait->end))
            return err->code;
        pause_once(wait);
    }
}

mono_t wait_deadline(int64_t ms)
{
    return mono_add(os_clock_now(), ms);
}

long wait_timeout_s(const struct context *context, long default_s)
{
    return context->timeout_given ? context->timeout_s : default_s;
}

enum wait_state wait_pending(struct err *err, const char *format, ...)
{
    char text[ERR_TEXT_MAX];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    err_set(err, ERR_TIMEOUT, "%s", text);
    return WAIT_PENDING;
}
