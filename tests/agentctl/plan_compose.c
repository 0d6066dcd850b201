/* For test_compose.py: answers the request on standard input (tests/lib/compose_fixture.h). */
#include <stdio.h>

#include "tests/lib/compose_fixture.h"

int main(void)
{
    json_t *request = json_loadf(stdin, 0, NULL);
    json_t *answer = request != NULL ? compose_fixture_plan(request) : NULL;
    int failed = json_dumpf(answer, stdout, 0);

    json_decref(answer);
    json_decref(request);
    return failed != 0;
}
