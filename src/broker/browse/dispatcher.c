/* SPDX-License-Identifier: Apache-2.0 */
/* A dispatcher is itself a follower, which begins at the end of the topic. Its callbacks stand for
 * this sequential code:
 *
 *   while it has subscriptions:
 *       await a browse for the subscribed selectors               // follow
 *       if that has failed, or its cursor has not moved forward:
 *           end all subscriptions, and let the parked followers browse // dissolve
 *       for each subscription with a hit:
 *           give the records to its follower, or let it browse    // settle
 *
 * Errors, unavailable partitions and changes of the topic thus reach each follower through its own
 * browse. A follower that is away during a hit loses its subscription, so that a slow client's
 * records do not fill the rounds. It subscribes again when it has reached the end. */
#include "broker/browse/dispatcher_private.h"

#include "broker/browse/partition_cursor_private.h"
#include "broker/watches/log_watch.h"

#include <stdlib.h>

/* With fewer clients in a watch, a dispatcher's browses may cost more than they save. */
#define CLIENTS_MIN 4
#define HITS_MAX 4096

static struct esk_slice text_of(const struct esk_block *cursor) {
    return esk_slice(cursor->data, cursor->size);
}

static void set_cursor(struct esk_block **cursor, struct esk_block *value) {
    struct esk_block *old = *cursor;
    *cursor = esk_block_retain(value);
    esk_block_release(old);
}

static bool is_parked(const struct eski_subscription *subscription) {
    return subscription->state == ESKI_AHEAD || subscription->state == ESKI_IN_STEP;
}

/* --- Life cycle of a dispatcher --- */

static void on_round(struct esk_browse *browse, enum esk_err err);

static void follow(struct esk_timer *timer) {
    struct eski_dispatcher *dispatcher = ESK_CONTAINER(timer, struct eski_dispatcher, timer);
    esk_follower_next(dispatcher->shard, &dispatcher->follower);
}

static struct eski_dispatcher *obtain_dispatcher(struct esk_broker_shard *shard,
                                                 const struct esk_follower *follower) {
    const struct esk_browse *browse = follower->browse;
    const uint64_t key[2] = {(uintptr_t)follower->watch, browse->shows_uncommitted};
    struct esk_map *dispatchers = &esk_watch_clients_of(shard)->dispatchers;
    struct eski_dispatcher *dispatcher = esk_map_get(dispatchers, esk_slice(key, sizeof key));
    if (dispatcher != nullptr) {
        return dispatcher;
    }
    dispatcher = esk_alloc(sizeof *dispatcher + browse->topic.size);
    *dispatcher = (struct eski_dispatcher){
        .shard = shard,
        .key = {key[0], key[1]},
        .browse = {.topic = esk_slice(dispatcher->topic, browse->topic.size),
                   .partition = browse->partition,
                   .shows_uncommitted = browse->shows_uncommitted,
                   .offset = INT64_MAX,
                   .timestamp_ms = -1,
                   .accepts = eski_hit_detect,
                   .is_selective = true,
                   .records_max = HITS_MAX,
                   .render = eski_hit_store,
                   .done = on_round},
        .follower.browse = &dispatcher->browse,
        .timer.run = follow,
        .round = 1,
        .catalogue_signals = esk_watch_clients_of(shard)->catalogue_signals,
        .list_selectors = follower->list_selectors};
    memcpy(dispatcher->topic, browse->topic.data, browse->topic.size);
    pthread_mutex_init(&dispatcher->mutex, nullptr);
    esk_list_init(&dispatcher->subscriptions);
    esk_list_init(&dispatcher->due);
    esk_map_put(dispatchers, esk_slice(key, sizeof key), dispatcher);
    esk_timer_start(shard->loop, &dispatcher->timer, 0);
    return dispatcher;
}

static void drop_hits(struct eski_dispatcher *dispatcher) {
    esk_buffer_fini(&dispatcher->browse.records);
    esk_buffer_fini(&dispatcher->selectors);
    esk_reservation_release(&dispatcher->browse.memory);
}

static void free_dispatcher(struct eski_dispatcher *dispatcher) {
    drop_hits(dispatcher);
    esk_follower_fini(&dispatcher->follower);
    esk_buffer_fini(&dispatcher->browse.next);
    esk_buffer_fini(&dispatcher->browse.unavailable);
    esk_block_release(dispatcher->cursor);
    esk_u64_map_fini(&dispatcher->selections);
    pthread_mutex_destroy(&dispatcher->mutex);
    free(dispatcher);
}

/* If a round is running, on_round frees the dispatcher. */
static void end_if_unused(struct eski_dispatcher *dispatcher) {
    struct esk_map *dispatchers = &esk_watch_clients_of(dispatcher->shard)->dispatchers;
    if (dispatcher->is_dispatching || !esk_list_empty(&dispatcher->subscriptions)) {
        return;
    }
    esk_map_remove(dispatchers, esk_slice(dispatcher->key, sizeof dispatcher->key));
    if (dispatchers->count == 0) {
        esk_map_fini(dispatchers);
    }
    esk_timer_stop(dispatcher->shard->loop, &dispatcher->timer);
    if (dispatcher->follower.line == nullptr || esk_follower_cancel(&dispatcher->follower)) {
        free_dispatcher(dispatcher);
    }
}

/* --- Subscriptions --- */

static void add_entry(struct eski_subscription *subscription, size_t i, uint64_t selector) {
    struct eski_dispatcher *dispatcher = subscription->dispatcher;
    struct eski_selection *selection = esk_u64_map_get(&dispatcher->selections, selector);
    if (selection == nullptr) {
        selection = esk_alloc(sizeof *selection);
        selection->selector = selector;
        esk_list_init(&selection->entries);
        pthread_mutex_lock(&dispatcher->mutex);
        esk_u64_map_put(&dispatcher->selections, selector, selection);
        pthread_mutex_unlock(&dispatcher->mutex);
    }
    subscription->entries[i].selection = selection;
    subscription->entries[i].subscription = subscription;
    esk_list_append(&selection->entries, &subscription->entries[i].link);
}

static void subscribe(struct esk_broker_shard *shard, struct esk_follower *follower) {
    struct eski_dispatcher *dispatcher = obtain_dispatcher(shard, follower);
    const size_t count = follower->selectors.size / sizeof(uint64_t);
    struct eski_subscription *subscription =
        esk_alloc(sizeof *subscription + count * sizeof *subscription->entries);
    *subscription = (struct eski_subscription){
        .dispatcher = dispatcher, .follower = follower, .entry_count = count};
    for (size_t i = 0; i < count; i++) {
        add_entry(subscription, i, esk_load_u64(follower->selectors.data + i * sizeof(uint64_t)));
    }
    esk_list_append(&dispatcher->subscriptions, &subscription->link);
    esk_list_init(&subscription->due_link);
    if (dispatcher->cursor == nullptr || eski_follower_is_browsing(&dispatcher->follower)) {
        esk_list_append(&dispatcher->due, &subscription->due_link);
    } else {
        subscription->state = ESKI_AWAY;
        set_cursor(&subscription->from, dispatcher->cursor);
    }
    if (dispatcher->cursor != nullptr) {
        follower->due_ns = 0; /* After a pause, it would be away during the next round too. */
    }
    dispatcher->follower.subscriber_count++;
    follower->subscription = subscription;
}

void eski_dispatcher_unsubscribe(struct esk_follower *follower) {
    struct eski_subscription *subscription = follower->subscription;
    if (subscription == nullptr) {
        return;
    }
    struct eski_dispatcher *dispatcher = subscription->dispatcher;
    ESK_ASSERT(!is_parked(subscription));
    for (size_t i = 0; i < subscription->entry_count; i++) {
        struct eski_selection *selection = subscription->entries[i].selection;
        esk_list_remove(&subscription->entries[i].link);
        if (esk_list_empty(&selection->entries)) {
            pthread_mutex_lock(&dispatcher->mutex);
            esk_u64_map_remove(&dispatcher->selections, selection->selector);
            pthread_mutex_unlock(&dispatcher->mutex);
            free(selection);
        }
    }
    esk_list_remove(&subscription->link);
    esk_list_remove(&subscription->due_link);
    esk_block_release(subscription->from);
    free(subscription);
    follower->subscription = nullptr;
    dispatcher->follower.subscriber_count--;
    end_if_unused(dispatcher);
}

bool eski_dispatcher_park(struct esk_broker_shard *shard, struct esk_follower *follower) {
    const struct esk_browse *browse = follower->browse;
    if (follower->selectors.size == 0 || follower->watch == nullptr || browse->remaining > 0 ||
        browse->unavailable.size > 0) {
        return false;
    }
    if (follower->subscription == nullptr &&
        esk_log_watch_client_count(follower->watch) >= CLIENTS_MIN) {
        subscribe(shard, follower);
    }
    struct eski_subscription *subscription = follower->subscription;
    if (subscription == nullptr || subscription->state == ESKI_JOINING ||
        !eski_browse_cursor_has_reached(browse->cursor, text_of(subscription->from))) {
        return false;
    }
    struct eski_dispatcher *dispatcher = subscription->dispatcher;
    if (eski_browse_cursor_has_reached(text_of(dispatcher->cursor), browse->cursor)) {
        subscription->state = ESKI_IN_STEP;
    } else {
        subscription->state = ESKI_AHEAD;
        subscription->ahead_round =
            dispatcher->round + eski_follower_is_browsing(&dispatcher->follower);
        esk_list_append(&dispatcher->due, &subscription->due_link);
    }
    follower->version = follower->due_ns = 0;
    return true;
}

void eski_dispatcher_unpark(struct esk_follower *follower) {
    struct eski_subscription *subscription = follower->subscription;
    struct esk_block *cursor = subscription->dispatcher->cursor;
    struct esk_browse *browse = follower->browse;
    ESK_ASSERT(is_parked(subscription));
    if (subscription->state == ESKI_IN_STEP) {
        browse->next.size = 0;
        esk_buffer_append(&browse->next, cursor->data, cursor->size);
        browse->cursor = esk_buffer_slice(&browse->next);
        set_cursor(&subscription->from, cursor);
    }
    subscription->state = ESKI_AWAY;
    esk_list_remove(&subscription->due_link);
}

/* --- The end of a round --- */

/* Until the round is settled, the dispatcher's cursor is still that of the round's start. */
struct settlement {
    struct eski_hits hits;
    struct esk_block *end;
    /* If has_query is set, hits.result is that of all followers in step that have this query. */
    struct esk_buffer query;
    bool has_query;
};

static void dissolve(struct eski_dispatcher *dispatcher) {
    for (struct esk_link *link = dispatcher->subscriptions.next, *next;
         link != &dispatcher->subscriptions; link = next) {
        struct eski_subscription *subscription =
            ESK_CONTAINER(link, struct eski_subscription, link);
        struct esk_follower *follower = subscription->follower;
        next = link->next;
        if (is_parked(subscription)) {
            eski_dispatcher_unpark(follower);
            eski_follower_line_up(dispatcher->shard, follower);
        }
        eski_dispatcher_unsubscribe(follower);
    }
}

/* Completes a parked follower's browse with the rendered hits, or else lets it browse. */
static void wake(struct settlement *settlement, struct eski_subscription *subscription,
                 bool is_rendered) {
    struct esk_broker_shard *shard = subscription->dispatcher->shard;
    struct esk_follower *follower = subscription->follower;
    struct eski_hits *hits = &settlement->hits;
    enum esk_err err = ESK_ERR_AGAIN;
    eski_dispatcher_unpark(follower);
    set_cursor(&subscription->from, settlement->end);
    if (is_rendered && hits->work_bytes < ESKI_COPIED_BYTES_MAX) {
        hits->work_bytes += hits->result.records.size;
        err = eski_browse_copy_result(shard, &hits->result, follower->browse);
    }
    if (err == ESK_ERR_AGAIN) {
        eski_follower_line_up(shard, follower);
    } else {
        follower->browse->done(follower->browse, err);
    }
}

/* Settles a parked follower whose cursor the round has reached. */
static void serve(struct settlement *settlement, struct eski_subscription *subscription) {
    const struct esk_follower *follower = subscription->follower;
    const bool is_in_step = subscription->state == ESKI_IN_STEP;
    struct eski_hits *hits = &settlement->hits;
    if (!is_in_step || !settlement->has_query ||
        !esk_slice_equal(esk_buffer_slice(&settlement->query), follower->query)) {
        if (!eski_hits_pick(hits, subscription)) {
            subscription->state = ESKI_IN_STEP;
            return;
        }
        settlement->has_query = false;
        if (!eski_hits_render(hits, follower)) {
            wake(settlement, subscription, false);
            return;
        }
        settlement->has_query = is_in_step;
        settlement->query.size = 0;
        esk_buffer_append(&settlement->query, follower->query.data, follower->query.size);
    }
    if (hits->result.record_count > 0) {
        wake(settlement, subscription, true);
    } else {
        subscription->state = ESKI_IN_STEP;
    }
}

static void settle(struct settlement *settlement, struct eski_subscription *subscription) {
    struct eski_dispatcher *dispatcher = subscription->dispatcher;
    struct esk_follower *follower = subscription->follower;
    if (subscription->state == ESKI_JOINING) {
        subscription->state = ESKI_AWAY;
        set_cursor(&subscription->from, settlement->end);
    } else if (subscription->state == ESKI_AWAY) {
        eski_dispatcher_unsubscribe(follower);
    } else if (subscription->state == ESKI_IN_STEP ||
               eski_browse_cursor_has_reached(text_of(settlement->end), follower->browse->cursor)) {
        serve(settlement, subscription);
    } else if (eski_hits_pick(&settlement->hits, subscription) ||
               (dispatcher->round >= subscription->ahead_round &&
                dispatcher->browse.remaining == 0)) {
        /* Its cursor may be within an open transaction, or beyond the end of a truncated log. */
        wake(settlement, subscription, false);
    } else {
        esk_list_append(&dispatcher->due, &subscription->due_link);
    }
}

static void dispatch(struct eski_dispatcher *dispatcher) {
    struct settlement settlement = {.end = esk_block_copy(dispatcher->browse.cursor)};
    struct esk_link due;
    eski_hits_init(&settlement.hits, dispatcher);
    esk_list_append(&dispatcher->due, &due); /* The list moves to this head. */
    esk_list_remove(&dispatcher->due);
    for (struct esk_link *link; (link = esk_list_first(&due)) != nullptr;) {
        esk_list_remove(link);
        settle(&settlement, ESK_CONTAINER(link, struct eski_subscription, due_link));
    }
    esk_block_release(dispatcher->cursor);
    dispatcher->cursor = settlement.end;
    dispatcher->round++;
    eski_hits_fini(&settlement.hits);
    esk_buffer_fini(&settlement.query);
}

/* Completes the browses of all parked followers without records, so that their clients' rights are
 * checked again. */
static void pass_on_catalogue_change(struct eski_dispatcher *dispatcher) {
    const uint64_t signals = esk_watch_clients_of(dispatcher->shard)->catalogue_signals;
    if (dispatcher->catalogue_signals == signals) {
        return;
    }
    dispatcher->catalogue_signals = signals;
    for (struct esk_link *link = dispatcher->subscriptions.next, *next;
         link != &dispatcher->subscriptions; link = next) {
        const struct eski_subscription *subscription =
            ESK_CONTAINER(link, struct eski_subscription, link);
        struct esk_browse *browse = subscription->follower->browse;
        next = link->next;
        if (is_parked(subscription)) {
            eski_dispatcher_unpark(subscription->follower);
            browse->record_count = 0;
            browse->done(browse, ESK_OK);
        }
    }
}

static void on_round(struct esk_browse *browse, enum esk_err err) {
    struct eski_dispatcher *dispatcher = ESK_CONTAINER(browse, struct eski_dispatcher, browse);
    if (esk_list_empty(&dispatcher->subscriptions)) {
        free_dispatcher(dispatcher);
        return;
    }
    browse->cursor = esk_buffer_slice(&browse->next);
    dispatcher->is_dispatching = true;
    if (err != ESK_OK ||
        (dispatcher->cursor != nullptr &&
         !eski_browse_cursor_has_reached(browse->cursor, text_of(dispatcher->cursor)))) {
        dissolve(dispatcher);
    } else {
        dispatch(dispatcher);
        pass_on_catalogue_change(dispatcher);
    }
    dispatcher->is_dispatching = false;
    drop_hits(dispatcher);
    esk_timer_start(dispatcher->shard->loop, &dispatcher->timer, 0);
    end_if_unused(dispatcher);
}
