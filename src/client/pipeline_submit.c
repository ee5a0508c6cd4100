/* SPDX-License-Identifier: Apache-2.0 */
/* Submits requests: validates the arguments, encodes them into a slot and queues the slot for
 * sending. */
#include "base/time_units.h"
#include "client/pipeline_private.h"
#include "wire/es01/consume.h"

/* Returns a free slot that is in no list, or nullptr with the reason in *code. */
static struct eski_slot *take_slot(struct esk_pipeline *pipeline, enum esk_client_code *code,
                                   struct esk_client_error *error) {
    if (pipeline->state == ESKI_PIPELINE_BROKEN) {
        *code = eski_client_fail(error, ESK_CLIENT_LOST, "%s", pipeline->error.text);
        return nullptr;
    }
    struct esk_link *first = esk_list_first(&pipeline->free);
    if (first) {
        esk_list_remove(first);
        return eski_slot_at(first);
    }
    if (pipeline->slot_count == pipeline->slots_max) {
        *code = eski_client_fail(error, ESK_CLIENT_FULL,
                                 "%u requests are already in flight; wait for one to complete",
                                 pipeline->in_flight);
        return nullptr;
    }
    struct eski_slot *slot = esk_alloc_zeroed(1, sizeof(*slot));
    size_t size = (pipeline->slot_count + 1) * sizeof(*pipeline->slots);
    pipeline->slots = esk_realloc(pipeline->slots, size);
    slot->index = pipeline->slot_count;
    esk_buffer_init(&slot->frame);
    esk_buffer_init(&slot->compressed);
    esk_list_init(&slot->link);
    pipeline->slots[pipeline->slot_count++] = slot;
    return slot;
}

/* Resets the slot, writes the frame header and returns a pointer to the payload. */
static uint8_t *begin_frame(struct eski_slot *slot, enum esk_es01_opcode opcode,
                            size_t payload_bytes) {
    slot->generation++;
    slot->opcode = (uint8_t)opcode;
    slot->is_sent = slot->is_sequenced = slot->is_uncertain = slot->is_retried = false;
    slot->is_one_partition = false;
    slot->refusals = slot->record_count = slot->wait_ms = 0;
    slot->topic = nullptr;
    slot->compressed.size = slot->frame.size = 0;
    uint8_t *at = esk_buffer_grow(&slot->frame, ESK_ES01_FRAME_HEAD_BYTES + payload_bytes);
    slot->frame.size = ESK_ES01_FRAME_HEAD_BYTES + payload_bytes;
    uint32_t id = (uint32_t)slot->generation << 16 | slot->index;
    esk_es01_frame_write(at, payload_bytes, id, (uint8_t)opcode);
    return at + ESK_ES01_FRAME_HEAD_BYTES;
}

static enum esk_client_code submit(struct esk_pipeline *pipeline, struct eski_slot *slot,
                                   esk_pipeline_callback *callback, void *context) {
    if (!pipeline->in_callback) {
        pipeline->now_ns = eski_clock_ns();
    }
    slot->callback = callback;
    slot->context = context;
    slot->deadline_ns =
        pipeline->now_ns + pipeline->request_timeout_ns + slot->wait_ms * ESK_NS_PER_MS;
    if (slot->deadline_ns < pipeline->expiry_ns) {
        pipeline->expiry_ns = slot->deadline_ns;
    }
    esk_list_append(&pipeline->requests, &slot->link);
    pipeline->in_flight++;
    if (!pipeline->unsent) {
        pipeline->unsent = slot;
    }
    return ESK_CLIENT_OK;
}

static enum esk_client_code check_topic(const char *topic, struct esk_client_error *error) {
    size_t size = topic ? strlen(topic) : 0;
    if (size == 0 || size > UINT16_MAX) {
        return eski_client_fail(error, ESK_CLIENT_INVALID, "topic: it is %s",
                                size ? "too long" : "empty");
    }
    return ESK_CLIENT_OK;
}

static enum esk_client_code refuse_record(struct esk_client_error *error, size_t index,
                                          const char *problem) {
    return eski_client_fail(error, ESK_CLIENT_INVALID, "record %zu: %s", index, problem);
}

/* Validates the records and stores their encoded size in *size. `has_partition` means that the
 * request names the partition of all records. */
static enum esk_client_code check_records(const struct esk_pipeline *pipeline,
                                          const struct esk_client_record *records, size_t count,
                                          bool has_partition, size_t *size,
                                          struct esk_client_error *error) {
    *size = 0;
    if (count == 0 || count > ESKI_FRAME_BYTES_MAX / ESK_ES01_RECORD_BYTES_MIN) {
        return eski_client_fail(error, ESK_CLIENT_INVALID, "count: %s records",
                                count ? "too many" : "there are no");
    }
    for (size_t i = 0; i < count; i++) {
        const struct esk_client_record *record = &records[i];
        if (record->key_size > ESKI_FRAME_BYTES_MAX || record->value_size > ESKI_FRAME_BYTES_MAX ||
            *size > ESKI_FRAME_BYTES_MAX) {
            return eski_client_fail(
                error, ESK_CLIENT_TOO_LARGE,
                "the request exceeds the limit of 1 GiB; send fewer or smaller records");
        }
        *size +=
            ESK_ES01_RECORD_BYTES_MIN + (record->key ? record->key_size : 0) + record->value_size;
        if (pipeline->is_idempotent && !has_partition &&
            (record->partition < 0 || record->partition >= ESK_TOPIC_PARTITIONS_MAX)) {
            return refuse_record(error, i,
                                 "an idempotent record must name its partition, 0 to 9,999; "
                                 "esk_client_partition returns the partition for a key");
        }
        if (!pipeline->producer_id && record->sequence != ESK_CLIENT_SEQUENCE_NONE) {
            return refuse_record(
                error, i,
                "a sequence needs options.producer_id; without one, use ESK_CLIENT_SEQUENCE_NONE");
        }
        if (pipeline->producer_id && record->sequence < 0) {
            return refuse_record(
                error, i, "with options.producer_id, each record needs a sequence of 0 or more");
        }
    }
    return ESK_CLIENT_OK;
}

static struct esk_es01_header header_of(const struct esk_client_header *header) {
    return (struct esk_es01_header){
        esk_slice(header->name, header->name_size),
        esk_slice(header->value, header->value ? header->value_size : 0)};
}

/* The records of any request that writes. Only a conditional append uses the partition and the
 * expected offset, and only a write has options. */
struct records {
    struct esk_client_append_request request;
    const struct esk_client_record_options *options;
};

static struct esk_client_headers headers_of(const struct records *records, size_t index) {
    if (records->options) {
        return records->options[index].headers;
    }
    return records->request.headers ? records->request.headers[index]
                                    : (struct esk_client_headers){0};
}

static struct esk_es01_record_options options_of(const struct esk_client_record_options *options) {
    return (struct esk_es01_record_options){
        options->is_null, options->has_timestamp ? options->timestamp_ms : ESK_ES01_TIMESTAMP_NONE,
        options->delay_ms, eski_text_or_empty(options->idempotency_key)};
}

/* Validates the records' headers and options, and adds their encoded size to *size. */
static enum esk_client_code check_additions(const struct records *records, size_t *size,
                                            struct esk_client_error *error) {
    for (size_t i = 0; i < records->request.count; i++) {
        const struct esk_client_headers headers = headers_of(records, i);
        *size += ESK_ES01_HEADERS_LENGTH_BYTES;
        for (size_t k = 0; k < headers.count; k++) {
            struct esk_es01_header header = header_of(&headers.items[k]);
            if (!header.name.data) {
                return refuse_record(error, i, "a header has no name");
            }
            if (header.name.size > ESKI_FRAME_BYTES_MAX ||
                header.value.size > ESKI_FRAME_BYTES_MAX || *size > ESKI_FRAME_BYTES_MAX) {
                return eski_client_fail(
                    error, ESK_CLIENT_TOO_LARGE,
                    "the request exceeds the limit of 1 GiB; send fewer or smaller records");
            }
            *size += esk_es01_header_bytes(&header);
        }
        if (!records->options) {
            continue;
        }
        const struct esk_client_record_options *options = &records->options[i];
        const size_t key_bytes = options_of(options).idempotency_key.size;
        if (options->idempotency_key && (key_bytes == 0 || key_bytes > ESK_ID_BYTES_MAX)) {
            return refuse_record(error, i, "idempotency_key must have 1 to 200 bytes");
        }
        if (options->has_timestamp && options->timestamp_ms < 0) {
            return refuse_record(error, i, "timestamp_ms must not be negative");
        }
        *size += ESK_ES01_OPTIONS_BYTES + key_bytes;
    }
    return ESK_CLIENT_OK;
}

static uint8_t *write_headers(uint8_t *length, const struct esk_client_headers *headers) {
    uint8_t *start = length + ESK_ES01_HEADERS_LENGTH_BYTES;
    uint8_t *at = start;
    for (size_t i = 0; i < headers->count; i++) {
        struct esk_es01_header header = header_of(&headers->items[i]);
        at = esk_es01_header_write(at, &header);
    }
    esk_store_u32(length, (uint32_t)(at - start));
    return at;
}

/* Writes the records, and returns the position after them. */
static uint8_t *write_records(struct eski_slot *slot, uint8_t *at, const struct records *records) {
    const struct esk_client_append_request *request = &records->request;
    bool is_conditional = slot->opcode == ESK_ES01_CONDITIONAL_APPEND;
    slot->is_one_partition = true;
    for (size_t i = 0; i < request->count; i++) {
        const struct esk_client_record *record = &request->records[i];
        struct esk_es01_record out = {
            .key = esk_slice(record->key, record->key ? record->key_size : 0),
            .value = esk_slice(record->value, record->value_size),
            .partition = is_conditional ? (int32_t)request->partition : record->partition,
            .sequence = record->sequence,
        };
        slot->is_one_partition &=
            is_conditional || record->partition == request->records[0].partition;
        at = esk_es01_record_write(at, &out);
        if (slot->opcode != ESK_ES01_PRODUCE) {
            const struct esk_client_headers headers = headers_of(records, i);
            at = write_headers(at, &headers);
        }
        if (records->options) {
            const struct esk_es01_record_options options = options_of(&records->options[i]);
            at = esk_es01_record_options_write(at, &options);
        }
    }
    return at;
}

static enum esk_client_code submit_write(struct esk_pipeline *pipeline, enum esk_es01_opcode opcode,
                                         const struct records *records,
                                         esk_pipeline_callback *callback, void *context,
                                         struct esk_client_error *error) {
    const struct esk_client_append_request *request = &records->request;
    bool is_conditional = opcode == ESK_ES01_CONDITIONAL_APPEND;
    size_t count = request->count;
    size_t size = 0;
    enum esk_client_code code = check_topic(request->topic, error);
    if (code == ESK_CLIENT_OK) {
        code = check_records(pipeline, request->records, count, is_conditional, &size, error);
    }
    if (code == ESK_CLIENT_OK && opcode != ESK_ES01_PRODUCE) {
        code = check_additions(records, &size, error);
    }
    struct eski_slot *slot = code == ESK_CLIENT_OK ? take_slot(pipeline, &code, error) : nullptr;
    if (!slot) {
        return code;
    }
    struct esk_es01_produce produce = {
        .topic = esk_slice_text(request->topic),
        .record_count = (uint32_t)count,
    };
    if (pipeline->is_idempotent) {
        produce.producer_id = esk_slice(pipeline->sequencer.id, ESKI_PRODUCER_ID_BYTES);
    } else if (pipeline->producer_id) {
        produce.producer_id = esk_slice_text(pipeline->producer_id);
    }
    size += is_conditional ? ESK_ES01_CONDITION_BYTES : 0;
    uint8_t *at = begin_frame(slot, opcode, esk_es01_produce_bytes(&produce) + size);
    slot->record_count = (uint32_t)count;
    slot->is_sequenced = produce.producer_id.data != nullptr;
    at = write_records(slot, esk_es01_produce_write(at, &produce), records);
    if (is_conditional) {
        esk_es01_condition_write(
            at, &(struct esk_es01_condition){request->partition, request->expected_offset});
    }
    if (pipeline->is_idempotent) {
        slot->topic = eski_sequencer_topic(&pipeline->sequencer, produce.topic);
        eski_sequencer_assign(&pipeline->sequencer, slot->topic, slot->frame.data,
                              slot->frame.size);
    }
    return submit(pipeline, slot, callback, context);
}

enum esk_client_code esk_pipeline_produce(struct esk_pipeline *pipeline, const char *topic,
                                          const struct esk_client_record *records, size_t count,
                                          esk_pipeline_callback *callback, void *context,
                                          struct esk_client_error *error) {
    return esk_pipeline_produce_with_headers(pipeline, topic, records, nullptr, count, callback,
                                             context, error);
}

enum esk_client_code esk_pipeline_produce_with_headers(
    struct esk_pipeline *pipeline, const char *topic, const struct esk_client_record *records,
    const struct esk_client_headers *headers, size_t count, esk_pipeline_callback *callback,
    void *context, struct esk_client_error *error) {
    const struct records all = {
        .request = {.topic = topic, .records = records, .headers = headers, .count = count}};
    return submit_write(pipeline, headers ? ESK_ES01_APPEND : ESK_ES01_PRODUCE, &all, callback,
                        context, error);
}

enum esk_client_code esk_pipeline_produce_with_options(
    struct esk_pipeline *pipeline, const char *topic, const struct esk_client_record *records,
    const struct esk_client_record_options *options, size_t count, esk_pipeline_callback *callback,
    void *context, struct esk_client_error *error) {
    const struct records all = {{.topic = topic, .records = records, .count = count}, options};
    return submit_write(pipeline, options ? ESK_ES01_WRITE : ESK_ES01_PRODUCE, &all, callback,
                        context, error);
}

enum esk_client_code esk_pipeline_append(struct esk_pipeline *pipeline,
                                         const struct esk_client_append_request *request,
                                         esk_pipeline_callback *callback, void *context,
                                         struct esk_client_error *error) {
    if (request->partition >= ESK_TOPIC_PARTITIONS_MAX) {
        return eski_client_fail(error, ESK_CLIENT_INVALID, "partition must be between 0 and 9,999");
    }
    return submit_write(pipeline, ESK_ES01_CONDITIONAL_APPEND, &(struct records){*request, nullptr},
                        callback, context, error);
}

static enum esk_client_code submit_read(struct esk_pipeline *pipeline, enum esk_es01_opcode opcode,
                                        const struct esk_client_read *read,
                                        esk_pipeline_callback *callback, void *context,
                                        struct esk_client_error *error) {
    enum esk_client_code code = check_topic(read->topic, error);
    struct eski_slot *slot = code == ESK_CLIENT_OK ? take_slot(pipeline, &code, error) : nullptr;
    if (!slot) {
        return code;
    }
    struct esk_es01_consume consume = {
        .topic = esk_slice_text(read->topic),
        .partition = read->partition,
        .offset = read->offset,
        .max_records = read->max_records,
        .max_bytes = read->max_bytes,
    };
    size_t wait_bytes = opcode == ESK_ES01_FETCH ? ESK_ES01_WAIT_BYTES : 0;
    uint8_t *at =
        begin_frame(slot, opcode, ESK_ES01_CONSUME_BYTES(consume.topic.size) + wait_bytes);
    at = esk_es01_consume_write(at, &consume);
    if (wait_bytes) {
        esk_store_u32(at, read->wait_ms | ESK_ES01_NULLS);
    }
    slot->record_count = read->max_records;
    slot->wait_ms = read->wait_ms;
    return submit(pipeline, slot, callback, context);
}

enum esk_client_code esk_pipeline_consume(struct esk_pipeline *pipeline, const char *topic,
                                          uint32_t partition, uint64_t offset, uint32_t max_records,
                                          uint32_t max_bytes, esk_pipeline_callback *callback,
                                          void *context, struct esk_client_error *error) {
    const struct esk_client_read read = {topic, partition, offset, max_records, max_bytes, 0};
    return submit_read(pipeline, ESK_ES01_CONSUME, &read, callback, context, error);
}

enum esk_client_code esk_pipeline_fetch(struct esk_pipeline *pipeline,
                                        const struct esk_client_read *read,
                                        esk_pipeline_callback *callback, void *context,
                                        struct esk_client_error *error) {
    if (read->wait_ms > ESK_FETCH_WAIT_MS_MAX) {
        return eski_client_fail(error, ESK_CLIENT_INVALID, "wait_ms must be between 0 and 30,000");
    }
    struct esk_client_read whole = *read;
    whole.max_records = read->max_records ? read->max_records : UINT32_MAX;
    whole.max_bytes = read->max_bytes ? read->max_bytes : ESK_FETCH_BYTES_DEFAULT;
    return submit_read(pipeline, ESK_ES01_FETCH, &whole, callback, context, error);
}

enum esk_client_code eski_pipeline_query(struct esk_pipeline *pipeline,
                                         const struct esk_es01_query *query,
                                         const struct esk_es01_row *rows,
                                         esk_pipeline_callback *callback, void *context,
                                         struct esk_client_error *error) {
    bool fits = query->group.size <= ESK_ID_BYTES_MAX;
    for (uint32_t i = 0; i < query->topic_count; i++) {
        fits &= query->topics[i].size <= ESK_TOPIC_NAME_BYTES_MAX;
    }
    if (!fits) {
        return eski_client_fail(error, ESK_CLIENT_INVALID,
                                "a topic name may have at most %d bytes, and a group name %d",
                                ESK_TOPIC_NAME_BYTES_MAX, ESK_ID_BYTES_MAX);
    }
    enum esk_client_code code = ESK_CLIENT_OK;
    struct eski_slot *slot = take_slot(pipeline, &code, error);
    if (!slot) {
        return code;
    }
    (void)begin_frame(slot, query->opcode, 0);
    esk_es01_query_write(query, &slot->frame);
    for (uint32_t i = 0; i < query->row_count; i++) {
        esk_es01_row_write(query->opcode, &rows[i], &slot->frame);
    }
    esk_store_u32(slot->frame.data, (uint32_t)(slot->frame.size - ESK_ES01_LENGTH_BYTES));
    slot->wait_ms = query->duration_ms;
    return submit(pipeline, slot, callback, context);
}

enum esk_client_code esk_pipeline_commit(struct esk_pipeline *pipeline, const char *group,
                                         const char *topic, uint32_t partition, uint64_t offset,
                                         esk_pipeline_callback *callback, void *context,
                                         struct esk_client_error *error) {
    const struct esk_es01_query query = {
        .opcode = ESK_ES01_COMMIT,
        .topics = {eski_text_or_empty(topic)},
        .topic_count = 1,
        .group = eski_text_or_empty(group),
        .partition = partition,
        .offset = offset,
    };
    return eski_pipeline_query(pipeline, &query, nullptr, callback, context, error);
}

enum esk_client_code esk_pipeline_ping(struct esk_pipeline *pipeline, const void *payload,
                                       size_t payload_size, esk_pipeline_callback *callback,
                                       void *context, struct esk_client_error *error) {
    enum esk_client_code code = ESK_CLIENT_OK;
    if (payload_size > ESKI_PING_BYTES_MAX) {
        return eski_client_fail(error, ESK_CLIENT_INVALID,
                                "the payload exceeds the limit of 64 KiB");
    }
    struct eski_slot *slot = take_slot(pipeline, &code, error);
    if (!slot) {
        return code;
    }
    uint8_t *at = begin_frame(slot, ESK_ES01_PING, payload_size);
    if (payload_size) {
        memcpy(at, payload, payload_size);
    }
    return submit(pipeline, slot, callback, context);
}
