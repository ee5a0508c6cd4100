/* SPDX-License-Identifier: Apache-2.0 */
/* Warns of the oldest hanging transaction, and of one that no coordinator knows. */
#include "base/min_max.h"
#include "broker/core/broker_private.h"
#include "broker/report/health_private.h"
#include "broker/transactions/orphans.h"
#include "broker/transactions/transactions.h"

#include <stdlib.h>

struct job {
    struct eski_checks *checks;
    unsigned listing_count; /* The listings that have not ended. */
    struct esk_transaction_listing transactions, oldest;
    struct esk_orphan_listing orphans;
    struct esk_arena transaction_arena, orphan_arena;
    uint64_t hanging_count;
    const struct esk_error *error;
};

static void end_listing(struct job *job, const struct esk_error *error) {
    job->error = error != nullptr ? error : job->error;
    if (--job->listing_count == 0) {
        eski_check_end(job->checks, job->error);
        esk_arena_fini(&job->transaction_arena);
        esk_arena_fini(&job->orphan_arena);
        free(job);
    }
}

/* A transaction that is committing or aborting waits for a partition, which has its own problem. */
static bool hangs(const struct job *job, const struct esk_transaction_view *view) {
    return view->state.phase == ESK_TRANSACTION_ONGOING &&
           view->age_ms >= job->checks->query->stuck_after_ms;
}

static void on_oldest(struct esk_transaction_listing *listing, enum esk_err err) {
    struct job *job = ESK_CONTAINER(listing, struct job, oldest);
    if (err == ESK_OK && listing->count > 0 && hangs(job, listing->views)) {
        const struct esk_transaction_topics found = esk_broker_transaction_topics(
            job->checks->home, &listing->views->state, listing->arena);
        const struct esk_time_in_words time = esk_time_in_words(listing->views->age_ms);
        struct esk_buffer topics = {0};
        size_t count = ESK_MIN(found.count, (size_t)ESKI_NAMED_TOPICS_MAX + 1);
        for (size_t i = 0; i < count; i++) {
            esk_enumeration_append(&topics, i, count,
                                   i < ESKI_NAMED_TOPICS_MAX
                                       ? esk_arena_text(listing->arena, found.topics[i].name)
                                       : "more topics");
        }
        const struct esk_problem_values values = {
            .subject = esk_arena_text(listing->arena, listing->id),
            .time = time.text,
            .detail = esk_problem_text(&topics),
            .count = job->hanging_count,
            .about.topic =
                count > 0 ? esk_arena_text(listing->arena, found.topics[0].name) : nullptr};
        esk_problems_add(&job->checks->query->problems, ESK_REASON_TRANSACTION_HANGING, &values);
        esk_buffer_fini(&topics);
    }
    end_listing(job, err != ESK_OK ? &listing->rpc.error : nullptr);
}

static void on_transactions(struct esk_transaction_listing *listing, enum esk_err err) {
    struct job *job = ESK_CONTAINER(listing, struct job, transactions);
    const struct esk_transaction_view *oldest = nullptr;
    for (size_t i = 0; err == ESK_OK && i < listing->count; i++) {
        const struct esk_transaction_view *view = &listing->views[i];
        if (hangs(job, view)) {
            job->hanging_count++;
            oldest = oldest == nullptr || view->age_ms > oldest->age_ms ? view : oldest;
        }
    }
    if (oldest == nullptr) {
        end_listing(job, err != ESK_OK ? &listing->rpc.error : nullptr);
        return;
    }
    /* Only the listing of a single id has the transaction's partitions. */
    job->oldest = (struct esk_transaction_listing){
        .id = oldest->id, .arena = listing->arena, .done = on_oldest};
    esk_broker_transaction_list(job->checks->home, &job->oldest);
}

static void on_orphans(struct esk_orphan_listing *listing) {
    struct job *job = ESK_CONTAINER(listing, struct job, orphans);
    for (size_t i = 0; i < listing->count; i++) {
        const struct esk_orphan *orphan = &listing->orphans[i];
        if (orphan->age_ms >= job->checks->query->stuck_after_ms) {
            uint32_t partition;
            const struct esk_time_in_words time = esk_time_in_words(orphan->age_ms);
            const char *topic =
                esk_broker_orphan_topic(job->checks->home, orphan->group_id, &partition);
            const struct esk_problem_values values = {
                .time = time.text, .detail = topic, .about.topic = topic};
            esk_problems_add(&job->checks->query->problems, ESK_REASON_TRANSACTION_ORPHANED,
                             &values);
            break;
        }
    }
    end_listing(job, nullptr);
}

void eski_check_transactions(struct eski_checks *checks) {
    struct job *job = esk_alloc_zeroed(1, sizeof(*job));
    job->checks = checks;
    job->listing_count = 2;
    job->transactions = (struct esk_transaction_listing){
        .only_open = true, .arena = &job->transaction_arena, .done = on_transactions};
    job->orphans = (struct esk_orphan_listing){.arena = &job->orphan_arena, .done = on_orphans};
    esk_broker_transaction_list(checks->home, &job->transactions);
    esk_broker_list_orphans(checks->home, &job->orphans);
}
