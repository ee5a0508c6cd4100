/* SPDX-License-Identifier: Apache-2.0 */
/* Implements rebalance_history.h. Each entry carries the totals of its series, so a series may be
 * longer than the history. */
#include "groups/rebalance_history.h"

#include "base/memory.h"
#include "base/min_max.h"
#include "model/client_id.h"
#include "model/names.h"

#include <stdlib.h>

#define TEXT_BYTES_MAX 200
#define TROUBLING_FAULTS 3
#define TROUBLING_DEPARTURES 5
#define TROUBLING_RESTARTS 3
#define TROUBLING_REQUESTS 8
/* Kafka Streams asks for a rebalance every ten minutes while it warms up replicas. */
#define REQUEST_GAP_MS_MAX 120000

struct series {
    int64_t first_ms;
    uint32_t departures, faults, requests;
    uint32_t restarts; /* The departures since the same process last came back. */
    int64_t joined_ms, previous_joined_ms; /* The joins of the last two members that departed. */
};

struct entry {
    struct esk_rebalance_event event;
    struct esk_link link, budget_link; /* Both lists have the newest entry first. */
    struct esk_rebalance_history *history;
    size_t bytes;
    struct series series;
    bool is_continued; /* A later entry continues the series. */
    uint8_t texts[];
};

static struct entry *entry_at(const struct esk_rebalance_history *history,
                              const struct esk_link *link) {
    return link == &history->events ? nullptr : ESK_CONTAINER(link, struct entry, link);
}

#define EACH_ENTRY(each, history)                                                                  \
    for (struct entry * (each) = entry_at(history, (history)->events.next); (each) != nullptr;     \
         (each) = entry_at(history, (each)->link.next))

static void drop(struct entry *entry) {
    esk_list_remove(&entry->link);
    esk_list_remove(&entry->budget_link);
    entry->history->count--;
    entry->history->budget->bytes -= entry->bytes;
    free(entry);
}

void esk_rebalance_budget_init(struct esk_rebalance_budget *budget, size_t bytes_max) {
    *budget = (struct esk_rebalance_budget){.bytes_max = bytes_max};
    esk_list_init(&budget->events);
}

void esk_rebalance_history_init(struct esk_rebalance_history *history,
                                struct esk_rebalance_budget *budget) {
    *history = (struct esk_rebalance_history){.budget = budget};
    esk_list_init(&history->events);
}

void esk_rebalance_history_fini(struct esk_rebalance_history *history) {
    for (struct entry *each = entry_at(history, history->events.next), *next; each; each = next) {
        next = entry_at(history, each->link.next);
        drop(each);
    }
}

static struct entry *entry_create(struct esk_rebalance_event event) {
    struct esk_slice *texts[] = {&event.member_id, &event.client_id, &event.host, &event.reason};
    const size_t count = sizeof(texts) / sizeof(struct esk_slice *);
    size_t size = 0;
    for (size_t i = 0; i < count; i++) {
        /* The end of a long member id is the part that differs. */
        size_t excess = texts[i]->size - ESK_MIN(texts[i]->size, TEXT_BYTES_MAX);
        while (i == 0 && excess < texts[i]->size && (texts[i]->data[excess] & 0xc0) == 0x80) {
            excess++;
        }
        *texts[i] = esk_slice(i == 0 && excess > 0 ? texts[i]->data + excess : texts[i]->data,
                              texts[i]->size - excess);
        texts[i]->size = esk_utf8_valid_size(*texts[i]);
        size += texts[i]->size;
    }
    struct entry *entry = esk_alloc_zeroed(1, sizeof(*entry) + size);
    struct esk_writer writer = esk_writer(entry->texts, size);
    for (size_t i = 0, at = 0; i < count; at += texts[i++]->size) {
        esk_write_bytes(&writer, *texts[i]);
        texts[i]->data = entry->texts + at;
    }
    entry->event = event;
    entry->bytes = sizeof(*entry) + size;
    entry->series.first_ms = event.time_ms;
    return entry;
}

/* --- Linking events into series --- */

static bool is_departure(enum esk_rebalance_cause cause) {
    return cause >= ESK_REBALANCE_LEFT && cause <= ESK_REBALANCE_TOO_SLOW;
}

static bool is_open(const struct entry *earlier, const struct entry *entry) {
    return !earlier->is_continued &&
           entry->event.time_ms - earlier->event.time_ms <= ESK_REBALANCE_GAP_MS_MAX;
}

static bool is_same_process(const struct esk_rebalance_event *one,
                            const struct esk_rebalance_event *other) {
    return (one->connection != 0 && one->connection == other->connection) ||
           esk_slice_equal(one->member_id, other->member_id);
}

static bool is_same_source(const struct esk_rebalance_event *one,
                           const struct esk_rebalance_event *other) {
    return esk_slice_equal(one->host, other->host) &&
           esk_slice_equal(esk_client_id_stem(one->client_id),
                           esk_client_id_stem(other->client_id));
}

static bool has_member_stayed(const struct esk_rebalance_history *history,
                              const struct entry *departure) {
    uint32_t newcomers = 0;
    EACH_ENTRY(each, history) {
        if (each->event.time_ms < departure->series.first_ms) {
            return departure->event.member_count > newcomers;
        }
        newcomers += each->event.cause == ESK_REBALANCE_JOINED && !each->is_continued;
    }
    /* A full history may have lost the joins of some newcomers. */
    return history->count < ESK_REBALANCE_EVENTS_MAX && departure->event.member_count > newcomers;
}

static void mark_troubling(struct entry *entry, uint32_t repeat_count) {
    entry->event.repeat_count = repeat_count;
    entry->event.span_ms = (uint64_t)ESK_MAX(entry->event.time_ms - entry->series.first_ms, 0);
}

static void count_fault(struct entry *departure) {
    if (++departure->series.faults >= TROUBLING_FAULTS) {
        mark_troubling(departure, departure->series.departures);
    }
}

static void link_join(const struct esk_rebalance_history *history, struct entry *join) {
    struct entry *replaced = nullptr;
    EACH_ENTRY(each, history) {
        if (!is_departure(each->event.cause) || !is_open(each, join)) {
            continue;
        }
        if (is_same_process(&each->event, &join->event)) {
            replaced = each;
            each->series.restarts = 0;
            if (each->event.cause == ESK_REBALANCE_LEFT) {
                each->event.cause = ESK_REBALANCE_LEFT_AND_RETURNED;
                count_fault(each);
            }
            break;
        }
        replaced =
            replaced == nullptr && is_same_source(&each->event, &join->event) ? each : replaced;
    }
    if (replaced != nullptr) {
        replaced->is_continued = true;
        join->series = replaced->series;
    }
}

static void link_departure(const struct esk_rebalance_history *history, struct entry *departure) {
    EACH_ENTRY(each, history) {
        if (each->event.cause == ESK_REBALANCE_JOINED &&
            esk_slice_equal(each->event.member_id, departure->event.member_id)) {
            if (is_open(each, departure) && each->series.departures > 0) {
                departure->series = each->series;
            }
            departure->series.previous_joined_ms = departure->series.joined_ms;
            departure->series.joined_ms = each->event.time_ms;
            each->is_continued = true;
            break;
        }
    }
    departure->series.restarts++;
    if (++departure->series.departures >= TROUBLING_DEPARTURES &&
        has_member_stayed(history, departure)) {
        mark_troubling(departure, departure->series.departures);
    }
    if (departure->event.cause != ESK_REBALANCE_LEFT) {
        count_fault(departure);
    }
}

static void link_request(const struct esk_rebalance_history *history, struct entry *request) {
    const struct entry *last = entry_at(history, history->events.next);
    if (last != nullptr && last->event.cause == ESK_REBALANCE_REQUESTED &&
        request->event.time_ms - last->event.time_ms <= REQUEST_GAP_MS_MAX) {
        request->series = last->series;
    }
    if (++request->series.requests >= TROUBLING_REQUESTS) {
        mark_troubling(request, request->series.requests);
    }
}

void esk_rebalance_history_add(struct esk_rebalance_history *history,
                               const struct esk_rebalance_event *event) {
    struct esk_rebalance_budget *budget = history->budget;
    struct entry *entry = entry_create(*event);
    if (event->cause == ESK_REBALANCE_JOINED) {
        link_join(history, entry);
    } else if (is_departure(event->cause)) {
        link_departure(history, entry);
    } else if (event->cause == ESK_REBALANCE_REQUESTED) {
        link_request(history, entry);
    }
    if (history->count == ESK_REBALANCE_EVENTS_MAX) {
        drop(ESK_CONTAINER(history->events.previous, struct entry, link));
    }
    for (struct esk_link *oldest = budget->events.previous;
         oldest != &budget->events && budget->bytes + entry->bytes > budget->bytes_max;) {
        oldest = oldest->previous;
        drop(ESK_CONTAINER(oldest->next, struct entry, budget_link));
    }
    entry->history = history;
    history->count++;
    budget->bytes += entry->bytes;
    esk_list_prepend(&history->events, &entry->link);
    esk_list_prepend(&budget->events, &entry->budget_link);
}

const struct esk_rebalance_event *
esk_rebalance_history_before(const struct esk_rebalance_history *history,
                             const struct esk_rebalance_event *event) {
    const struct esk_link *link =
        event == nullptr ? &history->events : &ESK_CONTAINER(event, struct entry, event)->link;
    const struct entry *before = entry_at(history, link->next);
    return before != nullptr ? &before->event : nullptr;
}

struct esk_restarts esk_rebalance_history_restarts(const struct esk_rebalance_history *history) {
    EACH_ENTRY(each, history) {
        if (is_departure(each->event.cause) && each->series.restarts >= TROUBLING_RESTARTS) {
            return (struct esk_restarts){each->series.restarts, each->series.previous_joined_ms,
                                         each->event.time_ms};
        }
    }
    return (struct esk_restarts){0};
}

void esk_rebalance_history_end_series(struct esk_rebalance_history *history) {
    EACH_ENTRY(each, history) {
        each->series = (struct series){.first_ms = each->event.time_ms};
        each->event.repeat_count = 0;
        each->is_continued = true;
    }
}

const char *esk_rebalance_cause_name(enum esk_rebalance_cause cause) {
    static const char *const names[ESK_REBALANCE_CAUSE_COUNT] = {
        "joined",   "left",      "left_and_returned", "session_expired",
        "too_slow", "requested", "topics_changed"};
    return names[cause];
}
