/* The memory of a voter's pauses (proto/lease/pauses.c). sim.pauses has the variations. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tests/unit/lease/lease_script.h"

/* The release is no reason for a silence that has begun well before it. */
static void a_pause_is_measured_although_the_lease_is_given_up_in_it(void **state)
{
    const int64_t pause = 3000;
    int64_t began;
    (void)state;

    hold(3, LEASE_STRICT);
    run_until(START + 400);
    reply(START + 420, two, requested(), MSG_GRANT); /* the lease grows to 1000 */
    began = answer_all(START + 420, START + 3000, 3);
    run_until(began + 600);
    assert_int_equal(view(began + 600).state, LEASE_HELD);
    step(began + 600, (struct leases_event){.type = LEASES_UNWANT, .lease = LEASE});
    close_acknowledged(began + 600);
    step(began + pause, (struct leases_event){.type = LEASES_HEARD, .from = two});
    step(began + pause,
         (struct leases_event){
             .type = LEASES_WANT, .lease = LEASE, .kind = LEASE_VIP, .mode = LEASE_STRICT});
    answer_all(began + pause, began + 2 * pause, 3);
    assert_true(leases_longest_pause(l, at(began + 2 * pause), two) >= pause);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(a_pause_is_measured_although_the_lease_is_given_up_in_it,
                                  teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
