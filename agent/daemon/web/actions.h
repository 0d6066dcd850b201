/* The actions of the page. Each is one row of action_table.c, which has a form and the command of
 * the ssh login that it stands for. The login decides whether a device may run it. Pure. */
#ifndef COVEY_WEB_ACTIONS_H
#define COVEY_WEB_ACTIONS_H

#include <jansson.h>

#include "proto/base/access_key.h"
#include "proto/base/err.h"

#define ACTION_FIELDS_MAX 6
#define ACTION_LINE_MAX 256    /* bytes of a command as it is shown, or as advice names it */
#define ACTION_SUMMARY_MAX 100 /* and as an event has it */
#define ACTION_VALUE_MAX 16384 /* bytes of a field that becomes an argument */

/* A form names its row in the field "action", or has a whole command in this one. */
#define ACTION_LINE_FIELD "line"
#define ACTION_CONFIRMED_FIELD "confirmed"

/* Where the page has the form of an action. */
enum action_group {
    ACTION_ELSEWHERE, /* only where a view or the status names its command */
    ACTION_DAILY,     /* this and the following ones are in an app's view */
    ACTION_VARIABLES,
    ACTION_ACCESS,
    ACTION_LIMITS,
    ACTION_RELEASES,
    ACTION_DATA,
    ACTION_FILES,
    ACTION_REMOVAL,
    ACTION_NEW_APP, /* in the view of all apps */
    ACTION_ALERTS,  /* this and the next are in the overview, until it is set up or declined */
    ACTION_OFFSITE,
    ACTION_GROUPS
};

enum action_need {
    ACTION_IF_RUNNING = 1 << 0,
    ACTION_IF_STOPPED = 1 << 1,
    ACTION_IF_IMAGE = 1 << 2,
    ACTION_IF_COMPOSE = 1 << 3,
    ACTION_IF_CLUSTER_KEY = 1 << 4 /* the Pi that serves the page has it */
};

enum action_field_type {
    ACTION_TEXT,
    ACTION_SECRET,
    ACTION_TEXT_AREA, /* only as standard input */
    ACTION_UPLOAD,    /* likewise: a file, which app.js sends to PAGE_UPLOAD_PATH */
    ACTION_NODE,      /* one of the Pis */
    ACTION_CHECKBOX,  /* for the field of an override */
};

enum action_result { /* what the command prints */
                     ACTION_MESSAGES,
                     ACTION_LISTING,    /* of files APP list {path} */
                     ACTION_FILE,       /* of files APP get {path} */
                     ACTION_DOWNLOAD,   /* likewise, but it goes straight to the browser */
                     ACTION_STORE_APPS, /* this and the following ones are JSON, for page_add_app.c
                                         */
                     ACTION_STORE_APP,
                     ACTION_STORE,
                     ACTION_COMPOSE_FILE,
                     ACTION_DEPLOYMENT, /* also if it has failed */
};

struct action_field {
    const char *name;    /* NULL after the last */
    const char *label;   /* NULL: only the form after a result has this field */
    const char *example; /* may be NULL */
    enum action_field_type type;
    bool is_optional;
};

/* In .words and .question, {NAME} stands for the value of a field, which never becomes several
 * words or an option. An app's view sets {app} itself. A word that is only an empty optional field
 * is left out, and so is the option before it. */
struct action {
    const char *id;
    const char *label; /* of its button */
    const char *words;
    enum action_group group;
    unsigned needs; /* a set of enum action_need */
    struct action_field fields[ACTION_FIELDS_MAX + 1];
    const char *input;    /* the field that becomes standard input, or NULL */
    const char *env;      /* a field that follows it as a .env does for compose up, or NULL */
    const char *question; /* is asked first, and names what may be lost; or NULL */
    const char *preview;  /* an option with which the command runs before the question, or NULL */
    const char *consent;  /* an option that is added once the question is answered, or NULL */
    enum action_result result;
    bool only_shows;      /* it changes nothing, so it makes no event */
    bool keeps_input;     /* the page shows it again if the command fails */
    bool is_per_workload; /* an app has a form for each, with that one's name as {app} */
    bool is_rescue;       /* the headline has a large button for it */
};

const struct action *action_at(size_t index);     /* NULL after the last */
const struct action *action_find(const char *id); /* or NULL */
const char *action_group_title(enum action_group group);

/* The row whose words are @line, with or without its consent, or else one that takes any command.
 * Its fields are added to @form, which may be NULL. */
const struct action *action_match(const char *line, json_t *form);

/* Whether a button for @line makes sense with these @rights. It is only a forecast of what the
 * login will say. A field may stand in @line, as in .words. */
bool action_is_offered(const struct access_key *rights, const char *line);

/* An override is --yes or --force. A form adds one to its command by the field "yes" or "force".
 * Returns the field for the override that @output, of the failed command @line, asks for; or NULL.
 * This only offers a button: the owner reads that output, and decides. */
const char *action_find_override(const char *line, const char *output);

/* Writes @pattern with the fields of @form. What does not fit is cut off. */
void action_fill(const char *pattern, const json_t *form, char *text, size_t size);

enum action_step { ACTION_ASK, ACTION_PREVIEW, ACTION_RUN };

struct action_call {
    const struct action *action;
    enum action_step step;
    bool only_shows;
    json_t *words;     /* an array of strings */
    const char *input; /* borrowed from the form; "" if there is none */
    bool is_upload;    /* the input is the body of the request instead */
    json_t *form;      /* the fields that make up the words, to send them again */
    char line[ACTION_LINE_MAX];
    char summary[ACTION_SUMMARY_MAX]; /* without the values, because everybody can read events */
};

/* Decides what the submitted @form runs. Call action_call_free after a failure too. Errors, with a
 * sentence for the page: ERR_INVALID, ERR_NOMEM. */
int action_prepare(json_t *form, struct action_call *call, struct err *err);
void action_call_free(struct action_call *call);

#endif
