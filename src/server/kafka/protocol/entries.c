/* SPDX-License-Identifier: Apache-2.0 */
/* Runs a request's entries one at a time; see entries.h. */
#include "server/kafka/protocol/entries.h"

#include "base/list.h"
#include "base/time_units.h"
#include "server/connection/connection.h"
#include "server/kafka/protocol/steps.h"

/* An entry that fails sooner has not waited for a majority. It was refused, for example because
 * another node coordinates its group, and that says nothing about the other entries. */
#define WAITED_NS ESK_NS_PER_S

static struct esk_loop *loop_of(const struct esk_kafka_entries *entries) {
    return esk_broker_shard_loop(entries->call->broker);
}

static void await_current_entry(struct esk_kafka_call *call) {
    (void)call;
}

bool esk_kafka_entries_are_expedited(const struct esk_kafka_entries *entries) {
    return entries->call->expedite == NULL; /* Expediting a call clears its callback. */
}

/* A request that has only computed so far is not interrupted. */
static void check_interruption(struct esk_kafka_entries *entries) {
    if (entries->refusal.code != ESK_OK || !entries->has_waited) {
        return;
    }
    bool is_stopping = esk_connection_stopping(entries->call->session->connection);
    bool may_end = entries->ops->has_costly_entries || entries->index >= ESK_KAFKA_STEP_ENTRIES;
    if (is_stopping || (may_end && esk_kafka_entries_are_expedited(entries))) {
        entries->is_interrupted = true;
        esk_fail(&entries->refusal, ESK_ERR_UNAVAILABLE,
                 "this entry was not started, because %s; send it again",
                 is_stopping ? "the broker is stopping" : "the request was cut short");
    }
}

void esk_kafka_entries_run(struct esk_kafka_entries *entries) {
    entries->began_ns = esk_loop_now_ns(loop_of(entries));
    for (int32_t first = entries->index; entries->index < entries->count; entries->index++) {
        if (entries->index - first == ESK_KAFKA_STEP_ENTRIES) {
            esk_post(&loop_of(entries)->executor, &entries->mail);
            return;
        }
        check_interruption(entries);
        if (entries->refusal.code == ESK_OK) {
            if (entries->ops->begin(entries)) {
                return;
            }
        } else if (entries->ops->skip != NULL) {
            entries->ops->skip(entries);
        }
    }
    entries->ops->finish(entries);
}

void esk_kafka_entries_run_after(struct esk_kafka_entries *entries, enum esk_err err) {
    entries->has_waited = true;
    check_interruption(entries);
    if (err != ESK_OK) {
        esk_fail(&entries->refusal, err, "%s", esk_err_meaning(err));
    }
    esk_kafka_entries_run(entries);
}

void esk_kafka_entries_resume(struct esk_kafka_entries *entries, enum esk_err err) {
    bool lacks_leader = err == ESK_ERR_NO_QUORUM || err == ESK_ERR_OUTCOME_UNKNOWN ||
                        err == ESK_ERR_NOT_LEADER || err == ESK_ERR_UNAVAILABLE;
    if (lacks_leader && esk_loop_now_ns(loop_of(entries)) - entries->began_ns >= WAITED_NS) {
        esk_fail(&entries->refusal, ESK_ERR_NO_QUORUM,
                 "this entry was not started, because too few nodes have answered for an earlier "
                 "one; send it again");
    }
    entries->has_waited = true;
    entries->index++;
    esk_kafka_entries_run(entries);
}

static void on_next_step(struct esk_mail *mail) {
    esk_kafka_entries_run(ESK_CONTAINER(mail, struct esk_kafka_entries, mail));
}

void esk_kafka_entries_init(struct esk_kafka_entries *entries, struct esk_kafka_call *call,
                            const struct esk_kafka_entries_ops *ops, int32_t count) {
    entries->call = call;
    entries->ops = ops;
    entries->index = 0;
    entries->count = count;
    entries->mail.run = on_next_step;
    call->expedite = await_current_entry;
}
