/* SPDX-License-Identifier: Apache-2.0 */
/* Simulates a broker with tiered storage over several processes that end in kills, power losses and
 * clean stops. Meanwhile the object store hangs, refuses calls, loses responses, applies PUTs late
 * and corrupts bytes. Other phases add a rival cluster, clock skew, a damaged object, and the loss
 * and restore of the whole disk. After a final phase without faults, every record must be readable
 * from the store, and nothing else may remain there. */
#include "base/time_units.h"
#include "broker/lifecycle/copies/recover.h"
#include "tier.h"

#include <inttypes.h>

#define CONVERGE_POLLS 300

struct scenario {
    struct sim_run *run;
    struct tier_store store;
    struct tier_client client;
    struct esk_tier_options tier;
    struct esk_broker_options options;
    struct esk_loop *loops[2];
    struct esk_tier_status status;
    void (*run_phase)(struct scenario *scenario); /* The phase that the current process runs. */
    bool is_lost;                                 /* The first data folder is lost. */
    bool is_restored;
    bool has_ended;
};

static void pass_intervals(struct scenario *scenario, uint64_t count) {
    esk_pause(&scenario->run->world.platform, count * TIER_INTERVAL_MS * ESK_NS_PER_MS);
}

static struct esk_tier_stats poll_status(struct scenario *scenario) {
    return tier_get_stats(&scenario->client, &scenario->status);
}

static struct esk_tier_operation retry_operation(struct scenario *scenario,
                                                 enum esk_tier_command verb) {
    struct esk_tier_operation operation = {
        .verb = verb, .objects_max = TIER_RECORDS_MAX, .reads_all = true};
    TIER_REQUIRE(scenario->run, !tier_operate(&scenario->client, &operation), "verb %d: %s", verb,
                 operation.error.text);
    return operation;
}

static void produce_some(struct scenario *scenario, uint64_t count) {
    while (count-- > 0) {
        tier_produce(&scenario->client);
    }
}

static uint64_t some_offset(struct scenario *scenario) {
    return scenario->client.records[sim_below(&scenario->run->random, scenario->client.count)]
        .offset;
}

static void read_all(struct scenario *scenario) {
    struct esk_error error = {0};
    unsigned failures = 0;
    for (uint64_t offset = 0; offset < scenario->client.end_offset;) {
        if (!tier_consume(&scenario->client, &offset, &error)) {
            TIER_REQUIRE(scenario->run, ++failures < 5, "a sound store is not read: %s",
                         error.text);
            pass_intervals(scenario, 2);
        }
    }
}

/* Updates the model after a restart. The record that was in flight may or may not be in the log. */
static void resume_log(struct scenario *scenario) {
    struct tier_client *client = &scenario->client;
    tier_create_topic(client);
    uint64_t end = poll_status(scenario).end_offset;
    TIER_REQUIRE(scenario->run, end - client->end_offset <= 1, "the log ends at %" PRIu64, end);
    client->count -= client->count > 0 && client->records[client->count - 1].offset == end;
    client->end_offset = end;
}

/* --- phases --- */

static void phase_store_faults(struct scenario *scenario) {
    struct sim_random *random = &scenario->run->random;
    struct esk_error error;
    resume_log(scenario);
    for (uint64_t turns = sim_between(random, 2, 10); turns > 0; turns--) {
        scenario->store.mode =
            sim_one_in(random, 2) ? STORE_FLAKY : (enum tier_store_mode)sim_below(random, 4);
        for (int i = 0; i < 3; i++) {
            tier_consume(&scenario->client, &(uint64_t){some_offset(scenario)}, &error);
        }
        produce_some(scenario, sim_between(random, 1, 30));
        pass_intervals(scenario, sim_below(random, 6));
        if (sim_one_in(random, 10)) {
            tier_trim(&scenario->client, some_offset(scenario));
        }
    }
}

static void await_uploads(struct scenario *scenario) {
    for (unsigned looks = 0;; looks++) {
        struct esk_tier_stats stats = poll_status(scenario);
        if (stats.remote_offset == stats.end_offset &&
            (stats.object_count == 0 || scenario->store.copied_end == stats.end_offset)) {
            return;
        }
        TIER_REQUIRE(scenario->run, looks < CONVERGE_POLLS, "the store's records end at %" PRIu64,
                     stats.remote_offset);
        pass_intervals(scenario, 2);
    }
}

static void phase_rival_cluster(struct scenario *scenario) {
    resume_log(scenario);
    tier_store_add(&scenario->store, esk_remote_claim_path(scenario->client.cluster,
                                                           sim_random_u64(&scenario->run->random))
                                         .text);
    pass_intervals(scenario, 20);
    scenario->store.is_forbidden = true;
    produce_some(scenario, 10);
    read_all(scenario);
    pass_intervals(scenario, 5);
    scenario->store.is_forbidden = false;
    retry_operation(scenario, ESK_TIER_CLAIM);
}

/* Checks that retention pauses while the store's clock lags, as it has since this process
 * started. */
static void phase_clock_skew(struct scenario *scenario) {
    resume_log(scenario);
    produce_some(scenario, 5);
    await_uploads(scenario);
    scenario->client.start_is_stable =
        poll_status(scenario).object_count > 0 && scenario->client.retention_bytes < 0;
    pass_intervals(scenario, 5 + (uint64_t)(scenario->client.retention_ms / TIER_INTERVAL_MS));
    poll_status(scenario);
    scenario->client.start_is_stable = false;
}

/* Damages an object. The phase runs in a new process, so that the cache is empty. */
static void phase_damage(struct scenario *scenario) {
    resume_log(scenario);
    const struct esk_tier_operation list = retry_operation(scenario, ESK_TIER_LIST);
    const struct esk_tier_object *first = (const void *)list.rows.data;
    if (list.object_count == 0 || first->item.end_offset > poll_status(scenario).local_offset) {
        return;
    }
    uint8_t *byte = tier_store_find(&scenario->store, first->path.text)->bytes.data +
                    first->item.index_position - 2;
    struct esk_error error;
    *byte ^= 1;
    if (!tier_consume(&scenario->client, &(uint64_t){first->item.end_offset - 1}, &error)) {
        TIER_REQUIRE(scenario->run,
                     strstr(error.text, first->path.text) || strstr(error.text, "in time"),
                     "the damaged object is not named: %s", error.text);
    }
    *byte ^= 1;
}

/* Uploads everything, and then writes a few more records, which are lost with the disk. */
static void phase_disk_loss(struct scenario *scenario) {
    resume_log(scenario);
    produce_some(scenario, 1);
    await_uploads(scenario);
    pass_intervals(scenario, 4);
    scenario->store.mode = STORE_BUSY;
    produce_some(scenario, 3);
    scenario->client.count -= 3;
    scenario->is_lost = true;
}

static void phase_restore(struct scenario *scenario) {
    struct tier_client *client = &scenario->client;
    struct esk_tier_stats stats = poll_status(scenario);
    TIER_REQUIRE(scenario->run, stats.end_offset >= client->end_offset,
                 "offset %" PRIu64 " will be given out twice", stats.end_offset);
    client->end_offset = stats.end_offset;
    client->excused_offset = stats.start_offset;
    scenario->is_restored = true;
    read_all(scenario);
    produce_some(scenario, 10);
}

static bool is_tidy(struct scenario *scenario) {
    return poll_status(scenario).object_count == tier_store_count(&scenario->store, ".records") &&
           scenario->store.loose_count < scenario->tier.page_items;
}

static void phase_fault_free(struct scenario *scenario) {
    resume_log(scenario);
    produce_some(scenario, 1);
    await_uploads(scenario);
    read_all(scenario);
    /* Uploads that a lost cluster began or abandoned after its last manifest copy remain until the
     * topic is deleted. */
    for (unsigned looks = 0; !scenario->is_lost && !is_tidy(scenario); looks++) {
        TIER_REQUIRE(scenario->run, looks < CONVERGE_POLLS,
                     "the store keeps %zu objects, the list has %" PRIu64 ", %zu outside pages",
                     tier_store_count(&scenario->store, ".records"),
                     poll_status(scenario).object_count, scenario->store.loose_count);
        pass_intervals(scenario, 2);
    }
    TIER_REQUIRE(scenario->run, retry_operation(scenario, ESK_TIER_VERIFY).rows.size == 0,
                 "an object is damaged");
    scenario->store.gone_ns = scenario->run->world.now_ns;
    tier_delete_topic(&scenario->client);
    for (unsigned looks = 0; poll_status(scenario), scenario->status.deleted_topics > 0; looks++) {
        TIER_REQUIRE(scenario->run, looks < CONVERGE_POLLS, "a tombstone stays");
        pass_intervals(scenario, 4);
    }
    TIER_REQUIRE(scenario->run, tier_store_count(&scenario->store, "/topics/") == 0,
                 "a deleted topic's objects stay");
}

/* --- broker processes --- */

/* The previous process may have applied a part of the plan, or all of it. */
static void recover(struct scenario *scenario) {
    char id[ESK_PLAN_ID_BYTES];
    struct esk_recover_request request = {.is_rehearsal = &(bool){false}};
    struct esk_error error;
    TIER_REQUIRE(
        scenario->run,
        !esk_folder_make(scenario->options.platform, scenario->options.data_folder, &error) &&
            !esk_folder_sync(scenario->options.platform, ".", &error),
        "%s", error.text);
    for (bool is_applied = false; !is_applied; request.accepted_id = id) {
        struct esk_recovery_plan plan = {0};
        TIER_REQUIRE(scenario->run,
                     !esk_recover(&scenario->options, &request, &plan, &is_applied, &error),
                     "recover: %s", error.text);
        esk_plan_id(&plan, id);
        esk_plan_fini(&plan);
    }
    atomic_store(&scenario->store.store.is_closing, false);
}

static void run_process(void *context) {
    struct scenario *scenario = context;
    struct esk_broker *broker = nullptr;
    struct esk_error error;
    if (scenario->run_phase == phase_restore) {
        recover(scenario);
    }
    TIER_REQUIRE(scenario->run, !esk_broker_start(&scenario->options, &broker, &error), "start: %s",
                 error.text);
    scenario->client.shard = esk_broker_shard(broker, scenario->options.shard_count - 1);
    scenario->run_phase(scenario);
    if (sim_one_in(&scenario->run->random, 2)) {
        TIER_REQUIRE(scenario->run, !esk_broker_stop(broker, &error), "stop: %s", error.text);
    }
    scenario->has_ended = true;
}

static bool has_ended(void *scenario) {
    return ((struct scenario *)scenario)->has_ended || ((struct scenario *)scenario)->run->failed;
}

static void draw_options(struct scenario *scenario) {
    struct sim_run *run = scenario->run;
    struct esk_broker_options *options = &scenario->options;
    esk_broker_options_init(options);
    options->platform = &run->world.platform;
    options->scheduler = sim_run_create_scheduler(run, &run->world);
    options->loops = scenario->loops;
    options->shard_count = (uint32_t)sim_between(&run->random, 1, 2);
    for (uint32_t i = 0; i < options->shard_count; i++) {
        scenario->loops[i] = sim_loop_create(&run->world, "loop");
    }
    options->data_folder = scenario->is_lost ? "heir" : "data";
    options->log = &run->log;
    options->tier = &scenario->tier;
    options->helper_threads = 1;
    options->memory_bytes = options->shard_count * sim_between(&run->random, 100000, 400000);
    options->tail_bytes = options->shard_count * UINT64_C(8000);
    options->write_once_bytes = sim_one_in(&run->random, 2) ? 512 : 0;
    options->retention_interval_ms = TIER_INTERVAL_MS;
    options->journal_file_bytes = 65536;
    options->journal_held_bytes_max = options->shard_count * UINT64_C(400000);
    options->journal_frame_bytes_max = 16384;
    options->reserve_step_bytes = options->pool_bytes_max = 65536;
    options->reserve_bytes_max = 1u << 20;
    options->offset_partitions = 1;
}

/* Runs one broker process. It crashes within `points` platform calls, or never if `points` is 0. */
static void run_broker(struct scenario *scenario, void (*run_phase)(struct scenario *scenario),
                       uint64_t points) {
    struct sim_run *run = scenario->run;
    if (run->failed) {
        return;
    }
    scenario->run_phase = run_phase;
    scenario->has_ended = false;
    scenario->store.mode = STORE_HEALTHY;
    scenario->store.lag_ms = run_phase == phase_clock_skew ? 3600000 : 0;
    atomic_store(&scenario->store.store.is_closing, false);
    draw_options(scenario);
    run->world.crash_at = points ? run->world.points + sim_between(&run->random, 1, points) : 0;
    sim_thread_start(&run->world, "main", run_process, scenario);
    enum sim_outcome outcome = sim_world_run(&run->world, has_ended, scenario);
    if (outcome == SIM_IDLE || outcome == SIM_STUCK) {
        sim_run_fail(run, "a life does not end");
    }
    sim_world_end(&run->world, sim_one_in(&run->random, 2));
}

void sim_tier_scenario(struct sim_run *run) {
    static void (*const middle_phases[])(struct scenario *scenario) = {
        phase_rival_cluster, phase_clock_skew, phase_damage};
    struct scenario *scenario = esk_alloc_zeroed(1, sizeof(*scenario));
    struct sim_random *random = &run->random;
    scenario->run = scenario->client.run = run;
    tier_store_init(&scenario->store, run);
    scenario->tier = (struct esk_tier_options){
        .store = &scenario->store.store,
        .timeout_ms = TIER_TIMEOUT_MS,
        .interval_ms = TIER_INTERVAL_MS,
        .delete_delay_ms = TIER_DELAY_MS,
        .seal_ms = 400,
        .object_bytes = sim_between(random, 1, 16000),
        .page_items = (uint32_t)sim_between(random, 2, 8),
    };
    scenario->client.retention_ms =
        sim_one_in(random, 3) ? (int64_t)sim_between(random, 1000, 6000) : -1;
    scenario->client.retention_bytes =
        sim_one_in(random, 3) ? (int64_t)sim_between(random, 20000, 90000) : -1;
    for (uint64_t lives = sim_between(random, 1, 3); lives > 0; lives--) {
        run_broker(scenario, phase_store_faults, 12000);
    }
    run_broker(scenario, middle_phases[sim_below(random, 3)], 0);
    if (sim_one_in(random, 2)) {
        run_broker(scenario, phase_disk_loss, 0);
        for (uint64_t points = 1000; !scenario->is_restored && !run->failed; points *= 2) {
            run_broker(scenario, phase_restore, points);
        }
        run_broker(scenario, phase_store_faults, 12000);
    }
    run_broker(scenario, phase_fault_free, 0);
}
