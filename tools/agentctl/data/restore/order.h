/* What the owner has asked agentctl restore for. The command line is read here, and nowhere else.
 * Pure. Texts are borrowed from the line, and one that is missing is NULL. */
#ifndef COVEY_AGENTCTL_RESTORE_ORDER_H
#define COVEY_AGENTCTL_RESTORE_ORDER_H

#include "proto/base/err.h"
#include "tools/agentctl/lib/options.h"

#define ORDER_TIME_TEXT 128

enum order_kind {
    ORDER_NEWEST, /* the newest data for each folder of .name that is lost */
    ORDER_ID,     /* a point, a copy, a folder that is out of use, or the app's former name */
    ORDER_TIME,
    ORDER_UNDO,
    ORDER_EMPTY,
    ORDER_EXPORT,
    ORDER_ALL,         /* the newest data for all that wait and have a current copy */
    ORDER_ACCEPT_LOSS, /* .name, or with .is_for_all everything, starts on the data that is here */
    ORDER_SNAPSHOT,    /* for .name, or else for all that have lost their data */
    ORDER_SHEET,       /* .name, if there is one, replaces the sheet's destination */
    ORDER_IDENTITY,    /* .name is a repository */
    ORDER_NODE,        /* .name is a file from agentctl backup */
    ORDER_LIST,
    ORDER_VERIFY,
    ORDER_CANCEL,
    ORDER_KINDS,
};

struct order {
    enum order_kind kind;
    const char *name; /* an app, a workload, an instance or a name of k3s */
    const char *id;
    char time[ORDER_TIME_TEXT]; /* as it was typed */
    const char *only, *file, *into;
    const char *node, *snapshot;
    const char *from; /* the path of an export, or a repository */
    bool is_for_all, is_dry, is_forced, is_confirmed, keeps_code;
};

/* @names_file: the first argument is a file that exists. Errors: ERR_USAGE, with a text that
 * follows the command's name. */
int order_parse(const struct command_line *line, bool names_file, struct order *order,
                struct err *err);

/* The first option of @order that only a restore point can follow, or NULL. */
const char *order_find_option_of_points(const struct order *order);

#endif
