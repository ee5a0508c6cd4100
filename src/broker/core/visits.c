/* SPDX-License-Identifier: Apache-2.0 */
/* Visits to the shards, with one mail for each shard; see visits_private.h. */
#include "broker/core/visits_private.h"

#include "base/assert.h"
#include "broker/rpc/rpc_private.h"
#include "partition/write_caching.h"

#include <stdlib.h>

struct eski_visit {
    struct esk_mail mail;
    struct eski_visits *visits;
    struct esk_broker_shard *shard;
    /* The state of eski_visit_await_early_batches. The mark is 0 until the first wait. */
    uint64_t early_mark;
    struct esk_read_barrier early_wait;
    uint64_t awaited_group;
    enum esk_err early_err;
};

static uint32_t visit_count(const struct eski_visits *visits) {
    const struct esk_broker *broker = visits->home->broker;
    return visits->reaches_all ? broker->shard_count : broker->journal_count;
}

static void post_visit(struct eski_visit *visit, struct esk_broker_shard *from,
                       struct esk_broker_shard *to, void (*run)(struct esk_mail *mail)) {
    if (visit->visits->is_bundled) {
        eski_post_bundled(from, to, &visit->mail, run);
    } else {
        eski_post(to, &visit->mail, run);
    }
}

static void home_run(struct esk_mail *mail) {
    struct eski_visits *visits = ESK_CONTAINER(mail, struct eski_visit, mail)->visits;
    ESK_ASSERT(visits->waiting > 0);
    if (--visits->waiting == 0) {
        eski_operation_end(visits->home);
        free(visits->mails);
        visits->mails = nullptr;
        visits->done(visits);
    }
}

static void visit_run(struct esk_mail *mail) {
    struct eski_visit *visit = ESK_CONTAINER(mail, struct eski_visit, mail);
    struct eski_visits *visits = visit->visits;
    struct esk_broker_shard *shard = visit->shard;
    switch (visits->visit(visits, shard)) {
    case ESKI_VISIT_DONE:
        if (visits->one_by_one && shard->index + 1 < visit_count(visits)) {
            visit++;
            eski_post(visit->shard, &visit->mail, visit_run);
        } else {
            post_visit(visit, shard, visits->home, home_run);
        }
        break;
    case ESKI_VISIT_AGAIN:
        eski_post(shard, mail, visit_run);
        break;
    case ESKI_VISIT_WAITS: /* eski_visit_resume may have posted the mail already. */
        break;
    }
}

void eski_visit_resume(struct eski_visits *visits, struct esk_broker_shard *shard) {
    eski_post(shard, &visits->mails[shard->index].mail, visit_run);
}

static void on_early_batches(struct esk_read_barrier *wait, enum esk_err err) {
    struct eski_visit *visit = ESK_CONTAINER(wait, struct eski_visit, early_wait);
    visit->early_err = err;
    visit_run(&visit->mail);
}

enum esk_err eski_visit_await_early_batches(struct eski_visits *visits,
                                            struct esk_broker_shard *shard,
                                            struct esk_partition *partition) {
    struct eski_visit *visit = &visits->mails[shard->index];
    const uint64_t mark = visit->early_mark != 0 ? visit->early_mark : ESK_EARLY_MARK_NOW;
    const enum esk_err err = visit->early_err;
    visit->early_err = ESK_OK;
    if (partition == nullptr) {
        partition = esk_log_shard_find_early_batches(shard->owned->log, mark);
    }
    if (partition == nullptr || !esk_partition_has_early_batches(partition, mark)) {
        return ESK_OK;
    }
    if (err != ESK_OK && esk_partition_group_id(partition) == visit->awaited_group) {
        return err;
    }
    if (visit->early_mark == 0) {
        visit->early_mark = esk_log_shard_early_mark(shard->owned->log);
    }
    visit->awaited_group = esk_partition_group_id(partition);
    visit->early_wait.done = on_early_batches;
    esk_partition_await_early_batches(partition, &visit->early_wait);
    return ESK_ERR_AGAIN;
}

void eski_visits_start(struct eski_visits *visits) {
    struct esk_broker *broker = visits->home->broker;
    uint32_t count = visit_count(visits);
    struct eski_visit *mails = esk_alloc_zeroed(count, sizeof(*mails));
    visits->mails = mails;
    uint32_t first_ones = visits->one_by_one ? 1 : count;
    visits->waiting = 0;
    eski_operation_begin(visits->home);
    for (uint32_t i = 0; i < count; i++) {
        mails[i].visits = visits;
        mails[i].shard = &broker->shards[i];
    }
    for (uint32_t i = 0; i < first_ones; i++) {
        if (visits->concerns == nullptr || visits->concerns(visits, mails[i].shard)) {
            visits->waiting++;
            post_visit(&mails[i], visits->home, mails[i].shard, visit_run);
        }
    }
    ESK_ASSERT(visits->waiting > 0);
}
