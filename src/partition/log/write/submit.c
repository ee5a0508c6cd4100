/* SPDX-License-Identifier: Apache-2.0 */
/* Turns an admitted submit into a log entry on the leader.
 *
 * A partition's entries get their indexes and offsets in submit order. A submit succeeds only after
 * its entry is persisted (as the flush policy defines), committed and applied (advance.c), unless
 * write caching acknowledges it earlier (early_responses.c). */
#include "partition/log/raft/raft.h"

#include "base/assert.h"
#include "base/min_max.h"
#include "base/mutation.h"
#include "model/record_batch.h"
#include "partition/mirrored.h"
#include "partition/producers/key_window.h"

static void notify_submitter(struct esk_mail *mail) {
    struct esk_submit *submit = ESK_CONTAINER(mail, struct esk_submit, mail);
    submit->done(submit, submit->err);
}

void eski_submit_end(struct esk_submit *submit, enum esk_err err) {
    submit->err = err;
    submit->mail.run = notify_submitter;
    esk_post(&submit->partition->shard->loop->executor, &submit->mail);
}

void eski_submit_fail(struct esk_submit *submit, enum esk_err err) {
    if (submit->sequences != nullptr) {
        esk_sequences_unlock(submit->sequences);
    }
    esk_block_release(submit->block);
    submit->block = nullptr;
    eski_submit_end(submit, err);
}

void eski_append_pending(struct eski_pending_entry *pending, size_t trailer) {
    struct esk_partition *partition = pending->partition;
    struct esk_entry *entry = &pending->entry.entry;
    entry->index = esk_raft_group_submit(partition->group);
    entry->term = esk_raft_group_term(partition->group);
    if (pending->entry.block != nullptr) {
        entry->payload =
            esk_slice(pending->entry.block->data, pending->entry.block->size + trailer);
    }
    eski_pending_store(pending);
}

void eski_append_internal(struct esk_partition *partition, enum esk_entry_kind kind,
                          struct esk_block *block, struct esk_submit *submit) {
    struct eski_pending_entry *pending = eski_pending_create(partition, kind, block);
    pending->append.strict = kind != ESK_ENTRY_SEGMENT_ROLL;
    pending->submit = submit;
    eski_append_pending(pending, 0);
}

void eski_submit_internal(struct esk_partition *partition, enum esk_entry_kind kind,
                          struct esk_block *block, struct esk_submit *submit) {
    if (submit != nullptr) {
        submit->partition = partition;
    }
    if (!eski_partition_takes_entries(partition)) {
        esk_block_release(block);
        if (submit != nullptr) {
            eski_submit_end(submit, eski_leadership_refusal(partition));
        }
        return;
    }
    eski_append_internal(partition, kind, block, submit);
}

struct esk_block *eski_offset_payload(uint64_t offset) {
    struct esk_block *block = esk_block_create(8);
    esk_store_u64(block->data, offset);
    block->size = 8;
    return block;
}

void eski_submit_roll(struct esk_partition *partition, struct esk_submit *submit) {
    eski_submit_internal(partition, ESK_ENTRY_SEGMENT_ROLL,
                         eski_offset_payload(partition->submit.offset), submit);
    if (!eski_partition_takes_entries(partition)) {
        return;
    }
    partition->submit.segment_offset = partition->submit.offset;
    partition->submit.segment_bytes = 0;
    partition->submit.segment_limit = partition->settings.segment_bytes;
}

/* Rolls the segment if a batch of `size` bytes would exceed the active segment's limit. */
static void roll_if_full(struct esk_partition *partition, uint32_t size) {
    if (partition->submit.segment_bytes > 0 &&
        partition->submit.segment_bytes + size > partition->submit.segment_limit) {
        eski_submit_roll(partition, nullptr);
    }
}

/* Rolls the segment before a copied batch that would give it more than 2^31 offsets, because an
 * index holds 32-bit deltas. The fillers of a wider gap share a segment, which marks it as a gap.
 */
static void roll_if_wide(struct esk_partition *partition, const struct esk_submit *submit) {
    const struct eski_submit_state *log = &partition->submit;
    uint64_t base = eski_active_segment(partition)->base_offset;
    uint64_t span = log->offset - ESK_MAX(log->segment_offset, base);
    bool continues_gap =
        submit->block->size == ESK_BATCH_HEADER_BYTES &&
        log->segment_bytes == span / ESK_BATCH_OFFSETS_MAX * ESK_BATCH_HEADER_BYTES;
    if (span + submit->record_count > ESK_BATCH_OFFSETS_MAX && !continues_gap) {
        eski_submit_roll(partition, nullptr);
    }
}

/* Validates the batch if it has a Kafka producer id. Returns false if the batch must not be
 * written, and then arranges the submit's completion. Otherwise appends a trailer of *trailer_bytes
 * to a producer's batch. */
static bool admit_idempotent(struct esk_submit *submit, size_t *trailer_bytes) {
    struct esk_partition *partition = submit->partition;
    struct esk_block *block = submit->block;
    struct esk_batch_header header;
    ESK_ASSERT(submit->kind == ESK_ENTRY_BATCH);
    ESK_ASSERT(esk_batch_parse(esk_slice(block->data, block->size), &header, nullptr) == ESK_OK);
    if (header.producer_id < 0) {
        return true;
    }
    submit->base_offset = partition->submit.offset;
    enum eski_batch_verdict verdict =
        eski_producer_state_admit(&partition->producers, &header, submit, &submit->base_offset);
    if (verdict == ESKI_BATCH_CONTINUES || verdict == ESKI_BATCH_BEGINS_ANEW) {
        const struct eski_producer_state_trailer trailer = {
            .begins_anew = verdict == ESKI_BATCH_BEGINS_ANEW,
            .used_ms = esk_partition_time_ms(partition),
            .owner = submit->owner,
            .serial = submit->verification_guard.serial,
            .commits = (header.attributes & ESK_BATCH_CONTROL) &&
                       esk_marker_batch_commits(esk_slice(block->data, block->size)),
        };
        *trailer_bytes = eski_producer_state_trailer_write(block, &trailer);
        return true;
    }
    eski_tail_bytes_release(partition->shard, block->size);
    if (verdict == ESKI_BATCH_NO_MEMORY) {
        esk_limit_refuse(ESK_LIMIT_KAFKA_PRODUCER_MEMORY);
    }
    if (verdict == ESKI_BATCH_DUPLICATE) {
        esk_block_release(block);
        submit->block = nullptr;
        eski_await_original(submit);
    } else {
        esk_partition_refuse(partition, submit, eski_batch_verdict_err(verdict));
    }
    return false;
}

/* Records the offset from which empty values are not tombstones. This happens once for a
 * partition. */
static void submit_keep_empty_values(struct esk_partition *partition) {
    if (partition->producers.empty_stays_from == UINT64_MAX &&
        !partition->submit.keeps_empty_values) {
        partition->submit.keeps_empty_values = true;
        eski_submit_internal(partition, ESK_ENTRY_KEEP_EMPTY_VALUES,
                             eski_offset_payload(partition->submit.offset), nullptr);
    }
}

/* Returns whether flush_ms or flush_messages call for a flush after the next `count` records. */
static bool topic_wants_flush(const struct esk_partition *partition, uint64_t count) {
    const struct esk_topic_config *settings = &partition->settings;
    if ((settings->given & ESK_SETTING_BIT(ESK_SETTING_FLUSH_MS)) &&
        settings->flush_ms < partition->shard->options.journal.flush_interval_ms) {
        return true;
    }
    uint64_t every = (uint64_t)settings->flush_messages;
    return (settings->given & ESK_SETTING_BIT(ESK_SETTING_FLUSH_MESSAGES)) &&
           partition->submit.offset % every + count >= every;
}

/* Returns whether write caching may acknowledge the submit before its commit. A Kafka producer's
 * sequence does not prevent that, because the default client sends one with every batch. */
static bool may_be_early(const struct esk_submit *submit) {
    const struct esk_topic_config *settings = &submit->partition->settings;
    if (!settings->write_caching || !esk_entry_has_batch(submit->kind)) {
        return false;
    }
    const uint16_t attributes = esk_load_u16(submit->block->data + ESK_BATCH_AT_ATTRIBUTES);
    const bool needs_flush = settings->flush_ms < ESKI_EARLY_AGE_MS_MAX ||
                             topic_wants_flush(submit->partition, submit->record_count);
    const bool must_be_durable = !submit->may_be_early || submit->kind != ESK_ENTRY_BATCH ||
                                 submit->strict || submit->is_conditional ||
                                 (attributes & ESK_BATCH_TRANSACTIONAL) != 0;
    return (!must_be_durable || ESK_MUTATED(EARLY_FOR_DURABLE_KINDS)) &&
           (!needs_flush || ESK_MUTATED(EARLY_DESPITE_TOPIC_FLUSH));
}

void eski_submit_now(struct esk_submit *submit) {
    struct esk_partition *partition = submit->partition;
    bool batch = esk_entry_has_batch(submit->kind);
    size_t trailer_bytes = 0;
    if (submit->is_conditional && submit->expected_offset != partition->submit.offset) {
        eski_condition_refuse(submit);
        return;
    }
    if (submit->is_idempotent && !admit_idempotent(submit, &trailer_bytes)) {
        return;
    }
    if (submit->keeps_empty_values) {
        submit_keep_empty_values(partition);
    }
    enum esk_entry_kind kind = trailer_bytes > 0 ? ESK_ENTRY_IDEMPOTENT_BATCH : submit->kind;
    if (kind == ESK_ENTRY_MIRRORED_BATCH) {
        trailer_bytes = ESK_MIRRORED_TRAILER_BYTES;
        roll_if_wide(partition, submit);
    }
    if (kind == ESK_ENTRY_KEYED_BATCH) {
        trailer_bytes = eski_keys_submit(&partition->producers, submit, partition->submit.offset,
                                         esk_partition_time_ms(partition));
    }
    if (batch) {
        roll_if_full(partition, submit->block->size);
    }
    struct eski_pending_entry *pending = eski_pending_create(partition, kind, submit->block);
    pending->append.strict = submit->strict || submit->is_conditional || trailer_bytes > 0 ||
                             (batch && topic_wants_flush(partition, submit->record_count));
    pending->may_be_early = may_be_early(submit);
    submit->block = nullptr;
    pending->submit = submit;
    pending->entry.timestamp_ms = esk_partition_time_ms(partition);
    pending->entry.record_count = submit->record_count;
    pending->entry.base_offset = partition->submit.offset;
    if (batch) {
        esk_batch_patch(pending->entry.block->data, (int64_t)partition->submit.offset,
                        (int32_t)esk_raft_group_term(partition->group));
        partition->submit.offset += submit->record_count;
        pending->batch_bytes = pending->entry.block->size;
        partition->submit.segment_bytes += pending->batch_bytes;
        if (!submit->lacks_delays && esk_batch_may_have_delays(esk_slice(
                                         pending->entry.block->data, pending->entry.block->size))) {
            partition->submit.undelayed_offset = partition->submit.offset;
        }
    }
    if (submit->sequences != nullptr) {
        const struct esk_sequences *sequences = submit->sequences;
        const struct eski_sequence_trailer trailer = {sequences->producer_id, sequences->first,
                                                      sequences->low};
        size_t bytes =
            eski_sequence_trailer_write(pending->entry.block, &trailer, submit->record_count);
        pending->append.strict = true;
        pending->entry.producer = sequences->producer;
        eski_append_pending(pending, bytes);
        eski_sequences_submitted(submit->sequences, pending->entry.base_offset);
        return;
    }
    eski_append_pending(pending, trailer_bytes);
    if (pending->may_be_early && partition->replica == nullptr) {
        eski_early_responses_send(partition);
    }
}

uint64_t esk_partition_undelayed_offset(const struct esk_partition *partition) {
    return eski_is_leading(partition) ? partition->submit.undelayed_offset : UINT64_MAX;
}

/* After the promotion, the client retries until the leader has ended the copy. */
enum esk_err eski_mirrored_refusal(const struct esk_partition *partition) {
    if (partition->settings.mirror_phase == ESK_MIRROR_FOLLOWING) {
        return ESK_ERR_POLICY;
    }
    return eski_leadership_refusal(partition);
}
