/* The command line of agentctl restore, which any key of the ssh login may type. */
#include <stdlib.h>
#include <string.h>

#include "tests/fuzz/fuzz.h"
#include "tools/agentctl/data/restore/order.h"
#include "tools/agentctl/login/words.h"

#define WORDS_MAX 32

/* A key's right is checked on the option that selects the kind, so no order may hide one. */
static void check_selectors(const struct command_line *line, const struct order *order)
{
    for (size_t i = 0; i < line->option_count; i++) {
        const char *name = line->options[i].option->name;

        if ((strcmp(name, "--list") == 0 && order->kind != ORDER_LIST) ||
            (strcmp(name, "--accept-loss") == 0 && order->kind != ORDER_ACCEPT_LOSS) ||
            (strcmp(name, "--sheet") == 0 && order->kind != ORDER_SHEET))
            abort();
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char restore[] = "restore", *words[WORDS_MAX + 1] = {restore};
    char *text = strndup((const char *)data, size);
    int count = text != NULL ? apps_split_words(text, words + 1, WORDS_MAX) : -1;
    struct command_line line;
    struct order order;
    struct err err;

    if (count >= 0) {
        if (command_line_parse(&line, count + 1, words) && line.unknown == NULL &&
            order_parse(&line, false, &order, &err) == ERR_NONE)
            check_selectors(&line, &order);
        command_line_free(&line);
    }
    free(text);
    return 0;
}
