/* SPDX-License-Identifier: Apache-2.0 */
/* Counts an account's errors by kind, topic and group, and logs those that last. */
#include "broker/report/clients/table_private.h"
#include "observe/log.h"

#include <stdlib.h>

/* The most errors that an account lists with their own topic and group. Transient errors have
 * their own limit, so that an election in many topics does not hide a refusal. */
#define NAMED_ERRORS_MAX 16
#define LOG_INTERVAL_NS ESK_NS_PER_S
#define SIZE_LOG_BURST 10

void eski_client_errors_expire(struct esk_client_account *account, uint64_t oldest_ns) {
    for (struct eski_client_error **at = &account->errors; *at != nullptr;) {
        struct eski_client_error *entry = *at;
        if (entry->last_ns < oldest_ns) {
            *at = entry->next;
            account->table->bytes -= sizeof *entry;
            free(entry);
        } else {
            at = &entry->next;
        }
    }
}

static bool contains(struct esk_slice text, const char *words) {
    return memmem(text.data, text.size, words, strlen(words)) != nullptr;
}

/* Cuts a message before the first clause that may show a part of a record. Such a clause has a
 * quotation other than a subject's or a topic's name, or is a schema's reason for refusing. */
static struct esk_slice without_contents(struct esk_slice text) {
    size_t kept = 0;
    for (size_t start = 0; start < text.size; start = kept + 2) {
        const uint8_t *colon = memmem(text.data + start, text.size - start, ": ", 2);
        size_t end = colon != nullptr ? (size_t)(colon - text.data) : text.size;
        const struct esk_slice clause = esk_slice(text.data + start, end - start);
        if (contains(clause, "field '") ||
            (contains(clause, " '") && !contains(clause, "the subject '") &&
             !contains(clause, "topic '")) ||
            (clause.size > 0 && clause.data[0] == '\'')) {
            break;
        }
        kept = end;
        if (contains(clause, "does not fit schema")) {
            break;
        }
    }
    return esk_slice(text.data, kept);
}

/* Returns nullptr if the account lacks the entry and has no room for it. */
static struct eski_client_error *find(struct esk_client_account *account,
                                      const struct esk_clients_error *error, const char *topic,
                                      const char *group, size_t count_max) {
    size_t count = 0;
    struct eski_client_error *entry = account->errors;
    for (; entry != nullptr; entry = entry->next) {
        if (entry->is_transient != error->is_transient) {
            continue;
        }
        if (strcmp(entry->kind, error->kind) == 0 && strcmp(entry->topic, topic) == 0 &&
            strcmp(entry->group, group) == 0) {
            return entry;
        }
        count++;
    }
    if (count >= count_max ||
        !eski_client_table_charge(account->table, sizeof *entry, error->is_transient ? 7 : 8)) {
        return nullptr;
    }
    entry = esk_alloc_zeroed(1, sizeof *entry);
    entry->next = account->errors;
    entry->kind = error->kind;
    entry->is_transient = error->is_transient;
    memcpy(entry->topic, topic, strlen(topic) + 1);
    memcpy(entry->group, group, strlen(group) + 1);
    return account->errors = entry;
}

/* A Kafka client at the HTTP port can never succeed, and cannot read the response that says why. */
static bool is_lasting(const struct eski_client_error *entry) {
    return strstr(entry->text, "speaks Kafka's protocol") != nullptr ||
           (entry->streak_count >= ESK_CLIENTS_LASTING_COUNT &&
            entry->last_ns >= entry->streak_ns + ESK_CLIENTS_LASTING_MS * ESK_NS_PER_MS);
}

static void log_if_lasting(const struct esk_client_account *account,
                           struct eski_client_error *entry) {
    struct esk_clients_table *table = account->table;
    if (entry->is_transient || entry->is_logged || !is_lasting(entry) ||
        entry->last_ns < table->logged_ns + LOG_INTERVAL_NS) {
        return;
    }
    entry->is_logged = true;
    table->logged_ns = entry->last_ns;
    ESK_LOG(table->log, ESK_LOG_WARN, "client-refused", entry->text,
            esk_field_text("client_id", entry->client_id), esk_field_text("user", account->user),
            esk_field_text("peer", account->address), esk_field_text("topic", entry->topic),
            esk_field_text("group", entry->group), esk_field_text("code", entry->kind),
            esk_field_u64("count", entry->streak_count));
}

/* Kafka limits only the compressed batch, so it would have stored a record that passes the topic's
 * limit. Most clients drop the broker's message, so even a single such record is logged. */
static void log_if_oversized(const struct esk_client_account *account,
                             struct eski_client_error *entry) {
    struct esk_clients_table *table = account->table;
    if (entry->is_size_logged || strcmp(entry->kind, "MESSAGE_TOO_LARGE") != 0 ||
        strstr(entry->text, "(max.message.bytes)") != nullptr ||
        table->sizes_logged_ns > entry->last_ns + SIZE_LOG_BURST * LOG_INTERVAL_NS) {
        return;
    }
    entry->is_size_logged = true;
    table->sizes_logged_ns = ESK_MAX(table->sizes_logged_ns, entry->last_ns) + LOG_INTERVAL_NS;
    ESK_LOG(table->log, ESK_LOG_WARN, "record-too-large", entry->text,
            esk_field_text("client_id", entry->client_id), esk_field_text("user", account->user),
            esk_field_text("peer", account->address), esk_field_text("topic", entry->topic));
}

static void count_attempt(struct eski_client_error *entry, uint64_t now_ns) {
    if (entry->attempt_count == 0 ||
        now_ns >= entry->last_ns + ESK_CLIENTS_ATTEMPT_GAP_MS_MIN * ESK_NS_PER_MS) {
        memmove(entry->attempts_ns + 1, entry->attempts_ns,
                sizeof entry->attempts_ns - sizeof *entry->attempts_ns);
        entry->attempts_ns[0] = now_ns;
        entry->attempt_count += entry->attempt_count < ESK_CLIENTS_ATTEMPTS;
    }
}

void esk_clients_count_error(struct esk_client_account *account, const char *client_id,
                             const struct esk_clients_error *error, uint64_t now_ns) {
    char topic[ESKI_CLIENT_NAME_BYTES], group[ESKI_CLIENT_NAME_BYTES];
    account->active_ns = now_ns;
    eski_client_errors_expire(account, now_ns - ESK_MIN(now_ns, ESKI_ERRORS_KEPT_NS));
    eski_client_keep_text(topic, sizeof topic, error->topic);
    eski_client_keep_text(group, sizeof group, error->group);
    struct eski_client_error *entry = find(account, error, topic, group, NAMED_ERRORS_MAX);
    if (entry == nullptr) {
        entry = find(account, error, topic[0] != '\0' ? ESK_CLIENTS_OTHERS : "",
                     group[0] != '\0' ? ESK_CLIENTS_OTHERS : "", (size_t)2 * NAMED_ERRORS_MAX);
    }
    if (entry == nullptr) {
        return;
    }
    if (entry->streak_count == 0) {
        entry->first_ns = entry->streak_ns = now_ns;
    } else if (now_ns > entry->last_ns + ESK_CLIENTS_STREAK_GAP_MS * ESK_NS_PER_MS) {
        entry->streak_ns = now_ns;
        entry->streak_count = 0;
        entry->is_logged = entry->is_size_logged = false;
    }
    count_attempt(entry, now_ns);
    entry->streak_count++;
    entry->last_ns = now_ns;
    entry->operation = error->operation;
    eski_series_add(&entry->count, 1, now_ns);
    eski_series_add(&entry->records, error->records, now_ns);
    eski_client_keep_text(entry->client_id, sizeof entry->client_id, esk_slice_text(client_id));
    eski_client_keep_text(entry->text, sizeof entry->text,
                          error->is_of_write ? without_contents(error->text) : error->text);
    log_if_oversized(account, entry);
    log_if_lasting(account, entry);
}
