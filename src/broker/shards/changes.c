/* SPDX-License-Identifier: Apache-2.0 */
/* The line of catalogue changes. An answer waits until every copy has the change, since the
 * client's next request may come to any shard. */
#include "broker/shards/changes.h"

#include "broker/shards/visits_private.h"

#include "base/assert.h"

#include <stdlib.h>

static const struct esk_change_work no_work;

/* A change on its way; shard 0's from its first mail on. */
struct esk_applied_change {
    struct esk_mail mail;
    struct esk_link link; /* in the line */
    struct esk_broker_shard *home;
    struct esk_broker_shard *zero;
    struct esk_change *change; /* NULL once it was answered: it is the caller's again */
    const struct esk_change_work *work;
    bool frees_room;
    struct esk_submit submit;
    struct esk_block *payload;
    struct esk_catalogue_change entry; /* as the payload has it */
    struct esk_topic_cursor *shared;   /* from shard 0's catalogue to the copies */
    struct eski_visits copies;         /* home: set when they begin */
};

/* --- the answer --- */

/* It outlives the change on its way, which may still wait for the disk. */
struct answer {
    struct esk_mail mail;
    struct esk_broker_shard *home;
    struct esk_change *change;
    enum esk_err err;
    struct esk_error error;
};

static void answer_run(struct esk_mail *mail) {
    struct answer *answer = ESK_CONTAINER(mail, struct answer, mail);
    struct esk_change *change = answer->change;
    enum esk_err err = answer->err;
    change->error = answer->error;
    eski_operation_end(answer->home);
    free(answer);
    change->done(change, err);
}

/* Once; later calls find nobody who waits. */
static void answer_change(struct esk_applied_change *applied, enum esk_err err,
                          const struct esk_error *error) {
    if (applied->change == NULL) {
        return;
    }
    struct answer *answer = esk_alloc_zeroed(1, sizeof(*answer));
    answer->home = applied->home;
    answer->change = applied->change;
    answer->err = err;
    if (err != ESK_OK) {
        answer->error = *error;
    }
    applied->change = NULL;
    eski_post(applied->home, &answer->mail, answer_run);
}

static void end_change(struct esk_applied_change *applied, enum esk_err err,
                       const struct esk_error *error) {
    answer_change(applied, err, error);
    eski_operation_end(applied->zero);
    esk_block_release(applied->payload);
    free(applied);
}

static void start_next(struct esk_broker_shard *zero);

static void complete_change(struct esk_applied_change *applied) {
    struct esk_broker_shard *zero = applied->zero;
    bool held_line = applied->work->holds_line;
    end_change(applied, ESK_OK, NULL);
    if (held_line) {
        zero->changing = false;
        start_next(zero);
    }
}

/* --- copies --- */

static void tell_copy(const struct esk_applied_change *applied, struct esk_broker_shard *shard) {
    if (applied->work->in_copy != NULL) {
        applied->work->in_copy(shard, &applied->entry);
    }
}

static enum eski_visited copy_change(struct eski_visits *visits, struct esk_broker_shard *shard) {
    const struct esk_applied_change *applied =
        ESK_CONTAINER(visits, struct esk_applied_change, copies);
    if (shard != applied->zero) {
        struct esk_slice payload = esk_slice(applied->payload->data, applied->payload->size);
        ESK_ASSERT(esk_catalogue_apply(&shard->catalogue, payload, applied->shared, NULL) ==
                   ESK_OK);
        tell_copy(applied, shard);
    }
    return ESKI_VISIT_DONE;
}

static void copies_done(struct eski_visits *visits) {
    struct esk_applied_change *applied = ESK_CONTAINER(visits, struct esk_applied_change, copies);
    if (applied->work->behind_copies != NULL) {
        applied->work->behind_copies(applied);
    } else {
        complete_change(applied);
    }
}

static void copy_to_all(struct esk_applied_change *applied) {
    applied->shared = esk_catalogue_shared(&applied->zero->catalogue, &applied->entry);
    tell_copy(applied, applied->zero);
    applied->copies.home = applied->zero;
    applied->copies.visit = copy_change;
    applied->copies.done = copies_done;
    eski_visits_start(&applied->copies);
}

void esk_applied_change_continue(struct esk_applied_change *applied) {
    ESK_ASSERT(esk_executor_is_current(&applied->zero->loop->executor));
    if (applied->copies.home == NULL) {
        copy_to_all(applied);
    } else {
        complete_change(applied);
    }
}

struct esk_broker_shard *esk_applied_change_shard(const struct esk_applied_change *applied) {
    return applied->zero;
}

const struct esk_catalogue_change *
esk_applied_change_entry(const struct esk_applied_change *applied) {
    return &applied->entry;
}

/* --- the line --- */

static void entry_done(struct esk_submit *submit, enum esk_err err) {
    struct esk_applied_change *applied = ESK_CONTAINER(submit, struct esk_applied_change, submit);
    struct esk_broker_shard *zero = applied->zero;
    zero->changing = err == ESK_OK && applied->work->holds_line;
    if (err != ESK_OK) {
        struct esk_error error;
        eski_explain(err, &error);
        end_change(applied, err, &error);
    } else if (applied->work->before_copies != NULL) {
        applied->work->before_copies(applied);
    } else {
        copy_to_all(applied);
    }
    start_next(zero);
}

static void entry_late(struct esk_submit *submit) {
    struct esk_error error;
    eski_explain(ESK_ERR_AGAIN, &error);
    answer_change(ESK_CONTAINER(submit, struct esk_applied_change, submit), ESK_ERR_AGAIN, &error);
}

/* Makes the entry, unless the change is refused or needs none. */
static void decide(struct esk_applied_change *applied) {
    struct esk_broker_shard *zero = applied->zero;
    struct esk_catalogue_change entry = {0};
    struct esk_error error;
    enum esk_err err = applied->change->decide(applied->change, &zero->catalogue, &entry, &error);
    if (err != ESK_OK || entry.kind == 0) {
        end_change(applied, err, &error);
        return;
    }
    zero->changing = true;
    applied->payload = esk_catalogue_payload(&entry);
    ESK_ASSERT(esk_catalogue_decode(esk_slice(applied->payload->data, applied->payload->size),
                                    &applied->entry, NULL) == ESK_OK);
    applied->submit = (struct esk_submit){
        .kind = ESK_ENTRY_CATALOGUE,
        .strict = true,
        .frees_room = applied->frees_room,
        .block = esk_block_retain(applied->payload),
        .done = entry_done,
        .late = entry_late,
    };
    esk_partition_submit(esk_shard_find(zero->log, ESK_CATALOGUE_GROUP), &applied->submit);
}

static void start_next(struct esk_broker_shard *zero) {
    struct esk_link *link;
    while (!zero->changing && (link = esk_list_first(&zero->changes)) != NULL) {
        esk_list_remove(link);
        decide(ESK_CONTAINER(link, struct esk_applied_change, link));
    }
}

static void arrive(struct esk_mail *mail) {
    struct esk_applied_change *applied = ESK_CONTAINER(mail, struct esk_applied_change, mail);
    eski_operation_begin(applied->zero);
    esk_list_append(&applied->zero->changes, &applied->link);
    start_next(applied->zero);
}

void esk_change_submit(struct esk_broker_shard *shard, struct esk_change *change) {
    ESK_ASSERT(esk_executor_is_current(&shard->loop->executor));
    struct esk_applied_change *applied = esk_alloc_zeroed(1, sizeof(*applied));
    applied->home = shard;
    applied->zero = &shard->broker->shards[0];
    applied->change = change;
    applied->work = change->work != NULL ? change->work : &no_work;
    applied->frees_room = change->frees_room;
    eski_operation_begin(shard);
    eski_post(applied->zero, &applied->mail, arrive);
}

void esk_broker_await_revision(struct esk_broker_shard *shard, struct esk_revision_wait *wait) {
    ESK_ASSERT(wait->revision > shard->revision);
    struct esk_link *before = shard->revision_waits.previous;
    while (before != &shard->revision_waits &&
           ESK_CONTAINER(before, struct esk_revision_wait, link)->revision > wait->revision) {
        before = before->previous;
    }
    esk_list_prepend(before, &wait->link);
}
