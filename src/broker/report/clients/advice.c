/* SPDX-License-Identifier: Apache-2.0 */
/* Tells transient errors from refusals, and explains both; see advice.h. An error that the list
 * here lacks is judged by its protocol's flag for retries. */
#include "broker/report/clients/advice.h"

#include "base/min_max.h"
#include "broker/report/clients/advice_private.h"
#include "broker/report/problems.h"
#include "security/principal.h"

#include <inttypes.h>

#define REFUSAL_MS 2000 /* The response to a failed login has been sent within this time. */

/* Protocols call these final, but clients recover from them or cause them on purpose. */
static const char transient_kinds[] =
    /* Membership changes: */
    " REBALANCE_IN_PROGRESS MEMBER_ID_REQUIRED UNKNOWN_MEMBER_ID ILLEGAL_GENERATION"
    " FENCED_MEMBER_EPOCH STALE_MEMBER_EPOCH UNKNOWN_MEMBER GENERATION MEMBER_EPOCH STALE_EPOCH"
    " INVALID_RECORD_STATE NOT_HELD"
    /* Retries and resets after another error: */
    " OUT_OF_ORDER_SEQUENCE_NUMBER DUPLICATE_SEQUENCE_NUMBER UNKNOWN_PRODUCER_ID SEQUENCE_GAP"
    " SEQUENCE_TOO_LOW TRANSACTION_ABORTABLE OPERATION_NOT_ATTEMPTED OFFSET_OUT_OF_RANGE"
    " OUT_OF_RANGE REBOOTSTRAP_REQUIRED UNKNOWN_SUBSCRIPTION_ID"
    /* Tests of whether something exists, and conditional changes: */
    " NOT_FOUND GROUP_ID_NOT_FOUND RESOURCE_NOT_FOUND TRANSACTIONAL_ID_NOT_FOUND CONFLICT"
    " TOPIC_ALREADY_EXISTS OFFSET_MISMATCH NO_REASSIGNMENT_IN_PROGRESS NON_EMPTY_GROUP ";

bool eski_kind_is_among(const char *kinds, const char *kind) {
    size_t size = strlen(kind);
    const char *at = size > 0 ? strstr(kinds, kind) : nullptr;
    while (at != nullptr && (at == kinds || at[-1] != ' ' || at[size] != ' ')) {
        at = strstr(at + 1, kind);
    }
    return at != nullptr;
}

bool esk_clients_error_is_transient(const char *kind, bool is_retriable) {
    return is_retriable || eski_kind_is_among(transient_kinds, kind);
}

bool esk_clients_error_lasts(const struct esk_clients_error_row *error, uint64_t lasting_ms) {
    if (error->is_transient || error->streak_count < ESK_CLIENTS_LASTING_COUNT ||
        error->streak_ms < error->last_ms + lasting_ms) {
        return false;
    }
    /* A client that backs off must not look cured between its attempts. */
    uint64_t mean_gap_ms = (error->streak_ms - error->last_ms) / (error->streak_count - 1);
    return error->last_ms <= ESK_MAX(lasting_ms, 3 * mean_gap_ms);
}

bool esk_clients_error_recurs(const struct esk_clients_error_row *error) {
    uint64_t gap_ms = 0;
    for (size_t i = 1; i < error->attempt_count; i++) {
        gap_ms = ESK_MAX(gap_ms, error->attempts_ms[i] - error->attempts_ms[i - 1]);
    }
    /* A supervisor may double its delay before the next attempt. */
    return !error->is_transient && error->attempt_count == ESK_CLIENTS_ATTEMPTS &&
           gap_ms <= ESK_CLIENTS_ATTEMPT_GAP_MS_MAX &&
           error->attempts_ms[0] <= ESK_MIN(3 * gap_ms, ESK_CLIENTS_ATTEMPT_GAP_MS_MAX);
}

static bool is_handshake(const struct esk_clients_error_row *error) {
    return strcmp(error->operation, ESK_CLIENTS_HANDSHAKE) == 0;
}

/* A failed login may lack its user, as when a client renews a token only after a refusal. A failed
 * handshake lacks the client id too, so only an account that is new since then counts. But a
 * browser rejects a certificate on each new connection, and then connects again to accept it. */
static bool may_be_same_client(const struct esk_clients_row *row,
                               const struct esk_clients_error_row *error,
                               const struct esk_clients_row *other) {
    bool is_new = other->first_ms <= error->last_ms ||
                  (is_handshake(error) && strcmp(row->protocol, "http") == 0);
    return strcmp(row->address, other->address) == 0 &&
           strcmp(row->protocol, other->protocol) == 0 &&
           (strcmp(row->stem, other->stem) == 0 || (is_new && row->stem[0] == '\0')) &&
           (strcmp(row->user, other->user) == 0 || row->user[0] == '\0');
}

bool esk_clients_has_recovered(const struct esk_clients_row *row,
                               const struct esk_clients_error_row *error,
                               const struct esk_clients_rows *all) {
    /* A client that was let in may send further requests while it shuts down. */
    uint64_t ending_ms = is_handshake(error) || eski_kind_is_among(ESKI_LOGIN_KINDS, error->kind)
                             ? REFUSAL_MS
                             : ESK_CLIENTS_LASTING_MS;
    for (size_t i = 0; i < all->count; i++) {
        const struct esk_clients_row *other = &all->rows[i];
        bool works = other->idle_ms <= error->last_ms && may_be_same_client(row, error, other);
        for (size_t e = 0; works && e < other->error_count; e++) {
            works = other->errors[e].is_transient ||
                    other->idle_ms + ending_ms < other->errors[e].last_ms;
        }
        if (works && other->traffic[ESK_TRAFFIC_REQUESTS].total > 0) {
            return true;
        }
    }
    return false;
}

bool esk_clients_throttling_lasts(const struct esk_clients_row *row, uint64_t lasting_ms) {
    return row->throttle_streak_ms >= row->throttle_last_ms + lasting_ms &&
           row->throttle_last_ms <= lasting_ms && esk_clients_throttled_percent(row) > 50;
}

/* --- Words --- */

void esk_clients_append_id(struct esk_buffer *out, const struct esk_clients_row *row) {
    size_t size = strlen(row->stem);
    if (!row->has_several_ids) {
        esk_buffer_append_text(out, row->client_id);
    } else if (strcmp(row->stem, ESK_CLIENTS_OTHERS) == 0) {
        esk_buffer_append_text(out, ESK_CLIENTS_OTHERS);
    } else {
        bool has_separator =
            strlen(row->client_id) > size && strchr("-_.:#@/", row->client_id[size]) != nullptr;
        esk_buffer_append(out, has_separator ? row->client_id : row->stem, size + has_separator);
        esk_buffer_u8(out, '*');
    }
}

/* Appends, for example, "orders-api (user shop, 10.0.3.7)". */
static void append_client(struct esk_buffer *out, const struct esk_clients_row *row) {
    bool has_user = row->user[0] != '\0' && strcmp(row->user, ESK_PRINCIPAL_ANONYMOUS_NAME) != 0;
    if (strcmp(row->stem, ESK_CLIENTS_OTHERS) == 0) {
        esk_buffer_append_text(out, "One of many clients");
    } else if (row->client_id[0] == '\0' && !row->has_several_ids) {
        esk_buffer_append_text(out, strcmp(row->protocol, "binary") == 0 ? "An ES01 client"
                                    : row->traffic[ESK_TRAFFIC_REQUESTS].total == 0
                                        ? "A client"
                                        : "A client without an id");
    } else {
        esk_clients_append_id(out, row);
    }
    if (strcmp(row->address, ESK_CLIENTS_OTHERS) != 0) {
        esk_buffer_append_text(out, has_user ? " (user " : " (");
        esk_buffer_append_text(out, has_user ? row->user : "");
        esk_buffer_format(out, "%s%s)", has_user ? ", " : "", row->address);
    }
}

/* Appends a number such as 4,210. */
static void append_number(struct esk_buffer *out, uint64_t number) {
    if (number >= 1000) {
        append_number(out, number / 1000);
    }
    esk_buffer_format(out, number >= 1000 ? ",%03" PRIu64 : "%" PRIu64, number % 1000);
}

static void append_place(struct esk_buffer *out, const char *before, const char *kind,
                         const char *name) {
    if (strcmp(name, ESK_CLIENTS_OTHERS) == 0) {
        esk_buffer_format(out, " %s other %ss", before, kind);
    } else if (name[0] != '\0') {
        esk_buffer_format(out, " %s %s ", before, kind);
        esk_buffer_append_text(out, name);
    }
}

static void end_sentence(struct esk_buffer *out) {
    esk_buffer_append_text(out, out->data[out->size - 1] == '.' ? "" : ".");
}

void esk_clients_explain_error(struct esk_buffer *out, const struct esk_clients_row *row,
                               const struct esk_clients_error_row *error) {
    uint64_t count = error->records > 0 ? error->records : error->count;
    const char *noun = error->records > 0                                  ? "record"
                       : is_handshake(error)                               ? "failed TLS handshake"
                       : eski_kind_is_among(ESKI_LOGIN_KINDS, error->kind) ? "login"
                                                                           : "request";
    append_client(out, row);
    esk_buffer_append_text(out, " had ");
    append_number(out, count);
    esk_buffer_format(out, " %s%s%s", noun, count == 1 ? "" : "s",
                      is_handshake(error) ? "" : " refused");
    append_place(out, "for", "topic", error->topic);
    append_place(out, error->topic[0] != '\0' ? "and" : "for", "group", error->group);
    esk_buffer_format(out, " in the last %s",
                      esk_time_in_words(ESK_MAX(error->first_ms, 2000)).text);
    if (error->last_ms >= ESK_CLIENTS_ATTEMPT_GAP_MS_MIN) {
        esk_buffer_format(out, ", most recently %s ago", esk_time_in_words(error->last_ms).text);
    }
    esk_buffer_append_text(out, ": ");
    esk_buffer_append_text(out, error->text[0] != '\0' ? error->text : error->kind);
    end_sentence(out);
}

void esk_clients_describe_effect(struct esk_buffer *out,
                                 const struct esk_clients_error_row *error) {
    /* Java's producer splits a batch that is too large, and so may lose nothing. */
    if (error->records > 0) {
        esk_buffer_format(
            out, "The refused records were not stored, unless the client sent them again%s.",
            strstr(error->kind, "TOO_LARGE") != nullptr ? " in smaller batches" : "");
    }
}

void esk_clients_explain_throttling(struct esk_buffer *out, const struct esk_clients_row *row) {
    append_client(out, row);
    if (row->throttle_streak_ms > 0) {
        esk_buffer_format(out, " was throttled for %" PRIu64 " %% of the last %s",
                          esk_clients_throttled_percent(row),
                          esk_time_in_words(ESK_MIN(row->throttle_streak_ms, 60000)).text);
    } else {
        esk_buffer_format(out, " was throttled for %s",
                          esk_time_in_words(row->throttled_ms.total).text);
    }
    esk_buffer_append_text(out, ": ");
    esk_buffer_append_text(out, row->throttle_reason);
    end_sentence(out);
}
