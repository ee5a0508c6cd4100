/* SPDX-License-Identifier: Apache-2.0 */
/* Judges clients' errors, and puts them into words. Any thread may call these functions. */
#pragma once

#include "broker/report/clients/rows.h"

#define ESK_CLIENTS_HANDSHAKE "tls_handshake" /* The operation of a failed TLS handshake. */

/* Returns whether healthy clients meet this kind of error too, as they do during an election or a
 * rebalance. Such an error is counted, but raises no warning. `is_retriable` is what the error's
 * protocol says of it. A protocol server overrules the result for a topic that does not exist. */
bool esk_clients_error_is_transient(const char *kind, bool is_retriable);

/* Returns whether the client keeps being refused, or is throttled most of the time. The problem
 * must have lasted for lasting_ms, and it ends after about as much time without it. */
bool esk_clients_error_lasts(const struct esk_clients_error_row *error, uint64_t lasting_ms);
bool esk_clients_throttling_lasts(const struct esk_clients_row *row, uint64_t lasting_ms);
/* Returns whether the client keeps failing with long pauses, as in a crash loop. */
bool esk_clients_error_recurs(const struct esk_clients_error_row *error);
/* Returns whether the list of all clients shows that this one has worked since the error. */
bool esk_clients_has_recovered(const struct esk_clients_row *row,
                               const struct esk_clients_error_row *error,
                               const struct esk_clients_rows *all);

/* The remaining functions append to `out`. An effect or remedy that is unknown is left out. */

/* Appends the client id, or "producer-*" for a row with several ids. */
void esk_clients_append_id(struct esk_buffer *out, const struct esk_clients_row *row);
/* Each appends whole sentences: what has happened to which client, and what to change. */
void esk_clients_explain_error(struct esk_buffer *out, const struct esk_clients_row *row,
                               const struct esk_clients_error_row *error);
void esk_clients_advise_on_error(struct esk_buffer *out, const struct esk_clients_row *row,
                                 const struct esk_clients_error_row *error);
void esk_clients_explain_throttling(struct esk_buffer *out, const struct esk_clients_row *row);
/* Appends one sentence on what the error means for the client. */
void esk_clients_describe_effect(struct esk_buffer *out, const struct esk_clients_error_row *error);
