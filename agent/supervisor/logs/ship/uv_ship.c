#include "agent/supervisor/logs/ship/uv_ship.h"

#include <stdio.h>
#include <string.h>

#include "proto/base/shorten.h"

/* Shows @what as a problem in the cluster's status; NULL clears it. */
static void report_trouble(struct ship *ship, const char *what)
{
    queue_trouble(ship->queue, "logs-sent", what);
}

static void on_line(void *context, const char *line)
{
    report_trouble(context, strncmp(line, "! ", 2) == 0 ? line + 2 : NULL);
}

static void on_ended(void *context, const char *why)
{
    char what[VALUE_REASON_MAX];

    shorten_format(what, sizeof what, "logs are not sent: agent-ship: %s", why);
    report_trouble(context, what);
}

int ship_open(struct ship *ship, struct err *err)
{
    const struct uv_helper_config config = {.output = on_line, .ended = on_ended, .context = ship};

    return uv_helper_create(ship->self->loop, &config, &ship->helper, err);
}

void ship_sync(struct ship *ship)
{
    const struct desired *desired = node_desired(ship->self->node);
    const char *to = desired != NULL ? desired->logs_to : NULL;
    const struct config *config = ship->self->config;
    char agent[4096], logs[4096], positions[4096], copy[4096];
    const char *const args[] = {ship->program,    agent, logs, positions, copy,
                                ship->self->name, to,    NULL};
    struct err err;

    snprintf(agent, sizeof agent, "%.4000s/agent.sock", config->run_dir);
    snprintf(logs, sizeof logs, "%.4000s/logs", config->state_dir);
    snprintf(positions, sizeof positions, "%.4000s/logs-sent", config->run_dir);
    snprintf(copy, sizeof copy, "%.4000s/logs-sent", config->state_dir);
    if (uv_helper_run(ship->helper, to != NULL ? args : NULL, &err) != ERR_NONE)
        journal_report(ship->journal, EFFECT_ERROR, "logs-sent", "%s", err.text);
    if (to == NULL)
        report_trouble(ship, NULL);
}

void ship_close(struct ship *ship)
{
    uv_helper_close(ship->helper);
    ship->helper = NULL;
}
