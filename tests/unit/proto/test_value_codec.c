/* Values of records to bytes and back. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <sodium.h>
#include <string.h>

#include "proto/record/value_codec.h"
#include "proto/record/value_copy_before.h"
#include "proto/record/value_data.h"
#include "proto/record/value_revision.h"
#include "tests/unit/golden.h"

#define OTHER_COMMIT "fedcba9876543210fedcba9876543210fedcba98"
#define COMMIT "0123456789abcdef0123456789abcdef01234567"

/* Adds a value to the JSON array @forms, which test_released_bytes checks. */
static void note_form(json_t *forms, const char *name, const uint8_t *bytes, size_t len)
{
    char hex[2 * RECORD_VALUE_MAX + 1];

    json_array_append_new(forms,
                          json_sprintf("%s %s", name, sodium_bin2hex(hex, sizeof hex, bytes, len)));
}

/* Encodes @value, checks that every shorter form and one byte more are refused, and leaves in the
 * structure @back what decoding gives. Both start as zeros, so that they can be compared whole. */
static void round_trip(void *forms, const char *name, const struct value_codec *codec,
                       const void *value, void *back)
{
    const struct fields fields = codec->fields;
    uint8_t form[RECORD_VALUE_MAX + 1];
    size_t len;

    assert_int_equal(fields_encode(fields, codec->rule, value, form, RECORD_VALUE_MAX, &len),
                     ERR_NONE);
    note_form(forms, name, form, len);
    for (size_t cut = 0; cut < len; cut++) {
        size_t none;
        uint8_t small[RECORD_VALUE_MAX];

        assert_int_equal(fields_decode(fields, codec->rule, form, cut, back, codec->size),
                         ERR_INVALID);
        assert_int_equal(fields_encode(fields, codec->rule, value, small, cut, &none), ERR_LIMIT);
        assert_int_equal(none, 0);
    }
    form[len] = 0;
    assert_int_equal(fields_decode(fields, codec->rule, form, len + 1, back, codec->size),
                     ERR_INVALID);
    memset(back, 0, codec->size);
    assert_int_equal(fields_decode(fields, codec->rule, form, len, back, codec->size), ERR_NONE);
}

#define ROUND_TRIP(NAME, v, back) round_trip(*state, #NAME, &value_##NAME##_codec, &(v), &(back))

static void test_head(void **state)
{
    struct value_head v, back;
    uint8_t bytes[RECORD_VALUE_MAX];
    size_t len;

    (void)state;
    memset(&v, 0, sizeof v);
    strcpy(v.name, "pi1");
    v.role = VALUE_ROLE_AGENT;
    v.serial = 3;
    v.addr = (struct addr){.family = 4, .ip = {10, 77, 0, 2}, .port = 8801};
    strcpy(v.version, "0.1.0");
    memset(v.public_key, 0x11, sizeof v.public_key);
    memset(v.admission, 0x22, sizeof v.admission);
    ROUND_TRIP(head, v, back);
    assert_memory_equal(&back, &v, sizeof v);
    v.name[0] = 'P';
    assert_int_equal(value_head_encode(&v, bytes, sizeof bytes, &len), ERR_INVALID);
    v.name[0] = 'p';
    v.role = 3;
    assert_int_equal(value_head_encode(&v, bytes, sizeof bytes, &len), ERR_INVALID);
    v.role = VALUE_ROLE_WITNESS;
    v.addr.family = 5;
    assert_int_equal(value_head_encode(&v, bytes, sizeof bytes, &len), ERR_INVALID);
}

static void test_node(void **state)
{
    struct value_node v, back;
    uint8_t bytes[RECORD_VALUE_MAX];
    size_t len;

    (void)state;
    memset(&v, 0, sizeof v);
    v.facts.started = 1700000000;
    v.facts.cpus = 4;
    v.facts.memory_mib = 3794;
    v.facts.gateway = true;
    v.label_count = 2;
    strcpy(v.labels[0].key, "role");
    strcpy(v.labels[0].value, "edge");
    strcpy(v.labels[1].key, "disk");
    ROUND_TRIP(node, v, back);
    assert_memory_equal(&back, &v, sizeof v);
    v.labels[1].value[0] = '\n';
    assert_int_equal(value_node_encode(&v, bytes, sizeof bytes, &len), ERR_INVALID);
    v.label_count = VALUE_LABELS_MAX;
    for (size_t i = 0; i < VALUE_LABELS_MAX; i++) {
        memset(v.labels[i].key, 'k', VALUE_LABEL_MAX - 1);
        memset(v.labels[i].value, 'v', VALUE_LABEL_MAX - 1);
    }
    assert_int_equal(value_node_encode(&v, bytes, sizeof bytes, &len), ERR_LIMIT);
    assert_int_equal(len, 0);
}

static void test_instance(void **state)
{
    struct value_instance v, back;
    uint8_t bytes[RECORD_VALUE_MAX];
    size_t len;

    (void)state;
    memset(&v, 0, sizeof v);
    v.state = VALUE_READY;
    v.generation = UINT64_MAX;
    v.pid = 4711;
    v.restarts = 2;
    v.since = 1700000000;
    v.exit_code = -1;
    v.port_count = 2;
    strcpy(v.ports[0].name, "http");
    v.ports[0].port = 20001;
    strcpy(v.ports[1].name, "metrics");
    v.ports[1].port = 65535;
    strcpy(v.reason, "answers");
    ROUND_TRIP(instance, v, back);
    assert_memory_equal(&back, &v, sizeof v);
    v.state = 0;
    assert_int_equal(value_instance_encode(&v, bytes, sizeof bytes, &len), ERR_INVALID);
    v.state = VALUE_READY;
    v.port_count = VALUE_PORTS_MAX + 1;
    assert_int_equal(value_instance_encode(&v, bytes, sizeof bytes, &len), ERR_INVALID);
}

static void test_small_ones(void **state)
{
    struct value_vip vip, vip_back;
    struct value_voters voters, voters_back;
    struct value_adopted adopted = {.number = UINT32_MAX}, adopted_back;
    struct value_stage stage = {.number = UINT32_MAX, .joint = true}, stage_back;
    struct value_register kept = {.kept = true}, kept_back;
    struct value_proxy proxy = {.open = true}, proxy_back;
    struct value_load load = {7, 0, 254, VALUE_LOAD_NONE}, load_back;
    struct value_keys keys = {.epoch = UINT32_MAX, .holder = true}, keys_back;
    struct value_paths paths = {0}, paths_back;
    uint8_t bytes[RECORD_VALUE_MAX];
    size_t len;

    (void)state;
    ROUND_TRIP(load, load, load_back);
    assert_memory_equal(&load_back, &load, sizeof load);
    memset(&vip, 0, sizeof vip);
    vip.holding = true;
    vip.epoch = UINT64_C(1) << 40;
    vip.since = 1700000000;
    strcpy(vip.reason, "by majority");
    vip.before.v = 9;
    ROUND_TRIP(vip, vip, vip_back);
    assert_memory_equal(&vip_back, &vip, sizeof vip);
    vip.foreign = true;
    memset(vip.foreign_mac, 0x5a, sizeof vip.foreign_mac);
    ROUND_TRIP(vip, vip, vip_back);
    assert_memory_equal(&vip_back, &vip, sizeof vip);

    memset(&voters, 0, sizeof voters);
    voters.number = 7;
    voters.count = 2;
    voters.voters[0].v = 1;
    voters.voters[1].v = UINT64_MAX;
    ROUND_TRIP(voters, voters, voters_back);
    assert_memory_equal(&voters_back, &voters, sizeof voters);
    voters.voters[1].v = 0;
    assert_int_equal(value_voters_encode(&voters, bytes, sizeof bytes, &len), ERR_INVALID);

    paths.count = 2;
    paths.paths[0] = (struct value_path){.from = {5}, .hears = true, .rtt_ms = 300};
    paths.paths[1] = (struct value_path){.from = {6}, .rtt_ms = UINT16_MAX, .loss_pct = 100};
    ROUND_TRIP(paths, paths, paths_back);
    assert_int_equal(paths_back.paths[0].rtt_ms, 300);
    assert_true(paths_back.paths[0].hears);
    assert_int_equal(paths_back.paths[1].from.v, 6);
    assert_int_equal(paths_back.paths[1].loss_pct, 100);
    paths.paths[1].from.v = 5; /* not ascending */
    assert_int_equal(value_paths_encode(&paths, bytes, sizeof bytes, &len), ERR_INVALID);
    paths.count = VALUE_PATHS_MAX;
    for (uint64_t i = 0; i < VALUE_PATHS_MAX; i++)
        paths.paths[i] = (struct value_path){
            .from = {UINT64_MAX - VALUE_PATHS_MAX + i}, .rtt_ms = UINT16_MAX, .loss_pct = 100};
    ROUND_TRIP(paths, paths, paths_back); /* the longest fits a record */

    ROUND_TRIP(adopted, adopted, adopted_back);
    assert_int_equal(adopted_back.number, adopted.number);
    ROUND_TRIP(stage, stage, stage_back);
    assert_true(stage_back.number == stage.number && stage_back.joint);
    ROUND_TRIP(register, kept, kept_back);
    assert_true(kept_back.kept);
    ROUND_TRIP(proxy, proxy, proxy_back);
    assert_true(proxy_back.open);
    ROUND_TRIP(keys, keys, keys_back);
    assert_int_equal(keys_back.epoch, keys.epoch);
    assert_true(keys_back.holder);
}

static void test_clients(void **state)
{
    static const uint8_t odd[] = {0x91, 0xc4, 0x03, 1, 2, 3};
    struct value_clients clients, back;
    uint8_t bytes[RECORD_VALUE_MAX];
    size_t len;

    (void)state;
    memset(&clients, 0, sizeof clients);
    ROUND_TRIP(clients, clients, back);
    assert_int_equal(back.count, 0);
    clients.count = VALUE_CLIENTS_MAX; /* as many as may be fit a record */
    for (size_t i = 0; i < VALUE_CLIENTS_MAX; i++)
        memset(&clients.clients[i], (int)i, sizeof clients.clients[i]);
    ROUND_TRIP(clients, clients, back);
    assert_memory_equal(&back, &clients, sizeof clients);
    assert_int_equal(value_clients_decode(odd, sizeof odd, &back), ERR_INVALID);
    clients.count++;
    assert_int_equal(value_clients_encode(&clients, bytes, sizeof bytes, &len), ERR_INVALID);
}

static void test_pool(void **state)
{
    struct value_pool pool = {.ip = {10, 77, 0, 210}, .number = INT64_MAX, .stamp = INT64_MAX};
    struct value_pool back;
    uint8_t bytes[RECORD_VALUE_MAX];
    size_t len;
    (void)state;

    ROUND_TRIP(pool, pool, back);
    assert_memory_equal(back.ip, pool.ip, sizeof back.ip);
    assert_int_equal(back.number, pool.number);
    assert_int_equal(back.stamp, pool.stamp);
    pool.number++; /* there must be one behind it */
    assert_int_equal(value_pool_encode(&pool, bytes, sizeof bytes, &len), ERR_INVALID);
    pool.number = 0;
    assert_int_equal(value_pool_encode(&pool, bytes, sizeof bytes, &len), ERR_INVALID);
    pool.number = 1;
    pool.stamp = -1;
    assert_int_equal(value_pool_encode(&pool, bytes, sizeof bytes, &len), ERR_INVALID);
}

static void test_service(void **state)
{
    struct value_service service = {.wanted = {10, 77, 0, 230}, .local = true}, back;
    uint8_t bytes[RECORD_VALUE_MAX];
    size_t len;

    (void)state;
    service.port_count = VALUE_SERVICE_PORTS_MAX;
    service.node_count = VALUE_POD_NODES_MAX;
    service.pod_count = VALUE_PODS_MAX;
    for (uint8_t i = 0; i < VALUE_SERVICE_PORTS_MAX; i++)
        service.ports[i] = (struct value_service_port){i % 2 == 1, (uint16_t)(UINT16_MAX - i)};
    for (uint8_t i = 0; i < VALUE_POD_NODES_MAX; i++)
        service.nodes[i].v = UINT64_MAX - i;
    for (uint8_t i = 0; i < VALUE_PODS_MAX; i++)
        service.pods[i] = (struct value_pod){{10, 42, 1, i}, 0xfedc, i % 16, i % 16};
    service.pods[47].node = VALUE_POD_STRANGE;
    ROUND_TRIP(service, service, back); /* the longest fits a record */
    assert_memory_equal(&back, &service, sizeof back);
    service.pods[7].port_index = VALUE_SERVICE_PORTS_MAX; /* a port that it does not have */
    assert_int_equal(value_service_encode(&service, bytes, sizeof bytes, &len), ERR_INVALID);
    service.pods[7].port_index = 0;
    service.pods[7].node = VALUE_POD_NODES_MAX; /* a node that it does not name */
    assert_int_equal(value_service_encode(&service, bytes, sizeof bytes, &len), ERR_INVALID);
}

static void test_services(void **state)
{
    struct value_services services = {
        .since = INT64_MAX, .services = UINT8_MAX, .count = VALUE_K3S_NODES_MAX};
    struct value_services back;
    (void)state;

    for (uint8_t i = 0; i < VALUE_K3S_NODES_MAX; i++)
        services.nodes[i].v = UINT64_MAX - i;
    ROUND_TRIP(services, services, back);
    assert_memory_equal(&back, &services, sizeof back);
}

static void test_suspend(void **state)
{
    struct value_suspend suspend = {.on = true, .stamp = INT64_MAX, .until = INT64_MAX}, back;
    uint8_t bytes[RECORD_VALUE_MAX];
    size_t len;

    (void)state;
    memset(suspend.commit, 'a', COMMIT_TEXT - 1);
    memset(suspend.by, 'p', NODE_NAME_MAX);
    memset(suspend.reason, 'r', VALUE_REASON_MAX - 1);
    ROUND_TRIP(suspend, suspend, back); /* the longest fits a record */
    assert_memory_equal(&back, &suspend, sizeof back);
    suspend.commit[3] = 'x';
    assert_int_equal(value_suspend_encode(&suspend, bytes, sizeof bytes, &len), ERR_INVALID);
    memset(suspend.commit, 0, sizeof suspend.commit);
    ROUND_TRIP(suspend, suspend, back);
    suspend.by[0] = '\0'; /* nobody says nothing */
    assert_int_equal(value_suspend_encode(&suspend, bytes, sizeof bytes, &len), ERR_INVALID);
}

static void test_drift(void **state)
{
    struct value_drift drift = {.since = INT64_MAX}, back;
    uint8_t bytes[RECORD_VALUE_MAX];
    size_t len;

    (void)state;
    memset(drift.app, 'a', NODE_NAME_MAX);
    memset(drift.what, 'w', VALUE_REASON_MAX - 1);
    ROUND_TRIP(drift, drift, back); /* the longest fits a record */
    assert_memory_equal(&back, &drift, sizeof back);
    memset(drift.app, 0, sizeof drift.app); /* a process of no app */
    ROUND_TRIP(drift, drift, back);
    drift.what[0] = '\0';
    assert_int_equal(value_drift_encode(&drift, bytes, sizeof bytes, &len), ERR_INVALID);
}

static void test_trouble(void **state)
{
    struct value_trouble trouble = {.since = INT64_MAX}, back;
    uint8_t bytes[RECORD_VALUE_MAX];
    size_t len;

    (void)state;
    memset(trouble.what, 'w', VALUE_REASON_MAX - 1);
    ROUND_TRIP(trouble, trouble, back);
    assert_memory_equal(&back, &trouble, sizeof back);
    trouble.what[0] = '\0'; /* nothing is no trouble */
    assert_int_equal(value_trouble_encode(&trouble, bytes, sizeof bytes, &len), ERR_INVALID);
}

static void test_turn(void **state)
{
    struct value_turn turn = {0}, back;
    uint8_t bytes[RECORD_VALUE_MAX];
    size_t len;

    (void)state;
    turn.number = UINT64_MAX;
    turn.inside = true;
    turn.count = VALUE_TURN_REPLICAS_MAX;
    turn.seen_count = VALUE_TURN_SEEN_MAX;
    for (uint8_t i = 0; i < VALUE_TURN_REPLICAS_MAX; i++)
        turn.replicas[i] = (uint16_t)(UINT16_MAX - VALUE_TURN_REPLICAS_MAX + i);
    for (uint8_t i = 0; i < VALUE_TURN_SEEN_MAX; i++)
        turn.seen[i] = (struct value_seen){{UINT64_MAX - VALUE_TURN_SEEN_MAX + i}, UINT64_MAX};
    ROUND_TRIP(turn, turn, back); /* the longest fits a record */
    assert_int_equal(back.replicas[7], turn.replicas[7]);
    assert_int_equal(back.seen[15].node.v, turn.seen[15].node.v);
    turn.seen[3] = turn.seen[2];
    assert_int_equal(value_turn_encode(&turn, bytes, sizeof bytes, &len), ERR_INVALID);
    turn = (struct value_turn){.inside = true}; /* whose? */
    assert_int_equal(value_turn_encode(&turn, bytes, sizeof bytes, &len), ERR_INVALID);
}

static void test_copy_before(void **state)
{
    static const struct value_copy_before before = {UINT64_MAX, 2, UINT32_MAX, 4, 5};
    struct value_copy_before back;

    ROUND_TRIP(copy_before, before, back);
    assert_memory_equal(&back, &before, sizeof back);
}

static void test_current_copies(void **state)
{
    static const struct value_current copy = {UINT64_MAX, 2, {3}, UINT32_MAX, 5, true};
    static const struct value_folder folder = {1, 2, UINT64_MAX, VALUE_STILL, 5, 6, true};
    struct value_current copy_back;
    struct value_folder folder_back;

    ROUND_TRIP(current, copy, copy_back);
    assert_true(copy_back.folder == UINT64_MAX && copy_back.is_used);
    ROUND_TRIP(folder, folder, folder_back);
    assert_true(folder_back.copied_until == VALUE_STILL && folder_back.stays);
}

static void test_revision(void **state)
{
    static const struct value_revision revision = {
        .good = COMMIT,
        .good_place = 1,
        .count = 2,
        .candidates = {{OTHER_COMMIT, COMMIT, 4, UINT32_MAX, UINT64_MAX, 5, CANDIDATE_FAILED,
                        .is_retry = true},
                       {COMMIT, "", 2, 3, 6, 7, CANDIDATE_WAITING, .proven = true}},
        .culprit = 8,
        .inputs = 9,
        .cause = "web.0 exited",
    };
    struct value_revision back;

    ROUND_TRIP(revision, revision, back);
    assert_memory_equal(&back, &revision, sizeof back);
}

static void test_revisions(void **state)
{
    static const struct value_revisions summary = {COMMIT, OTHER_COMMIT, 2, 1, UINT64_MAX, true};
    struct value_revisions back;

    ROUND_TRIP(revisions, summary, back);
    assert_memory_equal(&back, &summary, sizeof back);
}

static void test_cron(void **state)
{
    struct value_cron cron = {0}, back;
    uint8_t bytes[RECORD_VALUE_MAX];
    size_t len;

    (void)state;
    ROUND_TRIP(cron, cron, back); /* nothing claimed, nothing accepted */
    cron.accepted = (struct value_claim){UINT32_MAX, {UINT64_MAX}, UINT64_MAX, UINT8_MAX};
    cron.count = VALUE_RUNS_MAX;
    for (int i = 0; i < VALUE_RUNS_MAX; i++)
        cron.runs[i] = (struct value_run){.tick = (int64_t)UINT32_MAX - i,
                                          .number = UINT64_MAX - (uint64_t)i,
                                          .state = VALUE_RUN_ENDED,
                                          .attempt = UINT8_MAX,
                                          .process = VALUE_RUN_PROCESSES_MAX - 1,
                                          .exit_code = 255,
                                          .started = UINT32_MAX,
                                          .ended = UINT32_MAX};
    ROUND_TRIP(cron, cron, back); /* the longest fits a record */
    assert_memory_equal(&back.runs[19], &cron.runs[19], sizeof cron.runs[19]);
    cron.runs[4].process = 0;
    ROUND_TRIP(cron, cron, back);
    cron.runs[4].process = VALUE_RUN_PROCESSES_MAX;
    assert_int_equal(value_cron_encode(&cron, bytes, sizeof bytes, &len), ERR_INVALID);
    cron.runs[4].process = 0;
    cron.runs[4].state = 0;
    assert_int_equal(value_cron_encode(&cron, bytes, sizeof bytes, &len), ERR_INVALID);
    cron.count = 0;
    cron.accepted.node = NODE_NONE; /* of nobody */
    assert_int_equal(value_cron_encode(&cron, bytes, sizeof bytes, &len), ERR_INVALID);
}

/* As agents wrote it that knew of one process only, and the form that has a shorter one. */
static void test_cron_process(void **state)
{
    static const uint8_t older[] = {0x95, 0, 0, 0, 0, 0x91, 0x97, 5, 1, 3, 1, 0, 6, 7};
    static const uint8_t beside[] = {0x95, 0, 0, 0, 0, 0x91, 0x98, 5, 1, 3, 1, 0, 6, 7, 2};
    uint8_t longer[sizeof beside];
    struct value_cron cron;

    (void)state;
    assert_int_equal(value_cron_decode(older, sizeof older, &cron), ERR_NONE);
    assert_int_equal(cron.runs[0].process, 0);
    assert_int_equal(cron.runs[0].ended, 7);
    assert_int_equal(value_cron_decode(beside, sizeof beside, &cron), ERR_NONE);
    assert_int_equal(cron.runs[0].process, 2);
    memcpy(longer, beside, sizeof longer);
    longer[sizeof longer - 1] = 0;
    assert_int_equal(value_cron_decode(longer, sizeof longer, &cron), ERR_INVALID);
    longer[sizeof longer - 1] = VALUE_RUN_PROCESSES_MAX;
    assert_int_equal(value_cron_decode(longer, sizeof longer, &cron), ERR_INVALID);
}

static void test_admission(void **state)
{
    struct keys_identity cluster;
    struct keys_admission admission = {.name = "pi2", .role = VALUE_ROLE_AGENT, .serial = 9}, back;
    struct value_head head = {.version = "0.1.0"};
    uint8_t seed[KEYS_SEED] = {4};

    (void)state;
    keys_from_seed(seed, &cluster);
    memset(admission.public_key, 0x33, KEYS_PUBLIC);
    keys_sign_admission(&cluster, &admission);
    value_head_admit(&head, &admission);
    value_head_admission(&head, &back);
    assert_true(keys_verify_admission(cluster.public_key, &back));
    assert_string_equal(back.name, "pi2");
}

static int create_forms(void **state)
{
    *state = json_array();
    return 0;
}

/* Release 0.3 sends these bytes, and refuses others. It runs last. */
static void test_released_bytes(void **state)
{
    expect_golden(*state, "records");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_head),           cmocka_unit_test(test_node),
        cmocka_unit_test(test_instance),       cmocka_unit_test(test_small_ones),
        cmocka_unit_test(test_clients),        cmocka_unit_test(test_admission),
        cmocka_unit_test(test_turn),           cmocka_unit_test(test_service),
        cmocka_unit_test(test_services),       cmocka_unit_test(test_suspend),
        cmocka_unit_test(test_cron),           cmocka_unit_test(test_copy_before),
        cmocka_unit_test(test_cron_process),   cmocka_unit_test(test_pool),
        cmocka_unit_test(test_drift),          cmocka_unit_test(test_trouble),
        cmocka_unit_test(test_revision),       cmocka_unit_test(test_revisions),
        cmocka_unit_test(test_current_copies), cmocka_unit_test(test_released_bytes),
    };

    if (keys_start(NULL) != ERR_NONE)
        return 1;
    return cmocka_run_group_tests(tests, create_forms, NULL);
}
