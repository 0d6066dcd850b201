/* The entries of spec.folders. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "agent/desired/hardware/storage.h"

static void an_entry_has_a_path_a_name_and_options(void **state)
{
    struct host_folder folder;

    (void)state;
    assert_true(host_folder_parse("/media/covey/usb/My Music/:/music:rw:offsite", &folder));
    assert_string_equal(folder.path, "/media/covey/usb/My Music");
    assert_string_equal(folder.inside, "/music");
    assert_string_equal(folder.disk, "usb");
    assert_true(folder.is_writable && folder.is_backed_up);
    assert_true(host_folder_parse("/mnt/nas:ro", &folder));
    assert_string_equal(folder.inside, "/mnt/nas");
    assert_false(folder.is_writable || folder.is_backed_up || folder.disk[0] != '\0');
}

static void the_system_and_other_apps_data_are_refused(void **state)
{
    static const char *const texts[] = {"",
                                        "/",
                                        "music",
                                        "/etc",
                                        "/var/lib",
                                        "/mnt/../etc",
                                        "/mnt//x",
                                        "/media",
                                        "/media/covey",
                                        "/media/covey/usb/covey-data/x",
                                        "/mnt/x:rwx",
                                        "/mnt/x:ro:rw",
                                        "/mnt/x:/",
                                        "/mnt/a\nb"};
    struct host_folder folder;

    (void)state;
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
        if (host_folder_parse(texts[i], &folder))
            fail_msg("\"%s\" is accepted", texts[i]);
}

static void a_container_gets_only_a_part_of_what_is_granted(void **state)
{
    struct host_folder granted, part;

    (void)state;
    assert_true(host_folder_parse("/media/covey/usb:/srv", &granted));
    assert_true(host_folder_find(&granted, 1, "/srv/films", &part));
    assert_string_equal(part.path, "/media/covey/usb/films");
    assert_false(host_folder_find(&granted, 1, "/srv2", &part));
    assert_false(host_folder_find(&granted, 1, "/srv/../other", &part));
    assert_false(host_folder_find(&granted, 1, "/srv/covey-data", &part));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_entry_has_a_path_a_name_and_options),
        cmocka_unit_test(the_system_and_other_apps_data_are_refused),
        cmocka_unit_test(a_container_gets_only_a_part_of_what_is_granted),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
