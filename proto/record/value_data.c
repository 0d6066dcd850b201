#include "proto/record/value_data.h"

#include <stdlib.h>
#include <string.h>

#include "proto/wire/codec_io.h"

#define REPLICA_DIGITS_MAX 3

bool data_instance_parse(const char *instance, char workload[NODE_NAME_MAX + 1], uint32_t *replica)
{
    size_t len = strcspn(instance, ".");
    const char *number;
    size_t digits;

    if (len > NODE_NAME_MAX || instance[len] != '.')
        return false;
    number = instance + len + 1;
    digits = strspn(number, "0123456789");
    if (digits == 0 || digits > REPLICA_DIGITS_MAX || number[digits] != '\0' ||
        (digits > 1 && number[0] == '0'))
        return false;
    memcpy(workload, instance, len);
    workload[len] = '\0';
    *replica = (uint32_t)strtoul(number, NULL, 10);
    return name_valid(workload);
}

bool data_instance_valid(const char *instance)
{
    char workload[NODE_NAME_MAX + 1];
    uint32_t replica;

    return data_instance_parse(instance, workload, &replica);
}

int value_claims_encode(const struct data_claim *claims, size_t count, uint8_t *out, size_t cap,
                        size_t *len, size_t *taken)
{
    *len = 0;
    for (*taken = count < VALUE_CLAIMS_MAX ? count : VALUE_CLAIMS_MAX; *taken > 0; (*taken)--) {
        struct pack p;

        pack_begin(&p, out, cap);
        pack_array(&p, *taken);
        for (size_t i = 0; i < *taken; i++)
            if (!fields_pack(&p, FIELDS(data_claim_fields), &claims[i]) ||
                !data_instance_valid(claims[i].instance))
                return ERR_INVALID;
        if (!p.full)
            return pack_end(&p, len);
    }
    return count > 0 ? ERR_LIMIT : ERR_INVALID;
}

int value_claims_decode(const uint8_t *data, size_t len, struct data_claim claims[VALUE_CLAIMS_MAX],
                        size_t *count)
{
    struct unpack u;

    unpack_begin(&u, data, len);
    *count = unpack_array(&u, VALUE_CLAIMS_MAX);
    for (size_t i = 0; i < *count; i++) {
        fields_unpack(&u, FIELDS(data_claim_fields), &claims[i], sizeof claims[i]);
        if (!data_instance_valid(claims[i].instance))
            return ERR_INVALID;
    }
    return unpack_end(&u) == WIRE_OK && *count > 0 ? ERR_NONE : ERR_INVALID;
}

FIELDS_CODEC(value_data, NULL, value_data_encode, value_data_decode);
FIELDS_CODEC(value_copies, NULL, value_copies_encode, value_copies_decode);
