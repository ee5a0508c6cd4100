/* SPDX-License-Identifier: Apache-2.0 */
/* Allocates requests, accounts for their memory, and mails them to and from the helper thread. Each
 * shard pools its requests, with their small buffers. */
#include "server/es01/es01_private.h"

#include "base/assert.h"
#include "model/names.h"

#include <inttypes.h>
#include <stdlib.h>

#define POOL_MAX 256
#define BUFFER_BYTES_KEPT (16 * 1024) /* The largest buffer that a pooled request keeps. */

enum esk_err eski_es01_out_of_memory(struct esk_error *error) {
    return esk_fail(error, ESK_ERR_UNAVAILABLE,
                    "the broker's memory for requests is in use; try again");
}

/* Uses the same message as the HTTP API's field checks. */
enum esk_err eski_es01_out_of_range(const char *name, int64_t low, int64_t high,
                                    struct esk_error *error) {
    return esk_fail(error, ESK_ERR_INVALID, "%s must be an integer from %" PRId64 " to %" PRId64,
                    name, low, high);
}

struct eski_es01_request *eski_es01_request_create(struct eski_es01_client *client, uint32_t id,
                                                   enum esk_es01_opcode opcode) {
    struct eski_es01_shard *shard = client->shard;
    struct eski_es01_request *request = shard->pool;
    if (request) {
        shard->pool = request->next;
        shard->pool_count--;
    } else {
        request = esk_alloc_zeroed(1, sizeof *request);
        esk_buffer_init(&request->body);
        esk_buffer_init(&request->plain);
        esk_buffer_init(&request->text);
    }
    esk_list_init(&request->link);
    request->shard = shard;
    request->client = client;
    request->id = id;
    request->opcode = opcode;
    request->answer_opcode = (uint8_t)(opcode | 0x80);
    request->started_ns = esk_loop_now_ns(shard->loop);
    client->in_flight++;
    return request;
}

static void forget(struct esk_buffer *buffer) {
    if (buffer->capacity > BUFFER_BYTES_KEPT) {
        esk_buffer_fini(buffer);
    }
    buffer->size = 0;
}

static void fini(struct eski_es01_request *request) {
    esk_buffer_fini(&request->body);
    esk_buffer_fini(&request->plain);
    esk_buffer_fini(&request->text);
}

/* Resets the request, keeping its small buffers, and returns it to the pool. */
static void recycle(struct eski_es01_request *request) {
    struct eski_es01_shard *shard = request->shard;
    forget(&request->body);
    forget(&request->plain);
    forget(&request->text);
    struct eski_es01_request empty = {.shard = shard,
                                      .body = request->body,
                                      .plain = request->plain,
                                      .text = request->text,
                                      .next = shard->pool};
    *request = empty;
    shard->pool = request;
    shard->pool_count++;
}

void eski_es01_request_destroy(struct eski_es01_request *request) {
    struct eski_es01_shard *shard = request->shard;
    struct eski_es01_client *client = request->client;
    ESK_ASSERT(!request->is_queued);
    esk_list_remove(&request->link);
    if (esk_es01_reads_records(request->opcode)) {
        esk_consume_walk_end(&request->walk);
        esk_consume_fini(&request->consume);
        client->read_bytes -= request->read_bytes;
    } else if (esk_es01_writes_records(request->opcode)) {
        esk_produce_end(&request->produce);
    }
    esk_es01_inflater_destroy(request->inflater);
    esk_arena_fini(&request->arena);
    esk_reservation_release(&request->read_memory);
    if (request->charged_bytes) {
        esk_broker_memory_release(shard->broker, request->charged_bytes);
    }
    esk_broker_memory_unreserve(shard->broker, &request->reservation);
    if (esk_may_pool(shard->pool_count, POOL_MAX)) {
        recycle(request);
    } else {
        fini(request);
        free(request);
    }
    eski_es01_client_done(client);
}

bool eski_es01_request_charge(struct eski_es01_request *request, uint64_t bytes) {
    struct esk_broker_shard *broker = request->shard->broker;
    if (request->reservation.is_granted) {
        bool more = esk_broker_memory_acquire_more(broker, &request->reservation, bytes);
        request->charged_bytes += more ? bytes : 0;
        return more;
    }
    return esk_broker_memory_charge(broker, &request->charged_bytes, bytes);
}

void eski_es01_request_to_helper(struct eski_es01_request *request,
                                 void (*run)(struct esk_mail *mail)) {
    request->mail.run = run;
    esk_compute_pool_post(esk_broker_compute_pool(request->shard->broker), ESK_WORK_RECORDS,
                          esk_caller_client_id(&request->client->caller), &request->mail);
}

void eski_es01_request_back(struct eski_es01_request *request,
                            void (*back)(struct esk_mail *mail)) {
    request->mail.run = back;
    esk_post(&request->shard->loop->executor, &request->mail);
}

enum esk_err eski_es01_set_topic(struct eski_es01_request *request, struct esk_slice topic,
                                 struct esk_error *error) {
    enum esk_err err = esk_topic_name_check(topic, error);
    if (err == ESK_OK) {
        memcpy(request->topic, topic.data, topic.size);
        request->topic_bytes = (uint32_t)topic.size;
    }
    return err;
}
