/* Keeps the registries' answers in a file, so that each is asked once a day. That is only a cache,
 * but for one member: a base image without a pin counts as moved if its tag has another
 * digest than in its first answer. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/desired/results.h"
#include "agent/sys/os_clock.h"
#include "agent/sys/os_file.h"
#include "tools/agentctl/apps/image/newer.h"
#include "tools/agentctl/data/answers.h"

#define ANSWERS_FILE "image-tags.json" /* in the state directory */
#define ANSWER_FORMAT "{s:I, s:s, s:s, s:s}"
#define DAY_S 86400
#define KEEP_S (90 * DAY_S) /* an answer that is no longer used; a rollback may need it again */
#define KEY_MAX (NODE_NAME_MAX + IMAGE_NAME_MAX + 32)

struct check {
    const struct context *context;
    const struct used_images *images;
    json_t *before, *answers; /* by format_key */
    int64_t now;
    bool asks_all;
};

/* A build without its cache pulls its bases again, and so begins anew. */
static const char *format_key(const struct used_image *image, char key[KEY_MAX])
{
    const char *revision = image->workload->image->cache_revision;
    char name[IMAGE_NAME_MAX];

    snprintf(key, KEY_MAX, "%s %s %.24s", image->workload->name,
             image_name_format(&image->name, name), revision != NULL ? revision : "");
    return key;
}

/* A registry that cannot be reached is asked again in the next job, and its last answer stands. */
static void check_image(const struct check *check, struct used_image *image)
{
    const char *first = "", *digest = "", *newer_tag = "";
    json_int_t time = 0;
    char key[KEY_MAX];

    (void)json_unpack(json_object_get(check->before, format_key(image, key)), ANSWER_FORMAT, "time",
                      &time, "first", &first, "digest", &digest, "newerTag", &newer_tag);
    if (check->asks_all || time > check->now || check->now - time >= DAY_S) {
        used_image_ask(check->context, check->images, image, true);
        if (image->digest[0] != '\0' || image->err.code != ERR_UNREACHABLE)
            time = check->now;
        if (image->digest[0] != '\0')
            digest = image->digest;
        if (image->err.code == ERR_NONE)
            newer_tag = image->newer_tag;
    }
    if (first[0] == '\0')
        first = image->name.digest[0] != '\0' ? image->name.digest : digest;
    image->has_moved = digest[0] != '\0' && strcmp(digest, first) != 0 && !image->is_fixed;
    json_object_set_new(check->answers, key,
                        json_pack(ANSWER_FORMAT, "time", time, "first", first, "digest", digest,
                                  "newerTag", newer_tag));
    if (newer_tag != image->newer_tag)
        snprintf(image->newer_tag, sizeof image->newer_tag, "%s", newer_tag);
}

static int store_answers(const struct check *check, const char *path, struct err *err)
{
    const char *key;
    json_t *answer;
    char *text;
    int rc;

    json_object_foreach(check->before, key, answer)
    {
        json_int_t time = 0;

        (void)json_unpack(answer, "{s:I}", "time", &time);
        if (json_object_get(check->answers, key) == NULL && check->now - time < KEEP_S)
            (void)json_object_set(check->answers, key, answer);
    }
    if (json_equal(check->before, check->answers))
        return ERR_NONE;
    text = json_dumps(check->answers, JSON_COMPACT);
    rc = text != NULL ? os_file_replace(AT_FDCWD, path, text, strlen(text), 0600, OS_DURABLE, err)
                      : err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    free(text);
    return rc;
}

int used_images_ask_daily(const struct context *context, const struct used_images *images,
                          bool asks_all, struct err *err)
{
    struct check check = {context, images, .answers = json_object(),
                          .now = os_clock_wall_ms() / 1000, .asks_all = asks_all};
    json_t *status = client_get(context, "/v1/status", err);
    char path[PATH_MAX];
    int rc = status != NULL ? ERR_NONE : err->code;

    if (rc == ERR_NONE)
        rc = os_path_format(path, err, "%s/" ANSWERS_FILE, answer_read_self(status).state_dir);
    if (rc == ERR_NONE) {
        check.before = json_load_file(path, 0, NULL);
        for (struct used_image *image = images->first; image != NULL; image = image->next)
            check_image(&check, image);
        rc = store_answers(&check, path, err);
    }
    json_decref(check.before);
    json_decref(check.answers);
    json_decref(status);
    return rc;
}
