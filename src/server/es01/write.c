/* SPDX-License-Identifier: Apache-2.0 */
/* The records of a write request, which have a timestamp, a null value, a delay or an idempotency
 * key. They go to the broker as an array, because it takes idempotency keys only in that form. The
 * functions run where the request is parsed. */
#include "server/es01/es01_private.h"

#include "broker/core/delays.h"
#include "model/delayed_job.h"
#include "model/idempotency.h"

#include <inttypes.h>
#include <stdio.h>

#define DIGITS_BYTES 21 /* Any int64, with the terminating zero. */

/* Returns nullptr if the request memory is used up. */
static void *allocate(struct eski_es01_request *request, size_t size) {
    if (!eski_es01_request_charge(request, size)) {
        (void)eski_es01_out_of_memory(&request->produce.error);
        return nullptr;
    }
    return esk_arena_alloc(&request->arena, size);
}

enum esk_err eski_es01_write_begin(struct eski_es01_request *request, uint32_t record_count) {
    struct esk_produce *produce = &request->produce;
    produce->records = allocate(request, ((size_t)record_count + 1) * sizeof *produce->records);
    produce->record_count = record_count;
    return produce->records != nullptr ? ESK_OK : ESK_ERR_UNAVAILABLE;
}

static const char *fault_of(const struct esk_produce_record *record,
                            const struct esk_es01_record_options *options) {
    if (options->is_null > 1 || (options->is_null && record->value.size > 0)) {
        return "is_null must be 0, or 1 with an empty value";
    }
    if (options->timestamp_ms < ESK_ES01_TIMESTAMP_NONE ||
        options->timestamp_ms > ESK_PRODUCE_TIMESTAMP_MS_MAX) {
        return "timestamp_ms must be -1, or milliseconds from 1970 to the year 9999";
    }
    if (options->delay_ms > (uint64_t)ESK_PRODUCE_TIMESTAMP_MS_MAX) {
        return "delay_ms is too long";
    }
    return options->idempotency_key.size > ESK_IDEMPOTENCY_KEY_BYTES_MAX
               ? "idempotency_key must have at most 200 bytes"
               : nullptr;
}

/* Copies the array of headers. A delay replaces any header with an earlier time. */
static bool keep_headers(struct eski_es01_request *request, struct esk_produce_record *record,
                         uint64_t delay_ms) {
    const size_t size = ((size_t)record->header_count + 1) * sizeof *record->headers;
    struct esk_produce_header *headers = allocate(request, size + DIGITS_BYTES);
    uint32_t count = 0;
    if (headers == nullptr) {
        return false;
    }
    for (uint32_t i = 0; i < record->header_count; i++) {
        headers[count] = record->headers[i];
        count += delay_ms == 0 || !esk_is_deliver_at_header(headers[count].name);
    }
    if (delay_ms > 0) {
        char *digits = (char *)headers + size;
        int64_t now_ms = esk_delays_now_ms(request->shard->broker);
        (void)snprintf(digits, DIGITS_BYTES, "%" PRId64, now_ms + (int64_t)delay_ms);
        headers[count++] = (struct esk_produce_header){esk_slice_text(ESK_DELIVER_AT_HEADER),
                                                       esk_slice_text(digits)};
    }
    record->headers = headers;
    record->header_count = count;
    return true;
}

enum esk_err eski_es01_write_add(struct eski_es01_request *request, uint32_t number,
                                 struct esk_produce_record record,
                                 const struct esk_es01_record_options *options) {
    const char *fault = fault_of(&record, options);
    if (fault != nullptr) {
        return esk_fail(&request->produce.error, ESK_ERR_INVALID, "records[%" PRIu32 "].%s", number,
                        fault);
    }
    record.value.data = options->is_null ? nullptr : record.value.data;
    record.has_timestamp = options->timestamp_ms != ESK_ES01_TIMESTAMP_NONE;
    record.timestamp_ms = record.has_timestamp ? options->timestamp_ms : 0;
    if (record.header_count == 0 && options->delay_ms == 0) {
        record.headers = nullptr;
    } else if (!keep_headers(request, &record, options->delay_ms)) {
        return ESK_ERR_UNAVAILABLE;
    }
    if (options->idempotency_key.size > 0) {
        struct esk_idempotency_hash *hash = allocate(request, sizeof *hash);
        if (hash == nullptr) {
            return ESK_ERR_UNAVAILABLE;
        }
        *hash = esk_idempotency_hash(options->idempotency_key, record.key, record.value);
        record.idempotency = hash;
    }
    request->produce.records[number] = record;
    return ESK_OK;
}
