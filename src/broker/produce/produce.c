/* SPDX-License-Identifier: Apache-2.0 */
/* Runs a produce. After one batch per partition is built (preparation.c), each batch goes to the
 * shard that owns the partition, and the produce completes when all results are back. The
 * `advanced` callback can read partial results earlier.
 *
 * Invariants:
 * - Nothing is written unless every record is valid.
 * - A request's records for one partition keep their order and share one batch.
 * - Small requests are sent in call order. A large request is first prepared on a helper thread, so
 *   a protocol server that needs ordering must wait for it. (HTTP serves one request per connection
 *   at a time.)
 * - If one partition fails after others were written, the result is an error and the written
 *   records remain. */
#include "broker/access/quotas.h"
#include "broker/metadata/split_keys.h"
#include "broker/produce/produce_private.h"
#include "storage/space/account.h"

#include <inttypes.h>
#include <stdlib.h>

/* A request with more records is prepared on a helper thread instead of in the loop. Each record
 * takes about 0.1 us. */
#define LOOP_RECORDS_MAX 4096
/* A request with more bytes is prepared on a helper thread instead of in the loop. This many take
 * about 0.1 ms to copy and checksum. */
#define LOOP_BYTES_MAX (256u << 10)
/* The limit if the batches are compressed. This many take up to 0.5 ms with gzip. */
#define LOOP_COMPRESSED_BYTES_MAX (16u << 10)
/* A record's estimated size in a batch, excluding key and value. */
#define RECORD_OVERHEAD_BYTES 12
#define OTHERS_SHARE 8 /* Each batch after the first is estimated at 1/8 of the request. */

/* --- Reporting a produce's result --- */

/* Completes a produce that was started. The quota is charged for the accepted bytes, including
 * duplicates. */
static void finish_produce(struct eski_produce_job *job, enum esk_err err,
                           uint64_t accepted_bytes) {
    struct esk_produce *produce = job->produce;
    esk_quota_complete_produce(produce->caller, job->bytes, accepted_bytes);
    eski_operation_end(job->home);
    produce->internal = nullptr;
    if (job->is_array) {
        esk_produce_end(produce);
    }
    produce->done(produce, err);
}

/* Proxies and libraries repeat a request that got 503, so a partial write must never get that. */
static void record_part(bool in_part, const char *others, struct esk_error *error) {
    if (in_part) {
        const struct esk_error whole = *error;
        const bool invites_retry =
            esk_err_http_status(whole.code) == esk_err_http_status(ESK_ERR_UNAVAILABLE);
        esk_error_set(error, invites_retry ? ESK_ERR_OUTCOME_UNKNOWN : whole.code,
                      "%s: some of the records were written, %s",
                      whole.code == ESK_ERR_NO_SPACE ? "the disk is full" : whole.text, others);
    }
}

enum esk_err esk_produce_explain(enum esk_err err, bool in_part, struct esk_error *error) {
    error->code = err == ESK_ERR_NOT_LEADER ? eski_no_leader(error) : eski_explain(err, error);
    record_part(in_part, esk_produce_may_be_written(err) ? "the others perhaps" : "some not",
                error);
    return error->code;
}

/* A disk without inodes can have many free bytes, so "full" alone would mislead. */
static void name_lacking_inodes(const struct esk_broker *broker, struct esk_error *error) {
    uint64_t inodes = esk_account_lacking_inodes(broker->storage.account);
    if (error->code == ESK_ERR_NO_SPACE && inodes > 0) {
        const struct esk_error whole = *error;
        esk_error_set(error, whole.code, "%s; the broker needs %llu more free inodes (see df -i)",
                      whole.text, (unsigned long long)inodes);
    }
}

void eski_produce_refuse(struct eski_produce_job *job, enum esk_err err) {
    finish_produce(job, err, 0);
}

bool esk_produce_next_run(struct esk_produce *produce, struct esk_produce_run *run) {
    struct eski_produce_job *job = produce->job;
    if (job == nullptr || job->reported_count == job->record_count) {
        return false;
    }
    uint32_t first = job->reported_count;
    uint32_t place = eski_produce_part_index(job, first);
    struct eski_produce_part *part = &job->parts[place];
    if (part->sequenced != nullptr) {
        eski_sequenced_next_run(part, run);
        job->reported_count++;
        return true;
    }
    if (job->has_idempotency_keys) {
        eski_keyed_next_run(part, run);
        job->reported_count++;
        return true;
    }
    uint32_t end = job->part_indexes == nullptr ? job->record_count : first + 1;
    while (end < job->record_count && job->part_indexes[end] == place) {
        end++;
    }
    *run = (struct esk_produce_run){.partition = part->partition, .count = end - first};
    if (part->is_back) {
        run->offset = part->next;
        run->err = part->err;
        part->next += run->count;
    } else {
        run->is_out = true;
    }
    job->reported_count = end;
    return true;
}

/* Copies the results into the request's record array. */
static void report_results(struct esk_produce *produce) {
    struct esk_produce_run run;
    struct esk_produce_record *record = produce->records;
    while (esk_produce_next_run(produce, &run)) {
        for (uint32_t i = 0; i < run.count; i++, record++) {
            record->written_partition = run.partition;
            record->written_offset = run.offset + i;
            record->duplicate = run.duplicate;
        }
    }
}

/* Rewinds esk_produce_next_run to the first record. Does not read the result of an unfinished part,
 * because its owner shard may be writing it. */
static void restart_results(struct eski_produce_job *job) {
    job->reported_count = 0;
    for (uint32_t i = 0; i < job->part_count; i++) {
        struct eski_produce_part *part = &job->parts[i];
        bool has_items = job->sequenced != nullptr || job->has_idempotency_keys;
        part->next = part->is_back && !has_items ? part->submit.base_offset : 0;
    }
}

static enum esk_err explain_mismatch(struct eski_produce_job *job) {
    struct esk_produce_condition *condition = &job->produce->condition;
    condition->end_offset = job->parts[0].submit.base_offset;
    if (condition->end_offset == condition->expected_offset) {
        return esk_fail(&job->produce->error, ESK_ERR_INVALID,
                        "a sequence number of this append was already used in partition %" PRIu32
                        ": nothing was written; continue with the producer's next sequence "
                        "number, or use a new producer_id",
                        condition->partition);
    }
    return esk_fail(&job->produce->error, ESK_ERR_OFFSET_MISMATCH,
                    "partition %" PRIu32 " ends at offset %" PRIu64 ", not at %" PRIu64
                    ": nothing was written",
                    condition->partition, condition->end_offset, condition->expected_offset);
}

static void answer(struct eski_produce_job *job) {
    struct esk_produce *produce = job->produce;
    enum esk_err err = ESK_OK;
    uint64_t accepted_bytes = 0;
    bool in_part = false;
    restart_results(job);
    for (uint32_t i = 0; i < job->part_count; i++) {
        const struct eski_produce_part *part = &job->parts[i];
        accepted_bytes += part->err == ESK_OK ? part->bytes : 0;
        in_part |= part->err == ESK_OK;
        err = esk_produce_worse_error(err, part->err);
    }
    produce->is_written_in_part = err != ESK_OK && in_part;
    if (err != ESK_OK && job->sequenced != nullptr && job->sequenced->err == err) {
        record_part(in_part, "some not", &produce->error);
    } else if (job->keyed_err != ESK_OK && err != ESK_ERR_OUTCOME_UNKNOWN && err != ESK_ERR_AGAIN) {
        produce->error.code = job->keyed_err;
        record_part(in_part, "some not", &produce->error);
        err = produce->error.code;
    } else if (err == ESK_ERR_OFFSET_MISMATCH) {
        err = explain_mismatch(job);
    } else if (err != ESK_OK) {
        err = esk_produce_explain(err, in_part, &produce->error);
        name_lacking_inodes(job->home->broker, &produce->error);
    } else if (job->is_array) {
        report_results(produce);
    }
    finish_produce(job, err, accepted_bytes);
}

/* --- Sending each partition's batch to its shard, and collecting the results --- */

/* Runs the `advanced` callback, or completes the produce if the last part has finished
 * meanwhile. */
static void report_progress(struct esk_mail *mail) {
    struct eski_produce_job *job = ESK_CONTAINER(mail, struct eski_produce_job, progress_mail);
    job->is_progress_posted = false;
    if (job->waiting == 0) {
        answer(job);
        return;
    }
    job->reported_waiting = job->waiting;
    restart_results(job);
    job->produce->advanced(job->produce);
}

/* Handles a part's result in the home shard. Each `advanced` call scans all records, so it runs
 * only after a quarter of the parts outstanding at its previous call have finished: at most 24
 * times for 1,000 parts. It is queued after the mail already received, because parts that commit
 * together arrive together. */
static void part_back(struct esk_mail *mail) {
    struct eski_produce_part *part = ESK_CONTAINER(mail, struct eski_produce_part, mail);
    struct eski_produce_job *job = part->job;
    part->is_back = true;
    job->waiting--;
    if (job->is_progress_posted) {
        return;
    }
    if (job->waiting == 0) {
        answer(job);
    } else if (job->produce->advanced != nullptr && job->sequenced == nullptr &&
               job->waiting <= job->reported_waiting - job->reported_waiting / 4) {
        job->is_progress_posted = true;
        eski_post(job->home, &job->progress_mail, report_progress);
    }
}

void eski_produce_part_written(struct esk_submit *submit, enum esk_err err) {
    struct eski_produce_part *part = ESK_CONTAINER(submit, struct eski_produce_part, submit);
    part->err = err;
    if (part->owner == part->job->home) {
        part_back(&part->mail);
    } else {
        eski_post(part->job->home, &part->mail, part_back);
    }
}

void eski_produce_part_fail(struct esk_mail *mail) {
    struct eski_produce_part *part = ESK_CONTAINER(mail, struct eski_produce_part, mail);
    eski_produce_part_written(&part->submit, ESK_ERR_NOT_FOUND);
}

static void part_run(struct esk_mail *mail) {
    struct eski_produce_part *part = ESK_CONTAINER(mail, struct eski_produce_part, mail);
    struct esk_partition *partition = esk_log_shard_find(
        part->owner->owned->log, esk_partition_group(&part->job->groups, part->partition));
    part->submit.done = eski_produce_part_written;
    part->submit.strict = part->job->produce->is_strict;
    part->submit.may_be_early = true;
    if (partition == nullptr) { /* The topic was deleted after routing. */
        eski_post(part->owner, mail, eski_produce_part_fail);
        return;
    }
    esk_partition_submit(partition, &part->submit);
}

static void submit_parts(struct eski_produce_job *job) {
    job->is_sent = true;
    if (job->part_count > 0 && job->partition_count > 1) {
        const struct eski_produce_part *first = job->parts;
        esk_split_keys_sample(job->home, esk_partition_group(&job->groups, first->partition),
                              first->partition, job->produce->producer_id,
                              esk_slice(first->submit.block->data, first->submit.block->size));
        job->produce->splits_keys = esk_raft_group_splits_keys(job->home, job->groups.first);
    }
    if (job->sequenced != nullptr) {
        eski_sequenced_start(job);
        return;
    }
    job->waiting = job->part_count;
    job->reported_waiting = job->part_count;
    if (job->home->transport != nullptr || job->has_idempotency_keys) {
        eski_produce_forward(job);
        return;
    }
    for (uint32_t i = 0; i < job->part_count; i++) {
        struct eski_produce_part *part = &job->parts[i];
        if (part->owner == job->home) {
            part_run(&part->mail);
        } else {
            eski_post(part->owner, &part->mail, part_run);
        }
    }
}

/* --- Starting a produce --- */

/* A produce that is being prepared on a helper thread, or whose `done` is merely deferred. */
struct preparation {
    struct esk_mail mail;
    struct esk_broker_shard *home;
    struct esk_produce *produce;
    enum esk_err err;
};

static enum esk_err check_conditional(struct esk_produce *produce) {
    if (produce->job->record_count == 0) {
        return esk_fail(&produce->error, ESK_ERR_INVALID,
                        "a conditional append needs at least one record");
    }
    return ESK_OK;
}

static struct preparation *preparation_create(struct esk_broker_shard *shard,
                                              struct esk_produce *produce) {
    struct preparation *preparation = esk_alloc_zeroed(1, sizeof(*preparation));
    preparation->home = shard;
    preparation->produce = produce;
    produce->internal = preparation;
    return preparation;
}

static void prepared(struct esk_mail *mail);

/* Takes over a produce that must wait for its topic's partitioner or for its former partitions, or
 * whose records must be routed again. The records of an array are still at hand for that, and
 * others go back to the caller. */
static bool awaits_routing(struct esk_broker_shard *shard, struct esk_produce *produce,
                           enum esk_err *err) {
    struct eski_produce_job *job = produce->job;
    if (produce->former_partitions == nullptr && eski_first_key_must_wait(job)) {
        struct preparation *preparation = preparation_create(shard, produce);
        preparation->mail.run = prepared;
        eski_first_key_wait(job, &preparation->mail, &preparation->err);
        return true;
    }
    if (produce->former_partitions == nullptr && !eski_first_key_is_misrouted(job)) {
        if (job->former.moved.size == 0) {
            return false;
        }
        struct preparation *preparation = preparation_create(shard, produce);
        preparation->mail.run = prepared;
        eski_former_search(job, &preparation->mail, &preparation->err);
        return true;
    }
    if (!job->is_array) {
        produce->is_misrouted = true;
        *err = esk_fail(&produce->error, ESK_ERR_UNAVAILABLE,
                        "the records belong in other partitions; send them again");
        return false;
    }
    esk_produce_end(produce);
    esk_broker_produce(shard, produce);
    eski_operation_end(shard);
    return true;
}

/* Copies of stored records are exempt, because a topic has accepted them before. */
static enum esk_err check_delays(const struct esk_broker_shard *shard,
                                 struct esk_produce *produce) {
    const struct eski_produce_job *job = produce->job;
    const struct esk_topic *topic = esk_catalogue_topic(&shard->catalogue, job->groups.first);
    if (topic == nullptr || produce->has_topic_limit) {
        return ESK_OK;
    }
    enum esk_err err = esk_delays_check(shard, topic->topic_id, &topic->config, job->latest_due_ms,
                                        &produce->error);
    if (err != ESK_OK) {
        esk_wrap(&produce->error, "records[%" PRIu32 "]", job->latest_due_record);
    }
    return err;
}

/* Starts a sealed produce and returns true. If *err is already an error, there are no records or
 * the quota is exceeded, frees the job instead and returns false with the result in *err. */
static bool send_or_end(struct esk_broker_shard *shard, struct esk_produce *produce,
                        enum esk_err *err) {
    const struct eski_produce_job *job = produce->job;
    if (*err == ESK_OK && awaits_routing(shard, produce, err)) {
        return true;
    }
    if (*err == ESK_OK && produce->condition.is_set) {
        *err = check_conditional(produce);
    }
    if (*err == ESK_OK && job->latest_due_ms > 0) {
        *err = check_delays(shard, produce);
    }
    if (*err == ESK_OK && job->record_count > 0 &&
        esk_quota_applies(produce->caller, ESK_QUOTA_PRODUCE)) {
        *err = esk_quota_take_produce(produce->caller, job->bytes,
                                      esk_monotonic_ns(shard->broker->options.platform),
                                      &produce->retry_after_s, &produce->error);
    }
    if (*err != ESK_OK || job->record_count == 0) {
        esk_produce_end(produce);
        return false;
    }
    submit_parts(produce->job);
    return true;
}

static void prepared(struct esk_mail *mail) {
    struct preparation *preparation = ESK_CONTAINER(mail, struct preparation, mail);
    struct esk_broker_shard *home = preparation->home;
    struct esk_produce *produce = preparation->produce;
    enum esk_err err = preparation->err;
    free(preparation);
    produce->internal = nullptr;
    if (produce->job == nullptr || !send_or_end(home, produce, &err)) {
        eski_operation_end(home);
        produce->done(produce, err);
    }
}

static void validate_run(struct esk_mail *mail);

static void run_on_helper(struct preparation *preparation, void (*run)(struct esk_mail *mail)) {
    const struct esk_broker *broker = preparation->home->broker;
    const struct esk_produce *produce = preparation->produce;
    preparation->mail.run = run;
    esk_compute_pool_post(broker->compute,
                          produce->job->checks_payloads ? ESK_WORK_SCHEMAS : ESK_WORK_RECORDS,
                          esk_caller_client_id(produce->caller), &preparation->mail);
}

/* Queues the next turn of a validation behind the other work of the helper threads. */
static void continue_validation(struct esk_mail *mail) {
    struct preparation *preparation = ESK_CONTAINER(mail, struct preparation, mail);
    struct esk_produce *produce = preparation->produce;
    if (preparation->home->stopping ||
        (produce->is_abandoned != nullptr && produce->is_abandoned(produce))) {
        preparation->err =
            esk_fail(&produce->error, ESK_ERR_UNAVAILABLE,
                     "the connection ended during schema validation: nothing was written");
        prepared(mail);
        return;
    }
    preparation->err = ESK_OK;
    run_on_helper(preparation, validate_run);
}

static void validate_run(struct esk_mail *mail) {
    struct preparation *preparation = ESK_CONTAINER(mail, struct preparation, mail);
    if (preparation->err == ESK_OK && preparation->produce->job->checks_payloads) {
        preparation->err = eski_produce_check_payloads(preparation->produce->job);
        if (preparation->err == ESK_OK) {
            eski_produce_compress(preparation->produce->job);
        }
    }
    eski_post(preparation->home, mail,
              preparation->err == ESK_ERR_AGAIN ? continue_validation : prepared);
}

static void prepare_run(struct esk_mail *mail) {
    struct preparation *preparation = ESK_CONTAINER(mail, struct preparation, mail);
    preparation->err = eski_produce_put_array(preparation->produce);
    validate_run(mail);
}

static void answer_later(struct esk_broker_shard *shard, struct esk_produce *produce,
                         enum esk_err err) {
    struct preparation *preparation = preparation_create(shard, produce);
    preparation->err = err;
    eski_post(shard, &preparation->mail, prepared);
}

/* Returns the total size of the keys and values in the record array. */
static uint64_t bytes_of(const struct esk_produce *produce) {
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < produce->record_count; i++) {
        bytes += produce->records[i].key.size + produce->records[i].value.size;
    }
    return bytes;
}

/* Opens a produce for a record array and builds its batches. Returns ESK_ERR_AGAIN if a helper
 * thread has taken over the work. */
static enum esk_err prepare(struct esk_broker_shard *shard, struct esk_produce *produce) {
    uint64_t bytes = bytes_of(produce);
    size_t guess = (size_t)bytes + (size_t)produce->record_count * RECORD_OVERHEAD_BYTES;
    enum esk_err err = esk_produce_open(shard, produce, guess, guess / OTHERS_SHARE);
    if (err != ESK_OK) {
        return err;
    }
    produce->job->is_array = true;
    /* A large request would block the loop for too long. */
    if (produce->record_count > LOOP_RECORDS_MAX ||
        bytes >
            (produce->job->codec != ESK_CODEC_NONE ? LOOP_COMPRESSED_BYTES_MAX : LOOP_BYTES_MAX)) {
        run_on_helper(preparation_create(shard, produce), prepare_run);
        return ESK_ERR_AGAIN;
    }
    return eski_produce_put_array(produce);
}

void esk_broker_produce(struct esk_broker_shard *shard, struct esk_produce *produce) {
    enum esk_err err = ESK_OK;
    produce->internal = nullptr;
    eski_operation_begin(shard);
    if (produce->job == nullptr) {
        err = prepare(shard, produce);
    }
    if (err == ESK_ERR_AGAIN) {
        return;
    }
    if (err == ESK_OK && produce->job != nullptr && produce->job->checks_payloads) {
        run_on_helper(preparation_create(shard, produce), validate_run);
    } else if (produce->job == nullptr || !send_or_end(shard, produce, &err)) {
        answer_later(shard, produce, err);
    }
}
