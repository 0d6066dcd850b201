#include "proto/record/value_certificates.h"

FIELDS_CODEC(value_certificates, NULL, value_certificates_encode, value_certificates_decode);
