/* SPDX-License-Identifier: Apache-2.0 */
/* A connection has at most one watch, which asks the transaction coordinator at intervals and lives
 * as long as the client. A failed query ends the watch until the next AddOffsetsToTxn.
 *
 * Two kinds of *event* can make a producer's cache stale: a new leader of an offset partition, and
 * the end of the connection that carried its offsets to this node. Its connection to the
 * transaction coordinator lists the *safe* groups, for which it cannot hang until the next event:
 *
 * - A new producer has an empty cache, so all groups are safe.
 * - A disconnect makes the producer look up one group's coordinator, which makes that group safe.
 *   The producer's next connection inherits the list.
 * - Once the safe groups fill the cache, it has no stale entry left, so all groups are safe.
 * - Any other connection has no safe groups, because the producer may have bootstrapped again.
 *
 * An inherited list is wrong if the producer has bootstrapped again since the disconnect. This node
 * may not see that, so it disconnects even for a safe group before the transaction would time out.
 *
 * Ids that share a slot can cause each other a needless disconnect, but no hang. */
#include "server/kafka/protocol/offsets_watch.h"

#include "base/hash.h"
#include "base/time_units.h"
#include "broker/transactions/transactions.h"
#include "server/kafka/protocol/server_private.h"

#include <stdlib.h>

/* librdkafka ignores a disconnect within a second of its last lookup, so this is a bit longer. */
#define QUERY_INTERVAL_MS (ESK_OFFSETS_DUE_MS + 100)

struct eski_offsets_watch {
    struct esk_transaction_request query;
    struct eski_kafka_client *client;
    struct esk_timer timer;
    uint32_t group_hash;
    bool is_querying;
    uint8_t id[];
};

static uint64_t hash_of(struct esk_slice name) {
    return esk_hash64(name.data, name.size);
}

static struct eski_producer_slot *slot_of(const struct eski_kafka_client *client,
                                          struct esk_slice id) {
    return &client->shard->kafka->producers[hash_of(id) % ESKI_PRODUCER_SLOTS];
}

static struct eski_safe_groups no_safe_groups(const struct eski_kafka_client *client,
                                              struct esk_slice id) {
    uint64_t event_count = esk_broker_coordinator_epochs(client->shard->broker) +
                           atomic_load(&slot_of(client, id)->closures);
    return (struct eski_safe_groups){.id_hash = hash_of(id), .event_count = (uint32_t)event_count};
}

static bool is_safe(const struct eski_safe_groups *groups, uint32_t group_hash) {
    for (uint32_t i = 0; i < groups->count; i++) {
        if (groups->hashes[i] == group_hash) {
            return true;
        }
    }
    return groups->count == ESKI_CACHED_COORDINATORS;
}

static void inherit_safe_groups(struct eski_kafka_client *client, struct esk_slice id) {
    if (client->safe_groups.id_hash == hash_of(id)) {
        return;
    }
    struct eski_producer_slot *slot = slot_of(client, id);
    client->safe_groups = no_safe_groups(client, id);
    pthread_mutex_lock(&client->shard->kafka->producers_lock);
    if (slot->safe_groups.id_hash == client->safe_groups.id_hash) {
        client->safe_groups = slot->safe_groups;
        slot->safe_groups.count = 0;
    }
    pthread_mutex_unlock(&client->shard->kafka->producers_lock);
}

static void disconnect_unless_safe(const struct eski_offsets_watch *watch) {
    struct eski_kafka_client *client = watch->client;
    struct eski_safe_groups groups = no_safe_groups(client, watch->query.id);
    if (client->safe_groups.id_hash == groups.id_hash &&
        client->safe_groups.event_count == groups.event_count) {
        groups = client->safe_groups;
    }
    if (!is_safe(&groups, watch->group_hash)) {
        groups.hashes[groups.count++] = watch->group_hash;
    } else if (!watch->query.is_timeout_near) {
        return;
    }
    pthread_mutex_lock(&client->shard->kafka->producers_lock);
    slot_of(client, watch->query.id)->safe_groups = groups;
    pthread_mutex_unlock(&client->shard->kafka->producers_lock);
    eski_kafka_client_disconnect(
        client,
        "a transaction's offsets are overdue; librdkafka sends them only after a disconnect");
}

static void schedule_query(struct eski_offsets_watch *watch) {
    struct esk_loop *loop = watch->client->shard->loop;
    esk_timer_start(loop, &watch->timer, esk_loop_now_ns(loop) + QUERY_INTERVAL_MS * ESK_NS_PER_MS);
}

static void on_queried(struct esk_rpc *rpc, enum esk_err err) {
    struct eski_offsets_watch *watch = ESK_CONTAINER(rpc, struct eski_offsets_watch, query.rpc);
    watch->is_querying = false;
    if (watch->client == nullptr) {
        free(watch);
    } else if (err == ESK_OK) {
        schedule_query(watch);
        if (watch->query.are_offsets_overdue) {
            disconnect_unless_safe(watch);
        }
    }
}

static void send_query(struct esk_timer *timer) {
    struct eski_offsets_watch *watch = ESK_CONTAINER(timer, struct eski_offsets_watch, timer);
    if (!watch->client->is_ending) {
        watch->is_querying = true;
        esk_broker_transact(watch->client->shard->broker, &watch->query);
    }
}

static void end_watch(struct eski_kafka_client *client) {
    struct eski_offsets_watch *watch = client->offsets_watch;
    client->offsets_watch = nullptr;
    if (watch != nullptr && watch->is_querying) {
        watch->client = nullptr; /* on_queried frees the watch. */
    } else if (watch != nullptr) {
        esk_timer_stop(client->shard->loop, &watch->timer);
        free(watch);
    }
}

void eski_offsets_watch_end(struct eski_kafka_client *client) {
    end_watch(client);
    if (client->offsets_slot != nullptr) {
        atomic_fetch_add(&client->offsets_slot->closures, 1);
    }
}

/* Returns nullptr unless the remedy applies. */
static struct eski_kafka_client *affected_client(struct esk_kafka_call *call, struct esk_slice id) {
    if (!esk_kafka_has_remedy(call, ESK_REMEDY_CLOSE_FOR_OVERDUE_OFFSETS) ||
        esk_transactional_id_check(id, nullptr) != ESK_OK) {
        return nullptr;
    }
    return eski_kafka_request_of(call)->client;
}

void esk_kafka_note_new_producer(struct esk_kafka_call *call, struct esk_slice id) {
    struct eski_kafka_client *client = affected_client(call, id);
    if (client != nullptr) {
        client->safe_groups = no_safe_groups(client, id);
        client->safe_groups.count = ESKI_CACHED_COORDINATORS;
    }
}

void esk_kafka_note_offsets_sent(struct esk_kafka_call *call, struct esk_slice id) {
    struct eski_kafka_client *client = affected_client(call, id);
    if (client != nullptr) {
        client->offsets_slot = slot_of(client, id);
    }
}

void esk_kafka_note_transaction_end(struct esk_kafka_call *call, struct esk_slice id) {
    struct eski_kafka_client *client = affected_client(call, id);
    if (client != nullptr) {
        inherit_safe_groups(client, id);
    }
}

void esk_kafka_watch_offsets(struct esk_kafka_call *call, struct esk_slice id,
                             struct esk_slice group) {
    struct eski_kafka_client *client = affected_client(call, id);
    if (client == nullptr) {
        return;
    }
    inherit_safe_groups(client, id);
    end_watch(client);
    struct eski_offsets_watch *watch = esk_alloc_zeroed(1, sizeof *watch + id.size);
    memcpy(watch->id, id.data, id.size);
    watch->query.rpc.done = on_queried;
    watch->query.id = esk_slice(watch->id, id.size);
    watch->query.command.action = ESK_TRANSACTION_VERIFY;
    watch->query.no_forwarding = watch->query.only_checks_offsets = true;
    watch->group_hash = (uint32_t)hash_of(group);
    watch->client = client;
    watch->timer.run = send_query;
    client->offsets_watch = watch;
    schedule_query(watch);
}
