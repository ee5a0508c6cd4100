/* SPDX-License-Identifier: Apache-2.0 */
/* Implements `esk consume --binary`, which reads through libesker and prints the same output as
 * over HTTP. */
#include "esk/cli/binary.h"
#include "base/min_max.h"
#include "esk/commands/consume/consume_private.h"

#include <esker/records.h>

#include <stdlib.h>

#define HTTP_THROTTLED 429
#define THROTTLED_PAUSE_MS 250
#define ANSWER_RECORDS_MAX 10000
#define ANSWER_BYTES_MAX (8 * 1024 * 1024)

/* Orders headers by name, then by their position in the response. */
static int compare_headers(const void *one, const void *other) {
    struct esk_slice a = ((const struct esk_record_header *)one)->name;
    struct esk_slice b = ((const struct esk_record_header *)other)->name;
    if (a.size != b.size) {
        return a.size < b.size ? -1 : 1;
    }
    int order = memcmp(a.data, b.data, a.size);
    return order ? order : (a.data > b.data) - (a.data < b.data);
}

/* Makes headers with the same name adjacent, as the JSON output requires. */
static void group_headers(struct esk_tool_record *record) {
    qsort(record->headers, record->header_count, sizeof(*record->headers), compare_headers);
}

static bool shows_headers(const struct eski_consume_state *consumer) {
    return consumer->printer.format || consumer->session->is_json;
}

static void take_headers(const struct esk_client_message *message, struct esk_arena *arena,
                         struct esk_tool_record *record) {
    struct esk_client_header header;
    size_t count = 0;
    for (size_t at = 0; esk_client_header_next(message, &at, &header);) {
        count++;
    }
    esk_arena_reset(arena);
    record->headers = esk_arena_alloc_array(arena, count + 1, sizeof(*record->headers));
    for (size_t at = 0; esk_client_header_next(message, &at, &header);) {
        record->headers[record->header_count++] = (struct esk_record_header){
            esk_slice(header.name, header.name_size), esk_slice(header.value, header.value_size)};
    }
}

static int print_batch(struct eski_consume_state *consumer, struct eski_cursor *cursor,
                       const struct esk_client_batch *batch) {
    if (batch->count && !eski_member_confirm(consumer->member)) {
        return ESKI_CONSUME_OUTDATED;
    }
    for (size_t i = 0; i < batch->count; i++) {
        const struct esk_client_message *message = &batch->messages[i];
        struct esk_tool_record record = {
            .partition = message->partition,
            .offset = (int64_t)message->offset,
            .timestamp_ms = message->timestamp_ms,
            .key = esk_slice(message->key, message->key_size),
            .value = esk_slice(esk_client_value_is_null(message) ? nullptr : message->value,
                               message->value_size),
            .key_format = consumer->printer.key_format,
        };
        if (shows_headers(consumer)) {
            take_headers(message, &consumer->printer.arena, &record);
        }
        if (consumer->session->is_json) {
            group_headers(&record);
        }
        int code = eski_consume_print(consumer, cursor, &record);
        if (code != ESK_EXIT_DONE || cursor->is_stopped) {
            return code;
        }
    }
    eski_consume_advance(consumer, cursor, batch->next_offset, batch->count > 0);
    return ESK_EXIT_DONE;
}

static enum esk_client_code read_batch(const struct eski_consume_state *consumer,
                                       const struct esk_client_read *read,
                                       struct esk_client_batch *batch,
                                       struct esk_client_error *error) {
    return shows_headers(consumer)
               ? esk_client_fetch(consumer->binary, read, batch, error)
               : esk_client_consume(consumer->binary, read->topic, read->partition, read->offset,
                                    read->max_records, read->max_bytes, batch, error);
}

/* ES01 does not tell whether an empty value acts as a tombstone, but a dump must. */
static bool is_ambiguous(const struct eski_consume_state *consumer,
                         const struct esk_client_batch *batch) {
    for (size_t i = 0; consumer->session->is_json && i < batch->count; i++) {
        if (batch->messages[i].value_size == 0 && !esk_client_value_is_null(&batch->messages[i])) {
            return true;
        }
    }
    return false;
}

/* Waits for the quota, because the same records have just been charged to it over ES01. */
static int read_again_over_http(struct eski_consume_state *consumer, struct eski_cursor *cursor) {
    struct esk_session *session = consumer->session;
    const struct esk_http_answer *answer = &session->client.answer;
    char *path = eski_consume_path(consumer, cursor, 0);
    int code;
    do {
        code = esk_session_exchange(session, "GET", path, esk_slice(nullptr, 0));
    } while (code == ESK_EXIT_DONE && answer->status == HTTP_THROTTLED &&
             (code = esk_session_pause(session, THROTTLED_PAUSE_MS)) == ESK_EXIT_DONE);
    free(path);
    return code == ESK_EXIT_DONE ? eski_consume_take(consumer, cursor, answer) : code;
}

int eski_consume_binary(struct eski_consume_state *consumer, struct eski_cursor *cursor) {
    struct esk_client_batch batch;
    struct esk_client_error error;
    uint64_t most = ESK_MIN(consumer->left, ANSWER_RECORDS_MAX);
    const struct esk_client_read read = {consumer->topic, cursor->partition, cursor->offset,
                                         (uint32_t)most,  ANSWER_BYTES_MAX,  0};
    enum esk_client_code result;
    /* The same partition is read again, so that the first ones cannot take the whole quota. */
    while ((result = read_batch(consumer, &read, &batch, &error)) == ESK_CLIENT_THROTTLED &&
           consumer->is_following) {
        if (eski_member_is_outdated(consumer->member)) {
            return ESKI_CONSUME_OUTDATED;
        }
        if (esk_session_pause(consumer->session, THROTTLED_PAUSE_MS) != ESK_EXIT_DONE) {
            return ESK_EXIT_FAILED;
        }
    }
    if (result != ESK_CLIENT_OK) {
        return esk_binary_print_error(consumer->session, &error);
    }
    if (is_ambiguous(consumer, &batch)) {
        return read_again_over_http(consumer, cursor);
    }
    bool has_moved = batch.count > 0 || batch.next_offset != cursor->offset;
    if (consumer->is_following && has_moved &&
        eski_consume_check_topic(consumer, cursor) != ESK_EXIT_DONE) {
        return ESK_EXIT_FAILED;
    }
    cursor->end = batch.high_watermark;
    return eski_consume_finish(consumer, cursor, print_batch(consumer, cursor, &batch));
}
