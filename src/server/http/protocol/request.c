/* SPDX-License-Identifier: Apache-2.0 */
/* Allocates requests and accounts for their memory. Each shard pools its requests, and a pooled
 * request keeps the first chunk of its arena. */
#include "server/http/protocol/reservation_private.h"

#include "server/connection/description.h"

#include <stdlib.h>

#define POOL_MAX 256
/* The limit of a request's arena. It is only a backstop: the memory budget refuses a request
 * earlier. */
#define ARENA_BYTES_MAX ((size_t)1 << 30)
#define TEXT_BYTES_KEPT 4096

struct esk_request *eski_request_create(struct eski_http_shard *shard,
                                        struct esk_connection *connection) {
    struct esk_request *request = shard->pool;
    if (request) {
        shard->pool = request->next;
        shard->pool_count--;
        struct esk_arena arena = request->arena;
        struct esk_buffer text = request->text;
        /* Skip the large error text when zeroing. */
        const size_t behind = offsetof(struct esk_request, response);
        memset(request, 0, offsetof(struct esk_request, error));
        request->error.text[0] = '\0';
        memset(&request->response, 0, sizeof *request - behind);
        request->arena = arena;
        request->text = text;
    } else {
        request = esk_alloc_zeroed(1, sizeof *request);
        esk_arena_init(&request->arena, ARENA_BYTES_MAX);
        esk_buffer_init(&request->text);
    }
    request->shard = shard;
    request->broker = shard->broker;
    request->connection = connection;
    request->response.varies = shard->http->options.cors_origin_count > 0;
    request->started_ns = esk_monotonic_ns(shard->http->options.platform);
    esk_buffer_init(&request->body);
    esk_connection_retain(connection);
    return request;
}

static void free_request(struct esk_request *request) {
    esk_json_document_destroy(request->document);
    esk_arena_fini(&request->arena);
    esk_buffer_fini(&request->text);
    free(request);
}

static void on_discarded(struct esk_mail *mail) {
    free_request(ESK_CONTAINER(mail, struct esk_request, mail));
}

void esk_request_destroy(struct esk_request *request) {
    struct eski_http_shard *shard = request->shard;
    if (request->clean) {
        request->clean(request);
    }
    esk_http_chunks_destroy(request->chunks);
    esk_buffer_fini(&request->body);
    if (request->charged_bytes) {
        esk_broker_memory_release(shard->broker, request->charged_bytes);
    }
    eski_reservation_release(request);
    esk_permit_release(&request->permit);
    esk_connection_release(request->connection);
    esk_key_watch_end(&request->watch);
    esk_caller_release(&request->caller);
    /* Free on the helper thread, because freeing 100 MB takes milliseconds. */
    if (request->document) {
        request->mail.run = on_discarded;
        esk_compute_pool_post_cleanup(esk_broker_compute_pool(shard->broker), &request->mail);
        return;
    }
    if (esk_may_pool(shard->pool_count, POOL_MAX)) {
        esk_arena_reset(&request->arena);
        if (request->text.capacity > TEXT_BYTES_KEPT) {
            esk_buffer_fini(&request->text);
            esk_buffer_init(&request->text);
        }
        request->next = shard->pool;
        shard->pool = request;
        shard->pool_count++;
        return;
    }
    free_request(request);
}

const struct esk_http_options *esk_request_options(const struct esk_request *request) {
    return &request->shard->http->options;
}

void eski_request_note(const struct esk_request *request) {
    enum esk_operation operation = request->route ? request->route->operation : ESK_OPERATION_NONE;
    esk_connection_note_request(request->connection, esk_operation_names[operation]);
}

void esk_request_to_helper(struct esk_request *request, enum esk_work_class work_class,
                           struct esk_mail *mail) {
    esk_compute_pool_post(esk_broker_compute_pool(request->broker), work_class,
                          esk_caller_client_id(&request->caller), mail);
}

void esk_request_call_create(struct esk_request *request, size_t size) {
    request->call = esk_arena_alloc(&request->arena, size);
    ESK_ASSERT(request->call); /* The input has left room for it. */
    *(struct esk_request **)request->call = request;
    request->call_bytes = size;
}

bool esk_request_try_charge(struct esk_request *request, uint64_t bytes) {
    struct esk_broker_shard *broker = request->broker;
    if (request->parser.is_granted) {
        bool given = esk_broker_memory_acquire_more(broker, &request->parser, bytes);
        request->charged_bytes += given ? bytes : 0;
        return given;
    }
    return esk_broker_memory_charge(broker, &request->charged_bytes, bytes);
}
