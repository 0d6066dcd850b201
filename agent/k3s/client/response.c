#include "agent/k3s/client/response.h"

#include <jansson.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#include "agent/k3s/manifest/object.h"
#include "proto/base/text.h"

/* Extracts the server's message without the object's name, which the caller prints before it. */
static void extract_message(const json_t *status, const char *body, size_t size, char *why,
                            size_t why_size)
{
    const char *text = object_text(status, "message");
    const char *invalid = strstr(text, " is invalid: ");

    if (invalid != NULL)
        text = invalid + strlen(" is invalid: ");
    if (strncmp(text, "[]: ", 4) == 0) /* an error about the whole object */
        text += 4;
    else if (text[0] == '[') /* a list of errors */
        text++;
    if (text[0] == '\0')
        snprintf(why, why_size, "%.*s", (int)(size < 200 ? size : 200), body);
    else
        snprintf(why, why_size, "%s", text);
    for (char *at = why; *at != '\0'; at++)
        if ((unsigned char)*at < ' ')
            *at = ' ';
}

static void prefix_reason(const char *prefix, char *why, size_t why_size)
{
    char text[OBJECT_WHY_MAX];

    snprintf(text, sizeof text, "%s: %s", prefix, why);
    snprintf(why, why_size, "%s", text);
}

static enum answer classify_server_error(const json_t *status, char *why, size_t why_size)
{
    const char *text = object_text(status, "message");

    /* The server reports a manifest that does not match its schema as an internal error. */
    if (strstr(text, "failed to create typed patch object") != NULL ||
        strstr(text, "field not declared in schema") != NULL) {
        const char *at = strstr(text, "): ");
        snprintf(why, why_size, "%s", at != NULL ? at + 3 : text);
        return ANSWER_REFUSED;
    }
    if (strstr(text, "failed calling webhook") != NULL) {
        prefix_reason("a webhook of the cluster blocks it", why, why_size);
        return ANSWER_RETRY;
    }
    if (strstr(text, "database space exceeded") != NULL ||
        strstr(text, "database or disk is full") != NULL)
        prefix_reason(
            "the datastore of k3s is full; make room on its server's disk, or compact etcd", why,
            why_size);
    else if (strstr(text, "request is too large") != NULL ||
             strstr(text, "ResourceExhausted") != NULL) {
        prefix_reason("it is larger than k3s can store (1.5 MB)", why, why_size);
        return ANSWER_REFUSED;
    }
    return ANSWER_RETRY;
}

/* Matches "field is immutable" and a StatefulSet's "Forbidden: updates to … are forbidden". */
static bool is_immutable_error(const char *why)
{
    return strstr(why, "immutable") != NULL ||
           (strstr(why, "Forbidden: ") != NULL && strstr(why, "updates to ") != NULL);
}

/* A Job's error quotes its whole pod template, and "field is immutable" only follows that. Finds
 * such a cause and writes it without the value. */
static bool find_immutable_cause(const json_t *status, char *why, size_t why_size)
{
    static const char ending[] = "field is immutable";
    const json_t *cause;
    size_t at;

    json_array_foreach(object_at(status, "details.causes"), at, cause)
    {
        if (text_ends_with(object_text(cause, "message"), ending)) {
            snprintf(why, why_size, "%s: %s", object_text(cause, "field"), ending);
            return true;
        }
    }
    return false;
}

enum answer answer_classify(long code, const char *body, size_t size, char *why, size_t why_size)
{
    json_t *status = code / 100 != 2 ? json_loadb(body, size, 0, NULL) : NULL;
    enum answer answer = ANSWER_RETRY;

    why[0] = '\0';
    if (code / 100 == 2)
        return ANSWER_GOOD;
    extract_message(status, body, size, why, why_size);
    if (code == 401 || (code == 0 && strstr(why, "certificate") != NULL)) {
        prefix_reason(
            "a certificate has expired, or the clock is wrong; a restart of k3s renews them", why,
            why_size);
    } else if (code == 403) {
        /* The server also returns 403 for objects in a namespace that is being deleted. */
        if (strstr(why, "being terminated") == NULL)
            prefix_reason("the API server does not allow it", why, why_size);
    } else if (code == 404) {
        const char *ns = object_text(status, "details.name");
        if (object_is(status, "details.kind", "namespaces"))
            snprintf(why, why_size,
                     "there is no namespace %s: add its document, or kubectl create namespace %s",
                     ns, ns);
        answer = ANSWER_ABSENT;
    } else if (code == 429) {
        prefix_reason("the API server is busy", why, why_size);
    } else if (code == 413) {
        prefix_reason("it is larger than the API server accepts (3 MB)", why, why_size);
        answer = ANSWER_REFUSED;
    } else if (code == 400 || code == 422) {
        answer = find_immutable_cause(status, why, why_size) || is_immutable_error(why)
                     ? ANSWER_IMMUTABLE
                     : ANSWER_REFUSED;
    } else if (code >= 500) {
        answer = classify_server_error(status, why, why_size);
    }
    json_decref(status);
    return answer;
}
