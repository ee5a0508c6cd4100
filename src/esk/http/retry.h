/* SPDX-License-Identifier: Apache-2.0 */
/* Retries requests while the broker is unreachable, busy (503, 504), throttling (429) or out of
 * disk space (507). If the broker has never responded, a request is retried only with an explicit
 * --retries, because the address is more likely wrong. */
#pragma once

#include "esk/cli/call.h"

struct esk_retry {
    struct esk_session *session;
    uint64_t count_max; /* The most retries per request. */
    bool awaits_first;  /* Retry even if the broker has never responded. */
    bool is_idempotent; /* The broker deduplicates a retry. */
    bool may_duplicate; /* A retry could store records twice, so none is sent while in doubt. */
    bool can_split;     /* A 429 is returned unless the request is in doubt. */
    uint64_t count;     /* The retries of the current request. */
    bool is_in_doubt; /* The broker may have executed an earlier attempt of the current request. */
    uint64_t reported_ms;
    /* Unless this is 0, a 507 is retried for this long instead of count_max times. */
    uint64_t full_disk_wait_ms;
};

/* Returns the retry policy for the command's --retries. */
struct esk_retry esk_retry_of(struct esk_session *session);
/* Resets the state for a new request. */
void esk_retry_reset(struct esk_retry *retry);
/* Backs off after an attempt that failed because of `cause`, longer each time and for at least
 * least_ms. Returns false if no further attempt should be made. */
bool esk_retry_pause(struct esk_retry *retry, const char *cause, uint64_t least_ms);

/* These work like esk_session_exchange and esk_session_call, with retries. */
int esk_retry_exchange(struct esk_retry *retry, const char *method, const char *path,
                       struct esk_slice body);
int esk_retry_call(struct esk_retry *retry, const char *method, const char *path,
                   struct esk_slice body, struct esk_json_value *root);
/* Works like esk_call_send, with retries. */
int esk_retry_send(struct esk_retry *retry, struct esk_json_value *root);
