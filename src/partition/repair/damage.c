/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps the list of suspect and damaged files, and schedules the attempts to repair them. The terms
 * are defined in repair_private.h.
 *
 * A report is only a suspicion, because a reader or the scrubber may have raced with retention or
 * compaction. An attempt excludes both from the partition's files, so its finding is reliable. The
 * list is not persisted; after a restart the scrubber finds the damage again. */
#include "partition/repair/repair_private.h"

#include "base/min_max.h"
#include "base/time_units.h"
#include "partition/log/name.h"

#include <stdcountof.h>
#include <stdlib.h>

/* The delay before a failed repair attempt is retried; doubles with each failure. */
#define RETRY_NS (500 * ESK_NS_PER_MS)
#define RETRY_DOUBLINGS 6 /* Caps the delay between failed repair attempts at 32 s. */

static struct eski_damage *damage_at(struct esk_link *link) {
    return ESK_CONTAINER(link, struct eski_damage, link);
}

static void schedule(struct esk_log_shard *shard) {
    struct eski_repairs *repairs = shard->repairs;
    if (repairs->attempt == nullptr && !eski_cleaning_is_stopping(shard)) {
        esk_timer_start(shard->loop, &repairs->timer, esk_loop_now_ns(shard->loop));
    }
}

bool eski_file_has_retained_records(const struct esk_partition *partition,
                                    const struct eski_segment *segment) {
    return segment->end_offset > partition->log_start &&
           partition->flush.offset > partition->log_start;
}

struct eski_segment *eski_segment_named(const struct esk_partition *partition,
                                        struct eski_file_name file) {
    struct eski_segment *segment = eski_segment_at(partition, file.number);
    return segment->base_offset == file.number && segment->revision == file.revision &&
                   segment->on_disk && (segment->written > 0 || segment->revision > 0) &&
                   eski_file_has_retained_records(partition, segment)
               ? segment
               : nullptr;
}

struct eski_damage *eski_damage_find(const struct esk_log_shard *shard,
                                     struct eski_file_name file) {
    const struct esk_link *damages = &shard->repairs->damages;
    for (struct esk_link *link = damages->next; link != damages; link = link->next) {
        const struct eski_file_name *known = &damage_at(link)->file;
        if (known->group_id == file.group_id && known->number == file.number &&
            known->revision == file.revision && known->is_snapshot == file.is_snapshot) {
            return damage_at(link);
        }
    }
    return nullptr;
}

struct eski_damage *eski_damage_report(struct esk_log_shard *shard, struct eski_file_name file) {
    if (eski_cleaning_is_stopping(shard)) {
        return nullptr;
    }
    struct eski_damage *damage = eski_damage_find(shard, file);
    if (damage == nullptr) {
        damage = esk_alloc_zeroed(1, sizeof(*damage));
        damage->file = file;
        esk_list_append(&shard->repairs->damages, &damage->link);
        schedule(shard);
    }
    return damage;
}

void eski_damage_await(struct esk_log_shard *shard, struct eski_damage *damage) {
    damage->is_awaited = true;
    damage->due_ns = 0;
    schedule(shard);
}

void eski_damage_fill(struct esk_log_shard *shard, struct eski_damage *damage) {
    damage->may_fill = true;
    damage->due_ns = 0;
    schedule(shard);
}

static void log_file(const struct esk_log_shard *shard, enum esk_log_level level, const char *event,
                     const char *text, const struct eski_damage *damage, const char *detail) {
    const struct eski_file_name *file = &damage->file;
    const struct eski_partition_name name = eski_partition_name(shard, file->group_id);
    const struct esk_field fields[] = {
        esk_field_text("topic", name.topic),
        esk_field_u64("partition", name.partition),
        esk_field_u64("group", file->group_id),
        esk_field_u64(file->is_snapshot ? "snapshot" : "segment", file->number),
        esk_field_text("detail", detail),
        /* The last two fields are left out for a snapshot. */
        esk_field_u64("offset", damage->offset),
        esk_field_u64("segment_end", damage->end_offset),
    };
    size_t count = countof(fields);
    esk_log_line(shard->options.log, level, event, text, fields,
                 file->is_snapshot ? count - 2 : count);
}

void eski_damage_confirm(struct esk_log_shard *shard, struct eski_damage *damage,
                         const char *detail) {
    if (!damage->is_confirmed) {
        damage->is_confirmed = true;
        esk_counter_add(&shard->metrics.damaged_files, 1);
        log_file(shard, ESK_LOG_ERROR, "damage-found", "a file of this replica is damaged", damage,
                 detail);
    }
}

void eski_damage_complete(struct esk_log_shard *shard, struct eski_damage *damage,
                          enum eski_repair_outcome outcome, const char *detail) {
    struct esk_counter *damaged_files = &shard->metrics.damaged_files;
    if (damage->is_awaited) {
        damage->is_awaited = false;
        eski_scrub_record_outcome(shard, damage, outcome);
    }
    esk_list_remove(&damage->link);
    if (outcome == ESKI_REPAIR_FAILED) {
        if (damage->is_confirmed && damage->failures == 0 && !eski_cleaning_is_stopping(shard)) {
            log_file(
                shard, ESK_LOG_ERROR, "damage-not-repaired",
                "a damaged file could not be repaired yet and is kept; see docs/guides/recovery.md",
                damage, detail);
        }
        damage->due_ns = esk_loop_now_ns(shard->loop) + (RETRY_NS << damage->failures);
        damage->failures += damage->is_confirmed && damage->failures < RETRY_DOUBLINGS;
        esk_list_append(&shard->repairs->damages, &damage->link);
        struct esk_partition *partition = esk_log_shard_find(shard, damage->file.group_id);
        if (partition != nullptr) {
            eski_holes_check(partition); /* A plan may have given the records up. */
        }
    } else {
        esk_counter_set(damaged_files, esk_counter_get(damaged_files) - damage->is_confirmed);
        if (outcome == ESKI_REPAIR_DONE) {
            esk_counter_add(&shard->metrics.repaired_files, 1);
            log_file(shard, ESK_LOG_WARN, "damage-repaired", "a damaged file was repaired", damage,
                     "check the disk");
        }
        free(damage);
    }
    schedule(shard);
}

static bool is_gone(const struct esk_partition *partition, struct eski_file_name file) {
    return partition == nullptr ||
           (file.is_snapshot ? partition->checkpoint.snapshot_index != file.number
                             : eski_segment_named(partition, file) == nullptr);
}

/* Returns true if an attempt is pointless: the damage is confirmed and no other copy is
 * available. */
static bool is_hopeless(const struct esk_partition *partition, const struct eski_damage *damage) {
    return damage->is_confirmed && !damage->is_awaited && !damage->may_fill &&
           !damage->file.is_snapshot && !eski_has_other_copy(partition, damage->file.number);
}

static void begin_due(struct esk_timer *timer) {
    struct eski_repairs *repairs = ESK_CONTAINER(timer, struct eski_repairs, timer);
    struct esk_log_shard *shard = repairs->shard;
    uint64_t now_ns = esk_loop_now_ns(shard->loop);
    uint64_t next_ns = UINT64_MAX;
    for (struct esk_link *link = repairs->damages.next; link != &repairs->damages;
         link = link->next) {
        struct eski_damage *damage = damage_at(link);
        struct esk_partition *partition = esk_log_shard_find(shard, damage->file.group_id);
        if (is_gone(partition, damage->file)) {
            eski_damage_complete(shard, damage, ESKI_REPAIR_NOT_NEEDED, nullptr);
            return;
        }
        /* An attempt that waited for a compaction would hold up those of other partitions. So the
         * file is skipped until compaction_ended() is called. */
        if (eski_file_lock_has(partition, ESKI_USE_COMPACTION)) {
            continue;
        }
        if (damage->due_ns <= now_ns && is_hopeless(partition, damage)) {
            damage->due_ns = now_ns + 2 * RETRY_NS;
        } else if (damage->due_ns <= now_ns) {
            eski_attempt_begin(partition, damage);
            return;
        }
        next_ns = ESK_MIN(damage->due_ns, next_ns);
    }
    if (next_ns != UINT64_MAX) {
        esk_timer_start(shard->loop, timer, next_ns);
    }
}

/* --- The functions through which the shard and its log call repair --- */

static void suspect_segment(struct esk_partition *partition, uint64_t offset) {
    const struct eski_segment *segment = eski_segment_at(partition, offset);
    (void)eski_damage_report(partition->shard,
                             (struct eski_file_name){.group_id = partition->group_id,
                                                     .number = segment->base_offset,
                                                     .revision = segment->revision});
}

static bool is_damaged(const struct esk_partition *partition, const struct eski_segment *segment) {
    const struct eski_damage *damage = eski_damage_find(
        partition->shard, (struct eski_file_name){partition->group_id, segment->base_offset,
                                                  .revision = segment->revision});
    return damage != nullptr && damage->is_confirmed;
}

static void compaction_ended(struct esk_log_shard *shard) {
    if (!esk_list_empty(&shard->repairs->damages)) {
        schedule(shard);
    }
}

static void receive(struct esk_partition *partition, const struct eski_replica_message *message) {
    if (message->kind == ESKI_REPLICA_READ_REQUEST) {
        eski_serve_read(partition, message);
    } else {
        eski_repair_read_receive(partition, message);
    }
}

static const struct eski_repairer repairer = {
    .suspect = suspect_segment,
    .is_damaged = is_damaged,
    .read_other_copy = eski_read_other_copy,
    .compaction_ended = compaction_ended,
    .receive = receive,
};

void eski_repairs_init(struct esk_log_shard *shard) {
    struct eski_repairs *repairs = esk_alloc_zeroed(1, sizeof(*repairs));
    shard->repairer = &repairer;
    shard->repairs = repairs;
    repairs->shard = shard;
    repairs->timer.run = begin_due;
    esk_list_init(&repairs->damages);
    esk_list_init(&repairs->remote_reads);
    eski_scrub_init(shard);
    eski_file_checks_init(shard);
}

void eski_repairs_fini(struct esk_log_shard *shard) {
    struct esk_link *link;
    while ((link = esk_list_first(&shard->repairs->damages)) != nullptr) {
        esk_list_remove(link);
        free(damage_at(link));
    }
    free(shard->repairs);
}

void eski_repairs_start(struct esk_log_shard *shard) {
    /* Seeds the ids so that a response to an earlier process cannot match a new request. */
    shard->repairs->last_request_id = esk_loop_now_ns(shard->loop);
    eski_scrub_start(shard);
}

void eski_repairs_stop(struct esk_log_shard *shard) {
    esk_timer_stop(shard->loop, &shard->repairs->timer);
    eski_repair_reads_stop(shard);
    eski_scrub_stop(shard);
}
