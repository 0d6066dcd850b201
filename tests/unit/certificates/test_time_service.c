/* How the time services of Debian show whether they have set the clock. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/timex.h>

#include <cmocka.h>

#include "agent/network/certificates/os_time_service.h"
#include "agent/sys/os_folder.h"

#define UNSYNCHRONIZED_US 16000000

/* Stands in for the kernel, whose clock a test must not touch. Without its option rtcsync, chrony
 * leaves STA_UNSYNC set. */
int adjtimex(struct timex *state)
{
    state->status = STA_UNSYNC;
    state->maxerror = (long)mock();
    return TIME_ERROR;
}

static void create(const char *run, const char *name)
{
    char path[256];

    snprintf(path, sizeof path, "%s/%s", run, name);
    assert_int_equal(mkdir(path, 0700), 0);
}

static enum renewal_time_service ask(const char *run, long error_us, bool *was_set)
{
    will_return(adjtimex, error_us);
    return os_time_service(run, was_set);
}

static void each_service_is_recognized(void **state)
{
    char run[] = "/tmp/covey-time-XXXXXX";
    bool was_set = false;

    (void)state;
    assert_non_null(mkdtemp(run));
    assert_int_equal(ask(run, UNSYNCHRONIZED_US, &was_set), RENEWAL_NO_TIME_SERVICE);

    create(run, "chrony");
    create(run, "chrony/chronyd.pid");
    assert_int_equal(ask(run, UNSYNCHRONIZED_US, &was_set), RENEWAL_TIME_NOT_SET);
    assert_int_equal(ask(run, 20000, &was_set), RENEWAL_TIME_SET);
    /* Renewals go on while the internet is down. */
    assert_int_equal(ask(run, UNSYNCHRONIZED_US, &was_set), RENEWAL_NO_TIME_SERVICE);

    create(run, "systemd");
    create(run, "systemd/timesync");
    assert_int_equal(os_time_service(run, &was_set), RENEWAL_TIME_NOT_SET);
    create(run, "systemd/timesync/synchronized");
    assert_int_equal(os_time_service(run, &was_set), RENEWAL_TIME_SET);
    assert_int_equal(os_folder_remove(run, NULL), ERR_NONE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(each_service_is_recognized)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
