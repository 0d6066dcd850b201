/* Makes the Compose file of an app from an entry of a store (entry.h). Pure.
 *
 * This only takes rights away. Whatever else the entry asks for stays in the file, and is judged as
 * in any push: so it gets a folder, a device or a grant only from the app's settings. */
#ifndef COVEY_AGENTCTL_APPS_STORE_ADAPT_H
#define COVEY_AGENTCTL_APPS_STORE_ADAPT_H

#include <jansson.h>

#include "proto/base/err.h"
#include "proto/base/text.h"

/* The key of the file that says where it is from, and what the owner has chosen. It has the texts
 * "store", "url", "commit", "app", "web", "published" and "folders". This is a stored format. */
#define ADAPT_ORIGIN "x-covey-store"
#define ADAPT_WEB_TEXT 96
#define ADAPT_LIST_TEXT 512

struct adapt_input {
    const json_t *entry;
    const json_t *store;  /* with its "name", "url" and "commit" */
    const char *zone;     /* of the Pi's clock */
    const char *publish;  /* the outside numbers to open, with commas; "all"; or "" */
    bool has_own_folders; /* all of /DATA is in the app's data folder */
    json_t *variables;    /* by name, those that the app has or gets from its owner */
    const char *deployed; /* the file that this one replaces, or "" */
    void (*random)(void *bytes, size_t size);
};

struct adaptation { /* starts as {0}. Its lists are texts with commas */
    struct text compose;
    char web[ADAPT_WEB_TEXT];      /* for the setting source.web */
    char without[ADAPT_LIST_TEXT]; /* for source.without: optional hardware */
    char published[ADAPT_LIST_TEXT], closed[ADAPT_LIST_TEXT]; /* outside numbers */
    char empty[ADAPT_LIST_TEXT];                              /* variables without a value */
    char needed[ADAPT_LIST_TEXT]; /* passwords that the owner must give */
    char kept[ADAPT_LIST_TEXT];   /* variables that keep the secret which the store has published */
    char logins[ADAPT_LIST_TEXT]; /* those of .secrets that a person may have to type */
    json_t *secrets;              /* new values by name, in place of the other published ones */
    bool has_shared_folders;      /* it mounts a folder that the apps of CasaOS share */
};

/* Free @adaptation after an error too. Errors: ERR_INVALID, ERR_NOMEM. */
int adapt_entry(const struct adapt_input *input, struct adaptation *adaptation, struct err *err);
void adaptation_free(struct adaptation *adaptation);

/* ---- for the files of this folder ---- */

/* Adds @item to a list of struct adaptation, unless it has it or is full. */
void adapt_list_add(char list[ADAPT_LIST_TEXT], const char *item);
bool adapt_list_has(const char *list, const char *item);

/* A new string: @text with @replacement for each @word. NULL: there is no memory. */
json_t *adapt_replace(const char *text, const char *word, const char *replacement);

/* adapt_variables.c: changes the environment of the services of @compose. @main is one of them. */
void adapt_variables(const struct adapt_input *input, json_t *compose, json_t *main,
                     struct adaptation *adaptation);

#endif
