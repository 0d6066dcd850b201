/* Merges of the lines of one file, with the diffs of the real Git. */
#include "tests/unit/git/git_history.h"

#include "agent/deploy/git/os_git_run.h"
#include "agent/deploy/git/three_way/os_git_file.h"
#include "proto/base/rng.h"

#define VARIABLES 5
#define ROUNDS 150

static struct err err;

static void store(const char *text, char id[COMMIT_TEXT])
{
    const struct git_call call = {
        .args = {"hash-object", "-w", "--stdin"}, .input = text, .input_size = strlen(text)};

    OK(git_do_for_id(&repo, &call, id, ERR_IO, &err, "write a file"));
}

/* Returns the merged text, which the caller frees, or NULL for a conflict. */
static char *merge(const char *path, const char *base, const char *one, const char *other)
{
    char ids[3][COMMIT_TEXT] = {""};
    const char *const sides[] = {ids[1], ids[2]};
    struct text merged = {0};
    int rc;

    if (base != NULL)
        store(base, ids[0]);
    store(one, ids[1]);
    store(other, ids[2]);
    rc = git_merge_file(&repo, path, ids[0], sides, &merged, &err);
    if (rc == ERR_NONE)
        return text_take(&merged);
    assert_int_equal(rc, ERR_CONFLICT);
    text_free(&merged);
    return NULL;
}

static void examples(void **state)
{
    static const struct {
        const char *path, *base, *one, *other, *merged;
    } cases[] = {
        {"a.py", "1\n2\n3\n", "one\n2\n3\n", "1\n2\nthree", "one\n2\nthree"},
        {"a.py", "1\n2\n3\n4\n", "2\n3\n4\n", "2\n3\n4\n5\n", "2\n3\n4\n5\n"},
        {"a.py", "1\n2\n", "one\n2\n", "1\ntwo\n", NULL},
        {"a.py", "1\n", "1\n2\n", "1\n3\n", NULL},
        {"a.py", NULL, "1\n", "2\n", NULL},
        {"a.yaml", "a: 1 # why\nb: 1\n", "a: 2 # why\nb: 1\n", "a: 1 # why\nb: 2\n",
         "a: 2 # why\nb: 2\n"},
        {"a.yaml", "a: 1\r\nb: 1\r\n", "b: 1\r\n", "a: 1\r\nb: 2\r\n", "b: 2\r\n"},
        {"a.yaml", "a: 1\n", "a: 2\n", "a: 3\n", NULL},
        {"a.yaml", "a: 1\nb: 1\n", "b: 1\n", "a: 2\nb: 1\n", NULL},
        {"a.yaml", "s:\n", "s:\n  env:\n    - {name: A}\n", "s:\n  env:\n    - {name: B}\n",
         "s:\n  env:\n    - {name: A}\n    - {name: B}\n"},
        {"a.yaml", NULL, "kind: K\na: 1\n", "kind: K\nb: 1\n", "kind: K\na: 1\nb: 1\n"},
        /* In the order of the sides, y would be a key of b. */
        {"a.yaml", "a:\n  x: 1\n", "a:\n  x: 1\nb:\n  z: 1\n", "a:\n  x: 1\n  y: 1\n",
         "a:\n  x: 1\n  y: 1\nb:\n  z: 1\n"},
        /* Git would merge these two. */
        {"a.yaml", "env:\n- {name: A}\n", "env:\n- {name: B, value: 1}\n- {name: A}\n",
         "env:\n- {name: A}\n- {name: B, value: 2}\n", NULL},
        {"a.yaml", "a: 1\n", "b: 1\na: 1\n", "a: 1\nb: 2\n", NULL},
        {"a.yaml", "l:\n- 1\n- 2\n---\nb: 1\n", "l:\n- 3\n- 2\n---\nb: 1\n",
         "l:\n- 1\n- 4\n---\nb: 2\n", "l:\n- 3\n- 4\n---\nb: 2\n"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        char *merged = merge(cases[i].path, cases[i].base, cases[i].one, cases[i].other);

        if (!text_equals(merged, cases[i].merged))
            fail_msg("case %zu gives %s", i, merged != NULL ? merged : "a conflict");
        free(merged);
    }
}

/* The value 0 stands for a variable that is not set. */
static char *write_variables(const unsigned values[VARIABLES])
{
    struct text text = {0};

    text_put(&text, "env:\n  - {name: FIRST}\n");
    for (unsigned i = 0; i < VARIABLES; i++)
        if (values[i] != 0)
            text_put(&text, "  - {name: V%u, value: %u}\n", i, values[i]);
    return text_take(&text);
}

static void check_variables(const char *merged, const unsigned values[VARIABLES])
{
    for (unsigned i = 0; i < VARIABLES; i++) {
        char name[16], line[32];

        snprintf(name, sizeof name, "V%u,", i);
        snprintf(line, sizeof line, "V%u, value: %u}", i, values[i]);
        assert_int_equal(strstr(merged, values[i] != 0 ? line : name) != NULL, values[i] != 0);
    }
}

static void no_change_of_a_variable_is_lost(void **state)
{
    struct rng rng;
    unsigned merges = 0;

    (void)state;
    rng_seed(&rng, 1);
    for (unsigned round = 0; round < ROUNDS; round++) {
        unsigned base[VARIABLES], one[VARIABLES], other[VARIABLES], expected[VARIABLES];
        bool disagree = false;
        char *texts[3], *merged;

        for (unsigned i = 0; i < VARIABLES; i++) {
            base[i] = (unsigned)rng_below(&rng, 3);
            one[i] = rng_below(&rng, 3) == 0 ? (unsigned)rng_below(&rng, 4) : base[i];
            other[i] = rng_below(&rng, 3) == 0 ? (unsigned)rng_below(&rng, 4) : base[i];
            expected[i] = one[i] != base[i] ? one[i] : other[i];
            disagree = disagree || (other[i] != base[i] && other[i] != expected[i]);
        }
        texts[0] = write_variables(base);
        texts[1] = write_variables(one);
        texts[2] = write_variables(other);
        merged = merge("a.yaml", texts[0], texts[1], texts[2]);
        assert_true(merged == NULL || !disagree);
        if (merged != NULL)
            check_variables(merged, expected);
        merges += merged != NULL;
        free(merged);
        for (unsigned i = 0; i < 3; i++)
            free(texts[i]);
    }
    assert_in_range(merges, ROUNDS / 2, ROUNDS - 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(examples, set_up_base, tear_down),
        cmocka_unit_test_setup_teardown(no_change_of_a_variable_is_lost, set_up_base, tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
