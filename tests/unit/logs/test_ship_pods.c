/* Pod logs, as containerd writes and the kubelet rotates them, are shipped once and in order. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include <cmocka.h>
#include <jansson.h>

#include "agent/supervisor/logs/ship/os_pods.h"

#define POD "shop_api-7d9f8b6c5-x2x4q_0b5e3c1a-7f7e-4d0e-9a57-0a9d9c1f2b11"
#define BEGIN_S 1798041600 /* the approximate time of all lines */
#define T "2026-12-23T16:00:00.000000001Z stdout F "

static char folder[64]; /* of all pods */
static struct sources sources;
static unsigned lost;

static void path_of(const char *name, char path[512])
{
    snprintf(path, 512, "%s/" POD "/api/%s", folder, name);
}

static void append(const char *name, const char *text, size_t len)
{
    char path[512];
    FILE *file;

    path_of(name, path);
    file = fopen(path, "ae");
    assert_non_null(file);
    assert_int_equal(fwrite(text, 1, len, file), len);
    assert_int_equal(fclose(file), 0);
}

static void write_line(const char *name, const char *text)
{
    append(name, text, strlen(text));
}

static void rotate(const char *from, const char *to)
{
    char a[512], b[512];

    path_of(from, a);
    path_of(to, b);
    assert_int_equal(rename(a, b), 0);
}

static void count_lost(const char *instance)
{
    assert_string_equal(instance, "api-7d9f8b6c5-x2x4q");
    lost++;
}

static int set_up(void **state)
{
    char path[512];

    (void)state;
    snprintf(folder, sizeof folder, "/tmp/covey-pods-XXXXXX");
    assert_non_null(mkdtemp(folder));
    snprintf(path, sizeof path, "%s/" POD, folder);
    assert_int_equal(mkdir(path, 0755), 0);
    path_of("", path);
    assert_int_equal(mkdir(path, 0755), 0);
    lost = 0;
    sources = (struct sources){.logs = "/nowhere",
                               .pods = folder,
                               .file = "",
                               .copy = "",
                               .node = "pi1",
                               .lost = count_lost};
    return 0;
}

static int tear_down(void **state)
{
    char command[128];

    (void)state;
    sources_close(&sources);
    snprintf(command, sizeof command, "rm -rf %s", folder);
    return system(command); /* NOLINT(cert-env33-c): a folder of our own */
}

/* Reads the next batch and marks it as sent. Returns "LEVEL TEXT|" for each line. */
static char *read_batch(char output[4096])
{
    struct batch batch = {0};
    struct err err = {0};
    json_t *document;
    const json_t *stream, *value;
    size_t i, k;

    output[0] = '\0';
    assert_int_equal(sources_scan(&sources, &err), ERR_NONE);
    assert_int_equal(sources_read(&sources, &batch, &err), ERR_NONE);
    if (batch.lines > 0) {
        batch_end(&batch);
        document = json_loadb(batch.body.data, batch.body.size, JSON_ALLOW_NUL, NULL);
        assert_non_null(document);
        json_array_foreach(json_object_get(document, "streams"), i, stream)
        {
            const json_t *labels = json_object_get(stream, "stream");
            assert_string_equal(json_string_value(json_object_get(labels, "namespace")), "shop");
            assert_string_equal(json_string_value(json_object_get(labels, "app")), "api");
            json_array_foreach(json_object_get(stream, "values"), k, value)
            {
                const char *time = json_string_value(json_array_get(value, 0));
                assert_in_range(strtoll(time, NULL, 10) / 1000000000, BEGIN_S, BEGIN_S + 2);
                snprintf(output + strlen(output), 4096 - strlen(output), "%s %.40s|",
                         json_string_value(json_object_get(labels, "level")),
                         json_string_value(json_array_get(value, 1)));
            }
        }
        json_decref(document);
    }
    text_free(&batch.body);
    sources_mark_sent(&sources);
    return output;
}

static void each_line_once(void **state)
{
    char output[4096];

    (void)state;
    write_line("0.log", T "one\n2026-12-23T17:00:00.5+01:00 stderr F ERROR two\n");
    assert_string_equal(read_batch(output), "info one|error ERROR two|");
    assert_string_equal(read_batch(output), "");
    write_line("0.log", "2026-12-23T16:00:01Z stdout F th");
    assert_string_equal(read_batch(output), ""); /* the line is incomplete */
    write_line("0.log", "ree\nno line of containerd's\n");
    assert_string_equal(read_batch(output), "info three|");
    assert_int_equal(lost, 0);
}

#define LONG "xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx" /* what read_batch shows of a part */

static void write_part(const char *name)
{
    char part[POD_PART_BYTES];

    memset(part, 'x', sizeof part);
    write_line(name, "2026-12-23T16:00:00Z stdout P ");
    append(name, part, sizeof part);
    write_line(name, "\n");
}

static void parts_are_joined_by_stream(void **state)
{
    char output[4096];

    (void)state;
    write_part("0.log");
    assert_string_equal(read_batch(output), "");
    write_line("0.log", "2026-12-23T16:00:00Z stderr F other\n" T "end\n");
    assert_string_equal(read_batch(output), "info other|info " LONG "|");
    write_part("0.log"); /* nothing is sent twice if its end is late */
    write_line("0.log", "2026-12-23T16:00:00Z stderr F other\n");
    assert_string_equal(read_batch(output), "info other|info " LONG "|");
    write_line("0.log", T "end\n");
    assert_string_equal(read_batch(output), "info end|");
}

static void last_output_without_a_newline_is_sent(void **state)
{
    char output[4096];

    (void)state;
    write_line("0.log", "2026-12-23T16:00:00Z stderr P no database\n");
    assert_string_equal(read_batch(output), "info no database|");
    write_part("1.log");
    write_line("2.log", T "again\n");
    assert_string_equal(read_batch(output), "info " LONG "|info again|");
    assert_string_equal(read_batch(output), "");
}

static void follows_rotation_and_restarts(void **state)
{
    char output[4096];

    (void)state;
    write_line("0.log", T "one\n");
    assert_string_equal(read_batch(output), "info one|");
    write_line("0.log", T "two\n" T "cut");
    rotate("0.log", "0.log.20261223-160000");
    write_line("0.log", T "three\n");
    write_line("1.log", T "four\n");
    assert_string_equal(read_batch(output), "info two|info three|info four|");
    assert_string_equal(read_batch(output), "");
    rotate("1.log", "1.log.20261223-170000.gz"); /* compressed before it was fully read */
    write_line("1.log", T "five\n");
    (void)read_batch(output);
    assert_int_equal(lost, 1);
}

static void another_file_of_the_same_inode(void **state)
{
    char output[4096], path[512];

    (void)state;
    write_line("0.log", T "one\n");
    assert_string_equal(read_batch(output), "info one|");
    path_of("0.log", path);
    assert_int_equal(truncate(path, 0), 0);
    write_line("0.log", "2026-12-23T17:00:01.5+01:00 stdout F other and longer\n");
    assert_string_equal(read_batch(output), "info other and longer|");
    assert_string_equal(read_batch(output), "");
    assert_int_equal(lost, 1);
}

static void long_and_binary_lines(void **state)
{
    char output[4096];

    (void)state;
    for (int i = 0; i < 64; i++) { /* 1 MiB, as containerd splits it */
        char part[16384];
        memset(part, 'x', sizeof part);
        write_line("0.log", "2026-12-23T16:00:02Z stdout P ");
        append("0.log", part, sizeof part);
        write_line("0.log", "\n");
    }
    write_line("0.log", T "end\n");
    append("0.log", T "\0\xff\n", sizeof T + 2);
    for (int i = 0; i < 8 && strstr(read_batch(output), "end|") == NULL; i++)
        assert_non_null(strstr(output, "xxx|"));
    assert_int_equal(sources.count, 1);
    assert_string_equal(read_batch(output), "");
}

static void a_clock_that_was_ahead(void **state)
{
    char output[4096];
    struct err err;
    struct batch batch = {0};

    (void)state;
    write_line("0.log", "2099-01-01T00:00:00Z stdout F early\n");
    assert_int_equal(sources_scan(&sources, &err), ERR_NONE);
    assert_int_equal(sources_read(&sources, &batch, &err), ERR_NONE);
    assert_true(sources_have_future_lines(&sources));
    sources_mark_sent(&sources);
    text_free(&batch.body);
    write_line("0.log", T "right\n");
    assert_string_equal(read_batch(output), "info right|"); /* with its own timestamp */
    assert_false(sources_have_future_lines(&sources) && time(NULL) > BEGIN_S);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(each_line_once, set_up, tear_down),
        cmocka_unit_test_setup_teardown(parts_are_joined_by_stream, set_up, tear_down),
        cmocka_unit_test_setup_teardown(last_output_without_a_newline_is_sent, set_up, tear_down),
        cmocka_unit_test_setup_teardown(follows_rotation_and_restarts, set_up, tear_down),
        cmocka_unit_test_setup_teardown(another_file_of_the_same_inode, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_clock_that_was_ahead, set_up, tear_down),
        cmocka_unit_test_setup_teardown(long_and_binary_lines, set_up, tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
