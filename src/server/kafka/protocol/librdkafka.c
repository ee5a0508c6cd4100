/* SPDX-License-Identifier: Apache-2.0 */
/* A connection has at most one watch, which asks the transaction coordinator at intervals and lives
 * as long as the client. A failed query ends the watch until the next AddOffsetsToTxn. */
#include "server/kafka/protocol/librdkafka.h"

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
    bool is_querying;
    uint8_t id[];
};

bool esk_kafka_is_librdkafka(const struct esk_kafka_session *session) {
    return strstr(session->software_name, "rdkafka") != NULL ||
           strstr(session->software_version, "rdkafka") != NULL ||
           strstr(session->software_name, "confluent-kafka") != NULL;
}

static void schedule_query(struct eski_offsets_watch *watch) {
    struct esk_loop *loop = watch->client->shard->loop;
    esk_timer_start(loop, &watch->timer, esk_loop_now_ns(loop) + QUERY_INTERVAL_MS * ESK_NS_PER_MS);
}

static void on_queried(struct esk_rpc *rpc, enum esk_err err) {
    struct eski_offsets_watch *watch = ESK_CONTAINER(rpc, struct eski_offsets_watch, query.rpc);
    watch->is_querying = false;
    if (watch->client == NULL) {
        free(watch);
    } else if (err == ESK_OK && watch->query.are_offsets_overdue) {
        eski_kafka_client_disconnect(
            watch->client,
            "a transaction's offsets are overdue; librdkafka sends them only after a disconnect");
    } else if (err == ESK_OK) {
        schedule_query(watch);
    }
}

static void send_query(struct esk_timer *timer) {
    struct eski_offsets_watch *watch = ESK_CONTAINER(timer, struct eski_offsets_watch, timer);
    if (!watch->client->is_ending) {
        watch->is_querying = true;
        esk_broker_transact(watch->client->shard->broker, &watch->query);
    }
}

void eski_offsets_watch_end(struct eski_kafka_client *client) {
    struct eski_offsets_watch *watch = client->offsets_watch;
    client->offsets_watch = NULL;
    if (watch != NULL && watch->is_querying) {
        watch->client = NULL; /* on_queried frees the watch. */
    } else if (watch != NULL) {
        esk_timer_stop(client->shard->loop, &watch->timer);
        free(watch);
    }
}

void esk_kafka_watch_offsets(struct esk_kafka_call *call, struct esk_slice transactional_id) {
    struct eski_kafka_client *client = eski_kafka_request_of(call)->client;
    if (!esk_kafka_is_librdkafka(call->session) ||
        esk_transactional_id_check(transactional_id, NULL) != ESK_OK) {
        return;
    }
    eski_offsets_watch_end(client);
    struct eski_offsets_watch *watch = esk_alloc_zeroed(1, sizeof *watch + transactional_id.size);
    memcpy(watch->id, transactional_id.data, transactional_id.size);
    watch->query.rpc.done = on_queried;
    watch->query.id = esk_slice(watch->id, transactional_id.size);
    watch->query.command.action = ESK_TRANSACTION_VERIFY;
    watch->query.no_forwarding = watch->query.only_checks_offsets = true;
    watch->client = client;
    watch->timer.run = send_query;
    client->offsets_watch = watch;
    schedule_query(watch);
}
