/* SPDX-License-Identifier: Apache-2.0 */
/* Reads one partition with an RPC to its leader, with or without a cluster. A leader on this node
 * returns references to the batches, and the code that encodes the batches releases them.
 *
 * A reader whose offset is beyond the log end is moved back to the end. On a stale replica that
 * would deliver records twice, so only a leader confirmed by a read barrier (Raft thesis, 6.4) may
 * do it. The requesting shard receives the new offset before any waiting starts, so that a retry at
 * the next leader skips no records.
 *
 * A consume that is refused memory (platform/read_memory.h) drops its batches, waits, and reads
 * again. A leader on another node is told the *allowance*, which is the memory reserved for its
 * response. It sends no more, and says what it would have needed. An attempt with a reservation
 * never waits for records. If it finds none, the next attempt waits without a reservation. */
#include "broker/consume/consume.h"

#include "base/min_max.h"
#include "base/mutation.h"
#include "base/time_units.h"
#include "broker/access/quotas.h"
#include "broker/consume/response_private.h"
#include "broker/consume/slice_cache.h"
#include "broker/core/broker_private.h"
#include "broker/rpc/rpc.h"
#include "model/offset_range.h"
#include "observe/limits.h"
#include "partition/log_version.h"
#include "partition/replicas.h"
#include "partition/span.h"
#include "partition/write_caching.h"

#include <stdlib.h>

/* Clients limit a batch to about this size by default. A read may exceed its limit by one batch. */
#define USUAL_BATCH_BYTES (UINT64_C(1) << 20)

struct job {
    struct esk_rpc rpc;
    /* The requesting shard; nullptr if the request came from another node. */
    struct esk_broker_shard *home;
    /* This and the next four members are set only on the requesting node. */
    struct esk_consume *consume;
    struct esk_mail refusal;
    uint64_t offset; /* Where each attempt begins. */
    uint64_t until_ns;
    bool is_cancelled;
    bool is_abandoned; /* The consume has no wait_ms and was cancelled. */
    bool is_moved;     /* Output: the offset was beyond the log end, so the read did not wait. */
    uint64_t undelayed_offset; /* Output, which is not sent to another node. */
    enum { READING, PREPARING, AWAITING_MEMORY } phase;
    /* For a read on another node: */
    bool is_forwarded;
    bool polls;         /* The next attempt reserves nothing, and may wait for records. */
    bool skips_wait;    /* This attempt does not wait for records, although time is left. */
    uint64_t allowance; /* Set only for a read on another node. */
    bool accepts_less;  /* The leader may leave out the last batches to keep the allowance. */
    /* Output, if the leader sent nothing because of the allowance: the size of all batches, and of
     * the first. */
    uint64_t unsent_bytes, first_batch_bytes;
    struct esk_read read;
    struct eski_response response;
    struct esk_read_barrier read_barrier;
    struct esk_slicing slicing;
    struct esk_mail slicing_mail;
};

static struct job *job_of(struct esk_rpc *rpc) {
    return ESK_CONTAINER(rpc, struct job, rpc);
}

/* Prepares one attempt, which may wait for the remainder of the original wait time. */
static void begin_try(struct job *job, struct esk_loop *loop) {
    uint64_t now_ns = esk_loop_now_ns(loop);
    uint64_t left_ns = job->until_ns > now_ns ? job->until_ns - now_ns : 0;
    job->read.offset = job->offset;
    job->read.done = nullptr;
    job->read.error.code = ESK_OK;
    job->read.wait_ms = (uint32_t)((left_ns + ESK_NS_PER_MS - 1) / ESK_NS_PER_MS);
    job->is_moved = job->is_forwarded = job->skips_wait = false;
    job->unsent_bytes = 0;
    job->undelayed_offset = UINT64_MAX;
}

/* Reserves memory for the response of another node, if that needs no wait. */
static void reserve_allowance(struct job *job) {
    struct esk_reservation *memory = &job->read.memory;
    const enum esk_read_pool pool = ESK_POOL_FORWARDED_READS;
    if (memory->used[pool] == 0 && memory->credit_bytes > 0) {
        (void)esk_reserve(memory, pool, ESK_MIN(memory->credit_bytes, ESK_BATCH_ENTRY_BYTES_MAX),
                          ESK_ESSENTIAL);
    } else if (memory->used[pool] == 0 && !job->polls) {
        (void)esk_reserve(memory, pool, job->read.bytes_max + USUAL_BATCH_BYTES, ESK_OPTIONAL);
        memory->is_shrunk = memory->is_contended = false;
    }
    job->allowance = ESK_MAX(memory->used[pool], ESK_UNRESERVED_BYTES);
    job->skips_wait = memory->used[pool] > 0 && job->read.wait_ms > 0;
    job->read.wait_ms = job->skips_wait ? 0 : job->read.wait_ms;
    if (job->accepts_less) {
        job->read.bytes_max = ESK_MIN(job->read.bytes_max, job->allowance);
    }
}

/* Drops the batches beyond the allowance, on the leader. */
static void keep_allowance(struct job *job) {
    struct esk_read *read = &job->read;
    uint64_t total = 0, kept = 0;
    for (uint32_t i = 0; i < read->part_count; i++) {
        total += read->parts[i].size;
    }
    if (total <= job->allowance) {
        return;
    }
    bool has_room = job->accepts_less;
    for (struct esk_read_part *part = read->parts; part < read->parts + read->part_count; part++) {
        struct esk_batch_header header;
        uint32_t size = 0;
        for (; size < part->size && (has_room || job->first_batch_bytes == 0);
             size += has_room ? header.size_bytes : 0) {
            ESK_ASSERT(esk_batch_parse_stored(part->block->data + part->position + size,
                                              part->size - size, &header) == nullptr);
            job->first_batch_bytes += job->first_batch_bytes == 0 ? header.size_bytes : 0;
            has_room &= kept + size + header.size_bytes <= job->allowance;
        }
        part->size = size;
        kept += size;
    }
    job->unsent_bytes = kept == 0 ? total : 0;
}

/* --- RPC encoding --- */

static void serde_read(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct job *job = job_of(rpc);
    if (job->home != nullptr) {
        begin_try(job, job->home->loop);
        job->is_forwarded = true;
        reserve_allowance(job);
    }
    ESK_SERDE(serde, job->read.offset);
    ESK_SERDE(serde, job->read.bytes_max);
    ESK_SERDE(serde, job->read.records_max);
    ESK_SERDE(serde, job->read.wait_ms);
    ESK_SERDE(serde, job->read.committed_only);
    ESK_SERDE(serde, job->allowance);
    ESK_SERDE(serde, job->accepts_less);
}

static void serde_batches(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct job *job = job_of(rpc);
    struct esk_read *read = &job->read;
    if (!esk_serde_is_decoding(serde)) {
        keep_allowance(job);
    }
    ESK_SERDE(serde, job->is_moved);
    ESK_SERDE(serde, read->offset);
    ESK_SERDE(serde, read->next_offset);
    ESK_SERDE(serde, read->start_offset);
    ESK_SERDE(serde, read->high_watermark);
    size_t size = 0;
    for (uint32_t i = 0; i < read->part_count; i++) {
        size += read->parts[i].size;
    }
    size = esk_serde_count(serde, size);
    /* The batches are decoded into a single part. */
    if (esk_serde_is_decoding(serde) && size > 0) {
        read->parts = esk_alloc(sizeof(*read->parts));
        read->parts[0] =
            (struct esk_read_part){esk_block_create((uint32_t)size), 0, (uint32_t)size};
        read->parts[0].block->size = (uint32_t)size;
        read->part_count = 1;
    }
    for (uint32_t i = 0; i < read->part_count; i++) {
        const struct esk_read_part *part = &read->parts[i];
        esk_serde_fixed(serde, part->block->data + part->position, part->size);
    }
    ESK_SERDE(serde, job->unsent_bytes);
    ESK_SERDE(serde, job->first_batch_bytes);
}

static void release_batches(struct esk_rpc *rpc) {
    esk_read_release(&job_of(rpc)->read);
    esk_reservation_release(&job_of(rpc)->read.memory);
}

/* --- On the partition's leader: serving a read --- */

static void on_sliced(struct esk_slicing *slicing) {
    esk_rpc_respond(&ESK_CONTAINER(slicing, struct job, slicing)->rpc, ESK_OK);
}

static void start_slicing(struct esk_mail *mail) {
    struct job *job = ESK_CONTAINER(mail, struct job, slicing_mail);
    esk_slicing_start(job->rpc.server, &job->slicing);
}

/* Runs in the requesting shard if that is on this node, because that shard copies from files. */
static void read_ended(struct esk_read *read, enum esk_err err) {
    struct job *job = ESK_CONTAINER(read, struct job, read);
    struct esk_rpc *rpc = &job->rpc;
    if (err != ESK_OK) {
        esk_read_release(read);
        rpc->error = read->error;
    } else if (esk_read_needs_slicing(read)) {
        eski_post(rpc->server, &job->slicing_mail, start_slicing);
        return;
    }
    bool is_gone = err == ESK_ERR_NOT_FOUND || err == ESK_ERR_UNAVAILABLE;
    err = is_gone && !esk_broker_is_standalone(rpc->server) ? ESK_ERR_NOT_LEADER : err;
    if (job->home != nullptr && job->home != rpc->server) {
        esk_rpc_respond_at_home(rpc, err);
    } else {
        esk_rpc_respond(rpc, err);
    }
}

static void read_or_move(struct job *job, struct esk_partition *partition) {
    struct esk_read *read = &job->read;
    job->undelayed_offset = esk_partition_undelayed_offset(partition);
    if (read->wait_ms > 0 && read->offset > esk_partition_end_offset(partition)) {
        job->is_moved = true;
        read->wait_ms = 0;
    }
    if (esk_slice_cache_read(job->rpc.server, partition, read)) {
        esk_rpc_respond(&job->rpc, ESK_OK);
        return;
    }
    job->slicing =
        (struct esk_slicing){read, esk_partition_log_version(partition), .done = on_sliced};
    read->done = read_ended;
    esk_partition_read(partition, read);
}

static void on_read_barrier(struct esk_read_barrier *read_barrier, enum esk_err err) {
    struct job *job = ESK_CONTAINER(read_barrier, struct job, read_barrier);
    struct esk_partition *partition =
        esk_log_shard_find(job->rpc.server->owned->log, job->rpc.group_id);
    if (err != ESK_OK || partition == nullptr) {
        esk_rpc_respond(&job->rpc, ESK_ERR_NOT_LEADER);
    } else {
        read_or_move(job, partition);
    }
}

/* A read that would find nothing waits for the batches that were acknowledged before it. So does a
 * read that is likely to reach the end, unless it is a long poll, whose client asks again. */
static bool needs_early_batches(const struct esk_read *read,
                                const struct esk_partition *partition) {
    if (!esk_partition_has_early_batches(partition, ESK_EARLY_MARK_NOW) ||
        ESK_MUTATED(CONSUME_SKIPS_EARLY)) {
        return false;
    }
    const uint64_t offset = ESK_MAX(read->offset, esk_partition_start_offset(partition));
    return offset >= esk_partition_end_offset(partition) ||
           (read->wait_ms == 0 && esk_partition_leads(partition) &&
            esk_partition_is_near_end(partition, read));
}

static void serve_read(struct esk_rpc *rpc, struct esk_partition *partition) {
    struct job *job = job_of(rpc);
    job->read.is_for_consumer = true;
    job->read.memory.memory = rpc->server->broker->read_memory;
    memset(job->read.memory.used, 0, sizeof job->read.memory.used);
    if (job->home != nullptr) {
        begin_try(job, rpc->server->loop);
    }
    bool asks_for_end = job->read.offset >= INT64_MAX;
    job->read_barrier.done = on_read_barrier;
    if (!asks_for_end && esk_offset_check(job->read.offset, 0, esk_partition_end_offset(partition),
                                          esk_broker_is_standalone(rpc->server)) == ESK_ERR_AGAIN) {
        esk_partition_read_barrier(partition, &job->read_barrier);
    } else if (needs_early_batches(&job->read, partition)) {
        esk_partition_await_early_batches(partition, &job->read_barrier);
    } else {
        read_or_move(job, partition);
    }
}

static void expedite_read(struct esk_rpc *rpc) {
    struct esk_read *read = &job_of(rpc)->read;
    if (read->done == read_ended) {
        esk_partition_read_cancel(read);
    } else {
        read->wait_ms = 0;
    }
}

const struct esk_rpc_kind esk_consume_rpc = {
    .number = ESK_RPC_CONSUME,
    .size = sizeof(struct job),
    .is_idempotent = true,
    .allows_follower = true,
    .ignores_catalogue = true,
    .request = serde_read,
    .answer = serde_batches,
    .serve = serve_read,
    .expedite = expedite_read,
    .clean = release_batches,
};

/* --- In the requesting shard: sending the read and receiving its result --- */

static void finish(struct job *job, enum esk_err err) {
    struct esk_consume *consume = job->consume;
    if (job->read.memory.is_contended) {
        esk_limit_refuse(ESK_LIMIT_FETCH_MEMORY);
    }
    esk_reservation_merge(&consume->memory, &job->read.memory);
    esk_reservation_trim(&consume->memory);
    if (consume->part_count == 0) {
        esk_consume_fini(consume);
    }
    consume->internal = nullptr;
    eski_operation_end(job->home);
    free(job);
    consume->done(consume, err);
}

static void send_again(struct job *job) {
    uint64_t least_ns = esk_loop_now_ns(job->home->loop) + ESK_RPC_TIMEOUT_MS * ESK_NS_PER_MS;
    job->rpc.deadline_ns = ESK_MAX(job->rpc.deadline_ns, least_ns);
    job->phase = READING;
    esk_rpc_send(job->home, &job->rpc);
}

/* Returns true, and finishes the consume, if it was cancelled and must not wait for memory. */
static bool gives_up(struct job *job) {
    if (job->is_abandoned) {
        job->consume->retry_after_s = 1;
        finish(job, esk_fail(&job->consume->error, ESK_ERR_UNAVAILABLE,
                             "the broker's memory for responses is in use; try again"));
        return true;
    }
    if (job->is_cancelled) {
        finish(job, ESK_OK);
        return true;
    }
    return false;
}

static void on_memory(struct esk_mail *mail) {
    struct job *job = ESK_CONTAINER(mail, struct job, read.memory.mail);
    if (!gives_up(job)) {
        send_again(job);
    }
}

/* Continues a consume that has no batches, because its essential memory was refused. */
static void await_memory(struct job *job) {
    struct esk_consume *consume = job->consume;
    esk_consume_fini(consume);
    consume->offset = ESK_MAX(job->offset, consume->start_offset);
    if (gives_up(job)) {
        return;
    }
    if (consume->never_waits ||
        (consume->awaited != nullptr && job->read.memory.wanted_pool >= ESK_TRANSIENT_POOLS)) {
        finish(job, ESK_ERR_AGAIN);
    } else {
        esk_limit_refuse(ESK_LIMIT_FETCH_MEMORY);
        job->phase = AWAITING_MEMORY;
        job->accepts_less = true;
        esk_reservation_wait(&job->read.memory, &job->home->loop->executor, on_memory);
    }
}

static void on_prepared(struct eski_response *response, enum esk_err err) {
    struct job *job = ESK_CONTAINER(response, struct job, response);
    if (err == ESK_ERR_AGAIN) {
        await_memory(job);
    } else {
        finish(job, err);
    }
}

/* Reserves what the leader would have sent, or else as little as makes progress. */
static void raise_allowance(struct job *job) {
    struct esk_reservation *memory = &job->read.memory;
    const enum esk_read_pool pool = ESK_POOL_FORWARDED_READS;
    uint64_t least = ESK_MAX(job->first_batch_bytes, ESK_MIN(job->unsent_bytes, USUAL_BATCH_BYTES));
    bool is_probe = job->consume->never_waits && job->consume->bytes_max == 1;
    memory->used[pool] = 0;
    job->accepts_less = true;
    if (!job->is_cancelled && !is_probe &&
        (esk_reserve(memory, pool, job->unsent_bytes, ESK_OPTIONAL) ||
         esk_reserve(memory, pool, least, ESK_ESSENTIAL))) {
        send_again(job);
    } else {
        await_memory(job);
    }
}

/* Returns true if an attempt without batches is followed by one that waits for records. */
static bool begins_poll(struct job *job) {
    if (job->is_cancelled || !(job->is_moved || (job->skips_wait && job->read.part_count == 0 &&
                                                 job->unsent_bytes == 0))) {
        return false;
    }
    job->offset = job->is_moved ? job->read.high_watermark : job->offset;
    job->polls = true;
    esk_read_release(&job->read);
    esk_reservation_release(&job->read.memory);
    send_again(job);
    return true;
}

static void read_back(struct esk_rpc *rpc, enum esk_err err) {
    struct job *job = job_of(rpc);
    struct esk_consume *consume = job->consume;
    struct esk_read *read = &job->read;
    if (err == ESK_OK && begins_poll(job)) {
        return;
    }
    if (err != ESK_OK) {
        esk_read_release(read);
        consume->error = rpc->error;
    }
    /* Report a cancelled read that no leader served as an empty, successful read. */
    if (err == ESK_ERR_UNAVAILABLE && job->is_cancelled) {
        read->offset = read->next_offset = read->high_watermark = job->offset;
        read->start_offset = 0;
        err = ESK_OK;
    }
    /* A log may end in a gap, a transaction marker or aborted records; move the reader past
     * them. */
    bool is_past_gap = read->part_count == 0 && read->next_offset > read->offset;
    consume->offset = is_past_gap ? read->next_offset : read->offset;
    consume->start_offset = read->start_offset;
    consume->high_watermark = read->high_watermark;
    consume->undelayed_offset = job->undelayed_offset;
    consume->is_backlog =
        job->is_forwarded ? read->next_offset < read->high_watermark : read->is_backlog;
    consume->parts = read->parts;
    consume->part_count = read->part_count;
    consume->stored_bytes = esk_consume_bytes(consume);
    read->parts = nullptr;
    read->part_count = 0;
    job->offset = job->is_forwarded ? job->offset : read->offset;
    job->phase = PREPARING;
    if (err != ESK_OK) {
        finish(job, err);
    } else if (job->unsent_bytes > 0) {
        raise_allowance(job);
    } else if (read->memory.wanted_bytes > 0 && consume->part_count == 0) {
        await_memory(job);
    } else {
        job->response = (struct eski_response){
            job->home, consume, &read->memory,
            job->is_forwarded ? ESK_POOL_FORWARDED_READS : esk_read_pool(consume->is_backlog),
            .done = on_prepared};
        eski_response_prepare(&job->response);
    }
}

static void send_read(struct job *job, uint64_t group_id) {
    struct esk_consume *consume = job->consume;
    consume->internal = job;
    job->offset = job->read.offset = consume->offset;
    job->read.bytes_max = consume->bytes_max;
    job->read.records_max = consume->records_max;
    job->read.committed_only = !consume->shows_uncommitted;
    job->read.never_waits = consume->never_waits;
    job->read.is_for_consumer = true;
    job->read.memory = (struct esk_reservation){.memory = job->home->broker->read_memory,
                                                .reserves_all = consume->reserves_all,
                                                .credit_bytes = consume->credit_bytes};
    if (consume->awaited != nullptr) {
        esk_reservation_merge(&job->read.memory, consume->awaited);
    }
    job->polls = consume->bytes_max == 1;
    job->read.reader = job->home->owned != nullptr ? esk_log_shard_read_queue(job->home->owned->log)
                                                   : &job->home->reads;
    if (consume->wait_ms > 0) {
        job->until_ns = esk_loop_now_ns(job->home->loop) + consume->wait_ms * ESK_NS_PER_MS;
        job->rpc.deadline_ns = job->until_ns + ESK_RPC_TIMEOUT_MS * ESK_NS_PER_MS;
    }
    job->rpc.kind = &esk_consume_rpc;
    job->rpc.group_id = group_id;
    job->rpc.wait_ms = consume->wait_ms + ESK_RPC_STORAGE_WAIT_MS;
    job->rpc.done = read_back;
    esk_rpc_send(job->home, &job->rpc);
}

static void refuse(struct esk_mail *mail) {
    struct job *job = ESK_CONTAINER(mail, struct job, refusal);
    finish(job, job->consume->error.code);
}

void esk_broker_consume(struct esk_broker_shard *shard, struct esk_consume *consume) {
    struct job *job = esk_alloc_zeroed(1, sizeof(*job));
    job->home = shard;
    job->consume = consume;
    consume->internal = nullptr;
    consume->parts = nullptr;
    consume->part_count = 0;
    consume->memory = (struct esk_reservation){0};
    consume->inflated_bytes = 0;
    eski_operation_begin(shard);
    const struct esk_topic *topic = eski_serving_topic(shard, consume->topic);
    if (topic == nullptr) { /* Each refusal reports the code in consume->error. */
        (void)eski_unknown_topic(consume->topic, &consume->error);
    } else if (consume->partition >= topic->partition_count) {
        (void)eski_unknown_partition(consume->topic, consume->partition, &consume->error);
    } else if (esk_quota_check_consume(consume->caller, esk_loop_now_ns(shard->loop),
                                       &consume->retry_after_s, &consume->error) == ESK_OK) {
        consume->topic_id = topic->topic_id;
        consume->topic_uuid = topic->uuid;
        send_read(job, esk_partition_group(&topic->groups, consume->partition));
        return;
    }
    eski_post(shard, &job->refusal, refuse);
}

void esk_broker_consume_cancel(struct esk_broker_shard *shard, struct esk_consume *consume) {
    struct job *job = consume->internal;
    if (job != nullptr) {
        ESK_ASSERT(job->home == shard);
        job->is_cancelled = consume->wait_ms > 0;
        job->is_abandoned = !job->is_cancelled;
        if (job->phase == READING && job->is_cancelled) {
            esk_rpc_expedite(&job->rpc);
        } else if (job->phase == AWAITING_MEMORY) {
            esk_reservation_expedite(&job->read.memory);
        }
    }
}

void esk_consume_fini(struct esk_consume *consume) {
    for (uint32_t i = 0; i < consume->part_count; i++) {
        esk_block_release(consume->parts[i].block);
    }
    free(consume->parts);
    consume->parts = nullptr;
    consume->part_count = 0;
    esk_reservation_release(&consume->memory);
}

bool esk_consume_end_into(struct esk_consume *consume, struct esk_reservation *output,
                          uint64_t total_bytes) {
    const enum esk_read_pool pool = esk_response_pool(consume->is_backlog);
    esk_reservation_merge(output, &consume->memory);
    esk_consume_fini(consume);
    output->used[ESK_POOL_BACKLOG_RESPONSES] = output->used[ESK_POOL_LOG_END_RESPONSES] = 0;
    if (!esk_reserve(output, pool, total_bytes, ESK_OPTIONAL)) {
        esk_reservation_correct(output, pool, total_bytes);
    }
    esk_reservation_release_transient(output);
    return !output->is_shrunk;
}
