/* SPDX-License-Identifier: Apache-2.0 */
/* A group of Kafka's classic protocol (JoinGroup and SyncGroup): members join, the group leader
 * computes the assignment, and the broker relays it as opaque bytes. This is a pure state machine
 * without clock, disk or threads. Its owner passes in calls and the time, and after each step
 * checks whether the classic metadata must be stored and when the next tick is due.
 *
 *     EMPTY -> JOINING -> SYNCING -> STABLE     any change of members leads back to JOINING
 *
 * An assignment, or a static member's new id in a stable group, is sent only after metadata that
 * contains it is durable. All members share a protocol. Every call is answered exactly once. */
#pragma once

#include "base/list.h"
#include "base/map.h"
#include "groups/classic/metadata.h"
#include "groups/rebalance_history.h"

/* The most bytes for one group's members, whose metadata must fit into one log entry. */
#define ESK_CLASSIC_BYTES_MAX (15u << 20)
#define ESK_CLASSIC_NEVER UINT64_MAX

enum esk_group_phase : uint8_t {
    ESK_GROUP_EMPTY,
    ESK_GROUP_JOINING, /* Waits for the members to rejoin (Kafka's PreparingRebalance). */
    /* Waits for the leader's assignment and then for it to be durable (CompletingRebalance). */
    ESK_GROUP_SYNCING,
    ESK_GROUP_RECONCILING, /* Server-assigned groups only: partitions are moving between members. */
    /* Streams groups only: there are no tasks yet, for example because topics are missing. */
    ESK_GROUP_NOT_READY,
    ESK_GROUP_STABLE,
};

/* The member identity that a call presents. */
struct esk_member_identity {
    struct esk_slice id;          /* Empty if the member has no id yet. */
    struct esk_slice instance_id; /* nullptr data unless the member is static. */
    int32_t generation;
};

/* An element of the member lists in the leader's JoinGroup response, the leader's SyncGroup request
 * and a LeaveGroup request. */
struct esk_classic_peer {
    struct esk_slice id;
    struct esk_slice instance_id;
    struct esk_slice bytes;  /* The member's metadata (join) or assignment (sync). */
    struct esk_slice reason; /* For a leave: the client's own words. */
    enum esk_err err;        /* Output of a leave: the result for this member. */
};

struct esk_classic_join {
    struct esk_slice client_id;
    struct esk_slice host;
    struct esk_slice reason; /* The client's own words; may be empty. */
    uint32_t session_timeout_ms;
    uint32_t rebalance_timeout_ms;
    const struct esk_member_protocol *protocols;
    uint32_t protocol_count;
    /* If set, a new member first gets MEMBER_ID_REQUIRED and an id to join with (KIP-394). */
    bool asks_for_id;
    bool can_skip_assignment; /* The client understands SkipAssignment (KIP-814). */
    uint8_t random[16];       /* Random bytes for a new member id. */
};

struct esk_classic_answer {
    /* Holds the data that the other fields of this struct point to. The caller frees the arena. */
    struct esk_arena arena;
    struct esk_slice member_id; /* Also set with ESK_ERR_MEMBER_ID_REQUIRED. */
    int32_t generation;
    struct esk_slice protocol_type;
    struct esk_slice protocol;
    struct esk_slice leader;
    bool skips_assignment;
    struct esk_classic_peer *members; /* Set only for the group leader. */
    uint32_t member_count;
    struct esk_slice assignment;
};

enum esk_classic_action {
    ESK_CLASSIC_JOIN,
    ESK_CLASSIC_SYNC,
    ESK_CLASSIC_HEARTBEAT,
    ESK_CLASSIC_LEAVE
};

/* One request. The caller owns the call and everything that it points to, and keeps both alive
 * until the call is answered. */
struct esk_classic_call {
    enum esk_classic_action action;
    struct esk_member_identity member; /* Unused in a leave. */
    /* For a join or a sync. In a sync, nullptr data matches any type. */
    struct esk_slice protocol_type;
    struct esk_slice protocol; /* For a sync. nullptr data matches any protocol. */
    struct esk_classic_join join;
    /* The assignments in the leader's sync, or the members in a leave. */
    struct esk_classic_peer *peers;
    uint32_t peer_count;
    uint64_t connection;              /* Identifies the client's connection; 0 if unknown. */
    struct esk_classic_answer answer; /* Must be zeroed initially. */
};

struct esk_classic;

/* The callbacks, settings and memory budget that all classic groups of one coordinator share. */
struct esk_classic_host {
    /* Completes a call. It runs inside a step, possibly the step of another call, and must not call
     * back into the group. */
    void (*answer)(struct esk_classic_call *call, enum esk_err err);
    /* Is told why the group rebalances, without the event's time. May be nullptr. */
    void (*on_event)(struct esk_classic *group, struct esk_rebalance_event *event);
    /* An empty group's first rebalance waits this long after each new member for more to join. */
    uint64_t initial_delay_ms;
    /* The memory used by all members. A new member that would exceed bytes_max gets
     * ESK_ERR_UNAVAILABLE. */
    size_t bytes;
    size_t bytes_max;
};

struct esk_classic_member {
    struct esk_link link;
    struct esk_classic_member_metadata about; /* Points into `bytes`. */
    struct esk_block *bytes; /* The member as it is encoded in the classic metadata. */
    /* When the member's session expires. A member with a waiting call is not evicted. */
    uint64_t session_expires_ms;
    struct esk_classic_call *waiting; /* The member's unanswered join or sync, or nullptr. */
    bool is_pending; /* The member was given an id but has not joined with that id yet. */
    /* In JOINING, the member has rejoined. In later phases, the member has sent its sync. */
    bool has_reported;
    /* The member was loaded from the log, and has not renewed its session at this coordinator. */
    bool is_inherited;
};

/* A classic group. The code that owns the group may read these fields directly. */
struct esk_classic {
    struct esk_classic_host *host;
    enum esk_group_phase phase;
    int32_t generation;
    struct esk_buffer protocol_type;
    struct esk_buffer protocol; /* The protocol selected for this generation. */
    /* The joined members, with the leader first. `expected` lists the pending members. */
    struct esk_link members;
    struct esk_link expected;
    uint32_t member_count;
    struct esk_map by_id; /* Contains both joined and pending members. */
    struct esk_map by_instance;
    size_t bytes;
    uint64_t now_ms;        /* The time that the caller passed to the current step or tick. */
    uint64_t due_ms;        /* The earliest time at which esk_classic_tick has work to do. */
    uint64_t phase_ends_ms; /* The deadline for members to join or sync in the current phase. */
    /* During the initial rebalance delay, the latest time to which it may be extended; otherwise
     * 0. */
    uint64_t initial_delay_ends_ms;
    bool is_assigned; /* The leader has sent the assignment for this generation. */
    bool is_dirty;    /* The classic metadata must be written to the offset partition's log. */
    bool is_storing;
    bool is_stale; /* The group is empty, but its metadata in the log may still list members. */
    /* The last member's LeaveGroup call, answered after the empty group's log write. */
    struct esk_classic_call *last_leave;
};

/* Initializes the group from `classic_metadata`, which is either empty or the validated bytes that
 * were last stored. Restored members start with a full session timeout. */
void esk_classic_init(struct esk_classic *group, struct esk_classic_host *host, int32_t generation,
                      struct esk_slice classic_metadata, uint64_t now_ms);
/* Frees the group, which must have no waiting calls. */
void esk_classic_fini(struct esk_classic *group);

/* Answers a call now or in a later step. docs/reference/kafka-compatibility.md lists the errors. */
void esk_classic_step(struct esk_classic *group, struct esk_classic_call *call, uint64_t now_ms);
void esk_classic_tick(struct esk_classic *group, uint64_t now_ms);
/* Fails the given waiting call, or all waiting calls if `call` is nullptr, with
 * ESK_ERR_UNAVAILABLE. The members stay in the group. */
void esk_classic_end_waits(struct esk_classic *group, const struct esk_classic_call *call,
                           uint64_t now_ms);
/* Checks whether the member may commit offsets now, and if so renews its session. With
 * needs_heartbeat, it does not renew that of an inherited member. */
enum esk_err esk_classic_admit_commit(struct esk_classic *group,
                                      const struct esk_member_identity *identity,
                                      bool needs_heartbeat, uint64_t now_ms);

/* Starts a rebalance by entering JOINING. Does nothing if the group is already in that phase. */
void esk_classic_rebalance(struct esk_classic *group);
/* Generates the id for a join's new member, allocated in the arena of the call's answer. */
struct esk_slice esk_classic_make_id(struct esk_classic_call *call);
/* Appends the classic metadata of the current members, regardless of the phase. */
void esk_classic_write_metadata(const struct esk_classic *group,
                                struct esk_buffer *classic_metadata);

static inline bool esk_classic_wants_store(const struct esk_classic *group) {
    return group->is_dirty && !group->is_storing;
}
/* Appends the classic metadata, which the caller must write to the log with the current generation.
 * The caller then reports the result with esk_classic_store_end. */
void esk_classic_store_begin(struct esk_classic *group, struct esk_buffer *classic_metadata);
void esk_classic_store_end(struct esk_classic *group, enum esk_err err, uint64_t now_ms);

/* Returns whether the group has members, or would have members again after a crash. */
static inline bool esk_classic_is_occupied(const struct esk_classic *group) {
    return group->member_count > 0 || group->is_stale;
}

/* Returns the member after `member`, or the leader if `member` is nullptr. Returns nullptr at the
 * end. */
static inline struct esk_classic_member *esk_classic_next(const struct esk_classic *group,
                                                          const struct esk_classic_member *member) {
    struct esk_link *link = member == nullptr ? group->members.next : member->link.next;
    return link == &group->members ? nullptr : ESK_CONTAINER(link, struct esk_classic_member, link);
}
#define ESK_CLASSIC_EACH(member, group)                                                            \
    for (struct esk_classic_member * (member) = esk_classic_next(group, nullptr);                  \
         (member) != nullptr; (member) = esk_classic_next(group, member))
