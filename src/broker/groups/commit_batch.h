/* SPDX-License-Identifier: Apache-2.0 */
/* Changes many committed offsets of one group with a single log entry. */
#pragma once

#include "broker/groups/request.h"
#include "groups/classic/classic.h"
#include "groups/offsets/commits.h"

/* The most items in a batch if they have no metadata; metadata lowers the limit. */
#define ESK_COMMIT_BATCH_MAX 200000

/* Determines who may make the change and how it can fail. */
enum esk_commit_rule : uint8_t {
    /* Any caller may commit, and the batch is atomic. Fails with ESK_ERR_CONFLICT if the group has
     * classic members. If the batch names a member, it fails with ESK_ERR_NOT_HELD rather than
     * lower the offset of a partition that this member does not have. */
    ESK_COMMIT_PLAIN,
    /* Kafka's OffsetCommit rule: the caller must be a member of the current generation, or pass a
     * negative generation while the group has no members. Fails with ESK_ERR_NOT_FOUND if the
     * caller claims to be a member of an unknown group. */
    ESK_COMMIT_FENCED,
    /* An atomic compare-and-set. The group must exist (else ESK_ERR_NOT_FOUND). It must have no
     * members, and its commits must equal the items' `previous` (else ESK_ERR_CONFLICT). */
    ESK_COMMIT_SEEK,
    /* Removes commits from a group that must exist (else ESK_ERR_NOT_FOUND). An item fails with
     * ESK_ERR_GROUP_READS_TOPIC if a member subscribes to its topic. The batch fails with
     * ESK_ERR_CONFLICT if the members are not consumers, because their subscriptions are
     * unknown. */
    ESK_COMMIT_REMOVAL,
};

struct esk_commit_item {
    struct esk_slice topic;
    uint32_t partition;
    int32_t leader_epoch; /* -1 if unknown. */
    /* ESK_NO_COMMIT removes the commit. Under ESK_COMMIT_FENCED it is Kafka's signed offset. */
    uint64_t offset;
    union {
        uint64_t previous; /* For a seek: the expected current commit, or ESK_NO_COMMIT. */
        /* For ESK_COMMIT_PLAIN: the topic that `offset` belongs to, or 0 for the one that has the
         * name now. The item is skipped if that topic was deleted. */
        uint64_t topic_id;
    };
    struct esk_slice metadata;
    /* Input and output. An item that already has an error is skipped. ESK_ERR_NOT_FOUND means an
     * unknown topic or partition, and ESK_ERR_TOO_LARGE means that the metadata is too long. */
    enum esk_err err;
};

struct esk_commit_batch {
    struct esk_group_request request;
    enum esk_commit_rule rule;
    struct esk_member_identity member; /* ESK_COMMIT_PLAIN uses only the id. */
    /* The request's version predates member epochs, so it fails with ESK_ERR_VERSION for a member
     * of the consumer or streams protocol. Needs no_forwarding. */
    bool is_classic_only;
    uint64_t committer;            /* See esk_consumer_group_note_committer. Needs no_forwarding. */
    bool needs_heartbeat;          /* See esk_classic_admit_commit. Needs no_forwarding. */
    bool finds_offsets_view;       /* Items may name __consumer_offsets. Needs no_forwarding. */
    int64_t retention_ms;          /* As in struct esk_committed. */
    bool is_dry_run;               /* Validates the batch without writing it. */
    struct esk_commit_item *items; /* If a partition is listed twice, the last item wins. */
    size_t count;
    /* For a transactional commit: the producer, and the transaction's serial number. If `serial` is
     * above 0, the commits are staged (stored but not in effect) until that transaction ends. The
     * group's offset partition must have been added to the transaction. A transactional commit that
     * names no member is not fenced. */
    uint64_t producer_id, serial;
};

/* Commits the batch, which is durable when `done` reports success. Fails with ESK_ERR_TOO_LARGE if
 * the batch does not fit into an entry. Fails with ESK_ERR_LIMIT if there is no memory for new
 * commits. Existing commits can then still be updated; if a Kafka batch outside a transaction has
 * both kinds, only the new items get that error. */
void esk_broker_commit_batch(struct esk_broker_shard *shard, struct esk_commit_batch *batch);
