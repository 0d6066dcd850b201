/* The HTTP client: which responses contain metrics, and its limits on size and time. */
#include <poll.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "agent/supervisor/process/os_port.h"
#include "agent/sys/os_http.h"

static void content_type_identifies_metrics(void **state)
{
    static const struct {
        const char *head;
        bool has_metrics;
    } cases[] = {
        {"HTTP/1.1 200 OK\r\nContent-Type: text/plain; version=0.0.4\r\n\r\n# HELP", true},
        {"HTTP/1.0 200 OK\r\ncontent-type:text/plain\r\n\r\n", true},
        {"HTTP/1.1 200 OK\r\nServer: x\r\n"
         "Content-Type:  application/openmetrics-text; version=1.0.0\r\n\r\n",
         true},
        {"HTTP/1.1 200 OK\r\nContent-Type: text/html\r\n\r\n<!doctype html>", false},
        {"HTTP/1.1 200 OK\r\n\r\nContent-Type: text/plain\r\n\r\n", false},
        {"HTTP/1.1 404 Not Found\r\nContent-Type: text/plain\r\n\r\n", false},
        {"HTTP/1.1 200 OK\r\nContent-Type: text/plain", false}, /* cut */
        {"AMQP", false},
        {"", false},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
        if (scrape_has_metrics(cases[i].head) != cases[i].has_metrics)
            fail_msg("%s", cases[i].head);
}

/* Targets that never respond alternate with closed ports. */
static void silent_target_has_no_metrics(void **state)
{
    struct addr local = {.family = 4, .ip = {127, 0, 0, 1}};
    struct scrape targets[40];
    struct err err;
    uint16_t port;
    int fd;

    (void)state;
    assert_int_equal(os_port_listen(&local, 0, &fd, &port, &err), 0);
    for (size_t i = 0; i < sizeof targets / sizeof targets[0]; i++) {
        targets[i] = (struct scrape){.address = local, .has_metrics = true};
        targets[i].address.port = i % 2 == 0 ? port : 1;
    }
    os_scrape(targets, sizeof targets / sizeof targets[0], 50);
    for (size_t i = 0; i < sizeof targets / sizeof targets[0]; i++)
        assert_false(targets[i].has_metrics);
    close(fd);
}

static void answer_once(int fd, const char *answer)
{
    struct pollfd one = {.fd = fd, .events = POLLIN};
    int client = poll(&one, 1, 10000) > 0 ? accept(fd, NULL, NULL) : -1;
    char request[512];

    _exit(client < 0 || read(client, request, sizeof request) <= 0 ||
          write(client, answer, strlen(answer)) < 0);
}

static void get_limits_size_and_time(void **state)
{
    static const struct {
        const char *answer;
        int code;
    } cases[] = {{"HTTP/1.0 200 OK\r\n\r\n[]", ERR_NONE},
                 {"HTTP/1.0 200 OK\r\n\r\n[\"more than there is room for\"]", ERR_LIMIT},
                 {"HTTP/1.0 503 No\r\n\r\n[]", ERR_INVALID},
                 {"", ERR_INVALID}};
    struct addr at = {.family = 4, .ip = {127, 0, 0, 1}};
    struct err err;
    char text[32];
    int fd;

    (void)state;
    assert_int_equal(os_port_listen(&at, 0, &fd, &at.port, &err), 0);
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const char *body;
        pid_t server = fork();
        if (server == 0)
            answer_once(fd, cases[i].answer);
        body = os_http_get(&at, "/", 10000, text, sizeof text, &err);
        assert_int_equal(body != NULL ? ERR_NONE : err.code, cases[i].code);
        assert_true(body == NULL || strcmp(body, "[]") == 0);
        assert_int_equal(waitpid(server, NULL, 0), server);
    }
    assert_null(os_http_get(&at, "/", 20, text, sizeof text, &err));
    assert_int_equal(err.code, ERR_TIMEOUT);
    close(fd);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(content_type_identifies_metrics),
        cmocka_unit_test(silent_target_has_no_metrics),
        cmocka_unit_test(get_limits_size_and_time),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
