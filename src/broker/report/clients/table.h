/* SPDX-License-Identifier: Apache-2.0 */
/* The accounts of the clients that one shard has served in the last 15 minutes. An account belongs
 * to a user, an address, a protocol and the stem of a client id (model/client_id.h), so it outlives
 * connections, and "producer-1" and "producer-2" share one.
 *
 * The table never exceeds its budget, and a flood does not displace active clients. One user at one
 * address gets a limited number of accounts, and its further client ids share the account "*". In a
 * full table, new clients share one account whose names are all "*", until others have been idle
 * for two minutes. Clients that fail before their first request have an eighth of the budget, and
 * cannot use the rest. Only the shard's loop may call these functions, none of which can fail. */
#pragma once

#include "broker/report/connections.h"

#define ESK_CLIENTS_WINDOW_MS UINT64_C(900000)
/* Errors, or times of throttling, form one streak unless this much time lies between them. */
#define ESK_CLIENTS_STREAK_GAP_MS UINT64_C(60000)
/* A problem lasts if its streak is this long, and if a streak of errors has this many. */
#define ESK_CLIENTS_LASTING_MS UINT64_C(20000)
#define ESK_CLIENTS_LASTING_COUNT 5
/* An error after a pause this long begins a new attempt, such as a restart of the client. */
#define ESK_CLIENTS_ATTEMPT_GAP_MS_MIN UINT64_C(30000)
/* Kubernetes restarts a failing container after five minutes, and the client needs time to start.
 */
#define ESK_CLIENTS_ATTEMPT_GAP_MS_MAX UINT64_C(420000)
#define ESK_CLIENTS_ATTEMPTS 3 /* So many failed attempts in a row are a problem. */
#define ESK_CLIENTS_OTHERS "*" /* The name for all that did not fit. */

struct esk_clients_table;
struct esk_client_account;
struct esk_log;

struct esk_clients_table *esk_clients_table_create(uint64_t bytes_max, const struct esk_log *log);
void esk_clients_table_destroy(struct esk_clients_table *table); /* Accepts nullptr. */
uint64_t esk_clients_table_bytes(const struct esk_clients_table *table);

/* The texts are copied, and long ones are shortened. Each is empty if it is unknown. */
struct esk_clients_identity {
    const char *user, *client_id, *software, *address;
    const char *protocol; /* A static string. */
    bool is_unserved;     /* The connection has failed before its first request. */
};

/* A connection's cached account. It is valid while `*current` equals `generation`, which changes
 * when the table removes accounts. Zero it to make it invalid. */
struct esk_clients_handle {
    struct esk_client_account *account;
    const uint64_t *current;
    uint64_t generation;
};
static inline bool esk_clients_handle_is_valid(const struct esk_clients_handle *handle) {
    return handle->current != nullptr && *handle->current == handle->generation;
}
/* Finds or creates the client's account. */
struct esk_clients_handle esk_clients_table_open(struct esk_clients_table *table,
                                                 const struct esk_clients_identity *identity,
                                                 uint64_t now_ns);

void esk_clients_count_traffic(struct esk_client_account *account,
                               const uint64_t amounts[ESK_TRAFFIC_COUNT], uint64_t now_ns);

enum esk_clients_flow { ESK_CLIENTS_PRODUCED, ESK_CLIENTS_CONSUMED, ESK_CLIENTS_FLOW_COUNT };
void esk_clients_count_topic(struct esk_client_account *account, struct esk_slice topic,
                             enum esk_clients_flow flow, uint64_t bytes, uint64_t now_ns);

/* Counts that the client has to wait for `delay_ms` from now. Overlapping waits count once. */
void esk_clients_count_throttle(struct esk_client_account *account, uint64_t delay_ms,
                                const char *reason, uint64_t now_ns);

struct esk_clients_error {
    const char *kind;      /* The name of Kafka's error or of an enum esk_err; a static string. */
    const char *operation; /* A static string. */
    struct esk_slice topic, group; /* Each is empty if the error concerns none. */
    struct esk_slice text;         /* What the broker told the client. */
    uint64_t records;              /* The number of refused records, or 0 if it is unknown. */
    bool is_of_write;              /* The text may quote a record, which must not be kept. */
    bool is_transient;             /* Healthy clients meet this error too; see advice.h. */
};
/* `client_id` is the whole id. Logs the error once it has lasted. */
void esk_clients_count_error(struct esk_client_account *account, const char *client_id,
                             const struct esk_clients_error *error, uint64_t now_ns);
