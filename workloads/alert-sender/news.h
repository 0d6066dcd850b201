/* Finds the alerts that a channel has not yet reported as firing or as resolved. Pure. */
#ifndef COVEY_WORKLOADS_ALERT_NEWS_H
#define COVEY_WORKLOADS_ALERT_NEWS_H

#include <jansson.h>
#include <stdbool.h>

#define NEWS_TITLE_MAX 200
#define NEWS_PAGE_MAX 64
#define NEWS_TEXT_MAX 4000 /* bytes; ntfy and Telegram accept 4,096 */

struct news {
    json_t *firing;   /* firing alerts that have not been sent yet */
    json_t *resolved; /* sent alerts that are now resolved */
    json_t *sent;     /* the set of sent alerts, once this news has been delivered */
};

/* @alerts holds the items of the agent's /v1/alerts, and @sent the alerts sent so far, keyed by
 * name and subject. False: out of memory. */
bool news_find(const json_t *alerts, const json_t *sent, struct news *news);
void news_free(struct news *news);

/* Returns the number of changes to send. */
size_t news_count(const struct news *news);

/* The URL of the page on which the owner can act, if an alert fires; or "". */
const char *news_page(const struct news *news);

/* Writes a title such as "pi2 does not answer, and 1 more", and one line per alert, the critical
 * ones first. A last line counts those that do not fit. */
void news_write(const struct news *news, char title[NEWS_TITLE_MAX], char text[NEWS_TEXT_MAX]);

/* Writes only the number of alerts, for a server that has rejected the full message. */
void news_write_brief(const struct news *news, char title[NEWS_TITLE_MAX],
                      char text[NEWS_TEXT_MAX]);

#endif
