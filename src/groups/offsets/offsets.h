/* SPDX-License-Identifier: Apache-2.0 */
/* The replicated state machine of one offset partition, the counterpart of a partition of Kafka's
 * __consumer_offsets. It holds groups with their committed offsets and members, and transactional
 * ids.
 *
 * A group belongs to the partition that its name hashes to (FNV-1a), and that partition's leader is
 * the group's coordinator. Topics are identified by id, so a recreated topic inherits no offset.
 * The state is owned by one event loop. */
#pragma once

#include "base/map.h"
#include "base/sorted_names.h"
#include "groups/membership.h"
#include "groups/offsets/commits.h"
#include "groups/offsets/queue_schedules.h"
#include "groups/offsets/staged.h"
#include "groups/offsets/tombstones.h"
#include "model/entries.h"
#include "partition/partition.h"
#include "transactions/table.h"

#include <stdatomic.h>

#define ESK_COMMITTERS_MAX 16

/* The replicated state of a group, which only applied entries change. A group that has never had
 * members exists only while it has committed offsets. Any other group exists until it is
 * deleted. */
struct esk_consumer_group_state {
    /* The classic generation or the group epoch; 0 if the group never had members. */
    uint64_t generation;
    struct esk_membership membership; /* Used by a server-assigned group. */
    /* The metadata of a classic group (classic/metadata.h), or nullptr for other groups. */
    struct esk_block *classic_metadata;
    int64_t metadata_ms; /* When the classic metadata or a member state was last written. */
    struct esk_commits commits;
    /* A share group has one row for each topic, with partition 0. Its `offset` is the number of
     * partitions that the topic had when the group began to read it. A consumer group has such a
     * row only if the topic had grown by then (broker/groups/added_partitions.c). */
    struct esk_commits started_topics;
    struct esk_commits source_commits; /* See source_commits.h. */
    struct esk_buffer awaited_topics;  /* See awaited_topics.h. */
    bool is_queue;                     /* The group is a share group. */
    bool has_safe_defaults;            /* The share group is from release 0.11 or later. */
    /* A share group's delivery state of unfinished records, one row (window) for each partition;
     * see queue_rows.h. */
    struct esk_commits windows;
    /* The lookup indexes of a share group's large windows (queues/index.h). */
    struct esk_commits window_indexes;
    struct esk_stored_schedules schedules; /* A share group's delayed jobs. */
    /* A share group's totals in each partition. `offset` counts the dead records, and `time_ms` the
     * offsets that retention removed before they were finished. A seek keeps the totals. */
    struct esk_commits queue_totals;
    /* In each partition, `offset` counts the offsets that were deleted before the group had read
     * them. These rows are not replicated: only the coordinator adds to them
     * (broker/progress/overtaken.c). */
    struct esk_commits removed;
    struct esk_commits notes;                /* See notes.h. */
    uint64_t committers[ESK_COMMITTERS_MAX]; /* See esk_consumer_group_note_committer. */
    size_t name_size;
    char name[]; /* NUL-terminated. */
};

/* Is told of each change to the committed offsets while an entry is applied. A callback may remove
 * the observer, but must not change the state otherwise. */
struct esk_offsets_observer {
    /* A change whose offset is ESK_NO_COMMIT has removed the commit. */
    void (*committed)(struct esk_offsets_observer *observer,
                      const struct esk_consumer_group_state *group,
                      const struct esk_committed *changes, size_t count);
    /* The group still has its commits during the call. */
    void (*group_deleted)(struct esk_offsets_observer *observer,
                          const struct esk_consumer_group_state *group);
    void (*topic_dropped)(struct esk_offsets_observer *observer, uint64_t topic);
    void (*destroy)(struct esk_offsets_observer *observer); /* The state is cleared or freed. */
};

struct esk_offsets {
    struct esk_state_machine machine;
    struct esk_map groups;
    struct esk_sorted_names group_names;
    struct esk_transaction_table transactions;
    struct esk_staged staged;
    struct esk_tombstones tombstones;
    /* The offsets of topics that running groups no longer read age from this time at the earliest.
     * It is 0 until the first such offset is found. */
    int64_t expiry_started_ms;
    struct esk_offsets_observer *observer; /* Owned; may be nullptr. */
    size_t bytes; /* The memory used by the groups and their commits, excluding members. */
    size_t member_state_bytes;
    size_t assignment_bytes; /* The memory used by memberships, excluding member states. */
};

void esk_offsets_init(struct esk_offsets *offsets);
void esk_offsets_fini(struct esk_offsets *offsets);

/* Returns the group, or nullptr if it is unknown. The pointer is valid until the next entry is
 * applied. */
const struct esk_consumer_group_state *esk_offsets_group(const struct esk_offsets *offsets,
                                                         struct esk_slice name);
/* Returns the group at this index of offsets->group_names. */
const struct esk_consumer_group_state *esk_offsets_group_at(const struct esk_offsets *offsets,
                                                            size_t index);
/* Sets *commits to the group's commits, sorted by topic id and partition, and returns their number
 * (0 for an unknown group). The array is valid until the next entry is applied. */
size_t esk_offsets_find(const struct esk_offsets *offsets, struct esk_slice group,
                        const struct esk_committed **commits);

/* Calls `visit` for every group, in no particular order. */
void esk_offsets_each(const struct esk_offsets *offsets,
                      void (*visit)(void *context, const struct esk_consumer_group_state *group),
                      void *context);
static inline struct esk_slice
esk_consumer_group_name(const struct esk_consumer_group_state *group) {
    return esk_slice(group->name, group->name_size);
}
/* Returns the group's classic metadata, or an empty slice if `group` is nullptr or has none. */
static inline struct esk_slice
esk_consumer_group_classic_metadata(const struct esk_consumer_group_state *group) {
    return group == nullptr || group->classic_metadata == nullptr
               ? esk_slice(nullptr, 0)
               : esk_slice(group->classic_metadata->data, group->classic_metadata->size);
}
/* Returns whether the group has a committed offset for the topic. */
bool esk_consumer_group_reads(const struct esk_consumer_group_state *group, uint64_t topic);

/* Returns the offset partition, out of `count`, that the group belongs to. */
uint32_t esk_offsets_partition(struct esk_slice group, uint32_t count);

/* The functions below build the payloads of log entries. The caller owns the returned blocks. */
struct esk_block *esk_offsets_commit_payload(struct esk_slice group,
                                             const struct esk_committed *changes, size_t count);
struct esk_block *esk_offsets_copy_payload(struct esk_slice group,
                                           const struct esk_committed *changes, size_t count);
struct esk_block *esk_offsets_classic_metadata_payload(struct esk_slice group, uint32_t generation,
                                                       int64_t time_ms,
                                                       struct esk_slice classic_metadata);
struct esk_block *esk_offsets_drop_payload(uint64_t topic);
/* The same with the topic's name, which the tombstones of its commits need. The topic's share
 * groups then await a new topic of that name. */
struct esk_block *esk_offsets_named_drop_payload(uint64_t topic, struct esk_slice name);
/* Builds the entry that installs a membership as `generation`. If a topic deletion has raised the
 * group's generation meanwhile, applying the entry uses a later generation. May be called on any
 * thread. */
struct esk_block *esk_offsets_assign_payload(struct esk_slice group, uint64_t generation,
                                             const struct esk_membership *membership);
/* Builds the entry for a membership that has group metadata. Member states and group metadata that
 * are shared with `before` are omitted. May be called on any thread. */
struct esk_block *esk_offsets_server_assigned_payload(struct esk_slice group, uint64_t generation,
                                                      int64_t time_ms,
                                                      const struct esk_membership *membership,
                                                      const struct esk_membership *before,
                                                      bool is_new_generation);
struct esk_block *esk_offsets_delete_payload(struct esk_slice group);
struct esk_block *esk_offsets_purge_payload(struct esk_slice group);
struct esk_block *esk_offsets_override_payload(struct esk_slice group,
                                               const struct esk_committed *changes, size_t count);
struct esk_block *esk_offsets_topic_started_payload(struct esk_slice group, bool is_queue,
                                                    uint64_t topic, uint32_t partition_count);

struct esk_block *esk_offsets_expiry_started_payload(int64_t time_ms);
struct esk_block *esk_offsets_expired_payload(struct esk_slice group,
                                              const struct esk_committed *commits, size_t count);

struct esk_block *esk_offsets_reset_payload(uint64_t topic, const uint64_t *starts, uint32_t count);
