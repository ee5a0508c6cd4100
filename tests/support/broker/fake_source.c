/* SPDX-License-Identifier: Apache-2.0 */
#include "support/broker/fake_source.h"

#include "base/min_max.h"

#include <stdio.h>

struct stream {
    struct esk_stream base;
    struct fake_source *source;
};

static enum esk_err load_tls(const struct esk_stream_tls_settings *settings,
                             struct esk_stream_tls **tls, struct esk_error *error) {
    (void)settings, (void)error;
    *tls = esk_alloc(1);
    return ESK_OK;
}

static void free_tls(struct esk_stream_tls *tls) {
    free(tls);
}

static struct esk_stream *open_stream(struct esk_dialer *dialer, struct esk_loop *,
                                      const char *address, struct esk_stream_tls **tls) {
    free(*tls);
    *tls = nullptr;
    struct fake_source *source = ESK_CONTAINER(dialer, struct fake_source, dialer);
    struct stream *stream = esk_alloc(sizeof *stream);
    *stream = (struct stream){{.is_connected = strcmp(address, "dead:1") != 0}, source};
    source->opens += stream->base.is_connected;
    source->position = source->allowed;
    snprintf(source->address, sizeof source->address, "%s", address);
    return &stream->base;
}

/* Releases the script's next frame. A correlation id of 0 there becomes that of the request. */
static void write_stream(struct esk_stream *base, struct esk_slice bytes) {
    struct fake_source *source = ESK_CONTAINER(base, struct stream, base)->source;
    if (!base->is_connected) {
        return;
    }
    source->requests++;
    esk_buffer_append(&source->written, bytes.data, bytes.size);
    size_t size = source->script.size - source->allowed;
    if (size >= 8) {
        uint8_t *frame = source->script.data + source->allowed;
        size = esk_load_u32(frame) < size - 4 ? esk_load_u32(frame) + 4 : size;
        if (esk_load_u32(frame + 4) == 0) {
            memcpy(frame + 4, bytes.data + 8, 4);
        }
    }
    source->allowed += size;
}

static enum esk_err read_stream(struct esk_stream *base, uint8_t *bytes, size_t size, size_t *got,
                                struct esk_error *error) {
    struct fake_source *source = ESK_CONTAINER(base, struct stream, base)->source;
    if (!base->is_connected || (source->ends && source->position == source->script.size)) {
        return esk_fail(error, ESK_ERR_UNAVAILABLE, "the stream ended");
    }
    size_t left = source->allowed - source->position;
    if (left == 0) {
        return ESK_ERR_AGAIN;
    }
    size = ESK_MIN(size, source->read_bytes);
    *got = ESK_MIN(size, left);
    memcpy(bytes, source->script.data + source->position, *got);
    source->position += *got;
    return ESK_OK;
}

static void close_stream(struct esk_stream *base) {
    free(ESK_CONTAINER(base, struct stream, base));
}

void fake_source_init(struct fake_source *source, struct esk_slice credentials) {
    memset(source, 0, sizeof *source);
    fake_platform_init(&source->fake);
    source->fake.disk.random_byte = 0;
    source->read_bytes = SIZE_MAX;
    source->dialer = (struct esk_dialer){.tls_load = load_tls,
                                         .tls_free = free_tls,
                                         .open = open_stream,
                                         .write = write_stream,
                                         .read = read_stream,
                                         .close = close_stream};
    source->broker.options.platform = &source->fake.disk.platform;
    source->broker.options.dialer = &source->dialer;
    source->broker.options.mirror_credentials = "/data";
    source->broker.budgets.request_bytes = 1u << 20;
    source->broker.budgets.source_bytes = (1u << 20) / 3;
    source->broker.shards = &source->shard;
    source->broker.shard_count = source->broker.journal_count = 1;
    source->broker.helpers = &fake_add_worker(&source->fake)->loop.executor;
    source->shard.broker = &source->broker;
    source->shard.loop = &source->fake.loop.loop;
    eski_memory_start(&source->shard);
    if (credentials.size > 0) {
        struct fake_node *file = fake_add(&source->fake.disk, "/data/reader", false);
        fake_resize(&source->fake.disk, file, credentials.size);
        memcpy(file->bytes, credentials.data, credentials.size);
    }
    source->client =
        esk_source_create(&source->shard, "dead:1, live:1", credentials.size ? "reader" : nullptr);
}

void fake_source_fini(struct fake_source *source) {
    esk_source_destroy(source->client);
    fake_run_all(&source->fake);
    ESK_ASSERT(esk_request_memory_used(&source->shard, ESK_BUDGET_GENERAL) == 0);
    ESK_ASSERT(source->shard.operations == 0);
    fake_platform_fini(&source->fake);
    esk_buffer_fini(&source->script);
    esk_buffer_fini(&source->written);
}
