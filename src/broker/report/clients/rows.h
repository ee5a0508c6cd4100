/* SPDX-License-Identifier: Apache-2.0 */
/* Copies of clients' accounts, which can be sent between nodes and added up. Times are ages, so the
 * nodes' clocks need not agree. All texts are valid UTF-8, and are empty if they are unknown. */
#pragma once

#include "broker/report/clients/table.h"

#define ESK_CLIENTS_ROWS_MAX 1000

struct esk_clients_amount {
    uint64_t total;  /* In the whole window. */
    uint64_t recent; /* In the last minute. */
};

struct esk_clients_topic_row {
    const char *name;
    struct esk_clients_amount flows[ESK_CLIENTS_FLOW_COUNT];
};

struct esk_clients_error_row {
    const char *kind, *topic, *group;
    const char *operation, *client_id, *text; /* Of the last error. */
    bool is_transient;
    uint64_t count, records;
    uint64_t first_ms, last_ms;
    uint64_t streak_ms, streak_count;           /* Both are 0 if the last streak has ended. */
    uint64_t attempts_ms[ESK_CLIENTS_ATTEMPTS]; /* When the last ones began, newest first. */
    size_t attempt_count;
};

struct esk_clients_row {
    const char *user, *address, *protocol, *stem; /* They identify the client. */
    const char *client_id, *software;             /* The last ones. */
    bool has_several_ids;
    uint64_t first_ms, idle_ms;
    struct esk_clients_amount traffic[ESK_TRAFFIC_COUNT];
    struct esk_clients_amount throttled_ms;
    uint64_t throttle_streak_ms; /* 0 if the last streak has ended. */
    uint64_t throttle_last_ms;
    const char *throttle_reason;
    struct esk_clients_topic_row *topics; /* Ordered by name. */
    struct esk_clients_error_row *errors; /* The most urgent comes first. */
    size_t topic_count, error_count;
};

enum esk_clients_filter {
    ESK_CLIENTS_USER,
    ESK_CLIENTS_ID, /* Only the stem must match, and a trailing "*" is ignored. */
    ESK_CLIENTS_ADDRESS,
    /* These two select errors, and the clients that have such errors. */
    ESK_CLIENTS_ERROR_TOPIC,
    ESK_CLIENTS_ERROR_GROUP,
    ESK_CLIENTS_FILTER_COUNT,
};
struct esk_clients_query {
    struct esk_slice filters[ESK_CLIENTS_FILTER_COUNT]; /* Each must match, unless it is nullptr. */
    bool only_troubled; /* Selects the clients with refusals, or with a streak of throttling. */
    bool with_topics;
    uint32_t limit; /* 1 to ESK_CLIENTS_ROWS_MAX. */
};
static inline bool esk_clients_query_selects_errors(const struct esk_clients_query *query) {
    return query->filters[ESK_CLIENTS_ERROR_TOPIC].data != nullptr ||
           query->filters[ESK_CLIENTS_ERROR_GROUP].data != nullptr;
}

/* Clients with refusals come first, then throttled ones, and then the busiest. */
struct esk_clients_rows {
    struct esk_clients_row *rows;
    size_t count;
    bool is_truncated; /* More clients match than the limit allows. */
};

/* Returns the matching rows of the table, in the arena. Call it in the table's loop. */
struct esk_clients_rows esk_clients_table_read(struct esk_clients_table *table,
                                               const struct esk_clients_query *query,
                                               uint64_t now_ns, struct esk_arena *arena);
/* Returns the sum of the two lists. The result and all that it points to are in the arena. */
struct esk_clients_rows esk_clients_rows_merge(const struct esk_clients_rows *one,
                                               const struct esk_clients_rows *other, uint32_t limit,
                                               struct esk_arena *arena);
/* The first function leaves out the errors' attempts, and the second adds them. */
void esk_clients_rows_serde(struct esk_serde *serde, struct esk_clients_rows *rows);
void esk_clients_attempts_serde(struct esk_serde *serde, struct esk_clients_rows *rows);

/* Returns the amount per second, rounded up so that a slow client differs from an idle one. */
uint64_t esk_clients_rate(const struct esk_clients_row *row, struct esk_clients_amount amount);
/* Returns for how many percent of its current streak's last minute the client was throttled. */
uint64_t esk_clients_throttled_percent(const struct esk_clients_row *row);
