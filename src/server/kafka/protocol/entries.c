/* SPDX-License-Identifier: Apache-2.0 */
/* Runs a request's entries in rounds; see entries.h. */
#include "server/kafka/protocol/entries.h"

#include "base/list.h"
#include "base/time_units.h"
#include "server/connection/connection.h"
#include "server/kafka/protocol/steps.h"

/* An entry that fails sooner has not waited for a majority. It was refused, for example because
 * another node coordinates its group, and that says nothing about the other entries. */
#define WAITED_NS ESK_NS_PER_S

struct eski_entry_slot {
    struct eski_entry_slot *next;
    uint64_t subject;
    void *state;
};

static struct esk_loop *loop_of(const struct esk_kafka_entries *entries) {
    return esk_broker_shard_loop(entries->call->broker);
}

static void await_current_entry(struct esk_kafka_call *) {
}

bool esk_kafka_entries_are_expedited(const struct esk_kafka_entries *entries) {
    return entries->call->expedite == nullptr; /* Expediting a call clears its callback. */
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
        esk_error_set(&entries->refusal, ESK_ERR_UNAVAILABLE,
                      "this entry was not started, because %s; send it again",
                      is_stopping ? "the broker is stopping" : "the request was cut short");
    }
}

void *esk_kafka_entries_state(struct esk_kafka_entries *entries, size_t size) {
    if (*entries->free_slot == nullptr) {
        *entries->free_slot = esk_kafka_alloc(entries->call, 1, sizeof(struct eski_entry_slot));
        (*entries->free_slot)->state = esk_kafka_alloc(entries->call, 1, size);
    }
    return (*entries->free_slot)->state;
}

bool esk_kafka_entries_postpone(struct esk_kafka_entries *entries) {
    entries->is_postponed = entries->running > 0;
    return entries->is_postponed;
}

bool esk_kafka_entries_postpone_repeat(struct esk_kafka_entries *entries, uint64_t subject) {
    uint64_t *word = &entries->subject_bits[subject / 64 % (sizeof(entries->subject_bits) / 8)];
    const uint64_t bit = UINT64_C(1) << subject % 64;
    for (const struct eski_entry_slot *slot = entries->slots;
         (*word & bit) != 0 && slot != *entries->free_slot; slot = slot->next) {
        entries->is_postponed |= slot->subject == subject;
    }
    *word |= bit;
    (*entries->free_slot)->subject = subject;
    return entries->is_postponed;
}

/* Counts the operation that has just begun. Returns whether the round may have another. */
static bool occupy_slot(struct esk_kafka_entries *entries) {
    entries->running++;
    entries->free_slot = &(*entries->free_slot)->next;
    return entries->running < entries->width && entries->index + 1 < entries->count &&
           (*entries->free_slot != nullptr || esk_kafka_charge_concurrent(entries->call));
}

/* During a round, `index` is that of its last entry. */
void esk_kafka_entries_run(struct esk_kafka_entries *entries) {
    const bool is_serial = entries->width == 1;
    const int32_t end = entries->index + ESK_KAFKA_STEP_ENTRIES;
    entries->began_ns = esk_loop_now_ns(loop_of(entries));
    entries->free_slot = &entries->slots;
    entries->is_postponed = false;
    memset(entries->subject_bits, 0, sizeof(entries->subject_bits));
    for (; entries->index < entries->count && entries->index < end; entries->index++) {
        check_interruption(entries);
        if (entries->refusal.code != ESK_OK) {
            if (entries->ops->skip != nullptr) {
                entries->ops->skip(entries);
            }
        } else if (entries->ops->begin(entries)) {
            if (is_serial || !occupy_slot(entries)) {
                return; /* A serial entry may have ended the call already. */
            }
        } else if (entries->is_postponed) {
            break;
        }
    }
    if (entries->running > 0) {
        entries->index--;
    } else if (entries->index < entries->count) {
        esk_post(&loop_of(entries)->executor, &entries->mail);
    } else {
        entries->ops->finish(entries);
    }
}

void esk_kafka_entries_run_after(struct esk_kafka_entries *entries, enum esk_err err) {
    entries->has_waited = true;
    check_interruption(entries);
    if (err != ESK_OK) {
        esk_error_set(&entries->refusal, err, "%s", esk_err_meaning(err));
    }
    esk_kafka_entries_run(entries);
}

void esk_kafka_entries_resume(struct esk_kafka_entries *entries, enum esk_err err) {
    bool lacks_leader = err == ESK_ERR_NO_QUORUM || err == ESK_ERR_OUTCOME_UNKNOWN ||
                        err == ESK_ERR_NOT_LEADER || err == ESK_ERR_UNAVAILABLE;
    if (lacks_leader && esk_loop_now_ns(loop_of(entries)) - entries->began_ns >= WAITED_NS) {
        esk_error_set(
            &entries->refusal, ESK_ERR_NO_QUORUM,
            "this entry was not started, because too few nodes have answered for an earlier "
            "one; send it again");
    }
    entries->has_waited = true;
    if (entries->width > 1 && --entries->running > 0) {
        return;
    }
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
    entries->width = 1;
    entries->slots = nullptr;
    entries->mail.run = on_next_step;
    call->expedite = await_current_entry;
}
