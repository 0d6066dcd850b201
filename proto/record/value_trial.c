#include "proto/record/value_trial.h"

FIELDS_CODEC(value_holdup, NULL, value_holdup_encode, value_holdup_decode);
FIELDS_CODEC(value_culprit, NULL, value_culprit_encode, value_culprit_decode);
