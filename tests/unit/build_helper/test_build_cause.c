#include <setjmp.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "agent/deploy/builds/helper/cause.h"

static void the_most_useful_line_is_chosen(void **state)
{
    static const struct {
        const char *output;
        const char *cause;
    } cases[] = {
        {"cc -Werror -o a a.c\nIn file included from a.c:1:\na.h:2:1: warning: unused\n"
         "a.c:9:5: error: expected ';'\n    9 | x: error: y\na.c:12:1: error: later\n"
         "make: *** [Makefile:2: a] Error 1\n",
         "a.c:9:5: error: expected ';'"},
        {"/usr/bin/ld: a.o: in function `main':\na.c:(.text+0x9): undefined reference to `f'\n"
         "collect2: error: ld returned 1 exit status\n",
         "a.c:(.text+0x9): undefined reference to `f'"},
        {"# example\n./main.go:5:2: undefined: x\n", "./main.go:5:2: undefined: x"},
        {"Makefile:2: *** missing separator.  Stop.\n",
         "Makefile:2: *** missing separator.  Stop."},
        {"make: cc: No such file or directory\nmake: *** [Makefile:2: a] Error 127\n",
         "make: cc: No such file or directory"},
        {"Collecting flsk\r\nERROR: No matching distribution found for flsk\r\n[notice] pip\r\n",
         "ERROR: No matching distribution found for flsk"},
        {"ERROR: Ignored the following yanked versions: 0.3\n"
         "ERROR: Could not find a version that satisfies the requirement flask==99 (from versions: "
         "0.1, 0.2)\nERROR: No matching distribution found for flask==99\n",
         "ERROR: No matching distribution found for flask==99"},
        {"  | raise Error: x\n  | ImportError: no name\n  - Installing b\n",
         "  | ImportError: no name"},
        {"npm error code ETARGET\nnpm error notarget No matching version found for express@99.\n"
         "npm error notarget In most cases\n",
         "npm error notarget No matching version found for express@99."},
        {"npm ERR! code ENOENT\nnpm ERR! syscall open\nnpm ERR! path /a\nnpm ERR! errno -2\n"
         "npm ERR! \nnpm ERR! enoent Could not read package.json\n",
         "npm ERR! enoent Could not read package.json"},
        {"npm ERR! code E404\nnpm ERR! A complete log is in /x\n", "npm ERR! code E404"},
        {"[ERR_PNPM_FETCH_404] GET a\n\nNo authorization header\n", "[ERR_PNPM_FETCH_404] GET a"},
        {"12:30:01: started\nlast\twords\033\n\n", "last words "},
        {"", ""},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct build_cause whole = {0};
        struct build_cause pieces = {0};

        build_cause_feed(&whole, cases[i].output, strlen(cases[i].output));
        assert_string_equal(whole.best, cases[i].cause);
        for (const char *c = cases[i].output; *c != '\0'; c++)
            build_cause_feed(&pieces, c, 1);
        assert_string_equal(pieces.best, cases[i].cause);
    }
}

static void an_unreachable_server_is_no_error_in_the_sources(void **state)
{
    static const struct {
        const char *output;
        bool unreachable;
    } cases[] = {
        {"npm ERR! code EAI_AGAIN\nnpm ERR! syscall getaddrinfo\n", true},
        {"npm error code ECONNREFUSED\n", true},
        {"main.go:4:2: example.org/x@v1.0.0: Get \"https://example.org/x\": dial tcp: lookup\n",
         true},
        {"fatal: unable to access 'https://example.org/': Could not resolve host: example.org\n",
         true},
        {"npm ERR! code E404\n", false},
        {"a.c:3:9: error: 'ECONNREFUSED' undeclared\n    3 | puts(\"Connection refused\")\n",
         false},
        {"Retrying after: Connection refused\na.c:3:9: error: expected ';'\n", false},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct build_cause cause = {0};

        build_cause_feed(&cause, cases[i].output, strlen(cases[i].output));
        assert_int_equal(cause.network != NULL, cases[i].unreachable);
    }
}

static void a_long_line_is_cut_between_characters(void **state)
{
    struct build_cause cause = {0};

    (void)state;
    for (int i = 0; i < BUILD_CAUSE_MAX; i++)
        build_cause_feed(&cause, "\xe2\x82\xac", 3);
    build_cause_feed(&cause, "\n", 1);
    assert_int_equal(strlen(cause.best), (BUILD_CAUSE_MAX - 2) / 3 * 3);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_most_useful_line_is_chosen),
        cmocka_unit_test(an_unreachable_server_is_no_error_in_the_sources),
        cmocka_unit_test(a_long_line_is_cut_between_characters),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
