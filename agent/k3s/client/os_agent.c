#include "agent/k3s/client/os_agent.h"

#include <curl/curl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/k3s/manifest/object.h"
#include "proto/base/text.h"

#define ANSWER_MAX (1024 * 1024) /* bytes */
#define TIMEOUT_MS 2000L

static size_t on_data(char *data, size_t size, size_t count, void *context)
{
    struct text *answer = context;

    (void)size; /* always 1 */
    return answer->size + count < ANSWER_MAX && text_append(answer, data, count) ? count : 0;
}

static json_t *query_agent(const char *socket, const char *path)
{
    struct text answer = {0};
    CURL *curl = curl_easy_init();
    json_t *document = NULL;
    long status = 0;
    char url[512];

    if (curl == NULL)
        return NULL;
    snprintf(url, sizeof url, "http://localhost%s", path);
    curl_easy_setopt(curl, CURLOPT_UNIX_SOCKET_PATH, socket);
    curl_easy_setopt(curl, CURLOPT_URL, url);
    curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(curl, CURLOPT_TIMEOUT_MS, TIMEOUT_MS);
    curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, on_data);
    curl_easy_setopt(curl, CURLOPT_WRITEDATA, &answer);
    if (curl_easy_perform(curl) == CURLE_OK)
        curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
    if (status == 200)
        document = json_loadb(answer.data, answer.size, 0, NULL);
    free(answer.data);
    curl_easy_cleanup(curl);
    return document;
}

static bool is_native_kind(const char *name)
{
    static const char *const kinds[] = {"K3s/",          "VirtualIP/",    "Route/",
                                        "SealedSecret/", "CronWorkload/", NULL};

    for (size_t i = 0; kinds[i] != NULL; i++)
        if (text_starts_with(name, kinds[i]))
            return true;
    return false;
}

bool agent_is_ready(const char *socket, const char *name)
{
    static const char kind[] = "Workload/";
    const char *slash = strchr(name, '/'), *plain = slash != NULL ? slash + 1 : name;
    char path[256];
    const json_t *app;
    json_t *apps;
    bool ready = false;
    size_t at;

    if (slash != NULL && strncmp(name, kind, strlen(kind)) != 0)
        return is_native_kind(name);
    if (strspn(plain, "abcdefghijklmnopqrstuvwxyz0123456789-") != strlen(plain))
        return false;
    snprintf(path, sizeof path, "/v1/apps?name=%.200s", plain);
    apps = query_agent(socket, path);
    json_array_foreach(json_object_get(apps, "items"), at, app)
    {
        if (object_is(app, "kind", "Workload"))
            ready = object_number(app, "ready", 0) >= object_number(app, "desired", 1);
    }
    json_decref(apps);
    return ready;
}

bool agent_get_start_time(const char *socket, const char *node, char text[32])
{
    json_t *members = query_agent(socket, "/v1/members");
    const json_t *member = object_find_item(json_object_get(members, "items"), "name", node);

    snprintf(text, 32, "%s", object_text(member, "started"));
    json_decref(members);
    return text[0] != '\0';
}

bool agent_has_address(const char *socket, const char *address)
{
    json_t *addresses = query_agent(socket, "/v1/vips");
    const json_t *item;
    bool held = false;
    size_t at;

    json_array_foreach(json_object_get(addresses, "items"), at, item)
    {
        held =
            held || (object_is(item, "address", address) && object_text(item, "owner")[0] != '\0');
    }
    json_decref(addresses);
    return held;
}
