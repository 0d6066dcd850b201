/* agentctl secret: values that go into Git sealed, for the flock's nodes alone. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/desired/desired.h"
#include "agent/desired/yaml/formats.h"
#include "proto/base/id.h"
#include "proto/base/unicode.h"
#include "proto/keys/seal.h"
#include "tools/agentctl/lib/agentctl.h"
#include "tools/agentctl/repository/files/env_file.h"
#include "tools/agentctl/repository/files/secret_file.h"
#include "tools/agentctl/repository/files/secret_text.h"

#define NODES_MAX DESIRED_NODES_MAX

struct sealing {
    const char *name; /* of the secret, or the file of rotate */
    const char *part; /* whose value comes on standard input; NULL: none */
    const char *keys; /* file of public keys; NULL: the agent is asked */
    const char *files[DESIRED_SECRET_KEYS_MAX]; /* [KEY=]FILE */
    const char *lists[DESIRED_SECRET_KEYS_MAX]; /* files of lines KEY=VALUE */
    const char *nodes[NODES_MAX + 1];           /* ends with NULL */
    size_t file_count, list_count, node_count;
    bool all;  /* nodes; what seal does without --node */
    bool keep; /* the data key */
    uint8_t key[SEAL_KEY];
    json_t *given; /* values by name, as secret_seal_values takes them; or NULL */
    json_t *data;  /* values by name, sealed */
};

/* ---- arguments ---- */

/* Collects the values of a repeatable option. False: there are more than @max. */
static bool collect_values(const struct context *context, const char *option, const char **list,
                           size_t *count, size_t max)
{
    const char *value;

    for (size_t i = 0; (value = option_next(context, option, &i)) != NULL;) {
        if (*count >= max)
            return false;
        list[(*count)++] = value;
    }
    return true;
}

static int arguments(const struct context *context, struct sealing *s, bool rotate, int argc,
                     char **argv)
{
    s->all = option_given(context, "--all");
    s->keep = option_given(context, "--keep-values");
    s->keys = option_value(context, "--keys");
    if (!collect_values(context, "--node", s->nodes, &s->node_count, NODES_MAX) ||
        !collect_values(context, "--from-file", s->files, &s->file_count,
                        DESIRED_SECRET_KEYS_MAX) ||
        !collect_values(context, "--from-env-file", s->lists, &s->list_count,
                        DESIRED_SECRET_KEYS_MAX))
        return usage("secret", "takes at most %d nodes and %d files", NODES_MAX,
                     DESIRED_SECRET_KEYS_MAX);
    for (int i = 0; i < argc; i++) {
        if (s->name == NULL)
            s->name = argv[i];
        else if (!rotate && strchr(argv[i], '=') != NULL)
            return usage("secret", "takes no value as an argument, where every user of this "
                                   "machine could read it: use standard input or --from-file");
        else if (!rotate && s->part == NULL)
            s->part = argv[i];
        else
            return usage("secret", "does not understand \"%s\"", argv[i]);
    }
    if (s->name == NULL)
        return usage("secret", rotate ? "rotate needs a file" : "seal needs a name");
    if (!rotate && !name_valid(s->name))
        return usage("secret", "\"%s\" is not a valid name: use a-z, 0-9 and -", s->name);
    if (!rotate && s->part == NULL && s->file_count == 0 && s->list_count == 0)
        return usage("secret", "seal needs a value: KEY, --from-file or --from-env-file");
    return 0;
}

/* ---- values ---- */

static int add_value(struct sealing *s, const char *part, const char *value, size_t len,
                     struct err *err)
{
    char *text = malloc(SEAL_VALUE_TEXT_MAX);
    int rc = ERR_NOMEM;

    if (!format_secret_key.check(part))
        rc = err_set(err, ERR_INVALID, "\"%.64s\" names no value; expected %s", part,
                     format_secret_key.expected);
    else if (json_object_get(s->data, part) != NULL)
        rc = err_set(err, ERR_INVALID, "the value %s is given twice", part);
    else if (json_object_size(s->data) >= DESIRED_SECRET_KEYS_MAX)
        rc = err_set(err, ERR_LIMIT, "a secret has at most %d values", DESIRED_SECRET_KEYS_MAX);
    else if (text != NULL) {
        rc = seal_value(s->key, s->name, part, value, len, text);
        if (rc == ERR_NONE)
            json_object_set_new(s->data, part, json_string(text));
        else
            err_set(err, rc, "the value %s cannot be sealed: %s", part,
                    rc == ERR_INVALID ? "it contains a zero byte, and values must be text"
                                      : err_text(rc));
    } else
        err_set(err, rc, "%s", err_text(rc));
    free(text);
    return rc;
}

/* One value, of standard input. A line's end that echo or Enter added is no part of it. */
static int read_input(struct sealing *s, struct err *err)
{
    const char *oddity = NULL;
    char *text = NULL;
    size_t len = 0;
    int rc = isatty(STDIN_FILENO)
                 ? secret_prompt(s->part, &text, &len, err)
                 : secret_file_read_text("-", SEAL_VALUE_MAX + 2, &text, &len, &oddity, err);

    if (rc != ERR_NONE)
        return rc;
    if (oddity != NULL)
        fprintf(stderr,
                "note: standard input had %s, and was converted to plain UTF-8 with LF. To seal "
                "the exact bytes, use --from-file KEY=-\n",
                oddity);
    secret_warn_of_lost_letters(text, oddity);
    if (len > 0 && text[len - 1] == '\n')
        text[--len] = '\0';
    secret_warn_of_blanks("value", text, len);
    if (len == 0 && s->given != NULL) {
        secret_free(text, len);
        return err_set(err, ERR_INVALID,
                       "standard input was empty: pipe the value to seal into it");
    }
    if (len == 0) /* as when the command before a pipe has failed */
        fprintf(stderr, "warning: standard input was empty, so an empty value is sealed\n");
    rc = add_value(s, s->part, text, len, err);
    secret_free(text, len);
    return rc;
}

/* "[KEY=]FILE", byte for byte. */
static int read_file(struct sealing *s, const char *argument, struct err *err)
{
    const char *equals = strchr(argument, '=');
    const char *path = equals != NULL ? equals + 1 : argument;
    const char *slash = strrchr(path, '/');
    const char *oddity = NULL;
    char part[128];
    char *text = NULL;
    size_t len = 0;
    int rc;

    if (equals != NULL)
        snprintf(part, sizeof part, "%.*s", (int)(equals - argument), argument);
    else
        snprintf(part, sizeof part, "%s", slash != NULL ? slash + 1 : path);
    rc = secret_file_read(path, SEAL_VALUE_MAX, &text, &len, err);
    if (rc == ERR_NONE)
        oddity = secret_text_oddity(text, len);
    if (oddity != NULL && strlen(text) < len)
        rc = err_set(err, ERR_INVALID, "%s is %s: save it as UTF-8", path, oddity);
    if (rc == ERR_NONE)
        rc = add_value(s, part, text, len, err);
    if (rc == ERR_NONE && oddity != NULL)
        fprintf(stderr,
                "warning: %s has %s, and is sealed byte for byte. If a program misreads it, save "
                "it as UTF-8 without BOM and with LF, and seal it again\n",
                path, oddity);
    secret_free(text, len);
    return rc;
}

int secret_read_env_file(const char *path, json_t *values, struct err *err)
{
    bool is_piped = strcmp(path, "-") == 0;
    const char *name = is_piped ? "standard input" : path, *oddity = NULL;
    struct text warnings = {0};
    char *text = NULL;
    size_t len = 0;
    int rc = secret_file_read_text(path, DESIRED_FILE_MAX, &text, &len, &oddity, err);

    if (rc == ERR_NONE && strlen(text) < len)
        rc = err_set(err, ERR_INVALID, "%s contains a zero byte: save it as UTF-8 text", name);
    if (rc == ERR_NONE) {
        len = newline_convert(text, len, NEWLINE_ANY_CR);
        rc = env_file_parse(name, text, values, &warnings, err);
    }
    if (rc == ERR_NONE && warnings.size > 0)
        fputs(warnings.data, stderr);
    if (rc == ERR_NONE && is_piped)
        secret_warn_of_lost_letters(text, oddity);
    text_free(&warnings);
    secret_free(text, len);
    return rc;
}

static int read_list(struct sealing *s, const char *path, struct err *err)
{
    json_t *values = json_object(), *value;
    const char *key;
    int rc = secret_read_env_file(path, values, err);

    json_object_foreach(values, key, value)
    {
        if (rc == ERR_NONE)
            rc = add_value(s, key, json_string_value(value), json_string_length(value), err);
    }
    json_decref(values);
    return rc;
}

static int read_values(struct sealing *s, struct err *err)
{
    const char *key;
    json_t *value;
    int rc = ERR_NONE;

    json_object_foreach(s->given, key, value)
    {
        if (json_is_null(value))
            s->part = key;
        else if (rc == ERR_NONE)
            rc = add_value(s, key, json_string_value(value), json_string_length(value), err);
    }
    for (size_t i = 0; i < s->file_count && rc == ERR_NONE; i++)
        rc = read_file(s, s->files[i], err);
    for (size_t i = 0; i < s->list_count && rc == ERR_NONE; i++)
        rc = read_list(s, s->lists[i], err);
    if (rc == ERR_NONE && s->part != NULL)
        rc = read_input(s, err);
    return rc;
}

/* ---- nodes ---- */

static int get_keys(const struct context *context, struct sealing *s, json_t **keys,
                    struct err *err)
{
    json_t *document;

    if (s->keys != NULL)
        return secret_read_keys(s->keys, keys, err);
    document = client_get(context, "/v1/secrets/keys", err);
    if (document == NULL)
        return err->code;
    *keys = json_incref(json_object_get(document, "items"));
    json_decref(document);
    return ERR_NONE;
}

/* Records whether the user has chosen the nodes, or means all, including those that join later. */
static void set_scope(const struct sealing *s, json_t *secret)
{
    bool is_for_all = s->all || s->node_count == 0;

    if (s->keys == NULL) /* a file of keys need not have all nodes */
        json_object_set_new(secret, "scope", json_string(is_for_all ? "Cluster" : "Recipients"));
    else
        json_object_del(secret, "scope");
}

static int add_recipients(const struct sealing *s, const json_t *keys, json_t *recipients,
                          struct err *err)
{
    const json_t *entry;
    size_t i;

    json_array_foreach(keys, i, entry)
    {
        const char *node = member_string(entry, "node");
        uint8_t public_key[KEYS_PUBLIC];
        char text[SEAL_KEY_TEXT];
        if (s->node_count > 0 && !text_list_has(s->nodes, node))
            continue;
        if (seal_public_parse(member_string(entry, "key"), public_key) != ERR_NONE ||
            seal_key(public_key, s->key, text) != ERR_NONE)
            return err_set(err, ERR_INVALID, "the public key of %s is not valid for sealing", node);
        json_array_append_new(recipients, json_pack("{s:s, s:s}", "node", node, "key", text));
    }
    if (json_array_size(recipients) < (s->node_count > 0 ? s->node_count : 1))
        return err_set(err, ERR_NOTFOUND,
                       "one of the given nodes is unknown. See agentctl secret keys");
    return ERR_NONE;
}

/* ---- the subcommands ---- */

static int show_secret(const struct context *context, const json_t *secret, struct err *err)
{
    char *text;

    if (context->json) {
        print_document(context, "SealedSecret",
                       json_pack("{s:{s:O}, s:{s:O, s:O, s:O*}}", "metadata", "name",
                                 json_object_get(secret, "name"), "spec", "recipients",
                                 json_object_get(secret, "recipients"), "encryptedData",
                                 json_object_get(secret, "encryptedData"), "scope",
                                 json_object_get(secret, "scope")));
        return ERR_NONE;
    }
    text = secret_document(secret);
    if (text == NULL)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    fputs(text, stdout);
    free(text);
    return ERR_NONE;
}

static int seal_values(const struct context *context, struct sealing *s, json_t **secret,
                       struct err *err)
{
    json_t *recipients = json_array(), *keys = NULL;
    int rc = get_keys(context, s, &keys, err);

    seal_new_key(s->key);
    if (rc == ERR_NONE)
        rc = add_recipients(s, keys, recipients, err);
    if (rc == ERR_NONE)
        rc = read_values(s, err);
    if (rc == ERR_NONE)
        *secret = json_pack("{s:s, s:O, s:O}", "name", s->name, "recipients", recipients,
                            "encryptedData", s->data);
    if (rc == ERR_NONE)
        set_scope(s, *secret);
    keys_wipe(s->key, sizeof s->key);
    json_decref(keys);
    json_decref(recipients);
    return rc;
}

static int seal(const struct context *context, int argc, char **argv)
{
    struct sealing s = {.data = json_object()};
    json_t *secret = NULL;
    struct err err = {0};
    int status = arguments(context, &s, false, argc, argv);

    if (status == 0 && (seal_values(context, &s, &secret, &err) != ERR_NONE ||
                        show_secret(context, secret, &err) != ERR_NONE))
        status = fail(&err);
    json_decref(secret);
    json_decref(s.data);
    return status;
}

static int seal_document(const struct context *context, struct sealing *s, char **document,
                         struct err *err)
{
    json_t *secret = NULL;
    int rc = keys_start(err);

    s->data = json_object();
    if (rc == ERR_NONE)
        rc = seal_values(context, s, &secret, err);
    if (rc == ERR_NONE && (*document = secret_document(secret)) == NULL)
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    json_decref(secret);
    json_decref(s->data);
    return rc;
}

int secret_seal_input(const struct context *context, const char *name, const char *key,
                      char **document, struct err *err)
{
    struct sealing s = {.name = name, .part = key};

    return seal_document(context, &s, document, err);
}

int secret_seal_values(const struct context *context, const char *name, json_t *values,
                       char **document, struct err *err)
{
    struct sealing s = {.name = name, .given = values, .keys = option_value(context, "--keys")};

    if (values == NULL)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    return seal_document(context, &s, document, err);
}

/* The nodes of the file that are members still, or those that were named. */
static json_t *rotate_nodes(const struct sealing *s, const json_t *secret, const json_t *keys)
{
    json_t *nodes = json_array();
    const json_t *recipient;
    size_t i;

    for (i = 0; i < s->node_count; i++)
        json_array_append_new(nodes, json_string(s->nodes[i]));
    json_array_foreach(json_object_get(secret, "recipients"), i, recipient)
    {
        const char *node = member_string(recipient, "node");

        if (s->node_count == 0 && member_find(keys, "node", node) != NULL)
            json_array_append_new(nodes, json_string(node));
    }
    return nodes;
}

static int rotate_file(const struct context *context, struct sealing *s, struct err *err)
{
    json_t *secret = NULL, *keys = NULL, *answer = NULL;
    char *text = NULL;
    int rc = secret_read_document(s->name, &secret, err);

    if (rc == ERR_NONE)
        rc = get_keys(context, s, &keys, err);
    if (rc == ERR_NONE) {
        json_object_set_new(secret, "keepKey", json_boolean(s->keep));
        s->all = s->all || (s->node_count == 0 && member_is(secret, "scope", "Cluster"));
        if (s->all || s->node_count > 0)
            set_scope(s, secret);
        if (!s->all)
            json_object_set_new(secret, "nodes", rotate_nodes(s, secret, keys));
        rc = client_request(context, "POST", "/v1/secrets/reseal", secret, &answer, NULL, err);
    }
    if (rc == ERR_NONE) {
        json_object_set(secret, "recipients", json_object_get(answer, "recipients"));
        json_object_set(secret, "encryptedData", json_object_get(answer, "encryptedData"));
        text = secret_document(secret);
        rc = text != NULL ? secret_file_write(s->name, text, err)
                          : err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    }
    if (rc == ERR_NONE && !context->quiet)
        printf("%s is sealed again for %zu nodes. Next: commit it and push\n", s->name,
               json_array_size(json_object_get(secret, "recipients")));
    free(text);
    json_decref(answer);
    json_decref(keys);
    json_decref(secret);
    return rc;
}

static int rotate(const struct context *context, int argc, char **argv)
{
    struct sealing s = {0};
    struct err err;
    int status = arguments(context, &s, true, argc, argv);

    if (status != 0)
        return status;
    return rotate_file(context, &s, &err) == ERR_NONE ? 0 : fail(&err);
}

static void print_keys(const struct context *context, const json_t *document)
{
    const json_t *entry;
    size_t i;

    (void)context;
    printf(
        "# Public keys of the cluster's nodes, for agentctl secret seal --keys FILE. Not secret,\n"
        "# but whoever can change this file can read what is sealed with it.\n");
    json_array_foreach(json_object_get(document, "items"), i, entry)
        printf("%s %s\n", member_string(entry, "node"), member_string(entry, "key"));
}

static int cmd_secret(const struct context *context, int argc, char **argv)
{
    struct err err;

    if (keys_start(&err) != ERR_NONE)
        return fail(&err);
    if (argc > 0 && strcmp(argv[0], "seal") == 0)
        return seal(context, argc - 1, argv + 1);
    if (argc > 0 && strcmp(argv[0], "rotate") == 0)
        return rotate(context, argc - 1, argv + 1);
    if (argc == 1 && strcmp(argv[0], "keys") == 0)
        return show(context, "/v1/secrets/keys", print_keys);
    return usage("secret", "needs a verb: seal, rotate or keys");
}

static const struct command_option secret_options[] = {
    {"--from-file", "[KEY=]FILE", .verb = "seal",
     .help = "read a value from a file, byte for byte"},
    {"--from-env-file", "FILE", .verb = "seal", .help = "read a .env file as Docker Compose does"},
    {"--node", "NODE", .verb = "seal", .help = "only these nodes can open and use it (repeatable)"},
    {"--keys", "FILE", .verb = "seal", .help = "use saved output of agentctl secret keys"},
    {"--node", "NODE", .verb = "rotate", .help = "for these nodes (repeatable)"},
    {"--all", .verb = "rotate", .help = "for all nodes"},
    {"--keep-values", .verb = "rotate", .help = "only the nodes change: nothing is restarted"},
    {0},
};

const struct command secret_command = {
    .name = "secret",
    .arguments = "seal NAME [KEY] [OPTIONS] | rotate FILE [OPTIONS] | keys",
    .summary = "encrypt values for Git; only the cluster's nodes can decrypt them",
    .help = "seal prints a SealedSecret for apps/<app>/. The value of KEY is read from\n"
            "standard input (without echo on a terminal; one trailing newline is dropped),\n"
            "other values from files. Text on standard input and in an env file is converted\n"
            "to UTF-8 with LF and without a byte order mark; --from-file keeps the exact\n"
            "bytes. Without --node and --keys, nodes that join later can open it too.\n\n"
            "rotate rewrites FILE with a new data key, for those of its nodes that are still\n"
            "members. It needs an agent that can decrypt the secret, and shows no value.\n"
            "After revoking a node, also change the values themselves and seal them again.\n",
    .examples =
        "  agentctl secret seal rabbitmq password > apps/rabbitmq/secret.yaml\n"
        "  pwgen 24 1 | agentctl secret seal db password --node pi1 --node pi2 > "
        "apps/db/secret.yaml\n"
        "  agentctl secret seal tls --from-file tls.key --from-file tls.crt > apps/web/tls.yaml\n"
        "  agentctl secret keys > nodes.keys\n"
        "  agentctl secret seal db password --keys nodes.keys\n"
        "  agentctl secret rotate apps/db/secret.yaml --all\n",
    .options = secret_options,
    .run = cmd_secret,
};
