/* How large a transfer's send buffer may be. Pure.
 *
 * TCP alone fills every queue on its way, and a lease's heartbeat then waits behind the copy. So
 * the buffer follows the queue that TCP measures: the round trip beyond the shortest one. Its size
 * cannot be computed from the rate, because it also holds the kernel's overhead, and all that has
 * arrived behind a lost segment. */
#ifndef COVEY_DATA_COPY_TRANSFER_WINDOW_H
#define COVEY_DATA_COPY_TRANSFER_WINDOW_H

#include <stdint.h>

/* Above a WiFi's jitter, which looks like a queue, and a quarter of a lease's heartbeat. */
#define WINDOW_QUEUE_MS 25
#define WINDOW_MIN (8 * 1024)
#define WINDOW_MAX (2 * 1024 * 1024)

struct window_sample {
    uint64_t acked;     /* bytes, in .elapsed_ms */
    int64_t elapsed_ms; /* > 0 */
    uint32_t rtt_us;    /* smoothed */
    uint32_t min_rtt_us;
};

static inline uint64_t window_clamp(uint64_t bytes, uint64_t low, uint64_t high)
{
    return bytes < low ? low : bytes > high ? high : bytes;
}

/* The size that follows @window, which at most doubles. */
static inline uint32_t window_next(uint32_t window, const struct window_sample *sample)
{
    uint64_t target_us = sample->min_rtt_us + WINDOW_QUEUE_MS * UINT64_C(1000);
    /* A slow disk keeps the queue empty too. A buffer that grew for that would let a later burst
     * through, so it grows only to two round trips' bytes, which the repair of a loss needs. */
    uint64_t needed = 2 * sample->acked * (target_us / 1000) / (uint64_t)sample->elapsed_ms;
    uint64_t most = window_clamp(needed, window, UINT64_C(2) * window);

    if (sample->acked == 0 || sample->rtt_us == 0)
        return window;
    return (uint32_t)window_clamp(window * target_us / sample->rtt_us, (uint64_t)WINDOW_MIN,
                                  most < (uint64_t)WINDOW_MAX ? most : (uint64_t)WINDOW_MAX);
}

#endif
