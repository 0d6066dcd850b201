/* Tests how a first server without a datastore reads the answers of the other servers. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "agent/k3s/install/uv_k3s_join.h"

static wire_done *pending;

void wire_query(struct wire *wire, node_id node, const char *request, wire_done *done,
                void *context)
{
    (void)wire;
    (void)node;
    (void)request;
    (void)context;
    pending = done;
}

static void ignore_change(void *context)
{
    (void)context;
}

/* What pi1 concludes when pi2 answers with @text: JSON, or the reason of the error @code. */
static enum k3s_cluster conclude(int code, const char *text)
{
    static const char *const servers[] = {"pi1", "pi2", NULL};
    struct status_node other = {.name = "pi2", .state = STATUS_ALIVE};
    const struct status status = {.nodes = &other, .node_count = 1};
    struct k3s_join join = {.changed = ignore_change};

    pending = NULL;
    assert_int_equal(k3s_join_find_cluster(&join, servers, &status), K3S_CLUSTER_UNKNOWN);
    if (pending == NULL)
        fail_msg("pi2 was not asked");
    else if (code == ERR_NONE)
        pending(&join, code, (uint8_t *)strdup(text), strlen(text), NULL);
    else
        pending(&join, code, NULL, 0, text);
    return k3s_join_find_cluster(&join, servers, &status);
}

static void test_a_server_says_whether_it_has_the_cluster(void **state)
{
    (void)state;
    assert_int_equal(conclude(ERR_NONE, "{\"token\": \"K10a\"}"), K3S_CLUSTER_FOUND);
    assert_int_equal(conclude(ERR_NONE, "{\"token\": null}"), K3S_CLUSTER_NONE);
}

static void test_other_errors_create_no_cluster(void **state)
{
    (void)state;
    assert_int_equal(conclude(ERR_NOTFOUND, "no such node"), K3S_CLUSTER_UNKNOWN);
    assert_int_equal(conclude(ERR_TIMEOUT, NULL), K3S_CLUSTER_UNKNOWN);
    assert_int_equal(conclude(ERR_NONE, "{}"), K3S_CLUSTER_UNKNOWN);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_server_says_whether_it_has_the_cluster),
        cmocka_unit_test(test_other_errors_create_no_cluster),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
