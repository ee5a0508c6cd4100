/* SPDX-License-Identifier: Apache-2.0 */
/* Manages a request's memory, and runs work for a request on a helper thread. Each shard pools
 * requests with their small buffers, so a small request allocates nothing. */
#include "server/kafka/protocol/server_private.h"

#include "base/assert.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#define POOL_MAX 128
/* An arena's growth is charged to the memory budget only when the uncharged part exceeds this
 * size. */
#define UNCHARGED_BYTES_MAX (16 * 1024)
#define BYTES_KEPT 4096      /* The largest buffer that a pooled request keeps. */
#define OPERATION_BYTES 8192 /* About the state of a small request and its broker operation. */

struct eski_kafka_request *eski_kafka_request_create(struct eski_kafka_client *client) {
    struct eski_kafka_shard *shard = client->shard;
    struct esk_link *pooled = esk_list_first(&shard->pool);
    struct eski_kafka_request *request;
    if (pooled != nullptr) {
        esk_list_remove(pooled);
        shard->pool_count--;
        request = ESK_CONTAINER(pooled, struct eski_kafka_request, link);
    } else {
        request = esk_alloc_zeroed(1, sizeof *request);
    }
    *request = (struct eski_kafka_request){
        .call = {.client_id = esk_slice("", 0),
                 .session = &client->session,
                 .caller = &client->session.caller,
                 .broker = shard->broker,
                 .options = &shard->kafka->options,
                 .arena = request->call.arena},
        .client = client,
        .frame = request->frame,
        .answer = request->answer,
    };
    esk_list_init(&request->link);
    client->holds++;
    return request;
}

static void empty_buffer(struct esk_buffer *buffer) {
    if (buffer->capacity > BYTES_KEPT) {
        esk_buffer_fini(buffer);
    }
    buffer->size = 0;
}

static void free_request(struct eski_kafka_request *request) {
    esk_buffer_fini(&request->frame);
    esk_buffer_fini(&request->answer);
    esk_arena_fini(&request->call.arena);
    free(request);
}

void eski_kafka_request_destroy(struct eski_kafka_request *request) {
    struct eski_kafka_client *client = request->client;
    struct eski_kafka_shard *shard = client->shard;
    esk_list_remove(&request->link);
    esk_request_memory_release(shard->broker, request->budget, request->charged_bytes);
    esk_reservation_release(&request->records);
    esk_timer_stop(shard->loop, &request->reservation_timer);
    esk_broker_memory_unreserve(shard->broker, &request->reservation);
    if (esk_may_pool(shard->pool_count, POOL_MAX)) {
        empty_buffer(&request->frame);
        empty_buffer(&request->answer);
        esk_arena_reset(&request->call.arena);
        esk_list_prepend(&shard->pool, &request->link);
        shard->pool_count++;
    } else {
        free_request(request);
    }
    eski_kafka_client_release(client);
}

void eski_kafka_request_expedite(struct eski_kafka_request *request) {
    void (*expedite)(struct esk_kafka_call *call) = request->call.expedite;
    if (expedite != nullptr) {
        request->call.expedite = nullptr;
        esk_connection_wake(request->call.session->connection);
        expedite(&request->call);
    }
}

void eski_kafka_pool_fini(struct eski_kafka_shard *shard) {
    for (struct esk_link *link = shard->pool.next, *next; link != &shard->pool; link = next) {
        next = link->next;
        free_request(ESK_CONTAINER(link, struct eski_kafka_request, link));
    }
}

void *esk_kafka_alloc(struct esk_kafka_call *call, size_t count, size_t size) {
    void *room = esk_arena_alloc_array(&call->arena, count, size);
    ESK_ASSERT(room != nullptr); /* Also catches a count of -1, taken from a null array. */
    struct eski_kafka_request *request = eski_kafka_request_of(call);
    if (call->arena.bytes > request->arena_charged_bytes + UNCHARGED_BYTES_MAX) {
        esk_kafka_charge(call, call->arena.bytes - request->arena_charged_bytes);
        request->arena_charged_bytes = call->arena.bytes;
    }
    return room;
}

struct esk_slice esk_kafka_format(struct esk_kafka_call *call, const char *format, ...) {
    char text[2 * ESK_ERROR_TEXT_BYTES];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    return esk_arena_copy(&call->arena, esk_slice_text(text));
}

void esk_kafka_charge(struct esk_kafka_call *call, uint64_t bytes) {
    struct eski_kafka_request *request = eski_kafka_request_of(call);
    esk_request_memory_count(call->broker, request->budget, bytes);
    request->charged_bytes += bytes;
}

void esk_kafka_hold_records(struct esk_kafka_call *call, struct esk_reservation *memory) {
    esk_reservation_trim(memory);
    esk_reservation_merge(&eski_kafka_request_of(call)->records, memory);
}

void eski_kafka_request_await_client(struct eski_kafka_request *request) {
    struct esk_reservation *memory = &request->records;
    uint64_t bytes = esk_reservation_transient_bytes(memory);
    if (bytes > 0) {
        if (!esk_reserve(memory, ESK_POOL_BACKLOG_RESPONSES, bytes, ESK_OPTIONAL)) {
            esk_connection_evict_output(request->client->session.connection);
        }
        esk_reservation_release_transient(memory);
    }
}

static void on_permit_granted(struct esk_mail *mail) {
    struct eski_kafka_request *request =
        ESK_CONTAINER(mail, struct eski_kafka_request, permit.granted);
    if (esk_connection_is_open(request->call.session->connection)) {
        request->work(&request->call);
    } else {
        esk_kafka_answer(&request->call, nullptr);
    }
}

void esk_kafka_queue_listing(struct esk_kafka_call *call,
                             void (*start)(struct esk_kafka_call *call)) {
    struct eski_kafka_request *request = eski_kafka_request_of(call);
    request->work = start;
    if (esk_semaphore_acquire(&request->client->shard->listing_permits, &request->permit,
                              on_permit_granted)) {
        start(call);
    }
}

void esk_kafka_overlap(struct esk_kafka_call *call, uint32_t requests_max) {
    struct eski_kafka_request *request = eski_kafka_request_of(call);
    request->overlap_max = requests_max;
    eski_kafka_client_wake(request->client);
}

void esk_kafka_release_request(struct esk_kafka_call *call) {
    call->request = nullptr;
    empty_buffer(&eski_kafka_request_of(call)->frame);
}

bool esk_kafka_charge_concurrent(struct esk_kafka_call *call) {
    if (esk_request_memory_is_short(call->broker, eski_kafka_request_of(call)->budget)) {
        return false;
    }
    esk_kafka_charge(call, OPERATION_BYTES);
    return true;
}

static void run_in_loop(struct esk_mail *mail) {
    struct eski_kafka_request *request = ESK_CONTAINER(mail, struct eski_kafka_request, mail);
    request->back(&request->call);
}

static void run_on_helper(struct esk_mail *mail) {
    struct eski_kafka_request *request = ESK_CONTAINER(mail, struct eski_kafka_request, mail);
    request->work(&request->call);
    mail->run = run_in_loop;
    esk_post(&request->client->shard->loop->executor, mail);
}

void esk_kafka_defer(struct esk_kafka_call *call, enum esk_work_class work_class,
                     void (*work)(struct esk_kafka_call *call),
                     void (*back)(struct esk_kafka_call *call)) {
    struct eski_kafka_request *request = eski_kafka_request_of(call);
    request->work = work;
    request->back = back;
    request->mail.run = run_on_helper;
    esk_compute_pool_post(esk_broker_compute_pool(call->broker), work_class,
                          esk_caller_client_id(call->caller), &request->mail);
}
