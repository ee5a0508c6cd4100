/* SPDX-License-Identifier: Apache-2.0 */
/* The fields of a produced record that are no part of its contents. Unless stated otherwise, the
 * functions run where the request's body is parsed. */
#pragma once

#include "server/http/calls/calls_private.h"

#define ESKI_RECORD_OPTION_NAMES "idempotency_key", "delay_ms", "deliver_at_ms", "keep_empty"

enum eski_record_option {
    ESKI_IDEMPOTENCY_KEY,
    ESKI_DELAY_MS,
    ESKI_DELIVER_AT_MS,
    ESKI_KEEP_EMPTY,
    ESKI_RECORD_OPTIONS
};

/* The options of the record that is being parsed. It starts zeroed. */
struct eski_record_options {
    unsigned given; /* One bit for each enum eski_record_option. */
    struct esk_json_value values[ESKI_RECORD_OPTIONS];
};

/* Keeps a record's field and returns true if it is an option. */
bool eski_record_options_take(struct eski_record_options *options, struct esk_slice name,
                              const struct esk_json_value *value);
/* Validates the given options and applies them to record number `index`, whose other fields are
 * parsed. Leaves `options` ready for the next record. */
enum esk_err eski_record_options_apply(struct eski_record_options *options,
                                       struct esk_request *request, uint32_t index,
                                       struct esk_produce_record *record, struct esk_error *error);
/* Derives idempotency keys from the header Idempotency-Key for the parsed records that have none.
 */
enum esk_err eski_idempotency_header_apply(struct esk_request *request, struct esk_produce *produce,
                                           struct esk_error *error);
