/* SPDX-License-Identifier: Apache-2.0 */
/* Orders, copies, adds up and serializes the rows of clients; see rows.h. */
#include "broker/report/clients/rows.h"
#include "broker/report/clients/series_private.h"

#include <stdcountof.h>
#include <stdlib.h>

uint64_t esk_clients_rate(const struct esk_clients_row *row, struct esk_clients_amount amount) {
    /* A new client's first request must not look like thousands per second. */
    uint64_t span_ms = ESK_MAX(ESK_MIN(row->first_ms, ESKI_MINUTE_MS), 1000);
    return (amount.recent * 1000 + span_ms - 1) / span_ms;
}

uint64_t esk_clients_throttled_percent(const struct esk_clients_row *row) {
    uint64_t span_ms = ESK_MIN(row->throttle_streak_ms, ESKI_MINUTE_MS);
    return span_ms == 0 ? 0 : ESK_MIN(row->throttled_ms.recent * 100 / span_ms, 100);
}

/* --- Orders --- */

static int compare_falling(uint64_t a, uint64_t b) {
    return (a < b) - (a > b);
}

static int compare_topics(const void *left, const void *right) {
    const struct esk_clients_topic_row *a = left, *b = right;
    return strcmp(a->name, b->name);
}

static int compare_error_keys(const void *left, const void *right) {
    const struct esk_clients_error_row *a = left, *b = right;
    int order = (int)a->is_transient - (int)b->is_transient;
    order = order ? order : strcmp(a->kind, b->kind);
    order = order ? order : strcmp(a->topic, b->topic);
    return order ? order : strcmp(a->group, b->group);
}

static int compare_errors(const void *left, const void *right) {
    const struct esk_clients_error_row *a = left, *b = right;
    int order = (int)a->is_transient - (int)b->is_transient;
    order = order ? order : compare_falling(a->streak_count, b->streak_count);
    order = order ? order : compare_falling(a->count, b->count);
    return order ? order : compare_error_keys(a, b);
}

static int compare_keys(const void *left, const void *right) {
    const struct esk_clients_row *a = left, *b = right;
    int order = strcmp(a->stem, b->stem);
    order = order ? order : strcmp(a->user, b->user);
    order = order ? order : strcmp(a->address, b->address);
    return order ? order : strcmp(a->protocol, b->protocol);
}

/* The row's errors must be in order. */
static uint64_t refusals_of(const struct esk_clients_row *row) {
    return row->error_count > 0 && !row->errors[0].is_transient ? row->errors[0].streak_count : 0;
}

static uint64_t recent_bytes(const struct esk_clients_row *row) {
    return row->traffic[ESK_TRAFFIC_BYTES_RECEIVED].recent +
           row->traffic[ESK_TRAFFIC_BYTES_SENT].recent;
}

static int compare_rows(const void *left, const void *right) {
    const struct esk_clients_row *a = left, *b = right;
    int order = compare_falling(refusals_of(a), refusals_of(b));
    order = order ? order : compare_falling(a->throttled_ms.recent, b->throttled_ms.recent);
    order = order ? order : compare_falling(recent_bytes(a), recent_bytes(b));
    return order ? order : compare_keys(a, b);
}

static void sort(void *items, size_t count, size_t size,
                 int (*compare)(const void *, const void *)) {
    if (count > 1) {
        qsort(items, count, size, compare);
    }
}

/* --- Copying --- */

/* Returns a new array with the items of both arrays. */
static void *join(struct esk_arena *arena, const void *one, size_t count, const void *other,
                  size_t other_count, size_t size) {
    uint8_t *both = esk_arena_alloc_array(arena, count + other_count, size);
    if (count > 0) {
        memcpy(both, one, count * size);
    }
    if (other_count > 0) {
        memcpy(both + count * size, other, other_count * size);
    }
    return both;
}

/* Calls `visit` for each text of the row. */
static void visit_texts(struct esk_clients_row *row, void (*visit)(void *, const char **),
                        void *context) {
    const char **texts[] = {&row->user,      &row->address,  &row->protocol,       &row->stem,
                            &row->client_id, &row->software, &row->throttle_reason};
    for (size_t i = 0; i < countof(texts); i++) {
        visit(context, texts[i]);
    }
    for (size_t i = 0; i < row->topic_count; i++) {
        visit(context, &row->topics[i].name);
    }
    for (size_t i = 0; i < row->error_count; i++) {
        struct esk_clients_error_row *error = &row->errors[i];
        const char **more[] = {&error->kind,      &error->topic,     &error->group,
                               &error->operation, &error->client_id, &error->text};
        for (size_t t = 0; t < countof(more); t++) {
            visit(context, more[t]);
        }
    }
}

static void copy_text(void *arena, const char **text) {
    *text = esk_arena_text(arena, esk_slice_text(*text));
}

/* Sorts the rows, keeps the first `limit`, and copies these with all that they point to into the
 * arena. Reorders the lists of the originals. */
static struct esk_clients_rows keep_first(struct esk_clients_rows all, uint32_t limit,
                                          struct esk_arena *arena) {
    for (size_t i = 0; i < all.count; i++) {
        sort(all.rows[i].errors, all.rows[i].error_count, sizeof *all.rows->errors, compare_errors);
    }
    sort(all.rows, all.count, sizeof *all.rows, compare_rows);
    all.is_truncated |= all.count > limit;
    all.count = ESK_MIN(all.count, limit);
    all.rows = join(arena, all.rows, all.count, nullptr, 0, sizeof *all.rows);
    for (size_t i = 0; i < all.count; i++) {
        struct esk_clients_row *row = &all.rows[i];
        row->topics = join(arena, row->topics, row->topic_count, nullptr, 0, sizeof *row->topics);
        row->errors = join(arena, row->errors, row->error_count, nullptr, 0, sizeof *row->errors);
        sort(row->topics, row->topic_count, sizeof *row->topics, compare_topics);
        visit_texts(row, copy_text, arena);
    }
    return all;
}

/* --- Adding up --- */

/* Sorts the items by key, adds each to the first with its key, and returns how many remain. */
static size_t add_up(void *items, size_t count, size_t size,
                     int (*compare)(const void *, const void *),
                     void (*add)(void *sum, const void *more, struct esk_arena *scratch),
                     struct esk_arena *scratch) {
    uint8_t *bytes = items;
    size_t kept = 0;
    sort(items, count, size, compare);
    for (size_t i = 0; i < count; i++) {
        if (kept > 0 && compare(bytes + (kept - 1) * size, bytes + i * size) == 0) {
            add(bytes + (kept - 1) * size, bytes + i * size, scratch);
        } else {
            memmove(bytes + kept++ * size, bytes + i * size, size);
        }
    }
    return kept;
}

static void add_amount(struct esk_clients_amount *sum, struct esk_clients_amount more) {
    sum->total += more.total;
    sum->recent += more.recent;
}

static void add_topic(void *item, const void *other, struct esk_arena *) {
    struct esk_clients_topic_row *sum = item;
    const struct esk_clients_topic_row *more = other;
    for (unsigned f = 0; f < ESK_CLIENTS_FLOW_COUNT; f++) {
        add_amount(&sum->flows[f], more->flows[f]);
    }
}

static int compare_ages(const void *left, const void *right) {
    return compare_falling(*(const uint64_t *)right, *(const uint64_t *)left);
}

/* One attempt may have reached several shards and nodes. */
static void add_attempts(struct esk_clients_error_row *sum,
                         const struct esk_clients_error_row *more, struct esk_arena *scratch) {
    size_t count = sum->attempt_count + more->attempt_count;
    uint64_t *ages = join(scratch, sum->attempts_ms, sum->attempt_count, more->attempts_ms,
                          more->attempt_count, sizeof *ages);
    sort(ages, count, sizeof *ages, compare_ages);
    sum->attempt_count = 0;
    for (size_t i = 0; i < count && sum->attempt_count < ESK_CLIENTS_ATTEMPTS; i++) {
        if (i == 0 || ages[i] - ages[i - 1] >= ESK_CLIENTS_ATTEMPT_GAP_MS_MIN) {
            sum->attempts_ms[sum->attempt_count++] = ages[i];
        }
    }
}

static void add_error(void *item, const void *other, struct esk_arena *scratch) {
    struct esk_clients_error_row *sum = item;
    const struct esk_clients_error_row *more = other;
    add_attempts(sum, more, scratch);
    if (more->last_ms < sum->last_ms) {
        sum->last_ms = more->last_ms;
        sum->operation = more->operation;
        sum->client_id = more->client_id;
        sum->text = more->text;
    }
    sum->count += more->count;
    sum->records += more->records;
    sum->first_ms = ESK_MAX(sum->first_ms, more->first_ms);
    sum->streak_ms = ESK_MAX(sum->streak_ms, more->streak_ms);
    sum->streak_count += more->streak_count;
}

/* A Kafka client's connections wait at the same time. Other clients are refused, wait, and may then
 * reach another shard, so their waits follow each other. */
static void add_throttle(struct esk_clients_row *sum, const struct esk_clients_row *more) {
    if (more->throttle_reason[0] == '\0') {
        return;
    }
    if (sum->throttle_reason[0] == '\0' || more->throttle_last_ms < sum->throttle_last_ms) {
        sum->throttle_reason = more->throttle_reason;
        sum->throttle_last_ms = more->throttle_last_ms;
    }
    sum->throttle_streak_ms = ESK_MAX(sum->throttle_streak_ms, more->throttle_streak_ms);
    struct esk_clients_amount *waited = &sum->throttled_ms;
    if (strcmp(sum->protocol, "kafka") == 0) {
        waited->total = ESK_MAX(waited->total, more->throttled_ms.total);
        waited->recent = ESK_MAX(waited->recent, more->throttled_ms.recent);
    } else {
        add_amount(waited, more->throttled_ms);
        waited->total = ESK_MIN(waited->total, ESK_MIN(sum->first_ms, ESK_CLIENTS_WINDOW_MS));
    }
}

static void add_row(void *item, const void *other, struct esk_arena *scratch) {
    struct esk_clients_row *sum = item;
    const struct esk_clients_row *more = other;
    sum->has_several_ids |= more->has_several_ids || strcmp(sum->client_id, more->client_id) != 0;
    if (more->software[0] != '\0' && (more->idle_ms < sum->idle_ms || sum->software[0] == '\0')) {
        sum->software = more->software;
    }
    sum->client_id = more->idle_ms < sum->idle_ms ? more->client_id : sum->client_id;
    sum->idle_ms = ESK_MIN(sum->idle_ms, more->idle_ms);
    sum->first_ms = ESK_MAX(sum->first_ms, more->first_ms);
    for (unsigned t = 0; t < ESK_TRAFFIC_COUNT; t++) {
        add_amount(&sum->traffic[t], more->traffic[t]);
    }
    add_throttle(sum, more);
    sum->topics = join(scratch, sum->topics, sum->topic_count, more->topics, more->topic_count,
                       sizeof *sum->topics);
    sum->topic_count = add_up(sum->topics, sum->topic_count + more->topic_count,
                              sizeof *sum->topics, compare_topics, add_topic, scratch);
    sum->errors = join(scratch, sum->errors, sum->error_count, more->errors, more->error_count,
                       sizeof *sum->errors);
    sum->error_count = add_up(sum->errors, sum->error_count + more->error_count,
                              sizeof *sum->errors, compare_error_keys, add_error, scratch);
}

struct esk_clients_rows esk_clients_rows_merge(const struct esk_clients_rows *one,
                                               const struct esk_clients_rows *other, uint32_t limit,
                                               struct esk_arena *arena) {
    struct esk_arena scratch = {0};
    struct esk_clients_rows all = {
        .rows = join(&scratch, one->rows, one->count, other->rows, other->count, sizeof *all.rows),
        .is_truncated = one->is_truncated || other->is_truncated};
    all.count = add_up(all.rows, one->count + other->count, sizeof *all.rows, compare_keys, add_row,
                       &scratch);
    all = keep_first(all, limit, arena);
    esk_arena_fini(&scratch);
    return all;
}

/* --- Serializing --- */

static void serde_amount(struct esk_serde *serde, struct esk_clients_amount *amount) {
    ESK_SERDE(serde, amount->total);
    ESK_SERDE(serde, amount->recent);
}

static void serde_text(void *serde, const char **text) {
    esk_serde_text(serde, text);
}

static void serde_error(struct esk_serde *serde, struct esk_clients_error_row *error) {
    ESK_SERDE(serde, error->is_transient);
    ESK_SERDE(serde, error->count);
    ESK_SERDE(serde, error->records);
    ESK_SERDE(serde, error->first_ms);
    ESK_SERDE(serde, error->last_ms);
    ESK_SERDE(serde, error->streak_ms);
    ESK_SERDE(serde, error->streak_count);
}

static void serde_row(struct esk_serde *serde, struct esk_clients_row *row) {
    ESK_SERDE(serde, row->has_several_ids);
    ESK_SERDE(serde, row->first_ms);
    ESK_SERDE(serde, row->idle_ms);
    for (unsigned t = 0; t < ESK_TRAFFIC_COUNT; t++) {
        serde_amount(serde, &row->traffic[t]);
    }
    serde_amount(serde, &row->throttled_ms);
    ESK_SERDE(serde, row->throttle_streak_ms);
    ESK_SERDE(serde, row->throttle_last_ms);
    ESK_SERDE_ARRAY(serde, row->topics, row->topic_count);
    for (size_t i = 0; i < row->topic_count; i++) {
        for (unsigned f = 0; f < ESK_CLIENTS_FLOW_COUNT; f++) {
            serde_amount(serde, &row->topics[i].flows[f]);
        }
    }
    ESK_SERDE_ARRAY(serde, row->errors, row->error_count);
    for (size_t i = 0; i < row->error_count; i++) {
        serde_error(serde, &row->errors[i]);
    }
    visit_texts(row, serde_text, serde);
}

void esk_clients_rows_serde(struct esk_serde *serde, struct esk_clients_rows *rows) {
    ESK_SERDE(serde, rows->is_truncated);
    ESK_SERDE_ARRAY(serde, rows->rows, rows->count);
    for (size_t i = 0; i < rows->count; i++) {
        serde_row(serde, &rows->rows[i]);
    }
}

void esk_clients_attempts_serde(struct esk_serde *serde, struct esk_clients_rows *rows) {
    for (size_t i = 0; i < rows->count; i++) {
        for (size_t e = 0; e < rows->rows[i].error_count; e++) {
            struct esk_clients_error_row *error = &rows->rows[i].errors[e];
            ESK_SERDE(serde, error->attempt_count);
            esk_serde_require(serde, error->attempt_count <= ESK_CLIENTS_ATTEMPTS);
            for (size_t a = 0; a < ESK_CLIENTS_ATTEMPTS; a++) {
                ESK_SERDE(serde, error->attempts_ms[a]);
            }
        }
    }
}
