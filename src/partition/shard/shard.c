/* SPDX-License-Identifier: Apache-2.0 */
/* Creates a shard from its journal, opens it, starts it in its event loop, and destroys it. The
 * terms are defined in log/state.h. */
#include "partition/cleaning/cleaning.h"
#include "partition/recovery/recovery.h"
#include "partition/repair/repair.h"
#include "partition/replication/replication.h"
#include "partition/shard/supervisor_private.h"

#include "base/assert.h"
#include "model/idempotency.h"
#include "model/option_defaults.h"

#include <stdlib.h>

static void room(void *context) {
    eski_admission_serve(context);
}

static void journal_failed(void *context, const struct esk_error *error) {
    eski_shard_fail(context, error);
}

static int64_t producers_time_ms(const struct eski_producers *producers) {
    return esk_partition_time_ms(ESK_CONTAINER(producers, struct esk_partition, producers));
}

static struct esk_log_shard *create(const struct esk_log_shard_options *options) {
    struct esk_log_shard *made = esk_alloc_zeroed(1, sizeof(*made));
    made->options = *options;
    made->loop = options->loop;
    made->platform = options->platform;
    made->supervisor = &eski_supervisor;
    made->cleaner = &eski_cleaner;
    made->cleaning = eski_cleaning_create();
    eski_repairs_init(made);
    made->options.journal.platform = options->platform;
    made->options.journal.scheduler = options->storage->scheduler;
    made->options.journal.loop = options->loop;
    made->options.journal.metrics = &made->metrics.journal;
    made->options.journal.failed = journal_failed;
    made->options.journal.room = made->options.journal.no_room = room;
    made->options.journal.context = made;
    made->admission.stall_timer.run = eski_stall_check;
    esk_u64_map_init(&made->partitions);
    if (options->producer_expiry_ms == 0) {
        made->options.producer_expiry_ms = (int64_t)ESK_DEFAULT_PRODUCER_ID_EXPIRY;
    }
    eski_producer_index_init(&made->producers, options->producer_bytes_max,
                             &made->metrics.producer_bytes);
    made->producers.time_ms = producers_time_ms;
    made->producers.key_counter = &made->metrics.idempotency_key_bytes;
    made->producers.key_salt = esk_idempotency_salt(esk_monotonic_ns(options->platform));
    esk_read_queue_init(&made->reads.queue, options->loop);
    eski_batch_cache_init(&made->batch_cache);
    /* A burst of 128 KiB, with the usual frames, does not make a producer or a topic wait. */
    uint64_t allowance_bytes = options->journal.frame_bytes_max / 8;
    eski_direct_writer_init(&made->direct_writer, allowance_bytes);
    eski_admission_init(made, allowance_bytes);
    esk_list_init(&made->early.batches);
    esk_list_init(&made->files.recent);
    esk_list_init(&made->last_record_searches);
    esk_list_init(&made->indexes.loaded);
    esk_list_init(&made->indexes.excerpts);
    eski_segment_writer_init(made);
    eski_replication_init(made);
    return made;
}

enum esk_err esk_log_shard_recover(const struct esk_log_shard_options *options,
                                   struct esk_log_shard **shard, struct esk_error *error) {
    struct esk_log_shard *made = create(options);
    enum esk_err err = eski_journal_load(made, error);
    if (err != ESK_OK) {
        esk_log_shard_destroy(made);
        return err;
    }
    *shard = made;
    return ESK_OK;
}

bool esk_log_shard_knows(const struct esk_log_shard *shard, uint64_t group_id) {
    return esk_journal_recovery_find(shard->recovery, group_id) != nullptr;
}

uint64_t esk_log_shard_stored_replica(const struct esk_log_shard *shard, uint64_t group_id) {
    const struct esk_raft_group_state *state = esk_journal_recovery_find(shard->recovery, group_id);
    return state == nullptr ? 0 : state->replica;
}

struct esk_journal_recovery *esk_log_shard_journal_recovery(const struct esk_log_shard *shard) {
    return shard->recovery;
}

void esk_log_shard_destroy(struct esk_log_shard *shard) {
    eski_admission_fini(shard);
    eski_repairs_fini(shard);
    eski_replication_fini(shard);
    size_t position = 0;
    uint64_t group_id;
    void *partition;
    while (esk_u64_map_next(&shard->partitions, &position, &group_id, &partition)) {
        eski_partition_recovery_end(partition);
        eski_partition_destroy(partition);
    }
    esk_account_release(shard->options.storage->account, shard->admission.claims.space);
    if (shard->recovery != nullptr) {
        esk_journal_recovery_destroy(shard->recovery);
    }
    if (shard->direct_writer.workers != nullptr) {
        esk_worker_destroy(shard->platform, shard->direct_writer.workers);
    }
    eski_direct_writer_fini(&shard->direct_writer);
    if (shard->segment_writer.syncers != nullptr) {
        esk_worker_destroy(shard->platform, shard->segment_writer.syncers);
    }
    if (shard->writer != nullptr) {
        esk_worker_destroy(shard->platform, shard->writer);
    }
    eski_cleaning_destroy(shard->cleaning, shard->platform);
    esk_u64_map_fini(&shard->partitions);
    eski_producer_index_fini(&shard->producers);
    esk_deadlines_fini(&shard->segment_writer.oldest);
    esk_deadlines_fini(&shard->batch_cache.expiries);
    free(shard);
}

/* --- Opening and starting the shard --- */

enum esk_err esk_log_shard_open(struct esk_log_shard *shard, struct esk_error *error) {
    size_t count = shard->partitions.count;
    struct esk_raft_group_state *states = esk_alloc_zeroed(count + 1, sizeof(*states));
    size_t position = 0;
    size_t i = 0;
    uint64_t group_id;
    void *partition;
    enum esk_err err = ESK_OK;
    while (err == ESK_OK &&
           esk_u64_map_next(&shard->partitions, &position, &group_id, &partition)) {
        err = eski_partition_ready(partition, error);
        /* Completed logs have entries that are in no journal, and a damaged journal keeps none. */
        if (err == ESK_OK && eski_keeps_all(shard)) {
            err = eski_partition_checkpoint_all(partition, &states[i], error);
        }
        if (err == ESK_OK) {
            eski_partition_set_state(partition, ESKI_PARTITION_STARTING);
            eski_partition_create_raft_group(partition, &states[i++]);
            eski_claims_update(partition);
        }
    }
    if (err == ESK_OK) {
        err = esk_journal_open(&shard->options.journal, &shard->recovery, states, count,
                               &shard->journal, error);
    }
    free(states);
    if (err != ESK_OK) {
        esk_wrap(error, "open the journal of shard %u", shard->options.journal.shard);
        return err;
    }
    shard->options.salvage = nullptr;
    esk_account_measure(shard->options.storage);
    eski_producer_state_sort_and_trim(&shard->producers);
    shard->writer = esk_worker_create(shard->platform, "writer", 1);
    return ESK_OK;
}

static void repair_padded_segments(struct esk_partition *partition) {
    bool is_padded = partition->recovery != nullptr && partition->recovery->is_padded;
    for (size_t i = 0; is_padded && i < partition->segment_count; i++) {
        const uint64_t offset = partition->segments[i]->base_offset;
        if (!esk_offset_set_covers(&partition->recovery->verified, offset, offset + 1)) {
            partition->shard->repairer->suspect(partition, offset);
        }
    }
}

static void start_run(struct esk_mail *mail) {
    struct esk_log_shard *shard = ESK_CONTAINER(mail, struct esk_log_shard, mail);
    shard->started = true;
    shard->starting = shard->partitions.count + 1;
    size_t position = 0;
    uint64_t group_id;
    void *value;
    while (esk_u64_map_next(&shard->partitions, &position, &group_id, &value)) {
        struct esk_partition *partition = value;
        partition->records_in = partition->bytes_in = 0;
        eski_partition_begin(partition);
        if (partition->applied_index > partition->checkpoint.applied_index) {
            eski_segment_writer_track(partition, 0);
        }
        eski_segment_writer_track_tail(partition);
        repair_padded_segments(partition);
        eski_partition_recovery_end(partition);
        if (partition->machine == nullptr) {
            /* Deletes expired files that the previous run left. */
            shard->cleaner->log_start_applied(partition);
            eski_summaries_update(partition);
            if (partition->times.timeline.end_offset > partition->next_offset) {
                eski_timeline_update(partition); /* The log has lost its end. */
            }
        }
    }
    eski_repairs_start(shard);
    if (--shard->starting == 0) {
        shard->done(shard->done_context);
    }
    eski_segment_writer_kick(shard);
}

void esk_log_shard_start(struct esk_log_shard *shard, void (*done)(void *context), void *context) {
    shard->done = done;
    shard->done_context = context;
    shard->mail.run = start_run;
    esk_post(&shard->loop->executor, &shard->mail);
}
