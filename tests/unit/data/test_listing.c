/* The list of data folders, and what agentctl data chooses from it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "agent/data/listing.h"
#include "proto/base/encoding.h"
#include "tools/agentctl/data/choose.h"
#include "tools/agentctl/data/source.h"

/* db.0 is claimed for the folder F on pi2, whose card has the id 2. */
#define DB                                                                                         \
    "{'name':'db.0','workload':'db','data':'keep','backup':'files','node':'pi2','folder':'F',"     \
    "'claim':{'nodeId':'2'},'reason':'it waits','nodes':['pi1','pi2']}"
#define AT(second) "2026-01-31T12:00:0" second "Z"
#define FOLDER(name, id) "{'name':'" name "','kind':'folder','folder':'" id "','bytes':7}"
#define COPY(folder, time, more)                                                                   \
    "{'name':'db.0','kind':'files','folder':'" folder "','id':'" time                              \
    "','time':'" AT(time) "'" more "}"
#define NODE(name, id, entries)                                                                    \
    "{'node':'" name "','answer':{'nodeId':'" id "','entries':[" entries "]}}"
#define IN_USE NODE("pi2", "2", FOLDER("db.0", "F"))

static json_t *parse(const char *text)
{
    char *copy = strdup(text);
    json_t *json;

    assert_non_null(copy);
    for (char *quote = copy; (quote = strchr(quote, '\'')) != NULL;)
        *quote = '"';
    json = json_loads(copy, 0, NULL);
    free(copy);
    assert_non_null(json);
    return json;
}

/* Makes the list, which stays in *@state, and returns its first item. */
static const struct listing_item *list(void **state, const char *expected, const char *answers)
{
    static struct listing made;
    json_t *known = parse(expected), *found = parse(answers);
    json_t *json = listing_make(known, found, false);

    listing_free(&made);
    assert_true(listing_read(json, &made));
    json_decref(json);
    json_decref(known);
    json_decref(found);
    *state = &made;
    return &made.items[0];
}

static int free_list(void **state)
{
    listing_free(*state);
    return 0;
}

static void assert_contains(const char *text, const char *part)
{
    if (strstr(text, part) == NULL)
        fail_msg("\"%s\" lacks \"%s\"", text, part);
}

/* What a restore takes for @item, or with NULL for a new name. */
static const struct listing_entry *take(const struct listing *list, const struct listing_item *item,
                                        const char *id, struct err *err)
{
    const struct listing_item fresh = listing_new_item("new.0");
    const struct source_query query = {list, item != NULL ? item : &fresh, id,
                                       .use = SOURCE_TO_RESTORE};
    struct restore_choice choice;

    return source_choose(&query, &choice, err) == ERR_NONE ? choice.source.origin : NULL;
}

static void test_folder_in_use(void **state)
{
    const struct listing_item *item =
        list(state, "[" DB "]", "[" NODE("pi2", "2", FOLDER("db.0", "F")) "]");

    assert_int_equal(item->state, LISTING_IN_USE);
    assert_int_equal(item->size.bytes, 7);
    assert_contains(item->note, "no backup yet. To make one now: agentctl data backup db.0");
    item = list(state, "[" DB "]",
                "[{'node':'pi1','problem':'off'}," NODE("pi2", "2", FOLDER("db.0", "F")) "]");
    assert_contains(item->note, "no responding node");
    item = list(state, "[" DB "]",
                "[" NODE("pi2", "2", FOLDER("db.0", "F") "," COPY("F", "1", "")) "]");
    assert_contains(item->note, "only on pi2");
}

static void test_new_card_of_the_same_name_is_another_node(void **state)
{
    const struct listing_item *item =
        list(state, "[" DB "]", "[" NODE("pi2", "3", FOLDER("db.0", "F")) "]");
    struct err err;

    assert_int_equal(item->state, LISTING_WAITING);
    assert_non_null(source_find_entry(item, "folder-on-pi2", &err));
    assert_string_equal(choose_node(item, NULL, "pi1", &err), "pi2");
    assert_null(choose_node(item, "pi3", NULL, &err));
}

static void test_orphans_are_listed_and_empty_folders_are_not(void **state)
{
    const struct listing_item *item = list(
        state, "[{'name':'api.0','workload':'api','node':'pi1'}]",
        "[{'node':'pi2','problem':'no answer'}," NODE(
            "pi1", "1", "{'name':'api.0','kind':'folder','empty':true}," FOLDER("old.0", "G")) "]");
    struct err err;

    assert_int_equal(((struct listing *)*state)->count, 1);
    assert_true(listing_lacks(*state, "pi2") && !listing_lacks(*state, "pi1"));
    assert_int_equal(item->state, LISTING_ORPHANED);
    assert_ptr_equal(choose_item(*state, "old", &err), item);
    assert_null(choose_item(*state, "ol", &err));
    assert_string_equal(take(*state, NULL, "old", &err)->folder, "G");
    assert_string_equal(take(*state, NULL, "G", &err)->name, "old.0");
}

static void test_a_former_replica_leaves_the_name_to_the_present_one(void **state)
{
    list(state, "[" DB "]", "[" NODE("pi1", "1", FOLDER("db.1", "G")) "]");
    assert_string_equal(choose_item(*state, "db", NULL)->name, "db.0");
    assert_string_equal(choose_item(*state, "db.1", NULL)->name, "db.1");
    assert_null(choose_sole_item(*state, "db", NULL));
}

static void test_the_earlier_folder_is_the_last_one(void **state)
{
    const struct listing_item *item = list(
        state, "[" DB "]",
        "[" IN_USE
        "," NODE("pi1", "1", COPY("D", "1", "") "," COPY("E", "2", "") "," COPY("F", "3", "")) "]");
    struct err err;

    assert_null(take(*state, item, NULL, &err));
    assert_contains(err.text, "restore db.0 2@pi1");
}

/* old.0 was renamed. Its claim names the folder F on pi2, and pi1 has an outdated one. */
#define OLD "[{'name':'old.0','node':'pi2','folder':'F','claim':{'nodeId':'2'}}]"

static void test_a_rename_passes_over_no_second_folder(void **state)
{
    const struct listing_item fresh = listing_new_item("new.0");
    struct err err;

    list(state, OLD, "[" NODE("pi2", "2", FOLDER("old.0", "F")) "]");
    assert_int_equal(item_check_sole_folder(*state, &fresh, take(*state, NULL, "old", &err), &err),
                     ERR_NONE);
    list(state, OLD,
         "[" NODE("pi1", "1", FOLDER("old.0", "F")) "," NODE("pi2", "2", FOLDER("old.0", "F")) "]");
    assert_int_equal(item_check_sole_folder(*state, &fresh, take(*state, NULL, "old", &err), &err),
                     ERR_CONFLICT);
    assert_contains(err.text, "old.0/folder-on-pi1");
    assert_contains(err.text, "old.0/folder-on-pi2");
    assert_contains(err.text, "data remove old.0 folder-on-pi1 --yes");
}

static void test_rename_takes_the_claimed_folder(void **state)
{
    struct err err;

    list(state, OLD,
         "[" NODE("pi1", "1", FOLDER("old.0", "F")) "," NODE("pi2", "2", FOLDER("old.0", "F")) "]");
    assert_string_equal(take(*state, NULL, "old", &err)->node, "pi2");
    assert_string_equal(take(*state, NULL, "F", &err)->node, "pi2");
    list(state, OLD, "[" NODE("pi1", "1", FOLDER("old.0", "F")) "]");
    assert_null(take(*state, NULL, "old", &err));
    assert_non_null(take(*state, NULL, "old/folder-on-pi1", &err));
}

static void test_restore_takes_the_newest_undamaged_copy(void **state)
{
    const struct listing_item *item = list(
        state, "[" DB "]",
        "[" NODE("pi1", "1", COPY("F", "1", "") "," COPY("F", "3", ",'damaged':true")) "," NODE(
            "pi3", "3", COPY("F", "1", "") "," COPY("F", "2", "") "," COPY("NEW", "4", "")) "]");
    struct err err;

    assert_string_equal(take(*state, item, NULL, &err)->id, "2");
    assert_null(take(*state, item, "1", &err));
    assert_contains(err.text, "several nodes");
    assert_string_equal(take(*state, item, "1@pi3", &err)->node, "pi3");
}

static void test_a_copy_that_failed_its_verification_is_no_default(void **state)
{
#define FAILED(id) ",'verification':{'time':'9','copy':'" id "','problem':'it is corrupt'}"
    const struct listing_item *item =
        list(state, "[" DB "]",
             "[" NODE("pi1", "1",
                      COPY("F", "1", "") "," COPY("F", "2", ",'damaged':true") "," COPY(
                          "F", "3", FAILED("3"))) "]");
    struct err err;

    assert_null(take(*state, item, NULL, &err));
    assert_contains(err.text, "agentctl restore db.0 1@pi1.");
    /* A later copy has not been tested yet. */
    item = list(state, "[" DB "]",
                "[" NODE("pi1", "1", COPY("F", "1", "") "," COPY("F", "2", FAILED("1"))) "]");
    assert_non_null(take(*state, item, NULL, &err));
    assert_string_equal(source_find_entry(item, "1", &err)->problem, "it is corrupt");
    /* There is no other to choose. */
    item = list(state, "[" DB "]", "[" NODE("pi1", "1", COPY("F", "1", FAILED("1"))) "]");
    assert_non_null(take(*state, item, NULL, &err));
}

static void test_all_commands_agree_about_unsound_copies(void **state)
{
    const struct listing_item *item =
        list(state, "[" DB "]",
             "[" NODE("pi1", "1",
                      COPY("F", "1", "") "," COPY("F", "2", ",'damaged':true") "," COPY(
                          "F", "3", FAILED("3"))) "]");
    struct restore_choice choice;
    char warning[ERR_TEXT_MAX];
    struct err err;

    for (enum source_use use = SOURCE_TO_RESTORE; use <= SOURCE_TO_EXPORT; use++) {
        struct source_query query = {*state, item, .use = use, .command = "take"};

        assert_int_equal(source_choose_own(&query, &choice, &err), ERR_CONFLICT);
        assert_contains(err.text, "For the one before it: take 1@pi1.");
        query.id = "3";
        assert_int_equal(source_choose_own(&query, &choice, &err), ERR_NONE);
        assert_true(source_format_warning(&choice, warning));
        assert_contains(warning, "it is corrupt");
    }
    assert_null(take(*state, item, "2", &err));
    assert_contains(err.text, "is damaged. For the one before it: agentctl restore db.0 1@pi1");
}

static void test_copies_of_a_later_folder_are_no_default(void **state)
{
#define TWO_FOLDERS                                                                                \
    NODE("pi1", "1", COPY("OLD", "1", "") "," COPY("OLD", "2", "") "," COPY("F", "3", ""))
    const struct listing_item *item = list(state, "[" DB "]", "[" IN_USE "," TWO_FOLDERS "]");
    struct err err;

    assert_null(take(*state, item, NULL, &err));
    assert_contains(err.text, "agentctl restore db.0 2@pi1.");
    /* Only the owner gives a workload another folder, so one that is lost gets that back. */
    item = list(state, "[" DB "]", "[" TWO_FOLDERS "]");
    assert_string_equal(take(*state, item, NULL, &err)->id, "3");
}

static void test_a_copy_is_no_default_beside_a_newer_folder(void **state)
{
#define DUMP(time)                                                                                 \
    "{'name':'db.0','kind':'dump','folder':'F','id':'" time "','time':'" AT(time) "'}"
#define ASIDE "{'name':'db.0','kind':'aside','folder':'F','id':'aside-2','time':'" AT("2") "'}"
    const struct listing_item *item =
        list(state, "[" DB "]", "[" NODE("pi1", "1", DUMP("1") "," ASIDE) "]");
    struct err err;

    assert_contains(item->note, "agentctl restore db.0 aside-2");
    assert_null(take(*state, item, NULL, &err));
    assert_contains(err.text, "To use it: agentctl restore db.0 aside-2.");
    assert_int_equal(take(*state, item, "1", &err)->kind, LISTING_DUMP);
    item = list(state, "[" DB "]", "[" NODE("pi1", "1", COPY("F", "1", "") "," ASIDE) "]");
    assert_null(take(*state, item, NULL, &err));
    assert_contains(err.text, "To use it: agentctl restore db.0 aside-2.");
    item = list(state, "[" DB "]", "[" NODE("pi1", "1", DUMP("3") "," ASIDE) "]");
    assert_int_equal(take(*state, item, NULL, &err)->kind, LISTING_DUMP);
    item = list(state, "[{'name':'db.0','workload':'db','folder':'F','claim':{},'standby':'pi1'}]",
                "[" NODE("pi1", "1", DUMP("3") "," FOLDER("db.0", "F")) "]");
    assert_null(take(*state, item, NULL, &err));
    assert_contains(err.text, "agentctl restore db --accept-loss");
}

/* Scripts read this text, and a newer node's members and kinds must reach them. */
static void test_json_keeps_its_order_and_unknown_members(void **state)
{
    const struct listing_item *item = list(
        state, "[" DB "]",
        "[" NODE("pi2", "2",
                 FOLDER("db.0", "F") "," COPY(
                     "F", "1",
                     ",'later':[1]") ",{'name':'x','kind':'Bucket','folder':'B','bytes':1}") "]");
    json_t *expected = parse(
        "{'name':'db.0','kind':'Workload','workload':'db','data':'keep','backup':'files','node':'"
        "pi2',"
        "'folder':'F','copies':[" COPY(
            "F", "1", ",'later':[1],'node':'pi2'") "],'others':[],"
                                                   "'claim':{'nodeId':'2'},'nodes':['pi1','pi2'],'"
                                                   "off':false,'bytes':7,'state':'in use',"
                                                   "'lastBackup':'" AT(
                                                       "1") "','note':'its copies are only "
                                                            "on pi2, the same Pi as the data'}");
    char *want = json_dumps(expected, 0), *have = json_dumps(item->json, 0);

    assert_string_equal(have, want);
    assert_string_equal(item[1].kind_name, "Bucket");
    assert_int_equal(item[1].state, LISTING_IN_USE);
    free(want);
    free(have);
    json_decref(expected);
}

static void test_sizes(void **state)
{
    char text[SIZE_TEXT];

    (void)state;
    assert_string_equal(size_format(1023, text), "1023 B");
    assert_string_equal(size_format(1536, text), "1.5 KiB");
    assert_string_equal(size_format(UINT64_C(120) << 30, text), "120 GiB");
    assert_string_equal(size_format(UINT64_MAX, text), "16 EiB");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(test_folder_in_use, free_list),
        cmocka_unit_test_teardown(test_a_former_replica_leaves_the_name_to_the_present_one,
                                  free_list),
        cmocka_unit_test_teardown(test_the_earlier_folder_is_the_last_one, free_list),
        cmocka_unit_test_teardown(test_new_card_of_the_same_name_is_another_node, free_list),
        cmocka_unit_test_teardown(test_orphans_are_listed_and_empty_folders_are_not, free_list),
        cmocka_unit_test_teardown(test_rename_takes_the_claimed_folder, free_list),
        cmocka_unit_test_teardown(test_a_rename_passes_over_no_second_folder, free_list),
        cmocka_unit_test_teardown(test_restore_takes_the_newest_undamaged_copy, free_list),
        cmocka_unit_test_teardown(test_a_copy_that_failed_its_verification_is_no_default,
                                  free_list),
        cmocka_unit_test_teardown(test_copies_of_a_later_folder_are_no_default, free_list),
        cmocka_unit_test_teardown(test_all_commands_agree_about_unsound_copies, free_list),
        cmocka_unit_test_teardown(test_a_copy_is_no_default_beside_a_newer_folder, free_list),
        cmocka_unit_test_teardown(test_json_keeps_its_order_and_unknown_members, free_list),
        cmocka_unit_test(test_sizes),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
