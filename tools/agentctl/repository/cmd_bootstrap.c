/* agentctl bootstrap: the first commit of a new cluster. */
#include <stdio.h>
#include <string.h>

#include "proto/base/text.h"
#include "tools/agentctl/apps/change/apps.h"
#include "tools/agentctl/generate/embedded.h"

#define POOL_SIZE 8   /* the virtual IP, and one address for each pair and each singleton */
#define STARTS_MAX 32 /* places that are tried for the pool */
#define CANDIDATES_MAX (STARTS_MAX + POOL_SIZE)
#define FROM_TOP 15 /* the first choice is x.y.z.240: above the DHCP range of many routers */
#define RANGE_TEXT ((size_t)2 * ADDR_TEXT)

struct search {
    struct addr first; /* the lowest address at which the pool may begin */
    size_t starts;     /* it may begin at this many, of which the highest is preferred */
    size_t size;       /* addresses that it should have */
    size_t least;      /* and must have */
};

/* Searches near the end of the Pi's network, or of its part of 256. */
static void plan_search(const struct addr *own, long long prefix, struct search *search)
{
    unsigned mask = prefix > 24 ? 0xffU >> (prefix - 24) : 0xffU;
    unsigned highest = mask > 4 * FROM_TOP ? mask - FROM_TOP : mask;

    search->starts = highest < STARTS_MAX ? highest : STARTS_MAX;
    search->first = *own;
    search->first.ip[3] = (uint8_t)((own->ip[3] & ~mask) | (highest + 1 - search->starts));
}

static bool parse_ipv4(const char *text, struct addr *address)
{
    return addr_parse(text, 0, address, NULL) == ERR_NONE && address->family == 4;
}

/* @given is IP or FIRST-LAST. */
static bool parse_given(const char *given, struct search *search)
{
    const char *dash = strchr(given, '-');
    char first[ADDR_TEXT];
    struct addr last;

    snprintf(first, sizeof first, "%.*s", (int)strcspn(given, "-"), given);
    if (!parse_ipv4(first, &search->first))
        return false;
    if (dash == NULL)
        return true;
    if (!parse_ipv4(dash + 1, &last) || memcmp(last.ip, search->first.ip, 3) != 0 ||
        last.ip[3] < search->first.ip[3])
        return false;
    search->size = search->least = (size_t)last.ip[3] - search->first.ip[3] + 1;
    return search->size <= CANDIDATES_MAX;
}

/* Sets @range to the longest row of free addresses. */
static int find_pool(const struct addr *own, const struct search *search, char range[RANGE_TEXT],
                     struct err *err)
{
    struct addr candidates[CANDIDATES_MAX] = {0};
    bool is_free[CANDIDATES_MAX] = {0};
    char first[ADDR_TEXT], last[ADDR_TEXT];
    size_t count = 0, best = 0, best_size = 0;

    for (; count < search->starts + search->size - 1 && search->first.ip[3] + count <= UINT8_MAX;
         count++) {
        candidates[count] = search->first;
        candidates[count].ip[3] = (uint8_t)(search->first.ip[3] + count);
    }
    if (apps_probe_addresses(own, candidates, count, is_free, err) != ERR_NONE)
        return err->code;
    for (size_t start = search->starts; start-- > 0;) {
        size_t size = 0;

        while (size < search->size && is_free[start + size])
            size++;
        if (size > best_size) {
            best = start;
            best_size = size;
        }
    }
    if (best_size < search->least)
        return err_set(err, ERR_EXISTS,
                       "%s is in use, or is not an address of this Pi's network. Choose another "
                       "with --address",
                       search->starts == 1 ? "an address that you gave"
                                           : "each address that was tried");
    if (best_size < POOL_SIZE)
        fprintf(stderr,
                "warning: the pool has room for %zu more beside the virtual IP. A PostgreSQL pair "
                "and each singleton need an address to fail over\n",
                best_size - 1);
    addr_format_ip(&candidates[best], first);
    addr_format_ip(&candidates[best + best_size - 1], last);
    snprintf(range, RANGE_TEXT, "%s-%s", first, last);
    return ERR_NONE;
}

static int choose_pool(const struct context *context, char range[RANGE_TEXT], struct err *err)
{
    const char *given = option_value(context, "--address");
    struct search search = {.starts = 1, .size = POOL_SIZE, .least = 1};
    json_t *network = NULL;
    struct addr own;
    int rc = client_request(context, "GET", "/v1/network", NULL, &network, NULL, err);

    if (rc == ERR_NONE && !parse_ipv4(member_string(network, "address"), &own))
        rc = err_set(err, ERR_UNREACHABLE, "%s has no IPv4 address: connect this Pi first",
                     member_string(network, "interface"));
    if (rc == ERR_NONE && given == NULL)
        plan_search(&own, member_integer(network, "prefix"), &search);
    else if (rc == ERR_NONE && !parse_given(given, &search))
        rc = err_set(err, ERR_INVALID,
                     "--address %.60s: expected one like 192.168.1.240, or up to %d like "
                     "192.168.1.240-192.168.1.249",
                     given, CANDIDATES_MAX);
    if (rc == ERR_NONE)
        rc = find_pool(&own, &search, range, err);
    json_decref(network);
    return rc;
}

/* The example's cluster.yaml, and so its defaults, with this cluster's pool and members. */
static json_t *write_cluster(const char *example, const char *pool, const json_t *members)
{
    struct text out = {0};
    bool in_nodes = false;
    const json_t *member;
    json_t *text;
    size_t i;

    for (const char *line = example; *line != '\0'; line += strcspn(line, "\n") + 1) {
        in_nodes =
            text_starts_with(line, "  nodes:") || (in_nodes && text_starts_with(line, "    "));
        if (text_starts_with(line, "  pool:"))
            text_put(&out, "  pool: %s\n", pool);
        else if (!in_nodes && !text_starts_with(line, "  # logsTo:"))
            text_append(&out, line, strcspn(line, "\n") + 1);
    }
    text_put(&out, "  nodes: # add labels here, for a nodeSelector\n");
    json_array_foreach(json_object_get(members, "items"), i, member)
    {
        if (!member_is(member, "role", "witness"))
            text_put(&out, "    - {name: \"%s\"}\n", member_string(member, "name"));
    }
    text = out.failed ? NULL : json_string(out.data);
    text_free(&out);
    return text;
}

static json_t *write_files(const char *pool, const json_t *members)
{
    json_t *files = json_object();

    for (int i = 0; i < first_file_count; i++) {
        const char *name = first_files[i].name, *text = first_files[i].text;
        char path[DESIRED_PATH_MAX];

        snprintf(path, sizeof path, "apps/%.*s/%s", (int)strcspn(name, "."), name, name);
        if (strcmp(name, "cluster.yaml") == 0)
            json_object_set_new(files, name, write_cluster(text, pool, members));
        else
            json_object_set_new(files, text_ends_with(name, ".yaml") ? path : name,
                                json_string(text));
    }
    return files;
}

/* Reads the members. A commit that a member has, but that has not arrived here, counts too. */
static int check_new(const struct context *context, json_t **members, struct err *err)
{
    json_t *repository = NULL, *files = NULL;
    const json_t *member;
    size_t i;
    int rc = apps_get_repository(context, true, "Push the first commit there.", &repository, err);

    if (rc == ERR_NONE)
        rc = client_request(context, "GET", "/v1/members", NULL, members, NULL, err);
    if (rc == ERR_NONE) {
        rc = client_request(context, "GET", "/v1/files?rev=branch", NULL, &files, NULL, err);
        rc = rc == ERR_NOTFOUND ? ERR_NONE : rc == ERR_NONE ? ERR_EXISTS : rc;
    }
    json_array_foreach(json_object_get(*members, "items"), i, member)
    {
        if (member_string(json_object_get(member, "commit"), "commit")[0] != '\0')
            rc = ERR_EXISTS;
        else if (rc == ERR_NONE && !member_is(member, "state", "alive"))
            rc = err_set(err, ERR_CONFLICT, "%s does not answer, and may have a commit: start it",
                         member_string(member, "name"));
    }
    if (rc == ERR_EXISTS)
        err_set(err, rc,
                "this cluster has a commit already, so nothing was changed. To edit it: git clone "
                "covey@pi1.local:flock.git");
    json_decref(repository);
    json_decref(files);
    return rc;
}

static int commit_first(const struct context *context, const char *pool, const json_t *members)
{
    json_t *files = write_files(pool, members);
    int exit_status = apps_commit_files(context, NULL, files, "Set up the cluster", "welcome");
    json_t *status = client_get(context, "/v1/status", NULL);
    const char *self = member_string(json_object_get(status, "self"), "name");

    if (exit_status == 0 && !context->quiet)
        printf("Deploy an app from its repository:  git push covey@%s.local:NAME.git main\n"
               "Get the cluster's own repository:   git clone covey@%s.local:flock.git\n",
               self, self);
    json_decref(status);
    json_decref(files);
    return exit_status;
}

static int cmd_bootstrap(const struct context *context, int argc, char **argv)
{
    char pool[RANGE_TEXT];
    json_t *members = NULL;
    struct err err;
    int status;

    (void)argv;
    if (argc > 0)
        return usage("bootstrap", "takes no argument");
    if (check_new(context, &members, &err) != ERR_NONE ||
        choose_pool(context, pool, &err) != ERR_NONE) {
        json_decref(members);
        return fail(&err);
    }
    printf("Nothing answers for %s, so these can be the cluster's addresses.\n"
           "The first is its virtual IP; the others let databases and singletons fail over.\n"
           "Keep them out of your router's DHCP range, or choose others with --address.\n",
           pool);
    fflush(stdout);
    if (option_given(context, "--yes") || confirm("Make the first commit with these addresses?"))
        status = commit_first(context, pool, members);
    else
        status = fail_with(ERR_INVALID, "nothing has changed. Add --yes to make the first commit");
    json_decref(members);
    return status;
}

static const struct command_option bootstrap_options[] = {
    {"--address", "IP", .help = "the first of 8 addresses for the cluster, or FIRST-LAST"},
    {"--yes", .help = "commit without asking"},
    {"--no-wait", .help = "do not wait for the health check"},
    {"--key", "FILE", .help = "the key of an allowed signer, if commits must be signed"},
    {0},
};

const struct command bootstrap_command = {
    .name = "bootstrap",
    .arguments = "[--address IP] [--yes]",
    .summary = "make the first commit of a new cluster",
    .help = "Run it once, on any Pi, after the others have joined. The commit has the members,\n"
            "safe defaults, a virtual IP, a README, and a page at https://welcome.local/.\n",
    .examples = "  agentctl bootstrap\n  agentctl bootstrap --address 192.168.1.210 --yes\n",
    .options = bootstrap_options,
    .place = PLACE_PI,
    .run = cmd_bootstrap,
};
