/* What the files of this folder share. */
#ifndef COVEY_DATA_POINTS_UV_POINT_RUNNER_INSIDE_H
#define COVEY_DATA_POINTS_UV_POINT_RUNNER_INSIDE_H

#include "agent/core/points.h"
#include "agent/data/listing.h"
#include "agent/data/machine/hold.h"
#include "agent/data/points/uv_point_runner.h"
#include "proto/base/text.h"
#include "proto/wire/points.h"

/* uv_point_runner.c: the newest job of @app, or NULL. */
struct agent_job *point_jobs_find(const struct point_runner *runner, const char *app);

/* uv_point_runner_holds.c */
int point_hold_begin(struct point_runner *runner, const json_t *request, struct err *err);
/* Whether @hold only accompanies that of the restored app, and so has no job of its own. */
bool point_hold_is_for_other(const struct point_runner *runner, const struct data_hold *hold);
void point_hold_end(struct point_runner *runner, struct data_hold *hold);
void point_hold_ask_owner(struct point_runner *runner, const struct data_hold *hold);
/* Gives this node's own @hold to the present peers that lack it. */
void point_hold_extend(struct point_runner *runner, const struct data_hold *hold);
void point_holds_load(struct point_runner *runner);

#endif
