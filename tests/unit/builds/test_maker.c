/* Pis that begin in any order, and whose questions arrive in any order, make an image once. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "agent/deploy/builds/peers/maker.h"
#include "proto/base/id.h"

#define PIS_MAX 5
#define SEEDS 5000
#define STEPS_MAX 100000
#define PATIENT_STEPS 50

struct pi {
    enum maker_state state;
    bool has_steps, needs_another_round;
    size_t asked;
};

/* As uv_peer_images.c does, for one question. Returns whether @own goes on to make the image. */
static bool ask(struct pi *pis, size_t count, size_t own, bool is_patient)
{
    struct pi *asker = &pis[own], *other = &pis[asker->asked % count];
    enum maker_answer answer;

    if (asker->asked == count) {
        asker->state = asker->needs_another_round ? MAKER_ASKING : MAKER_WORKING;
        asker->asked = 0;
        asker->needs_another_round = false;
        return asker->state == MAKER_WORKING;
    }
    if (other == asker) {
        asker->asked++;
        return false;
    }
    answer = maker_answer(&(struct maker_question){other->state, other->has_steps, other < asker,
                                                   asker->has_steps, is_patient});
    other->needs_another_round |= answer == MAKER_LACKS && other->state == MAKER_ASKING;
    asker->needs_another_round |= answer == MAKER_WAIT;
    asker->asked += answer == MAKER_LACKS;
    if (answer == MAKER_SENDS)
        asker->state = MAKER_HAS_IMAGE;
    return false;
}

static void test_one_pi_makes_it_and_all_get_it(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct pi pis[PIS_MAX] = {0};
        size_t count = 2 + (size_t)(seed % (PIS_MAX - 1)), makers = 0, finished = 0;

        for (size_t i = 0; i < count; i++)
            pis[i].has_steps = hash64_mix(seed, i) % 3 == 0;
        for (uint64_t step = 0; step < STEPS_MAX && finished < count; step++) {
            size_t own = (size_t)(hash64_mix(~seed, step) % count);

            if (pis[own].state == MAKER_HAS_IMAGE)
                continue;
            if (pis[own].state == MAKER_ASKING)
                makers += ask(pis, count, own, step < PATIENT_STEPS);
            else
                pis[own].state = pis[own].state == MAKER_IDLE ? MAKER_ASKING : MAKER_HAS_IMAGE;
            finished += pis[own].state == MAKER_HAS_IMAGE;
        }
        if (makers != 1 || finished != count)
            fail_msg("seed %u: %zu have made it, and %zu of %zu have it", (unsigned)seed, makers,
                     finished, count);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_one_pi_makes_it_and_all_get_it)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
