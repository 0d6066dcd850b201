/* Notification channels: mail, a webhook, ntfy and Telegram. */
#ifndef COVEY_WORKLOADS_ALERT_CHANNEL_H
#define COVEY_WORKLOADS_ALERT_CHANNEL_H

#include "workloads/alert-sender/news.h"
#include "workloads/alert-sender/schedule.h"
#include "workloads/lib/env.h"

#define CHANNELS_MAX 4
#define CHANNEL_TIMEOUT_S 30 /* for sending one message */
#define CHANNEL_WHY_MAX 256

enum channel_type { CHANNEL_MAIL, CHANNEL_WEBHOOK, CHANNEL_NTFY, CHANNEL_TELEGRAM };

struct channel {
    enum channel_type type;
    json_t *sent; /* the alerts that were sent, as news_find takes them */
    struct schedule schedule;
    int64_t retry_after_s;     /* what the server asked for when the last message failed, or 0 */
    char why[CHANNEL_WHY_MAX]; /* why the last message failed, or "" */
};

struct channels {
    struct channel list[CHANNELS_MAX]; /* those that are configured */
    size_t count;
    const char *mail_to, *mail_from, *mail_server, *mail_user, *mail_login;
    const char *webhook_url, *ntfy_url;
    const char *telegram_token, *telegram_chat, *telegram_url;
};

const char *channel_name(const struct channel *channel); /* "ntfy" */

void channels_configure(struct channels *channels, struct env *env);

/* Sends one message and blocks. If the server rejects it, a brief one is sent in its place, so that
 * no text can block later alerts. False: it must be retried, and channel->why has the reason. */
bool channel_send(const struct channels *channels, struct channel *channel,
                  const struct news *news);

#endif
