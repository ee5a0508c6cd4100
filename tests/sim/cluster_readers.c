/* SPDX-License-Identifier: Apache-2.0 */
/* The actors that read. The consumer reads through any node, the peeker reads any replica directly
 * at any time, and the auditor reads all replicas completely while no client writes. */
#include "cluster.h"

#include "base/min_max.h"
#include "base/time_units.h"
#include "broker/core/broker_private.h"
#include "broker/metadata/replica_set.h"

#include <inttypes.h>

#define CONVERGE_NS (60 * ESK_NS_PER_S)

struct reader {
    struct cluster_actor actor;
    struct history_reading reading;
    struct esk_consume consume;
    struct esk_read read;
    uint64_t group_id;
    struct esk_replica_set replica_set;
    uint64_t revision;
    const char *lack; /* Why the audit must wait. */
};

static void draw_reading(struct reader *reader) {
    struct cluster *cluster = reader->actor.cluster;
    struct history_log *log = reader->actor.log =
        &cluster->logs[sim_below(cluster->random, CLUSTER_SINGLE_LOG)];
    uint64_t back = sim_scaled(cluster->random, log->end + 1) - 1;
    reader->reading = (struct history_reading){.log = log, .next = log->end - back};
}

static void take_consumed(struct esk_consume *consume, enum esk_err err) {
    struct reader *reader = ESK_CONTAINER(consume, struct reader, consume);
    struct history *model = &reader->actor.cluster->model;
    if (err == ESK_OK) {
        history_read_bounds(model, &reader->reading, consume->start_offset,
                            consume->high_watermark);
        uint64_t *end = &reader->reading.log->consumed_end;
        *end = ESK_MAX(consume->high_watermark, *end);
    }
    for (uint32_t i = 0; err == ESK_OK && i < consume->part_count; i++) {
        const struct esk_read_part *part = &consume->parts[i];
        history_read_batches(model, &reader->reading,
                             esk_slice(part->block->data + part->position, part->size));
    }
    esk_consume_fini(consume);
    cluster_actor_done(&reader->actor, err);
}

static void consume_some(struct cluster_actor *actor) {
    struct reader *reader = (struct reader *)actor;
    draw_reading(reader);
    reader->consume = (struct esk_consume){
        .topic = esk_slice_text(actor->log->topic),
        .partition = actor->log->partition,
        .offset = reader->reading.next,
        .records_max = 20,
        .bytes_max = 20000,
        .wait_ms = (uint32_t)sim_scaled(actor->cluster->random, 200) - 1,
        .done = take_consumed,
    };
    esk_broker_consume(actor->shard, &reader->consume);
}

/* --- replicas --- */

static void take_read(struct esk_read *read, enum esk_err err) {
    struct reader *reader = ESK_CONTAINER(read, struct reader, read);
    struct history *model = &reader->actor.cluster->model;
    if (err == ESK_OK) {
        history_read_bounds(model, &reader->reading, read->start_offset, read->high_watermark);
    }
    for (uint32_t i = 0; err == ESK_OK && i < read->part_count; i++) {
        const struct esk_read_part *part = &read->parts[i];
        history_read_batches(model, &reader->reading,
                             esk_slice(part->block->data + part->position, part->size));
    }
    esk_read_release(read);
    reader->actor.node->peeks--;
    bool installs_or_left = err == ESK_ERR_UNAVAILABLE || err == ESK_ERR_NOT_FOUND;
    cluster_actor_done(&reader->actor, installs_or_left && reader->actor.is_client ? ESK_OK : err);
}

static void read_replica(struct cluster_actor *actor) {
    struct reader *reader = (struct reader *)actor;
    struct esk_partition *partition =
        esk_log_shard_find(actor->shard->owned->log, reader->group_id);
    if (partition == nullptr) {
        cluster_actor_done(actor, actor->is_client ? ESK_OK : ESK_ERR_NOT_FOUND);
        return;
    }
    reader->read = (struct esk_read){.offset = reader->reading.next,
                                     .bytes_max = 1u << 20,
                                     .records_max = actor->is_client ? 20 : HISTORY_RECORDS,
                                     .done = take_read};
    actor->node->peeks++;
    esk_partition_read(partition, &reader->read);
}

static void peek_into_replica(struct cluster_actor *actor) {
    struct reader *reader = (struct reader *)actor;
    draw_reading(reader);
    if (cluster_actor_find_group(actor, &reader->group_id)) {
        read_replica(actor);
    }
}

/* --- the audit --- */

static void look_up_place(struct cluster_actor *actor) {
    struct reader *reader = (struct reader *)actor;
    if (actor->log == nullptr || cluster_actor_find_group(actor, &reader->group_id)) {
        reader->replica_set = esk_broker_replica_set(actor->shard, reader->group_id);
        reader->revision = actor->shard->revision;
        cluster_actor_done(actor, ESK_OK);
    }
}

static bool ask_place(struct reader *auditor, struct cluster_node *node, struct history_log *log) {
    auditor->actor.step = look_up_place;
    auditor->actor.log = log;
    return cluster_actor_call(&auditor->actor, node, 0) == ESK_OK;
}

struct cluster_node *cluster_leader_of(struct cluster *cluster, struct history_log *log) {
    struct reader *auditor = (struct reader *)cluster->auditor;
    return ask_place(auditor, cluster_any_node(cluster), log)
               ? cluster_node_of(cluster, auditor->replica_set.leader)
               : nullptr;
}

/* The audit functions return a description of what has not converged, or nullptr. If `log` is
 * nullptr, auditor->group_id is checked. */
static const char *audit_place(struct reader *auditor, struct cluster_node *node,
                               struct history_log *log) {
    const struct esk_replica_set *replica_set = &auditor->replica_set;
    if (!ask_place(auditor, node, log)) {
        return "does not serve";
    }
    if (replica_set->leader == 0) {
        return "knows no leader";
    }
    if (replica_set->adding.count + replica_set->leaving.count > 0) {
        return "sees a move";
    }
    if (replica_set->replicas.count < (log == &node->cluster->logs[CLUSTER_SINGLE_LOG] ? 1u : 3u)) {
        return "sees too few replicas";
    }
    return replica_set->in_sync.count < replica_set->replicas.count ? "sees a replica that lags"
                                                                    : nullptr;
}

static const char *audit_replica(struct reader *auditor, struct cluster_node *node,
                                 struct history_log *log) {
    if (!ask_place(auditor, node, log)) {
        return "does not serve";
    }
    auditor->actor.step = read_replica;
    auditor->reading = (struct history_reading){.log = log};
    do {
        uint64_t before = auditor->reading.next;
        enum esk_err err = cluster_actor_call(&auditor->actor, node, auditor->group_id);
        if (!esk_node_set_has(&auditor->replica_set.replicas, node->id)) {
            return err == ESK_ERR_NOT_FOUND ? nullptr : "keeps a replica that has moved";
        }
        if (err != ESK_OK) {
            return "cannot read its replica";
        }
        if (auditor->read.high_watermark < log->end ||
            (auditor->reading.next == before && before < log->end)) {
            return "lacks records";
        }
    } while (auditor->reading.next < log->end);
    history_read_end(&node->cluster->model, &auditor->reading);
    return auditor->read.start_offset < log->start_min ? "has records that were trimmed" : nullptr;
}

static const char *audit_node(struct reader *auditor, struct cluster_node *node, bool reads) {
    const char *lack = nullptr;
    for (uint64_t id = 0; !reads && lack == nullptr && id <= node->options.offset_partitions;
         id++) {
        auditor->group_id = id;
        lack = audit_place(auditor, node, nullptr);
    }
    for (size_t i = 0; lack == nullptr && i < node->cluster->log_count; i++) {
        lack = (reads ? audit_replica : audit_place)(auditor, node, &node->cluster->logs[i]);
    }
    return lack;
}

/* Returns the first node that has not converged, or nullptr. */
static struct cluster_node *audit_nodes(struct reader *auditor, bool reads) {
    uint64_t revision = 0;
    CLUSTER_EACH_NODE(auditor->actor.cluster, node) {
        if (!node->is_member) {
            continue;
        }
        auditor->lack = audit_node(auditor, node, reads);
        if (auditor->lack == nullptr && revision != 0 && revision != auditor->revision) {
            auditor->lack = "has another catalogue";
        }
        if (auditor->lack != nullptr) {
            return node;
        }
        revision = auditor->revision;
    }
    return nullptr;
}

void cluster_audit(struct cluster *cluster) {
    struct reader *auditor = (struct reader *)cluster->auditor;
    uint64_t end_ns = cluster_now_ns(cluster) + CONVERGE_NS;
    struct cluster_node *node;
    cluster_trace(cluster, "AUDIT", nullptr, 0);
    while (!cluster->run->failed && ((node = audit_nodes(auditor, false)) != nullptr ||
                                     (node = audit_nodes(auditor, true)) != nullptr)) {
        cluster_trace(cluster, auditor->lack, node, auditor->group_id);
        if (cluster_now_ns(cluster) > end_ns) {
            sim_run_fail(cluster->run, "the cluster does not settle: %s %s (group %" PRIu64 ")",
                         node->host->address, auditor->lack, auditor->group_id);
        }
        cluster_pass_time(cluster, 250 * ESK_NS_PER_MS);
    }
}

void cluster_add_readers(struct cluster *cluster) {
    cluster_actor_create(cluster, sizeof(struct reader), "consumer", consume_some, 300);
    cluster_actor_create(cluster, sizeof(struct reader), "peeker", peek_into_replica, 50);
    cluster->auditor =
        cluster_actor_create(cluster, sizeof(struct reader), "auditor", look_up_place, 0);
}
