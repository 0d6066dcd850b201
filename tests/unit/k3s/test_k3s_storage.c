/* The names of volumes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "agent/k3s/storage/os_storage.h"

static void long_claims_get_different_names_that_fit(void **state)
{
    char claim[254] = "", first[INSTANCE_MAX], second[INSTANCE_MAX];

    (void)state;
    storage_volume_name("shop", "data-postgres-0", first);
    assert_string_equal(first, "shop_data-postgres-0");
    memset(claim, 'a', sizeof claim - 1);
    storage_volume_name("monitoring", claim, first);
    claim[sizeof claim - 2] = 'b';
    storage_volume_name("monitoring", claim, second);
    assert_string_not_equal(first, second);
    assert_true(strlen("export_") + strlen(first) < INSTANCE_MAX);
    assert_true(k3s_is_data_name(first) && k3s_is_data_name("k3s"));
    assert_false(k3s_is_data_name("k3s.0"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(long_claims_get_different_names_that_fit),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
