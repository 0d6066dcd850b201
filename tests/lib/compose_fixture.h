/* Plans a Compose file or a Dockerfile from files in memory, with a registry that has every image.
 */
#ifndef COVEY_TESTS_LIB_COMPOSE_FIXTURE_H
#define COVEY_TESTS_LIB_COMPOSE_FIXTURE_H

#include <jansson.h>

/* @request has the "files" of the app "app" by path, and may have its "variables", its settings'
 * "source" and "devices" as one YAML map "source", the "images" that have a configuration, the
 * "previous" manifest, and "dockerfile": true for that way. The answer has "notes", the "unused"
 * variables, and either "error" or "manifest". With a manifest, it has "invalid" if the cluster
 * would refuse it, and the variables of a pushed .env in "clear" and "private".
 *
 * It is the owner's push, unless the request has "limited", "command" or "protect" as true, or the
 * manifest of the "release" of a rollback. "hasKey": the app has a limited key. "before" has the
 * deployed "files", if those were others. The answer also has the "openings". "settings" is the
 * app's settings.yaml, which only the cluster's parser gets. */
json_t *compose_fixture_plan(const json_t *request);

#endif
