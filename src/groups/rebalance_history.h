/* SPDX-License-Identifier: Apache-2.0 */
/* The recent events that made one group rebalance, and the judgement whether a member keeps causing
 * them. The history is kept in the coordinator's memory, and belongs to its event loop.
 *
 * The number of rebalances says little, because a rolling restart of 20 consumers causes 40. The
 * history therefore links each join to the departure that it replaces: that of the same process, or
 * else the last one from the same application and host. In a rolling restart, each such series has
 * one departure. A series is troubling once it has
 * - three faults, which are timeouts and departures after which the same process came back, or
 * - five departures, if another member has stayed through all of them. Without such a member,
 *   nobody is disturbed, as with a consumer that a timer starts.
 * Eight requests for a rebalance in a row are troubling too. Cooperative assignors need up to
 * three.
 */
#pragma once

#include "base/bytes.h"
#include "base/list.h"

#define ESK_REBALANCE_EVENTS_MAX 128
/* An event continues a series only if it follows the previous one within this time. */
#define ESK_REBALANCE_GAP_MS_MAX 900000

/* These values are sent between nodes. */
enum esk_rebalance_cause {
    ESK_REBALANCE_JOINED,
    ESK_REBALANCE_LEFT,
    ESK_REBALANCE_LEFT_AND_RETURNED, /* The history derives it from the same process's next join. */
    ESK_REBALANCE_SESSION_EXPIRED,
    ESK_REBALANCE_TOO_SLOW, /* The member missed the deadline of a rebalance. */
    ESK_REBALANCE_REQUESTED,
    ESK_REBALANCE_TOPICS_CHANGED, /* This one has no member. */
    ESK_REBALANCE_CAUSE_COUNT,
};

struct esk_rebalance_event {
    enum esk_rebalance_cause cause;
    int64_t time_ms;
    uint64_t generation; /* The generation that the event ended. */
    struct esk_slice member_id, client_id, host;
    struct esk_slice reason; /* The client's own words (KIP-800); may be empty. */
    uint64_t connection;     /* Identifies the client's connection; 0 if unknown. */
    /* The session timeout if that has expired, and otherwise the rebalance timeout; 0 if unknown.
     */
    uint64_t timeout_ms;
    uint32_t member_count; /* The group's members after the event. */
    bool lacks_commits;    /* The group had no committed offsets. */
    /* Outputs, if the event is troubling: the rebalances of its series, and the time they span. */
    uint32_t repeat_count;
    uint64_t span_ms;
};

/* The histories of one coordinator share this. The oldest events give way to new ones. */
struct esk_rebalance_budget {
    struct esk_link events;
    size_t bytes, bytes_max;
};

struct esk_rebalance_history {
    struct esk_rebalance_budget *budget;
    struct esk_link events;
    uint32_t count;
};

void esk_rebalance_budget_init(struct esk_rebalance_budget *budget, size_t bytes_max);
void esk_rebalance_history_init(struct esk_rebalance_history *history,
                                struct esk_rebalance_budget *budget);
void esk_rebalance_history_fini(struct esk_rebalance_history *history);

/* Copies the event, with its texts cut to a bounded size. */
void esk_rebalance_history_add(struct esk_rebalance_history *history,
                               const struct esk_rebalance_event *event);
/* Returns the event before `event`, the newest if that is nullptr, and nullptr at the end. The
 * result is valid until any history of the budget changes. */
const struct esk_rebalance_event *
esk_rebalance_history_before(const struct esk_rebalance_history *history,
                             const struct esk_rebalance_event *event);

/* A series in which at least three processes have joined and ended, each after the other. */
struct esk_restarts {
    uint32_t count;   /* 0 if there is no such series. */
    int64_t since_ms; /* When the last process but one joined. */
    int64_t last_ms;  /* When the last one ended. */
};
/* Returns the series with the latest departure. */
struct esk_restarts esk_rebalance_history_restarts(const struct esk_rebalance_history *history);
/* Keeps the events, but ends their series. Called when an operator has moved the group's offsets,
 * which is the remedy for consumers that keep failing. */
void esk_rebalance_history_end_series(struct esk_rebalance_history *history);

/* Returns the cause's name in the HTTP API. */
const char *esk_rebalance_cause_name(enum esk_rebalance_cause cause);
