/* Decrypts the documents of a plan, in memory only.
 *
 * The MAC covers a file as SOPS wrote it, but kustomize reorders, patches and merges files. So each
 * encrypted value of a rendered document is traced back to its file in the checkout. That file is
 * decrypted and verified as a whole, and the value is taken from it. */
#include <dirent.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/k3s/manifest/document.h"
#include "agent/k3s/manifest/flux.h"
#include "agent/k3s/manifest/os_plan_text.h"
#include "agent/k3s/manifest/sops/redact.h"
#include "agent/k3s/manifest/sops/sops.h"

#define DEPTH_MAX 32
#define DOTENV_METADATA "sops_" /* the prefix of what an encrypted dotenv file adds to a Secret */

enum outcome {
    OUTCOME_DECRYPTED,
    OUTCOME_UNSUPPORTED,
    OUTCOME_NO_KEY,
    OUTCOME_WAITING, /* the cluster may have the key, but does not answer */
    OUTCOME_FAILED,
};

struct job { /* for one document */
    const struct walk *walk;
    const char *source;
    bool enabled; /* its Kustomization asks for decryption */
    json_t *file; /* the entry of plan->encrypted_files that was used last, or NULL */
    enum outcome outcome;
    struct err err;
};

/* ---- the encrypted files of the checkout ---- */

/* Unlike render_list, this includes hidden files, because a secretGenerator may read ".env". */
static void list_files(const struct walk *walk, const char *path, int depth)
{
    char folder[PATH_MAX], inner[RENDER_PATH_MAX];
    struct dirent **entries = NULL;
    size_t size;
    int count;

    snprintf(folder, sizeof folder, "%s/" RENDER_TREE "/%s", walk->render->folder, path);
    count = depth < DEPTH_MAX ? scandir(folder, &entries, NULL, alphasort) : 0;
    for (int i = 0; i < count; i++) {
        const char *name = entries[i]->d_name;
        bool wanted = strcmp(name, ".") != 0 && strcmp(name, "..") != 0 &&
                      entries[i]->d_type != DT_LNK && walk->plan->memory <= PLAN_MEMORY_MAX &&
                      snprintf(inner, sizeof inner, "%s%s%s", path, path[0] != '\0' ? "/" : "",
                               name) < (int)sizeof inner;
        char *text =
            wanted && entries[i]->d_type != DT_DIR ? render_text(walk->render, inner, &size) : NULL;
        if (text != NULL && sops_is_file(text)) {
            walk->plan->memory += size;
            json_array_append_new(walk->plan->encrypted_files,
                                  json_pack("{s:s, s:s}", "path", inner, "text", text));
        } else if (wanted && text == NULL) {
            list_files(walk, inner, depth + 1);
        }
        free(text);
        free(entries[i]);
    }
    free((void *)entries);
}

/* Returns the file that contains @ciphertext. Of several copies, the one whose path is closest to
 * the document's source wins. */
static json_t *find_file(const struct job *job, const char *ciphertext)
{
    struct plan *plan = job->walk->plan;
    json_t *file, *best = NULL;
    size_t at, best_len = 0;

    if (plan->encrypted_files == NULL) {
        plan->encrypted_files = json_array();
        list_files(job->walk, "", 0);
    }
    json_array_foreach(plan->encrypted_files, at, file)
    {
        const char *path = object_text(file, "path");
        size_t len = flux_common_prefix(path, job->source);
        len += path[len] == '/' || path[len] == '\0';
        if ((best == NULL || len > best_len) && ciphertext[0] != '\0' &&
            strstr(object_text(file, "text"), ciphertext) != NULL) {
            best = file;
            best_len = len;
        }
    }
    return best;
}

/* Writes "apps/db/secret.yaml:9", where the file's SOPS metadata starts. */
static void locate_metadata(const char *path, const char *text, char *place, size_t size)
{
    static const char *const markers[] = {"\nsops:", "\"sops\":", "\nsops_", "[sops]"};
    const char *end = NULL;
    int line = 1;

    for (size_t i = 0; end == NULL && i < sizeof markers / sizeof markers[0]; i++)
        end = strstr(text, markers[i]);
    for (; end != NULL && text <= end; text++)
        line += *text == '\n';
    snprintf(place, size, "%s:%d", path, line);
}

/* ---- decrypting a file ---- */

/* Collects the sealed keys, and those in the Secret that the Kustomization names for Flux. False:
 * the cluster does not answer. */
static bool collect_keys(const struct walk *walk, struct age_keys *keys)
{
    const json_t *document = walk->plan->sets[walk->set].document;
    const char *name = object_text(document, "spec.decryption.secretRef.name"), *key;
    const char *ns = object_text_or(document, "metadata.namespace", FLUX_NAMESPACE);
    json_t *secret = NULL, *value;
    bool answered;

    *keys = *walk->plan->age_keys;
    if (name[0] != '\0')
        secret = plan_find(walk->plan, "Secret", ns, name);
    json_object_foreach(json_object_get(secret, "data"), key, value)
    {
        char *text = document_decode(json_string_value(value), NULL);
        if (text != NULL && text_ends_with(key, ".agekey"))
            age_add_keys(keys, text);
        free(text);
    }
    answered = !json_is_null(secret);
    json_decref(secret);
    return answered;
}

/* Tries the sealed keys first, which needs no request. */
static enum outcome decrypt_with_keys(struct job *job, json_t *documents, json_t *values)
{
    const struct age_keys *sealed = job->walk->plan->age_keys;
    struct age_keys keys;
    enum outcome outcome;
    int rc;

    if (sealed == NULL || !job->enabled)
        return OUTCOME_NO_KEY;
    rc = sops_decrypt(sealed, documents, values, &job->err);
    if (rc != ERR_DENIED)
        return rc == ERR_NONE ? OUTCOME_DECRYPTED : OUTCOME_FAILED;
    if (!collect_keys(job->walk, &keys))
        outcome = OUTCOME_WAITING;
    else if (keys.count == 0)
        outcome = OUTCOME_NO_KEY;
    else
        outcome = sops_decrypt(&keys, documents, values, &job->err) == ERR_NONE ? OUTCOME_DECRYPTED
                                                                                : OUTCOME_FAILED;
    explicit_bzero(&keys, sizeof keys);
    return outcome;
}

/* Parses the encrypted file @text. Returns NULL and sets job->outcome if no age key is meant to
 * decrypt it. */
static json_t *read_file(struct job *job, const char *text)
{
    json_t *documents = NULL;
    const char *method;

    if (sops_is_ini(text)) {
        job->outcome = OUTCOME_UNSUPPORTED;
        err_set(&job->err, ERR_INVALID,
                "SOPS in the INI format is not supported, so the file is left out: encrypt it with "
                "--input-type binary");
        return NULL;
    }
    if (sops_read(text, strlen(text), &documents, &job->err) != ERR_NONE) {
        job->outcome = OUTCOME_FAILED;
        return NULL;
    }
    method = sops_find_unsupported(json_object_get(json_array_get(documents, 0), "sops"));
    if (method == NULL)
        return documents;
    job->outcome = OUTCOME_UNSUPPORTED;
    err_set(&job->err, ERR_INVALID,
            "SOPS with %s is not supported, so the file is left out: add an age key to .sops.yaml "
            "and run sops updatekeys",
            method);
    json_decref(documents);
    return NULL;
}

/* Returns the decrypted documents of the file @text and fills @values as sops_decrypt does. On
 * failure, returns NULL and sets job->outcome. */
static json_t *decrypt_file(struct job *job, const char *text, json_t *values)
{
    json_t *documents = read_file(job, text);

    if (documents != NULL)
        job->outcome = decrypt_with_keys(job, documents, values);
    if (job->outcome == OUTCOME_DECRYPTED)
        return documents;
    json_decref(documents);
    return NULL;
}

/* Returns the values of the file that contains @ciphertext, or NULL as decrypt_file does. */
static const json_t *open_file(struct job *job, const char *ciphertext)
{
    json_t *values, *documents;

    job->file = find_file(job, ciphertext);
    if (job->file == NULL) {
        job->outcome = OUTCOME_FAILED;
        err_set(&job->err, ERR_NOTFOUND, "no file of the repository has its encrypted values");
        return NULL;
    }
    if (job->enabled && json_object_get(job->file, "values") != NULL)
        return json_object_get(job->file, "values");
    values = json_object();
    documents = decrypt_file(job, object_text(job->file, "text"), values);
    if (documents != NULL)
        json_object_set(job->file, "values", values);
    json_decref(documents);
    json_decref(values);
    return job->outcome == OUTCOME_DECRYPTED ? json_object_get(job->file, "values") : NULL;
}

/* ---- decrypting a document ---- */

static bool is_ciphertext(const char *text)
{
    return text != NULL && strncmp(text, SOPS_PREFIX, strlen(SOPS_PREFIX)) == 0;
}

static void remember_secret(const struct job *job, const json_t *value)
{
    char *number = json_is_number(value) ? json_dumps(value, JSON_ENCODE_ANY) : NULL;

    if (json_is_string(value) || number != NULL)
        redact_add(job->walk->plan->secrets, number != NULL ? number : json_string_value(value));
    free(number);
}

/* Returns the plaintext of @ciphertext, borrowed: JSON null for a comment, NULL on failure. */
static json_t *find_plaintext(struct job *job, const char *ciphertext)
{
    json_t *plain = json_object_get(json_object_get(job->file, "values"), ciphertext);

    if (plain == NULL)
        plain = json_object_get(open_file(job, ciphertext), ciphertext);
    if (plain == NULL && job->outcome == OUTCOME_DECRYPTED) {
        job->outcome = OUTCOME_FAILED;
        err_set(&job->err, ERR_INVALID, "kustomize has changed one of its encrypted values");
    }
    remember_secret(job, plain);
    return plain;
}

static void replace_values(struct job *job, json_t *value)
{
    const char *key;
    json_t *item;

    json_object_foreach(value, key, item)
    {
        if (!is_ciphertext(json_string_value(item)))
            replace_values(job, item);
        else if (job->outcome == OUTCOME_DECRYPTED)
            json_object_set(value, key, find_plaintext(job, json_string_value(item)));
    }
    for (size_t at = json_array_size(value); at-- > 0 && job->outcome == OUTCOME_DECRYPTED;) {
        item = json_array_get(value, at);
        if (!is_ciphertext(json_string_value(item))) {
            replace_values(job, item);
            continue;
        }
        item = find_plaintext(job, json_string_value(item));
        if (json_is_null(item))
            json_array_remove(value, at);
        else
            json_array_set(value, at, item);
    }
}

/* Decrypts the whole file @text, which a secretGenerator has put under the key @name. */
static json_t *decrypt_embedded(struct job *job, const char *name, const char *text)
{
    json_t *values = json_object(), *documents, *plain = NULL, *value;
    const char *ciphertext;

    job->file = find_file(job, text);
    documents = decrypt_file(job, text, values);
    if (documents != NULL && (plain = sops_format(documents, name)) == NULL) {
        job->outcome = OUTCOME_FAILED;
        err_set(&job->err, ERR_INVALID,
                "the key %.100s needs the extension of its content: .yaml, .json or .env", name);
    }
    json_object_foreach(values, ciphertext, value)
    {
        remember_secret(job, value);
    }
    json_decref(documents);
    json_decref(values);
    return plain;
}

/* Decrypts what a secretGenerator has made of encrypted files. Returns whether there was any. */
static bool decrypt_generated(struct job *job, json_t *data)
{
    bool dotenv = json_object_get(data, DOTENV_METADATA "mac") != NULL, found = dotenv;
    const char *name;
    json_t *value;
    void *next;

    json_object_foreach_safe(data, next, name, value)
    {
        char *text = job->outcome == OUTCOME_DECRYPTED
                         ? document_decode(json_string_value(value), NULL)
                         : NULL;
        json_t *plain = NULL;
        if (dotenv && strncmp(name, DOTENV_METADATA, strlen(DOTENV_METADATA)) == 0) {
            json_object_del(data, name);
        } else if (dotenv && is_ciphertext(text)) {
            plain = json_incref(find_plaintext(job, text));
        } else if (text != NULL && sops_is_file(text)) {
            plain = decrypt_embedded(job, name, text);
            found = true;
        }
        free(text);
        if (json_is_string(plain))
            json_object_set_new(data, name, document_encode_string(plain));
        json_decref(plain);
    }
    return found;
}

/* ---- what cannot be decrypted ---- */

static void report_outcome(const struct job *job, const char *kind, const char *name)
{
    struct plan *plan = job->walk->plan;
    char place[RENDER_PATH_MAX + 16];

    if (job->file != NULL)
        locate_metadata(object_text(job->file, "path"), object_text(job->file, "text"), place,
                        sizeof place);
    else
        render_locate(job->walk->render, job->source, kind, name, "", place, sizeof place);
    if (job->outcome == OUTCOME_UNSUPPORTED)
        plan_add_unsupported(plan, place, "%s", job->err.text);
    else if (job->outcome == OUTCOME_FAILED)
        plan_add_message(plan->faults, "%s: %s %s cannot be decrypted: %s", place, kind, name,
                         job->err.text);
    else if (job->outcome == OUTCOME_WAITING)
        plan_add_message(plan->missing, "%s %s waits: cannot read the age keys from k3s", kind,
                         name);
    else if (!job->enabled)
        plan_add_message(plan->notes,
                         "%s: %s %s is left out: SOPS has encrypted it, and its Kustomization "
                         "lacks decryption.provider: sops",
                         place, kind, name);
    else if (plan->expects_age_key)
        plan->encrypted++;
    else
        plan_add_message(plan->notes,
                         "%s: %s %s is left out: SOPS has encrypted it, and Covey has no key. Seal "
                         "yours: agentctl secret seal sops-age --from-file age.agekey",
                         place, kind, name);
    if (job->outcome == OUTCOME_FAILED || job->outcome == OUTCOME_WAITING)
        plan->whole = false;
}

/* What the cluster has under the document's name is not pruned. */
static void leave_out(const struct job *job, const json_t *document)
{
    const char *kind = object_text(document, "kind");
    const char *name = object_name(document);
    struct plan *plan = job->walk->plan;

    if (json_object_set_new(object_ensure(plan->sealed, kind), name, json_true()) != 0)
        plan->whole = false;
    if (job->walk->sources == NULL || job->outcome == OUTCOME_FAILED)
        report_outcome(job, kind, name);
}

/* A SopsSecret is for sops-secrets-operator, which decrypts it in the cluster. */
static bool is_exempt(const json_t *document)
{
    return object_is(document, "kind", "SopsSecret") ||
           object_has_mark(document, OBJECT_FLUX "decrypt", "disabled");
}

enum walk_decryption walk_decrypt(const struct walk *walk, json_t *document, const char *source)
{
    const json_t *kustomization = walk->plan->sets[walk->set].document;
    const char *mac = object_text(document, "sops.mac");
    bool asked = object_is(kustomization, "spec.decryption.provider", "sops");
    struct job job = {walk, source, .enabled = asked || kustomization == NULL};

    if (is_exempt(document))
        return WALK_PLAIN;
    if (flux_part(document) != FLUX_SEALED) {
        if (!job.enabled || !object_is(document, "kind", "Secret") ||
            !decrypt_generated(&job, json_object_get(document, "data")))
            return WALK_PLAIN;
    } else if (!is_ciphertext(mac)) {
        job.outcome = OUTCOME_NO_KEY;
    } else if (open_file(&job, mac) != NULL) {
        json_object_del(document, "sops");
        replace_values(&job, document);
    }
    if (job.outcome == OUTCOME_DECRYPTED)
        return WALK_DECRYPTED;
    leave_out(&job, document);
    return WALK_LEFT_OUT;
}

void walk_check_encryption(const struct walk *walk, const char *path)
{
    struct job job = {.walk = walk, .source = path};
    char place[RENDER_PATH_MAX + 16];
    size_t size;
    char *text = render_text(walk->render, path, &size);

    if (text != NULL && sops_is_file(text))
        json_decref(read_file(&job, text));
    if (job.outcome == OUTCOME_UNSUPPORTED) {
        locate_metadata(path, text, place, sizeof place);
        plan_add_unsupported(walk->plan, place, "%s", job.err.text);
    }
    free(text);
}
