/* The probes of a workload, as the parser has checked them. */
#ifndef COVEY_DESIRED_PROBE_H
#define COVEY_DESIRED_PROBE_H

#include <stdbool.h>
#include <stdint.h>

#define DESIRED_PORTS_MAX 8 /* = VALUE_PORTS_MAX: all of them fit the instance's record */

enum desired_probe_kind {
    DESIRED_PROBE_NONE,
    DESIRED_PROBE_HTTP,
    DESIRED_PROBE_TCP,
    DESIRED_PROBE_EXEC
};

/* The path at which cloudflared tells the host name of a quick tunnel. */
#define DESIRED_TUNNEL_PATH "/quicktunnel"

struct desired_probe {
    enum desired_probe_kind kind;
    const char *path;           /* HTTP: path and query, begins with '/' */
    const char *port;           /* HTTP, TCP: name of one of the workload's ports */
    const char *const *command; /* EXEC: NULL-terminated */
    uint32_t initial_delay_s;   /* 0..3600 */
    uint32_t period_s;          /* 1..3600 */
    uint32_t timeout_s;         /* 1..600 */
    uint32_t success_threshold; /* 1..100 */
    uint32_t failure_threshold; /* 1..100 */
    bool client_errors;         /* HTTP: 400 to 499 pass too */
    const char *origin;         /* HTTP: "https://shop.local", of its port's Route; or NULL */
    bool hides_client;          /* that Route sends no X-Forwarded-For for a client at home */
};

/* The web page of a program whose ports Covey knows only by their numbers. */
struct desired_page {
    struct desired_probe probe; /* the request of a visitor */
    bool follows_check;         /* the readiness probe is another one, which must pass first */
    bool is_optional;
    uint8_t port_count;
    const char *ports[DESIRED_PORTS_MAX]; /* names: that of .probe, and then those to try next */
};

#endif
