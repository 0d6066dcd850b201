/* agentctl trust: whose commits count. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tools/agentctl/lib/agentctl.h"
#include "tools/agentctl/login/ssh_keys.h"
#include "tools/agentctl/repository/files/secret_file.h"

#define SIGNERS_MAX 32768

static int read_signers(const char *path, struct text *signers, struct err *err)
{
    char *text = NULL;
    size_t size = 0;
    int rc = secret_file_read_text(path, SIGNERS_MAX, &text, &size, NULL, err);

    if (rc == ERR_NONE)
        rc = ssh_keys_read(text, size, SSH_KEYS_SIGNERS, signers, err);
    secret_free(text, size);
    return rc;
}

static void print_trust(const struct context *context, const json_t *document)
{
    (void)context;
    printf("%s: %s\n  allowed signers: %s\n", member_true(document, "on") ? "on" : "off",
           member_string(document, "message"), member_string(document, "file"));
}

static int cmd_trust(const struct context *context, int argc, char **argv)
{
    struct text signers = {0};
    json_t *document = NULL;
    struct err err;
    int rc = ERR_NONE;

    if (argc == 0)
        return show(context, "/v1/trust", print_trust);
    if (argc == 2 && strcmp(argv[0], "on") == 0)
        rc = read_signers(argv[1], &signers, &err);
    else if (argc != 1 || strcmp(argv[0], "off") != 0)
        return usage("trust", "needs on FILE, or off");
    if (rc == ERR_NONE)
        rc = client_post(context, "/v1/trust",
                         json_pack("{s:s}", "signers", signers.size > 0 ? signers.data : ""),
                         &document, &err);
    text_free(&signers);
    if (rc != ERR_NONE)
        return fail(&err);
    if (context->json)
        print_json(context, document);
    else if (!context->quiet)
        print_trust(context, document);
    json_decref(document);
    return 0;
}

const struct command trust_command = {
    .name = "trust",
    .arguments = "[on FILE | off]",
    .summary = "accept only commits that are signed by an allowed signer",
    .help = "Each line of FILE has a name and a public key; see ALLOWED SIGNERS in\n"
            "ssh-keygen(1). The file is copied to this node and kept outside the repository,\n"
            "so that no commit can change it.\n",
    .examples = "  echo \"ann@home $(cat ~/.ssh/id_ed25519.pub)\" > signers\n"
                "  sudo agentctl trust on signers\n",
    .place = PLACE_PI,
    .run = cmd_trust,
};
