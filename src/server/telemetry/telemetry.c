/* SPDX-License-Identifier: Apache-2.0 */
/* Each series is stored as its formatted Prometheus line, and is linked into the lists of its
 * metric family and of its client. A scrape therefore only copies lines. */
#include "server/telemetry/telemetry.h"

#include "base/counted_by.h"
#include "base/deadlines.h"
#include "base/list.h"
#include "base/map.h"
#include "base/min_max.h"
#include "observe/exposition.h"
#include "server/telemetry/otlp.h"

#include <math.h>
#include <pthread.h>
#include <stdlib.h>

#define KEPT_MS_MIN 60000
#define KEPT_INTERVALS 3
/* A push sooner than the interval divided by this is throttled. Clients themselves may push after
 * half the interval. */
#define EARLY_PARTS 4
/* The memory charged for a client, and for a series in addition to its line. */
#define ITEM_BYTES 160

struct family {
    struct esk_link series;
    bool is_counter; /* Taken from the family's first series. */
};

struct series {
    struct esk_link link; /* In the family's list. */
    struct series *next;  /* The next series of the same client. */
    bool is_counter;
    size_t name_size;
    size_t size;
    uint8_t line[] ESK_COUNTED_BY(size);
};

struct instance {
    /* When the client's series are dropped unless it pushes again; in milliseconds. */
    struct esk_deadline expiry;
    struct esk_uuid id;
    uint64_t owner;
    uint64_t pushed_ms;
    bool has_ended;
    struct series *series;
};

struct esk_telemetry {
    pthread_mutex_t lock;
    struct esk_map instances;
    struct esk_map families;
    struct esk_deadlines expiries;
    size_t bytes;
    size_t bytes_max;
    uint64_t dropped;
};

/* --- Parsing a client's push, without the lock --- */

struct draft {
    struct esk_otlp_visitor visitor;
    struct esk_buffer own_labels;
    struct esk_buffer line;
    struct esk_map seen; /* Detects duplicate series, which Prometheus rejects. */
    struct series *series;
};

static void draft_series(void *context, const struct esk_otlp_sample *sample) {
    struct draft *draft = context;
    struct esk_buffer *line = &draft->line;
    if (!isfinite(sample->value)) { /* The Java client reports NaN for an average of no samples. */
        return;
    }
    line->size = 0;
    esk_buffer_append(line, sample->name.data, sample->name.size);
    esk_buffer_append(line, draft->own_labels.data, draft->own_labels.size);
    esk_buffer_append(line, sample->labels.data, sample->labels.size);
    if (draft->seen.count == ESK_TELEMETRY_CLIENT_SERIES_MAX ||
        esk_map_put(&draft->seen, esk_buffer_slice(line), draft) != nullptr) {
        draft->visitor.dropped++;
        return;
    }
    esk_buffer_format(line, "} %.15g\n", sample->value);
    struct series *series = esk_alloc(sizeof *series + line->size);
    *series = (struct series){.next = draft->series,
                              .is_counter = sample->is_counter,
                              .name_size = sample->name.size,
                              .size = line->size};
    memcpy(series->line, line->data, line->size);
    draft->series = series;
}

static enum esk_err read_push(const struct esk_telemetry_push *push, struct draft *draft) {
    char id[ESK_UUID_TEXT_BYTES];
    esk_uuid_text(push->instance.bytes, id);
    *draft = (struct draft){.visitor = {.context = draft, .sample = draft_series}};
    esk_map_init(&draft->seen);
    esk_buffer_append_text(&draft->own_labels, "{client_id=");
    esk_otlp_quote(&draft->own_labels, push->client_id);
    esk_buffer_format(&draft->own_labels, ",client_instance_id=\"%s\"", id);
    enum esk_err err = esk_otlp_read(push->metrics, &draft->visitor);
    esk_map_fini(&draft->seen);
    esk_buffer_fini(&draft->own_labels);
    esk_buffer_fini(&draft->line);
    return err;
}

/* --- Storing and writing series, under the lock --- */

static void drop_series(struct esk_telemetry *telemetry, struct instance *instance) {
    while (instance->series != nullptr) {
        struct series *series = instance->series;
        bool is_only = series->link.next == series->link.previous;
        instance->series = series->next;
        esk_list_remove(&series->link);
        if (is_only) {
            free(esk_map_remove(&telemetry->families, esk_slice(series->line, series->name_size)));
        }
        telemetry->bytes -= ITEM_BYTES + series->size;
        free(series);
    }
}

static void expire_instances(struct esk_telemetry *telemetry, uint64_t now_ms) {
    struct esk_deadline *expiry;
    while ((expiry = esk_deadlines_pop(&telemetry->expiries, now_ms)) != nullptr) {
        struct instance *instance = ESK_CONTAINER(expiry, struct instance, expiry);
        drop_series(telemetry, instance);
        telemetry->bytes -= ITEM_BYTES;
        free(esk_map_remove(&telemetry->instances, esk_slice(instance->id.bytes, ESK_UUID_BYTES)));
    }
}

static void adopt_series(struct esk_telemetry *telemetry, struct instance *instance,
                         struct draft *draft) {
    struct series *series;
    while ((series = draft->series) != nullptr &&
           telemetry->bytes + ITEM_BYTES + series->size <= telemetry->bytes_max) {
        struct esk_slice name = esk_slice(series->line, series->name_size);
        struct family *family = esk_map_get(&telemetry->families, name);
        if (family == nullptr) {
            family = esk_alloc(sizeof *family);
            family->is_counter = series->is_counter;
            esk_list_init(&family->series);
            esk_map_put(&telemetry->families, name, family);
        }
        esk_list_append(&family->series, &series->link);
        draft->series = series->next;
        series->next = instance->series;
        instance->series = series;
        telemetry->bytes += ITEM_BYTES + series->size;
    }
}

/* Moves the draft's series to the client instance. Series that exceed the memory limit stay in the
 * draft. */
static enum esk_err store_draft(struct esk_telemetry *telemetry,
                                const struct esk_telemetry_push *push, struct draft *draft) {
    const struct esk_slice id = esk_slice(push->instance.bytes, ESK_UUID_BYTES);
    struct instance *instance = esk_map_get(&telemetry->instances, id);
    if (instance == nullptr) {
        if (telemetry->bytes + ITEM_BYTES > telemetry->bytes_max) {
            return ESK_OK;
        }
        instance = esk_alloc(sizeof *instance);
        *instance = (struct instance){.id = push->instance, .owner = push->owner};
        esk_map_put(&telemetry->instances, id, instance);
        telemetry->bytes += ITEM_BYTES;
    } else if (instance->has_ended || instance->owner != push->owner) {
        return ESK_ERR_INVALID;
    } else if (!push->is_last &&
               push->now_ms < instance->pushed_ms + push->interval_ms / EARLY_PARTS) {
        return ESK_ERR_THROTTLED;
    }
    uint64_t kept_ms = push->is_last ? 0 : (uint64_t)push->interval_ms * KEPT_INTERVALS;
    esk_deadlines_push(&telemetry->expiries, &instance->expiry,
                       push->now_ms + ESK_MAX(kept_ms, KEPT_MS_MIN));
    instance->pushed_ms = push->now_ms;
    instance->has_ended = push->is_last;
    if (push->is_unsubscribed) {
        drop_series(telemetry, instance);
    } else if (draft->series != nullptr || !push->is_last) {
        drop_series(telemetry, instance);
        adopt_series(telemetry, instance, draft);
    }
    return ESK_OK;
}

enum esk_err esk_telemetry_put(struct esk_telemetry *telemetry,
                               const struct esk_telemetry_push *push) {
    struct draft draft;
    enum esk_err err = read_push(push, &draft);
    pthread_mutex_lock(&telemetry->lock);
    expire_instances(telemetry, push->now_ms);
    err = err != ESK_OK ? err : store_draft(telemetry, push, &draft);
    for (struct series *series = draft.series, *next; series != nullptr; series = next) {
        next = series->next;
        draft.visitor.dropped++;
        free(series);
    }
    telemetry->dropped += err == ESK_OK ? draft.visitor.dropped : 0;
    pthread_mutex_unlock(&telemetry->lock);
    return err;
}

static void write_sample(struct esk_buffer *out, enum esk_metric metric, uint64_t value) {
    esk_metrics_family(out, metric);
    esk_metrics_sample(out, metric, esk_slice("", 0), value);
}

void esk_telemetry_write(struct esk_telemetry *telemetry, uint64_t now_ms, struct esk_buffer *out) {
    struct esk_slice name;
    void *value;
    pthread_mutex_lock(&telemetry->lock);
    expire_instances(telemetry, now_ms);
    write_sample(out, ESK_METRIC_TELEMETRY_CLIENTS, telemetry->instances.count);
    write_sample(out, ESK_METRIC_TELEMETRY_DROPPED_SERIES_TOTAL, telemetry->dropped);
    for (size_t position = 0; esk_map_next(&telemetry->families, &position, &name, &value);) {
        const struct family *family = value;
        esk_buffer_format(out, "# HELP %.*s Pushed by clients.\n# TYPE %.*s %s\n", (int)name.size,
                          (const char *)name.data, (int)name.size, (const char *)name.data,
                          family->is_counter ? "counter" : "gauge");
        for (struct esk_link *link = family->series.next; link != &family->series;
             link = link->next) {
            const struct series *series = ESK_CONTAINER(link, struct series, link);
            esk_buffer_append(out, series->line, series->size);
        }
    }
    pthread_mutex_unlock(&telemetry->lock);
}

/* --- Creating and destroying the telemetry store --- */

struct esk_telemetry *esk_telemetry_create(size_t bytes_max) {
    struct esk_telemetry *telemetry = esk_alloc_zeroed(1, sizeof *telemetry);
    telemetry->bytes_max = bytes_max;
    pthread_mutex_init(&telemetry->lock, nullptr);
    esk_map_init(&telemetry->instances);
    esk_map_init(&telemetry->families);
    esk_deadlines_init(&telemetry->expiries);
    return telemetry;
}

void esk_telemetry_destroy(struct esk_telemetry *telemetry) {
    if (telemetry != nullptr) {
        expire_instances(telemetry, UINT64_MAX);
        esk_deadlines_fini(&telemetry->expiries);
        esk_map_fini(&telemetry->families);
        esk_map_fini(&telemetry->instances);
        pthread_mutex_destroy(&telemetry->lock);
        free(telemetry);
    }
}
