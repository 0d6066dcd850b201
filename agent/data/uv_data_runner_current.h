/* The part of machine/io.h for current copies. @io is a struct data_runner. */
#ifndef COVEY_DATA_UV_DATA_RUNNER_CURRENT_H
#define COVEY_DATA_UV_DATA_RUNNER_CURRENT_H

#include "agent/data/uv_data_runner.h"

int data_scan_folder(void *io, const char *instance, data_scanned *done, void *context,
                     struct err *err);
int data_use_current(void *io, const char *instance, const struct value_current *copy,
                     data_done *done, void *context, struct err *err);
int data_keep_current(void *io, const char *instance, const struct value_current *copy,
                      data_done *done, void *context, struct err *err);
int data_drop_current(void *io, const char *instance, const struct value_current *copy,
                      enum data_fate fate, data_done *done, void *context, struct err *err);

#endif
