/* The two JSON readers of the workloads on what the programs read: processor time and memory of
 * one message, by workloads/lib/scan and by jansson.
 *
 *     json-readers        prints a table; docs/reference/figures.md has one */
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include <jansson.h>

#include "workloads/orders/order.h"

#define ROUNDS 15 /* the quickest counts: others want the processor too */
#define ROUND_BYTES 2000000

static size_t used;
static size_t peak;

static void *take(size_t size)
{
    void *memory = malloc(size);

    used += malloc_usable_size(memory);
    peak = used > peak ? used : peak;
    return memory;
}

static void give(void *memory)
{
    used -= malloc_usable_size(memory);
    free(memory);
}

static bool with_scan(struct span body)
{
    struct order order;

    return order_read(body, &order, NULL) == ERR_NONE;
}

/* The tree alone: the checks of order_read would come on top. */
static bool with_jansson(struct span body)
{
    json_t *root = json_loadb(body.at, body.len, JSON_REJECT_DUPLICATES, NULL);

    json_decref(root);
    return root != NULL;
}

static double microseconds(bool (*read)(struct span body), struct span body)
{
    long count = ROUND_BYTES / (long)body.len;
    double best = 1e9;

    for (int round = 0; round < ROUNDS; round++) {
        clock_t begin = clock();
        double each;
        for (long i = 0; i < count; i++)
            if (!read(body))
                abort();
        each = (double)(clock() - begin) / (double)count;
        best = each < best ? each : best;
    }
    return best; /* CLOCKS_PER_SEC is a million by POSIX */
}

int main(void)
{
    static const int items[] = {1, 3, ORDER_ITEMS_MAX};

    json_set_alloc_funcs(take, give);
    puts("items  bytes  scan µs  jansson µs  jansson heap bytes");
    for (size_t i = 0; i < sizeof items / sizeof items[0]; i++) {
        char storage[16384];
        struct out o;
        struct span body;
        out_init(&o, storage, sizeof storage, 0);
        out_text(&o,
                 "{\"order_id\":\"ORD-17\",\"customer_email\":\"anna@example.com\",\"items\":[");
        for (int n = 0; n < items[i]; n++)
            out_text(&o, n == 0 ? "{\"name\":\"Mouse\",\"quantity\":2,\"price\":29.99}"
                                : ",{\"name\":\"Mouse\",\"quantity\":2,\"price\":29.99}");
        out_text(&o, "],\"total_amount\":59.98,\"created_at\":\"2026-01-31T09:30:00.123456Z\"}");
        body = (struct span){o.data, o.len};
        peak = 0;
        printf("%5d  %5zu  %7.2f", items[i], body.len, microseconds(with_scan, body));
        printf("  %10.2f", microseconds(with_jansson, body));
        printf("  %18zu\n", peak);
    }
    return 0;
}
