/* Finds the setting that a wrong key was meant to be. */
#include <stdio.h>
#include <string.h>

#include "tools/agentctl/generate/setting.h"

#define SCORE_EQUAL 6
#define SCORE_NEAR 4
#define SCORE_USUAL 2 /* for what the name alone means, such as the limit for "memory" */

struct search {
    const char *const *words;
    const char *path[SETTING_DEPTH_MAX + 1]; /* of the field that is looked at; ends with NULL */
    int best_score;
    char *best;
};

static int score_word(const char *word, const char *const *names)
{
    if (text_list_has(names, word))
        return SCORE_EQUAL;
    return report_suggest(word, names) != NULL ? SCORE_NEAR : 0;
}

/* The last word must be near the field's name. Other words add to that, and of two keys that fit
 * equally, the shorter one wins. */
static int score_path(const struct search *search, size_t depth)
{
    size_t count = text_list_count(search->words);
    int score = score_word(search->words[count - 1], &search->path[depth]);

    if (score == 0)
        return 0;
    for (size_t i = 0; i + 1 < count; i++)
        score += score_word(search->words[i], search->path);
    return score + SETTING_DEPTH_MAX - (int)depth;
}

/* NOLINTNEXTLINE(misc-no-recursion): SETTING_DEPTH_MAX bounds it */
static void search_table(struct search *search, const struct schema_table *table, size_t depth)
{
    const struct schema_field *field;

    for (size_t i = 0; (field = schema_field(table, i)) != NULL; i++) {
        char key[SETTING_KEY_MAX] = "";
        int score;

        search->path[depth] = field->name;
        search->path[depth + 1] = NULL;
        for (size_t k = 0; k <= depth; k++)
            text_join(key, sizeof key, ".", "%s", search->path[k]);
        score = score_path(search, depth);
        if (score > 0 && text_equals(key, setting_translate(field->name)))
            score += SCORE_USUAL;
        if (score > search->best_score) {
            search->best_score = score;
            memcpy(search->best, key, sizeof key);
        }
        if (field->type == SCHEMA_OBJECT && depth + 1 < SETTING_DEPTH_MAX)
            search_table(search, field->table, depth + 1);
    }
}

bool setting_find_nearest(const struct schema_table *const *tables, const char *const *words,
                          char nearest[SETTING_KEY_MAX])
{
    struct search search = {.words = words, .best = nearest};

    nearest[0] = '\0';
    for (; *tables != NULL; tables++)
        search_table(&search, *tables, 0);
    return search.best_score > 0;
}

const char *setting_translate(const char *word)
{
    static const struct {
        const char *words[6], *key;
    } synonyms[] = {
        {{"memory", "mem", "ram", "memoryLimit"}, "resources.limits.memory"},
        {{"cpu", "cpus"}, "resources.limits.cpu"},
        {{"health", "healthcheck", "healthPath", "healthCheckPath"}, "readinessProbe.httpGet.path"},
        {{"scale", "instances"}, "replicas"},
        {{"apt", "Aptfile"}, "packages"},
        {{"device", "gpio", "serial", "usb", "camera"}, "devices"},
        {{"drive", "ssd", "hdd", "storage"}, "disk"},
        {{"folder", "bind", "share", "nas"}, "folders"},
        {{"cap_add", "privileged", "hostNetwork", "network_mode"}, "grants"},
        {{"port"}, "ports"},
        {{"domain", "domains"}, "hosts"},
        {{"cron", "job", "schedule"}, "jobs.NAME.schedule"},
        {{"web", "start", "process", "Procfile"}, "processes.web"},
        {{"worker"}, "processes.worker"},
        {{"release", "migrate"}, "processes.release"},
        {{"folder", "rootDir"}, "source.folder"},
        {{"stop", "suspend"}, "stopped"},
    };

    for (size_t i = 0; i < sizeof synonyms / sizeof synonyms[0]; i++)
        if (report_suggest(word, synonyms[i].words) != NULL)
            return synonyms[i].key;
    return NULL;
}
