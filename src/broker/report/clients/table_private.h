/* SPDX-License-Identifier: Apache-2.0 */
/* The contents of the table of clients, which table.c and errors.c write and rows.c reads. */
#pragma once

#include "base/map.h"
#include "broker/report/clients/series_private.h"

#define ESKI_CLIENT_ID_BYTES 160
#define ESKI_CLIENT_NAME_BYTES 256
/* An attempt may have reached any shard, so each keeps its errors for a whole row of attempts. */
#define ESKI_ERRORS_KEPT_MS (ESK_CLIENTS_ATTEMPTS * ESK_CLIENTS_ATTEMPT_GAP_MS_MAX)
#define ESKI_ERRORS_KEPT_NS (ESKI_ERRORS_KEPT_MS * ESK_NS_PER_MS)

struct eski_client_topic {
    struct eski_series flows[ESK_CLIENTS_FLOW_COUNT];
    uint64_t active_ns;
    size_t name_size;
    char name[];
};

struct eski_client_error {
    struct eski_client_error *next;
    const char *kind, *operation;
    bool is_transient, is_logged, is_size_logged;
    struct eski_series count, records;
    uint64_t first_ns, last_ns, streak_ns, streak_count;
    uint64_t attempts_ns[ESK_CLIENTS_ATTEMPTS]; /* When the last ones began, newest first. */
    size_t attempt_count;
    char topic[ESKI_CLIENT_NAME_BYTES], group[ESKI_CLIENT_NAME_BYTES];
    char client_id[ESKI_CLIENT_ID_BYTES], text[ESK_ERROR_TEXT_BYTES]; /* Of the last error. */
};

struct eski_client_throttle {
    struct eski_series waited_ms; /* The waits up to counted_ns. */
    uint64_t streak_ns, counted_ns, until_ns;
    char reason[ESKI_CLIENT_NAME_BYTES];
};

struct esk_client_account {
    struct esk_clients_table *table;
    uint64_t first_ns, active_ns;
    struct eski_client_topic *last_topic; /* Most requests repeat the topic. May be nullptr. */
    struct eski_series traffic[ESK_TRAFFIC_COUNT];
    struct esk_map topics;
    struct eski_client_error *errors;
    struct eski_client_throttle throttle;
    uint64_t source; /* The hash of the user and the address. */
    size_t charged_bytes;
    bool has_several_ids;
    const char *protocol;
    char client_id[ESKI_CLIENT_ID_BYTES]; /* The last whole id. */
    char software[96];
    const char *user, *address, *stem; /* They point into `key`. */
    char key[];
};

struct esk_clients_table {
    struct esk_map accounts;
    struct esk_u64_map sources; /* The number of accounts of each source, in place of a pointer. */
    uint64_t bytes, bytes_max;
    uint64_t generation;
    uint64_t swept_ns, logged_ns;
    uint64_t sizes_logged_ns; /* Each line about a record's size advances it by a second. */
    struct esk_clients_table *unserved; /* Owned. It is nullptr in that table itself. */
    const struct esk_log *log;
};

/* Charges the budget, unless the table would then use more than `eighths` of it. */
bool eski_client_table_charge(struct esk_clients_table *table, size_t bytes, unsigned eighths);
/* Copies as much of the text as fits, without control characters and invalid UTF-8. */
void eski_client_keep_text(char *kept, size_t kept_bytes, struct esk_slice text);
/* Frees the errors that last occurred before `oldest_ns`. */
void eski_client_errors_expire(struct esk_client_account *account, uint64_t oldest_ns);
/* Moves the part of the current wait that has passed into throttle->waited_ms. */
void eski_client_throttle_advance(struct eski_client_throttle *throttle, uint64_t now_ns);
