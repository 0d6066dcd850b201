#include "agent/k3s/uv_k3s_keys.h"

#include <stdio.h>
#include <string.h>

#include "agent/supervisor/instance/instance_secret.h"

#define KEY_PREFIX "AGE-SECRET-KEY-1"
#define KEY_LENGTH 74
#define KEYS_MAX 16 /* as in agent-kube */

struct key_line {
    char text[sizeof "agekeys\n" + (size_t)KEYS_MAX * (1 + KEY_LENGTH)];
    size_t size, count;
};

/* A replaced card becomes a recipient without a new commit, so the recipients count too. */
static uint64_t hash_secret(const struct desired_secret *secret)
{
    uint64_t hash = secret != NULL ? secret->digest : 0;

    for (size_t i = 0; secret != NULL && i < secret->recipient_count; i++)
        hash = hash64_mix(hash, hash64_string(secret->recipients[i].key));
    return hash;
}

static void add_keys(struct key_line *line, const char *text)
{
    for (; line->count < KEYS_MAX && (text = strstr(text, KEY_PREFIX)) != NULL; text++) {
        if (strcspn(text, " \t\r\n") != KEY_LENGTH)
            continue;
        line->text[line->size++] = ' ';
        memcpy(line->text + line->size, text, KEY_LENGTH);
        line->size += KEY_LENGTH;
        line->count++;
    }
}

static int unseal_keys(const struct keys_identity *identity, const struct desired *desired,
                       const struct desired_secret *secret, struct key_line *line, struct err *err)
{
    for (size_t i = 0; i < secret->data.count; i++) {
        char reference[256], *value;
        int rc;
        snprintf(reference, sizeof reference, "${secret:%s/%s}", secret->name,
                 secret->data.pairs[i].name);
        rc = instance_secret_text(identity, desired, reference, &value, err);
        if (rc != ERR_NONE)
            return rc;
        add_keys(line, value != NULL ? value : "");
        instance_secret_free(value);
    }
    if (line->count == 0)
        return err_set(err, ERR_INVALID,
                       "the secret %s (%s:%d) has no line with an age private key: seal the file "
                       "that age-keygen wrote",
                       secret->name, secret->file, secret->line);
    return ERR_NONE;
}

void kube_send_age_keys(struct uv_helper *helper, const struct keys_identity *identity,
                        const struct desired *desired, struct journal *journal, uint64_t *sent)
{
    const struct desired_secret *secret = desired_secret(desired, DESIRED_AGE_SECRET);
    struct key_line line = {"agekeys", strlen("agekeys"), 0};
    struct err err;

    if (hash_secret(secret) == *sent)
        return;
    if (secret != NULL && unseal_keys(identity, desired, secret, &line, &err) != ERR_NONE)
        journal_report(journal, EFFECT_ERROR, "k3s", "SOPS files cannot be decrypted: %s",
                       err.text);
    line.text[line.size++] = '\n';
    if (uv_helper_write(helper, line.text, line.size) == ERR_NONE)
        *sent = hash_secret(secret);
    keys_wipe(&line, sizeof line);
}
