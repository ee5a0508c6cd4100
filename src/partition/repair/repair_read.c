/* SPDX-License-Identifier: Apache-2.0 */
/* Reads batches from another copy of the log. Live replicas are asked one at a time, and tiered
 * storage last. The next source is asked after a refusal or one second without a response, and the
 * first valid response is used. Replicas serve only applied data, so their batches are committed
 * whatever their role or term. Every batch is verified again here. The terms are defined in
 * repair_private.h. */
#include "partition/log/tier.h"
#include "partition/repair/repair_private.h"

#include "base/min_max.h"
#include "base/time_units.h"
#include "model/batch_cursor.h"

#define NEXT_SOURCE_NS (1000 * ESK_NS_PER_MS)
/* The timeout of a repair read. It is shorter than another node's timeout for a forwarded read. */
#define TIMEOUT_NS (4000 * ESK_NS_PER_MS)
#define EXTRA_WAIT_VALID_NS (120 * ESK_NS_PER_S)

static uint64_t extra_wait_ns(const struct esk_partition *partition) {
    const struct eski_repairs *repairs = partition->shard->repairs;
    return eski_now_ns(partition) < repairs->extra_wait_until_ns ? repairs->extra_wait_ns : 0;
}

/* --- Finding the other copies that can be asked --- */

static uint32_t list_replicas(const struct esk_partition *partition, uint64_t only_replica,
                              uint64_t replicas[ESK_REPLICAS_MAX]) {
    const struct eski_replica *replica = partition->replica;
    uint32_t count = 0;
    /* A lost replica may have different records at these offsets than the rest of its group. */
    if (replica == nullptr || esk_raft_group_is_lost(partition->group)) {
        return 0;
    }
    for (uint32_t i = 0; i < replica->peer_count; i++) {
        uint64_t id = replica->peers[i].replica;
        if (id != replica->id && (only_replica == 0 || id == only_replica) &&
            eski_replica_health(partition->shard, id).is_alive) {
            replicas[count++] = id;
        }
    }
    return count;
}

static bool is_in_tier(const struct esk_partition *partition, uint64_t offset) {
    const struct esk_manifest *manifest = eski_manifest_of(partition);
    if (manifest == nullptr || partition->shard->reads.tier == nullptr) {
        return false;
    }
    size_t item = esk_manifest_items_find(&manifest->items, offset);
    return item < manifest->items.count && manifest->items.at[item].name.base_offset <= offset;
}

bool eski_has_other_copy(const struct esk_partition *partition, uint64_t offset) {
    uint64_t replicas[ESK_REPLICAS_MAX];
    return list_replicas(partition, 0, replicas) > 0 ||
           is_in_tier(partition, ESK_MAX(offset, partition->log_start));
}

/* --- Verifying the received batches and completing the read --- */

static void finish(struct eski_repair_read *read, enum esk_err err) {
    struct esk_log_shard *shard = read->partition->shard;
    esk_list_remove(&read->link);
    esk_list_remove(&read->remote_watch.link);
    esk_timer_stop(shard->loop, &read->timer);
    read->done(read, err);
    eski_gate_leave(shard);
}

/* Verifies `bytes` and stores the batches in the wanted range as the read's result. Empty `bytes`
 * means that the source has no records before `gap_end`. Returns false if the response is invalid
 * or makes no progress. */
static bool take_batches(struct eski_repair_read *read, struct esk_slice bytes, uint64_t gap_end) {
    struct esk_batch_cursor cursor = {
        .end_position = bytes.size, .end_offset = UINT64_MAX, .allows_gaps = true};
    uint64_t next_offset = gap_end;
    size_t from = 0, at = 0;
    for (; at < bytes.size; at = cursor.position) {
        if (esk_batch_cursor_peek(&cursor, bytes.data + at) != nullptr) {
            return false;
        }
        next_offset = esk_batch_end_offset(&cursor.header);
        if ((uint64_t)cursor.header.base_offset >= read->end_offset) {
            next_offset = read->end_offset;
            break;
        }
        if (next_offset > read->end_offset ||
            esk_batch_cursor_take(&cursor, bytes.data + at) != nullptr) {
            return false;
        }
        from = next_offset <= read->offset ? cursor.position : from;
    }
    if (next_offset <= read->offset) {
        return false;
    }
    read->next_offset = ESK_MIN(next_offset, read->end_offset);
    read->batches =
        at > from ? esk_block_copy(esk_slice(bytes.data + from, at - from)) : esk_block_create(0);
    return true;
}

static void continue_soon(struct eski_repair_read *read) {
    struct esk_loop *loop = read->partition->shard->loop;
    esk_timer_start(loop, &read->timer, esk_loop_now_ns(loop));
}

/* --- Reading the batches from tiered storage --- */

static void cache_entry_loaded(struct esk_watch *watch) {
    continue_soon(ESK_CONTAINER(watch, struct eski_repair_read, remote_watch));
}

/* Reads from tiered storage. Returns ESK_ERR_AGAIN while the object is being loaded. */
static enum esk_err read_remote(struct eski_repair_read *read) {
    struct esk_partition *partition = read->partition;
    const struct esk_log_shard *shard = partition->shard;
    const struct esk_manifest *manifest = eski_manifest_of(partition);
    esk_list_remove(&read->remote_watch.link);
    if (!is_in_tier(partition, read->offset)) {
        return ESK_ERR_NOT_FOUND;
    }
    struct esk_tier_cache_lookup lookup = {
        .location = {shard->reads.tier, manifest->owner, shard->options.storage,
                     partition->group_id, nullptr},
        .manifest = manifest,
        .offset = read->offset,
        .end_offset = manifest->end_offset,
    };
    enum esk_err err = esk_tier_cache_find(shard->reads.tier_cache, &lookup, nullptr);
    if (err == ESK_ERR_AGAIN) {
        esk_list_append(&lookup.waiters->watches, &read->remote_watch.link);
    }
    if (err != ESK_OK) {
        return err;
    }
    struct esk_slice bytes = lookup.block == nullptr
                                 ? esk_slice(nullptr, 0)
                                 : esk_slice(lookup.block->data, lookup.block->size);
    return take_batches(read, bytes, lookup.offset) ? ESK_OK : ESK_ERR_NOT_FOUND;
}

/* --- Requesting the batches from other replicas --- */

static void send_request(const struct eski_repair_read *read, uint64_t replica) {
    struct eski_replica_message request = {.kind = ESKI_REPLICA_READ_REQUEST,
                                           .session = read->id,
                                           .offset = read->offset,
                                           .cleaned_offset = read->cleaned_offset_min};
    eski_replica_message_send(read->partition, replica, &request, nullptr);
}

/* Resends the request to all replicas that have not refused, since messages can be lost. Returns
 * true if there is any such replica. */
static bool repeat_requests(const struct eski_repair_read *read) {
    bool is_pending = false;
    for (uint32_t i = 0; i < read->replica_count; i++) {
        if (read->replicas[i] != 0) {
            is_pending = true;
            send_request(read, read->replicas[i]);
        }
    }
    return is_pending;
}

static void try_next_source(struct esk_timer *timer) {
    struct eski_repair_read *read = ESK_CONTAINER(timer, struct eski_repair_read, timer);
    struct esk_partition *partition = read->partition;
    uint64_t now_ns = eski_now_ns(partition);
    if (eski_is_removed(partition) || eski_cleaning_is_stopping(partition->shard) ||
        now_ns >= read->deadline_ns || (read->only_replica != 0 && read->replica_count == 0)) {
        finish(read, ESK_ERR_UNAVAILABLE);
        return;
    }
    esk_timer_start(partition->shard->loop, timer,
                    now_ns + NEXT_SOURCE_NS + extra_wait_ns(partition));
    if (read->asked_count < read->replica_count) {
        send_request(read, read->replicas[read->asked_count++]);
        return;
    }
    enum esk_err err = read->has_remote_refused ? ESK_ERR_NOT_FOUND : read_remote(read);
    read->has_remote_refused = err != ESK_ERR_AGAIN;
    if (err == ESK_OK) {
        finish(read, ESK_OK);
    } else if (!repeat_requests(read) && read->has_remote_refused) {
        finish(read, ESK_ERR_NOT_FOUND);
    }
}

void eski_repair_read_begin(struct eski_repair_read *read) {
    struct eski_repairs *repairs = read->partition->shard->repairs;
    read->batches = nullptr;
    read->source = 0;
    read->id = ++repairs->last_request_id;
    read->deadline_ns = eski_now_ns(read->partition) + TIMEOUT_NS + extra_wait_ns(read->partition);
    read->replica_count = list_replicas(read->partition, read->only_replica, read->replicas);
    read->asked_count = 0;
    read->has_remote_refused = !read->may_use_remote;
    read->timer.run = try_next_source;
    read->remote_watch.changed = cache_entry_loaded;
    esk_list_init(&read->remote_watch.link);
    eski_gate_enter(repairs->shard);
    esk_list_append(&repairs->remote_reads, &read->link);
    continue_soon(read);
}

static void take_response(struct eski_repair_read *read,
                          const struct eski_replica_message *response) {
    for (uint32_t i = 0; i < read->asked_count; i++) {
        if (read->replicas[i] != response->raft.from) {
            continue;
        }
        if (take_batches(read, response->bytes, response->offset)) {
            read->source = response->raft.from;
            finish(read, ESK_OK);
        } else {
            read->replicas[i] = 0;
            continue_soon(read);
        }
        return;
    }
}

void eski_repair_read_receive(struct esk_partition *partition,
                              const struct eski_replica_message *response) {
    struct esk_link *reads = &partition->shard->repairs->remote_reads;
    for (struct esk_link *link = reads->next; link != reads; link = link->next) {
        struct eski_repair_read *read = ESK_CONTAINER(link, struct eski_repair_read, link);
        if (read->id == response->session && read->partition == partition) {
            take_response(read, response);
            return;
        }
    }
    if (response->bytes.size > ESK_LARGE_ENTRY_BYTES) {
        partition->shard->repairs->extra_wait_ns = esk_transfer_ns(response->bytes.size);
        partition->shard->repairs->extra_wait_until_ns =
            eski_now_ns(partition) + EXTRA_WAIT_VALID_NS;
    }
}

void eski_repair_reads_stop(struct esk_log_shard *shard) {
    struct esk_link *reads = &shard->repairs->remote_reads;
    for (struct esk_link *link = reads->next; link != reads; link = link->next) {
        struct eski_repair_read *read = ESK_CONTAINER(link, struct eski_repair_read, link);
        esk_list_remove(&read->remote_watch.link);
        continue_soon(read);
    }
}
