/* Where a node keeps a data root: the rules, for every state of a node with two disks. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "agent/data/roots/plan.h"

#define STATES (UINT32_C(1) << 23)

static bool take_bit(uint32_t *bits)
{
    bool is_set = (*bits & 1) != 0;

    *bits >>= 1;
    return is_set;
}

static void fill_place(uint32_t *bits, struct root_place *place)
{
    place->is_usable = take_bit(bits);
    place->is_unplugged = take_bit(bits) && !place->is_usable;
    place->is_named = take_bit(bits);
    place->has_own_root = take_bit(bits);
    place->own_has_folder = take_bit(bits) && place->has_own_root;
    place->other_root = take_bit(bits) ? "web.1" : NULL;
    place->other_has_folder = take_bit(bits) && place->other_root != NULL;
}

static struct root_view make_view(uint32_t bits, struct root_place places[2])
{
    struct root_view view = {.places = places, .place_count = 2};

    fill_place(&bits, &places[0]);
    fill_place(&bits, &places[1]);
    view.exists = take_bit(&bits);
    view.wants_disk = take_bit(&bits) && view.exists;
    view.is_pair = take_bit(&bits);
    view.has_claim = take_bit(&bits);
    view.has_folder = take_bit(&bits);
    view.has_current_copy = take_bit(&bits);
    view.is_linked = take_bit(&bits);
    view.is_declared = take_bit(&bits);
    view.linked = take_bit(&bits) && view.is_linked ? &places[0] : NULL;
    return view;
}

static bool is_safe(const struct root_view *view, struct root_plan plan)
{
    const struct root_place *own = view->linked;
    bool is_readable = !view->is_linked || (own != NULL && own->is_usable && own->has_own_root);
    bool has_usable_target = plan.target != NULL && plan.target->is_usable;
    bool may_take_other =
        has_usable_target && plan.target->other_root != NULL && !view->has_folder && !view->is_pair;

    switch (plan.change) {
    case ROOT_STAYS:
        return true;
    case ROOT_IS_COPIED: /* never from what only seems empty, and never onto a card that it left */
        return is_readable && plan.target != own &&
               (view->wants_disk ? has_usable_target : plan.target == NULL);
    case ROOT_IS_ADOPTED:
        return may_take_other && !view->is_linked && !view->has_current_copy;
    case ROOT_IS_SWAPPED:
        return may_take_other && own != NULL &&
               (own->is_usable ? !own->own_has_folder : !view->has_claim);
    case ROOT_IS_DROPPED:
        return view->is_linked &&
               (!view->is_declared || (own != NULL && own->is_usable && !own->has_own_root));
    }
    return false;
}

static void no_plan_risks_data(void **state)
{
    size_t counts[ROOT_IS_DROPPED + 1] = {0};
    struct root_place places[2];

    (void)state;
    for (uint32_t bits = 0; bits < STATES; bits++) {
        const struct root_view view = make_view(bits, places);
        const struct root_plan plan = root_plan_make(&view);

        if (!is_safe(&view, plan))
            fail_msg("the state %#x leads to the change %d", bits, (int)plan.change);
        counts[plan.change]++;
    }
    for (size_t i = 0; i < sizeof counts / sizeof counts[0]; i++)
        assert_int_not_equal(counts[i], 0);
}

static void the_named_disk_is_awaited_and_then_preferred(void **state)
{
    struct root_place places[2] = {{.is_usable = true}, {.is_named = true}};
    const struct root_view view = {
        .exists = true, .wants_disk = true, .has_folder = true, .places = places, .place_count = 2};

    (void)state;
    assert_int_equal(root_plan_make(&view).change, ROOT_STAYS);
    places[1].is_usable = true;
    assert_ptr_equal(root_plan_make(&view).target, &places[1]);
    places[1].is_named = false;
    assert_ptr_equal(root_plan_make(&view).target, &places[0]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_plan_risks_data),
        cmocka_unit_test(the_named_disk_is_awaited_and_then_preferred),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
