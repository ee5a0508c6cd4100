/* SPDX-License-Identifier: Apache-2.0 */
/* Sends the requests of all feeds that read from one broker of the source, one request at a time.
 * Checks go before fetches. A helper thread validates the fetched batches, and the next fetch waits
 * briefly for their writes, so that a partition without a majority does not delay the others. A
 * fetcher ends with its last feed.
 *
 * A shard has one connection to each broker of the source, and one for metadata. It uses no fetch
 * sessions.
 *
 * While the budget (broker/source/budget.h) is used up, large responses stay in their sockets. A
 * response above 67 MiB, or above a quarter of --memory divided by --journals, is not read, and its
 * partition shows as failed while that lasts. */
#include "broker/mirror/records/records_private.h"

#include "base/min_max.h"
#include "security/budget_table.h"

#include <stdlib.h>

#define RESPONSE_BYTES_MAX (8u << 20)
#define RESPONSE_SHARE 4 /* A fetch asks for at most this fraction of the shard's budget. */
#define WRITE_WAIT_MS 50
#define LIST_OFFSETS_VERSION_NEWEST 7 /* The first with MAX_TIMESTAMP. */
/* The time from one fetch to the next, unless records are waiting. A fetch costs both sides CPU
 * time for each partition, and each of its writes costs a commit. The longer interval applies until
 * a write ends, because a source may respond at once without records, as during a throttle. */
#define INTERVAL_NS (10 * ESK_NS_PER_MS)
#define IDLE_INTERVAL_NS (50 * ESK_NS_PER_MS)
#define PARTITION_INTERVAL_NS UINT64_C(50000)
/* Without topic ids, a topic may be re-created and refilled unnoticed during a longer pause. */
#define UNCHECKED_NS_MAX (5 * ESK_NS_PER_S)
/* Plus the mirror's id, among the quotas' ids. */
#define THROTTLE_ID UINT64_C(0x6d6972726f720000)

struct eski_fetcher {
    struct eski_upstream *upstream; /* nullptr if the fetcher was destroyed during a validation. */
    struct eski_mirror_records *records;
    int32_t node;
    enum { PAUSING, CALLING, VALIDATING } phase;
    uint64_t *groups; /* The feeds' Raft groups, ascending. Some feeds may have left. */
    size_t group_count;
    uint64_t first_group; /* Fetches begin here, because only the first batch may be oversized. */
    uint64_t connection;  /* The connection on which the feeds were checked, or 0. */
    size_t writing_count;
    uint64_t sent_ns, next_fetch_ns;
    struct esk_timer timer;

    struct esk_source_call call;
    uint64_t request_number;
    size_t asked_count;
    enum eski_feed_step asked_step;
    uint64_t leading_group; /* The first of the request. */
    struct esk_arena arena;
    struct esk_map topic_ids; /* From the source's topic id to the local topic's id. */
    struct eski_fetched *fetched;
    size_t fetched_count;
    uint64_t response_bytes;
    struct esk_mail mail;
};

static void pause_until(struct eski_fetcher *fetcher, uint64_t due_ns) {
    fetcher->phase = PAUSING;
    esk_timer_start(fetcher->records->shard->loop, &fetcher->timer, due_ns);
}

static bool find_member(const struct eski_fetcher *fetcher, size_t i, struct eski_feed_view *view) {
    struct eski_feed *feed = esk_u64_map_get(&fetcher->records->feeds, fetcher->groups[i]);
    if (feed == nullptr || feed->node != fetcher->node || feed->step == ESKI_FEED_METADATA) {
        return false;
    }
    if (!eski_feed_find(fetcher->records, feed->group_id, view)) {
        eski_feed_retry(feed, nullptr); /* The replica may lead again in the same term. */
        return false;
    }
    return true;
}

static void free_fetcher(struct eski_fetcher *fetcher) {
    esk_source_release(&fetcher->call);
    esk_arena_fini(&fetcher->arena);
    esk_map_fini(&fetcher->topic_ids);
    free(fetcher->groups);
    free(fetcher);
}

void eski_fetcher_destroy(struct eski_fetcher *fetcher) {
    struct eski_feed_view view;
    for (size_t i = 0; i < fetcher->group_count; i++) {
        if (find_member(fetcher, i, &view)) {
            eski_feed_retry(view.feed, nullptr);
        }
    }
    esk_timer_stop(fetcher->records->shard->loop, &fetcher->timer);
    esk_u64_map_remove(&fetcher->upstream->fetchers, (uint64_t)fetcher->node);
    fetcher->upstream = nullptr;
    if (fetcher->phase != VALIDATING) {
        free_fetcher(fetcher);
    }
}

static uint64_t rate_of(const struct eski_fetcher *fetcher) {
    const struct esk_mirror *mirror = esk_mirrors_find_id(
        &fetcher->records->shard->catalogue.mirrors, fetcher->upstream->mirror_id);
    return mirror != nullptr ? mirror->settings.bytes_per_sec : 0;
}

/* Charges the node's throttle for this mirror, and returns how long fetches must wait. */
static uint64_t charge_throttle(const struct eski_fetcher *fetcher, uint64_t bytes) {
    uint64_t rate = rate_of(fetcher);
    return rate == 0 ? 0
                     : esk_budget_table_charge(fetcher->records->shard->broker->quota_budgets,
                                               THROTTLE_ID + fetcher->upstream->mirror_id, rate,
                                               bytes, eski_records_now_ns(fetcher->records));
}

/* --- Responses --- */

/* Finds the feed that a part of the response is for. Returns false if there is none, or if the part
 * is an error. */
static bool claim(struct eski_fetcher *fetcher, const struct esk_topic *topic, int32_t number,
                  int16_t kafka_code, struct eski_feed_view *view) {
    if (!eski_feed_claim(fetcher->records, fetcher->request_number, topic, (uint32_t)number,
                         view)) {
        return false;
    }
    if (kafka_code == ESK_KAFKA_ERR_OFFSET_OUT_OF_RANGE && fetcher->call.api == ESK_SOURCE_FETCH) {
        eski_feed_on_out_of_range(view);
    } else if (kafka_code != ESK_KAFKA_ERR_NONE) {
        eski_feed_refused(view->feed, kafka_code);
    }
    return kafka_code == ESK_KAFKA_ERR_NONE;
}

static const struct esk_topic *find_topic(const struct eski_fetcher *fetcher,
                                          struct esk_slice name) {
    return esk_catalogue_find(&fetcher->records->shard->catalogue, name);
}

static void take_offsets(struct eski_fetcher *fetcher) {
    const struct esk_kafka_list_offsets_response *response = fetcher->call.response;
    struct eski_feed_view view;
    for (int32_t t = 0; t < response->topics.count; t++) {
        const struct esk_topic *topic = find_topic(fetcher, response->topics.items[t].name);
        for (int32_t p = 0; p < response->topics.items[t].partitions.count; p++) {
            const struct esk_kafka_list_offsets_response_list_offsets_partition_response *item =
                &response->topics.items[t].partitions.items[p];
            bool is_newest = fetcher->asked_step == ESKI_FEED_NEWEST;
            /* An older source may refuse to look for its newest record. */
            bool is_optional = is_newest && fetcher->call.version < LIST_OFFSETS_VERSION_NEWEST;
            if (!claim(fetcher, topic, item->partition_index,
                       (int16_t)(is_optional ? 0 : item->error_code), &view)) {
                continue;
            }
            if (is_newest) {
                eski_feed_on_newest(&view, item->timestamp >= 0 ? item->offset : -1);
            } else {
                eski_feed_on_log_start(&view, item->offset);
            }
        }
    }
}

static void take_epoch_ends(struct eski_fetcher *fetcher) {
    const struct esk_kafka_offset_for_leader_epoch_response *response = fetcher->call.response;
    struct eski_feed_view view;
    for (int32_t t = 0; t < response->topics.count; t++) {
        const struct esk_topic *topic = find_topic(fetcher, response->topics.items[t].topic);
        for (int32_t p = 0; p < response->topics.items[t].partitions.count; p++) {
            const struct esk_kafka_offset_for_leader_epoch_response_epoch_end_offset *item =
                &response->topics.items[t].partitions.items[p];
            if (claim(fetcher, topic, item->partition, item->error_code, &view)) {
                eski_feed_on_epoch_end(&view, item->end_offset);
            }
        }
    }
}

static void
take_fetched_topic(struct eski_fetcher *fetcher,
                   const struct esk_kafka_fetch_response_fetchable_topic_response *item) {
    const void *id =
        esk_map_get(&fetcher->topic_ids, esk_slice(item->topic_id.bytes, ESK_UUID_BYTES));
    const struct esk_topic *topic =
        fetcher->call.version > ESKI_FETCH_VERSION_WITH_NAMES
            ? esk_catalogue_topic(&fetcher->records->shard->catalogue, (uintptr_t)id)
            : find_topic(fetcher, item->topic);
    struct eski_feed_view view;
    for (int32_t p = 0; p < item->partitions.count; p++) {
        const struct esk_kafka_fetch_response_partition_data *data = &item->partitions.items[p];
        fetcher->response_bytes += data->records.size;
        if (claim(fetcher, topic, data->partition_index, data->error_code, &view)) {
            view.feed->request = fetcher->request_number + 1;
            fetcher->fetched[fetcher->fetched_count++] =
                (struct eski_fetched){.group_id = view.feed->group_id,
                                      .data = data,
                                      .from_offset = view.feed->step == ESKI_FEED_LAST_BATCH
                                                         ? view.state->last.base_offset
                                                         : view.feed->fetch_offset};
        }
    }
}

static void read_batches(struct eski_fetcher *fetcher) {
    for (size_t i = 0; i < fetcher->fetched_count; i++) {
        struct eski_fetched *fetched = &fetcher->fetched[i];
        struct esk_error error;
        fetched->err =
            esk_mirror_batches_read(fetched->data, fetched->from_offset, &fetched->batches, &error);
        fetched->error = fetched->err != ESK_OK ? esk_text_copy(error.text) : nullptr;
    }
}

/* Returns whether the source had to send a batch if it has one. Its size limits apply to all but
 * the first batch of a response (KIP-74). */
static bool is_batch_due(const struct eski_fetcher *fetcher, const struct eski_fetched *fetched) {
    const struct esk_kafka_fetch_request *request = fetcher->call.request;
    const struct esk_kafka_fetch_response *response = fetcher->call.response;
    return response->throttle_time_ms <= 0 && request->max_wait_ms > 0 &&
           (fetched->group_id == fetcher->leading_group ||
            fetched->data->records.size == fetcher->response_bytes);
}

static void deliver_batches(struct esk_mail *mail) {
    struct eski_fetcher *fetcher = ESK_CONTAINER(mail, struct eski_fetcher, mail);
    uint64_t starved_distance = UINT64_MAX;
    fetcher->writing_count = 0;
    for (size_t i = 0; i < fetcher->fetched_count; i++) {
        struct eski_fetched *fetched = &fetcher->fetched[i];
        struct eski_feed_view view;
        if (eski_feed_find(fetcher->records, fetched->group_id, &view) &&
            view.feed->request == fetcher->request_number + 1) {
            bool has_more =
                (int64_t)fetched->batches.end_offset < fetched->data->last_stable_offset;
            uint64_t distance = fetched->group_id - fetcher->first_group - 1;
            if (has_more && fetched->batches.count > 0) {
                fetcher->next_fetch_ns = 0;
            } else if (has_more && distance < starved_distance) {
                starved_distance = distance;
            }
            eski_feed_on_fetched(&view, fetched, fetcher->sent_ns, is_batch_due(fetcher, fetched));
            fetcher->writing_count += view.feed->is_writing;
        }
        esk_mirror_batches_fini(&fetched->batches);
        free(fetched->error);
    }
    fetcher->first_group += starved_distance + 1; /* The next feed in the ring that got nothing. */
    esk_source_release(&fetcher->call);
    eski_operation_end(fetcher->records->shard);
    if (fetcher->upstream == nullptr) {
        free_fetcher(fetcher);
        return;
    }
    uint64_t wait_ns = fetcher->writing_count > 0 ? WRITE_WAIT_MS * ESK_NS_PER_MS : 0;
    uint64_t due_ns = eski_records_now_ns(fetcher->records) + wait_ns;
    pause_until(fetcher, ESK_MAX(due_ns, fetcher->next_fetch_ns));
}

static void read_on_helper(struct esk_mail *mail) {
    struct eski_fetcher *fetcher = ESK_CONTAINER(mail, struct eski_fetcher, mail);
    read_batches(fetcher);
    eski_post(fetcher->records->shard, mail, deliver_batches);
}

static void take_fetch(struct eski_fetcher *fetcher) {
    const struct esk_kafka_fetch_response *response = fetcher->call.response;
    struct esk_broker_shard *shard = fetcher->records->shard;
    fetcher->fetched =
        esk_arena_alloc_array(&fetcher->arena, fetcher->asked_count, sizeof(*fetcher->fetched));
    fetcher->fetched_count = fetcher->response_bytes = 0;
    for (int32_t i = 0; i < response->responses.count; i++) {
        take_fetched_topic(fetcher, &response->responses.items[i]);
    }
    (void)charge_throttle(fetcher, fetcher->response_bytes);
    eski_operation_begin(shard);
    fetcher->phase = VALIDATING;
    fetcher->mail.run = read_on_helper;
    if (fetcher->response_bytes > 0) {
        esk_compute_pool_post(shard->broker->compute, ESK_WORK_RECORDS, ESK_NO_CLIENT,
                              &fetcher->mail);
    } else {
        esk_post(&shard->loop->executor, &fetcher->mail);
    }
}

/* Sends every feed back to comparing its log with the source's if the call failed, came from
 * another cluster, or used a new connection. After a response that was too large, its partitions
 * are fetched one at a time, and a partition that is too large alone is blocked. */
static void restart_doubtful_feeds(struct eski_fetcher *fetcher) {
    const struct esk_source_call *call = &fetcher->call;
    bool is_oversized = call->api == ESK_SOURCE_FETCH && call->error.code == ESK_ERR_TOO_LARGE;
    struct eski_feed_view view;
    for (size_t i = 0; i < fetcher->group_count; i++) {
        if (!find_member(fetcher, i, &view)) {
            continue;
        }
        bool is_suspect = is_oversized && view.feed->request == fetcher->request_number;
        if (is_suspect) {
            view.feed->lone_fetches = 2; /* The first returns only the last copied batch. */
        }
        if (is_suspect && fetcher->asked_count == 1) {
            eski_feed_block(view.feed, call->error.text);
        } else if (eski_feed_check_call(view.feed, call) && fetcher->connection != 0) {
            eski_feed_retry(view.feed, nullptr);
        }
    }
    fetcher->connection = call->error.code == ESK_OK ? call->connection : 0;
}

static void retry_unanswered(struct eski_fetcher *fetcher) {
    const struct esk_kafka_fetch_response *fetch =
        fetcher->call.api == ESK_SOURCE_FETCH ? fetcher->call.response : nullptr;
    /* Kafka throttles a fetch by responding without any partition. */
    for (size_t i = 0; i < fetcher->group_count && !(fetch && fetch->throttle_time_ms > 0); i++) {
        struct eski_feed *feed = esk_u64_map_get(&fetcher->records->feeds, fetcher->groups[i]);
        if (feed == nullptr || feed->request != fetcher->request_number) {
            continue;
        }
        if (fetch != nullptr && fetch->error_code != ESK_KAFKA_ERR_NONE) {
            eski_feed_refused(feed, fetch->error_code);
        } else {
            eski_feed_retry(feed, ESKI_OMITTED);
        }
    }
}

static void on_response(struct esk_source_call *call) {
    struct eski_fetcher *fetcher = ESK_CONTAINER(call, struct eski_fetcher, call);
    /* Each new feed begins with ListOffsets, so no feed uses a connection to another cluster. */
    if (call->error.code != ESK_OK || call->connection != fetcher->connection ||
        call->api == ESK_SOURCE_LIST_OFFSETS) {
        fetcher->connection = call->connection == fetcher->connection ? 0 : fetcher->connection;
        restart_doubtful_feeds(fetcher);
    }
    if (call->error.code == ESK_OK) {
        if (call->api == ESK_SOURCE_FETCH) {
            take_fetch(fetcher);
        } else if (call->api == ESK_SOURCE_LIST_OFFSETS) {
            take_offsets(fetcher);
        } else {
            take_epoch_ends(fetcher);
        }
        retry_unanswered(fetcher);
    }
    if (fetcher->phase != VALIDATING) {
        esk_source_release(call);
        pause_until(fetcher, 0);
    }
}

/* --- Requests --- */

/* What the feeds need next. */
struct plan {
    struct eski_feed_view *views; /* The feeds that are not writing. */
    size_t count, first;
    enum eski_feed_step step; /* The earliest step among them. */
    int32_t wait_ms;
};

static struct plan make_plan(struct eski_fetcher *fetcher) {
    struct plan plan = {.step = ESKI_FEED_RECORDS, .wait_ms = ESKI_FETCH_WAIT_MS};
    size_t kept = 0;
    esk_arena_reset(&fetcher->arena);
    plan.views = esk_arena_alloc_array(&fetcher->arena, fetcher->group_count, sizeof(*plan.views));
    for (size_t i = 0; i < fetcher->group_count; i++) {
        if (!find_member(fetcher, i, &plan.views[plan.count])) {
            continue;
        }
        const struct eski_feed *feed = plan.views[plan.count].feed;
        fetcher->groups[kept++] = feed->group_id;
        /* A promotion waits for the response that confirms the end of a complete copy. */
        bool is_urgent = feed->is_awaited &&
                         (int64_t)plan.views[plan.count].state->end_offset == feed->lag.end_offset;
        if (feed->is_writing && plan.wait_ms > 0) {
            plan.wait_ms = WRITE_WAIT_MS / 5;
        } else if (feed->lag.heard_ns == 0 || is_urgent) {
            plan.wait_ms = 0;
        }
        if (!feed->is_writing) {
            plan.count++;
            plan.first += feed->group_id < fetcher->first_group;
            plan.step = ESK_MIN(feed->step, plan.step);
        }
    }
    fetcher->group_count = kept;
    fetcher->writing_count = kept - plan.count;
    return plan;
}

/* Reduces a fetch to the one feed that must fetch alone, if there is such a feed. */
static void single_out(struct plan *plan) {
    for (size_t i = 0; i < plan->count; i++) {
        if (plan->views[i].feed->lone_fetches > 0) {
            plan->views[i].feed->lone_fetches--;
            *plan = (struct plan){.views = &plan->views[i], .count = 1, .step = plan->step};
        }
    }
}

/* Returns the offset that the feed fetches. */
static uint64_t prepare_fetch(struct eski_fetcher *fetcher, const struct eski_feed_view *view,
                              bool is_unchecked) {
    struct eski_feed *feed = view->feed;
    const uint8_t *id = view->topic->source_uuid.bytes;
    if (esk_uuid_is_none(id)) {
        fetcher->call.version_max = ESKI_FETCH_VERSION_WITH_NAMES;
    }
    esk_map_put(&fetcher->topic_ids, esk_slice(id, ESK_UUID_BYTES),
                (void *)(uintptr_t)view->topic->topic_id);
    if (is_unchecked && view->state->last.end_offset > feed->start_offset) {
        feed->step = ESKI_FEED_LAST_BATCH;
    }
    feed->stores_gap = feed->is_awaited;
    feed->is_awaited = false;
    uint64_t offset = feed->step == ESKI_FEED_LAST_BATCH ? view->state->last.end_offset - 1
                                                         : view->state->end_offset;
    feed->fetch_offset = ESK_MAX(offset, feed->start_offset);
    return eski_feed_is_probing(feed) ? (uint64_t)feed->lag.stable_offset - 1 : feed->fetch_offset;
}

static int32_t response_bytes_max(const struct eski_fetcher *fetcher) {
    const struct esk_broker *broker = fetcher->records->shard->broker;
    uint64_t bytes = esk_source_budget_bytes(fetcher->records->shard) / RESPONSE_SHARE;
    uint64_t rate = rate_of(fetcher);
    uint64_t throttled = rate / 4 / broker->journal_count + 1;
    bytes = rate > 0 && throttled < bytes ? throttled : bytes;
    return (int32_t)ESK_MIN(bytes, RESPONSE_BYTES_MAX);
}

static void send_request(struct eski_fetcher *fetcher, const struct plan *plan) {
    struct esk_source_call *call = &fetcher->call;
    uint64_t now_ns = eski_records_now_ns(fetcher->records);
    bool is_fetch = plan->step >= ESKI_FEED_LAST_BATCH;
    /* A throttled copy would spend its whole rate on such checks. */
    bool is_unchecked = call->version <= ESKI_FETCH_VERSION_WITH_NAMES && rate_of(fetcher) == 0 &&
                        now_ns - fetcher->sent_ns > UNCHECKED_NS_MAX;
    struct eski_source_partition *partitions =
        esk_arena_alloc_array(&fetcher->arena, plan->count, sizeof(*partitions));
    /* The following number marks the feeds whose batches are being validated. */
    fetcher->request_number = (fetcher->records->request_count += 2) - 1;
    fetcher->asked_count = 0;
    fetcher->asked_step = plan->step;
    fetcher->leading_group = plan->views[plan->first % plan->count].feed->group_id;
    call->version_max = 0;
    esk_map_fini(&fetcher->topic_ids);
    esk_map_init(&fetcher->topic_ids);
    for (size_t i = 0; i < plan->count; i++) {
        const struct eski_feed_view *view =
            &plan->views[is_fetch ? (plan->first + i) % plan->count : i];
        if (is_fetch || view->feed->step == plan->step) {
            view->feed->request = fetcher->request_number;
            partitions[fetcher->asked_count++] = (struct eski_source_partition){
                view->topic, view->number, view->feed->leader_epoch,
                is_fetch ? (int64_t)prepare_fetch(fetcher, view, is_unchecked)
                : plan->step == ESKI_FEED_EPOCH  ? view->state->last.source_epoch
                : plan->step == ESKI_FEED_NEWEST ? ESKI_MAX_TIMESTAMP
                                                 : ESKI_EARLIEST_TIMESTAMP};
        }
    }
    call->api = is_fetch                        ? ESK_SOURCE_FETCH
                : plan->step == ESKI_FEED_EPOCH ? ESK_SOURCE_OFFSET_FOR_LEADER_EPOCH
                                                : ESK_SOURCE_LIST_OFFSETS;
    call->request =
        eski_source_request(&fetcher->arena, call->api, partitions, fetcher->asked_count,
                            plan->wait_ms, response_bytes_max(fetcher));
    fetcher->phase = CALLING;
    fetcher->sent_ns = now_ns;
    if (is_fetch) {
        fetcher->next_fetch_ns = now_ns + (plan->wait_ms > 0 ? IDLE_INTERVAL_NS : 0) +
                                 plan->count * PARTITION_INTERVAL_NS;
    }
    esk_source_send(fetcher->upstream->source, call);
}

static void resume(struct esk_timer *timer) {
    struct eski_fetcher *fetcher = ESK_CONTAINER(timer, struct eski_fetcher, timer);
    const struct eski_mirror_records *records = fetcher->records;
    struct plan plan = make_plan(fetcher);
    if (fetcher->group_count == 0) {
        eski_fetcher_destroy(fetcher);
        return;
    }
    if (plan.step >= ESKI_FEED_LAST_BATCH) {
        uint64_t wait_ns = charge_throttle(fetcher, 0);
        if (plan.count == 0 || !esk_source_budget_has_room(records->shard)) {
            wait_ns += WRITE_WAIT_MS * ESK_NS_PER_MS / 5;
        }
        if (wait_ns > 0) {
            /* The throttle may be raised meanwhile. */
            wait_ns = ESK_MIN(wait_ns, ESK_NS_PER_S);
            pause_until(fetcher, eski_records_now_ns(records) + wait_ns);
            return;
        }
        single_out(&plan);
    }
    send_request(fetcher, &plan);
}

void eski_fetcher_on_written(const struct eski_feed *feed) {
    const struct eski_upstream *upstream =
        esk_u64_map_get(&feed->records->upstreams, feed->mirror_id);
    struct eski_fetcher *fetcher =
        upstream != nullptr ? esk_u64_map_get(&upstream->fetchers, (uint64_t)feed->node) : nullptr;
    if (fetcher == nullptr) {
        return;
    }
    fetcher->next_fetch_ns =
        ESK_MIN(fetcher->next_fetch_ns,
                fetcher->sent_ns + INTERVAL_NS + fetcher->asked_count * PARTITION_INTERVAL_NS);
    /* A write that has outlasted WRITE_WAIT_MS may not be counted any more. */
    if (fetcher->phase == PAUSING &&
        (fetcher->writing_count == 0 || --fetcher->writing_count == 0)) {
        pause_until(fetcher, fetcher->next_fetch_ns);
    }
}

void eski_fetcher_add(struct eski_upstream *upstream, const struct eski_feed *feed) {
    struct eski_fetcher *fetcher = esk_u64_map_get(&upstream->fetchers, (uint64_t)feed->node);
    if (fetcher == nullptr) {
        fetcher = esk_alloc(sizeof(*fetcher));
        *fetcher = (struct eski_fetcher){.upstream = upstream,
                                         .records = upstream->records,
                                         .node = feed->node,
                                         .timer.run = resume,
                                         .call = {.node = feed->node, .done = on_response}};
        esk_arena_init(&fetcher->arena, 0);
        esk_map_init(&fetcher->topic_ids);
        esk_u64_map_put(&upstream->fetchers, (uint64_t)feed->node, fetcher);
        pause_until(fetcher, 0);
    }
    size_t at = fetcher->group_count;
    while (at > 0 && fetcher->groups[at - 1] > feed->group_id) {
        at--;
    }
    if (at == 0 || fetcher->groups[at - 1] != feed->group_id) {
        fetcher->groups = esk_realloc(fetcher->groups, ++fetcher->group_count * sizeof(uint64_t));
        memmove(fetcher->groups + at + 1, fetcher->groups + at,
                (fetcher->group_count - 1 - at) * sizeof(uint64_t));
        fetcher->groups[at] = feed->group_id;
    }
}
