/* SPDX-License-Identifier: Apache-2.0 */
/* Starts and ends nodes, and schedules the actors. */
#include "cluster.h"

#include "base/assert.h"
#include "base/time_units.h"
#include "broker/core/broker_private.h"
#include "broker/metadata/replica_set.h"

#include <stdcountof.h>

#define POLL_NS (2 * ESK_NS_PER_MS)
#define SPIN_NS (100 * ESK_NS_PER_MS)
#define SPIN_POINTS 20000 /* The most platform calls allowed within SPIN_NS. */
/* A healthy node must respond within this time, whatever the other nodes do. */
#define ANSWER_NS (40 * ESK_NS_PER_S)

void cluster_trace(struct cluster *cluster, const char *what, const struct cluster_node *node,
                   uint64_t number) {
    cluster->run->world.now_ns = cluster_now_ns(cluster);
    sim_trace(&cluster->run->world, what, node != nullptr ? node->host->address : "", number, 0);
}

/* --- nodes --- */

static void record_failure(void *context, const struct esk_error *error) {
    struct cluster_node *node = context;
    sim_trace(&node->host->world, "BROKER FAILS", error->text, 0, 0);
    if (!node->may_fail) {
        sim_run_fail(node->cluster->run, "%s fails by itself: %s", node->host->address,
                     error->text);
    }
    node->has_ended = true;
}

/* Watches a node's log. A reported data loss is a bug unless the scenario damaged the node's disk,
 * even if the broker would recover from it. */
static void read_log_line(void *world, enum esk_log_level level, const char *line, size_t size) {
    static const char *const events[] = {"replica-lost", "replica-damaged", "replica-contradicted",
                                         "journal-lost", "older-copy"};
    const struct sim_host *host = ESK_CONTAINER(world, struct sim_host, world);
    struct cluster *cluster = ESK_CONTAINER(host->all, struct cluster, network);
    sim_log_of(world).write(world, level, line, size);
    if (memmem(line, size, "journal-lost", strlen("journal-lost")) != nullptr) {
        cluster->nodes[host - cluster->network.hosts].must_notice_loss = false;
    }
    static const char from_copy[] = "another node has voted while it ran on an older copy";
    if (memmem(line, size, from_copy, strlen(from_copy)) != nullptr) {
        cluster->nodes[host - cluster->network.hosts].must_notice_copy = false;
    }
    for (size_t i = 0; i < countof(events); i++) {
        if (!cluster->nodes[host - cluster->network.hosts].may_lose_data &&
            memmem(line, size, events[i], strlen(events[i])) != nullptr) {
            esk_abort("%.*s", (int)size - 1, line);
        }
    }
}

/* Checks that no node still regards the stopped node as a leader. Requests sent to a node while it
 * closes would have an unknown outcome. */
static void check_forgotten(const struct cluster_node *stopped) {
    struct cluster *cluster = stopped->cluster;
    CLUSTER_EACH_NODE(cluster, node) {
        for (size_t i = 0; node->serves && i < cluster->log_count; i++) {
            const struct esk_broker_shard *shard = esk_broker_shard(node->broker, 0);
            struct esk_topic_view view;
            if (esk_broker_topic_find(shard, esk_slice_text(cluster->logs[i].topic), &view) &&
                esk_broker_leader(shard,
                                  esk_partition_group(&view.groups, cluster->logs[i].partition)) ==
                    stopped->id) {
                sim_run_fail(cluster->run, "%s has stopped, and %s takes it for a leader",
                             stopped->host->address, node->host->address);
            }
        }
    }
}

static void run_process(void *argument) {
    struct cluster_node *node = argument;
    struct esk_error error;
    enum esk_err err = esk_broker_start(&node->options, &node->broker, &error);
    if (err == ESK_OK) {
        node->id = esk_broker_node(esk_broker_shard(node->broker, 0));
        node->serves = true;
        sim_trace(&node->host->world, "SERVES", "node, shards", node->id, node->host->loop_count);
        while (!node->is_to_stop || node->peeks > 0) {
            esk_pause(node->options.platform, 50 * ESK_NS_PER_MS);
        }
        node->serves = false;
        sim_trace(&node->host->world, "STOPS", "", 0, 0);
        err = node->stop_err = esk_broker_stop(node->broker, &error);
        if (node->cluster->forbids_errors) {
            check_forgotten(node);
        }
    }
    /* Its join was not answered. */
    if (err != ESK_OK && !(err == ESK_ERR_UNAVAILABLE && node->id == 0)) {
        record_failure(node, &error);
    }
    node->has_ended = true;
}

static void draw_sizes(struct sim_random *random, struct esk_broker_options *options) {
    uint64_t shards = options->shard_count;
    options->helper_threads = 1;
    options->flush_interval_ms = (uint32_t)sim_between(random, 1, 1000);
    options->memory_bytes = shards * sim_between(random, 400000, 800000);
    options->tail_bytes = sim_one_in(random, 2) ? shards * sim_between(random, 20000, 100000) : 0;
    options->record_bytes_max = 16384;
    options->write_once_bytes = sim_one_in(random, 2) ? 64 + sim_scaled(random, 2000) : 0;
    options->adapts_write_once_bytes = true;
    options->retention_interval_ms = sim_between(random, 200, 2000);
    options->compaction_interval_ms = sim_between(random, 200, 2000);
    options->scrub_interval_ms = options->compaction_interval_ms + options->retention_interval_ms;
    options->member_timeout_ms = 3000;
    options->journal_file_bytes = 65536 << sim_below(random, 2);
    options->journal_held_bytes_max = shards * sim_between(random, 400000, 800000);
    options->journal_frame_bytes_max = (uint32_t)sim_between(random, 4096, 16384);
    options->journal_erase_interval_ms = (uint32_t)sim_between(random, 1000, 30000);
    options->reserve_step_bytes = 65536;
    options->reserve_bytes_max = 1u << 18;
    options->pool_bytes_max = 65536;
    options->segment_files_max = (uint32_t)sim_between(random, 1, 8);
    options->offset_partitions = 2;
}

static void start_node(struct cluster_node *node) {
    struct cluster *cluster = node->cluster;
    struct sim_host *host = node->host;
    struct esk_broker_options *options = &node->options;
    bool keeps_shards = options->shard_count > 0 && !sim_one_in(cluster->random, 3);
    sim_host_begin(host, keeps_shards ? options->shard_count
                                      : (uint32_t)sim_scaled(cluster->random, SIM_HOST_LOOPS));
    cluster_trace(cluster, "STARTS", node, host->loop_count);
    esk_broker_options_init(options);
    options->platform = &host->world.platform;
    options->scheduler = sim_run_create_scheduler(cluster->run, &host->world);
    options->loops = host->loops;
    options->shard_count = host->loop_count;
    options->data_folder = "data";
    node->log = sim_log_of(&host->world);
    node->log.write = read_log_line;
    options->log = &node->log;
    options->network = cluster->is_alone ? nullptr : &host->network;
    options->cluster_address = host->address;
    options->join = node->founds ? "A:1,B:1,C:1" : node->joins ? "A:1,B:1,C:1,D:1" : nullptr;
    options->flush_every_records = cluster->may_relax && sim_one_in(cluster->random, 2) ? 0 : 1;
    options->failed = record_failure;
    options->context = node;
    draw_sizes(cluster->random, options);
    options->journal_compression = sim_run_compression(cluster->run);
    node->may_fail = sim_disk_has_unreported_error(&host->world.disk);
    if (cluster->injects_faults && sim_one_in(cluster->random, 4)) {
        host->world.crash_at = host->world.points + sim_between(cluster->random, 1, 3000);
    } else if (node->founds && sim_one_in(cluster->random, 2)) {
        host->world.crash_at = host->world.points + sim_scaled(cluster->random, 1000);
    }
    sim_thread_start(&host->world, "main", run_process, node);
}

static void run_helper_task(struct esk_mail *mail) {
    struct cluster_node *node = ESK_CONTAINER(mail, struct cluster_node, helper_task);
    esk_pause(node->options.platform, sim_below(node->cluster->random, 400 * ESK_NS_PER_MS));
}

void cluster_node_keep_helper_busy(struct cluster_node *node) {
    if (node->serves) {
        node->helper_task.run = run_helper_task;
        esk_post(node->broker->helpers, &node->helper_task);
        node->host->due_ns = 0;
    }
}

void cluster_node_end(struct cluster_node *node, bool power_loss) {
    struct cluster *cluster = node->cluster;
    sim_host_end(node->host, power_loss);
    node->serves = node->is_to_stop = node->has_ended = false;
    node->peeks = 0;
    node->start_ns =
        cluster_now_ns(cluster) +
        sim_scaled(cluster->random, cluster->injects_faults ? 200 : 5) * 10 * ESK_NS_PER_MS;
    for (size_t i = 0; i < cluster->actor_count; i++) {
        if (cluster->actors[i]->node == node) {
            cluster_actor_done(cluster->actors[i], ESK_ERR_OUTCOME_UNKNOWN);
        }
    }
}

struct cluster_node *cluster_any_node(struct cluster *cluster) {
    struct cluster_node *chosen = nullptr;
    uint64_t count = 0;
    CLUSTER_EACH_NODE(cluster, node) {
        if (node->serves && !node->is_avoided && sim_one_in(cluster->random, ++count)) {
            chosen = node;
        }
    }
    return chosen;
}

struct cluster_node *cluster_node_of(struct cluster *cluster, uint32_t id) {
    CLUSTER_EACH_NODE(cluster, node) {
        if (id != 0 && node->id == id) {
            return node;
        }
    }
    return nullptr;
}

/* --- actors --- */

void *cluster_actor_create(struct cluster *cluster, size_t size, const char *name,
                           void (*step)(struct cluster_actor *actor), uint64_t pause_ms) {
    ESK_ASSERT(cluster->actor_count < CLUSTER_ACTORS);
    struct cluster_actor *actor = cluster->actors[cluster->actor_count++] =
        esk_alloc_zeroed(1, size);
    *actor = (struct cluster_actor){.cluster = cluster,
                                    .name = name,
                                    .step = step,
                                    .pause_ns = pause_ms * ESK_NS_PER_MS,
                                    .is_client = pause_ms > 0};
    return actor;
}

static bool is_transient(enum esk_err err) {
    return err == ESK_ERR_UNAVAILABLE || err == ESK_ERR_NOT_LEADER || err == ESK_ERR_NO_QUORUM ||
           err == ESK_ERR_OUTCOME_UNKNOWN || err == ESK_ERR_OFFSET_NOT_AVAILABLE ||
           err == ESK_ERR_AGAIN || err == ESK_ERR_NOT_FOUND; /* The node's catalogue may lag. */
}

void cluster_actor_done(struct cluster_actor *actor, enum esk_err err) {
    struct cluster *cluster = actor->cluster;
    sim_trace(&actor->node->host->world, actor->name, esk_err_name(err), 0, 0);
    bool is_of_disk = err == ESK_ERR_IO || err == ESK_ERR_NO_SPACE;
    bool is_excused = actor->seeks_leader || (actor->log == &cluster->logs[CLUSTER_SINGLE_LOG] &&
                                              err != ESK_ERR_OUTCOME_UNKNOWN);
    if (err == ESK_OK) {
        actor->served_ns = actor->begun_ns;
    } else if ((!is_transient(err) && !(err == ESK_ERR_CORRUPT && cluster->had_damage) &&
                !(is_of_disk && cluster->had_disk_faults)) ||
               (cluster->forbids_errors && !is_excused)) {
        sim_run_fail(cluster->run, "%s at %s: %s", actor->name, actor->node->host->address,
                     esk_err_name(err));
    }
    actor->err = err;
    actor->node = nullptr;
    actor->next_ns = cluster_now_ns(cluster) + sim_below(cluster->random, actor->pause_ns);
}

static void step_in_loop(struct esk_mail *mail) {
    struct cluster_actor *actor = ESK_CONTAINER(mail, struct cluster_actor, mail);
    sim_trace(&actor->node->host->world, actor->name, "acts", 0, 0);
    if (actor->node->serves) {
        actor->step(actor);
    } else {
        cluster_actor_done(actor, ESK_ERR_UNAVAILABLE);
    }
}

static void begin_step(struct cluster_actor *actor, struct cluster_node *node, uint64_t group_id) {
    if (node == nullptr || !node->serves) {
        actor->err = ESK_ERR_UNAVAILABLE;
        return;
    }
    uint32_t shard = (uint32_t)(group_id % node->broker->journal_count);
    actor->node = node;
    actor->shard = esk_broker_shard(node->broker, shard);
    actor->begun_ns = cluster_now_ns(actor->cluster);
    actor->mail.run = step_in_loop;
    sim_host_post(node->host, shard, &actor->mail);
}

/* Chooses the node for an actor's step. A preferred node with a full disk or a narrow link is used
 * even if it is avoided, because it remains leader until enough writes reach it. */
static struct cluster_node *choose_node(struct cluster_actor *actor) {
    struct cluster_node *node = actor->preferred_node;
    bool is_open = node != nullptr && node->serves &&
                   (!node->is_avoided || node->host->world.disk.pages_foreign > 0 ||
                    node->host->bytes_per_s > 0);
    return is_open ? node : cluster_any_node(actor->cluster);
}

enum esk_err cluster_actor_call(struct cluster_actor *actor, struct cluster_node *node,
                                uint64_t group_id) {
    if (actor->cluster->run->failed) {
        return ESK_ERR_UNAVAILABLE;
    }
    begin_step(actor, node, group_id);
    while (actor->node != nullptr && !actor->cluster->run->failed) {
        cluster_pass_time(actor->cluster, POLL_NS);
    }
    return actor->err;
}

bool cluster_actor_find_group(struct cluster_actor *actor, uint64_t *group_id) {
    struct esk_topic_view view;
    if (!esk_broker_topic_find(actor->shard, esk_slice_text(actor->log->topic), &view)) {
        cluster_actor_done(actor, ESK_ERR_NOT_FOUND);
        return false;
    }
    *group_id = esk_partition_group(&view.groups, actor->log->partition);
    return true;
}

/* --- time --- */

static void check_spinning(struct cluster_node *node) {
    uint64_t points = node->host->world.points;
    if (!node->serves || cluster_now_ns(node->cluster) > node->counted_ns + SPIN_NS) {
        node->counted_ns = cluster_now_ns(node->cluster);
        node->counted_points = points;
    } else if (points > node->counted_points + SPIN_POINTS) {
        sim_run_fail(node->cluster->run, "%s spins", node->host->address);
    }
}

/* Schedules a crash soon after the trigger state is reached. Random crashes alone seldom hit the
 * few calls after a rare state. */
static void crash_at_trigger(struct cluster *cluster, struct sim_world *world) {
    if (cluster->crash_trigger_count == esk_reached_count[cluster->crash_trigger]) {
        return;
    }
    cluster->crash_trigger_count = esk_reached_count[cluster->crash_trigger];
    if (cluster->triggered_crashes_left > 0 && cluster->injects_faults &&
        sim_one_in(cluster->random, 2)) {
        cluster->triggered_crashes_left--;
        world->crash_at = world->points + sim_scaled(cluster->random, 300);
    }
}

static void poll_nodes(struct cluster *cluster) {
    uint64_t now = cluster_now_ns(cluster);
    CLUSTER_EACH_NODE(cluster, node) {
        if (node->is_member && !node->stays_down && node->host->loop_count == 0 &&
            node->start_ns <= now) {
            start_node(node);
        }
    }
    for (size_t i = 0; i < cluster->actor_count; i++) {
        struct cluster_actor *actor = cluster->actors[i];
        if (actor->node != nullptr &&
            now > actor->begun_ns + (cluster->timeout_ns ? cluster->timeout_ns : ANSWER_NS)) {
            sim_run_fail(cluster->run, "%s has no answer of %s", actor->name,
                         actor->node->host->address);
        } else if (actor->node == nullptr && actor->is_client && !actor->is_paused &&
                   actor->next_ns <= now) {
            begin_step(actor, choose_node(actor), sim_random_u64(cluster->random));
        }
    }
}

void cluster_pass_time(struct cluster *cluster, uint64_t ns) {
    for (uint64_t end_ns = cluster_now_ns(cluster) + ns;
         cluster_now_ns(cluster) < end_ns && !cluster->run->failed;) {
        uint64_t poll_ns = cluster_now_ns(cluster) + POLL_NS;
        struct sim_host *host;
        poll_nodes(cluster);
        while (!cluster->run->failed &&
               (host = sim_network_step(&cluster->network, poll_ns)) != nullptr) {
            struct cluster_node *node = &cluster->nodes[host - cluster->network.hosts];
            check_spinning(node);
            crash_at_trigger(cluster, &host->world);
            if (node->has_ended || host->world.crashed) {
                cluster_node_end(node, cluster->injects_faults && sim_one_in(cluster->random, 2));
            }
        }
    }
}
