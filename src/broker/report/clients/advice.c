/* SPDX-License-Identifier: Apache-2.0 */
/* Tells transient errors from refusals, and explains both; see advice.h. An error that the tables
 * here lack is judged by its protocol's flag for retries, and gets a general remedy. */
#include "broker/report/clients/advice.h"

#include "base/min_max.h"
#include "broker/report/problems.h"
#include "security/principal.h"

#include <inttypes.h>

/* Protocols call these final, but clients recover from them or cause them on purpose. Each list of
 * kinds has a space before and after every name. */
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
static const char login_kinds[] = " UNAUTHENTICATED SASL_AUTHENTICATION_FAILED ";

enum argument { NONE, TOPIC, GROUP, USER };
/* The sentences have the syntax of definitions/health.toml. */
static const struct {
    const char *kinds;
    enum argument argument;
    const char *remedy;
} remedies[] = {
    {login_kinds, NONE,
     "Give the client the right password, key or token, and the settings that its listener needs."},
    {" UNSUPPORTED_SASL_MECHANISM ILLEGAL_SASL_STATE ", NONE,
     "Change the client's `sasl.mechanism` or `security.protocol`."},
    /* A misspelt topic gets this error too, if the client may not create topics. */
    {" TOPIC_AUTHORIZATION_FAILED ", USER,
     "Check that the topic's name is right and that it exists. If the user should have this right,"
     " add it with `esk acl add`. `esk acl check {argument=USER} OPERATION topic:NAME` shows the"
     " rule that refuses."},
    {" FORBIDDEN GROUP_AUTHORIZATION_FAILED TRANSACTIONAL_ID_AUTHORIZATION_FAILED"
     " CLUSTER_AUTHORIZATION_FAILED ",
     USER,
     "If the user should have this right, add it with `esk acl add`. `esk acl check {argument=USER}"
     " OPERATION RESOURCE` shows the rule that refuses."},
    /* The topic's limit applies only to Kafka's clients. */
    {" TOO_LARGE ", NONE,
     "Send smaller records or requests, or raise that limit. A new `--max-record-bytes` or"
     " `--max-request-body-bytes` needs a restart of each node."},
    {" MESSAGE_TOO_LARGE RECORD_LIST_TOO_LARGE ", TOPIC,
     "Send smaller records or batches, or raise that limit. A topic's limit changes with `esk topic"
     " config {argument=TOPIC} max_message_bytes=SIZE`."},
    {" INVALID_TIMESTAMP ", TOPIC,
     "Correct the producer's clock or timestamps, or raise `timestamp_before_max_ms` or"
     " `timestamp_after_max_ms` with `esk topic config {argument=TOPIC}`."},
    {" SCHEMA_VIOLATION INVALID_RECORD ", TOPIC,
     "Correct the records. `esk topic config {argument=TOPIC}` shows the topic's rules: compaction"
     " needs a key, and `schema_validation` needs a registered schema. The producer's own error has"
     " the details."},
    {" NOT_FOUND UNKNOWN_TOPIC_OR_PARTITION ", TOPIC,
     "Correct the name in the client, or run `esk topic create {argument=TOPIC}`."},
    {" PRODUCER_FENCED INVALID_PRODUCER_EPOCH PRODUCER_EPOCH ", NONE,
     "Give each producer a `transactional.id` of its own, and end each transaction within"
     " `transaction.timeout.ms`."},
    {" FENCED_INSTANCE_ID UNRELEASED_INSTANCE_ID FENCED_MEMBER INSTANCE_IN_USE ", NONE,
     "Give each consumer a `group.instance.id` of its own."},
    {" INCONSISTENT_GROUP_PROTOCOL GROUP_PROTOCOL UNSUPPORTED_ASSIGNOR GROUP_KIND ", GROUP,
     "Give the client the protocol and assignor that `esk group describe {argument=GROUP}` shows,"
     " or another group."},
    {" INVALID_SESSION_TIMEOUT SESSION_TIMEOUT ", NONE,
     "Set the client's `session.timeout.ms` between the broker's `--group-min-session-timeout` and"
     " `--group-max-session-timeout`."},
    {" INVALID_TRANSACTION_TIMEOUT TRANSACTION_TIMEOUT ", NONE,
     "Lower the client's `transaction.timeout.ms`, or raise `--max-transaction-timeout`."},
    {" UNSUPPORTED UNSUPPORTED_VERSION UNSUPPORTED_COMPRESSION_TYPE ", NONE,
     "Upgrade the client, or turn off the feature that needs this."},
    {" INTERNAL UNKNOWN_SERVER_ERROR ", NONE, "Look for the cause in the broker's log."},
};

static bool is_among(const char *kinds, const char *kind) {
    size_t size = strlen(kind);
    const char *at = size > 0 ? strstr(kinds, kind) : NULL;
    while (at != NULL && (at == kinds || at[-1] != ' ' || at[size] != ' ')) {
        at = strstr(at + 1, kind);
    }
    return at != NULL;
}

bool esk_clients_error_is_transient(const char *kind, bool is_retriable) {
    return is_retriable || is_among(transient_kinds, kind);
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
            strlen(row->client_id) > size && strchr("-_.:#@/", row->client_id[size]) != NULL;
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
        esk_buffer_append_text(out, strcmp(row->protocol, "binary") == 0
                                        ? "An ES01 client"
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
    const char *noun = error->records > 0                   ? "record"
                       : is_among(login_kinds, error->kind) ? "login"
                                                            : "request";
    append_client(out, row);
    esk_buffer_append_text(out, " had ");
    append_number(out, count);
    esk_buffer_format(out, " %s%s refused", noun, count == 1 ? "" : "s");
    append_place(out, "for", "topic", error->topic);
    append_place(out, error->topic[0] != '\0' ? "and" : "for", "group", error->group);
    esk_buffer_format(out,
                      " in the last %s: ", esk_time_in_words(ESK_MAX(error->first_ms, 2000)).text);
    esk_buffer_append_text(out, error->text[0] != '\0' ? error->text : error->kind);
    end_sentence(out);
}

void esk_clients_describe_effect(struct esk_buffer *out,
                                 const struct esk_clients_error_row *error) {
    esk_buffer_append_text(
        out, is_among(login_kinds, error->kind) ? "It can neither write nor read with that login."
             : error->records > 0               ? "The refused records were not stored."
                                  : "These requests have no effect, and return no data.");
}

void esk_clients_advise_on_error(struct esk_buffer *out, const struct esk_clients_row *row,
                                 const struct esk_clients_error_row *error) {
    const char *names[] = {
        [NONE] = "", [TOPIC] = error->topic, [GROUP] = error->group, [USER] = row->user};
    if (error->is_transient) {
        esk_buffer_append_text(out, "Healthy clients meet this error too, and handle it.");
        return;
    }
    for (size_t i = 0; i < sizeof remedies / sizeof *remedies; i++) {
        const char *name = names[remedies[i].argument];
        if (is_among(remedies[i].kinds, error->kind) &&
            (remedies[i].argument != TOPIC || name[0] != '\0')) {
            /* A name that looks like an option makes the sentence keep its placeholder. */
            bool is_known = name[0] != '\0' && strcmp(name, ESK_CLIENTS_OTHERS) != 0;
            esk_sentences_append(out, remedies[i].remedy,
                                 &(struct esk_problem_values){.subject = is_known ? name : "-"});
            return;
        }
    }
    esk_buffer_append_text(out, "Change the client or its settings as the message says.");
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
