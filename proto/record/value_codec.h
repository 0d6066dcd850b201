/* The values of records to and from bytes: msgpack arrays, one form per value, as in wire/codec.h.
 * The table below each struct lists its fields.
 *
 * The records of releases up to 0.5 are strict: a value with a field more or fewer is not taken. A
 * new fact about one needs a new key, which older agents keep and pass on without reading it. Later
 * records are extensible (fields.h).
 *
 * Encoding returns ERR_LIMIT if the value is longer than @cap, ERR_INVALID if decoding would refuse
 * it, with @len 0. In texts for people (subject, reason, version) what is no UTF-8 or a control
 * character is replaced. A buffer of RECORD_VALUE_MAX holds every value but that of a node with
 * many long labels. Decoding returns ERR_INVALID for what is malformed or out of the ranges of
 * value.h; the value is unspecified then. */
#ifndef COVEY_RECORD_VALUE_CODEC_H
#define COVEY_RECORD_VALUE_CODEC_H

#include <stddef.h>
#include <stdint.h>

#include "proto/record/value.h"
#include "proto/record/value_k3s.h"
#include "proto/wire/keys.h"

/* For code that handles any value: value_NAME_codec belongs to struct value_NAME (fields.h). */
extern const struct value_codec value_adopted_codec, value_certificates_codec, value_clients_codec,
    value_copies_codec, value_cron_codec, value_culprit_codec, value_data_codec, value_proxy_codec,
    value_drift_codec, value_failure_codec, value_head_codec, value_holdup_codec,
    value_instance_codec, value_k3s_codec, value_keys_codec, value_load_codec, value_node_codec,
    value_object_codec, value_pair_codec, value_paths_codec, value_pool_codec, value_register_codec,
    value_release_codec, value_service_codec, value_services_codec, value_stage_codec,
    value_standing_codec, value_suspend_codec, value_trouble_codec, value_turn_codec,
    value_vip_codec, value_voters_codec;

int value_head_encode(const struct value_head *v, uint8_t *out, size_t cap, size_t *len);
int value_head_decode(const uint8_t *data, size_t len, struct value_head *v);

int value_node_encode(const struct value_node *v, uint8_t *out, size_t cap, size_t *len);
int value_node_decode(const uint8_t *data, size_t len, struct value_node *v);


int value_instance_encode(const struct value_instance *v, uint8_t *out, size_t cap, size_t *len);
int value_instance_decode(const uint8_t *data, size_t len, struct value_instance *v);

int value_vip_encode(const struct value_vip *v, uint8_t *out, size_t cap, size_t *len);
int value_vip_decode(const uint8_t *data, size_t len, struct value_vip *v);

int value_clients_encode(const struct value_clients *v, uint8_t *out, size_t cap, size_t *len);
int value_clients_decode(const uint8_t *data, size_t len, struct value_clients *v);

int value_voters_encode(const struct value_voters *v, uint8_t *out, size_t cap, size_t *len);
int value_voters_decode(const uint8_t *data, size_t len, struct value_voters *v);

int value_adopted_encode(const struct value_adopted *v, uint8_t *out, size_t cap, size_t *len);
int value_adopted_decode(const uint8_t *data, size_t len, struct value_adopted *v);
int value_stage_encode(const struct value_stage *v, uint8_t *out, size_t cap, size_t *len);
int value_stage_decode(const uint8_t *data, size_t len, struct value_stage *v);
int value_register_encode(const struct value_register *v, uint8_t *out, size_t cap, size_t *len);
int value_register_decode(const uint8_t *data, size_t len, struct value_register *v);

int value_load_encode(const struct value_load *v, uint8_t *out, size_t cap, size_t *len);
int value_load_decode(const uint8_t *data, size_t len, struct value_load *v);
int value_proxy_encode(const struct value_proxy *v, uint8_t *out, size_t cap, size_t *len);
int value_proxy_decode(const uint8_t *data, size_t len, struct value_proxy *v);

int value_keys_encode(const struct value_keys *v, uint8_t *out, size_t cap, size_t *len);
int value_keys_decode(const uint8_t *data, size_t len, struct value_keys *v);

int value_suspend_encode(const struct value_suspend *v, uint8_t *out, size_t cap, size_t *len);
int value_suspend_decode(const uint8_t *data, size_t len, struct value_suspend *v);

int value_pool_encode(const struct value_pool *v, uint8_t *out, size_t cap, size_t *len);
int value_pool_decode(const uint8_t *data, size_t len, struct value_pool *v);

int value_drift_encode(const struct value_drift *v, uint8_t *out, size_t cap, size_t *len);
int value_drift_decode(const uint8_t *data, size_t len, struct value_drift *v);

int value_trouble_encode(const struct value_trouble *v, uint8_t *out, size_t cap, size_t *len);
int value_trouble_decode(const uint8_t *data, size_t len, struct value_trouble *v);

int value_paths_encode(const struct value_paths *v, uint8_t *out, size_t cap, size_t *len);
int value_paths_decode(const uint8_t *data, size_t len, struct value_paths *v);

int value_k3s_encode(const struct value_k3s *v, uint8_t *out, size_t cap, size_t *len);
int value_k3s_decode(const uint8_t *data, size_t len, struct value_k3s *v);
int value_object_encode(const struct value_object *v, uint8_t *out, size_t cap, size_t *len);
int value_object_decode(const uint8_t *data, size_t len, struct value_object *v);

int value_services_encode(const struct value_services *v, uint8_t *out, size_t cap, size_t *len);
int value_services_decode(const uint8_t *data, size_t len, struct value_services *v);
int value_service_encode(const struct value_service *v, uint8_t *out, size_t cap, size_t *len);
int value_service_decode(const uint8_t *data, size_t len, struct value_service *v);

int value_turn_encode(const struct value_turn *v, uint8_t *out, size_t cap, size_t *len);
int value_turn_decode(const uint8_t *data, size_t len, struct value_turn *v);

int value_cron_encode(const struct value_cron *v, uint8_t *out, size_t cap, size_t *len);
int value_cron_decode(const uint8_t *data, size_t len, struct value_cron *v);

/* The admission that a head carries, and a head with that admission put in. */
void value_head_admission(const struct value_head *head, struct keys_admission *admission);
void value_head_admit(struct value_head *head, const struct keys_admission *admission);

#endif
