/* SPDX-License-Identifier: Apache-2.0 */
/* Visits to the shards, with one mail for each shard; see visits_private.h. */
#include "broker/core/visits_private.h"

#include "base/assert.h"

#include <stdlib.h>

struct eski_visit {
    struct esk_mail mail;
    struct eski_visits *visits;
    struct esk_broker_shard *shard;
};

static uint32_t visit_count(const struct eski_visits *visits) {
    const struct esk_broker *broker = visits->home->broker;
    return visits->reaches_all ? broker->shard_count : broker->journal_count;
}

static void home_run(struct esk_mail *mail) {
    struct eski_visits *visits = ESK_CONTAINER(mail, struct eski_visit, mail)->visits;
    ESK_ASSERT(visits->waiting > 0);
    if (--visits->waiting == 0) {
        eski_operation_end(visits->home);
        free(visits->mails);
        visits->mails = NULL;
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
            eski_post(visits->home, mail, home_run);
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

void eski_visits_start(struct eski_visits *visits) {
    struct esk_broker *broker = visits->home->broker;
    uint32_t count = visit_count(visits);
    struct eski_visit *mails = esk_alloc_zeroed(count, sizeof(*mails));
    visits->mails = mails;
    uint32_t first_ones = visits->one_by_one ? 1 : count;
    visits->waiting = first_ones;
    eski_operation_begin(visits->home);
    for (uint32_t i = 0; i < count; i++) {
        mails[i].visits = visits;
        mails[i].shard = &broker->shards[i];
    }
    for (uint32_t i = 0; i < first_ones; i++) {
        eski_post(mails[i].shard, &mails[i].mail, visit_run);
    }
}
