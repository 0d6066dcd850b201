/* The parts that the page is made of; only page*.c see them. */
#ifndef COVEY_WEB_PAGE_PARTS_H
#define COVEY_WEB_PAGE_PARTS_H

#include "agent/daemon/web/html.h"
#include "agent/daemon/web/page.h"

#define PAGE_URL_MAX 512

extern const struct page_asset page_assets[]; /* made by cmake/embed.cmake */
extern const size_t page_asset_count;

/* How a state looks: a tone (colour), a symbol and a word. */
struct page_look {
    const char *tone;   /* "ok", "warn", "bad", "busy", "idle" */
    const char *symbol; /* of the sprite */
    const char *word;
};

struct page_look page_look_node(enum status_member_state state);
struct page_look page_look_instance(const struct status_instance *instance);
struct page_look page_look_result(const char *result); /* of a commit or a release */
const struct status_node *page_find_node(const struct status *status, node_id id); /* or NULL */
/* Writes @advice with its commands as code, in the form that works on the reader's computer. */
void page_advice(struct html *html, const struct status *status, const struct advice *advice);
void page_advice_for(struct html *html, const char *login_node, const struct advice *advice);
/* Writes a line with @purpose and a command to copy. @format has the words after "agentctl". */
void page_command(struct html *html, const struct page *page, const char *purpose,
                  const char *format, ...) __attribute__((format(printf, 4, 5)));
/* Writes the name of @app, as a link if it has a view. */
void page_app_link(struct html *html, const struct status *status, const char *app);

/* page_app.c: whether commands have made @app, so that settings, stop and start change it. */
bool page_app_has_settings(const struct status *status, const char *app);
/* Writes the way to start @app, of which nothing runs; nothing if no command does that. */
void page_app_start(struct html *html, const struct page *page, const char *app);

/* page_actions.c. The attributes of a field in which a phone must correct nothing: */
#define PAGE_PLAIN_TEXT "autocapitalize=\"none\" autocorrect=\"off\" spellcheck=\"false\""
/* The words after "agentctl" or "ssh covey@PI" in @command, if @reader gets a button for it. */
const char *page_offered_line(const struct page_reader *reader, const char *command);
void page_line_button(struct html *html, const char *look, const char *line, const char *label);
/* Opens the form of @action, with the strings of the object @hidden, which may be NULL. */
void page_form_begin(struct html *html, const struct action *action, const json_t *hidden);
/* The one button that brings apps back, if the summary names such a command. */
void page_rescue(struct html *html, const struct page *page, const struct summary *summary);
void page_app_actions(struct html *html, const struct page *page); /* needs page->app */
void page_new_app(struct html *html, const struct page *page);

/* Reminds of alerts and off-site backups, with their forms if the reader may use them. */
void page_precautions(struct html *html, const struct page *page);

/* page_files.c: task->data, as a listing or as a file; or task->input, which was not saved. */
void page_files(struct html *html, const struct page_task *task);

/* page_add_app.c: task->data, if it is of a store or a Compose file, with the next form. */
void page_add_app(struct html *html, const struct page *page, const struct page_task *task);
bool page_add_app_explains(const struct page_task *task); /* all that its output says */

/* page_dialogs.c */
const char *page_dialog_title(const struct page_dialog *dialog);
void page_dialog(struct html *html, const struct page *page, const struct page_dialog *dialog);
void page_running_tasks(struct html *html, const struct page *page);

/* page_app*.c: they need page->app. */
void page_app(struct html *html, const struct page *page);
void page_app_releases(struct html *html, const struct page *page);
void page_app_points(struct html *html, const struct page *page);
void page_app_failure(struct html *html, const struct page *page);
/* The app's workload after @previous; NULL stands before the first and after the last. */
const struct status_app *page_next_workload(const struct page *page,
                                            const struct status_app *previous);

/* page_overview.c */
void page_app_glance(struct html *html, const struct page *page, const char *app); /* its tile */
void page_app_links(struct html *html, const struct page *page, const char *app);
void page_overview(struct html *html, const struct page *page);

/* page_history.c: a line of the last 24 hours with its name and newest value; nothing if nothing is
 * known. */
void page_trend(struct html *html, const struct page *page, enum history_metric what,
                const char *subject);
/* A bar with one segment per half hour, and the share of samples in which @app was up. */
void page_availability(struct html *html, const struct page *page, const char *app);

/* page_overview.c: "Last backup: 5 min ago". */
void page_last_backup(struct html *html, const struct status *status, const struct status_app *app);

/* page_proxy.c */
void page_proxy(struct html *html, const struct page *page);
/* Where a browser finds what @route leads to; false: it speaks something else, no address is
 * held, or it has only a wildcard or a loopback address. */
bool page_route_url(const struct status *status, const json_t *route, char url[PAGE_URL_MAX]);
const char *page_json_text(const json_t *object, const char *name); /* or "" */

void page_data(struct html *html, const struct page *page);         /* page_data.c */
void page_topology(struct html *html, const struct status *status); /* page_topology.c */
void page_net(struct html *html, const struct status *status);      /* page_net.c */
void page_deployments(struct html *html, const struct page *page);  /* page_deploy.c */
/* page_log.c */
void page_log_card(struct html *html, const struct page_log *log);
/* Opens a card in which the browser follows the workload @name, or another one of page->app. */
void page_log_of_app(struct html *html, const struct page *page, const char *name);
void page_log_lines(struct html *html, const struct page_log *log);
/* page_flock.c */
void page_nodes(struct html *html, const struct page *page);
void page_past(struct html *html, const struct page *page);
void page_vips(struct html *html, const struct page *page);
void page_commit(struct html *html, const struct status *status);
/* page_work.c */
void page_workload(struct html *html, const struct page *page, const struct status_app *a);
void page_workloads(struct html *html, const struct page *page);
/* What fires, and what to do; where nothing does, the troubles of nodes. */
void page_alerts(struct html *html, const struct page *page);
void page_drift(struct html *html, const struct status *status);
void page_waiting(struct html *html, const struct status *status);
/* At most @most events; @now in Unix seconds, 0: unknown. */
void page_events(struct html *html, const struct page *page, size_t most);

#endif
