/* SPDX-License-Identifier: Apache-2.0 */
/* Implements a wait for new records with two reads of each partition. The first read is beyond the
 * log's end, and returns the high watermark without touching a file. Only if that equals the
 * client's offset does a second read wait there for records, so it can hold no more than one newly
 * written batch. If the client's offset is beyond the returned high watermark, it may lie in an
 * open transaction; one extra read at that offset checks this. */
#include "server/es01/wait_private.h"

#include "base/assert.h"

#include <stdlib.h>

bool eski_es01_is_leaving(const struct eski_es01_client *client) {
    return client->is_closed || client->is_ending || esk_connection_stopping(client->connection) ||
           esk_connection_input_ending(client->connection);
}

static void cancel_reads(struct eski_es01_wait *wait) {
    if (wait->is_over) {
        return;
    }
    wait->is_over = true;
    esk_list_remove(&wait->link);
    for (uint32_t i = 0; i < wait->partition_count; i++) {
        if (wait->partitions[i].read.wait_ms) {
            esk_broker_consume_cancel(wait->request->shard->broker, &wait->partitions[i].read);
        }
    }
}

static void on_read(struct esk_consume *read, enum esk_err err) {
    struct eski_es01_wait_partition *waited_partition =
        ESK_CONTAINER(read, struct eski_es01_wait_partition, read);
    struct eski_es01_wait *wait = waited_partition->wait;
    bool was_first = read->wait_ms == 0;
    esk_consume_fini(read);
    if (err != ESK_OK && err != ESK_ERR_AGAIN) { /* The records themselves are not needed. */
        wait->err = err;
        wait->request->error = read->error;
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
    }
    cancel_reads(wait);
    if (--wait->out_count == 0) {
        esk_key_watch_end(&wait->key_watch);
        wait->done(wait, wait->err);
        free(wait);
    }
}

static void on_revoked(struct esk_key_watch *watch) {
    struct eski_es01_wait *wait = ESK_CONTAINER(watch, struct eski_es01_wait, key_watch);
    wait->err = esk_caller_ended_error(&wait->request->client->caller, &wait->request->error);
    cancel_reads(wait);
}

struct eski_es01_wait *eski_es01_wait_create(struct eski_es01_request *request,
                                             uint32_t partition_count) {
    ESK_ASSERT(partition_count > 0);
    struct eski_es01_wait *wait =
        esk_alloc_zeroed(1, sizeof *wait + partition_count * sizeof *wait->partitions);
    wait->request = request;
    wait->partition_count = partition_count;
    esk_list_init(&wait->link);
    return wait;
}

void eski_es01_wait_set_partition(struct eski_es01_wait *wait, uint32_t number,
                                  struct esk_slice topic, uint32_t partition, uint64_t offset) {
    ESK_ASSERT(number < wait->partition_count);
    struct eski_es01_wait_partition *waited_partition = &wait->partitions[number];
    waited_partition->wait = wait;
    waited_partition->offset = offset;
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
    wait->wait_ms = wait_ms;
    wait->done = done;
    wait->out_count = wait->partition_count;
    esk_list_append(&client->waits, &wait->link);
    if (wait_ms == 0 || eski_es01_is_leaving(client)) {
        cancel_reads(wait);
    }
    wait->key_watch.revoked = on_revoked;
    esk_caller_watch(&client->caller, &wait->key_watch);
    for (uint32_t i = 0; i < wait->partition_count; i++) {
        esk_broker_consume(client->shard->broker, &wait->partitions[i].read);
    }
}

void eski_es01_waits_cancel_if_closing(struct eski_es01_client *client) {
    struct esk_link *link;
    while ((link = esk_list_first(&client->waits)) && eski_es01_is_leaving(client)) {
        cancel_reads(ESK_CONTAINER(link, struct eski_es01_wait, link));
    }
    while ((link = esk_list_first(&client->reads)) && eski_es01_is_leaving(client)) {
        esk_list_remove(link);
        esk_broker_consume_cancel(client->shard->broker,
                                  &ESK_CONTAINER(link, struct eski_es01_request, link)->consume);
    }
}
