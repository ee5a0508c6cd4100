/* SPDX-License-Identifier: Apache-2.0 */
/* Implements a wait for new records with two reads of each partition. The first read is beyond the
 * log's end, and returns the high watermark without touching a file. Only if that equals the
 * client's offset does a second read wait there for records, so it can hold no more than one newly
 * written batch. If the client's offset is beyond the returned high watermark, it may lie in an
 * open transaction; one extra read at that offset checks this. */
#include "server/es01/wait_private.h"

#include "base/assert.h"
#include "base/min_max.h"
#include "base/time_units.h"
#include "broker/metadata/replica_set.h"
#include "broker/topics/topics.h"
#include "runtime/loop.h"

#include <stdlib.h>

/* How long a wait that is over stays for the other partitions, whose leader may have gone silent.
 */
#define LATE_NS (500 * ESK_NS_PER_MS)
/* The longest wait that leaves out a partition, which may get a leader at any time. */
#define PARTIAL_WAIT_MS 250

bool eski_es01_is_leaving(const struct eski_es01_client *client) {
    return client->is_closed || client->is_ending || esk_connection_stopping(client->connection) ||
           esk_connection_input_ending(client->connection);
}

static void cancel_waiter(struct eski_es01_waiter *waiter) {
    esk_list_remove(&waiter->link);
    waiter->cancel(waiter);
}

static void on_revoked(struct esk_key_watch *watch) {
    cancel_waiter(ESK_CONTAINER(watch, struct eski_es01_waiter, key_watch));
}

void eski_es01_waiter_start(struct eski_es01_waiter *waiter, struct eski_es01_client *client,
                            void (*cancel)(struct eski_es01_waiter *waiter)) {
    waiter->cancel = cancel;
    waiter->key_watch.revoked = on_revoked;
    esk_list_append(&client->waits, &waiter->link);
    esk_caller_watch(&client->caller, &waiter->key_watch);
    if (eski_es01_is_leaving(client)) {
        cancel_waiter(waiter);
    }
}

void eski_es01_waiter_stop(struct eski_es01_waiter *waiter) {
    esk_list_remove(&waiter->link);
    esk_key_watch_end(&waiter->key_watch);
}

static void cancel_reads(struct eski_es01_wait *wait) {
    if (wait->is_over) {
        return;
    }
    wait->is_over = true;
    for (uint32_t i = 0; i < wait->partition_count; i++) {
        if (wait->partitions[i].read.wait_ms) {
            esk_broker_consume_cancel(wait->request->shard->broker, &wait->partitions[i].read);
        }
    }
}

static void on_late(struct esk_timer *timer) {
    struct eski_es01_wait *wait = ESK_CONTAINER(timer, struct eski_es01_wait, late_timer);
    if (wait->err == ESK_OK) {
        wait->is_answered = true;
        wait->late(wait);
    }
}

static void on_read(struct esk_consume *read, enum esk_err err) {
    struct eski_es01_wait_partition *waited_partition =
        ESK_CONTAINER(read, struct eski_es01_wait_partition, read);
    struct eski_es01_wait *wait = waited_partition->wait;
    struct esk_loop *loop = wait->request->shard->loop;
    const bool was_first = read->wait_ms == 0;
    /* The records themselves are not needed. */
    const bool is_read = err == ESK_OK || err == ESK_ERR_AGAIN;
    esk_consume_fini(read);
    read->wait_ms = 0;
    if (!is_read) {
        if (wait->err == ESK_OK) {
            wait->read_err = err;
            wait->request->error = read->error;
            wait->err = err == ESK_ERR_NOT_FOUND ? err : ESK_OK;
        }
    } else if (read->offset == INT64_MAX && read->high_watermark < waited_partition->offset &&
               waited_partition->offset < INT64_MAX) {
        read->offset = waited_partition->offset;
        esk_broker_consume(wait->request->shard->broker, read);
        return;
    } else if (was_first && !wait->is_over && read->high_watermark == waited_partition->offset) {
        read->offset = waited_partition->offset;
        read->wait_ms = wait->wait_ms;
        esk_broker_consume(wait->request->shard->broker, read);
        return;
    } else {
        waited_partition->end_offset = read->high_watermark;
        if (!wait->has_read && wait->late != nullptr && wait->out_count > 1) {
            wait->late_timer.run = on_late;
            esk_timer_start(loop, &wait->late_timer, esk_loop_now_ns(loop) + LATE_NS);
        }
        wait->has_read = true;
    }
    if (is_read || wait->err != ESK_OK) {
        cancel_reads(wait);
    }
    if (--wait->out_count == 0) {
        eski_es01_waiter_stop(&wait->waiter);
        esk_timer_stop(loop, &wait->late_timer);
        wait->done(wait, wait->err != ESK_OK || wait->has_read ? wait->err : wait->read_err);
        free(wait);
    }
}

static void on_cancelled(struct eski_es01_waiter *waiter) {
    struct eski_es01_wait *wait = ESK_CONTAINER(waiter, struct eski_es01_wait, waiter);
    const struct esk_caller *caller = &wait->request->client->caller;
    if (esk_caller_is_revoked(caller)) {
        wait->err = esk_caller_ended_error(caller, &wait->request->error);
    }
    cancel_reads(wait);
}

/* Marks the partitions without a leader, whose reads would only time out, unless no others remain.
 * Returns how many are to be read. */
static uint32_t skip_leaderless(struct eski_es01_wait *wait) {
    const struct esk_broker_shard *broker = wait->request->shard->broker;
    uint32_t left = wait->partition_count;
    for (uint32_t i = 0; i < wait->partition_count && !esk_broker_is_standalone(broker); i++) {
        struct eski_es01_wait_partition *waited = &wait->partitions[i];
        struct esk_topic_view topic;
        if (esk_broker_topic_find(broker, waited->read.topic, &topic) &&
            waited->read.partition < topic.partition_count) {
            uint64_t group_id = esk_partition_group(&topic.groups, waited->read.partition);
            waited->is_skipped = esk_broker_leader(broker, group_id) == 0 &&
                                 !esk_broker_is_unconfirmed(broker, group_id);
            left -= waited->is_skipped;
        }
    }
    for (uint32_t i = 0; i < wait->partition_count && left == 0; i++) {
        wait->partitions[i].is_skipped = false;
    }
    return left > 0 ? left : wait->partition_count;
}

struct eski_es01_wait *eski_es01_wait_create(struct eski_es01_request *request,
                                             uint32_t partition_count) {
    ESK_ASSERT(partition_count > 0);
    struct eski_es01_wait *wait =
        esk_alloc_zeroed(1, sizeof *wait + partition_count * sizeof *wait->partitions);
    wait->request = request;
    wait->partition_count = partition_count;
    return wait;
}

void eski_es01_wait_set_partition(struct eski_es01_wait *wait, uint32_t number,
                                  struct esk_slice topic, uint32_t partition, uint64_t offset) {
    ESK_ASSERT(number < wait->partition_count);
    struct eski_es01_wait_partition *waited_partition = &wait->partitions[number];
    waited_partition->wait = wait;
    waited_partition->offset = waited_partition->end_offset = offset;
    waited_partition->read = (struct esk_consume){
        .topic = topic,
        .partition = partition,
        .offset = INT64_MAX,
        .records_max = 1,
        .bytes_max = 1,
        .never_waits = true,
        .done = on_read,
    };
}

void eski_es01_wait_start(struct eski_es01_wait *wait, uint32_t wait_ms,
                          eski_es01_wait_done *done) {
    struct eski_es01_client *client = wait->request->client;
    wait->done = done;
    wait->out_count = skip_leaderless(wait);
    wait->wait_ms =
        wait->out_count < wait->partition_count ? ESK_MIN(wait_ms, PARTIAL_WAIT_MS) : wait_ms;
    wait->is_over = wait_ms == 0;
    eski_es01_waiter_start(&wait->waiter, client, on_cancelled);
    for (uint32_t i = 0; i < wait->partition_count; i++) {
        if (!wait->partitions[i].is_skipped) {
            esk_broker_consume(client->shard->broker, &wait->partitions[i].read);
        }
    }
}

void eski_es01_waits_cancel_if_closing(struct eski_es01_client *client) {
    struct esk_link *link;
    while ((link = esk_list_first(&client->waits)) && eski_es01_is_leaving(client)) {
        cancel_waiter(ESK_CONTAINER(link, struct eski_es01_waiter, link));
    }
    while ((link = esk_list_first(&client->reads)) && eski_es01_is_leaving(client)) {
        esk_list_remove(link);
        esk_broker_consume_cancel(client->shard->broker,
                                  &ESK_CONTAINER(link, struct eski_es01_request, link)->consume);
    }
}
