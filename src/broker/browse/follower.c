/* SPDX-License-Identifier: Apache-2.0 */
/* Followers with the same watch, query and cursor wait in one *line*. The callbacks of a line stand
 * for this sequential code:
 *
 *   pause, if the last browse was a moment ago               // esk_follower_next
 *   while the line has followers:
 *       await a signal of the topic's watch                  // wait_or_browse
 *       browse for the first follower
 *       give a copy to each other one for which there is room // on_browsed
 *
 * The pause grows with the work of the last browse. A record in a quiet topic is therefore sent at
 * once, and those of a busy topic are sent in groups. */
#include "broker/browse/follower_private.h"

#include "base/min_max.h"
#include "base/time_units.h"
#include "broker/access/quotas.h"
#include "broker/core/broker_private.h"
#include "broker/watches/log_watch.h"

#include <stdlib.h>

/* The longest pause, which is also the interval of polls while the watch is blind. */
#define PAUSE_NS_MAX (50 * ESK_NS_PER_MS)
/* Each byte of the cursor adds this much to it, because a browse visits every partition. */
#define PAUSE_NS_PER_CURSOR_BYTE 20000
#define PAUSE_NS_PER_RECORD ESK_NS_PER_MS /* For each line that reads the record. */
#define PAUSE_NS_PER_FOLLOWER 20000

struct eski_line {
    struct esk_broker_shard *shard;
    struct esk_link followers;
    size_t follower_count;
    uint64_t version; /* As in struct esk_follower. */
    struct esk_log_waiter waiter;
    struct esk_timer timer;
    /* While the first follower's browse runs, this is the `done` that it had. Otherwise nullptr. */
    void (*done)(struct esk_browse *browse, enum esk_err err);
    struct esk_buffer key;
};

static struct esk_follower *follower_at(struct esk_link *link) {
    return ESK_CONTAINER(link, struct esk_follower, link);
}

static uint64_t longest_pause_ns(const struct esk_browse *browse) {
    return PAUSE_NS_MAX + browse->next.size * PAUSE_NS_PER_CURSOR_BYTE;
}

static void leave_line(struct esk_follower *follower) {
    struct eski_line *line = follower->line;
    struct esk_map *lines = &esk_watch_clients_of(line->shard)->follower_lines;
    follower->line = nullptr;
    esk_list_remove(&follower->link);
    if (--line->follower_count > 0) {
        return;
    }
    esk_list_remove(&line->waiter.link);
    esk_timer_stop(line->shard->loop, &line->timer);
    esk_map_remove(lines, esk_buffer_slice(&line->key));
    if (lines->count == 0) {
        esk_map_fini(lines);
    }
    esk_buffer_fini(&line->key);
    free(line);
}

/* --- Handing out the result of a browse --- */

/* Returns when the line's followers may browse again. All lines use the same few instants, so that
 * those of one query reach the same cursor and merge. */
static uint64_t next_due_ns(const struct eski_line *line, const struct esk_follower *first) {
    const uint64_t clients = first->watch != nullptr ? esk_log_watch_client_count(first->watch) : 1;
    const uint64_t records = ESK_MAX(first->browse->scanned, UINT64_C(1));
    const uint64_t served = line->follower_count + first->subscriber_count;
    const uint64_t wanted_ns =
        ESK_MIN(records, PAUSE_NS_MAX) * PAUSE_NS_PER_RECORD * (clients / served) +
        clients * PAUSE_NS_PER_FOLLOWER;
    uint64_t pause_ns = longest_pause_ns(first->browse) / PAUSE_NS_MAX * PAUSE_NS_MAX;
    while (pause_ns / 2 > wanted_ns) {
        pause_ns /= 2;
    }
    return (esk_loop_now_ns(line->shard->loop) / pause_ns + 1) * pause_ns;
}

static void copy_buffer(struct esk_buffer *to, const struct esk_buffer *from) {
    to->size = 0;
    esk_buffer_append(to, from->data, from->size);
}

enum esk_err eski_browse_copy_result(struct esk_broker_shard *shard, const struct esk_browse *from,
                                     struct esk_browse *to) {
    const uint64_t now_ns = esk_loop_now_ns(shard->loop);
    enum esk_err err = esk_quota_check_consume(to->caller, now_ns, &to->retry_after_s, &to->error);
    if (err != ESK_OK) {
        return err;
    }
    to->memory = (struct esk_reservation){.memory = shard->broker->read_memory};
    if (!esk_reserve(&to->memory, esk_response_pool(from->remaining > 0), from->records.size,
                     ESK_OPTIONAL)) {
        return ESK_ERR_AGAIN;
    }
    esk_quota_charge_consume(to->caller, from->charged_bytes, now_ns);
    copy_buffer(&to->records, &from->records);
    copy_buffer(&to->next, &from->next);
    copy_buffer(&to->unavailable, &from->unavailable);
    to->record_count = from->record_count;
    to->remaining = from->remaining;
    return ESK_OK;
}

/* The follower, and with the last one the line, may be freed afterwards. */
static void complete(struct esk_follower *follower, enum esk_err err, uint64_t due_ns) {
    struct esk_browse *browse = follower->browse;
    const bool is_at_end = err == ESK_OK && browse->remaining == 0;
    follower->version = is_at_end && browse->unavailable.size == 0 ? follower->line->version : 0;
    follower->due_ns = is_at_end ? due_ns : 0;
    leave_line(follower);
    browse->done(browse, err);
}

static void on_browsed(struct esk_browse *browse, enum esk_err err) {
    struct esk_follower *first = browse->follower;
    struct eski_line *line = first->line;
    const uint64_t now_ns = esk_loop_now_ns(line->shard->loop);
    const uint64_t due_ns = err == ESK_OK && browse->unavailable.size > 0
                                ? now_ns + longest_pause_ns(browse)
                                : next_due_ns(line, first);
    const bool is_shared = !first->is_cancelled && err != ESK_ERR_THROTTLED;
    browse->done = line->done;
    line->done = nullptr;
    for (uint64_t bytes = 0; is_shared && line->follower_count > 1 && bytes < ESKI_COPIED_BYTES_MAX;
         bytes += browse->records.size) {
        struct esk_follower *other = follower_at(first->link.next);
        other->browse->error = browse->error;
        const enum esk_err its_err =
            err != ESK_OK ? err : eski_browse_copy_result(line->shard, browse, other->browse);
        if (err == ESK_OK && its_err == ESK_ERR_AGAIN) {
            break;
        }
        complete(other, its_err, due_ns);
    }
    const bool has_others = line->follower_count > 1;
    complete(first, err, due_ns);
    if (has_others) {
        line->version = 0;
        esk_timer_start(line->shard->loop, &line->timer, 0);
    }
}

/* --- Waiting in a line --- */

static void wait_or_browse(struct esk_timer *timer) {
    struct eski_line *line = ESK_CONTAINER(timer, struct eski_line, timer);
    struct esk_follower *first = follower_at(line->followers.next);
    struct esk_log_watch *watch = first->watch;
    if (watch != nullptr && esk_log_watch_wait(watch, &line->waiter, line->version)) {
        if (esk_log_watch_is_blind_to_logs(watch)) {
            esk_log_watch_poll(watch, longest_pause_ns(first->browse));
        }
        return;
    }
    esk_counter_add(&esk_watch_clients_of(line->shard)->wakeups, 1);
    line->version = watch != nullptr ? esk_log_watch_version(watch) : 0;
    line->done = first->browse->done;
    first->browse->done = on_browsed;
    first->browse->follower = first;
    esk_broker_browse(line->shard, first->browse);
}

static void on_woken(struct esk_log_waiter *waiter) {
    struct eski_line *line = ESK_CONTAINER(waiter, struct eski_line, waiter);
    esk_timer_start(line->shard->loop, &line->timer, 0);
}

/* Opens the watch for the partitions that the topic has now. If it has none of those that are asked
 * for, the follower has no watch, and its next browse fails. */
static void update_watch(struct esk_broker_shard *shard, struct esk_follower *follower) {
    const struct esk_topic *topic = eski_serving_topic(shard, follower->browse->topic);
    const int32_t only = follower->browse->partition;
    if (topic != nullptr && follower->watch != nullptr && topic->topic_id == follower->topic_id &&
        topic->partition_count == follower->partition_count) {
        return;
    }
    esk_follower_fini(follower);
    if (topic == nullptr || only >= (int32_t)topic->partition_count) {
        return;
    }
    const uint32_t count = only < 0 ? topic->partition_count : 1;
    uint64_t *group_ids = esk_alloc(count * sizeof *group_ids);
    for (uint32_t i = 0; i < count; i++) {
        group_ids[i] = esk_partition_group(&topic->groups, only < 0 ? i : (uint32_t)only);
    }
    const struct esk_slice none = esk_slice("", 0);
    follower->watch = esk_log_watch_open(shard, group_ids, count, none, none);
    follower->topic_id = topic->topic_id;
    follower->partition_count = topic->partition_count;
    free(group_ids);
}

void eski_follower_line_up(struct esk_broker_shard *shard, struct esk_follower *follower) {
    const struct esk_browse *browse = follower->browse;
    struct esk_buffer key = {0};
    esk_buffer_u64(&key, (uintptr_t)follower->watch);
    /* A browse that uses schemas depends on its caller's rights. A dispatcher has no caller. */
    const bool is_private = follower->watch == nullptr || browse->caller == nullptr ||
                            (browse->prepare != nullptr && !browse->caller->admin);
    esk_buffer_u64(&key, is_private ? (uintptr_t)follower : 0);
    esk_buffer_u64(&key, follower->query.size);
    esk_buffer_append(&key, follower->query.data, follower->query.size);
    esk_buffer_append(&key, browse->cursor.data, browse->cursor.size);
    struct eski_line *line =
        esk_map_get(&esk_watch_clients_of(shard)->follower_lines, esk_buffer_slice(&key));
    if (line != nullptr) {
        esk_buffer_fini(&key);
    } else {
        line = esk_alloc(sizeof *line);
        *line = (struct eski_line){.shard = shard,
                                   .version = follower->version,
                                   .waiter.woken = on_woken,
                                   .timer.run = wait_or_browse,
                                   .key = key};
        esk_list_init(&line->followers);
        esk_list_init(&line->waiter.link);
        esk_map_put(&esk_watch_clients_of(shard)->follower_lines, esk_buffer_slice(&key), line);
        esk_timer_start(shard->loop, &line->timer, follower->due_ns);
    }
    follower->line = line;
    follower->is_cancelled = false;
    line->follower_count++;
    esk_list_append(&line->followers, &follower->link);
}

void esk_follower_next(struct esk_broker_shard *shard, struct esk_follower *follower) {
    update_watch(shard, follower);
    if (!eski_dispatcher_park(shard, follower)) {
        eski_follower_line_up(shard, follower);
    }
}

bool eski_follower_is_browsing(const struct esk_follower *follower) {
    const struct eski_line *line = follower->line;
    return line != nullptr && line->done != nullptr && line->followers.next == &follower->link;
}

bool esk_follower_withdraw(struct esk_follower *follower) {
    if (eski_follower_is_browsing(follower)) {
        return false;
    }
    if (follower->line != nullptr) {
        leave_line(follower);
    } else {
        eski_dispatcher_unpark(follower);
    }
    return true;
}

bool esk_follower_cancel(struct esk_follower *follower) {
    if (esk_follower_withdraw(follower)) {
        return true;
    }
    follower->is_cancelled = true;
    esk_broker_browse_cancel(follower->browse);
    return false;
}

void esk_follower_fini(struct esk_follower *follower) {
    ESK_ASSERT(follower->line == nullptr);
    eski_dispatcher_unsubscribe(follower);
    esk_log_watch_close(follower->watch);
    follower->watch = nullptr;
    follower->version = 0;
}
