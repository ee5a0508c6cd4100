/* SPDX-License-Identifier: Apache-2.0 */
/* Judges one group from its subscriptions, members, commits, rebalances and fetches. The functions
 * are pure: they read no clock and allocate nothing. A partition whose lag is unknown leads to no
 * finding. */
#pragma once

#include "broker/progress/fetch_positions.h"
#include "broker/progress/progress.h"
#include "broker/report/problems.h"

/* A position of a connection that has the client id and the host of a consumer. */
struct esk_group_fetch {
    const char *topic;
    uint32_t partition;
    const struct esk_fetch_position *position;
};
/* Orders fetches by topic and then by partition, for qsort. */
int esk_group_fetch_compare(const void *a, const void *b);

struct esk_group_facts {
    const struct esk_group_view *view;     /* With topics, offsets and signs. */
    const struct esk_group_lag *lag;       /* With `commits`. */
    const struct esk_group_fetch *fetches; /* Sorted. */
    size_t fetch_count;
    uint64_t stuck_after_ms;
    const struct esk_silences *silences; /* May be nullptr. */
};

/* Each comment says what the finding's `count` is. */
enum esk_finding_kind {
    /* Why a consumer group does not get on. It has at most one of these, the first that applies. */
    ESK_FINDING_REFETCHES,       /* The times that a member has gone back to the offset. */
    ESK_FINDING_RESTARTS,        /* The consumers that have ended one after the other. */
    ESK_FINDING_REBALANCES,      /* The rebalances. A partition is named if it stands still. */
    ESK_FINDING_WITHOUT_MEMBERS, /* The unread records that were deleted. */
    ESK_FINDING_STUCK,
    ESK_FINDING_HOT_PARTITION, /* Its percentage of the topic's records. */
    /* What retention does to the group meanwhile. It has at most one of these. */
    ESK_FINDING_OVERTAKEN,      /* The deleted records. */
    ESK_FINDING_NEAR_RETENTION, /* The percentage of the retention. */
    /* A share group has given up jobs without a dead letter. */
    ESK_FINDING_GIVEN_UP, /* The jobs. */
    /* A commit lies beyond the log end. */
    ESK_FINDING_BEYOND_END,
    /* Why a share group's jobs wait. */
    ESK_FINDING_DEAD_LETTERS_BLOCKED, /* The jobs that wait for their letters. */
    ESK_FINDING_QUEUE_FULL,
    ESK_FINDING_WITHOUT_WORKERS,
    ESK_FINDING_MANY_DELAYED, /* The retries of a partition that is close to their limit. */
    ESK_FINDING_FAILING_JOB,  /* The jobs that keep failing in the partition with the most. */
    /* The others are remarks, and raise no warning. */
    ESK_FINDING_FIRST_REMARK,
    ESK_FINDING_COMMITS_RARELY = ESK_FINDING_FIRST_REMARK,
    ESK_FINDING_NEVER_COMMITS,
    ESK_FINDING_COMMITS_LAST_READ,
    ESK_FINDING_AWAITS_TURN, /* The consumer is busy with the backlog of another partition. */
    ESK_FINDING_SILENCED,
    ESK_FINDING_ENDS_UNCOMMITTED, /* The consumers that have ended before any commit. */
    ESK_FINDING_UNSUBSCRIBED,     /* The topics. */
    ESK_FINDING_BEGAN_AT_END,
    ESK_FINDING_IDLE_MEMBERS, /* The members without a partition. Needs the view's members. */
    ESK_FINDING_COUNT,
};

/* The worst case of one kind. It borrows from the facts. */
struct esk_finding {
    bool is_found;
    const char *topic; /* nullptr if the finding is about no partition. */
    uint32_t partition;
    uint64_t offset, count, age_ms;
};

struct esk_group_diagnosis {
    struct esk_finding findings[ESK_FINDING_COUNT];
    const struct esk_rebalance_event *rebalance; /* For ESK_FINDING_REBALANCES. */
    uint32_t stalled_count;                      /* The partitions whose commits do not advance. */
    /* The findings on retention that ESK_FINDING_WITHOUT_MEMBERS reports too. */
    struct esk_finding included_loss, included_near_retention;
    bool is_silenced[ESK_FINDING_FIRST_REMARK]; /* The warnings that only silences have removed. */
};

struct esk_group_diagnosis esk_group_diagnose(const struct esk_group_facts *facts);
bool esk_group_has_warnings(const struct esk_group_diagnosis *diagnosis);
/* Returns the reason of a kind below ESK_FINDING_FIRST_REMARK. */
enum esk_reason esk_finding_reason(const struct esk_group_view *view, enum esk_finding_kind kind);
/* Returns whether fetches could change the diagnosis. For most healthy groups they cannot. */
bool esk_group_needs_fetches(const struct esk_group_facts *facts);
