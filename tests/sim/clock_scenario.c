/* SPDX-License-Identifier: Apache-2.0 */
/* Wrong clocks at boot. Three or five brokers lose power together several times, stay off for a
 * while, and boot one after the other; each time a minority boots with a wrong wall clock. Records
 * are written before, between and after the boots, to partitions with three replicas and with one.
 *
 * Safety: no record expires before its true age reaches the retention time.
 * Progress: in the end all records expire, either by a downtime that the majority confirms, or by
 * running time while the clocks disagree. */
#include "cluster.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/time_units.h"

#include <inttypes.h>

#define RETENTION_MS 360000 /* Less than the age at which marks are renewed. */
#define SLACK_MS 25000      /* Replicas may differ by 10 s, and a mark may be 10 s old. */
#define PARTITIONS 6        /* The first half has three replicas, and the second half has one. */
#define RECORDS_MAX 64
#define TIMEOUT_NS (40 * ESK_NS_PER_S)

struct client {
    struct cluster_actor actor;
    uint32_t partition;
    struct esk_topic_config_change config;
    struct esk_topic_operation topic;
    struct esk_produce produce;
    struct esk_produce_record record;
    struct esk_consume consume;
    uint64_t start_offset, end_offset;
};

struct scenario {
    struct cluster cluster;
    struct client *client;
    uint32_t node_count;
    int64_t skipped_ms; /* True time that was not simulated. */
    /* The true time of each write, by offset; 0 if it was not acknowledged. */
    int64_t written_ms[PARTITIONS][RECORDS_MAX];
};

static int64_t true_ms(const struct scenario *scenario) {
    return INT64_C(1700000000000) + scenario->skipped_ms +
           (int64_t)(cluster_now_ns(&scenario->cluster) / ESK_NS_PER_MS);
}

static struct esk_slice topic_of(const struct client *client) {
    return esk_slice_text(client->partition < PARTITIONS / 2 ? "replicated" : "single");
}

/* --- the client --- */

static void topic_created(struct esk_topic_operation *operation, enum esk_err err) {
    cluster_actor_done(&ESK_CONTAINER(operation, struct client, topic)->actor,
                       err == ESK_ERR_CONFLICT ? ESK_OK : err);
}

static void create_topic(struct cluster_actor *actor) {
    struct client *client = (struct client *)actor;
    struct esk_setting_values *values = &client->config.values;
    esk_setting_give(values, ESK_SETTING_RETENTION_MS, RETENTION_MS);
    esk_setting_give(values, ESK_SETTING_SEGMENT_BYTES, 4096);
    esk_setting_give(values, ESK_SETTING_SEGMENT_MS, 1000);
    esk_setting_give(values, ESK_SETTING_REPLICAS, client->partition < PARTITIONS / 2 ? 3 : 1);
    client->topic = (struct esk_topic_operation){.name = topic_of(client),
                                                 .partition_count = PARTITIONS / 2,
                                                 .config = &client->config,
                                                 .done = topic_created};
    esk_broker_topic_create(actor->shard, &client->topic);
}

static void produced(struct esk_produce *produce, enum esk_err err) {
    cluster_actor_done(&ESK_CONTAINER(produce, struct client, produce)->actor, err);
}

static void produce_record(struct cluster_actor *actor) {
    struct client *client = (struct client *)actor;
    client->record =
        (struct esk_produce_record){.value = esk_slice_text("value"),
                                    .partition = (int32_t)(client->partition % (PARTITIONS / 2)),
                                    .sequence = ESK_SEQUENCE_NONE};
    client->produce = (struct esk_produce){
        .topic = topic_of(client), .records = &client->record, .record_count = 1, .done = produced};
    esk_broker_produce(actor->shard, &client->produce);
}

static void consumed(struct esk_consume *consume, enum esk_err err) {
    struct client *client = ESK_CONTAINER(consume, struct client, consume);
    client->start_offset = consume->start_offset;
    client->end_offset = consume->high_watermark;
    esk_consume_fini(consume);
    cluster_actor_done(&client->actor, err);
}

static void find_offsets(struct cluster_actor *actor) {
    struct client *client = (struct client *)actor;
    client->consume = (struct esk_consume){.topic = topic_of(client),
                                           .partition = client->partition % (PARTITIONS / 2),
                                           .records_max = 1,
                                           .bytes_max = 1000,
                                           .done = consumed};
    esk_broker_consume(actor->shard, &client->consume);
}

static bool try_once(struct scenario *scenario, void (*step)(struct cluster_actor *actor),
                     uint32_t partition) {
    scenario->client->actor.step = step;
    scenario->client->partition = partition;
    return cluster_actor_call(&scenario->client->actor, cluster_any_node(&scenario->cluster), 0) ==
           ESK_OK;
}

static void retry_until_done(struct scenario *scenario, void (*step)(struct cluster_actor *actor),
                             uint32_t partition) {
    struct cluster *cluster = &scenario->cluster;
    for (uint64_t end_ns = cluster_now_ns(cluster) + TIMEOUT_NS;
         !try_once(scenario, step, partition) && !cluster->run->failed;) {
        if (cluster_now_ns(cluster) > end_ns) {
            sim_run_fail(cluster->run, "partition %u is not served", partition);
        }
        cluster_pass_time(cluster, 200 * ESK_NS_PER_MS);
    }
}

static void write_some(struct scenario *scenario, uint64_t count) {
    for (; count > 0; count--) {
        uint32_t partition = (uint32_t)sim_below(scenario->cluster.random, PARTITIONS);
        int64_t before_ms = true_ms(scenario);
        if (try_once(scenario, produce_record, partition)) {
            ESK_ASSERT(scenario->client->record.written_offset < RECORDS_MAX);
            scenario->written_ms[partition][scenario->client->record.written_offset] = before_ms;
        }
    }
}

static void check_nothing_expired_early(struct scenario *scenario) {
    for (uint32_t partition = 0; partition < PARTITIONS; partition++) {
        retry_until_done(scenario, find_offsets, partition);
        for (uint64_t offset = 0; offset < scenario->client->start_offset; offset++) {
            int64_t age_ms = true_ms(scenario) - scenario->written_ms[partition][offset];
            if (age_ms < RETENTION_MS - SLACK_MS) {
                sim_run_fail(scenario->cluster.run,
                             "a record of partition %u expired at %" PRId64 " ms", partition,
                             age_ms);
            }
        }
    }
}

static void await_expiry(struct scenario *scenario, uint32_t partition_count, const char *cause) {
    struct cluster *cluster = &scenario->cluster;
    uint64_t end_ns = cluster_now_ns(cluster) + TIMEOUT_NS;
    for (uint32_t partition = 0; partition < partition_count && !cluster->run->failed;) {
        retry_until_done(scenario, find_offsets, partition);
        if (scenario->client->start_offset == scenario->client->end_offset) {
            partition++;
        } else if (cluster_now_ns(cluster) > end_ns) {
            sim_run_fail(cluster->run, "partition %u does not expire by %s", partition, cause);
        } else {
            cluster_pass_time(cluster, 500 * ESK_NS_PER_MS);
        }
    }
}

/* --- the machines --- */

static void move_monotonic_clock(struct sim_host *host, int64_t by_ms) {
    host->world.origin_ns += (uint64_t)by_ms * ESK_NS_PER_MS;
    host->world.now_ns += (uint64_t)by_ms * ESK_NS_PER_MS;
}

/* Lets time pass on all machines at once, without simulating it. */
static void skip_running_time(struct scenario *scenario, int64_t span_ms) {
    scenario->skipped_ms += span_ms;
    for (uint32_t i = 0; i < scenario->node_count; i++) {
        move_monotonic_clock(scenario->cluster.nodes[i].host, span_ms);
        scenario->cluster.nodes[i].host->due_ns =
            scenario->cluster.nodes[i].serves ? 0 : UINT64_MAX;
    }
}

static void cut_power(struct scenario *scenario, int64_t downtime_ms) {
    for (uint32_t i = 0; i < scenario->node_count; i++) {
        struct cluster_node *node = &scenario->cluster.nodes[i];
        node->stays_down = true;
        cluster_node_end(node, true);
        move_monotonic_clock(node->host, -ESK_MS_PER_DAY);
    }
    scenario->skipped_ms += downtime_ms;
}

/* Stops all nodes cleanly, which writes checkpoints. Records that are replayed after a power cut
 * would count as new. */
static void stop_all(struct scenario *scenario) {
    for (uint32_t i = 0; i < scenario->node_count; i++) {
        scenario->cluster.nodes[i].is_to_stop = scenario->cluster.nodes[i].stays_down = true;
    }
    cluster_pass_time(&scenario->cluster, 10 * ESK_NS_PER_S);
}

static void boot(struct scenario *scenario, struct cluster_node *node, int64_t error_ms) {
    struct cluster *cluster = &scenario->cluster;
    struct sim_world *world = &node->host->world;
    cluster_trace(cluster, "BOOT", node, (uint64_t)error_ms);
    world->wall_ms = true_ms(scenario) + error_ms -
                     (int64_t)((world->origin_ns + cluster_now_ns(cluster)) / ESK_NS_PER_MS);
    node->stays_down = false;
    for (uint64_t end_ns = cluster_now_ns(cluster) + TIMEOUT_NS;
         !node->serves && !cluster->run->failed;) {
        cluster_pass_time(cluster, 10 * ESK_NS_PER_MS);
        if (cluster_now_ns(cluster) > end_ns) {
            sim_run_fail(cluster->run, "%s does not start", node->host->address);
        }
    }
}

static int64_t draw_error_ms(struct sim_random *random) {
    int64_t size_ms =
        sim_one_in(random, 2) ? 30 * ESK_MS_PER_DAY : (int64_t)sim_below(random, 900000);
    return sim_one_in(random, 2) ? size_ms : -size_ms;
}

/* Boots the first `count` nodes of a random order, of which a minority has wrong clocks. */
static void boot_in_turn(struct scenario *scenario, uint32_t count, bool writes) {
    struct sim_random *random = scenario->cluster.random;
    uint64_t first = sim_below(random, scenario->node_count);
    uint64_t first_wrong = sim_below(random, scenario->node_count);
    for (uint32_t i = 0; i < count; i++) {
        bool is_wrong = (i + first_wrong) % scenario->node_count < scenario->node_count / 2;
        boot(scenario, &scenario->cluster.nodes[(first + i) % scenario->node_count],
             is_wrong ? draw_error_ms(random) : 0);
        cluster_pass_time(&scenario->cluster, sim_scaled(random, 30) * 100 * ESK_NS_PER_MS);
        write_some(scenario, writes ? sim_below(random, 3) : 0);
    }
}

static void found_cluster(struct scenario *scenario) {
    struct cluster *cluster = &scenario->cluster;
    for (uint32_t i = 0; i < scenario->node_count; i++) {
        struct sim_host *host = &cluster->network.hosts[i];
        cluster->nodes[i] = (struct cluster_node){
            .cluster = cluster, .host = host, .joins = i > 0, .is_member = true};
        move_monotonic_clock(host, 100 * ESK_MS_PER_DAY); /* Lets each reboot set it back. */
        boot(scenario, &cluster->nodes[i], i == 0 ? draw_error_ms(cluster->random) : 0);
    }
    retry_until_done(scenario, create_topic, 0);
    retry_until_done(scenario, create_topic, PARTITIONS / 2);
    cluster_pass_time(cluster, 5 * ESK_NS_PER_S);
}

/* --- a run --- */

static void survive_reboot(struct scenario *scenario) {
    struct cluster *cluster = &scenario->cluster;
    skip_running_time(scenario, (int64_t)sim_below(cluster->random, RETENTION_MS));
    write_some(scenario, sim_between(cluster->random, 1, 6));
    cluster_pass_time(
        cluster, sim_one_in(cluster->random, 2) ? 0 : sim_below(cluster->random, 4 * ESK_NS_PER_S));
    check_nothing_expired_early(scenario);
    cut_power(scenario, (int64_t)sim_below(cluster->random, 3 * RETENTION_MS / 2));
    boot_in_turn(scenario, scenario->node_count, true);
    cluster_pass_time(cluster, 5 * ESK_NS_PER_S);
    check_nothing_expired_early(scenario);
}

void sim_clock_scenario(struct sim_run *run) {
    struct scenario *scenario = esk_alloc_zeroed(1, sizeof(*scenario));
    struct cluster *cluster = &scenario->cluster;
    cluster->run = cluster->model.run = run;
    cluster->random = &run->random;
    sim_network_init(&cluster->network, sim_random_u64(cluster->random), run->world.trace);
    scenario->client = cluster_actor_create(cluster, sizeof(struct client), "client", nullptr, 0);
    scenario->node_count = sim_one_in(cluster->random, 4) ? 5 : 3;
    found_cluster(scenario);
    for (uint64_t left = sim_between(cluster->random, 1, 3); left > 0 && !run->failed; left--) {
        survive_reboot(scenario);
    }
    if (sim_one_in(cluster->random, 2)) {
        stop_all(scenario);
        cut_power(scenario, 2 * RETENTION_MS);
        boot_in_turn(scenario, scenario->node_count, false);
        await_expiry(scenario, PARTITIONS, "confirmed downtime");
    } else {
        cut_power(scenario, 0);
        boot_in_turn(scenario, scenario->node_count - 1, false);
        skip_running_time(scenario, 2 * RETENTION_MS);
        await_expiry(scenario, PARTITIONS / 2, "running time");
    }
    for (uint32_t i = 0; i < scenario->node_count; i++) {
        run->world.hash = sim_mix(run->world.hash ^ cluster->nodes[i].host->world.hash);
        run->world.points += cluster->nodes[i].host->world.points;
    }
}
