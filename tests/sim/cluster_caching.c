/* SPDX-License-Identifier: Apache-2.0 */
/* Checks the rules of write caching on a topic of its own, on one broker or on three. A round first
 * reads each record directly after its acknowledgement. It then writes while too few disks work for
 * a commit, so that every acknowledgement is an early one, and ends with a stop or a crash of all
 * nodes. One broker often gets its writes long after the last read, so that it defers their
 * flushes. cluster.h defines nodes and actors. */
#include "cluster.h"

#include "base/min_max.h"
#include "base/time_units.h"
#include "broker/consume/fetch.h"
#include "broker/core/broker_private.h"
#include "broker/metadata/replica_set.h"
#include "broker/offsets/trim.h"
#include "broker/produce/append.h"
#include "broker/topics/partition_stats.h"
#include "journal/deferral.h"
#include "model/record_batch.h"
#include "partition/log/state.h"
#include "partition/replicas.h"

#include <inttypes.h>

#define TOPIC "cached"
#define HUNG_WRITES 40
#define RECOVERY_NS (30 * ESK_NS_PER_S)
/* The bound of 100 ms, and the time that a response takes from its shard to the client's. */
#define EARLY_SPAN_NS (120 * ESK_NS_PER_MS)
#define UNREAD_NS (11 * ESK_NS_PER_S) /* After this time, a partition has no recent reader. */
#define DEFERRED_FLUSH_NS (50 * ESK_NS_PER_MS) /* This suffices for a deferral and its flush. */

enum write_kind { PLAIN, KAFKA, SEQUENCED, CONDITIONAL, STRICT, WRITE_KINDS };
enum read_kind { BARRIER, QUERY, TRIM, STATS, CONSUME, FETCH, FETCH_BEHIND, READ_KINDS };
enum ending { DISKS_RESUME, STOP_ALL, KILL_ALL, POWER_OFF_ALL, STOP_ON_FULL_DISK, ENDINGS };

/* One write and the read that follows its acknowledgement. A run never frees it. */
struct operation {
    struct probe *probe;
    struct esk_broker_shard *shard;
    enum write_kind kind;
    bool ends_step;
    uint32_t id;
    uint64_t offset;
    struct history_bytes bytes;
    struct esk_produce_header header;
    struct esk_produce_record record;
    struct esk_produce produce;
    struct esk_append append;
    struct esk_read_barrier barrier;
    struct esk_offset_query query;
    struct esk_trim trim;
    struct esk_stats_row row;
    struct esk_stats_query stats;
    struct esk_consume consume;
    struct esk_fetch_item item;
    struct esk_fetch fetch;
};

struct probe {
    struct cluster_actor actor;
    struct history_log log;
    struct esk_topic_config_change config;
    struct esk_topic_operation topic;
    uint64_t group_id;
    uint32_t leader;
    int64_t flush_messages, sequence;
    char producer[2];       /* Each round has a new producer id. */
    bool needs_all_flushes; /* min.insync.replicas exceeds a majority. */
    enum write_kind next_kind;
    uint64_t next_offset; /* Where the next record goes, unless a write has failed. */
    bool is_hung;         /* Nothing can commit. */
    bool is_unread;       /* No read follows an acknowledgement. */
    uint64_t first_early_ns;
    struct operation *early[HUNG_WRITES];
    size_t early_count;
    struct history_reading reading;
    struct esk_consume consume;
};

static void expect(struct probe *probe, bool holds, const char *otherwise) {
    if (!holds) {
        sim_run_fail(probe->actor.cluster->run, "%s", otherwise);
    }
}

/* --- reading directly after an acknowledgement --- */

static void take_end(struct operation *operation, enum esk_err err, uint64_t end,
                     const char *reader) {
    struct probe *probe = operation->probe;
    if (err == ESK_OK && end <= operation->offset) {
        sim_run_fail(probe->actor.cluster->run, "%s misses the acknowledged offset %" PRIu64,
                     reader, operation->offset);
    } else if (err == ESK_OK && probe->is_hung) {
        sim_run_fail(probe->actor.cluster->run, "%s reports an uncommitted end", reader);
    }
    if (err == ESK_OK) {
        probe->log.end = ESK_MAX(end, probe->log.end);
    }
    if (operation->ends_step) {
        cluster_actor_done(&probe->actor, err);
    }
}

static void take_barrier(struct esk_read_barrier *barrier, enum esk_err err) {
    struct operation *operation = ESK_CONTAINER(barrier, struct operation, barrier);
    const struct esk_partition *partition =
        esk_log_shard_find(operation->shard->owned->log, operation->probe->group_id);
    take_end(operation, err, esk_partition_end_offset(partition), "a read barrier");
}

static void take_query(struct esk_offset_queries *queries) {
    struct operation *operation = ESK_CONTAINER(queries, struct operation, trim.queries);
    take_end(operation, operation->query.err, operation->query.high_watermark, "an offset query");
}

static void take_extent(struct esk_trim *trim) {
    struct operation *operation = ESK_CONTAINER(trim, struct operation, trim);
    take_end(operation, operation->query.err, (uint64_t)operation->query.value, "a trim");
}

static void take_stats(struct esk_stats_query *stats) {
    struct operation *operation = ESK_CONTAINER(stats, struct operation, stats);
    const bool is_sure = operation->row.is_found && !operation->row.is_unconfirmed;
    take_end(operation, is_sure ? ESK_OK : ESK_ERR_UNAVAILABLE, operation->row.stats.high_watermark,
             "a description");
}

static void take_record(struct esk_consume *consume, enum esk_err err) {
    const uint64_t end = consume->part_count > 0 ? consume->high_watermark : 0;
    esk_consume_fini(consume);
    take_end(ESK_CONTAINER(consume, struct operation, consume), err, end, "a consume");
}

static void take_fetched(struct esk_fetch *fetch) {
    struct operation *operation = ESK_CONTAINER(fetch, struct operation, fetch);
    struct esk_fetch_item *item = &operation->item;
    expect(operation->probe, item->err != ESK_ERR_OUT_OF_RANGE,
           "a fetch calls the offset after an acknowledged record out of range");
    esk_fetch_item_release(item);
    esk_reservation_release(&fetch->memory);
    take_end(operation, item->err, ESK_MIN(item->offset, item->high_watermark), "a fetch");
}

static void begin_read(struct operation *operation, enum read_kind kind) {
    struct esk_broker_shard *shard = operation->shard;
    const uint64_t group_id = operation->probe->group_id;
    operation->query = (struct esk_offset_query){.topic = esk_slice_text(TOPIC),
                                                 .kind = ESK_OFFSET_END,
                                                 .value = kind == TRIM ? ESK_TRIM_TO_END : 0};
    operation->trim = (struct esk_trim){
        .queries = {&operation->query, 1, take_query}, .is_dry_run = true, .done = take_extent};
    operation->row.group_id = group_id;
    operation->stats = (struct esk_stats_query){&operation->row, 1, take_stats};
    operation->consume = (struct esk_consume){.topic = esk_slice_text(TOPIC),
                                              .offset = operation->offset,
                                              .records_max = 1,
                                              .bytes_max = 20000,
                                              .done = take_record};
    operation->item = (struct esk_fetch_item){.group_id = group_id,
                                              .offset = operation->offset + (kind == FETCH_BEHIND),
                                              .bytes_max = 20000,
                                              .leader_epoch = -1};
    operation->fetch = (struct esk_fetch){
        .items = &operation->item, .count = 1, .bytes_max = 20000, .done = take_fetched};
    operation->barrier.done = take_barrier;
    if (kind == BARRIER) {
        esk_partition_read_barrier(esk_log_shard_find(shard->owned->log, group_id),
                                   &operation->barrier);
        expect(operation->probe, !esk_journal_is_deferring(shard->owned->log->journal),
               "a flush stays deferred although a read barrier waits for it");
    } else if (kind == QUERY) {
        operation->trim.queries.no_forwarding =
            sim_one_in(operation->probe->actor.cluster->random, 2);
        esk_broker_query_offsets(shard, &operation->trim.queries);
    } else if (kind == TRIM) {
        esk_broker_trim(shard, &operation->trim);
    } else if (kind == STATS) {
        esk_broker_collect_leader_stats(shard, &operation->stats);
    } else if (kind == CONSUME) {
        esk_broker_consume(shard, &operation->consume);
    } else {
        esk_broker_fetch(shard, &operation->fetch);
    }
}

/* --- writing --- */

static void take_early_response(struct operation *operation) {
    struct probe *probe = operation->probe;
    const uint64_t now_ns = cluster_now_ns(probe->actor.cluster);
    if (probe->early_count == 0) {
        probe->first_early_ns = now_ns;
    }
    probe->early[probe->early_count++] = operation;
    expect(probe, operation->kind <= KAFKA, "a durable kind of write is acknowledged early");
    expect(probe, operation->kind != KAFKA || !probe->needs_all_flushes,
           "a write is acknowledged before min.insync.replicas have flushed it");
    expect(probe, (int64_t)probe->early_count < probe->flush_messages,
           "flush_messages records are acknowledged without a flush");
    expect(probe, now_ns <= probe->first_early_ns + EARLY_SPAN_NS,
           "early responses go on for more than 100 ms without a flush");
}

static void take_response(struct operation *operation, enum esk_err err, uint64_t offset) {
    struct cluster *cluster = operation->probe->actor.cluster;
    operation->offset = offset;
    if (err != ESK_OK) {
        take_end(operation, err, 0, "");
        return;
    }
    if (operation->probe->is_hung) {
        take_early_response(operation);
    } else {
        history_record_acknowledge(&cluster->model, operation->id, offset);
    }
    if (operation->probe->is_unread) {
        if (operation->ends_step) {
            take_end(operation, ESK_OK, offset + 1, "");
        }
    } else if (operation->ends_step || !operation->shard->stopping) {
        /* A stop does not wait for a read barrier, which is no operation of the broker. */
        begin_read(operation, (enum read_kind)sim_between(cluster->random, !operation->ends_step,
                                                          READ_KINDS - 1));
    }
}

static void take_produced(struct esk_produce *produce, enum esk_err err) {
    struct operation *operation = ESK_CONTAINER(produce, struct operation, produce);
    take_response(operation, err, operation->record.written_offset);
}

static void take_appended(struct esk_append *append, enum esk_err err) {
    take_response(ESK_CONTAINER(append, struct operation, append), err, append->base_offset);
}

static void append_as_kafka(struct operation *operation) {
    const struct esk_record_header id = {operation->header.name, operation->header.value};
    struct esk_batch_builder builder;
    esk_batch_builder_begin(&builder, 1700000000000, 0);
    ESK_ASSERT(esk_batch_builder_add(&builder, operation->record.key, operation->record.value, &id,
                                     1) == ESK_OK);
    struct esk_block *block = esk_batch_builder_finish(&builder);
    operation->append =
        (struct esk_append){.group_id = operation->probe->group_id,
                            .batch = esk_block_grow(block, block->size + ESK_APPEND_SPARE_BYTES),
                            .needs_min_in_sync = true,
                            .done = take_appended};
    esk_broker_append(operation->shard, &operation->append);
}

/* While nothing can commit, the step ends at once, so that many writes are in flight. */
static void write_record(struct cluster_actor *actor) {
    struct probe *probe = (struct probe *)actor;
    struct history *model = &actor->cluster->model;
    struct operation *operation = esk_alloc_zeroed(1, sizeof(*operation));
    const enum write_kind kind = operation->kind = probe->next_kind;
    struct history_bytes *bytes = &operation->bytes;
    operation->probe = probe;
    operation->shard = actor->shard;
    operation->ends_step = !probe->is_hung;
    operation->id = history_record_create(model, &probe->log, 0, false);
    operation->header =
        (struct esk_produce_header){esk_slice_text("id"), esk_slice(bytes->id, sizeof(bytes->id))};
    operation->record = (struct esk_produce_record){
        .key = esk_slice(bytes->key, sizeof(bytes->key)),
        .value = history_record_bytes(model, operation->id, bytes),
        .headers = &operation->header,
        .header_count = 1,
        .sequence = kind == SEQUENCED ? probe->sequence : ESK_SEQUENCE_NONE};
    operation->produce = (struct esk_produce){
        .topic = esk_slice_text(TOPIC),
        .producer_id = kind == SEQUENCED ? esk_slice_text(probe->producer) : esk_slice(nullptr, 0),
        .records = &operation->record,
        .record_count = 1,
        .condition = {.is_set = kind == CONDITIONAL, .expected_offset = probe->next_offset++},
        .is_strict = kind == STRICT,
        .done = take_produced};
    if (probe->is_hung) {
        cluster_actor_done(actor, ESK_OK);
    }
    if (kind == KAFKA) {
        append_as_kafka(operation);
    } else {
        esk_broker_produce(operation->shard, &operation->produce);
    }
}

/* --- the other steps of the probe --- */

static void take_topic(struct esk_topic_operation *operation, enum esk_err err) {
    cluster_actor_done(&ESK_CONTAINER(operation, struct probe, topic)->actor,
                       err == ESK_ERR_CONFLICT ? ESK_OK : err);
}

static void create_topic(struct cluster_actor *actor) {
    struct probe *probe = (struct probe *)actor;
    probe->topic = (struct esk_topic_operation){.name = esk_slice_text(TOPIC),
                                                .partition_count = 1,
                                                .config = &probe->config,
                                                .done = take_topic};
    esk_broker_topic_create(actor->shard, &probe->topic);
}

static void find_leader(struct cluster_actor *actor) {
    struct probe *probe = (struct probe *)actor;
    if (cluster_actor_find_group(actor, &probe->group_id)) {
        const struct esk_replica_set set = esk_broker_replica_set(actor->shard, probe->group_id);
        probe->leader = actor->cluster->is_alone ? actor->node->id : set.leader;
        const bool is_ready =
            actor->cluster->is_alone || (set.leader != 0 && set.in_sync.count == 3);
        cluster_actor_done(actor, is_ready ? ESK_OK : ESK_ERR_AGAIN);
    }
}

static void take_page(struct esk_consume *consume, enum esk_err err) {
    struct probe *probe = ESK_CONTAINER(consume, struct probe, consume);
    for (uint32_t i = 0; err == ESK_OK && i < consume->part_count; i++) {
        const struct esk_read_part *part = &consume->parts[i];
        history_read_batches(&probe->actor.cluster->model, &probe->reading,
                             esk_slice(part->block->data + part->position, part->size));
    }
    esk_consume_fini(consume);
    cluster_actor_done(&probe->actor, err);
}

static void read_page(struct cluster_actor *actor) {
    struct probe *probe = (struct probe *)actor;
    probe->consume = (struct esk_consume){.topic = esk_slice_text(TOPIC),
                                          .offset = probe->reading.next,
                                          .records_max = 1000,
                                          .bytes_max = 20000,
                                          .done = take_page};
    esk_broker_consume(actor->shard, &probe->consume);
}

/* --- a round --- */

static struct sim_world *world_of(const struct cluster_node *node, struct cluster *cluster) {
    return &cluster->network.hosts[node - cluster->nodes].world;
}

static void require(struct probe *probe, void (*step)(struct cluster_actor *actor),
                    const char *what) {
    struct cluster *cluster = probe->actor.cluster;
    const uint64_t end_ns = cluster_now_ns(cluster) + RECOVERY_NS;
    probe->actor.step = step;
    while (cluster_actor_call(&probe->actor, cluster_any_node(cluster), probe->group_id) !=
               ESK_OK &&
           !cluster->run->failed) {
        if (cluster_now_ns(cluster) > end_ns) {
            sim_run_fail(cluster->run, "%s fails: %s", what, esk_err_name(probe->actor.err));
        }
        cluster_pass_time(cluster, 200 * ESK_NS_PER_MS);
    }
}

/* Reads the whole log, which must have every record that the model knows. */
static void check_log(struct probe *probe) {
    const uint64_t end = probe->log.end;
    require(probe, find_leader, "the election of a leader");
    probe->reading = (struct history_reading){.log = &probe->log};
    do {
        require(probe, read_page, "a read");
    } while (probe->reading.next < probe->consume.high_watermark &&
             !probe->actor.cluster->run->failed);
    expect(probe, probe->reading.next >= end, "the log has lost records that it had to keep");
    probe->next_offset = probe->reading.next;
}

static bool may_wait_until_unread(struct probe *probe) {
    struct cluster *cluster = probe->actor.cluster;
    const bool waits = cluster->is_alone && sim_one_in(cluster->random, 2);
    if (waits) {
        cluster_pass_time(cluster, UNREAD_NS);
    }
    return waits;
}

static void read_own_writes(struct probe *probe) {
    struct cluster *cluster = probe->actor.cluster;
    const uint64_t flush_ns = sim_between(cluster->random, 1, 50) * ESK_NS_PER_MS;
    CLUSTER_EACH_NODE(cluster, node) {
        world_of(node, cluster)->flush_ns = flush_ns;
    }
    for (int left = 10; left > 0 && !cluster->run->failed; left--) {
        require(probe, find_leader, "the election of a leader");
        (void)may_wait_until_unread(probe);
        probe->next_kind = (enum write_kind)sim_below(cluster->random, KAFKA + 1);
        probe->actor.step = write_record;
        (void)cluster_actor_call(&probe->actor,
                                 sim_one_in(cluster->random, 4)
                                     ? cluster_any_node(cluster)
                                     : cluster_node_of(cluster, probe->leader),
                                 probe->group_id);
    }
    probe->next_kind = SEQUENCED; /* This registers the producer, and flushes all before it. */
    probe->producer[0]++;
    probe->sequence = 0;
    probe->actor.step = write_record;
    (void)cluster_actor_call(&probe->actor, cluster_node_of(cluster, probe->leader),
                             probe->group_id);
    probe->sequence = 1;
}

static void write_without_commits(struct probe *probe, bool fills_disk) {
    struct cluster *cluster = probe->actor.cluster;
    struct cluster_node *leader = cluster_node_of(cluster, probe->leader);
    const bool spares_leader = !cluster->is_alone && sim_one_in(cluster->random, 2);
    const uint64_t durable_at = sim_below(cluster->random, 2 * HUNG_WRITES) / 4;
    /* A waiting reader would itself keep a stop on a full disk from succeeding. */
    probe->is_unread = may_wait_until_unread(probe) || fills_disk;
    CLUSTER_EACH_NODE(cluster, node) {
        struct sim_world *world = world_of(node, cluster);
        if (fills_disk) { /* The broker learns of that only from a failed write. */
            world->copies_on_write = cluster->had_disk_faults = node->may_fail = true;
            world->disk.pages_foreign = world->disk.page_limit;
        } else if (node != leader || !spares_leader) {
            world->disk_held_ns = UINT64_MAX;
        }
    }
    probe->is_hung = true;
    probe->early_count = 0;
    probe->actor.step = write_record;
    for (uint64_t i = 0; i < (fills_disk ? 1 : HUNG_WRITES); i++) {
        probe->next_kind = (enum write_kind)(
            i == durable_at ? sim_between(cluster->random, SEQUENCED, WRITE_KINDS - 1)
                            : sim_below(cluster->random, KAFKA + 1));
        (void)cluster_actor_call(&probe->actor, leader, probe->group_id);
        cluster_pass_time(cluster, sim_below(cluster->random, 16 * ESK_NS_PER_MS));
    }
}

static void mend_disks(struct probe *probe) {
    probe->is_hung = false;
    CLUSTER_EACH_NODE(probe->actor.cluster, node) {
        struct sim_world *world = world_of(node, probe->actor.cluster);
        world->flush_ns = world->disk_held_ns = world->disk.pages_foreign = 0;
        world->copies_on_write = false;
    }
}

/* Returns whether the ending may lose early batches. */
static bool end_processes(struct probe *probe, enum ending ending) {
    struct cluster *cluster = probe->actor.cluster;
    bool may_lose = ending == KILL_ALL || ending == POWER_OFF_ALL;
    CLUSTER_EACH_NODE(cluster, node) {
        if (node->serves && may_lose) {
            cluster_node_end(node, ending == POWER_OFF_ALL);
        } else if (node->serves && ending != DISKS_RESUME) {
            node->is_to_stop = node->stays_down = true;
        }
    }
    if (ending != STOP_ON_FULL_DISK) {
        cluster_pass_time(cluster, may_lose ? 0 : sim_below(cluster->random, ESK_NS_PER_S / 2));
        mend_disks(probe);
    }
    probe->is_hung = false; /* The broker may free space for itself. */
    const uint64_t end_ns = cluster_now_ns(cluster) + 2 * RECOVERY_NS;
    CLUSTER_EACH_NODE(cluster, node) {
        while (node->is_to_stop && !cluster->run->failed) {
            cluster_pass_time(cluster, 10 * ESK_NS_PER_MS);
            expect(probe, cluster_now_ns(cluster) < end_ns, "a node does not stop");
        }
        may_lose |= node->stays_down && node->stop_err != ESK_OK;
    }
    mend_disks(probe);
    CLUSTER_EACH_NODE(cluster, node) {
        node->stays_down = false;
    }
    return may_lose;
}

/* Neither a reader nor another write starts the flush, but a power loss must find it done. */
static void write_unread_record(struct probe *probe) {
    struct cluster *cluster = probe->actor.cluster;
    require(probe, find_leader, "the election of a leader");
    cluster_pass_time(cluster, UNREAD_NS);
    probe->is_unread = true;
    probe->next_kind = PLAIN;
    require(probe, write_record, "a write");
    cluster_pass_time(cluster, DEFERRED_FLUSH_NS);
    (void)end_processes(probe, POWER_OFF_ALL);
    cluster_pass_time(cluster, ESK_NS_PER_S);
    check_log(probe);
}

static void run_round(struct probe *probe) {
    struct cluster *cluster = probe->actor.cluster;
    const enum ending ending =
        (enum ending)sim_below(cluster->random, cluster->is_alone ? ENDINGS : STOP_ON_FULL_DISK);
    probe->is_unread = false;
    read_own_writes(probe);
    cluster_pass_time(cluster, ESK_NS_PER_S);
    check_log(probe);
    if (cluster->run->failed) {
        return;
    }
    write_without_commits(probe, ending == STOP_ON_FULL_DISK);
    const bool may_lose = end_processes(probe, ending);
    for (size_t i = 0; !may_lose && i < probe->early_count; i++) {
        history_record_acknowledge(&cluster->model, probe->early[i]->id, probe->early[i]->offset);
    }
    cluster_pass_time(cluster, ESK_NS_PER_S);
    check_log(probe);
    for (size_t i = 0; i < probe->early_count; i++) {
        const int64_t offset = cluster->model.records[probe->early[i]->id].offset;
        expect(probe, offset < 0 || offset == (int64_t)probe->early[i]->offset,
               "a record is not at the offset of its early response");
        if (offset < 0) {
            ESK_REACHED(EARLY_BATCH_LOST);
        }
    }
}

void cluster_probe_write_caching(struct cluster *cluster) {
    struct probe *probe = cluster_actor_create(cluster, sizeof(*probe), "probe", nullptr, 0);
    struct esk_setting_values *values = &probe->config.values;
    probe->log.topic = TOPIC;
    probe->producer[0] = 'a';
    probe->actor.log = &probe->log;
    probe->flush_messages =
        sim_one_in(cluster->random, 4) ? (int64_t)sim_between(cluster->random, 1, 6) : INT64_MAX;
    probe->needs_all_flushes = !cluster->is_alone && sim_one_in(cluster->random, 4);
    esk_setting_give(values, ESK_SETTING_WRITE_CACHING, true);
    esk_setting_give(values, ESK_SETTING_SEGMENT_BYTES, 16384);
    esk_setting_give(values, ESK_SETTING_FLUSH_MESSAGES, probe->flush_messages);
    esk_setting_give(values, ESK_SETTING_MIN_INSYNC_REPLICAS, probe->needs_all_flushes ? 3 : 2);
    require(probe, create_topic, "the creation of a topic");
    for (int left = 3; left > 0 && !cluster->run->failed; left--) {
        run_round(probe);
    }
    if (cluster->is_alone && !cluster->run->failed) {
        write_unread_record(probe);
    }
}

/* --- read barriers beside any fault --- */

struct barrier_checker {
    struct cluster_actor actor;
    uint64_t group_id, acknowledged_end;
    struct esk_read_barrier barrier;
};

static void check_end(struct esk_read_barrier *barrier, enum esk_err err) {
    struct barrier_checker *checker = ESK_CONTAINER(barrier, struct barrier_checker, barrier);
    struct cluster_actor *actor = &checker->actor;
    const struct esk_partition *partition =
        esk_log_shard_find(actor->shard->owned->log, checker->group_id);
    if (err == ESK_OK && partition != nullptr &&
        esk_partition_end_offset(partition) < checker->acknowledged_end) {
        sim_run_fail(actor->cluster->run, "a read barrier misses an acknowledged record");
    }
    actor->node->peeks--;
    cluster_actor_done(actor, ESK_OK);
}

static void pass_barrier(struct cluster_actor *actor) {
    struct barrier_checker *checker = (struct barrier_checker *)actor;
    actor->log = &actor->cluster->logs[sim_below(actor->cluster->random, CLUSTER_SINGLE_LOG)];
    if (!cluster_actor_find_group(actor, &checker->group_id)) {
        return;
    }
    struct esk_partition *partition =
        esk_log_shard_find(actor->shard->owned->log, checker->group_id);
    if (partition == nullptr) {
        cluster_actor_done(actor, ESK_OK);
        return;
    }
    checker->acknowledged_end = actor->log->acknowledged_end;
    checker->barrier.done = check_end;
    actor->node->peeks++;
    esk_partition_read_barrier(partition, &checker->barrier);
}

void cluster_add_barrier_checker(struct cluster *cluster) {
    cluster_actor_create(cluster, sizeof(struct barrier_checker), "barrier checker", pass_barrier,
                         30);
}
