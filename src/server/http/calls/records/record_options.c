/* SPDX-License-Identifier: Apache-2.0 */
/* Implements record_options_private.h. */
#include "server/http/calls/records/record_options_private.h"

#include "broker/core/delays.h"
#include "broker/queues/call.h"
#include "model/delayed_job.h"
#include "model/idempotency.h"

#include <inttypes.h>
#include <stdio.h>

#define DIGITS_BYTES 21 /* Any int64, with the terminating zero. */

static const char *const names[ESKI_RECORD_OPTIONS] = {ESKI_RECORD_OPTION_NAMES};

bool eski_record_options_take(struct eski_record_options *options, struct esk_slice name,
                              const struct esk_json_value *value) {
    for (unsigned i = 0; i < ESKI_RECORD_OPTIONS; i++) {
        if (esk_slice_equal(name, esk_slice_text(names[i]))) {
            options->given |= 1u << i;
            options->values[i] = *value;
            return true;
        }
    }
    return false;
}

/* The record is hashed before a schema encodes it, so a new schema does not change a retry. */
static enum esk_err apply_idempotency_key(const struct esk_json_value *value,
                                          struct esk_request *request, uint32_t index,
                                          struct esk_produce_record *record,
                                          struct esk_error *error) {
    if (value->type != ESK_JSON_STRING || value->string.size == 0 ||
        value->string.size > ESK_IDEMPOTENCY_KEY_BYTES_MAX) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "records[%" PRIu32 "].idempotency_key must be a string of 1 to %d bytes",
                        index, ESK_IDEMPOTENCY_KEY_BYTES_MAX);
    }
    struct esk_idempotency_hash *hash = esk_arena_alloc(&request->arena, sizeof *hash);
    if (hash == nullptr) {
        return esk_request_out_of_memory(error);
    }
    *hash = esk_idempotency_hash(value->string, record->key, record->value);
    record->idempotency = hash;
    return ESK_OK;
}

enum esk_err eski_idempotency_header_apply(struct esk_request *request, struct esk_produce *produce,
                                           struct esk_error *error) {
    struct esk_slice key = request->idempotency_key;
    if (key.data == nullptr || produce->producer_id.data != nullptr || produce->record_count == 0) {
        return ESK_OK;
    }
    if (key.size == 0 || key.size > ESK_IDEMPOTENCY_KEY_BYTES_MAX) {
        return esk_fail(error, ESK_ERR_INVALID, "Idempotency-Key must have 1 to %d bytes",
                        ESK_IDEMPOTENCY_KEY_BYTES_MAX);
    }
    const size_t size = produce->record_count * sizeof(struct esk_idempotency_hash);
    struct esk_idempotency_hash *hashes =
        esk_request_try_charge(request, size) ? esk_arena_alloc(&request->arena, size) : nullptr;
    if (hashes == nullptr) {
        return esk_request_out_of_memory(error);
    }
    /* The first record's key is the header. The others add a line feed, which no header has, and
     * their position. This must never change, because retries may span an upgrade. */
    char text[ESK_IDEMPOTENCY_KEY_BYTES_MAX + 1 + DIGITS_BYTES];
    memcpy(text, key.data, key.size);
    for (uint32_t i = 0; i < produce->record_count; i++) {
        struct esk_produce_record *record = &produce->records[i];
        if (record->idempotency == nullptr) {
            int added = i > 0 ? snprintf(text + key.size, 1 + DIGITS_BYTES, "\n%" PRIu32, i) : 0;
            hashes[i] = esk_idempotency_hash(esk_slice(text, key.size + (size_t)added), record->key,
                                             record->value);
            record->idempotency = &hashes[i];
        }
    }
    return ESK_OK;
}

/* Replaces any header with an earlier time, as in a job that a worker sends again. */
static enum esk_err set_time_header(struct esk_request *request, int64_t time_ms,
                                    struct esk_produce_record *record, struct esk_error *error) {
    const size_t size = ((size_t)record->header_count + 1) * sizeof *record->headers;
    struct esk_produce_header *headers = esk_arena_alloc(&request->arena, size + DIGITS_BYTES);
    if (headers == nullptr) {
        return esk_request_out_of_memory(error);
    }
    char *digits = (char *)headers + size;
    uint32_t count = 0;
    (void)snprintf(digits, DIGITS_BYTES, "%" PRId64, time_ms);
    for (uint32_t i = 0; i < record->header_count; i++) {
        headers[count] = record->headers[i];
        count += !esk_is_deliver_at_header(record->headers[i].name);
    }
    headers[count] =
        (struct esk_produce_header){esk_slice_text(ESK_DELIVER_AT_HEADER), esk_slice_text(digits)};
    record->headers = headers;
    record->header_count = count + 1;
    return ESK_OK;
}

static enum esk_err apply_delay(enum eski_record_option option, const struct esk_json_value *value,
                                struct esk_request *request, uint32_t index,
                                struct esk_produce_record *record, struct esk_error *error) {
    const bool is_relative = option == ESKI_DELAY_MS;
    int64_t number;
    if (!esk_json_int64(value, &number) || number < 0 ||
        number > (is_relative ? ESK_JOB_DELAY_MS_MAX : ESK_PRODUCE_TIMESTAMP_MS_MAX) ||
        (!is_relative && esk_time_is_too_small(number))) {
        return esk_fail(error, ESK_ERR_INVALID, "records[%" PRIu32 "].%s must be an integer: %s",
                        index, names[option],
                        is_relative ? "milliseconds from 0 to 31622400000, which is 366 days"
                                    : "milliseconds since 1970, not seconds or a duration");
    }
    return set_time_header(request, number + (is_relative ? esk_delays_now_ms(request->broker) : 0),
                           record, error);
}

static enum esk_err apply_keep_empty(const struct esk_json_value *value, uint32_t index,
                                     struct esk_produce_record *record, struct esk_error *error) {
    if (value->type != ESK_JSON_BOOL) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "records[%" PRIu32 "].keep_empty must be true or false", index);
    }
    record->empty_value = value->boolean ? ESK_EMPTY_AS_VALUE : ESK_EMPTY_BY_POLICY;
    return ESK_OK;
}

enum esk_err eski_record_options_apply(struct eski_record_options *options,
                                       struct esk_request *request, uint32_t index,
                                       struct esk_produce_record *record, struct esk_error *error) {
    const unsigned given = options->given;
    enum esk_err err = ESK_OK;
    options->given = 0;
    if (given & 1u << ESKI_IDEMPOTENCY_KEY) {
        err = apply_idempotency_key(&options->values[ESKI_IDEMPOTENCY_KEY], request, index, record,
                                    error);
    }
    if (err == ESK_OK && (given & 1u << ESKI_KEEP_EMPTY)) {
        err = apply_keep_empty(&options->values[ESKI_KEEP_EMPTY], index, record, error);
    }
    if ((given & 1u << ESKI_DELAY_MS) && (given & 1u << ESKI_DELIVER_AT_MS)) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "records[%" PRIu32 "] has both delay_ms and deliver_at_ms; leave one out",
                        index);
    }
    const enum eski_record_option delay =
        given & 1u << ESKI_DELAY_MS ? ESKI_DELAY_MS : ESKI_DELIVER_AT_MS;
    if (err == ESK_OK && (given & 1u << delay)) {
        err = apply_delay(delay, &options->values[delay], request, index, record, error);
    }
    return err;
}
