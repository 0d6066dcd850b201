#include "agent/k3s/manifest/sops/sops.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/k3s/manifest/document.h"
#include "agent/k3s/manifest/object.h"
#include "proto/base/encoding.h"
#include "proto/base/text.h"

#define NONCE_MAX 64 /* bytes; SOPS uses 32 */
#define SHA512_SIZE 64
#define INTEGER_DIGITS 18 /* which always fit into 64 bits */
#define FLOAT_DIGITS_MAX 330
#define NUMBER_TEXT (2 * FLOAT_DIGITS_MAX)

struct decryption {
    uint8_t key[CIPHER_KEY];
    EVP_MD_CTX *hash;    /* of all values in the file's order, which is what the MAC holds */
    bool only_encrypted; /* mac_only_encrypted */
    struct text path;    /* "stringData:password:", which is authenticated with each value */
    json_t *values;
    bool failed;
};

/* ---- reading ---- */

static bool is_dotenv(const char *text)
{
    return strstr(text, "\nsops_mac=ENC[") != NULL;
}

bool sops_is_ini(const char *text)
{
    return strstr(text, "\n[sops]\n") != NULL && strstr(text, "= " SOPS_PREFIX) != NULL;
}

/* A formatter may have changed the quotes and spaces around the MAC. */
bool sops_is_file(const char *text)
{
    for (const char *at = text; (at = strstr(at, "mac")) != NULL;) {
        at += strlen("mac");
        at += strspn(at, "\"': \r\n");
        if (strncmp(at, SOPS_PREFIX, strlen(SOPS_PREFIX)) == 0)
            return true;
    }
    return is_dotenv(text) || sops_is_ini(text);
}

/* In a dotenv file, a line break within a value is written as "\n". */
static json_t *parse_dotenv_value(const char *text, size_t len)
{
    struct text value = {0};
    json_t *string;

    for (size_t i = 0; i < len; i++) {
        bool escaped = text[i] == '\\' && i + 1 < len && text[i + 1] == 'n';
        text_append(&value, escaped ? "\n" : &text[i], 1);
        i += escaped;
    }
    string = value.failed ? NULL : json_stringn(len > 0 ? value.data : "", value.size);
    text_free(&value);
    return string;
}

/* Restores what a dotenv file has flattened: "age__list_0__map_enc" is the field "enc" of an entry
 * of the list "age". */
static void set_dotenv_metadata(json_t *metadata, const char *name, json_t *value)
{
    static const char age[] = "age__list_", map[] = "__map_";
    json_t *list = json_object_get(metadata, "age");
    const char *field = strstr(name, map);
    size_t index;

    if (strncmp(name, age, strlen(age)) != 0 || field == NULL) {
        if (strcmp(name, "age") != 0)
            json_object_set(metadata, name, value);
        return;
    }
    index = strtoul(name + strlen(age), NULL, 10);
    while (json_array_size(list) <= index && index < AGE_KEYS_MAX * AGE_KEYS_MAX &&
           json_array_append_new(list, json_object()) == 0)
        continue;
    json_object_set(json_array_get(list, index), field + strlen(map), value);
}

static json_t *read_dotenv(const char *text)
{
    json_t *document = json_object(), *metadata = json_pack("{s:[]}", "age");

    for (size_t len; *text != '\0'; text += len + (text[len] == '\n')) {
        size_t name_len = strcspn(text, "=\n");
        json_t *value;
        char *name;
        len = strcspn(text, "\n");
        if (text[0] == '#' || name_len == len)
            continue;
        name = strndup(text, name_len);
        value = parse_dotenv_value(text + name_len + 1, len - name_len - 1);
        if (name != NULL && strncmp(name, "sops_", strlen("sops_")) == 0)
            set_dotenv_metadata(metadata, name + strlen("sops_"), value);
        else
            json_object_set(document, name, value); /* the MAC shows if one is lost */
        json_decref(value);
        free(name);
    }
    json_object_set_new(document, "sops", metadata);
    return json_pack("[o]", document);
}

int sops_read(const char *text, size_t size, json_t **documents, struct err *err)
{
    if (!is_dotenv(text))
        return document_read(text, size, documents, err);
    *documents = read_dotenv(text);
    return *documents != NULL ? ERR_NONE : err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
}

/* ---- the data key ---- */

static const json_t *list_recipients(const json_t *metadata)
{
    const json_t *groups = json_object_get(metadata, "key_groups");

    return json_object_get(json_array_size(groups) == 1 ? json_array_get(groups, 0) : metadata,
                           "age");
}

const char *sops_find_unsupported(const json_t *metadata)
{
    const json_t *recipients = list_recipients(metadata), *entry;
    size_t at;

    json_array_foreach(recipients, at, entry)
    {
        if (age_is_recipient(object_text(entry, "recipient")))
            return NULL;
    }
    if (json_array_size(json_object_get(metadata, "key_groups")) > 1)
        return "several key groups";
    if (json_array_size(recipients) > 0)
        return "an SSH, plugin or post-quantum key";
    if (json_array_size(json_object_get(metadata, "pgp")) > 0 ||
        json_object_get(metadata, "pgp__list_0__map_fp") != NULL)
        return "PGP";
    return "a key service (KMS or Vault)";
}

static int find_data_key(const struct age_keys *keys, const json_t *metadata,
                         uint8_t key[CIPHER_KEY], struct err *err)
{
    const json_t *recipients = list_recipients(metadata), *entry;
    size_t at;

    json_array_foreach(recipients, at, entry)
    {
        if (age_decrypt(keys, object_text(entry, "enc"), key))
            return ERR_NONE;
    }
    return err_set(err, ERR_DENIED,
                   "no age key of the cluster decrypts it: seal the key of %.70s as sops-age, or "
                   "run sops updatekeys on the file",
                   object_text(json_array_get(recipients, 0), "recipient"));
}

/* ---- values ---- */

/* Decodes the field "@name…," at *@text and moves on to the next one. */
static bool decode_field(const char **text, const char *name, uint8_t *bytes, size_t capacity,
                         size_t *size)
{
    const char *value;
    size_t len;

    if (strncmp(*text, name, strlen(name)) != 0)
        return false;
    value = *text + strlen(name);
    len = strcspn(value, ",");
    *text = value + len + (value[len] == ',');
    return base64_decode(BASE64_STANDARD, value, len, bytes, capacity, size);
}

/* Decrypts "ENC[AES256_GCM,data:…,iv:…,tag:…,type:str]" to a new string, and points *@type at
 * "type:str]". Returns NULL if @text is not an authentic value. */
static json_t *decrypt_text(const uint8_t key[CIPHER_KEY], const char *text, const char *associated,
                            const char **type)
{
    size_t capacity = strlen(text) + 1, tag_size;
    uint8_t nonce[NONCE_MAX], tag[CIPHER_TAG], *data = malloc(capacity);
    struct ciphertext in = {CIPHER_AES256_GCM, nonce, data, .tag = tag, .associated = associated};
    json_t *plain = NULL;

    if (data == NULL)
        return NULL;
    if (decode_field(&text, SOPS_PREFIX "data:", data, capacity, &in.size) &&
        decode_field(&text, "iv:", nonce, sizeof nonce, &in.nonce_size) &&
        decode_field(&text, "tag:", tag, sizeof tag, &tag_size) && tag_size == sizeof tag &&
        cipher_decrypt(&in, key, data))
        plain = json_stringn_nocheck((const char *)data, in.size);
    *type = text;
    explicit_bzero(data, capacity);
    free(data);
    return plain;
}

/* Whole numbers of a JSON file have the type float too. */
static json_t *convert_value(json_t *plain, const char *type)
{
    const char *text = json_string_value(plain);
    bool is_float = strcmp(type, "type:float]") == 0;

    if (strcmp(type, "type:int]") == 0 ||
        (is_float && strchr(text, '.') == NULL && strlen(text) <= INTEGER_DIGITS))
        return json_integer(strtoll(text, NULL, 10));
    if (is_float)
        return json_real(strtod(text, NULL));
    if (strcmp(type, "type:bool]") == 0)
        return json_boolean(text[0] == 'T' || text[0] == 't');
    return json_incref(plain);
}

/* Hashes a scalar as SOPS does: "True", and the shortest decimal form of a number. */
static void hash_scalar(struct decryption *d, const json_t *value)
{
    char number[NUMBER_TEXT] = "";
    const char *text = json_is_string(value) ? json_string_value(value) : number;

    if (json_is_boolean(value))
        text = json_is_true(value) ? "True" : "False";
    if (json_is_integer(value))
        snprintf(number, sizeof number, "%" JSON_INTEGER_FORMAT, json_integer_value(value));
    for (int digits = 0; json_is_real(value) && digits < FLOAT_DIGITS_MAX; digits++) {
        snprintf(number, sizeof number, "%.*f", digits, json_real_value(value));
        if (strtod(number, NULL) == json_real_value(value))
            break;
    }
    if (EVP_DigestUpdate(d->hash, text,
                         json_is_string(value) ? json_string_length(value) : strlen(text)) != 1)
        d->failed = true;
}

/* Returns the decrypted @value as a new reference, or NULL for a comment.
 *
 * A value counts as encrypted if it decrypts. That gives the same result as evaluating
 * encrypted_regex and its relatives, because the MAC covers every value that should decrypt. */
static json_t *decrypt_scalar(struct decryption *d, json_t *value)
{
    const char *text = json_string_value(value), *type = "";
    bool has_prefix = text != NULL && strncmp(text, SOPS_PREFIX, strlen(SOPS_PREFIX)) == 0;
    json_t *plain = has_prefix && !d->path.failed && d->path.size > 0
                        ? decrypt_text(d->key, text, d->path.data, &type)
                        : NULL;
    json_t *result = NULL;

    if (strcmp(type, "type:comment]") != 0 || plain == NULL) {
        result = plain != NULL ? convert_value(plain, type) : json_incref(value);
        if (plain != NULL || !d->only_encrypted)
            hash_scalar(d, result);
        d->failed = d->failed || result == NULL;
    }
    if (has_prefix && json_object_set(d->values, text, result != NULL ? result : json_null()) != 0)
        d->failed = true;
    json_decref(plain);
    return result;
}

static json_t *decrypt_value(struct decryption *d, json_t *value)
{
    size_t length = d->path.size;
    const char *key;
    json_t *item;

    if (!json_is_object(value) && !json_is_array(value))
        return decrypt_scalar(d, value);
    json_object_foreach(value, key, item)
    {
        text_put(&d->path, "%s:", key);
        json_object_set_new(value, key, decrypt_value(d, item));
        text_truncate(&d->path, length);
    }
    for (size_t at = 0; at < json_array_size(value);) {
        item = decrypt_value(d, json_array_get(value, at));
        if (item != NULL)
            json_array_set_new(value, at++, item);
        else
            json_array_remove(value, at);
    }
    return json_incref(value);
}

/* ---- the file ---- */

static bool verify_mac(const struct decryption *d, const json_t *metadata)
{
    const char *type;
    json_t *mac = decrypt_text(d->key, object_text(metadata, "mac"),
                               object_text(metadata, "lastmodified"), &type);
    char text[2 * SHA512_SIZE + 1];
    uint8_t digest[SHA512_SIZE] = {0};
    bool valid = EVP_DigestFinal_ex(d->hash, digest, NULL) == 1;

    for (size_t i = 0; i < sizeof digest; i++)
        snprintf(text + 2 * i, 3, "%02X", digest[i]);
    valid = valid && json_string_length(mac) == strlen(text) &&
            CRYPTO_memcmp(json_string_value(mac), text, strlen(text)) == 0;
    json_decref(mac);
    return valid;
}

static int decrypt_documents(struct decryption *d, json_t *documents, const json_t *metadata,
                             struct err *err)
{
    /* SOPS hashes this first if mac_only_encrypted is set: the SHA-256 of "sops". */
    static const uint8_t marker[] = {0x8a, 0x3f, 0xd2, 0xad, 0x54, 0xce, 0x66, 0x52,
                                     0x7b, 0x10, 0x34, 0xf3, 0xd1, 0x47, 0xbe, 0x0b,
                                     0x0b, 0x97, 0x5b, 0x3b, 0xf4, 0x4f, 0x72, 0xc6,
                                     0xfd, 0xad, 0xec, 0x81, 0x76, 0xf2, 0x7d, 0x69};
    json_t *document;
    size_t at;

    d->only_encrypted = json_is_true(json_object_get(metadata, "mac_only_encrypted")) ||
                        object_is(metadata, "mac_only_encrypted", "true");
    if (d->hash == NULL || EVP_DigestInit_ex(d->hash, EVP_sha512(), NULL) != 1 ||
        EVP_DigestUpdate(d->hash, marker, d->only_encrypted ? sizeof marker : 0) != 1)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    json_array_foreach(documents, at, document)
    {
        json_object_del(document, "sops");
        json_decref(decrypt_value(d, document));
    }
    if (d->failed || d->path.failed)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    if (!verify_mac(d, metadata))
        return err_set(err, ERR_INVALID,
                       "its MAC does not match, so it was changed without SOPS: if the change is "
                       "yours, run sops rotate -i --ignore-mac on the file");
    return ERR_NONE;
}

int sops_decrypt(const struct age_keys *keys, json_t *documents, json_t *values, struct err *err)
{
    json_t *metadata = json_incref(json_object_get(json_array_get(documents, 0), "sops"));
    struct decryption d = {.hash = EVP_MD_CTX_new(), .values = values};
    int rc = find_data_key(keys, metadata, d.key, err);

    if (rc == ERR_NONE)
        rc = decrypt_documents(&d, documents, metadata, err);
    explicit_bzero(d.key, sizeof d.key);
    EVP_MD_CTX_free(d.hash);
    text_free(&d.path);
    json_decref(metadata);
    return rc;
}

/* ---- formatting ---- */

static void format_dotenv(json_t *document, struct text *out)
{
    const char *name;
    json_t *value;

    json_object_foreach(document, name, value)
    {
        const char *text = json_string_value(value);
        out->failed = out->failed || text == NULL;
        text_put(out, "%s=", name);
        for (; text != NULL && *text != '\0'; text++)
            text_append(out, *text == '\n' ? "\\n" : text, *text == '\n' ? 2 : 1);
        text_put(out, "\n");
    }
}

json_t *sops_format(const json_t *documents, const char *name)
{
    json_t *first = json_array_get(documents, 0), *document, *result;
    struct text out = {0};
    size_t at;

    if (text_ends_with(name, ".yaml") || text_ends_with(name, ".yml")) {
        json_array_foreach(documents, at, document)
        {
            text_put(&out, "%s", at > 0 ? "---\n" : "");
            document_write(document, &out);
        }
    } else if (text_ends_with(name, ".json") || text_ends_with(name, ".dockerconfigjson")) {
        char *text = json_dumps(first, JSON_INDENT(2));
        out.failed = text == NULL;
        text_put(&out, "%s\n", text != NULL ? text : "");
        free(text);
    } else if (text_ends_with(name, ".env")) {
        format_dotenv(first, &out);
    } else {
        result = json_object_get(first, "data");
        return json_is_string(result) ? json_incref(result) : NULL;
    }
    result = out.failed ? NULL : json_stringn_nocheck(out.size > 0 ? out.data : "", out.size);
    text_free(&out);
    return result;
}
