/* SPDX-License-Identifier: Apache-2.0 */
/* The administration of mirrors, from any shard of any node. esk_broker_mirror is an operation as
 * described in broker.h. */
#pragma once

#include "broker/mirror/records/records.h"
#include "broker/mirror/warnings.h"
#include "catalogue/mirrors/mirrors.h"

enum esk_mirror_verb {
    ESK_MIRROR_CREATE,
    ESK_MIRROR_CONFIGURE,
    ESK_MIRROR_DELETE,
    ESK_MIRROR_DESCRIBE,
    ESK_MIRROR_VERIFY,
    ESK_MIRROR_PROMOTE,
    ESK_MIRROR_FAIL_OVER,
    ESK_MIRROR_LIST, /* Needs no name. Its only output is `failed_ids`. */
};

/* What a promotion or a fail-over does with local commits that differ from the source's. */
enum esk_mirror_offsets : uint8_t {
    ESK_MIRROR_OFFSETS_REFUSE,
    ESK_MIRROR_OFFSETS_SOURCE,
    ESK_MIRROR_OFFSETS_LOCAL,
};

struct esk_mirror_partition {
    const char *topic;
    uint64_t topic_id, group_id;
    uint32_t partition, partition_count;
    enum esk_mirror_phase phase; /* The topic's phase in the catalogue. */
    bool is_settled;             /* Further queries of the leaders skip this partition. */
    bool is_being_compared;      /* A verification has an RPC in flight for this partition. */
    /* The leader's status; see struct esk_mirror_status_call. */
    bool is_known;
    enum esk_mirror_partition_state state;
    uint64_t copied_offset, lag_ms, complete_age_ms;
    bool is_confirmed; /* A fetch that was sent during the promotion has found the copy complete. */
    int64_t source_end_offset, source_stable_offset;
    const char *error, *warning;
};

struct esk_mirror_position {
    const char *topic;
    uint32_t partition;
    uint64_t offset;
};

#define ESK_MIRROR_CURSOR_PARTITIONS 64
#define ESK_MIRROR_CURSOR_DONE INT64_MAX

/* The first partition that is not verified yet, and the next offsets of it and its successors. */
struct esk_mirror_cursor {
    const char *topic; /* nullptr before the first partition, and after the last. */
    uint32_t partition;
    uint64_t offsets[ESK_MIRROR_CURSOR_PARTITIONS];
    size_t count;
    uint32_t checksum; /* Identifies those `count` partitions. */
};

/* A change of a mirror's exclusions. The lists are like those in its settings. An `added` that is
 * given but empty removes all exclusions. */
struct esk_mirror_exclusions {
    struct esk_slice added, removed;
};

/* The caller zeroes it, and calls esk_mirror_operation_fini after `done`. */
struct esk_mirror_operation {
    enum esk_mirror_verb verb;
    /* The name is always needed. For create and configure, a text whose data is nullptr is not
     * given. On success, all verbs except delete return the mirror's settings here. */
    struct esk_catalogue_mirror_defined settings;
    bool gives_acls, gives_rate;
    struct esk_mirror_exclusions excluded_topics, excluded_groups;
    /* The chosen topics, each followed by a newline; empty for all topics. */
    struct esk_slice topics;
    enum esk_mirror_offsets offsets;
    bool has_no_gap, deletes_topics;
    bool is_dry_run, is_forced;      /* For promote; a fail-over can be forced too. */
    bool refreshes;                  /* For describe: a metadata round runs first. */
    struct esk_mirror_cursor cursor; /* Input and output of verify. */
    void (*done)(struct esk_mirror_operation *operation, enum esk_err err);

    /* The outputs of describe, promote and fail-over: */
    struct esk_mirror_partition *partitions;
    size_t partition_count;
    struct esk_mirror_warnings warnings;
    bool has_failed;
    /* The outputs of delete: */
    uint64_t removed_acl_count;
    struct esk_buffer kept_acls; /* The copied ACLs that are local now, each followed by a NUL. */
    /* The output of list: */
    uint64_t failed_ids[ESK_MIRRORS_MAX];
    /* The outputs of verify: */
    uint64_t records;
    struct esk_buffer faults; /* An array of struct esk_mirror_position. */
    struct esk_error error;
    struct esk_arena arena;
};
void esk_broker_mirror(struct esk_broker_shard *shard, struct esk_mirror_operation *operation);

static inline void esk_mirror_operation_fini(struct esk_mirror_operation *operation) {
    esk_mirror_warnings_fini(&operation->warnings);
    esk_buffer_fini(&operation->kept_acls);
    esk_buffer_fini(&operation->faults);
    esk_arena_fini(&operation->arena);
}

/* Returns the mirrors in this shard's catalogue, borrowed for this loop iteration. */
const struct esk_mirrors *esk_broker_mirrors(const struct esk_broker_shard *shard);

/* Takes the next item from a list of patterns or names. Returns false if none is left. */
static inline bool esk_mirror_list_next(struct esk_slice *list, struct esk_slice *item) {
    return list->size > 0 && esk_setting_split(list, '\n', item);
}
