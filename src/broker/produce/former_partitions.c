/* SPDX-License-Identifier: Apache-2.0 */
/* Sends a retry to the partition of its first attempt, although partitions were added in between.
 * Only that partition knows the record's idempotency key or sequence. For as long as a partition
 * can remember a record from before the addition, a produce runs like this:
 *
 *   while the records are added, list those that a former partition count put elsewhere;
 *   ask the leader of each of those partitions whether it has them;   // first_attempts.c
 *   if it has any, route the records again, and send those to their former partitions;
 *
 * The produce then goes on as usual, and finds the duplicates there. If a former partition does not
 * answer, nothing is written. A record that names its partition is never looked up. */
#include "broker/produce/produce_private.h"

#include <stdlib.h>

/* A first attempt may be written a little after the addition, and the nodes' clocks differ. */
#define SLACK_MS 60000
/* A moved record in the list, in its RPC and on the leader. */
#define MOVED_RECORD_BYTES (sizeof(struct eski_moved_record) + sizeof(struct esk_sequence) + 1)

/* --- Listing the moved records --- */

void eski_former_init(struct eski_produce_job *job, const struct esk_topic *topic) {
    struct eski_former_search *former = &job->former;
    const struct esk_broker *broker = job->home->broker;
    if (topic->growth_count == 0 || former->found != nullptr) {
        return;
    }
    const int64_t now_ms = eski_catalogue_time_ms(broker) - SLACK_MS;
    former->keys_since_ms = now_ms - topic->config.idempotency_window_ms;
    former->sequences_since_ms = now_ms - (int64_t)broker->options.producer_idle_ms;
    if (topic->growths[topic->growth_count - 1].time_ms >=
        ESK_MIN(former->keys_since_ms, former->sequences_since_ms)) {
        const size_t bytes = topic->growth_count * sizeof *topic->growths;
        former->growths = memcpy(esk_alloc(bytes), topic->growths, bytes);
        former->growth_count = topic->growth_count;
    }
}

void eski_former_fini(struct eski_former_search *former) {
    free(former->growths);
    free(former->found);
    esk_buffer_fini(&former->moved);
}

static struct eski_moved_record *moved_records(const struct eski_former_search *former) {
    return (struct eski_moved_record *)(void *)former->moved.data;
}

static size_t moved_count(const struct eski_former_search *former) {
    return former->moved.size / sizeof(struct eski_moved_record);
}

enum esk_err eski_former_route(struct eski_produce_job *job,
                               const struct esk_produce_record *record, uint32_t *partition) {
    struct eski_former_search *former = &job->former;
    /* The topic may have been recreated with fewer partitions since the search. */
    if (former->found != nullptr &&
        (uint32_t)former->found[job->record_count] < job->partition_count) {
        *partition = (uint32_t)former->found[job->record_count];
    }
    const bool has_sequence = record->sequence >= 0;
    if (!has_sequence && record->idempotency == nullptr) {
        return ESK_OK;
    }
    const size_t first = moved_count(former);
    for (uint32_t i = 0; i < former->growth_count; i++) {
        const struct esk_topic_growth *growth = &former->growths[i];
        const uint32_t before = eski_hashed_partition(job, record, growth->count_before);
        bool is_needed =
            before != *partition &&
            growth->time_ms >= (has_sequence ? former->sequences_since_ms : former->keys_since_ms);
        for (size_t k = first; k < moved_count(former); k++) {
            is_needed &= moved_records(former)[k].partition != before;
        }
        if (is_needed) {
            const struct eski_moved_record moved = {
                job->record_count, before, has_sequence ? record->sequence : ESK_SEQUENCE_NONE,
                has_sequence ? eski_contents_hash(record->key, record->value)
                             : *record->idempotency};
            esk_buffer_append(&former->moved, &moved, sizeof moved);
        }
    }
    return moved_count(former) <= ESKI_MOVED_RECORDS_MAX
               ? ESK_OK
               : esk_fail(&job->produce->error, ESK_ERR_TOO_LARGE,
                          "partitions were added to the topic, and the request needs over %d "
                          "lookups in former partitions; send smaller batches",
                          ESKI_MOVED_RECORDS_MAX);
}

static int compare_moved(const void *a, const void *b) {
    const struct eski_moved_record *left = a, *right = b;
    return (left->partition > right->partition) - (left->partition < right->partition);
}

void eski_former_seal(struct eski_former_search *former) {
    if (moved_count(former) > 1) {
        qsort(moved_records(former), moved_count(former), sizeof(struct eski_moved_record),
              compare_moved);
    }
}

/* --- Asking the former partitions --- */

struct search {
    struct esk_rpc_round round;
    struct eski_produce_job *job;
    struct esk_mail *resume;
    enum esk_err *err;
    uint64_t producer_id;
    size_t next;     /* The first moved record that no RPC has yet. */
    bool is_found[]; /* For each moved record. */
};

static bool prepare(struct esk_rpc_round *round, size_t, struct esk_rpc *rpc) {
    struct search *search = ESK_CONTAINER(round, struct search, round);
    struct eski_first_attempts *call = ESK_CONTAINER(rpc, struct eski_first_attempts, rpc);
    const struct eski_produce_job *job = search->job;
    call->owner = job->produce->owner;
    call->producer_id = search->producer_id;
    call->records = moved_records(&job->former) + search->next;
    call->is_found = search->is_found + search->next;
    for (; search->next < moved_count(&job->former) &&
           call->records[call->count].partition == call->records[0].partition;
         search->next++) {
        call->count++;
    }
    rpc->group_id = esk_partition_group(&job->groups, call->records[0].partition);
    rpc->wait_ms = ESK_RPC_STORAGE_WAIT_MS;
    return true;
}

static void collect(struct esk_rpc_round *round, size_t, struct esk_rpc *rpc, enum esk_err err) {
    const struct search *search = ESK_CONTAINER(round, struct search, round);
    struct esk_error *error = &search->job->produce->error;
    if (err == ESK_ERR_NOT_FOUND) {
        *search->err = eski_explain(err, error);
    } else if (err != ESK_OK) {
        *search->err = esk_fail(
            error, ESK_ERR_UNAVAILABLE,
            "partition %u may have these records from before partitions were added, and does not "
            "answer: nothing was written; try again",
            ESK_CONTAINER(rpc, struct eski_first_attempts, rpc)->records[0].partition);
    }
}

static void on_answered(struct esk_rpc_round *round) {
    struct search *search = ESK_CONTAINER(round, struct search, round);
    struct eski_produce_job *job = search->job;
    int32_t *found = nullptr;
    for (size_t i = 0; *search->err == ESK_OK && i < moved_count(&job->former); i++) {
        const struct eski_moved_record *moved = &moved_records(&job->former)[i];
        if (search->is_found[i] && found == nullptr) {
            static_assert(ESK_PARTITION_ANY == -1);
            const size_t bytes = job->record_count * sizeof *found;
            found = memset(esk_alloc(bytes), 0xff, bytes);
        }
        if (search->is_found[i]) {
            found[moved->record] = (int32_t)moved->partition;
        }
    }
    job->produce->former_partitions = found;
    esk_broker_memory_release(job->home, moved_count(&job->former) * MOVED_RECORD_BYTES);
    job->former.moved.size = 0;
    struct esk_mail *resume = search->resume;
    free(search);
    resume->run(resume);
}

void eski_former_search(struct eski_produce_job *job, struct esk_mail *resume, enum esk_err *err) {
    const struct esk_produce *produce = job->produce;
    const struct eski_moved_record *moved = moved_records(&job->former);
    const size_t count = moved_count(&job->former);
    /* A producer from before the addition is in every catalogue that has the addition. */
    const struct esk_producer *producer =
        job->sequenced != nullptr
            ? esk_producer_find(&job->home->catalogue.producers, produce->producer_id)
            : nullptr;
    const bool may_be_retry =
        job->sequenced == nullptr ||
        (producer != nullptr && (producer->owner == 0 || producer->owner == produce->owner));
    if (may_be_retry && !esk_broker_memory_acquire(job->home, count * MOVED_RECORD_BYTES)) {
        *err = esk_fail(&job->produce->error, ESK_ERR_UNAVAILABLE,
                        "there is no memory to look the records up in their former partitions: "
                        "nothing was written; try again, or send smaller batches");
    }
    if (!may_be_retry || *err != ESK_OK) {
        job->former.moved.size = 0;
        eski_post(job->home, resume, resume->run);
        return;
    }
    struct search *search = esk_alloc_zeroed(1, sizeof *search + count);
    search->round = (struct esk_rpc_round){.kind = &esk_first_attempts_rpc,
                                           .prepare = prepare,
                                           .collect = collect,
                                           .done = on_answered};
    search->job = job;
    search->resume = resume;
    search->err = err;
    search->producer_id = producer != nullptr ? producer->id : 0;
    for (size_t i = 0; i < count; i++) {
        search->round.count += i == 0 || moved[i].partition != moved[i - 1].partition;
    }
    esk_rpc_round_start(job->home, &search->round);
}
