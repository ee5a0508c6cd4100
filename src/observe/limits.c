/* SPDX-License-Identifier: Apache-2.0 */
#include "observe/limits.h"

#include "observe/exposition.h"
#include "observe/limit_status.h"
#include "observe/log.h"

#include <inttypes.h>
#include <stdlib.h>

#define LOG_INTERVAL_MS 10000
#define REFUSAL_PAUSE_MS 60000

static struct limit_state {
    atomic_uint_fast64_t used, peak, max, refusals;
    atomic_int_fast64_t logged_ms; /* When the last warning was logged; 0 if never. */
    /* The latest refusals without a pause, and the count before them. */
    atomic_int_fast64_t first_refusal_ms, last_refusal_ms;
    atomic_uint_fast64_t earlier_refusals;
} states[ESK_LIMIT_COUNT];

static _Atomic(const struct esk_log *) limit_log;

void esk_limits_set_log(const struct esk_log *log) {
    atomic_store(&limit_log, log);
}

void esk_limit_refuse(enum esk_limit limit) {
    struct limit_state *state = &states[limit];
    uint64_t refusals = atomic_fetch_add(&state->refusals, 1) + 1;
    const struct esk_log *log = atomic_load(&limit_log);
    if (log == nullptr) {
        return;
    }
    int64_t now_ms = log->wall_ms(log->context);
    if (imaxabs(now_ms - atomic_exchange(&state->last_refusal_ms, now_ms)) > REFUSAL_PAUSE_MS) {
        atomic_store(&state->first_refusal_ms, now_ms);
        atomic_store(&state->earlier_refusals, refusals - 1);
    }
    int_fast64_t logged_ms = atomic_load(&state->logged_ms);
    bool is_due = logged_ms == 0 || imaxabs(now_ms - logged_ms) >= LOG_INTERVAL_MS;
    if (is_due && atomic_compare_exchange_strong(&state->logged_ms, &logged_ms, now_ms)) {
        char *text = esk_text_format("a limit was reached, so work is refused or delayed. %s",
                                     esk_limit_table[limit].remedy);
        ESK_LOG(log, ESK_LOG_WARN, "limit-reached", text,
                esk_field_text("limit", esk_limit_table[limit].name),
                esk_field_u64("refusals", refusals));
        free(text);
    }
}

struct esk_limit_status esk_limit_status_of(enum esk_limit limit) {
    struct limit_state *state = &states[limit];
    uint64_t earlier_refusals = atomic_load(&state->earlier_refusals);
    return (struct esk_limit_status){
        .usage = {atomic_load(&state->used), atomic_load(&state->max)},
        .refusal_count = atomic_load(&state->refusals) - earlier_refusals,
        .first_refusal_ms = atomic_load(&state->first_refusal_ms),
        .last_refusal_ms = atomic_load(&state->last_refusal_ms),
    };
}

void esk_limit_set(enum esk_limit limit, uint64_t used, uint64_t max) {
    atomic_store_explicit(&states[limit].used, used, memory_order_relaxed);
    atomic_store_explicit(&states[limit].max, max, memory_order_relaxed);
}

/* This is called for every request, so the common case does not write to shared memory. */
void esk_limit_record_peak(enum esk_limit limit, uint64_t used, uint64_t max) {
    struct limit_state *state = &states[limit];
    uint_fast64_t peak = atomic_load_explicit(&state->peak, memory_order_relaxed);
    while (used > peak) {
        if (atomic_compare_exchange_weak(&state->peak, &peak, used)) {
            atomic_store_explicit(&state->max, max, memory_order_relaxed);
            return;
        }
    }
}

void esk_limit_keep_fullest(struct esk_limit_usage *fullest, uint64_t used, uint64_t max) {
    if (fullest->max == 0 ||
        (double)used * (double)fullest->max > (double)fullest->used * (double)max) {
        *fullest = (struct esk_limit_usage){used, max};
    }
}

static void write_family(struct esk_buffer *out, enum esk_metric metric, const uint64_t *values) {
    struct esk_buffer labels = {0};
    esk_metrics_family(out, metric);
    for (size_t i = 0; i < ESK_LIMIT_COUNT; i++) {
        const struct esk_slice name = esk_slice_text(esk_limit_table[i].name);
        labels.size = 0;
        esk_metrics_labels(&labels, metric, &name);
        esk_metrics_sample(out, metric, esk_buffer_slice(&labels), values[i]);
    }
    esk_buffer_fini(&labels);
}

void esk_limits_write(struct esk_buffer *out, const struct esk_limit_usage *measured) {
    uint64_t used[ESK_LIMIT_COUNT], max[ESK_LIMIT_COUNT], refusals[ESK_LIMIT_COUNT];
    for (size_t i = 0; i < ESK_LIMIT_COUNT; i++) {
        uint64_t published = atomic_load(&states[i].used) + atomic_exchange(&states[i].peak, 0);
        used[i] = measured[i].max > 0 ? measured[i].used : published;
        max[i] = measured[i].max > 0 ? measured[i].max : atomic_load(&states[i].max);
        refusals[i] = atomic_load(&states[i].refusals);
    }
    write_family(out, ESK_METRIC_LIMIT_USED, used);
    write_family(out, ESK_METRIC_LIMIT_MAX, max);
    write_family(out, ESK_METRIC_LIMIT_REFUSALS_TOTAL, refusals);
}
