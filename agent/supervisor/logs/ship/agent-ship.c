/* agent-ship: sends the logs of this node's workloads and k3s pods to Loki's push API.
 *
 *     agent-ship SOCKET LOGS POSITIONS COPY NODE SERVER
 *
 * SERVER is a URL, or a workload whose address is looked up through the agent at SOCKET. The next
 * batch is read only after the previous one was accepted, so an outage costs no memory, and loses
 * no line that is still in the logs. A problem is printed to stdout as "! WHY", and its end as "+".
 * The program exits when its standard input closes, that is, with agentd. */
#include <curl/curl.h>
#include <errno.h>
#include <jansson.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>
#include <zlib.h>

#include "agent/supervisor/logs/ship/os_pods.h"
#include "agent/supervisor/logs/ship/os_sender.h"
#include "proto/base/backoff.h"
#include "proto/base/shorten.h"
#include "proto/base/text.h"

#define POLL_MS 500       /* interval between polls of logs that were read to the end */
#define PAUSE_MIN_MS 1000 /* after a failure, doubled each time */
#define PAUSE_MAX_MS 60000
#define DURABLE_S 60             /* interval between writes of the positions to disk */
#define ANSWER_MAX (1024 * 1024) /* bytes of a reply from the agent */
#define TIMEOUT_S 10L

struct ship {
    const char *socket, *server;
    char url[512]; /* the server's base URL; "": not looked up yet */
    struct sources sources;
    struct batch batch;
    struct sender sender;
    CURL *curl;            /* to the agent */
    unsigned char *packed; /* the gzipped batch */
    size_t packed_capacity;
    char problem[256]; /* the problem last printed, or "" */
    int pause_ms;
    time_t durable_at;
};

static void report_problem(struct ship *ship, const char *why)
{
    if (strcmp(ship->problem, why) == 0)
        return;
    snprintf(ship->problem, sizeof ship->problem, "%s", why);
    printf(why[0] != '\0' ? "! %s\n" : "+\n", ship->problem);
    fflush(stdout);
}

static void report_lost(const char *instance)
{
    fprintf(stderr, "agent-ship: lines of %s were removed before they could be sent\n", instance);
}

/* ---- queries to the agent ---- */

static size_t append_answer(char *data, size_t size, size_t count, void *context)
{
    struct text *answer = context;

    (void)size; /* always 1 */
    return answer->size + count < ANSWER_MAX && text_append(answer, data, count) ? count : 0;
}

/* GETs @path from the agent. Returns NULL on any failure. */
static json_t *query_agent(struct ship *ship, const char *path)
{
    struct text answer = {0};
    char url[512];
    json_t *document = NULL;
    long status = 0;

    snprintf(url, sizeof url, "http://localhost%s", path);
    curl_easy_setopt(ship->curl, CURLOPT_UNIX_SOCKET_PATH, ship->socket);
    curl_easy_setopt(ship->curl, CURLOPT_URL, url);
    curl_easy_setopt(ship->curl, CURLOPT_TIMEOUT, TIMEOUT_S);
    curl_easy_setopt(ship->curl, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(ship->curl, CURLOPT_WRITEFUNCTION, append_answer);
    curl_easy_setopt(ship->curl, CURLOPT_WRITEDATA, &answer);
    if (curl_easy_perform(ship->curl) == CURLE_OK)
        curl_easy_getinfo(ship->curl, CURLINFO_RESPONSE_CODE, &status);
    if (status == 200)
        document = json_loadb(answer.data, answer.size, 0, NULL);
    text_free(&answer);
    return document;
}

static const char *get_string(const json_t *object, const char *name)
{
    const char *text = json_string_value(json_object_get(object, name));

    return text != NULL ? text : "";
}

/* Looks up each workload's app, which becomes a label. False: the agent does not answer. */
static bool label_apps(struct ship *ship)
{
    bool lacking = false;
    json_t *apps;
    const json_t *app;
    size_t at;

    for (size_t i = 0; i < ship->sources.count; i++)
        lacking = lacking || ship->sources.list[i].labels.app[0] == '\0';
    if (!lacking)
        return true;
    apps = query_agent(ship, "/v1/apps");
    for (size_t i = 0; apps != NULL && i < ship->sources.count; i++) {
        struct batch_source *labels = &ship->sources.list[i].labels;
        if (labels->app[0] != '\0')
            continue;
        snprintf(labels->app, sizeof labels->app, "none"); /* no longer in the repository */
        json_array_foreach(json_object_get(apps, "items"), at,
                           app) if (strcmp(get_string(app, "name"), labels->workload) == 0)
            snprintf(labels->app, sizeof labels->app, "%s", get_string(app, "app"));
    }
    json_decref(apps);
    return apps != NULL;
}

static const json_t *find_item(const json_t *list, const char *name, const char *value)
{
    const json_t *item;
    size_t at;

    json_array_foreach(json_object_get(list, "items"), at,
                       item) if (strcmp(get_string(item, name), value) == 0) return item;
    return NULL;
}

/* Sets ship->url to a ready instance of the server's workload, if there is one. */
static void find_instance(struct ship *ship)
{
    json_t *apps = query_agent(ship, "/v1/apps");
    json_t *members = query_agent(ship, "/v1/members");
    const json_t *instance;
    size_t at;

    json_array_foreach(json_object_get(find_item(apps, "name", ship->server), "instances"), at,
                       instance)
    {
        const json_t *node = find_item(members, "name", get_string(instance, "node"));
        const json_t *port = json_object_get(json_object_get(instance, "ports"), "http");
        const char *address = get_string(node, "address");
        if (strcmp(get_string(instance, "state"), "ready") == 0 && json_is_integer(port))
            snprintf(ship->url, sizeof ship->url, "http://%.*s:%d", (int)strcspn(address, ":"),
                     address, (int)json_integer_value(port));
    }
    json_decref(apps);
    json_decref(members);
}

/* Sets ship->url. VictoriaLogs serves Loki's API below /insert, which a probe detects. */
static void find_server(struct ship *ship)
{
    char url[SENDER_URL_MAX], text[SENDER_TEXT_MAX];

    if (strncmp(ship->server, "http", 4) == 0)
        snprintf(ship->url, sizeof ship->url, "%s", ship->server);
    else
        find_instance(ship);
    if (ship->url[0] == '\0')
        return;
    snprintf(url, sizeof url, "%s/insert/loki/ready", ship->url);
    if (sender_request(&ship->sender, url, NULL, 0, text) == 200)
        snprintf(ship->url + strlen(ship->url), sizeof ship->url - strlen(ship->url), "/insert");
}

/* ---- sending ---- */

static bool compress_batch(struct ship *ship, size_t *len)
{
    z_stream z = {.next_in = (unsigned char *)ship->batch.body.data,
                  .avail_in = (unsigned)ship->batch.body.size};
    size_t capacity;
    bool done;

    if (deflateInit2(&z, 1, Z_DEFLATED, 15 + 16, 8, Z_DEFAULT_STRATEGY) != Z_OK)
        return false;
    capacity = deflateBound(&z, z.avail_in);
    if (capacity > ship->packed_capacity) {
        free(ship->packed);
        ship->packed = malloc(capacity);
        ship->packed_capacity = ship->packed != NULL ? capacity : 0;
    }
    z.next_out = ship->packed;
    z.avail_out = (unsigned)ship->packed_capacity;
    done = ship->packed != NULL && deflate(&z, Z_FINISH) == Z_STREAM_END;
    *len = z.total_out;
    deflateEnd(&z);
    return done;
}

/* Returns true if the batch was accepted, or rejected permanently. */
static bool push_batch(struct ship *ship)
{
    char url[SENDER_URL_MAX], text[SENDER_TEXT_MAX], why[256] = "";
    size_t len;
    int status;
    bool done;

    if (!compress_batch(ship, &len)) {
        report_problem(ship, "there is no memory for a batch");
        return false;
    }
    snprintf(url, sizeof url, "%s/loki/api/v1/push", ship->url);
    status = sender_request(&ship->sender, url, ship->packed, len, text);
    /* A server whose clock is behind will accept the lines once its clock is corrected. */
    done = status / 100 == 2 || status == 413 ||
           (status == 400 && (strstr(text, "timestamp too new") == NULL ||
                              sources_have_future_lines(&ship->sources)));
    if (done && status / 100 != 2) /* a retry would fail too */
        fprintf(stderr, "agent-ship: %s refuses %zu lines, or some of them: status %d: %s\n",
                ship->server, ship->batch.lines, status, text);
    if (!done && status != 0)
        shorten_format(why, sizeof why, "logs wait for %.60s: status %d: %s", ship->server, status,
                       text);
    else if (!done)
        shorten_format(why, sizeof why, "logs wait for %.60s: %s", ship->server, text);
    report_problem(ship, why);
    return done;
}

static int back_off(struct ship *ship)
{
    int pause = ship->pause_ms;

    ship->url[0] = '\0'; /* the server may have moved by the next attempt */
    ship->pause_ms = (int)backoff_next(pause, PAUSE_MIN_MS, PAUSE_MAX_MS);
    return pause;
}

/* Sends a batch if there is one. Returns the milliseconds to wait before the next call. */
static int ship_next_batch(struct ship *ship)
{
    struct err err = {0};
    time_t now = time(NULL);
    bool durable = now - ship->durable_at >= DURABLE_S || now < ship->durable_at;

    batch_clear(&ship->batch);
    if (sources_scan(&ship->sources, &err) != ERR_NONE || !label_apps(ship) ||
        sources_read(&ship->sources, &ship->batch, &err) != ERR_NONE) {
        if (err.text[0] != '\0')
            report_problem(ship, err.text);
        return back_off(ship);
    }
    if (ship->batch.lines == 0)
        return POLL_MS;
    batch_end(&ship->batch);
    if (ship->url[0] == '\0')
        find_server(ship);
    if (ship->url[0] == '\0') {
        char text[256];
        snprintf(text, sizeof text, "logs wait for %.60s, which is not ready", ship->server);
        report_problem(ship, text);
        return back_off(ship);
    }
    if (!push_batch(ship))
        return back_off(ship);
    ship->pause_ms = PAUSE_MIN_MS;
    if (durable)
        ship->durable_at = now;
    sources_mark_sent(&ship->sources);
    if (sources_save(&ship->sources, durable, &err) != ERR_NONE)
        report_problem(ship, err.text);
    return ship->batch.body.size >= BATCH_BYTES ? 0 : POLL_MS;
}

int main(int argc, char **argv)
{
    struct ship ship = {.pause_ms = PAUSE_MIN_MS};
    struct pollfd agent = {.fd = STDIN_FILENO, .events = POLLIN};
    struct err err;
    int ready;

    if (argc != 7) {
        fprintf(stderr, "usage: agent-ship SOCKET LOGS POSITIONS COPY NODE SERVER\n");
        return 2;
    }
    ship.socket = argv[1];
    ship.server = argv[6];
    ship.sources = (struct sources){.logs = argv[2],
                                    .pods = PODS_FOLDER,
                                    .file = argv[3],
                                    .copy = argv[4],
                                    .node = argv[5],
                                    .lost = report_lost};
    if (sender_start(&ship.sender, &err) != ERR_NONE) {
        fprintf(stderr, "agent-ship: %s\n", err.text);
        return 1;
    }
    curl_global_init(CURL_GLOBAL_NOTHING);
    ship.curl = curl_easy_init();
    if (ship.curl == NULL) {
        fprintf(stderr, "agent-ship: there is no memory\n");
        return 1;
    }
    sources_open(&ship.sources);
    do
        ready = poll(&agent, 1, ship_next_batch(&ship));
    while (ready == 0 || (ready < 0 && errno == EINTR));
    if (sources_save(&ship.sources, true, &err) != ERR_NONE)
        fprintf(stderr, "agent-ship: %s\n", err.text);
    sources_close(&ship.sources);
    text_free(&ship.batch.body);
    free(ship.packed);
    curl_easy_cleanup(ship.curl);
    curl_global_cleanup();
    return 0;
}
