/* Values of records: the first byte chooses the kind, the rest is the value. */
#include <stdlib.h>
#include <string.h>

#include "proto/base/earlier.h"
#include "proto/record/value_app_release.h"
#include "proto/record/value_certificates.h"
#include "proto/record/value_codec.h"
#include "proto/record/value_copy_before.h"
#include "proto/record/value_data.h"
#include "proto/record/value_disks.h"
#include "proto/record/value_failure.h"
#include "proto/record/value_finding.h"
#include "proto/record/value_installing.h"
#include "proto/record/value_pair.h"
#include "proto/record/value_release.h"
#include "proto/record/value_revision.h"
#include "proto/record/value_standing.h"
#include "proto/record/value_system.h"
#include "proto/record/value_trial.h"
#include "tests/fuzz/fuzz.h"

#define OUT_MAX 4096 /* more than any value that is taken */

static union {
    struct value_head head;
    struct value_node node;
    struct value_instance instance;
    struct value_vip vip;
    struct value_voters voters;
    struct value_adopted adopted;
    struct value_stage stage;
    struct value_keys keys;
    struct value_register registered;
    struct value_paths paths;
    struct value_clients clients;
    struct value_turn turn;
    struct value_cron cron;
    struct value_suspend suspend;
    struct value_pool pool;
    struct value_drift drift;
    struct value_trouble trouble;
    struct problem finding;
    struct value_waits waits;
    struct value_proxy proxy;
    struct value_load load;
    struct value_k3s k3s;
    struct value_object object;
    struct value_services services;
    struct value_service service;
    struct value_data data;
    struct value_copies copies;
    struct value_pair pair;
    struct value_release release;
    struct value_failure failure;
    struct value_standing standing;
    struct value_revision revision;
    struct value_revisions revisions;
    struct value_copy_before copy_before;
    struct value_installing installing;
    struct value_app_release app_release;
    struct value_release_question release_question;
    struct value_system system;
    struct value_disks disks;
    struct value_on_disks on_disks;
    struct value_holdup holdup;
    struct value_culprit culprit;
    struct value_certificates certificates;
} value;

size_t values_accepted; /* for tests/portable */

/* What was taken has one form. */
static void check(int encoded, const uint8_t *out, size_t len, const uint8_t *data, size_t size)
{
    if (encoded != ERR_NONE || len != size || memcmp(out, data, len) != 0)
        abort();
    values_accepted++;
}

#define TRY_AS(NAME, PLACE)                                                                        \
    if (value_##NAME##_decode(data, size, &value.PLACE) == ERR_NONE) {                             \
        int rc = value_##NAME##_encode(&value.PLACE, out, sizeof out, &len);                       \
        check(rc, out, len, data, size);                                                           \
    }
#define TRY(NAME) TRY_AS(NAME, NAME)

static bool decode(const struct value_codec *codec, const uint8_t *data, size_t size)
{
    return fields_decode(codec->fields, codec->rule, data, size, &value, codec->size) == ERR_NONE;
}

static void try_codec(const struct value_codec *codec, const uint8_t *data, size_t size)
{
    uint8_t own_form[OUT_MAX], out[OUT_MAX];
    size_t len = 0;
    int rc;

    if (!decode(codec, data, size))
        return;
    /* Another release may send more fields or fewer. What this one makes of them has one form. */
    if (codec->fields.first->extensible) {
        rc = fields_encode(codec->fields, codec->rule, &value, own_form, sizeof own_form, &size);
        if (rc != ERR_NONE || !decode(codec, own_form, size))
            abort();
        data = own_form;
    }
    rc = fields_encode(codec->fields, codec->rule, &value, out, sizeof out, &len);
    check(rc, out, len, data, size);
}

/* The table of "instance" has most kinds of fields, and a list. */
static void try_extensible(const uint8_t *data, size_t size)
{
    struct field rows[sizeof value_instance_fields / sizeof *value_instance_fields];
    const struct value_codec codec = {FIELDS(rows), NULL, sizeof(struct value_instance)};

    memcpy(rows, value_instance_fields, sizeof rows);
    rows[0].extensible = true;
    try_codec(&codec, data, size);
}

/* A peer chooses the slots and the commands, and the owner the sentence of a rule. */
static void write_finding(struct problem *finding)
{
    char text[ADVICE_MAX] = "";

    advice_append(&finding->next, "pi1", "", text, sizeof text);
    problem_write(finding, text, VALUE_REASON_MAX);
    (void)earlier_read_advice(text, &finding->next);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    uint8_t out[OUT_MAX];
    size_t len = 0;
    uint8_t kind;

    if (size == 0)
        return 0;
    kind = *data++;
    size--;
    switch (kind) {
    case 0:
        TRY(head)
        break;
    case 1:
        TRY(node)
        break;
    case 2:
        break;
    case 3:
        TRY(instance)
        break;
    case 4:
        TRY(vip)
        break;
    case 5:
        TRY(voters)
        break;
    case 6:
        TRY(adopted)
        break;
    case 7:
        TRY(keys)
        break;
    case 8:
        TRY(paths)
        break;
    case 9:
        TRY(clients)
        break;
    case 10:
        TRY(turn)
        break;
    case 11:
        TRY(cron)
        break;
    case 12:
        TRY(suspend)
        break;
    case 14:
        TRY(pool)
        break;
    case 13:
        TRY_AS(register, registered)
        break;
    case 15:
        TRY(drift)
        break;
    case 16:
        TRY(trouble)
        break;
    case 17:
        TRY(proxy)
        break;
    case 18:
        TRY(load)
        break;
    case 19:
        TRY(k3s)
        break;
    case 20:
        TRY(object)
        break;
    case 21:
        TRY(services)
        break;
    case 22:
        TRY(service)
        break;
    case 23:
        TRY(data)
        break;
    case 24:
        TRY(copies)
        break;
    case 25:
        TRY(pair)
        break;
    case 26:
        TRY(failure)
        break;
    case 27:
        TRY(stage)
        break;
    case 33:
        TRY(holdup)
        break;
    case 34:
        TRY(culprit)
        break;
    case 35:
        TRY(standing)
        break;
    case 36:
        TRY(release)
        break;
    case 40:
        TRY(certificates)
        break;
    case 42:
        try_codec(&value_finding_codec, data, size);
        if (decode(&value_finding_codec, data, size))
            write_finding(&value.finding);
        break;
    case 41:
        try_extensible(data, size);
        break;
    case 43:
        try_codec(&value_waits_codec, data, size);
        break;
    case 47:
        try_codec(&value_system_codec, data, size);
        break;
    case 50:
        try_codec(&value_revision_codec, data, size);
        break;
    case 51:
        try_codec(&value_revisions_codec, data, size);
        break;
    case 52:
        try_codec(&value_copy_before_codec, data, size);
        break;
    case 70:
        try_codec(&value_app_release_codec, data, size);
        break;
    case 71:
        try_codec(&value_release_question_codec, data, size);
        break;
    case 72:
        try_codec(&value_installing_codec, data, size);
        break;
    case 73:
        try_codec(&value_current_codec, data, size);
        break;
    case 74:
        try_codec(&value_folder_codec, data, size);
        break;
    case 75:
        try_codec(&value_disks_codec, data, size);
        break;
    case 76:
        try_codec(&value_on_disks_codec, data, size);
        break;
    default:
        break;
    }
    return 0;
}
