#include "workloads/alert-sender/news.h"

#include <stdio.h>
#include <string.h>

#include "proto/base/unicode.h"

#define TITLE_SUMMARY_MAX 150
#define SENTENCE_MAX 500
#define LAST_LINE_MAX 80

static const char *get_string(const json_t *alert, const char *part, const char *name)
{
    const char *text = json_string_value(json_object_get(json_object_get(alert, part), name));

    return text != NULL ? text : "";
}

/* The precision for "%.*s" that cuts no character, which would make the text invalid in JSON. */
static int fitting(const char *text, size_t max)
{
    return (int)utf8_prefix(text, strlen(text), max);
}

/* Writes the alert's name and subject, such as "PiAway pi2". */
static void write_key(const json_t *alert, char key[512])
{
    const json_t *value;
    const char *name;
    size_t used = (size_t)snprintf(key, 512, "%.200s", get_string(alert, "labels", "alertname"));

    json_object_foreach((json_t *)json_object_get(alert, "labels"), name, value)
    {
        if (strcmp(name, "alertname") != 0 && strcmp(name, "severity") != 0 &&
            json_is_string(value))
            snprintf(key + used, 512 - used, " %.*s", fitting(json_string_value(value), 200),
                     json_string_value(value));
    }
}

static bool is_critical(const json_t *alert)
{
    return strcmp(get_string(alert, "labels", "severity"), "critical") == 0;
}

static bool find_new(const json_t *alerts, const json_t *sent, struct news *news)
{
    const json_t *alert;
    bool done = true;
    char key[512];
    size_t i, critical = 0;

    json_array_foreach(alerts, i, alert)
    {
        json_t *known;
        write_key(alert, key);
        known = json_object_get(sent, key);
        if (known != NULL) {
            done = json_object_set(news->sent, key, known) == 0 && done;
        } else if (json_is_true(json_object_get(alert, "fires"))) {
            size_t at = is_critical(alert) ? critical++ : json_array_size(news->firing);
            done = json_array_insert(news->firing, at, (json_t *)alert) == 0 && done;
            done = json_object_set(news->sent, key, (json_t *)alert) == 0 && done;
        }
    }
    return done;
}

bool news_find(const json_t *alerts, const json_t *sent, struct news *news)
{
    json_t *alert;
    const char *key;
    bool done;

    *news = (struct news){json_array(), json_array(), json_object()};
    done = news->firing != NULL && news->resolved != NULL && news->sent != NULL &&
           find_new(alerts, sent, news);
    json_object_foreach((json_t *)sent, key, alert)
    {
        if (json_object_get(news->sent, key) == NULL)
            done = json_array_append(news->resolved, alert) == 0 && done;
    }
    if (!done)
        news_free(news);
    return done;
}

void news_free(struct news *news)
{
    json_decref(news->firing);
    json_decref(news->resolved);
    json_decref(news->sent);
    *news = (struct news){0};
}

size_t news_count(const struct news *news)
{
    return json_array_size(news->firing) + json_array_size(news->resolved);
}

static const json_t *get_alert(const struct news *news, size_t index, bool *resolved)
{
    size_t firing = json_array_size(news->firing);

    *resolved = index >= firing;
    return *resolved ? json_array_get(news->resolved, index - firing)
                     : json_array_get(news->firing, index);
}

static void write_title(const struct news *news, char title[NEWS_TITLE_MAX])
{
    bool resolved;
    const char *summary = get_string(get_alert(news, 0, &resolved), "annotations", "summary");
    size_t len = (size_t)snprintf(title, NEWS_TITLE_MAX, "%s%.*s", resolved ? "Resolved: " : "",
                                  fitting(summary, TITLE_SUMMARY_MAX), summary);

    if (news_count(news) > 1)
        snprintf(title + len, NEWS_TITLE_MAX - len, ", and %zu more", news_count(news) - 1);
}

const char *news_page(const struct news *news)
{
    const char *url = get_string(json_array_get(news->firing, 0), "annotations", "page");
    bool is_plain = url[strspn(url, "abcdefghijklmnopqrstuvwxyz0123456789.-:/")] == '\0';

    return is_plain && strlen(url) < NEWS_PAGE_MAX ? url : "";
}

void news_write(const struct news *news, char title[NEWS_TITLE_MAX], char text[NEWS_TEXT_MAX])
{
    size_t used = 0;

    write_title(news, title);
    text[0] = '\0';
    for (size_t i = 0; i < news_count(news); i++) {
        bool resolved;
        const json_t *alert = get_alert(news, i, &resolved);
        const char *summary = get_string(alert, "annotations", "summary");
        const char *next = resolved ? "" : get_string(alert, "annotations", "next");
        size_t room = NEWS_TEXT_MAX - LAST_LINE_MAX - used;
        size_t len =
            (size_t)snprintf(text + used, room, "%s%.*s.%s%.*s\n", resolved ? "Resolved: " : "",
                             fitting(summary, SENTENCE_MAX), summary, resolved ? "" : " ",
                             fitting(next, SENTENCE_MAX), next);

        if (len >= room) {
            snprintf(text + used, LAST_LINE_MAX,
                     "And %zu more. Run agentctl alerts to list them.\n", news_count(news) - i);
            return;
        }
        used += len;
    }
    if (news_page(news)[0] != '\0')
        snprintf(text + used, LAST_LINE_MAX, "At home: %s\n", news_page(news));
}

void news_write_brief(const struct news *news, char title[NEWS_TITLE_MAX], char text[NEWS_TEXT_MAX])
{
    snprintf(title, NEWS_TITLE_MAX, "Covey alerts: %zu new, %zu resolved",
             json_array_size(news->firing), json_array_size(news->resolved));
    snprintf(text, NEWS_TEXT_MAX,
             "%s. The server rejected the full message. Run agentctl alerts to list them.\n",
             title);
}
