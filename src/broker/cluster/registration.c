/* SPDX-License-Identifier: Apache-2.0 */
/* The periodic tick of a cluster member; see registration_private.h.
 *
 * A node reports ESK_CONDITION_CATCHING_UP while it pulls a snapshot without a throttle, and for up
 * to a second after its start. No leadership returns to it meanwhile, because producers would wait
 * behind the snapshots on its link. It can still be elected, or take over from a node that
 * stops. */
#include "broker/cluster/registration_private.h"

#include "base/min_max.h"
#include "base/mutation.h"
#include "base/time_units.h"
#include "base/version.h"
#include "broker/cluster/copies/addresses_private.h"
#include "broker/cluster/health/conditions.h"
#include "broker/cluster/health/readiness.h"
#include "broker/cluster/health/stop_reservation.h"
#include "broker/cluster/integrity/integrity_private.h"
#include "broker/cluster/placement/balancer_private.h"
#include "catalogue/nodes/node_security.h"
#include "partition/replicas.h"
#include "platform/probe.h"
#include "storage/space/account.h"

#include <stdlib.h>

#define START_TICK_MS 5
#define COPIES_DUE_MS 1000 /* The time that leaders get to offer snapshots to a started node. */
#define TICK_MS 50
/* The balancer's interval without a trigger. Some changes, such as freed disk space, cause no
 * event. */
#define PLAN_MS 5000
#define PLAN_SOON_MS 250 /* The balancer's interval while moves are postponed. */
#define SPACE_MS 1000
#define NEW_GROUP_MS 15000 /* A Raft group counts as new for one to two times this long. */
/* After this long without a leader of the catalogue, a starting node stops waiting to catch up, and
 * continues with its local catalogue. */
#define ELECTION_MS 3000

/* --- Measuring the stats that this node reports in heartbeat acks --- */

struct esk_heartbeat_stats eski_own_heartbeat_stats(const struct esk_broker_shard *shard0) {
    const struct esk_broker *broker = shard0->broker;
    struct esk_heartbeat_stats stats = {
        .revision = shard0->revision,
        .wall_ms = esk_broker_clock_reading_ms(broker),
        .conditions = esk_broker_sent_conditions(shard0),
        .is_full = !esk_broker_has_room(broker),
        .free_bytes = atomic_load(&broker->registration->free_bytes),
        .total_bytes = atomic_load(&broker->registration->total_bytes),
        .unallocated_bytes = atomic_load(&broker->registration->unallocated_bytes),
        .granted_bytes =
            esk_account_grant_bytes(&broker->storage, shard0->catalogue.nodes.count - 1),
        .room_bytes = esk_account_largest_batch(&broker->storage),
        .can_lead =
            atomic_load(&broker->can_lead) && !atomic_load(&broker->registration->is_leaving),
    };
    eski_stall_detector_report(&broker->registration->stall_detector, &stats);
    return stats;
}

static void space_measured(struct esk_mail *mail) {
    struct eski_registration *registration =
        ESK_CONTAINER(mail, struct eski_registration, space_mail);
    registration->space_ns = esk_loop_now_ns(registration->shard0->loop) + SPACE_MS * ESK_NS_PER_MS;
    eski_operation_end(registration->shard0);
}

static uint64_t lacking_bytes(const struct esk_broker *broker, const char *name, uint64_t usual) {
    char *path = esk_text_format("%s/%s", broker->data_folder, name);
    uint64_t bytes = broker->options.probe->path_bytes(path);
    free(path);
    return bytes < usual ? usual - bytes : 0;
}

/* A node that has had no writes has neither its ballast nor two files for each journal. */
static uint64_t unallocated_bytes(const struct esk_broker *broker) {
    const struct esk_broker_options *options = &broker->options;
    uint64_t journal_bytes = 2 * options->journal_file_bytes * broker->journal_count;
    return options->probe == nullptr
               ? 0
               : lacking_bytes(broker, "ballast", options->reserve_step_bytes) +
                     lacking_bytes(broker, "journal", journal_bytes);
}

static void measure_space(struct esk_mail *mail) {
    struct eski_registration *registration =
        ESK_CONTAINER(mail, struct eski_registration, space_mail);
    const struct esk_broker *broker = registration->shard0->broker;
    uint64_t free_bytes, total_bytes;
    struct esk_error error;
    (void)esk_account_measure(&broker->storage); /* An idle node's grants must be current too. */
    if (esk_path_space(broker->options.platform, broker->data_folder, &free_bytes, &total_bytes,
                       &error) == ESK_OK) {
        atomic_store(&registration->unallocated_bytes, unallocated_bytes(broker));
        atomic_store(&registration->free_bytes, free_bytes);
        atomic_store(&registration->total_bytes, total_bytes);
    }
    eski_post(registration->shard0, mail, space_measured);
}

/* --- Keeping this node's row in the catalogue current --- */

static struct esk_node current_row(const struct eski_registration *registration) {
    const struct esk_broker *broker = registration->shard0->broker;
    const struct esk_node *old =
        esk_nodes_find(&registration->shard0->catalogue.nodes, broker->node);
    return (struct esk_node){
        .id = broker->node,
        .state = old == nullptr || old->state == ESK_NODE_JOINING ? ESK_NODE_ACTIVE : old->state,
        .level = esk_feature_level(),
        .address = (char *)broker->options.cluster_address,
        .rack = (char *)(broker->options.rack != nullptr ? broker->options.rack : ""),
        .http = registration->http,
        .binary = registration->binary,
        .kafka = registration->kafka,
    };
}

/* Returns whether this node's row must be written. Only the first node creates its own row. */
static bool needs_description(const struct eski_registration *registration) {
    const struct esk_nodes *nodes = &registration->shard0->catalogue.nodes;
    const struct esk_node row = current_row(registration);
    const struct esk_node *old = esk_nodes_find(nodes, row.id);
    if (old == nullptr) {
        return row.id == ESK_FIRST_NODE && nodes->next_id == ESK_FIRST_NODE;
    }
    return old->state != row.state || old->level != row.level ||
           strcmp(old->address, row.address) != 0 || strcmp(old->rack, row.rack) != 0 ||
           strcmp(old->http, row.http) != 0 || strcmp(old->binary, row.binary) != 0 ||
           strcmp(old->kafka, row.kafka) != 0;
}

/* Returns whether this node's list of listeners must be written. */
static bool needs_listeners(const struct eski_registration *registration) {
    const struct esk_broker *broker = registration->shard0->broker;
    const struct esk_node *old =
        esk_nodes_find(&registration->shard0->catalogue.nodes, broker->node);
    return old != nullptr && strcmp(old->listeners, registration->listeners) != 0;
}

/* Returns whether this node's security settings must be written. */
static bool needs_security(const struct eski_registration *registration) {
    const struct esk_broker *broker = registration->shard0->broker;
    const struct esk_node *old =
        esk_nodes_find(&registration->shard0->catalogue.nodes, broker->node);
    const char *settings = broker->options.security_settings;
    return old != nullptr && settings != nullptr &&
           (old->security == nullptr || strcmp(old->security, settings) != 0);
}

static uint64_t recorded_memory_bytes(const struct esk_broker *broker) {
    bool has_peers = broker->shards[0].catalogue.nodes.count > 1;
    return has_peers ? broker->options.memory_bytes : 0;
}

/* Returns whether this node's version, commit and memory must be written. */
static bool needs_version(const struct eski_registration *registration) {
    const struct esk_broker *broker = registration->shard0->broker;
    const struct esk_node *old =
        esk_nodes_find(&registration->shard0->catalogue.nodes, broker->node);
    return old != nullptr && broker->options.records_version &&
           (old->version == nullptr || strcmp(old->version, ESK_VERSION) != 0 ||
            strcmp(old->commit, esk_git_commit) != 0 ||
            old->memory_bytes != recorded_memory_bytes(broker));
}

/* Returns whether this node has anything to record about itself. */
static bool needs_entry(const struct eski_registration *registration) {
    struct esk_catalogue_change entry;
    return eski_dead_nodes_next_entry(registration->shard0, &entry) ||
           eski_stop_reservation_next_entry(registration->shard0, &entry) ||
           needs_description(registration) || needs_listeners(registration) ||
           needs_security(registration) || needs_version(registration);
}

static enum esk_err decide_maintenance(struct esk_change *change, const struct esk_catalogue *,
                                       struct esk_catalogue_change *entry, struct esk_error *) {
    struct eski_registration *registration =
        ESK_CONTAINER(change, struct eski_registration, change);
    if (eski_dead_nodes_next_entry(registration->shard0, entry) ||
        eski_stop_reservation_next_entry(registration->shard0, entry)) {
        return ESK_OK;
    }
    if (needs_description(registration)) {
        const struct esk_node row = current_row(registration);
        *entry = esk_node_description(&row);
    } else if (needs_listeners(registration)) {
        *entry =
            esk_node_listeners_entry(registration->shard0->broker->node, registration->listeners);
    } else if (needs_security(registration)) {
        const struct esk_broker *broker = registration->shard0->broker;
        *entry = esk_node_security_entry(broker->node,
                                         esk_slice_text(broker->options.security_settings));
    } else if (needs_version(registration)) {
        const struct esk_broker *broker = registration->shard0->broker;
        *entry = esk_node_version_entry(broker->node, ESK_VERSION, esk_git_commit,
                                        recorded_memory_bytes(broker));
    } else if (change->reach == ESK_REACH_THIS_NODE) {
        bool waits = eski_balancer_decide(registration->shard0, entry, change->placements);
        registration->plan_ns = esk_loop_now_ns(registration->shard0->loop) +
                                (waits ? PLAN_SOON_MS : PLAN_MS) * ESK_NS_PER_MS;
    }
    return ESK_OK;
}

/* Ends the change. A later tick retries a failed change, and a start does not wait for the
 * retry. */
static void maintenance_done(struct esk_change *change, enum esk_err err) {
    struct eski_registration *registration =
        ESK_CONTAINER(change, struct eski_registration, change);
    change->done = nullptr;
    if (err != ESK_OK || !needs_entry(registration)) {
        atomic_store(&registration->is_described, true);
    }
}

static void begin_maintenance(struct eski_registration *registration, uint32_t leader,
                              uint64_t now_ns) {
    bool describes = needs_entry(registration);
    if (!describes || (leader == 0 && registration->shard0->catalogue.nodes.count > 1)) {
        atomic_store(&registration->is_described, true);
    }
    if ((describes && leader != 0) ||
        (leader == registration->shard0->broker->node && now_ns >= registration->plan_ns)) {
        registration->change =
            (struct esk_change){.decide = decide_maintenance,
                                .done = maintenance_done,
                                .frees_room = true,
                                .reach = describes ? ESK_REACH_LIVE_NODES : ESK_REACH_THIS_NODE};
        esk_change_submit(registration->shard0, &registration->change);
    }
}

/* --- Catching up with the catalogue at the start, and the periodic tick --- */

/* Sets has_caught_up once the catalogue is current, so that a node that was down does not serve
 * revoked keys or deleted topics. A node that has just joined has nothing to serve, and waits
 * without a time limit. */
static void check_catching_up(struct eski_registration *registration, uint64_t now_ns) {
    const struct esk_broker_shard *shard0 = registration->shard0;
    const struct esk_nodes *nodes = &shard0->catalogue.nodes;
    uint64_t newest = 0;
    if (eski_counters_are_awaited(shard0)) {
        return;
    }
    /* Rebuilding a lost catalogue needs an intact majority, so the start waits for it only for a
     * limited time. */
    if (!eski_trusts_catalogue(shard0->broker)) {
        atomic_store(&registration->has_caught_up,
                     now_ns - shard0->broker->integrity->started_ns > ELECTION_MS * ESK_NS_PER_MS);
        return;
    }
    if (shard0->broker->node != ESK_FIRST_NODE && shard0->broker->node >= nodes->next_id) {
        return;
    }
    for (uint32_t i = 0; i < nodes->count; i++) {
        uint64_t revision =
            esk_cluster_heartbeat_stats(shard0->broker->cluster, nodes->all[i].id).revision;
        newest = ESK_MAX(revision, newest);
        if (esk_broker_status(shard0, nodes->all[i].id).liveness == ESK_NODE_UNKNOWN) {
            return;
        }
    }
    registration->wanted_revision =
        registration->wanted_revision > 0 ? registration->wanted_revision : newest;
    if (shard0->revision >= registration->wanted_revision || !esk_broker_has_room(shard0->broker) ||
        now_ns - registration->leader_seen_ns > ELECTION_MS * ESK_NS_PER_MS) {
        atomic_store(&registration->has_caught_up, true);
    }
}

/* The groups that a starting node finds in the catalogue are not new. */
static void age_new_groups(struct eski_registration *registration, uint64_t now_ns) {
    bool is_starting = !atomic_load(&registration->has_caught_up);
    uint64_t next_group = registration->shard0->catalogue.next_group;
    if (is_starting || now_ns >= registration->new_groups_ns) {
        atomic_store(&registration->first_new_group,
                     is_starting ? next_group : registration->next_new_group);
        registration->next_new_group = next_group;
        registration->new_groups_ns = now_ns + NEW_GROUP_MS * ESK_NS_PER_MS;
    }
}

static void check_readiness(struct eski_registration *registration, uint64_t now_ns) {
    struct esk_group_sample awaited;
    eski_readiness_tick(registration->readiness);
    if (registration->copies_due_ns == 0) {
        registration->copies_due_ns = now_ns + COPIES_DUE_MS * ESK_NS_PER_MS;
    }
    atomic_store(&registration->knows_its_copies,
                 now_ns >= registration->copies_due_ns ||
                     esk_broker_has_caught_up(registration->shard0->broker, &awaited));
}

static void registration_tick(struct esk_timer *timer) {
    struct eski_registration *registration = ESK_CONTAINER(timer, struct eski_registration, timer);
    struct esk_broker_shard *shard0 = registration->shard0;
    uint64_t now_ns = esk_loop_now_ns(shard0->loop);
    uint32_t leader = esk_broker_leader(shard0, ESK_CATALOGUE_GROUP);
    bool serves =
        atomic_load(&registration->has_listeners) && !atomic_load(&registration->is_leaving);
    if (serves && !eski_trusts_catalogue(shard0->broker)) {
        atomic_store(&registration->is_described, true);
        serves = false;
    }
    atomic_store(&shard0->broker->can_lead, serves && esk_broker_has_room(shard0->broker));
    eski_planned_restart_tick(shard0);
    esk_broker_compare_clocks(shard0);
    eski_stall_detector_tick(shard0, &registration->stall_detector);
    age_new_groups(registration, now_ns);
    registration->leader_seen_ns = leader != 0 ? now_ns : registration->leader_seen_ns;
    if (!atomic_load(&registration->has_caught_up) &&
        (leader != 0 || !ESK_MUTATED(START_AWAITS_LEADER))) {
        check_catching_up(registration, now_ns);
    }
    if (eski_dead_nodes_tick(shard0, &registration->dead_nodes)) {
        registration->plan_ns = 0;
    }
    if (eski_disk_table_tick(shard0, &registration->disks)) {
        registration->plan_ns = 0;
    }
    if (serves && registration->change.done == nullptr) {
        begin_maintenance(registration, leader, now_ns);
    }
    if (serves && leader != 0 && atomic_load(&registration->is_described)) {
        check_readiness(registration, now_ns);
    }
    if (now_ns >= registration->space_ns) {
        registration->space_ns = UINT64_MAX;
        registration->space_mail.run = measure_space;
        eski_operation_begin(shard0);
        esk_post(shard0->broker->helpers, &registration->space_mail);
    }
    uint64_t tick_ms = atomic_load(&registration->is_described) ? TICK_MS : START_TICK_MS;
    esk_timer_start(shard0->loop, timer, now_ns + tick_ms * ESK_NS_PER_MS);
}

void eski_registration_notify(struct esk_broker_shard *shard0) {
    const struct esk_nodes *nodes = &shard0->catalogue.nodes;
    struct esk_cluster_member members[ESK_NODES_MAX];
    for (uint32_t i = 0; i < nodes->count; i++) {
        members[i] = (struct esk_cluster_member){nodes->all[i].id, nodes->all[i].address,
                                                 nodes->all[i].name};
    }
    eski_addresses_apply_move(shard0, members, nodes->count);
    esk_cluster_set_members(shard0->broker->cluster, members, nodes->count, nodes->next_id);
    shard0->broker->registration->plan_ns = 0;
}

/* Runs the first tick from a mail, so that it follows the mails that publish the member list. */
static void first_tick(struct esk_mail *mail) {
    registration_tick(&ESK_CONTAINER(mail, struct eski_registration, space_mail)->timer);
}

void eski_registration_start(struct esk_broker_shard *shard0) {
    struct eski_registration *registration = shard0->broker->registration;
    registration->shard0 = shard0;
    registration->stall_detector.waits = esk_alloc_zeroed(
        shard0->broker->journal_count, sizeof(*registration->stall_detector.waits));
    registration->leader_seen_ns = esk_loop_now_ns(shard0->loop);
    registration->timer.run = registration_tick;
    registration->readiness = eski_readiness_create(shard0);
    eski_registration_notify(shard0);
    eski_post(shard0, &registration->space_mail, first_tick);
}

void eski_registration_stop(struct esk_broker_shard *shard0) {
    esk_timer_stop(shard0->loop, &shard0->broker->registration->timer);
}

void eski_registration_destroy(struct eski_registration *registration) {
    if (registration != nullptr) {
        free(registration->stall_detector.waits);
        free(registration->http);
        free(registration->binary);
        free(registration->kafka);
        free(registration->listeners);
        eski_readiness_destroy(registration->readiness);
        free(registration);
    }
}
