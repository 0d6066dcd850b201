#include "proto/record/value_release.h"

FIELDS_CODEC(value_release, NULL, value_release_encode, value_release_decode);
