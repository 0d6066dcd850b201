/* The faster ways of listing data folders give the sizes that reading all files gives. */
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "agent/data/listing.h"
#include "agent/data/os_inventory.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"

#define MANY_FILES 600
#define ASIDE "data/aside/shop.0/1700000000"

struct world {
    char dir[32];
    json_t *asides;
};

static void fill(const struct world *w, const char *folder, int count)
{
    char path[PATH_MAX];

    for (int i = 0; i < count; i++) {
        snprintf(path, sizeof path, "%s/%s/%d", w->dir, folder, i);
        assert_int_equal(os_folder_make_parents(path, 0700, false, NULL), ERR_NONE);
        assert_int_equal(os_file_replace(AT_FDCWD, path, "x", 1, 0600, OS_VOLATILE, NULL), 0);
    }
}

static int set_up(void **state)
{
    struct world *w = malloc(sizeof *w);

    assert_non_null(w);
    *w = (struct world){.dir = "/tmp/covey-sizes-XXXXXX"};
    assert_non_null(mkdtemp(w->dir));
    *state = w;
    return 0;
}

static int tear_down(void **state)
{
    struct world *w = *state;
    int rc = os_folder_remove(w->dir, NULL);

    json_decref(w->asides);
    free(w);
    return rc;
}

static struct listing_size find_size(struct world *w, const json_t *unmeasured, const char *path)
{
    const struct inventory_order order = {"", unmeasured, &w->asides};
    json_t *entries = os_inventory_list(w->dir, &order, NULL);
    struct listing_size size = {0};

    for (size_t i = 0; i < json_array_size(entries); i++) {
        const struct listing_entry entry = listing_read_entry(json_array_get(entries, i));

        if (strcmp(entry.path, path) == 0)
            size = entry.size;
    }
    json_decref(entries);
    assert_true(size.known);
    return size;
}

static void assert_whole(const struct world *w, struct listing_size size, const char *folder)
{
    char path[PATH_MAX];

    snprintf(path, sizeof path, "%s/%s", w->dir, folder);
    assert_false(size.partial);
    assert_int_equal(size.bytes, os_folder_bytes(path, SIZE_MAX));
}

static void only_a_large_named_folder_is_partial(void **state)
{
    struct world *w = *state;
    json_t *running = json_pack("{s:b, s:b}", "shop.0", true, "blog.0", true);

    fill(w, "instances/shop.0", MANY_FILES);
    fill(w, "instances/wiki.0", MANY_FILES);
    fill(w, "instances/blog.0", 3);
    assert_true(find_size(w, running, "instances/shop.0").partial);
    assert_whole(w, find_size(w, running, "instances/wiki.0"), "instances/wiki.0");
    assert_whole(w, find_size(w, running, "instances/blog.0"), "instances/blog.0");
    assert_whole(w, find_size(w, NULL, "instances/shop.0"), "instances/shop.0");
    json_decref(running);
}

static void a_folder_that_was_set_aside_is_measured_once(void **state)
{
    struct world *w = *state;
    struct listing_size first;

    fill(w, ASIDE "/uploads", 3);
    first = find_size(w, NULL, ASIDE);
    assert_whole(w, first, ASIDE);
    assert_whole(w, find_size(w, NULL, ASIDE), ASIDE);
    fill(w, ASIDE "/uploads", 6); /* Covey never does this, so it shows that nothing is read */
    assert_int_equal(find_size(w, NULL, ASIDE).bytes, first.bytes);
}

static void another_folder_of_the_same_name_is_measured(void **state)
{
    struct world *w = *state;
    char from[PATH_MAX], to[PATH_MAX];

    fill(w, ASIDE, 3);
    fill(w, "other", 6);
    (void)find_size(w, NULL, ASIDE);
    snprintf(from, sizeof from, "%s/other", w->dir);
    snprintf(to, sizeof to, "%s/" ASIDE, w->dir);
    assert_int_equal(os_folder_remove(to, NULL), ERR_NONE);
    assert_int_equal(rename(from, to), 0);
    assert_whole(w, find_size(w, NULL, ASIDE), ASIDE);
    assert_int_equal(json_object_size(w->asides), 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(only_a_large_named_folder_is_partial, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_folder_that_was_set_aside_is_measured_once, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(another_folder_of_the_same_name_is_measured, set_up,
                                        tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
