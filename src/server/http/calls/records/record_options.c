/* SPDX-License-Identifier: Apache-2.0 */
/* Implements record_options_private.h. */
#include "server/http/calls/records/record_options_private.h"

#include "model/idempotency.h"

#include <inttypes.h>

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
    if (hash == NULL) {
        return esk_request_out_of_memory(error);
    }
    *hash = esk_idempotency_hash(value->string, record->key, record->value);
    record->idempotency = hash;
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
    return err;
}
