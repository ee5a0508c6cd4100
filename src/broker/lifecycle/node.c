/* SPDX-License-Identifier: Apache-2.0 */
/* The broker as a cluster node: dispatches messages and status changes of other nodes, and runs the
 * steps of a start and a stop that a standalone broker lacks. */
#include "base/min_max.h"
#include "base/mutation.h"
#include "base/time_units.h"
#include "broker/cluster/copies/addresses_private.h"
#include "broker/cluster/health/conditions.h"
#include "broker/cluster/integrity/integrity_private.h"
#include "broker/cluster/joining/join_private.h"
#include "broker/cluster/placement/leader_reconciler_private.h"
#include "broker/cluster/registration_private.h"
#include "broker/lifecycle/start.h"
#include "broker/lifecycle/start_private.h"
#include "broker/metadata/leaders_private.h"
#include "broker/rpc/rpc.h"
#include "observe/progress.h"
#include "partition/write_caching.h"
#include "storage/space/account.h"

#define POLL_MS 2
#define REMINDER_MS 10000
static void message_received(void *context, const struct esk_delivery *delivery) {
    struct esk_broker_shard *shard = context;
    switch (delivery->kind) {
    case ESK_DELIVERY_REPLICA:
        if (shard->owned != nullptr) { /* Only a faulty node addresses another shard. */
            esk_log_shard_receive(shard->owned->log, delivery->node, delivery->group_id,
                                  delivery->body);
        }
        break;
    case ESK_DELIVERY_LEADERS:
        eski_leaders_receive(shard, delivery);
        break;
    case ESK_DELIVERY_PROPOSAL:
        eski_proposal_receive(shard, delivery);
        break;
    case ESK_DELIVERY_JOIN:
        if (!eski_copy_request_receive(shard, delivery)) {
            eski_join_receive(shard, delivery);
        }
        break;
    case ESK_DELIVERY_COUNTER:
        eski_counters_receive(shard, delivery);
        break;
    case ESK_DELIVERY_STOP:
        if (shard->index == 0) {
            esk_cluster_expect_stop(shard->broker->cluster, delivery->node, delivery->start);
        }
        break;
    case ESK_DELIVERY_RPC:
        esk_rpc_receive(shard, delivery);
        break;
    }
}

static void node_connected(void *shard, uint32_t node) {
    eski_leaders_announce_to(shard, node);
}

static void node_disconnected(void *context, uint32_t node) {
    struct esk_broker_shard *shard = context;
    if (shard->owned != nullptr) {
        esk_log_shard_void_receipts(shard->owned->log, node);
    }
    esk_rpc_channel_ended(shard, node);
}

static void node_changed(void *context, uint32_t node) {
    struct esk_broker_shard *shard = context;
    const struct esk_node_status status = esk_transport_status(shard->transport, node);
    if (shard->owned != nullptr) {
        bool has_just_started = (status.conditions & ESK_CONDITION_LEAD_DELAY) != 0;
        esk_log_shard_set_node_health(
            shard->owned->log, node,
            (struct esk_node_health){.is_alive = status.liveness == ESK_NODE_ALIVE,
                                     .can_lead = status.can_lead,
                                     .is_on_probation = status.is_on_probation || has_just_started,
                                     .is_full = status.is_full,
                                     .start = status.start});
        eski_leader_reconciler_mark_all(shard);
    }
    eski_leader_watches_call(shard);
    if (shard->index == 0) {
        shard->broker->registration->plan_ns = 0;
        eski_counters_on_node_status(shard);
        esk_broker_compare_clocks(shard);
    }
}

static struct esk_heartbeat_stats get_heartbeat_stats(void *shard0) {
    return eski_own_heartbeat_stats(shard0);
}

static void node_expelled(void *context) {
    const struct esk_broker_shard *shard0 = context;
    struct esk_error error;
    esk_error_set(
        &error, ESK_ERR_CONFLICT,
        "node %u was removed from its cluster; with an empty data directory it can join as a "
        "new node. If it was replaced by a start without this volume, keep the directory "
        "below the mount point, and start the node with that. To save this directory's "
        "records, run `esker recover --data-dir %s`, start a single broker on it, and use "
        "`esk topic export`",
        shard0->broker->node, shard0->broker->data_folder);
    eski_broker_fail(shard0->broker, "node-removed", &error);
}

static void node_duplicated(void *context) {
    const struct esk_broker_shard *shard0 = context;
    struct esk_error error;
    esk_error_set(
        &error, ESK_ERR_CONFLICT,
        "the cluster has accepted another process as node %u; one of the two data directories "
        "is a copy, and only one of them may be used",
        shard0->broker->node);
    eski_broker_fail(shard0->broker, "node-duplicate", &error);
}

static void node_granted(void *context, uint32_t node, uint64_t bytes, uint64_t room_bytes) {
    const struct esk_broker_shard *shard0 = context;
    struct esk_account *account = shard0->broker->storage.account;
    esk_room_grants_renew(esk_account_grants(account), node, bytes, room_bytes);
    esk_waiters_wake(esk_account_waiters(account));
}

static bool has_majority(void *shard0) {
    return esk_broker_has_majority(shard0, ESK_CATALOGUE_GROUP);
}

void eski_node_create(struct esk_broker *broker) {
    static const struct esk_cluster_events events = {
        .received = message_received,
        .connected = node_connected,
        .disconnected = node_disconnected,
        .status_changed = node_changed,
        .stats = get_heartbeat_stats,
        .expelled = node_expelled,
        .has_majority = has_majority,
        .other_cluster_called = eski_other_cluster_called,
        .duplicated = node_duplicated,
        .granted = node_granted,
    };
    broker->registration = esk_alloc_zeroed(1, sizeof(*broker->registration));
    broker->cluster = esk_cluster_create(&(struct esk_cluster_options){
        .network = broker->options.network,
        .loops = broker->options.loops,
        .shard_count = broker->shard_count,
        .owner_count = broker->journal_count,
        .uuid = broker->uuid,
        .node = broker->node,
        .start = broker->start,
        .address = broker->options.cluster_address,
        .queue_bytes_max = broker->budgets.send_queue_bytes,
        .events = &events,
        .log = broker->options.log,
    });
    for (uint32_t i = 0; i < broker->shard_count; i++) {
        broker->shards[i].transport = esk_cluster_transport(broker->cluster, i);
    }
    for (struct eski_owned *owned = nullptr; (owned = eski_next_owned(broker, owned)) != nullptr;) {
        esk_log_shard_set_muted(owned->log, broker->integrity->is_muted &&
                                                !ESK_MUTATED(VOTES_BEFORE_COUNTER_CHECK));
    }
    char uuid[ESK_UUID_TEXT_BYTES];
    esk_uuid_text(broker->uuid.bytes, uuid);
    ESK_LOG(broker->options.log, ESK_LOG_INFO, "node", "this broker is a node of a cluster",
            esk_field_u64("node", broker->node), esk_field_text("cluster", uuid),
            esk_field_text("address", broker->options.cluster_address));
}

/* --- Starting a cluster node --- */

static bool wait_for_flag(struct esk_broker *broker, const atomic_bool *flag) {
    for (uint64_t polls = 1; !atomic_load(flag) && !atomic_load(&broker->failed); polls++) {
        esk_pause(broker->options.platform, POLL_MS * ESK_NS_PER_MS);
        if (polls % (REMINDER_MS / POLL_MS) == 0) {
            esk_progress_wait_for_nodes();
            ESK_LOG(broker->options.log, ESK_LOG_WARN, "start-waits",
                    "this node waits for the catalogue, so the other nodes must be able to reach "
                    "it at this address; if it began to join at another address, join again with "
                    "an empty data directory",
                    esk_field_text("address", broker->options.cluster_address));
        }
    }
    return !atomic_load(&broker->failed);
}

/* Opens the transport of every shard except shard 0, whose transport is opened last. */
static void open_transport(struct esk_mail *mail) {
    struct esk_broker_shard *shard = ESK_CONTAINER(mail, struct esk_broker_shard, mail);
    if (shard->index != 0) {
        esk_transport_open(shard->transport, shard);
    }
    eski_shard_step_done(shard);
}

static void begin_registration(struct esk_mail *mail) {
    struct esk_broker_shard *shard = ESK_CONTAINER(mail, struct esk_broker_shard, mail);
    if (shard->index == 0) {
        esk_transport_open(shard->transport, shard);
        eski_counters_start(shard);
        eski_registration_start(shard);
    }
    eski_shard_step_done(shard);
}

bool eski_node_start(struct esk_broker *broker) {
    return eski_run_in_shards(broker, open_transport) &&
           eski_run_in_shards(broker, begin_registration) &&
           wait_for_flag(broker, &broker->registration->has_caught_up);
}

void esk_broker_advertise(struct esk_broker *broker, const char *http, const char *binary,
                          const char *kafka, const char *listeners) {
    struct eski_registration *registration = broker->registration;
    if (broker->cluster == nullptr) {
        broker->advertised_kafka = esk_text_copy(kafka);
        broker->advertised_listeners = esk_text_copy(listeners);
        atomic_store(&broker->is_advertised, true);
        return;
    }
    ESK_ASSERT(!atomic_load(&registration->has_listeners));
    registration->http = esk_text_copy(http);
    registration->binary = esk_text_copy(binary);
    registration->kafka = esk_text_copy(kafka);
    registration->listeners = esk_text_copy(listeners);
    atomic_store(&registration->has_listeners, true);
    wait_for_flag(broker, &registration->is_described);
}

/* --- Stopping a cluster node --- */

static void transfer_leaderships_run(struct esk_mail *mail) {
    struct esk_broker_shard *shard = ESK_CONTAINER(mail, struct esk_broker_shard, mail);
    esk_log_shard_transfer_leaderships(shard->owned->log, eski_shard_step_done, shard);
}

void esk_broker_transfer_leaderships(struct esk_broker *broker) {
    if (broker->cluster != nullptr && !atomic_exchange(&broker->registration->is_leaving, true)) {
        eski_run_in_owners(broker, transfer_leaderships_run);
        eski_await_stop_delay(broker);
    }
}

static void resign_run(struct esk_mail *mail) {
    struct esk_broker_shard *shard = ESK_CONTAINER(mail, struct esk_broker_shard, mail);
    eski_leader_reconciler_stop(shard);
    if (shard->index == 0) {
        eski_announce_stop(shard);
    }
    eski_shard_step_done(shard);
}

/* Disconnects the shard. Catalogue entries that are applied from now on have no effects in this
 * run; the next start finds them in the state. */
static void disconnect_run(struct esk_mail *mail) {
    struct esk_broker_shard *shard = ESK_CONTAINER(mail, struct esk_broker_shard, mail);
    if (shard->index == 0) {
        shard->catalogue.revised = nullptr;
        eski_proposals_stop(shard->broker->changes);
        eski_registration_stop(shard);
        eski_counters_stop(shard);
    }
    esk_transport_close(shard->transport);
    eski_shard_step_done(shard);
}

/* The node keeps refusing RPCs for one heartbeat interval before it closes its channels. An RPC
 * sent before its caller learned of the resignation would otherwise meet a closed channel and have
 * an unknown outcome. */
bool eski_node_disconnect(struct esk_broker *broker) {
    if (!eski_run_in_owners(broker, resign_run)) {
        return false;
    }
    esk_pause(broker->options.platform, ESK_HEARTBEAT_MS * ESK_NS_PER_MS);
    if (!eski_run_in_shards(broker, disconnect_run)) {
        return false;
    }
    while (!esk_cluster_is_quiet(broker->cluster)) {
        esk_pause(broker->options.platform, ESK_NS_PER_MS);
    }
    return true;
}
