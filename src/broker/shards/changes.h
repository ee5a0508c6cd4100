/* SPDX-License-Identifier: Apache-2.0 */
/* Changing the catalogue: a change waits in line in shard 0, where it is decided against the state
 * that it will meet, becomes one entry of group 0, and is carried to every shard's copy. What the
 * entry is about is known to those who submit it alone. */
#ifndef ESK_BROKER_SHARDS_CHANGES_H
#define ESK_BROKER_SHARDS_CHANGES_H

#include "broker/shards/shards.h"
#include "catalogue/catalogue.h"

struct esk_applied_change;

/* What else comes with a change; each may be NULL. An applied change is worked on to its end, even
 * if who asked for it had to be answered before: so these see no struct esk_change. */
struct esk_change_work {
    /* In shard 0's loop, where the entry was just applied: before the other shards see it. Ends in
     * esk_applied_change_continue, as the last one. */
    void (*before_copies)(struct esk_applied_change *applied);
    /* In each shard's loop, shard 0's first: its catalogue has the change. */
    void (*in_copy)(struct esk_broker_shard *shard, const struct esk_catalogue_change *entry);
    /* In shard 0's loop: every shard has it, and `done` has not been called. */
    void (*behind_copies)(struct esk_applied_change *applied);
    bool holds_line; /* the next change waits until this one has ended, not only for its entry */
};

/* The caller's; must stay until `done`. Any shard may begin one. */
struct esk_change {
    /* In shard 0's loop, at this change's turn; must not touch what the caller's loop owns, but for
     * what it set before and does not change until `done`. Fills *entry, whose slices are borrowed
     * until the call has returned and the payload is built, or refuses. ESK_OK with entry->kind 0:
     * nothing is to be written. */
    enum esk_err (*decide)(struct esk_change *change, const struct esk_catalogue *catalogue,
                           struct esk_catalogue_change *entry, struct esk_error *error);
    const struct esk_change_work *work; /* NULL: none */
    /* In the caller's loop, once, never inside the starting call: the change is durable and in
     * every shard's copy, or it failed. ESK_ERR_AGAIN: the disk became full within the write; it
     * may be written once there is room. */
    void (*done)(struct esk_change *change, enum esk_err err);
    bool frees_room;        /* goes on when the disk is full */
    struct esk_error error; /* out */
};
void esk_change_submit(struct esk_broker_shard *shard, struct esk_change *change);

/* An applied change, in shard 0's loop. */
struct esk_broker_shard *esk_applied_change_shard(const struct esk_applied_change *applied);
const struct esk_catalogue_change *
esk_applied_change_entry(const struct esk_applied_change *applied); /* until it continues */
void esk_applied_change_continue(struct esk_applied_change *applied);

/* Called once, when shard->revision has risen to this one, which it must be below. Ended before
 * that by esk_list_remove. */
struct esk_revision_wait {
    struct esk_link link;
    uint64_t revision;
    void (*reached)(struct esk_revision_wait *wait);
};
void esk_broker_await_revision(struct esk_broker_shard *shard, struct esk_revision_wait *wait);

#endif
