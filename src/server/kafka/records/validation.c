/* SPDX-License-Identifier: Apache-2.0 */
/* Batch validation. A batch is normally stored as received. It is recompressed only if the topic
 * requires another codec, or if some clients could not read its variant of the codec. The header is
 * corrected for the topic's timestamp type (KIP-32) and for a wrong maximum timestamp. */
#include "server/kafka/records/validation_private.h"

#include "base/hash.h"
#include "base/min_max.h"
#include "broker/core/delays.h"
#include "broker/core/size_limits.h"
#include "broker/produce/append.h"
#include "model/inflater.h"
#include "model/names.h"
#include "model/option_defaults.h"
#include "observe/limits.h"
#include "wire/kafka/message_set.h"

#include <inttypes.h>

#define BATCH_VERSION 3 /* First Produce version that forbids message sets. */
#define ZSTD_VERSION 7
/* Against the effort limit of eski_batch_validate, a decompressed byte counts this many times as
 * much as a byte that is only checked. */
#define INFLATING_EFFORT 16
/* The most record errors (KIP-467) reported for one request; beyond this, each batch reports only
 * its first. */
#define RECORD_ERRORS_MAX 1000

struct candidate {
    struct esk_slice bytes;
    struct esk_batch_header header;
    enum esk_codec codec;     /* The codec in which the batch will be stored. */
    struct esk_slice records; /* The decompressed records. */
    bool needs_compressing;
    bool is_paused; /* The turn ended during schema validation. */
    struct esk_batch_stats stats;
};

static bool reject(struct eski_batch_validation *validation, enum esk_kafka_code code,
                   const char *text) {
    if (code == ESK_KAFKA_ERR_MESSAGE_TOO_LARGE) {
        esk_limit_refuse(ESK_LIMIT_REQUEST_SIZE);
    }
    validation->result->error_code = (int16_t)code;
    validation->result->error_message =
        esk_arena_copy(&validation->call->arena, esk_slice_text(text));
    return false;
}

static bool check_size(struct eski_batch_validation *validation, size_t size) {
    int64_t most = validation->config->max_message_bytes;
    struct esk_error error;
    enum esk_err err = (int64_t)size > most
                           ? esk_fail(&error, ESK_ERR_TOO_LARGE,
                                      "a batch of %zu bytes exceeds the topic's limit of %" PRId64
                                      " (max.message.bytes)",
                                      size, most)
                           : esk_batch_size_check(validation->call->broker, size, &error);
    return err == ESK_OK || reject(validation, ESK_KAFKA_ERR_MESSAGE_TOO_LARGE, error.text);
}

/* Returns why no producer may send this batch header, or nullptr if the header is acceptable. */
static const char *fault_of_head(const struct esk_batch_header *header) {
    if (header->base_offset != 0) {
        return "the base offset of a new batch must be 0";
    }
    if (header->attributes & (ESK_BATCH_CONTROL | ESK_BATCH_DELETE_HORIZON)) {
        return "only the broker may write control batches and delete horizons";
    }
    if (header->producer_id >= 0 && (header->base_sequence < 0 || header->producer_epoch < 0)) {
        return "a batch with a producer id needs an epoch and a sequence";
    }
    return nullptr;
}

static bool check_head(struct eski_batch_validation *validation, struct candidate *batch) {
    struct esk_batch_header *header = &batch->header;
    struct esk_error error;
    if (esk_batch_parse(batch->bytes, header, &error) != ESK_OK) {
        return reject(validation, ESK_KAFKA_ERR_INVALID_RECORD, error.text);
    }
    if (header->size_bytes != batch->bytes.size) {
        return reject(validation, ESK_KAFKA_ERR_INVALID_RECORD,
                      "each partition must have exactly one batch");
    }
    if (!esk_batch_crc_valid(batch->bytes.data, header)) {
        return reject(validation, ESK_KAFKA_ERR_CORRUPT_MESSAGE, "batch: CRC does not match");
    }
    batch->codec = esk_batch_codec(header);
    if (batch->codec >
        (validation->call->version < ZSTD_VERSION ? ESK_CODEC_LZ4 : ESK_CODEC_ZSTD)) {
        return reject(validation, ESK_KAFKA_ERR_UNSUPPORTED_COMPRESSION_TYPE,
                      "this version of Produce does not support the batch's compression codec");
    }
    if (fault_of_head(header) != nullptr) {
        return reject(validation, ESK_KAFKA_ERR_INVALID_RECORD, fault_of_head(header));
    }
    if (header->attributes & ESK_BATCH_LOG_APPEND_TIME) {
        return reject(validation, ESK_KAFKA_ERR_INVALID_TIMESTAMP,
                      "only the broker sets append times");
    }
    return true;
}

static bool is_in_time(const struct eski_batch_validation *validation, int64_t timestamp_ms) {
    const struct esk_topic_config *config = validation->config;
    uint64_t ahead = (uint64_t)timestamp_ms - (uint64_t)validation->now_ms;
    return config->timestamp_type == ESK_TIMESTAMP_APPEND ||
           (timestamp_ms >= validation->now_ms
                ? ahead <= (uint64_t)config->timestamp_after_max_ms
                : -ahead <= (uint64_t)config->timestamp_before_max_ms);
}

/* Checks each record against the topic's key and timestamp rules. The records are scanned only if
 * the batch stats show a possible violation. */
static bool check_records(struct eski_batch_validation *validation, const struct candidate *batch) {
    static const char keyless[] = "a record of a compacted topic needs a key";
    static const char untimely[] = "the timestamp is outside of message.timestamp.before.max.ms "
                                   "and message.timestamp.after.max.ms";
    bool needs_keys = (validation->config->cleanup_policy & ESK_CLEANUP_COMPACT) != 0;
    if (!(needs_keys && batch->stats.has_keyless) &&
        is_in_time(validation, batch->stats.oldest_ms) &&
        is_in_time(validation, batch->stats.newest_ms)) {
        return true;
    }
    int32_t left = RECORD_ERRORS_MAX - validation->costs->record_errors;
    int32_t most = ESK_MAX(left, 1);
    struct esk_kafka_produce_response_batch_index_and_error_message errors[RECORD_ERRORS_MAX];
    struct esk_record_iterator iterator =
        esk_record_iterator(batch->records, batch->header.record_count);
    struct esk_record record;
    int32_t count = 0;
    bool has_untimely = false;
    while (count < most && esk_record_next(&iterator, &record)) {
        int64_t timestamp_ms = esk_record_timestamp_ms(&batch->header, &record);
        bool lacks_key = needs_keys && record.key.data == nullptr;
        if (lacks_key || (timestamp_ms != -1 && !is_in_time(validation, timestamp_ms))) {
            errors[count].unknown_tags = nullptr;
            errors[count].batch_index = record.offset_delta;
            errors[count++].batch_index_error_message =
                esk_slice_text(lacks_key ? keyless : untimely);
            has_untimely |= !lacks_key;
        }
    }
    validation->costs->record_errors += count;
    validation->result->record_errors.items =
        memcpy(esk_kafka_alloc(validation->call, (size_t)count, sizeof *errors), errors,
               (size_t)count * sizeof *errors);
    validation->result->record_errors.count = count;
    if (has_untimely) {
        return reject(validation, ESK_KAFKA_ERR_INVALID_TIMESTAMP, untimely);
    }
    return count == 0 || reject(validation, ESK_KAFKA_ERR_INVALID_RECORD, keyless);
}

static bool check_delays(struct eski_batch_validation *validation, const struct candidate *batch) {
    struct esk_error error;
    const enum esk_err err =
        esk_delays_check(validation->call->broker, validation->topic_id, validation->config,
                         batch->stats.latest_due_ms, &error);
    return err == ESK_OK || reject(validation,
                                   err == ESK_ERR_LIMIT ? ESK_KAFKA_ERR_POLICY_VIOLATION
                                                        : ESK_KAFKA_ERR_INVALID_RECORD,
                                   error.text);
}

/* Applies max.decompressed.message.bytes. As in Kafka, it limits each record of a compressed batch,
 * without the record's length field. */
static bool check_decompressed_sizes(struct eski_batch_validation *validation,
                                     const struct candidate *batch, bool was_compressed) {
    int64_t most = validation->config->max_decompressed_message_bytes;
    if (!was_compressed || (int64_t)batch->records.size <= most) {
        return true;
    }
    for (struct esk_reader reader = esk_reader(batch->records); esk_reader_left(&reader) > 0;) {
        int64_t size = esk_read_varint(&reader);
        if (size > most) {
            validation->result->error_code = ESK_KAFKA_ERR_INVALID_RECORD;
            validation->result->error_message =
                esk_kafka_format(validation->call,
                                 "a decompressed record of %" PRId64 " bytes exceeds the topic's "
                                 "limit of %" PRId64 " (max.decompressed.message.bytes)",
                                 size, most);
            return false;
        }
        (void)esk_read_bytes(&reader, (size_t)size);
    }
    return true;
}

/* Applies schema validation. If all values begin with the same registered id, `id` needs no second
 * pass over the records. Only the first record that fails is reported.
 *
 * A batch that waits for its next turn must not hold its decompressed records. Each turn therefore
 * starts from the batch as it was received, and a large batch gets longer turns to make up for it.
 */
static bool check_schemas(struct eski_batch_validation *validation, struct candidate *batch) {
    uint64_t prefix = batch->stats.value_prefix;
    if (validation->schemas == nullptr ||
        (prefix <= UINT32_MAX &&
         esk_schema_validator_accepts_id(validation->schemas, (uint32_t)prefix))) {
        return true;
    }
    struct esk_schema_workspace *workspace = esk_schema_validator_needs_helper(validation->schemas)
                                                 ? &validation->costs->workspace
                                                 : nullptr;
    struct esk_record_iterator iterator =
        esk_record_iterator(batch->records, batch->header.record_count);
    struct esk_record record;
    struct esk_error error;
    while (esk_record_next(&iterator, &record)) {
        if (record.offset_delta < validation->checked_count) {
            continue;
        }
        if (workspace != nullptr &&
            workspace->steps > ESK_SCHEMA_TURN_STEPS + batch->records.size / 2) {
            validation->checked_count = record.offset_delta;
            batch->is_paused = true;
            return false;
        }
        const char *refused =
            esk_schema_validator_refused_part(validation->schemas, workspace, &record, &error);
        if (refused != nullptr) {
            struct esk_kafka_produce_response_batch_index_and_error_message *item =
                esk_kafka_alloc(validation->call, 1, sizeof *item);
            esk_wrap(&error, "the %s of record %d", refused, record.offset_delta);
            error.text[esk_utf8_valid_size(esk_slice_text(error.text))] = '\0';
            (void)reject(validation, ESK_KAFKA_ERR_INVALID_RECORD, error.text);
            item->batch_index = record.offset_delta;
            item->batch_index_error_message = validation->result->error_message;
            validation->result->record_errors.items = item;
            validation->result->record_errors.count = 1;
            return false;
        }
    }
    return true;
}

/* Builds validation->batch from the header, corrected as needed, followed by `body`. */
static void store_batch(struct eski_batch_validation *validation, const struct candidate *batch,
                        struct esk_slice body) {
    uint32_t size = (uint32_t)(ESK_BATCH_HEADER_BYTES + body.size);
    validation->batch = esk_block_create(size + ESK_APPEND_SPARE_BYTES);
    validation->batch->size = size;
    uint8_t *at = validation->batch->data;
    memcpy(at, batch->bytes.data, ESK_BATCH_HEADER_BYTES);
    memcpy(at + ESK_BATCH_HEADER_BYTES, body.data, body.size);
    /* Attribute bits that Kafka does not define are cleared, because Esker's log may interpret
     * them. */
    uint16_t attributes =
        (uint16_t)((batch->header.attributes & ESK_BATCH_TRANSACTIONAL) | batch->codec);
    int64_t newest_ms = batch->stats.newest_ms;
    if (validation->config->timestamp_type == ESK_TIMESTAMP_APPEND) {
        attributes |= ESK_BATCH_LOG_APPEND_TIME;
        newest_ms = validation->result->log_append_time_ms = validation->now_ms;
    }
    bool is_changed =
        batch->needs_compressing ||
        esk_codec_widen_window(batch->codec, at + ESK_BATCH_HEADER_BYTES, batch->records.size);
    if (is_changed || attributes != batch->header.attributes ||
        newest_ms != batch->header.max_timestamp_ms) {
        esk_store_u32(at + ESK_BATCH_AT_LENGTH, size - ESK_BATCH_LENGTH_BYTES);
        esk_store_u16(at + ESK_BATCH_AT_ATTRIBUTES, attributes);
        esk_store_u64(at + ESK_BATCH_AT_MAX_TIMESTAMP, (uint64_t)newest_ms);
        esk_store_u32(at + ESK_BATCH_AT_CRC,
                      esk_crc32c(0, at + ESK_BATCH_AT_ATTRIBUTES, size - ESK_BATCH_AT_ATTRIBUTES));
    }
}

static struct esk_slice body_of(const struct candidate *batch) {
    return esk_slice(batch->bytes.data + ESK_BATCH_HEADER_BYTES,
                     batch->bytes.size - ESK_BATCH_HEADER_BYTES);
}

static void pack_and_store(struct eski_batch_validation *validation,
                           const struct candidate *batch) {
    struct esk_slice body = body_of(batch);
    struct esk_buffer packed = {0};
    struct esk_error error;
    enum esk_err err = ESK_OK;
    if (batch->needs_compressing) {
        err = esk_compress(batch->codec, batch->records, &packed, &error);
        body = esk_buffer_slice(&packed);
    }
    if (err != ESK_OK) {
        (void)reject(validation, ESK_KAFKA_ERR_UNKNOWN_SERVER_ERROR, error.text);
    } else if (check_size(validation, ESK_BATCH_HEADER_BYTES + body.size)) {
        store_batch(validation, batch, body);
    }
    esk_buffer_fini(&packed);
}

/* Sets batch->records and batch->needs_compressing. The records of a compressed batch are in
 * `inflated`, which must be empty. */
static enum esk_err inflate_records(struct eski_batch_validation *validation,
                                    struct candidate *batch, size_t limit_bytes,
                                    struct esk_buffer *inflated, struct esk_error *error) {
    enum esk_codec codec = esk_batch_codec(&batch->header);
    batch->records = body_of(batch);
    batch->needs_compressing = batch->codec != codec;
    if (codec == ESK_CODEC_NONE) {
        return ESK_OK;
    }
    *inflated = esk_inflater_take_buffer();
    enum esk_err err = esk_inflate(codec, body_of(batch), limit_bytes, inflated, error);
    /* After an error, any part of the buffer may have been filled. The buffer is not kept then, so
     * that the next damaged batch is charged only for its own. */
    validation->costs->inflated_bytes += err == ESK_OK ? inflated->size : inflated->capacity;
    if (err != ESK_OK) {
        esk_buffer_fini(inflated);
    }
    batch->records = esk_buffer_slice(inflated);
    batch->needs_compressing = batch->needs_compressing || err != ESK_OK ||
                               !esk_codec_is_portable(codec, body_of(batch), batch->records);
    return err;
}

/* If the topic's setting has raised the limit for a record, the error says what bounds it now. */
static void name_raised_limit(const struct eski_batch_validation *validation,
                              struct esk_error *error) {
    uint32_t limit = validation->record_bytes_max;
    if (limit <= esk_broker_shard_options(validation->call->broker)->record_bytes_max) {
        return;
    }
    const char *bound = "what the --memory of every node is known to allow";
    if (limit == ESK_LARGEST_MAX_RECORD_BYTES) {
        bound = "the largest possible size";
    } else if (limit == validation->config->max_message_bytes) {
        bound = "the topic's limit (max.message.bytes)";
    }
    esk_error_set(error, ESK_ERR_TOO_LARGE,
                  "a record may have up to %u bytes without compression, which is %s", limit,
                  bound);
}

/* Validates the records of a batch whose header is valid, and builds validation->batch from them.
 * Nothing is appended yet. The return value is as for eski_batch_validate. */
static bool take_records(struct eski_batch_validation *validation, struct candidate *batch,
                         size_t *effort) {
    bool was_compressed = batch->codec != ESK_CODEC_NONE;
    if (validation->config->compression_type != ESK_COMPRESSION_PRODUCER) {
        batch->codec = (enum esk_codec)validation->config->compression_type;
    }
    size_t inflatable = effort != nullptr ? *effort / INFLATING_EFFORT : ESK_INFLATED_BYTES_MAX;
    if (effort != nullptr &&
        (batch->codec != esk_batch_codec(&batch->header) ||
         (batch->codec != ESK_CODEC_NONE && batch->bytes.size > inflatable / 4))) {
        return false;
    }
    const struct esk_batch_limits limits = {
        .record_bytes = validation->record_bytes_max,
        .dense = true,
        .compares_prefixes = validation->schemas != nullptr,
    };
    struct esk_buffer inflated = {0};
    struct esk_error error;
    enum esk_err err = inflate_records(validation, batch, inflatable, &inflated, &error);
    bool is_decided = effort == nullptr || (err == ESK_OK && !batch->needs_compressing);
    if (effort != nullptr) {
        *effort -= inflated.size * INFLATING_EFFORT;
    }
    if (err == ESK_OK) {
        err = esk_batch_stats(batch->records, &limits, &batch->header, &batch->stats, &error);
        if (err == ESK_ERR_TOO_LARGE) {
            name_raised_limit(validation, &error);
        }
    }
    if (err == ESK_OK && is_decided &&
        check_decompressed_sizes(validation, batch, was_compressed) &&
        check_records(validation, batch) && check_delays(validation, batch) &&
        check_schemas(validation, batch)) {
        validation->key_routing = esk_key_routing_sample(
            batch->records, batch->header.record_count, validation->config->partitioner,
            (uint32_t)validation->result->index, validation->partition_count);
        if (validation->evidence != nullptr && validation->key_routing != ESK_KEYS_NOT_SAMPLED) {
            esk_key_evidence_collect(batch->records, batch->header.record_count,
                                     (uint32_t)validation->result->index,
                                     validation->partition_count, validation->evidence);
        }
        validation->lacks_delays = batch->stats.latest_due_ms == 0;
        pack_and_store(validation, batch);
    } else if (err != ESK_OK && is_decided) {
        (void)reject(validation,
                     err == ESK_ERR_TOO_LARGE ? ESK_KAFKA_ERR_MESSAGE_TOO_LARGE
                                              : ESK_KAFKA_ERR_INVALID_RECORD,
                     error.text);
    }
    esk_inflater_keep_buffer(&inflated);
    return is_decided && !batch->is_paused;
}

static bool take_message_set(struct eski_batch_validation *validation) {
    struct candidate batch = {0};
    struct esk_block *block;
    struct esk_error error;
    enum esk_err err = esk_message_set_to_batch(validation->records, ESK_INFLATED_BYTES_MAX, &block,
                                                &batch.codec, &error);
    /* A failed conversion does not report how much it decompressed, so assume the maximum. */
    validation->costs->inflated_bytes += err == ESK_OK ? block->size : ESK_INFLATED_BYTES_MAX;
    if (err == ESK_OK) {
        batch.bytes = esk_slice(block->data, block->size);
        err = esk_batch_parse(batch.bytes, &batch.header, &error);
    }
    if (err == ESK_OK) {
        (void)take_records(validation, &batch, nullptr);
    } else {
        (void)reject(validation, (enum esk_kafka_code)esk_err_kafka_code(err), error.text);
    }
    esk_block_release(block);
    return !batch.is_paused;
}

bool eski_batch_validate(struct eski_batch_validation *validation, size_t *effort) {
    struct candidate batch = {.bytes = validation->records};
    bool is_message_set = validation->call->version < BATCH_VERSION &&
                          batch.bytes.size > ESK_BATCH_AT_MAGIC &&
                          batch.bytes.data[ESK_BATCH_AT_MAGIC] < ESK_BATCH_MAGIC;
    if (!check_size(validation, batch.bytes.size)) {
        return true;
    }
    if (effort != nullptr) {
        if (is_message_set || batch.bytes.size > *effort ||
            esk_schema_validator_needs_helper(validation->schemas)) {
            return false;
        }
        *effort -= batch.bytes.size;
    }
    if (is_message_set) {
        return take_message_set(validation);
    }
    return !check_head(validation, &batch) || take_records(validation, &batch, effort);
}
