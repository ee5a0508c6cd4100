/* SPDX-License-Identifier: Apache-2.0 */
/* Turns the accounts of a table into rows; see esk_clients_table_read. */
#include "broker/report/clients/rows.h"
#include "broker/report/clients/table_private.h"
#include "model/client_id.h"

struct reading {
    const struct esk_clients_query *query;
    uint64_t now_ns;
    uint64_t window_ms; /* Older accounts and errors are left out. */
    struct esk_arena scratch;
};

static uint64_t age_ms(const struct reading *reading, uint64_t time_ns) {
    return (reading->now_ns - ESK_MIN(time_ns, reading->now_ns)) / ESK_NS_PER_MS;
}

static struct esk_clients_amount amount_of(const struct reading *reading,
                                           const struct eski_series *series, uint64_t first_ns) {
    return (struct esk_clients_amount){
        eski_series_total(series, reading->now_ns),
        eski_series_recent(series, age_ms(reading, first_ns), reading->now_ns)};
}

static bool matches(struct esk_slice filter, const char *text) {
    return filter.data == nullptr || esk_slice_equal(filter, esk_slice_text(text));
}

/* Accepts one of the account's ids, and also the name under which the account is listed, which is
 * "-" if it has no id. */
static bool matches_id(struct esk_slice id, const struct esk_client_account *account) {
    if (id.data == nullptr || matches(id, account->stem) || matches(id, account->client_id) ||
        matches(esk_client_id_stem(id), account->stem)) {
        return true;
    }
    if (account->client_id[0] == '\0' && matches(id, "-")) {
        return true;
    }
    size_t size = strlen(account->stem);
    return id.size > size && id.size <= size + 2 && id.data[id.size - 1] == '*' &&
           matches(esk_slice(id.data, size), account->stem);
}

static void read_errors(struct reading *reading, const struct esk_client_account *account,
                        struct esk_clients_row *row) {
    const struct esk_slice *filters = reading->query->filters;
    size_t count = 0;
    for (const struct eski_client_error *at = account->errors; at != nullptr; at = at->next) {
        count++;
    }
    row->errors = esk_arena_alloc_array(&reading->scratch, count, sizeof *row->errors);
    for (const struct eski_client_error *at = account->errors; at != nullptr; at = at->next) {
        uint64_t last_ms = age_ms(reading, at->last_ns);
        bool is_current = last_ms <= ESK_CLIENTS_STREAK_GAP_MS;
        if (last_ms > reading->window_ms || !matches(filters[ESK_CLIENTS_ERROR_TOPIC], at->topic) ||
            !matches(filters[ESK_CLIENTS_ERROR_GROUP], at->group)) {
            continue;
        }
        struct esk_clients_error_row *copy = &row->errors[row->error_count++];
        *copy = (struct esk_clients_error_row){
            .kind = at->kind,
            .topic = at->topic,
            .group = at->group,
            .operation = at->operation,
            .client_id = at->client_id,
            .text = at->text,
            .is_transient = at->is_transient,
            .count = eski_series_total(&at->count, reading->now_ns),
            .records = eski_series_total(&at->records, reading->now_ns),
            .first_ms = ESK_MIN(age_ms(reading, at->first_ns), ESK_CLIENTS_WINDOW_MS),
            .last_ms = last_ms,
            .streak_ms = is_current ? age_ms(reading, at->streak_ns) : 0,
            .streak_count = is_current ? at->streak_count : 0,
            .attempt_count = at->attempt_count,
        };
        for (size_t i = 0; i < at->attempt_count; i++) {
            copy->attempts_ms[i] = age_ms(reading, at->attempts_ns[i]);
        }
    }
}

static void read_topics(struct reading *reading, const struct esk_client_account *account,
                        struct esk_clients_row *row) {
    void *value;
    row->topics =
        esk_arena_alloc_array(&reading->scratch, account->topics.count, sizeof *row->topics);
    for (size_t at = 0; esk_map_next(&account->topics, &at, nullptr, &value);) {
        const struct eski_client_topic *topic = value;
        if (age_ms(reading, topic->active_ns) <= ESK_CLIENTS_WINDOW_MS) {
            struct esk_clients_topic_row *copy = &row->topics[row->topic_count++];
            copy->name = topic->name;
            for (unsigned f = 0; f < ESK_CLIENTS_FLOW_COUNT; f++) {
                copy->flows[f] = amount_of(reading, &topic->flows[f], account->first_ns);
            }
        }
    }
}

static void read_throttle(const struct reading *reading, struct eski_client_throttle *throttle,
                          struct esk_clients_row *row) {
    eski_client_throttle_advance(throttle, reading->now_ns);
    row->throttle_reason = "";
    row->throttle_last_ms = age_ms(reading, throttle->until_ns);
    if (throttle->until_ns == 0 || row->throttle_last_ms > ESK_CLIENTS_WINDOW_MS) {
        row->throttle_last_ms = 0;
        return;
    }
    row->throttle_reason = throttle->reason;
    row->throttled_ms = amount_of(reading, &throttle->waited_ms, throttle->streak_ns);
    if (row->throttle_last_ms <= ESK_CLIENTS_STREAK_GAP_MS) {
        row->throttle_streak_ms = age_ms(reading, throttle->streak_ns);
    }
}

static bool is_troubled(const struct esk_clients_row *row) {
    bool has_refusal = false;
    for (size_t i = 0; i < row->error_count; i++) {
        has_refusal |= !row->errors[i].is_transient;
    }
    return has_refusal || row->throttle_streak_ms > 0;
}

/* Returns false if the query does not select the account. The row borrows the account's texts. */
static bool read_account(struct reading *reading, struct esk_client_account *account,
                         struct esk_clients_row *row) {
    const struct esk_clients_query *query = reading->query;
    if (age_ms(reading, account->active_ns) > reading->window_ms ||
        !matches(query->filters[ESK_CLIENTS_USER], account->user) ||
        !matches(query->filters[ESK_CLIENTS_ADDRESS], account->address) ||
        !matches_id(query->filters[ESK_CLIENTS_ID], account)) {
        return false;
    }
    *row = (struct esk_clients_row){.user = account->user,
                                    .address = account->address,
                                    .protocol = account->protocol,
                                    .stem = account->stem,
                                    .client_id = account->client_id,
                                    .software = account->software,
                                    .has_several_ids = account->has_several_ids,
                                    .first_ms = age_ms(reading, account->first_ns),
                                    .idle_ms = age_ms(reading, account->active_ns)};
    read_errors(reading, account, row);
    read_throttle(reading, &account->throttle, row);
    if ((esk_clients_query_selects_errors(query) && row->error_count == 0) ||
        (query->only_troubled && !is_troubled(row))) {
        return false;
    }
    for (unsigned t = 0; t < ESK_TRAFFIC_COUNT; t++) {
        row->traffic[t] = amount_of(reading, &account->traffic[t], account->first_ns);
    }
    if (query->with_topics) {
        read_topics(reading, account, row);
    }
    return true;
}

static struct esk_clients_rows read_accounts(struct reading *reading,
                                             const struct esk_map *accounts) {
    struct esk_clients_rows all = {
        .rows = esk_arena_alloc_array(&reading->scratch, accounts->count, sizeof *all.rows)};
    void *account;
    for (size_t at = 0; esk_map_next(accounts, &at, nullptr, &account);) {
        all.count += read_account(reading, account, &all.rows[all.count]);
    }
    return all;
}

struct esk_clients_rows esk_clients_table_read(struct esk_clients_table *table,
                                               const struct esk_clients_query *query,
                                               uint64_t now_ns, struct esk_arena *arena) {
    struct reading reading = {.query = query,
                              .now_ns = now_ns,
                              .window_ms = query->only_troubled ? ESKI_ERRORS_KEPT_MS
                                                                : ESK_CLIENTS_WINDOW_MS};
    const struct esk_clients_rows served = read_accounts(&reading, &table->accounts);
    const struct esk_clients_rows unserved = read_accounts(&reading, &table->unserved->accounts);
    const struct esk_clients_rows all =
        esk_clients_rows_merge(&served, &unserved, query->limit, arena);
    esk_arena_fini(&reading.scratch);
    return all;
}
