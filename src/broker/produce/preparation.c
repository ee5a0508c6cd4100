/* SPDX-License-Identifier: Apache-2.0 */
/* Builds batches from records in one pass: each record is validated, routed and written to its
 * partition's batch. Nothing is sent until the last record has been accepted. The work needs no
 * shard state, so a large request can be prepared on a helper thread. */
#include "broker/produce/produce_private.h"

#include "broker/core/size_limits.h"
#include "broker/registry/records.h"
#include "model/addressed_batch.h"
#include "model/delayed_job.h"
#include "model/limits.h"
#include "model/names.h"

#include <stdlib.h>

#define PART_INDEXES_FIRST 256 /* The initial capacity of part_indexes, in records. */
#define PARTS_GROWTH 16 /* The growth factor of `parts`; the first part is embedded in the job. */
#define SEQUENCES_FIRST 16 /* The initial capacity of `sequences`, in records. */
/* A batch's block may have this much unused capacity, plus a quarter of its size. */
#define SLACK_BYTES 1024

/* --- Opening and freeing a produce --- */

static struct eski_produce_part *part_add(struct eski_produce_job *job, uint32_t partition) {
    if (job->part_count == job->part_capacity) {
        job->part_capacity *= PARTS_GROWTH;
        size_t bytes = job->part_capacity * sizeof(*job->parts);
        if (job->parts == &job->first) {
            job->parts = esk_alloc(bytes);
            job->parts[0] = job->first;
        } else {
            job->parts = esk_realloc(job->parts, bytes);
        }
    }
    job->last = job->part_count++;
    struct eski_produce_part *part = &job->parts[job->last];
    *part = (struct eski_produce_part){.partition = partition};
    esk_batch_builder_begin(&part->builder, 0, ESK_BATCH_HEADER_BYTES + job->guess_bytes);
    job->guess_bytes = job->other_bytes;
    return part;
}

enum esk_err esk_produce_open(struct esk_broker_shard *shard, struct esk_produce *produce,
                              size_t first_bytes, size_t other_bytes) {
    const struct esk_topic *topic = eski_serving_topic(shard, produce->topic);
    int32_t *former_partitions = produce->former_partitions;
    produce->former_partitions = nullptr;
    if (topic == nullptr || esk_topic_is_following(topic)) {
        free(former_partitions);
        return topic == nullptr ? eski_unknown_topic(produce->topic, &produce->error)
                                : esk_topic_config_check_writable(&topic->config, produce->topic,
                                                                  &produce->error);
    }
    struct eski_produce_job *job = esk_alloc_zeroed(1, sizeof(*job));
    job->home = shard;
    job->produce = produce;
    job->groups = topic->groups;
    job->partition_count = topic->partition_count;
    job->partitioner = topic->config.partitioner;
    job->adopts_partitioner = topic->config.adopts_partitioner;
    job->is_compacted = (topic->config.cleanup_policy & ESK_CLEANUP_COMPACT) != 0;
    if (topic->config.compression_type != ESK_COMPRESSION_PRODUCER && !produce->ignores_codec) {
        job->codec = (enum esk_codec)topic->config.compression_type;
    }
    job->record_bytes_max = produce->has_topic_limit
                                ? esk_topic_record_bytes_max(shard, &topic->config)
                                : (uint32_t)shard->broker->options.record_bytes_max;
    job->validator = esk_schema_validator_acquire(shard, produce->topic, &topic->config);
    job->checks_payloads = esk_schema_validator_needs_helper(job->validator);
    job->cursor = topic->cursor;
    esk_topic_cursor_retain(job->cursor);
    job->guess_bytes = first_bytes;
    job->other_bytes = other_bytes;
    job->parts = &job->first;
    job->part_capacity = 1;
    job->former.found = former_partitions;
    eski_former_init(job, topic);
    produce->job = job;
    return ESK_OK;
}

void esk_produce_end(struct esk_produce *produce) {
    struct eski_produce_job *job = produce->job;
    if (job == nullptr) {
        return;
    }
    produce->job = nullptr;
    /* Undo the round-robin steps of an unsent produce. */
    if (!job->is_sent && job->routed_count > 0) {
        atomic_fetch_sub_explicit(&job->cursor->next, job->routed_count, memory_order_relaxed);
    }
    for (uint32_t i = 0; i < job->part_count; i++) {
        esk_batch_builder_abandon(&job->parts[i].builder);
        esk_block_release(job->parts[i].submit.block);
    }
    if (job->parts != &job->first) {
        free(job->parts);
    }
    esk_topic_cursor_release(job->cursor);
    esk_schema_validator_release(job->validator);
    eski_former_fini(&job->former);
    free(job->slots);
    free(job->part_indexes);
    free(job->sequences);
    free(job->sequenced);
    free(job->keyed_items);
    free(job);
}

/* --- Validating a record and choosing its partition --- */

static uint64_t record_bytes(const struct esk_produce_record *record) {
    uint64_t bytes = record->key.size + record->value.size;
    for (uint32_t i = 0; i < record->header_count; i++) {
        bytes += record->headers[i].name.size + record->headers[i].value.size;
    }
    return bytes;
}

/* Checks that a record has a sequence exactly if the request has a producer_id, and that a record
 * with a sequence has a key or a partition. */
static enum esk_err check_sequence(struct esk_produce *produce, uint32_t number,
                                   const struct esk_produce_record *record) {
    if (produce->producer_id.data == nullptr) {
        return record->sequence < 0 ? ESK_OK
                                    : esk_fail(&produce->error, ESK_ERR_INVALID,
                                               "records[%u].sequence needs a producer_id", number);
    }
    if (record->sequence < 0) {
        return esk_fail(&produce->error, ESK_ERR_INVALID,
                        "records[%u].sequence is required with a producer_id", number);
    }
    return record->key.data != nullptr || record->partition != ESK_PARTITION_ANY ||
                   produce->condition.is_set
               ? ESK_OK
               : esk_fail(&produce->error, ESK_ERR_INVALID,
                          "records[%u] needs a partition or a key, as it has a sequence", number);
}

static enum esk_err route_conditional(struct eski_produce_job *job,
                                      const struct esk_produce_record *record,
                                      uint32_t *partition) {
    struct esk_produce *produce = job->produce;
    *partition = produce->condition.partition;
    if (record->partition != ESK_PARTITION_ANY && (uint32_t)record->partition != *partition) {
        return esk_fail(&produce->error, ESK_ERR_INVALID,
                        "records[%u].partition is %d, but the append is for partition %u",
                        job->record_count, record->partition, *partition);
    }
    return *partition < job->partition_count
               ? ESK_OK
               : eski_unknown_partition(produce->topic, *partition, &produce->error);
}

static enum esk_err route(struct eski_produce_job *job, const struct esk_produce_record *record,
                          uint32_t *partition) {
    struct esk_produce *produce = job->produce;
    if (produce->condition.is_set) {
        return route_conditional(job, record, partition);
    }
    if (record->partition == ESK_PARTITION_ANY) {
        if (record->key.data != nullptr || record->idempotency != nullptr) {
            job->has_hashed_keys |= record->key.data != nullptr;
            *partition = eski_hashed_partition(job, record, job->partition_count);
            return job->former.growths != nullptr || job->former.found != nullptr
                       ? eski_former_route(job, record, partition)
                       : ESK_OK;
        }
        job->routed_count++;
        *partition = atomic_fetch_add_explicit(&job->cursor->next, 1, memory_order_relaxed) %
                     job->partition_count;
        return ESK_OK;
    }
    if (record->partition < 0) {
        return esk_fail(&produce->error, ESK_ERR_INVALID, "records[%u].partition must be 0 or more",
                        job->record_count);
    }
    if ((uint32_t)record->partition >= job->partition_count) {
        return eski_unknown_partition(produce->topic, (uint64_t)record->partition, &produce->error);
    }
    *partition = (uint32_t)record->partition;
    return ESK_OK;
}

/* --- Adding a record to its partition's batch (a part of the produce) --- */

/* Returns the part for a partition other than the previous record's, creating the part if
 * needed. */
static struct eski_produce_part *part_of(struct eski_produce_job *job, uint32_t partition) {
    if (job->part_count == 0) {
        return part_add(job, partition);
    }
    if (job->slots == nullptr) {
        job->slots = esk_alloc_zeroed(job->partition_count, sizeof(*job->slots));
        job->slots[job->parts[0].partition] = 1;
        job->part_index_capacity = PART_INDEXES_FIRST + job->record_count * 2;
        job->part_indexes = esk_alloc_zeroed(job->part_index_capacity, sizeof(*job->part_indexes));
    }
    uint32_t *slot = &job->slots[partition];
    if (*slot == 0) {
        struct eski_produce_part *part = part_add(job, partition);
        *slot = job->part_count;
        return part;
    }
    job->last = *slot - 1;
    return &job->parts[job->last];
}

static void keep_part_index(struct eski_produce_job *job) {
    if (job->record_count == job->part_index_capacity) {
        job->part_index_capacity *= 2;
        job->part_indexes =
            esk_realloc(job->part_indexes, job->part_index_capacity * sizeof(*job->part_indexes));
    }
    job->part_indexes[job->record_count] = job->last;
}

static void keep_sequence(struct eski_produce_job *job, int64_t sequence) {
    if (job->record_count == job->sequence_capacity) {
        job->sequence_capacity = job->sequence_capacity * 2 + SEQUENCES_FIRST;
        job->sequences =
            esk_realloc(job->sequences, job->sequence_capacity * sizeof(*job->sequences));
    }
    job->sequences[job->record_count] = sequence;
}

static enum esk_err add_with_headers(struct esk_batch_builder *builder,
                                     const struct esk_produce_record *record) {
    struct esk_record_header few[8] = {0};
    struct esk_record_header *headers = few;
    if (record->header_count > 8) {
        headers = esk_alloc(record->header_count * sizeof(*headers));
    }
    for (uint32_t i = 0; i < record->header_count; i++) {
        headers[i] = (struct esk_record_header){record->headers[i].name, record->headers[i].value};
    }
    enum esk_err err = esk_batch_builder_add(builder, record->key, record->value, headers,
                                             (int32_t)record->header_count);
    if (headers != few) {
        free(headers);
    }
    return err;
}

/* Sets the next record's timestamp, as a delta from the batch's first timestamp. */
static void set_time(const struct eski_produce_job *job, struct eski_produce_part *part,
                     const struct esk_produce_record *record) {
    struct esk_batch_builder *builder = &part->builder;
    struct esk_platform *platform = job->home->broker->options.platform;
    int64_t time_ms = record->has_timestamp ? record->timestamp_ms : esk_wall_ms(platform);
    if (!part->has_own_times) {
        part->has_own_times = true;
        builder->timestamp_ms = builder->record_count ? esk_wall_ms(platform) : time_ms;
    }
    builder->delta_ms = time_ms - builder->timestamp_ms;
}

/* Adds a record with its empty value stored as null. HTTP and ES01 treat an empty value as a
 * tombstone, but Kafka clients recognize only null. */
static enum esk_err add_empty_as_null(struct esk_batch_builder *builder,
                                      const struct esk_produce_record *record) {
    struct esk_produce_record tombstone = *record;
    uint32_t position = builder->block->size;
    tombstone.value.data = nullptr;
    enum esk_err err = add_with_headers(builder, &tombstone);
    if (err == ESK_OK) {
        esk_batch_builder_mark(builder, position, ESK_RECORD_CAME_EMPTY);
    }
    return err;
}

/* --- The calls with which protocol servers add records and seal a produce --- */

static bool stores_empty_as_null(const struct eski_produce_job *job,
                                 const struct esk_produce_record *record) {
    if (record->empty_value == ESK_EMPTY_BY_POLICY) {
        return job->is_compacted && record->key.data != nullptr;
    }
    return record->empty_value == ESK_EMPTY_AS_NULL;
}

static void note_delay(struct eski_produce_job *job, const struct esk_produce_record *record) {
    const int64_t before_ms = job->latest_due_ms;
    for (uint32_t i = 0; i < record->header_count; i++) {
        esk_deliver_at_keep_latest(record->headers[i].name, record->headers[i].value,
                                   &job->latest_due_ms);
    }
    job->latest_due_record =
        job->latest_due_ms > before_ms ? job->record_count : job->latest_due_record;
}

static enum esk_err check_batch_size(const struct eski_produce_job *job, uint64_t bytes) {
    return job->produce->has_no_size_limit &&
                   bytes <= ESK_BATCH_ENTRY_BYTES_MAX - ESK_SEQUENCE_TRAILER_BYTES
               ? ESK_OK
               : esk_batch_size_check(job->home, bytes, &job->produce->error);
}

enum esk_err esk_produce_put(struct esk_produce *produce, const struct esk_produce_record *record) {
    struct eski_produce_job *job = produce->job;
    uint64_t limit = job->record_bytes_max;
    uint64_t bytes = record_bytes(record);
    if (bytes > limit && !produce->has_no_size_limit) {
        return esk_fail(
            &produce->error, ESK_ERR_TOO_LARGE,
            "records[%u] has %llu bytes, but the limit for a record is %llu (--max-record-bytes)",
            job->record_count, (unsigned long long)bytes, (unsigned long long)limit);
    }
    uint32_t partition = 0;
    enum esk_err err = check_sequence(produce, job->record_count, record);
    if (err == ESK_OK && job->validator != nullptr) {
        err = eski_produce_check_id(job, record, &produce->error);
    }
    if (err == ESK_OK) {
        err = route(job, record, &partition);
    }
    if (err != ESK_OK) {
        return err;
    }
    struct eski_produce_part *part = &job->parts[job->last];
    if (partition != part->partition || job->part_count == 0) {
        part = part_of(job, partition);
    }
    part->submit.keeps_empty_values |= record->empty_value == ESK_EMPTY_AS_VALUE;
    if (job->part_indexes != nullptr) {
        keep_part_index(job);
    }
    if (produce->producer_id.data != nullptr) {
        keep_sequence(job, record->sequence);
    }
    if (record->has_timestamp || part->has_own_times) {
        set_time(job, part, record);
    }
    if (record->header_count > 0) {
        note_delay(job, record);
    }
    job->record_count++;
    job->has_keys |= record->key.data != nullptr;
    job->has_idempotency_keys |= record->idempotency != nullptr;
    job->bytes += bytes;
    part->bytes += bytes;
    if (record->value.size == 0 && record->value.data != nullptr &&
        stores_empty_as_null(job, record)) {
        err = add_empty_as_null(&part->builder, record);
    } else if (record->header_count == 0) {
        err = esk_batch_builder_add(&part->builder, record->key, record->value, nullptr, 0);
    } else {
        err = add_with_headers(&part->builder, record);
    }
    return check_batch_size(job, err == ESK_OK ? part->builder.block->size : ESK_BATCH_BYTES_MAX);
}

/* Finishes a batch. The returned block has room for `trailer` more bytes and little other spare
 * capacity. */
static struct esk_block *finish_batch(struct esk_batch_builder *builder, uint32_t trailer) {
    struct esk_block *block = esk_batch_builder_finish(builder);
    uint32_t needed = block->size + trailer;
    bool fits = block->capacity >= needed && block->capacity <= needed + needed / 4 + SLACK_BYTES;
    return fits ? block : esk_block_grow(block, needed);
}

enum esk_err esk_produce_seal(struct esk_produce *produce) {
    struct eski_produce_job *job = produce->job;
    int64_t now_ms = esk_wall_ms(job->home->broker->options.platform);
    uint32_t trailer = produce->producer_id.data == nullptr ? 0 : ESK_SEQUENCE_TRAILER_BYTES;
    produce->record_count = job->record_count;
    enum esk_err err = job->has_idempotency_keys ? eski_keyed_init(job) : ESK_OK;
    if (err == ESK_OK && produce->producer_id.data != nullptr) {
        err = esk_id_check(produce->producer_id, "producer_id", &produce->error);
    }
    if (err != ESK_OK) {
        return err;
    }
    for (uint32_t i = 0; i < job->part_count; i++) {
        struct eski_produce_part *part = &job->parts[i];
        part->job = job;
        part->owner =
            eski_owner(job->home->broker, esk_partition_group(&job->groups, part->partition));
        part->record_count = (uint32_t)part->builder.record_count;
        part->timestamp_ms = now_ms;
        if (!part->has_own_times) {
            part->builder.timestamp_ms = now_ms;
        }
        trailer =
            job->has_idempotency_keys ? esk_key_trailer_bytes(part->keyed.new_count) : trailer;
        part->submit.block = finish_batch(&part->builder, trailer);
        if (produce->queue.size > 0) {
            esk_batch_address(part->submit.block->data, part->submit.block->size, produce->queue);
        }
        part->submit.record_count = part->record_count;
        part->submit.kind = ESK_ENTRY_BATCH;
        part->submit.lacks_delays = job->latest_due_ms == 0;
        part->submit.is_conditional = produce->condition.is_set;
        part->submit.expected_offset = produce->condition.expected_offset;
    }
    eski_former_seal(&job->former);
    if (!job->checks_payloads) {
        eski_produce_compress(job);
    }
    if (produce->producer_id.data != nullptr && job->part_count > 0) {
        eski_sequenced_init(job);
    }
    return ESK_OK;
}

enum esk_err eski_produce_put_array(struct esk_produce *produce) {
    /* Copied because esk_produce_seal overwrites the field. */
    uint32_t count = produce->record_count;
    for (uint32_t i = 0; i < count; i++) {
        enum esk_err err = esk_produce_put(produce, &produce->records[i]);
        if (err != ESK_OK) {
            return err;
        }
    }
    return esk_produce_seal(produce);
}
