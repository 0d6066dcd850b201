/* What a workload finds in its environment, and what its shim keeps about its ports. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "agent/supervisor/instance/instance_env.h"
#include "agent/supervisor/shim/shim.h"

static const struct value_port ports[] = {{.name = "http", .port = 20001},
                                          {.name = "metrics", .port = 9100},
                                          {.name = "admin-api", .port = 65535}};

static const char *value_of(const char *const *env, const char *name)
{
    const char *found = NULL;
    size_t len = strlen(name);

    for (; *env != NULL; env++)
        if (strncmp(*env, name, len) == 0 && (*env)[len] == '=') {
            assert_null(found); /* once */
            found = *env + len + 1;
        }
    return found;
}

static struct instance_env *build(enum desired_listen listen, const struct desired_pair *pairs,
                                  size_t count)
{
    const struct desired_workload workload = {.listen = listen};
    const struct uv_instances_config config = {
        .path = "/opt/bin:/bin", .node_name = "pi1", .address = {.family = 4, .ip = {10, 0, 0, 7}}};
    const struct effect_start effect = {
        .instance = "api.0", .workload = &workload, .env = {.pairs = pairs, .count = count}};
    struct instance_env *env = NULL;
    struct err err;

    assert_int_equal(
        instance_env_build(&config, &effect, ports, 3, false, "/var/api.0", &env, &err), ERR_NONE);
    return env;
}

static void the_agents_variables_are_set(void **state)
{
    struct instance_env *env = build(DESIRED_LISTEN_NODE, NULL, 0);
    const char *out[SHIM_ENV_MAX + 1];

    (void)state;
    instance_env_copy(env, out, SHIM_ENV_MAX);
    assert_string_equal(value_of(out, "PATH"), "/opt/bin:/bin:/usr/sbin");
    assert_string_equal(value_of(out, "HOME"), "/var/api.0");
    assert_string_equal(value_of(out, "NODE_NAME"), "pi1");
    assert_string_equal(value_of(out, "INSTANCE"), "api.0");
    assert_string_equal(value_of(out, "HOST"), "10.0.0.7");
    assert_string_equal(value_of(out, "PORT"), "20001");
    assert_string_equal(value_of(out, "PORT_HTTP"), "20001");
    assert_string_equal(value_of(out, "METRICS_PORT"), "9100");
    assert_string_equal(value_of(out, "PORT_ADMIN_API"), "65535");
    instance_env_free(env);
}

static void the_documents_variables_win(void **state)
{
    const struct desired_pair pairs[] = {
        {"EMPTY", ""}, {"HOST", "example"}, {"PATHS", "x"}, {"PORT", "1"}};
    struct instance_env *env = build(DESIRED_LISTEN_ALL, pairs, 4);
    const char *out[SHIM_ENV_MAX + 1];

    (void)state;
    instance_env_copy(env, out, SHIM_ENV_MAX);
    assert_string_equal(value_of(out, "PORT"), "1");
    assert_string_equal(value_of(out, "HOST"), "example");
    assert_string_equal(value_of(out, "EMPTY"), "");
    assert_string_equal(value_of(out, "PATHS"), "x");
    assert_string_equal(value_of(out, "PATH"), "/opt/bin:/bin:/usr/sbin");
    instance_env_copy(env, out, 2);
    assert_non_null(out[1]);
    assert_null(out[2]);
    instance_env_free(env);
}

static void where_it_listens_is_its_host(void **state)
{
    const char *out[SHIM_ENV_MAX + 1];
    struct instance_env *env = build(DESIRED_LISTEN_ALL, NULL, 0);

    (void)state;
    instance_env_copy(env, out, SHIM_ENV_MAX);
    assert_string_equal(value_of(out, "HOST"), "0.0.0.0");
    instance_env_free(env);
    env = build(DESIRED_LISTEN_LOCAL, NULL, 0);
    instance_env_copy(env, out, SHIM_ENV_MAX);
    assert_string_equal(value_of(out, "HOST"), "127.0.0.1");
    instance_env_free(env);
}

static struct instance_note note_of(const struct value_port *from, uint8_t count)
{
    struct instance_note note = {.port_count = count};

    if (count > 0)
        memcpy(note.ports, from, count * sizeof *from);
    return note;
}

static void a_note_tells_the_ports_again(void **state)
{
    struct instance_note note = note_of(ports, 3);
    struct value_port many[VALUE_PORTS_MAX];
    struct instance_note read;
    char text[SHIM_NOTE_MAX];

    (void)state;
    note.probe_port = 40001;
    instance_note_write(&note, text, sizeof text);
    assert_string_equal(text, "http=20001,metrics=9100,admin-api=65535,@probe=40001");
    instance_note_read(text, &read);
    assert_int_equal(read.port_count, 3);
    assert_int_equal(read.probe_port, 40001);
    assert_false(read.endpoints.known);
    for (int i = 0; i < 3; i++) {
        assert_string_equal(read.ports[i].name, ports[i].name);
        assert_int_equal(read.ports[i].port, ports[i].port);
    }
    note = note_of(NULL, 0);
    instance_note_write(&note, text, sizeof text);
    instance_note_read(text, &read);
    assert_int_equal(read.port_count, 0);
    /* The longest there can be fits. */
    memset(many, 0, sizeof many);
    for (int i = 0; i < VALUE_PORTS_MAX; i++) {
        memset(many[i].name, 'a' + i, VALUE_PORT_NAME_MAX - 1);
        many[i].port = 65535;
    }
    note = note_of(many, VALUE_PORTS_MAX);
    instance_note_write(&note, text, sizeof text);
    instance_note_read(text, &read);
    assert_int_equal(read.port_count, VALUE_PORTS_MAX);
    assert_memory_equal(read.ports, many, sizeof many);
}

static void a_note_tells_the_endpoints_again(void **state)
{
    struct instance_note note = note_of(ports, 1);
    struct instance_note read;
    char text[SHIM_NOTE_MAX];

    (void)state;
    note.endpoints = (struct endpoints){.known = true, .count = 2, .tags = {0x1f3a, 0x0002}};
    instance_note_write(&note, text, sizeof text);
    assert_string_equal(text, "http=20001,@to=1f3a0002");
    instance_note_read(text, &read);
    assert_true(read.endpoints.known);
    assert_int_equal(read.port_count, 1);
    assert_true(endpoints_has(&read.endpoints, 0x1f3a) && endpoints_has(&read.endpoints, 2));
    /* All of them or none: with some missing the process would seem to lead elsewhere. */
    for (size_t size = 11; size < strlen("http=20001,@to=1f3a0002") + 1; size++) {
        instance_note_write(&note, text, size);
        assert_string_equal(text, "http=20001");
    }
    /* The most that are kept have room beside a few ports. */
    note.endpoints.count = 0;
    for (unsigned i = 0; i < ENDPOINTS_SAVED_MAX; i++)
        endpoints_add(&note.endpoints, (uint16_t)(i * 977));
    instance_note_write(&note, text, sizeof text);
    instance_note_read(text, &read);
    assert_int_equal(read.endpoints.count, ENDPOINTS_SAVED_MAX);
}

static void a_note_tells_the_hosts_again(void **state)
{
    struct instance_note note = note_of(ports, 1);
    struct instance_note read;
    char text[SHIM_NOTE_MAX];

    (void)state;
    note.endpoints = (struct endpoints){.known = true, .host = 0x1234, .primary = 0xfedcba99};
    instance_note_write(&note, text, sizeof text);
    assert_string_equal(text, "http=20001,@at=x00001234fedcba99,@to=");
    instance_note_read(text, &read);
    assert_true(read.endpoints.known && read.port_count == 1);
    assert_true(read.endpoints.host == 0x1234 && read.endpoints.primary == 0xfedcba99);
    instance_note_read("http=20001,@at=x00001234fedcba9", &read);
    assert_true(read.endpoints.host == 0 && read.port_count == 1);
}

static void a_note_that_is_too_long_loses_whole_ports(void **state)
{
    struct instance_note note = note_of(ports, 3);
    struct instance_note read;
    char text[24];

    (void)state;
    for (size_t size = 1; size <= sizeof text; size++) {
        memset(text, 'x', sizeof text);
        instance_note_write(&note, text, size);
        instance_note_read(text, &read);
        assert_true(read.port_count <= 2);
        for (uint8_t i = 0; i < read.port_count; i++)
            assert_int_equal(read.ports[i].port, ports[i].port);
    }
}

static void notes_of_others_are_read_with_care(void **state)
{
    static const char *const strange[] = {
        "",        "=1",         "http", "http=",     "http=x", "http=0",
        "http=-1", "http=65536", "a b",  "http=80;x", ",,,",    "averyveryverylongname=5"};
    struct instance_note read;

    (void)state;
    for (size_t i = 0; i < sizeof strange / sizeof strange[0]; i++) {
        instance_note_read(strange[i], &read);
        assert_int_equal(read.port_count, 0);
    }
    instance_note_read("a=1,b=2,c=3,d=4,e=5,f=6,g=7,h=8,i=9,j=10", &read);
    assert_int_equal(read.port_count, VALUE_PORTS_MAX);
    instance_note_read("@to=12", &read);
    assert_false(read.endpoints.known);
    instance_note_read("@to=1234xyz", &read);
    assert_false(read.endpoints.known);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_agents_variables_are_set),
        cmocka_unit_test(the_documents_variables_win),
        cmocka_unit_test(where_it_listens_is_its_host),
        cmocka_unit_test(a_note_tells_the_ports_again),
        cmocka_unit_test(a_note_tells_the_endpoints_again),
        cmocka_unit_test(a_note_tells_the_hosts_again),
        cmocka_unit_test(a_note_that_is_too_long_loses_whole_ports),
        cmocka_unit_test(notes_of_others_are_read_with_care),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
