/* alert-sender: notifies people of the agents' alerts, without Prometheus. One instance runs in the
 * cluster; if its node fails, the replacement on another node reports that.
 *
 *     AGENT                           the agent's URL (http://127.0.0.1:8800)
 *     MAIL_TO, MAIL_FROM              addresses; MAIL_FROM defaults to MAIL_TO
 *     MAIL_SERVER                     HOST:PORT (localhost:25)
 *     MAIL_USER, MAIL_LOGIN           user (MAIL_TO) and password; no password, no login
 *     WEBHOOK_URL                     receives Alertmanager's JSON, plus "text" for chats
 *     NTFY_URL                        https://ntfy.sh/ and a topic
 *     TELEGRAM_TOKEN, TELEGRAM_CHAT   a bot's token and the chat's id
 *     POLL_INTERVAL                   seconds between two polls of the agent (5)
 *     HOME                            the folder that stores which alerts were sent
 *
 * It also reads the variables of workloads/lib/http/service.h; PORT defaults to 9094.
 * POST /v1/test sends a test message and returns the result for each channel. */
#include <curl/curl.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/sys/os_file.h"
#include "workloads/alert-sender/channel.h"
#include "workloads/lib/clock.h"
#include "workloads/lib/emit.h"
#include "workloads/lib/http/service.h"
#include "workloads/lib/stop.h"

#define TEST_POLL_MS 200   /* interval between checks whether a test was sent */
#define ANSWER_MAX 1048576 /* bytes of the agent's answer */

enum test { TEST_NONE, TEST_WANTED, TEST_DONE };

struct sender {
    struct service service;
    struct channels channels;
    char file[4096]; /* stores the alerts that were sent */
    char url[512];
    int64_t poll_s;
    bool agent_down;
    struct metric_family *messages;
    _Atomic int test;                           /* enum test */
    char tested[CHANNELS_MAX][CHANNEL_WHY_MAX]; /* results; written before TEST_DONE is stored */
    atomic_bool failing;                        /* a channel's last message failed */
};

static size_t append_answer(char *data, size_t size, size_t count, void *context)
{
    struct text *answer = context;

    (void)size; /* always 1 */
    return answer->size + count < ANSWER_MAX && text_append(answer, data, count) ? count : 0;
}

/* GETs the agent's alerts. Returns NULL on any failure. */
static json_t *fetch_alerts(const struct sender *sender)
{
    struct text answer = {0};
    CURL *curl = curl_easy_init();
    json_t *document = NULL;
    long status = 0;

    curl_easy_setopt(curl, CURLOPT_URL, sender->url);
    curl_easy_setopt(curl, CURLOPT_PROTOCOLS_STR, "http,https");
    curl_easy_setopt(curl, CURLOPT_TIMEOUT, 10L);
    curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, append_answer);
    curl_easy_setopt(curl, CURLOPT_WRITEDATA, &answer);
    if (curl_easy_perform(curl) == CURLE_OK)
        curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
    if (status == 200)
        document = json_loadb(answer.data, answer.size, 0, NULL);
    curl_easy_cleanup(curl);
    text_free(&answer);
    return document;
}

static void log_sent(struct sender *sender, const struct channel *channel, size_t count)
{
    bool done = channel->why[0] == '\0';
    const char *values[] = {channel_name(channel), done ? "sent" : "failed"};
    struct out *o =
        log_begin(sender->service.log, done ? LEVEL_INFO : LEVEL_ERROR, done ? "sent" : "not sent");

    metric_add(metric_with(sender->messages, values), 1);
    if (o == NULL)
        return;
    emit_key_string(o, "channel", channel_name(channel));
    emit_key_int(o, "alerts", (int64_t)count);
    if (!done)
        emit_key_string(o, "reason", channel->why);
    log_end(sender->service.log);
}

/* ---- remembering sent alerts across restarts ---- */

static void save_sent(const struct sender *sender)
{
    json_t *all = json_object();
    char *text;

    for (size_t i = 0; i < sender->channels.count; i++)
        json_object_set(all, channel_name(&sender->channels.list[i]),
                        sender->channels.list[i].sent);
    text = json_dumps(all, JSON_COMPACT);
    if (text == NULL || os_file_replace(AT_FDCWD, sender->file, text, strlen(text), 0644,
                                        OS_VOLATILE, NULL) != ERR_NONE)
        log_line(sender->service.log, LEVEL_WARNING, "cannot save which alerts were sent");
    free(text);
    json_decref(all);
}

static void load_sent(struct sender *sender)
{
    json_t *all = json_load_file(sender->file, 0, NULL);

    for (size_t i = 0; i < sender->channels.count; i++) {
        json_t *sent = json_object_get(all, channel_name(&sender->channels.list[i]));
        if (json_is_object(sent))
            json_object_update(sender->channels.list[i].sent, sent);
    }
    json_decref(all);
}

/* ---- sending ---- */

static void notify_channel(struct sender *sender, struct channel *channel, const json_t *alerts)
{
    struct news news;

    if (!news_find(alerts, channel->sent, &news))
        return;
    if (schedule_is_due(&channel->schedule, now_us() / 1000000, news_count(&news))) {
        if (channel_send(&sender->channels, channel, &news)) {
            json_decref(channel->sent);
            channel->sent = json_incref(news.sent);
            save_sent(sender);
            schedule_delivered(&channel->schedule);
        } else { /* + 1: the clock is rounded down */
            schedule_failed(&channel->schedule, now_us() / 1000000 + 1, channel->retry_after_s);
        }
        log_sent(sender, channel, news_count(&news));
    }
    news_free(&news);
}

static void poll_agent(struct sender *sender)
{
    json_t *document = fetch_alerts(sender);
    const json_t *alerts = json_object_get(document, "items");
    bool down = !json_is_array(alerts), failing = false;

    if (down != sender->agent_down)
        log_line(sender->service.log, down ? LEVEL_WARNING : LEVEL_INFO,
                 down ? "the agent does not answer" : "the agent answers");
    sender->agent_down = down;
    for (size_t i = 0; i < sender->channels.count; i++) {
        if (!down)
            notify_channel(sender, &sender->channels.list[i], alerts);
        failing = failing || sender->channels.list[i].why[0] != '\0';
    }
    atomic_store(&sender->failing, failing);
    json_decref(document);
}

static void send_test(struct sender *sender)
{
    json_t *alert =
        json_pack("{s:{s:s, s:s}, s:{s:s, s:s}}", "labels", "alertname", "Test", "severity", "info",
                  "annotations", "summary", "This is a test: alerts from Covey reach you", "next",
                  "No action is needed.");
    struct news news = {json_pack("[o]", alert), json_array(), NULL};

    for (size_t i = 0; i < sender->channels.count; i++) {
        struct channel *channel = &sender->channels.list[i];
        if (channel_send(&sender->channels, channel, &news))
            schedule_delivered(&channel->schedule);
        log_sent(sender, channel, 1);
        memcpy(sender->tested[i], channel->why, sizeof sender->tested[i]);
    }
    news_free(&news);
    atomic_store(&sender->test, TEST_DONE);
}

/* ---- HTTP ---- */

static void answer_test(struct request *request, void *context)
{
    struct sender *sender = context;
    struct out *o;

    if (atomic_load(&sender->test) != TEST_DONE) {
        request_defer(request, TEST_POLL_MS, answer_test);
        return;
    }
    o = reply_json(request, 200);
    emit_object(o);
    emit_key(o, "items");
    emit_array(o);
    for (size_t i = 0; i < sender->channels.count; i++) {
        emit_object(o);
        emit_key_string(o, "channel", channel_name(&sender->channels.list[i]));
        emit_key_string(o, "problem", sender->tested[i]);
        emit_object_end(o);
    }
    emit_array_end(o);
    emit_object_end(o);
}

static void handle_test(struct request *request, void *context)
{
    struct sender *sender = context;

    atomic_store(&sender->test, TEST_WANTED);
    request_defer(request, TEST_POLL_MS, answer_test);
}

/* Readiness fails while a channel fails, so that the cluster's status shows the problem. */
static void handle_readiness(struct request *request, void *context)
{
    struct sender *sender = context;

    if (atomic_load(&sender->failing))
        reply_problem(request, 503, NULL, "messages cannot be sent: the log says why");
    else
        handle_ready(request, context);
}

static int configure_sender(struct sender *sender)
{
    static const char *const labels[] = {"channel", "result", NULL};
    static const struct metric_spec spec = {
        METRIC_COUNTER, "alert_messages_total", "Messages to people", labels, NULL, 0};
    struct env *env = &sender->service.env;
    const char *agent = env_string(env, "AGENT", "http://127.0.0.1:8800");

    sender->poll_s = env_int(env, "POLL_INTERVAL", 5, 1, 3600);
    snprintf(sender->url, sizeof sender->url, "%.480s/v1/alerts", agent);
    snprintf(sender->file, sizeof sender->file, "%.4000s/told.json", env_string(env, "HOME", "."));
    channels_configure(&sender->channels, env);
    /* a test uses all channels */
    sender->service.config.timeout_s = (2 * CHANNELS_MAX + 1) * CHANNEL_TIMEOUT_S;
    return service_declare(&sender->service, &spec, 1, &sender->messages);
}

static void run_sender(struct sender *sender)
{
    int64_t seconds = 0;

    load_sent(sender);
    do {
        if (atomic_load(&sender->test) == TEST_WANTED)
            send_test(sender);
        if (seconds++ % sender->poll_s == 0)
            poll_agent(sender);
    } while (!stop_wait(1000000));
}

int main(void)
{
    static const struct route routes[] = {
        {"GET", "/metrics", handle_metrics, 0},
        {"GET", "/health", handle_health, 0},
        {"GET", "/ready", handle_readiness, 0},
        {"POST", "/v1/test", handle_test, 0},
    };
    static struct sender sender;
    int status = service_init(&sender.service, "alert-sender", 9094);

    curl_global_init(CURL_GLOBAL_DEFAULT);
    if (status == 0)
        status = configure_sender(&sender);
    if (status == 0)
        status = service_start(&sender.service, routes, sizeof routes / sizeof routes[0], &sender,
                               false);
    if (status == 0) {
        run_sender(&sender);
        status = service_stop(&sender.service);
    }
    service_free(&sender.service);
    for (size_t i = 0; i < sender.channels.count; i++)
        json_decref(sender.channels.list[i].sent);
    curl_global_cleanup();
    return status;
}
