#include "proto/record/value_pair.h"

FIELDS_CODEC(value_pair, NULL, value_pair_encode, value_pair_decode);
