#include "agent/daemon/web/uv_gzip.h"

#include <stdlib.h>
#include <string.h>
#include <zlib.h>

#define GZIP_WINDOW (15 + 16) /* 32 KiB, with a gzip header: zlib.h, deflateInit2 */
#define MEMORY_LEVEL 7        /* of 9; uses 64 KiB in addition to the window */
#define FLUSH_BYTES 32        /* more than a flush adds: zlib.h, deflate */
#define COMPRESS_MIN 600      /* bytes; a smaller body fits in one packet anyway */
#define HEADERS_MAX 16        /* names and values */

static const char *const gzip_headers[] = {"Content-Encoding", "gzip", "Vary", "Accept-Encoding",
                                           NULL};

bool gzip_is_accepted(const struct http_request *request)
{
    const char *accepted = http_header(request, "Accept-Encoding");

    return accepted != NULL && strstr(accepted, "gzip") != NULL;
}

/* Returns the compressed bytes (malloc), or NULL. @flush is Z_SYNC_FLUSH if more follows, else
 * Z_FINISH. */
static char *compress_text(z_stream *z, const char *text, size_t in, int flush, size_t *size)
{
    size_t capacity = deflateBound(z, in) + FLUSH_BYTES;
    char *out = malloc(capacity);

    if (out == NULL)
        return NULL;
    z->next_in = (Bytef *)text; /* zlib only reads it */
    z->avail_in = (uInt)in;
    z->next_out = (Bytef *)out;
    z->avail_out = (uInt)capacity;
    deflate(z, flush);
    *size = capacity - z->avail_out;
    return out;
}

static char *compress_message(void *context, const char *text, size_t *size)
{
    return compress_text(context, text, strlen(text), Z_SYNC_FLUSH, size);
}

static void free_coder(void *context)
{
    deflateEnd(context);
    free(context);
}

int gzip_create_coder(struct http_coder *coder)
{
    z_stream *z = calloc(1, sizeof *z);

    if (z == NULL || deflateInit2(z, Z_DEFAULT_COMPRESSION, Z_DEFLATED, GZIP_WINDOW, MEMORY_LEVEL,
                                  Z_DEFAULT_STRATEGY) != Z_OK) {
        free(z);
        return ERR_NOMEM;
    }
    *coder = (struct http_coder){
        .code = compress_message, .free = free_coder, .context = z, .headers = gzip_headers};
    return ERR_NONE;
}

void gzip_reply(struct http_request *request, const char *type, char *body, size_t size,
                const char *const *headers)
{
    const char *all[HEADERS_MAX + sizeof gzip_headers / sizeof gzip_headers[0]];
    struct http_coder coder;
    char *packed = NULL;
    size_t packed_size = 0;
    size_t n = 0;

    if (size > COMPRESS_MIN && gzip_is_accepted(request) && gzip_create_coder(&coder) == ERR_NONE) {
        packed = compress_text(coder.context, body, size, Z_FINISH, &packed_size);
        coder.free(coder.context);
    }
    if (packed == NULL) {
        http_reply(request, 200, type, headers, body, size, HTTP_BODY_OWNED);
        return;
    }
    free(body);
    for (; headers != NULL && headers[n] != NULL && n < HEADERS_MAX; n++)
        all[n] = headers[n];
    memcpy(all + n, gzip_headers, sizeof gzip_headers);
    http_reply(request, 200, type, all, packed, packed_size, HTTP_BODY_OWNED);
}
