/* The last lines of an app's push: where its data and the copy are, and what happens if a Pi is
 * off. Pure. */
#ifndef COVEY_AGENTCTL_APPS_SUMMARY_H
#define COVEY_AGENTCTL_APPS_SUMMARY_H

#include "agent/data/listing.h"
#include "agent/desired/desired.h"
#include "proto/base/text.h"

/* @list has all instances, also those without data. */
void summary_describe_app(const struct desired *desired, const char *app,
                          const struct listing *list, struct text *out);

/* Appends a line for each folder that a removed app has left under the name of the new @app. */
void summary_describe_leftovers(const char *app, const struct listing *list, struct text *out);

#endif
