/* SPDX-License-Identifier: Apache-2.0 */
/* One step of a mirror's metadata round, such as the copying of ACLs. Steps run one at a time for
 * each mirror, in shard 0 of the catalogue's leader. A step keeps nothing between rounds that it
 * could not rebuild, because the leader can change. */
#pragma once

#include "base/error.h"
#include "broker/mirror/warnings.h"

/* Ends the text of a refusal that the operator may overrule. */
#define ESK_MIRROR_INSIST "or insist with \"force\":true (--force in esk)"

struct esk_broker_shard;
struct esk_mirror_patterns;
struct esk_source;

struct esk_mirror_step {
    struct esk_broker_shard *shard;
    uint64_t mirror_id; /* The mirror may be changed or deleted while the step runs. */
    struct esk_source *source;
    struct esk_arena *arena; /* Lives until the round ends. */
    uint64_t round_number;   /* Grows by one with each round on this node. */
    bool is_final;           /* The round belongs to a promotion, so nothing may be put off. */
    bool is_forced;          /* The operator accepts what that promotion leaves behind. */
    const struct esk_map *source_topics; /* Its keys are the names of the source's topics. */
    struct esk_mirror_patterns *topic_patterns, *group_patterns;
    bool has_lost_topics;  /* The mirror follows some topics, and the source has none of them. */
    bool has_new_topics;   /* The round is about to create copies. */
    bool has_acl_error;    /* The last copying of ACLs has failed. */
    bool may_lack_denials; /* It has failed before the source's DENYs were in force. */
    /* Reports something that cannot be copied. Each round replaces the warnings of the last. */
    [[gnu::format(printf, 3, 4)]]
    void (*warn)(struct esk_mirror_step *step, enum esk_mirror_warning kind, const char *format,
                 ...);
    /* Reports something that a promotion would leave behind, and refuses it unless it is forced. */
    void (*object)(struct esk_mirror_step *step, enum esk_mirror_warning kind, const char *text);
    /* Called once, also inside the starting call. An error becomes a warning and prevents a
     * promotion, with 409 for ESK_ERR_CONFLICT and otherwise with 503. */
    void (*done)(struct esk_mirror_step *step, enum esk_err err);
    /* A step sets this while it waits for the source. The round calls it at most once, when the
     * broker stops or the mirror changes. The step must then call `done` at once or soon. */
    void (*cancel)(struct esk_mirror_step *step);
    void *state; /* For the step's own use. Both members are nullptr when a step begins. */
    struct esk_error error;
};
