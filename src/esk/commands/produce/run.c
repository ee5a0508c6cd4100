/* SPDX-License-Identifier: Apache-2.0 */
/* The main loop of a produce. Records are collected into a request, which is sent when it is full
 * or when reading more input would block.
 *
 * Each request waits for a flush, so without --batch a request carries several batches. The first
 * request has only one, because an input that fits in it gets no producer id. If a quota or a size
 * limit refuses a request of several batches, these and all later batches are sent singly. */
#include "esk/cli/interrupt.h"
#include "esk/commands/produce/produce_private.h"
#include "model/limits.h"
#include "wire/json/members.h"

#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

/* The limit on the key, value and header bytes of a batch. A single record may exceed it. */
#define BATCH_BYTES_MAX (1024 * 1024)
/* A request with this many bytes or records takes no further batch. */
#define MERGED_BYTES (512 * 1024)
#define MERGED_RECORDS 5000
/* How long to wait for the input to be closed before the first request is sent. An input that is
 * known to fit in one request needs no producer id. */
#define LINGER_MS 20

void eski_produce_init(struct eski_produce_state *producer, struct esk_session *session,
                       const char *const *paths, uint32_t path_count) {
    *producer = (struct eski_produce_state){
        .session = session,
        .retry = esk_retry_of(session),
        .document = esk_json_document_create(),
        .batch = esk_arguments_number(session->arguments, "batch"),
        .destinations = esk_alloc_zeroed(ESK_TOPIC_PARTITIONS_MAX, sizeof(struct eski_destination)),
    };
    esk_arena_init(&producer->arena, 0);
    esk_lines_init(&producer->lines, paths, path_count);
    esk_produce_request_init(&producer->request, nullptr, 0);
    uint64_t size = esk_lines_size(&producer->lines);
    /* Progress would interleave with typed lines. */
    bool is_typed = size == 0 && isatty(STDIN_FILENO);
    producer->progress = esk_progress_begin(session->shows_progress && !is_typed, 0, size);
    esk_interrupt_set_message("esk: interrupted: nothing was sent\n");
    esk_interrupt_begin();
}

int eski_produce_add(struct eski_produce_state *producer, const struct esk_tool_record *given) {
    struct esk_produce_request *request = &producer->request;
    struct esk_tool_record keyed = *given, *record = &keyed;
    eski_produce_give_key(producer, record);
    if (!request->is_conditional &&
        (request->size - producer->merged_bytes + esk_tool_record_size(record) > BATCH_BYTES_MAX ||
         esk_produce_request_has_keys(request) != (record->idempotency_key.size > 0))) {
        int code = eski_produce_send(producer);
        if (code != ESK_EXIT_DONE) {
            return code;
        }
    }
    producer->last = producer->origin;
    if (request->record_count == 0) {
        producer->first = producer->last;
    }
    esk_produce_request_add(request, record);
    request->records[request->record_count - 1].origin = producer->last;
    if (request->is_conditional || request->record_count % producer->batch != 0) {
        return ESK_EXIT_DONE;
    }
    if (producer->merges_batches && producer->requests > 0 &&
        eski_produce_is_idempotent(producer) && request->size < MERGED_BYTES &&
        request->record_count < MERGED_RECORDS) {
        producer->merged_bytes = request->size;
        return ESK_EXIT_DONE;
    }
    return eski_produce_send(producer);
}

/* Waits up to LINGER_MS for the writer of the input to close it, and returns whether that
 * happened. */
static bool await_end(const struct eski_produce_state *producer) {
    struct pollfd poller = {.fd = producer->lines.fd};
    return esk_interrupt_poll(&poller, 1, LINGER_MS) > 0;
}

int eski_produce_take_line(struct eski_produce_state *producer, struct esk_slice line) {
    esk_arena_reset(&producer->arena);
    producer->origin =
        (struct eski_input_line){esk_lines_name(&producer->lines), producer->lines.number};
    return producer->take_line(producer, line);
}

/* Sends the lines before input that cannot be read, and says how to resume after them. */
static int stop_at_bad_input(struct eski_produce_state *producer, const struct esk_error *error) {
    int code = eski_produce_send(producer);
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    (void)esk_print_error(ESK_EXIT_FAILED, "%s", error->text);
    if (producer->done.name == nullptr) {
        return ESK_EXIT_FAILED;
    }
    return eski_produce_stop(producer, "stopped");
}

int eski_produce_run(struct eski_produce_state *producer) {
    struct esk_error error;
    bool blocks = false;
    while (!esk_interrupted()) {
        struct esk_slice line;
        int code = ESK_EXIT_DONE;
        switch (esk_lines_next(&producer->lines, blocks, &line, &error)) {
        case ESK_LINES_LINE:
            code = eski_produce_take_line(producer, line);
            blocks = false;
            break;
        case ESK_LINES_WAIT:
            if (producer->requests == 0 && producer->request.record_count && await_end(producer)) {
                break;
            }
            if (!esk_interrupted()) {
                code = eski_produce_send(producer);
            }
            blocks = true;
            break;
        case ESK_LINES_END:
            if (producer->take_end && !esk_interrupted()) {
                code = producer->take_end(producer);
            }
            producer->is_at_end = true;
            if (code == ESK_EXIT_DONE) {
                code = eski_produce_send(producer);
            }
            if (!esk_interrupted()) {
                return code;
            }
            break;
        case ESK_LINES_FAILED:
            return stop_at_bad_input(producer, &error);
        }
        if (code != ESK_EXIT_DONE) {
            return code;
        }
    }
    return eski_produce_stop(producer, "interrupted");
}

static void write_summary(const struct eski_produce_state *producer) {
    struct esk_json_writer writer = esk_json_writer(&producer->session->out);
    esk_json_open_object(&writer);
    esk_json_add_text(&writer, "topic", producer->topic);
    esk_json_add_uint64(&writer, "records", producer->records);
    if (producer->is_resumable || producer->known > 0) {
        esk_json_add_uint64(&writer, "records_known", producer->known);
    }
    esk_json_add_uint64(&writer, "requests", producer->requests);
    esk_json_write_key(&writer, "partitions");
    esk_json_open_array(&writer);
    for (uint64_t i = 0; i < ESK_TOPIC_PARTITIONS_MAX; i++) {
        const struct eski_destination *destination = &producer->destinations[i];
        if (destination->records) {
            esk_json_open_object(&writer);
            esk_json_add_uint64(&writer, "partition", i);
            esk_json_add_uint64(&writer, "records", destination->records);
            esk_json_add_uint64(&writer, "first_offset", destination->first_offset);
            esk_json_add_uint64(&writer, "last_offset", destination->last_offset);
            esk_json_close_object(&writer);
        }
    }
    esk_json_close_array(&writer);
    if (producer->refused) {
        esk_json_add_uint64(&writer, "lines_not_sent", producer->refused);
    }
    esk_json_close_object(&writer);
    esk_buffer_append_text(&producer->session->out, "\n");
}

int eski_produce_finish(struct eski_produce_state *producer, int code) {
    struct esk_session *session = producer->session;
    esk_progress_clear();
    if (session->is_json) {
        write_summary(producer);
    } else {
        esk_buffer_format(&session->out, "%" PRIu64 " record%s written", producer->records,
                          producer->records == 1 ? "" : "s");
        if (producer->known) {
            esk_buffer_format(&session->out, ", and %" PRIu64 " by an earlier run",
                              producer->known);
        }
        esk_buffer_u8(&session->out, '\n');
    }
    int written = esk_session_flush(session);
    eski_produce_forget(producer);
    eski_key_encoder_destroy(producer->key_encoder);
    esk_produce_request_fini(&producer->request);
    esk_lines_fini(&producer->lines);
    esk_arena_fini(&producer->arena);
    esk_json_document_destroy(producer->document);
    esk_client_close(producer->binary);
    free(producer->destinations);
    return code != ESK_EXIT_DONE ? code : written;
}
