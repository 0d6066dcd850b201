#include "agent/supervisor/image/os_registry.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/desired/image/login.h"
#include "agent/supervisor/image/interface.h"
#include "agent/supervisor/image/version_tag.h"
#include "agent/sys/os_child.h"

#define TIMEOUT_MS 40000                   /* more than curl's own limit below */
#define FILE_TIMEOUT_MS (24 * 3600 * 1000) /* agent-build has the real limit */
#define FILE_LIMITS "max-time = 0\nspeed-limit = 1\nspeed-time = 60\n"
#define HUB_HOST "registry-1.docker.io"
#define URL_MAX 2048
#define HEADER_MAX 1024
#define MARK "\ncovey-status "  /* between curl's messages and the facts of its answer */
#define CURL_BAD_CERTIFICATE 60 /* exit codes */
#define CURL_NO_TLS 35
#define CURL_CUT_OFF 18
#define CURL_CANNOT_WRITE 23
#define TAGS_PER_PAGE 1000 /* the most that ghcr.io and Amazon's registry give */
#define TAG_PAGES_MAX 50

enum { HTTP_OK = 200, HTTP_UNAUTHORIZED = 401, HTTP_FORBIDDEN = 403, HTTP_NOT_FOUND = 404 };
enum { HTTP_TIMEOUT = 408, HTTP_TOO_MANY = 429, HTTP_SERVER_ERROR = 500 };

static const char accepted[] =
    "Accept: application/vnd.oci.image.index.v1+json, application/vnd.oci.image.manifest.v1+json,"
    " application/vnd.docker.distribution.manifest.list.v2+json,"
    " application/vnd.docker.distribution.manifest.v2+json, */*";
static const char answer_facts[] = "%{stderr}" MARK "%{http_code}\n%header{docker-content-digest}\n"
                                   "%header{www-authenticate}\n%header{link}\n";

struct answer {
    struct child_result curl; /* its output is the body */
    const char *file;         /* if the caller sets it, that gets the body instead */
    long status;
    char challenge[HEADER_MAX], digest[HEADER_MAX];
    char link[HEADER_MAX]; /* to the next page of a list */
};

/* ---- one request ---- */

/* Secrets go to curl on its standard input, because every user can read arguments. */
static void put_option(struct text *config, const char *name, const char *prefix, const char *value)
{
    text_put(config, "%s = \"%s", name, prefix);
    for (const char *c = value; *c != '\0'; c++) {
        if (*c == '"' || *c == '\\')
            text_put(config, "\\%c", *c);
        else if ((unsigned char)*c >= ' ')
            text_append(config, c, 1);
    }
    text_put(config, "\"\n");
}

static const char *take_line(const char *text, char line[HEADER_MAX])
{
    size_t length = strcspn(text, "\n");

    snprintf(line, HEADER_MAX, "%.*s", (int)length, text);
    return text + length + (text[length] == '\n');
}

static int explain_curl(const struct registry *registry, const struct child_result *curl,
                        struct err *err)
{
    const char *host = registry->name.registry;
    int length = (int)strcspn(curl->errors, "\n");

    if (curl->status == CURL_BAD_CERTIFICATE)
        return err_set(err, ERR_UNREACHABLE,
                       "this Pi does not trust the certificate of %.80s. Check its clock, or give "
                       "each Pi the registry's CA with update-ca-certificates",
                       host);
    if (curl->status == CURL_CUT_OFF)
        return err_set(err, ERR_UNREACHABLE, "a download from %.80s was cut off", host);
    if (curl->status == CURL_CANNOT_WRITE)
        return err_set(err, ERR_IO, "a download cannot be stored. Is the card full?");
    if (curl->status == CURL_NO_TLS)
        return err_set(err, ERR_UNREACHABLE,
                       "%.80s does not answer with TLS. For a registry without it, begin the "
                       "image's name with http://",
                       host);
    return err_set(err, ERR_UNREACHABLE,
                   "the registry %.80s cannot be reached; check the name and the internet "
                   "connection. %.*s",
                   host, length, curl->errors);
}

/* curl follows redirects, and sends the credentials only to the first host. */
static int run_curl(const struct registry *registry, const struct text *config,
                    struct answer *answer, struct err *err)
{
    /* clang-format off */
    const char *const argv[] = {
        "curl", "--disable", "--silent", "--show-error", "--globoff", "--location",
        "--proto", registry->name.is_plain_http ? "=http,https" : "=https",
        "--connect-timeout", "15", "--max-time", "30", "--header", accepted,
        "--write-out", answer_facts, "--config", "-", NULL};
    /* clang-format on */
    const struct child_spec spec = {.argv = argv,
                                    .input = config->data,
                                    .input_size = config->size,
                                    .output_max = IMAGE_CONFIG_MAX,
                                    .timeout_ms =
                                        answer->file != NULL ? FILE_TIMEOUT_MS : TIMEOUT_MS};
    char status[HEADER_MAX];
    const char *facts;
    int rc;

    child_result_free(&answer->curl);
    if (config->failed)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    rc = child_run(&spec, &answer->curl, err);
    if (rc != ERR_NONE)
        return rc;
    facts = strstr(answer->curl.errors, MARK);
    if (answer->curl.status != 0 || facts == NULL)
        return explain_curl(registry, &answer->curl, err);
    facts = take_line(facts + strlen(MARK), status);
    facts = take_line(facts, answer->digest);
    (void)take_line(take_line(facts, answer->challenge), answer->link);
    answer->status = strtol(status, NULL, 10);
    return ERR_NONE;
}

static int explain_status(const struct registry *registry, long status, struct err *err)
{
    const char *host = registry->name.registry;
    char written[LOGIN_REGISTRY_MAX];
    bool is_refused = status == HTTP_UNAUTHORIZED || status == HTTP_FORBIDDEN;

    /* Docker Hub and ghcr.io do not tell a missing repository from a private one. */
    if (is_refused && registry->login == NULL)
        return err_set(err, ERR_AUTH,
                       "%.80s has no public image of that name. Check the spelling, or if it is "
                       "private, give a login with: image login %.80s --login USER",
                       host, login_format_registry(&registry->name, written));
    if (is_refused)
        return err_set(err, ERR_AUTH,
                       "%.80s has refused the login, or has no such image for it. Check the name, "
                       "and give the login again: image login %.80s --login USER",
                       host, login_format_registry(&registry->name, written));
    if (status == HTTP_NOT_FOUND)
        return err_set(err, ERR_NOTFOUND, "%.80s has no such %s. Check the spelling", host,
                       registry->name.digest[0] != '\0' ? "image or digest" : "image or tag");
    if (status == HTTP_TOO_MANY)
        return err_set(err, ERR_UNREACHABLE,
                       "the rate limit of %.80s is reached. Try again in some hours, or give a "
                       "login with \"image login\", which may have a higher limit",
                       host);
    if (status >= HTTP_SERVER_ERROR || status == HTTP_TIMEOUT)
        return err_set(err, ERR_UNREACHABLE, "%.80s has answered with status %ld. Try again later",
                       host, status);
    return err_set(err, ERR_INVALID, "%.80s has answered with status %ld. Is it a registry?", host,
                   status);
}

/* ---- authentication ---- */

static int fetch_token(struct registry *registry, const char *challenge, struct err *err)
{
    char realm[URL_MAX], service[HEADER_MAX], scope[IMAGE_PART_MAX + 32];
    struct answer answer = {0};
    struct text config = {0};
    json_t *document;
    const char *token;
    int rc;

    if (!distribution_read_challenge(challenge, "realm", realm, sizeof realm))
        return explain_status(registry, HTTP_UNAUTHORIZED, err);
    snprintf(scope, sizeof scope, "repository:%s:pull", registry->name.repository);
    text_put(&config, "get\n");
    put_option(&config, "url", "", realm);
    put_option(&config, "data-urlencode", "scope=", scope);
    if (distribution_read_challenge(challenge, "service", service, sizeof service))
        put_option(&config, "data-urlencode", "service=", service);
    if (registry->login != NULL)
        put_option(&config, "user", "", registry->login);
    rc = run_curl(registry, &config, &answer, err);
    text_free(&config);
    if (rc == ERR_NONE && answer.status != HTTP_OK)
        rc = explain_status(registry, answer.status, err);
    document = rc == ERR_NONE ? json_loads(answer.curl.output, 0, NULL) : NULL;
    token = distribution_text(document, "token");
    if (rc == ERR_NONE)
        put_option(&registry->credentials, "header", "Authorization: Bearer ",
                   token[0] != '\0' ? token : distribution_text(document, "access_token"));
    json_decref(document);
    child_result_free(&answer.curl);
    return rc;
}

static int authenticate(struct registry *registry, const char *challenge, struct err *err)
{
    text_free(&registry->credentials); /* a token lasts only minutes */
    if (strncasecmp(challenge, "Bearer ", strlen("Bearer ")) == 0)
        return fetch_token(registry, challenge, err);
    if (registry->login == NULL)
        return explain_status(registry, HTTP_UNAUTHORIZED, err);
    put_option(&registry->credentials, "user", "", registry->login);
    return ERR_NONE;
}

struct request {
    const char *kind; /* "manifests", "blobs" or "tags" */
    const char *reference;
    bool is_head;
};

static int send_request(const struct registry *registry, struct request request,
                        struct answer *answer, struct err *err)
{
    const struct image_name *name = &registry->name;
    struct text config = {.failed = registry->credentials.failed};
    char url[URL_MAX];
    int rc;

    snprintf(url, sizeof url, "http%s://%s/v2/%s/%s/%s", name->is_plain_http ? "" : "s",
             strcmp(name->registry, IMAGE_DOCKER_HUB) == 0 ? HUB_HOST : name->registry,
             name->repository, request.kind, request.reference);
    put_option(&config, "url", "", url);
    if (answer->file != NULL) {
        put_option(&config, "output", "", answer->file);
        text_put(&config, FILE_LIMITS);
    }
    text_put(&config, "%s%s", request.is_head ? "head\n" : "",
             registry->credentials.size > 0 ? registry->credentials.data : "");
    rc = run_curl(registry, &config, answer, err);
    text_free(&config);
    return rc;
}

/* @answer starts as {0}. The caller frees its .curl, also after an error. */
static int ask(struct registry *registry, struct request request, struct answer *answer,
               struct err *err)
{
    int rc = send_request(registry, request, answer, err);

    if (rc == ERR_NONE && answer->status == HTTP_UNAUTHORIZED) {
        rc = authenticate(registry, answer->challenge, err);
        if (rc == ERR_NONE)
            rc = send_request(registry, request, answer, err);
    }
    if (rc == ERR_NONE && answer->status != HTTP_OK)
        return explain_status(registry, answer->status, err);
    return rc;
}

/* ---- documents ---- */

static int compute_digest(const struct child_result *body, char digest[IMAGE_DIGEST_MAX],
                          struct err *err)
{
    static const char *const argv[] = {"sha256sum", NULL};
    const struct child_spec spec = {.argv = argv,
                                    .input = body->output,
                                    .input_size = body->output_size,
                                    .output_max = HEADER_MAX,
                                    .timeout_ms = TIMEOUT_MS};
    struct child_result sum;
    int rc = child_run(&spec, &sum, err);

    if (rc != ERR_NONE)
        return rc;
    snprintf(digest, IMAGE_DIGEST_MAX, IMAGE_DIGEST_PREFIX "%.*s", IMAGE_DIGEST_DIGITS, sum.output);
    if (!image_digest_is_valid(digest))
        rc = child_failed(&sum, ERR_IO, err, "sha256sum");
    child_result_free(&sum);
    return rc;
}

/* If the @request names a digest, the document must have it. */
static int fetch_document(struct registry *registry, struct request request, json_t **document,
                          char digest[IMAGE_DIGEST_MAX], struct err *err)
{
    struct answer answer = {0};
    int rc = ask(registry, request, &answer, err);

    if (rc == ERR_NONE)
        rc = compute_digest(&answer.curl, digest, err);
    if (rc == ERR_NONE && image_digest_is_valid(request.reference) &&
        strcmp(digest, request.reference) != 0)
        rc = err_set(err, ERR_INVALID, "what %.80s has sent does not match its digest",
                     registry->name.registry);
    if (rc == ERR_NONE)
        *document = json_loadb(answer.curl.output, answer.curl.output_size, 0, NULL);
    if (rc == ERR_NONE && !json_is_object(*document))
        rc = err_set(err, ERR_INVALID, "%.80s has not sent an image. Is it a registry?",
                     registry->name.registry);
    child_result_free(&answer.curl);
    return rc;
}

int registry_check_tag(struct registry *registry, char digest[IMAGE_DIGEST_MAX], struct err *err)
{
    struct request request = {"manifests", registry->name.tag, .is_head = true};
    struct answer answer = {0};
    json_t *document = NULL;
    int rc;

    registry->name.digest[0] = '\0';
    rc = ask(registry, request, &answer, err);
    child_result_free(&answer.curl);
    if (rc != ERR_NONE)
        return rc;
    if (image_digest_is_valid(answer.digest)) {
        memcpy(digest, answer.digest, IMAGE_DIGEST_MAX);
        return ERR_NONE;
    }
    request.is_head = false; /* older registries lack that header */
    rc = fetch_document(registry, request, &document, digest, err);
    json_decref(document);
    return rc;
}

/* Raises @newest by one page of tags. @query becomes that of the next page, or "". */
static int read_tag_page(struct registry *registry, char query[HEADER_MAX],
                         char newest[IMAGE_TAG_MAX], struct err *err)
{
    struct answer answer = {0};
    int rc = ask(registry, (struct request){"tags", .reference = query}, &answer, err);
    json_t *page =
        rc == ERR_NONE ? json_loadb(answer.curl.output, answer.curl.output_size, 0, NULL) : NULL;
    /* Only the link's query is taken, so the login goes to no other host. */
    const char *next = strchr(answer.link, '?');
    const json_t *tag;
    size_t i;

    json_array_foreach(json_object_get(page, "tags"), i, tag)
    {
        const char *text = json_string_value(tag);

        if (text != NULL && version_tag_is_newer(text, registry->name.tag) &&
            (newest[0] == '\0' || version_tag_is_newer(text, newest)))
            snprintf(newest, IMAGE_TAG_MAX, "%s", text);
    }
    if (rc == ERR_NONE && !json_is_object(page))
        rc =
            err_set(err, ERR_INVALID, "%.80s has not sent a list of tags", registry->name.registry);
    query[0] = '\0';
    if (next != NULL)
        snprintf(query, HEADER_MAX, "list%.*s", (int)strcspn(next, ">"), next);
    json_decref(page);
    child_result_free(&answer.curl);
    return rc;
}

int registry_find_newer_tag(struct registry *registry, char newest[IMAGE_TAG_MAX], struct err *err)
{
    char query[HEADER_MAX] = "";
    int rc = ERR_NONE;

    newest[0] = '\0';
    if (version_tag_is_valid(registry->name.tag))
        snprintf(query, sizeof query, "list?n=%d", TAGS_PER_PAGE);
    for (int page = 0; page < TAG_PAGES_MAX && query[0] != '\0' && rc == ERR_NONE; page++)
        rc = read_tag_page(registry, query, newest, err);
    return rc;
}

int registry_fetch_top(struct registry *registry, json_t **top, struct err *err)
{
    struct image_name *name = &registry->name;
    const struct request request = {"manifests", .reference = name->digest[0] != '\0' ? name->digest
                                                                                      : name->tag};
    char digest[IMAGE_DIGEST_MAX];
    int rc = fetch_document(registry, request, top, digest, err);

    if (rc == ERR_NONE)
        memcpy(name->digest, digest, sizeof digest);
    return rc;
}

static int list_platforms(const json_t *index, struct err *err)
{
    char list[ERR_TEXT_MAX / 2] = "", platform[DISTRIBUTION_PLATFORM_MAX];
    const json_t *entry;
    size_t i;

    json_array_foreach(json_object_get(index, "manifests"), i, entry)
    {
        distribution_format_platform(json_object_get(entry, "platform"), platform);
        if (!text_starts_with(platform, "unknown/")) /* Docker's records of how it was built */
            text_join(list, sizeof list, ", ", "%s", platform);
    }
    return err_set(err, ERR_VERSION, "%s", list[0] != '\0' ? list : "nothing");
}

static int fetch_manifest(struct registry *registry, json_t *top, const char *architecture,
                          struct registry_image *image, struct err *err)
{
    const char *chosen = distribution_choose(top, architecture);

    if (!distribution_is_index(top)) {
        image->manifest = json_incref(top);
        memcpy(image->digest, registry->name.digest, sizeof image->digest);
        return ERR_NONE;
    }
    if (chosen == NULL)
        return list_platforms(top, err);
    return fetch_document(registry, (struct request){"manifests", .reference = chosen},
                          &image->manifest, image->digest, err);
}

int registry_fetch_image(struct registry *registry, json_t *top, const char *architecture,
                         struct registry_image *image, struct err *err)
{
    char digest[IMAGE_DIGEST_MAX], platform[DISTRIBUTION_PLATFORM_MAX];
    struct request config = {.kind = "blobs"};
    int rc = fetch_manifest(registry, top, architecture, image, err);

    if (rc == ERR_NONE)
        rc = distribution_check_manifest(image->manifest, &image->bytes, err);
    config.reference = distribution_text(json_object_get(image->manifest, "config"), "digest");
    if (rc == ERR_NONE)
        rc = fetch_document(registry, config, &image->config, digest, err);
    if (rc != ERR_NONE || distribution_is_index(top) ||
        distribution_rank_platform(image->config, architecture) > 0)
        return rc;
    distribution_format_platform(image->config, platform);
    return err_set(err, ERR_VERSION, "%s", platform);
}

int registry_fetch_blob(struct registry *registry, const char *digest, const char *file,
                        struct err *err)
{
    struct answer answer = {.file = file};
    int rc = ask(registry, (struct request){"blobs", .reference = digest}, &answer, err);

    child_result_free(&answer.curl);
    return rc;
}

void registry_image_free(struct registry_image *image)
{
    json_decref(image->manifest);
    json_decref(image->config);
    *image = (struct registry_image){0};
}

void registry_close(struct registry *registry)
{
    text_free(&registry->credentials);
}
