/* SPDX-License-Identifier: Apache-2.0 */
/* Records requests that were refused for lack of a key, a grant, quota, memory or disk space.
 * Operators see them as counters, by status and by key, and as at most one log line a second. */
#pragma once

#include "broker/access/caller.h"
#include "observe/exposition.h"
#include "observe/log.h"
#include "security/usage.h"

/* The refusals of one protocol in one shard. Only that shard's loop writes it. Initialize to
 * zero. */
struct esk_refusals {
    struct esk_counter counts[ESK_REFUSAL_COUNT];
    uint64_t logged_ns;  /* When the last log line was written; 0 if never. */
    uint64_t audited_ns; /* When the current second of audit lines began. */
    uint32_t audited;    /* The audit lines in that second. */
    uint64_t unaudited;  /* The refusals that were left out since the last audit line. */
    uint64_t unlogged;   /* The number of refusals since the last log line. */
};

/* Registers the counters as metrics. `protocol` is the label value that the other metrics use, and
 * must be static. */
void esk_refusals_register(const struct esk_refusals *refusals, struct esk_metrics *metrics,
                           const char *protocol);

struct esk_refusal {
    enum esk_err err;
    const char *text; /* The error message sent to the client. */
    const char *protocol;
    const char *operation;
    const struct esk_caller *caller;
    const uint8_t *peer;      /* 16 bytes: an IPv6 or IPv4-mapped address. */
    const char *claimed_user; /* The user of the client's failed login, or nullptr. */
};
/* Counts the refusal, and logs it subject to the rate limit. Errors that are not refusals are
 * ignored. */
void esk_refusal_record(struct esk_refusals *refusals, const struct esk_refusal *refusal,
                        uint64_t now_ns, const struct esk_log *log);

/* One line of the audit trail. */
struct esk_audit_line {
    const struct esk_caller *caller;
    const uint8_t *peer; /* As in struct esk_refusal. */
    const char *operation;
    struct esk_slice target; /* Left out if it is not printable text. */
    int status;              /* The HTTP status, on every protocol. */
};
/* Logs an administrative action, or its failure. */
void esk_audit_action(const struct esk_audit_line *line, const struct esk_log *log);
/* Returns whether any client could cause the line, so that it must go to esk_audit_refusal. */
bool esk_audit_is_refusal(const struct esk_audit_line *line);
/* Logs a request that was unauthorized or invalid. A client can repeat such a request at a high
 * rate, so there are at most 100 lines a second, and the next line counts those left out. */
void esk_audit_refusal(struct esk_refusals *refusals, const struct esk_audit_line *line,
                       uint64_t now_ns, const struct esk_log *log);

/* Returns the HTTP status, such as "401", of the refusals in counts[index]. */
const char *esk_refusal_status(size_t index);
