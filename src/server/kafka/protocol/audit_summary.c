/* SPDX-License-Identifier: Apache-2.0 */
/* Derives an audit line from the definitions of a request and its response, so that an
 * administrative API is audited even if its handler writes no line. */
#include "server/kafka/protocol/server_private.h"

#define TARGET_BYTES_MAX 1000 /* Names that do not fit are left out. */

struct summary {
    struct esk_buffer names; /* The groups, topics and transactional ids, separated by commas. */
    bool is_dry_run;
};

/* Returns the elements of an array field, or any other field as one element. */
static struct esk_kafka_array values_of(const struct esk_kafka_op *op, const uint8_t *body,
                                        uint8_t *kind) {
    struct esk_kafka_array values = {body + op->offset, (op->flags & ESK_KAFKA_POINTER) == 0};
    *kind = op->kind;
    if (op->kind == ESK_KAFKA_ARRAY || op->kind == ESK_KAFKA_COMPACT_ARRAY) {
        memcpy(&values, body + op->offset, sizeof values);
        *kind = op->element;
    }
    return values;
}

static void add_name(struct esk_buffer *names, const uint8_t *value) {
    struct esk_slice name;
    memcpy(&name, value, sizeof name);
    if (name.size > 0 && names->size + name.size < TARGET_BYTES_MAX &&
        esk_text_is_printable(name)) {
        esk_buffer_format(names, "%s%.*s", names->size > 0 ? "," : "", (int)name.size,
                          (const char *)name.data);
    }
}

static void summarize(const struct esk_kafka_layout *layout, const uint8_t *body,
                      struct summary *summary) {
    for (const struct esk_kafka_op *op = layout->ops; op < layout->ops + layout->plain_count;
         op++) {
        uint8_t kind;
        const struct esk_kafka_array values = values_of(op, body, &kind);
        for (int32_t i = 0; i < values.count; i++) {
            const uint8_t *value = (const uint8_t *)values.items + (size_t)i * op->stride;
            if (kind == ESK_KAFKA_STRUCT) {
                summarize(op->layout, value, summary);
            } else if (kind == ESK_KAFKA_BOOL) {
                summary->is_dry_run |=
                    *value && strcmp(op->field->snake_name, "validate_only") == 0;
            } else if ((kind == ESK_KAFKA_STRING || kind == ESK_KAFKA_COMPACT_STRING) &&
                       op->field->entity_type != nullptr) {
                add_name(&summary->names, value);
            }
        }
    }
}

/* Returns whether a response has no error of its own, and either has no list of parts or has a part
 * that succeeded. A request that names nothing passes without any right, and is no success. */
static bool has_success(const struct esk_kafka_layout *layout, const uint8_t *body) {
    bool has_code = false; /* After an error code, an empty list is only a lack of details. */
    bool has_parts = false;
    bool has_good_part = false;
    for (const struct esk_kafka_op *op = layout->ops; op < layout->ops + layout->plain_count;
         op++) {
        uint8_t kind;
        const struct esk_kafka_array values = values_of(op, body, &kind);
        if (strcmp(op->field->name, "ErrorCode") == 0) {
            if (esk_load_u16(body + op->offset) != 0) {
                return false;
            }
            has_code = true;
        }
        has_parts |= kind == ESK_KAFKA_STRUCT && (values.count > 0 || !has_code);
        for (int32_t i = 0; kind == ESK_KAFKA_STRUCT && i < values.count && !has_good_part; i++) {
            has_good_part =
                has_success(op->layout, (const uint8_t *)values.items + (size_t)i * op->stride);
        }
    }
    return !has_parts || has_good_part;
}

static const struct esk_kafka_layout *layout_of(const struct eski_kafka_request *request,
                                                enum esk_kafka_message_type type) {
    const int16_t version = request->call.version;
    return esk_kafka_layout_of(esk_kafka_message_find(type, request->key, version), version);
}

static void audit_summary(struct esk_kafka_call *call, const void *response) {
    const struct eski_kafka_request *request = eski_kafka_request_of(call);
    struct summary summary = {0};
    summarize(layout_of(request, ESK_KAFKA_REQUEST), call->request, &summary);
    if (!summary.is_dry_run) {
        enum esk_err failure = request->first_err != ESK_OK ? request->first_err : ESK_ERR_INVALID;
        esk_kafka_audit(call, esk_buffer_slice(&summary.names),
                        has_success(layout_of(request, ESK_KAFKA_RESPONSE), response) ? ESK_OK
                                                                                      : failure);
    }
    esk_buffer_fini(&summary.names);
}

void eski_kafka_audit_answer(struct eski_kafka_request *request, const void *response) {
    if (request->client->shard->kafka->by_key[request->key]->audit == ESK_AUDITED &&
        !request->is_audited) {
        audit_summary(&request->call, response);
    }
}
