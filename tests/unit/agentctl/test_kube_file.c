/* agentctl kubeconfig --merge keeps the other entries of the file. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "tools/agentctl/k3s/kube_file.h"

#define CONFIG(server)                                                                             \
    "apiVersion: v1\nkind: Config\nclusters:\n- name: home\n  cluster:\n    server: " server "\n"  \
    "users:\n- name: home\n  user:\n    client-key-data: QUJD\n"                                   \
    "contexts:\n- name: home\n  context:\n    cluster: home\n    user: home\n"                     \
    "current-context: home\n"

static char path[] = "/tmp/covey-kube-XXXXXX";
static char text[8192];

static int make_file(void **state)
{
    (void)state;
    return close(mkstemp(path));
}

static int remove_file(void **state)
{
    (void)state;
    return unlink(path);
}

static void write_file(const char *content)
{
    FILE *file = fopen(path, "w");

    assert_non_null(file);
    assert_true(fputs(content, file) >= 0);
    assert_int_equal(fclose(file), 0);
}

/* Returns the content of the file after the merge. */
static const char *merge_and_read(char *content)
{
    struct err err = {0};
    FILE *file;

    if (kube_file_merge(path, content, &err) != ERR_NONE)
        fail_msg("%s", err.text);
    file = fopen(path, "r");
    assert_non_null(file);
    text[fread(text, 1, sizeof text - 1, file)] = '\0';
    assert_int_equal(fclose(file), 0);
    return text;
}

static void a_new_file_is_private(void **state)
{
    struct stat status;

    (void)state;
    assert_int_equal(unlink(path), 0);
    assert_string_equal(merge_and_read(CONFIG("https://10.0.0.210:6443")),
                        CONFIG("https://10.0.0.210:6443"));
    assert_int_equal(stat(path, &status), 0);
    assert_int_equal(status.st_mode & 0777, 0600);
    write_file(""); /* an empty file is treated like a missing one */
    assert_string_equal(merge_and_read(CONFIG("https://10.0.0.210:6443")),
                        CONFIG("https://10.0.0.210:6443"));
}

static void keeps_other_clusters(void **state)
{
    (void)state;
    write_file("apiVersion: v1\nclusters:\n- cluster: {server: 'https://work'}\n  name: work\n"
               "contexts: null\nusers: []\npreferences: {colors: true}\ncurrent-context: work\n");
    merge_and_read(CONFIG("https://10.0.0.210:6443"));
    merge_and_read(CONFIG("https://10.0.0.211:6443")); /* a second merge replaces the entry */
    assert_non_null(strstr(text, "https://work"));
    assert_non_null(strstr(text, "colors: true"));
    assert_non_null(strstr(text, "current-context: home"));
    assert_non_null(strstr(text, "https://10.0.0.211:6443"));
    assert_null(strstr(text, "https://10.0.0.210:6443"));
    assert_null(strstr(strstr(text, "client-key-data") + 1, "client-key-data"));
}

static void leaves_an_invalid_file_alone(void **state)
{
    static const char *const wrong[] = {"- a list\n", "a: [b\n", "just words\n"};
    struct err err;

    (void)state;
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        write_file(wrong[i]);
        assert_int_equal(kube_file_merge(path, CONFIG("https://x"), &err), ERR_INVALID);
        assert_non_null(strstr(err.text, path));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_new_file_is_private),
        cmocka_unit_test(keeps_other_clusters),
        cmocka_unit_test(leaves_an_invalid_file_alone),
    };

    return cmocka_run_group_tests(tests, make_file, remove_file);
}
