#include "agent/daemon/hardware_watch.h"

#include <string.h>

#include "agent/runtime/task.h"
#include "agent/sys/os_clock.h"
#include "agent/sys/os_host.h"
#include "agent/sys/os_power.h"

#define CHECK_MS 60000

struct check_job {
    struct hardware_watch *watch;
    struct kernel_faults faults; /* known so far */
};

static void run_check(void *value, struct store *store)
{
    struct check_job *job = value;
    struct os_supply supply;
    char card[64] = "";

    (void)store;
    os_supply_read("/sys", &supply);
    job->faults.undervoltage = job->faults.undervoltage || supply.weak_once;
    (void)os_host_root_device("", card);
    if (supply.known || strncmp(card, "mmcblk", strlen("mmcblk")) == 0) /* a Pi, or its like */
        os_kernel_log_read(card, &job->faults);
}

static void on_checked(void *value)
{
    const struct check_job *job = value;
    struct hardware_watch *watch = job->watch;

    watch->faults = job->faults;
    watch->due = mono_add(os_clock_now(), CHECK_MS);
    if (watch->self->node == NULL || watch->self->stopping)
        return;
    if (watch->faults.undervoltage)
        queue_trouble(watch->queue, "power",
                      "it has had undervoltage since its boot, which can corrupt data");
    if (watch->faults.card_errors)
        queue_trouble(
            watch->queue, "card",
            "its SD card or system disk has had I/O errors since its boot, and may be failing. "
            "See dmesg, and copy its data off now");
}

void hardware_watch_check(struct hardware_watch *watch, struct worker *worker)
{
    struct check_job job = {watch, watch->faults};

    if (watch->self->node != NULL && mono_reached(os_clock_now(), watch->due) &&
        task_start(worker, run_check, on_checked, &job, sizeof job, NULL) == ERR_NONE)
        watch->due = MONO_NEVER;
}
