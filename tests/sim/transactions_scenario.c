/* SPDX-License-Identifier: Apache-2.0 */
/* Runs broker processes with transactions, which end in kills, power losses, disk failures and
 * clean stops. In the last process every transaction must end, one of them only by its timeout. */
#include "transactions.h"

#include "base/time_units.h"
#include "broker/lifecycle/start.h"
#include "broker/topics/cleaning.h"
#include "broker/topics/topics.h"

#include <stdio.h>

#define POLLS_MAX 20 /* Polls are TX_TIMEOUT_MS apart. */

const char *const tx_topics[TX_LOGS] = {"whole", "retained", "compacted"};

/* --- waiting for an operation --- */

static void start_call(struct esk_mail *mail) {
    struct tx_call *call = (struct tx_call *)mail;
    call->start(call);
}

enum esk_err tx_perform(struct tx *tx, struct tx_call *call) {
    uint32_t shard = (uint32_t)sim_below(&tx->run->random, tx->options.shard_count);
    call->shard = esk_broker_shard(tx->broker, shard);
    call->mail.run = start_call;
    esk_post(&tx->loops[shard]->executor, &call->mail);
    for (uint64_t pause_ns = 200 * ESK_NS_PER_US; !call->is_done;
         pause_ns += pause_ns < 50 * ESK_NS_PER_MS ? pause_ns : 0) {
        esk_pause(tx->options.platform, pause_ns);
    }
    return call->err;
}

void tx_return(struct tx_call *call, enum esk_err err) {
    call->err = err;
    call->is_done = true;
}

/* --- topics --- */

struct call {
    struct tx_call call;
    struct esk_topic_operation creation;
    struct esk_cleaning cleaning;
    uint64_t *group_id;
};

static void start_creation(struct tx_call *call) {
    esk_broker_topic_create(call->shard, &((struct call *)call)->creation);
}
static void start_compaction(struct tx_call *call) {
    esk_broker_run_compaction(call->shard, &((struct call *)call)->cleaning);
}
static void on_compacted(struct esk_cleaning *cleaning) {
    tx_return(&ESK_CONTAINER(cleaning, struct call, cleaning)->call, ESK_OK);
}

static void on_created(struct esk_topic_operation *creation, enum esk_err err) {
    struct call *own = ESK_CONTAINER(creation, struct call, creation);
    struct esk_topic_view view;
    if (esk_broker_topic_find(own->call.shard, creation->name, &view)) {
        *own->group_id = view.groups.first;
        err = ESK_OK;
    }
    tx_return(&own->call, err);
}

static bool create_topics(struct tx *tx) {
    for (uint32_t log = 0; log < TX_LOGS; log++) {
        struct esk_topic_config_change change = {0};
        esk_setting_give(&change.values, ESK_SETTING_SEGMENT_BYTES, 4096);
        esk_setting_give(&change.values, ESK_SETTING_RETENTION_MS, ESK_UNLIMITED);
        esk_setting_give(&change.values, ESK_SETTING_RETENTION_BYTES,
                         log == TX_RETAINED ? 8192 : ESK_UNLIMITED);
        esk_setting_give(&change.values, ESK_SETTING_CLEANUP_POLICY,
                         log == TX_COMPACTED ? ESK_CLEANUP_COMPACT : ESK_CLEANUP_DELETE);
        struct call own = {
            .call.start = start_creation,
            .creation = {.name = esk_slice_text(tx_topics[log]),
                         .partition_count = 1,
                         .config = &change,
                         .done = on_created},
            .group_id = &tx->groups[log],
        };
        if (tx->groups[log] == 0 && tx_perform(tx, &own.call) != ESK_OK) {
            return false;
        }
    }
    return true;
}

/* --- one broker process --- */

static void run_producer(void *argument) {
    struct tx_producer *producer = argument;
    for (uint64_t left = sim_below(&producer->tx->run->random, 30); left > 0; left--) {
        tx_produce(producer);
    }
    if (producer->tx->is_fault_free) {
        tx_finish(producer);
    }
    producer->tx->working--;
}

static void read_and_compact(struct tx *tx) {
    struct sim_random *random = &tx->run->random;
    if (sim_one_in(random, 3)) {
        struct call own = {.call.start = start_compaction, .cleaning.done = on_compacted};
        (void)tx_perform(tx, &own.call);
    }
    uint32_t log = (uint32_t)sim_below(random, TX_LOGS);
    (void)tx_audit_log(tx, log, sim_one_in(random, 2));
    esk_pause(tx->options.platform, sim_below(random, 200 * ESK_NS_PER_MS));
}

static void await_all_ends(struct tx *tx) {
    for (unsigned look = 0; look < POLLS_MAX; look++) {
        bool is_stable = true;
        for (uint32_t log = 0; log < TX_LOGS; log++) {
            is_stable &= tx_audit_log(tx, log, true);
            (void)tx_audit_log(tx, log, false);
        }
        for (uint32_t i = 0; i < TX_PRODUCERS; i++) {
            is_stable &= tx_audit_offset(&tx->producers[i]);
        }
        if (is_stable) {
            return;
        }
        esk_pause(tx->options.platform, TX_TIMEOUT_MS * ESK_NS_PER_MS);
    }
    sim_run_fail(tx->run, "a transaction hangs");
}

/* Checks that all transactional ids have expired. Their producers start again with new producer
 * ids. */
static void expect_ids_expired(struct tx *tx) {
    esk_pause(tx->options.platform, 5 * ESK_NS_PER_S);
    for (uint32_t i = 0; i < TX_PRODUCERS; i++) {
        struct tx_producer *producer = &tx->producers[i];
        if (tx_is_known(producer)) {
            sim_run_fail(tx->run, "%s has not expired", producer->id);
        }
        producer->is_sure = false;
        producer->as.epoch = -1;
    }
}

static void on_broker_failed(void *context, const struct esk_error *error) {
    struct tx *tx = context;
    if (tx->is_fault_free) {
        sim_run_fail(tx->run, "the broker fails by itself: %s", error->text);
    }
    tx->is_over = true;
}

static void run_process(void *argument) {
    struct tx *tx = argument;
    struct esk_error error = {.text = "a topic cannot be created"};
    if (esk_broker_start(&tx->options, &tx->broker, &error) != ESK_OK || !create_topics(tx)) {
        on_broker_failed(tx, &error);
        return;
    }
    if (tx->is_much_later) {
        expect_ids_expired(tx);
    }
    tx->working = TX_PRODUCERS;
    for (uint32_t i = 0; i < TX_PRODUCERS; i++) {
        sim_thread_start(&tx->run->world, "producer", run_producer, &tx->producers[i]);
    }
    while (tx->working > 0) {
        read_and_compact(tx);
    }
    if (tx->is_fault_free) {
        await_all_ends(tx);
    }
    if (esk_broker_stop(tx->broker, &error) != ESK_OK) {
        on_broker_failed(tx, &error);
        return;
    }
    tx->run->world.counts[SIM_COUNT_CLEAN_STOP]++;
    tx->is_over = true;
}

static void draw_options(struct tx *tx) {
    struct sim_random *random = &tx->run->random;
    struct esk_broker_options *options = &tx->options;
    esk_broker_options_init(options);
    options->shard_count = (uint32_t)sim_between(random, 1, TX_SHARDS);
    for (uint32_t i = 0; i < options->shard_count; i++) {
        tx->loops[i] = sim_loop_create(&tx->run->world, "loop");
    }
    options->platform = &tx->run->world.platform;
    options->scheduler = sim_run_create_scheduler(tx->run, &tx->run->world);
    options->loops = tx->loops;
    options->data_folder = "data";
    options->helper_threads = 1;
    options->log = &tx->run->log;
    /* Transactions are durable in both modes. */
    options->flush_every_records = !sim_one_in(random, 4);
    options->memory_bytes = options->shard_count * sim_between(random, 100000, 400000);
    options->write_once_bytes = sim_one_in(random, 2) ? 64 + sim_scaled(random, 2000) : 0;
    options->adapts_write_once_bytes = true;
    options->retention_interval_ms = sim_between(random, 50, 1000);
    options->compaction_interval_ms = sim_between(random, 50, 1000);
    options->key_map_bytes = sim_one_in(random, 2) ? TX_SHARDS : 4000;
    options->transaction_timeout_ms_max = UINT32_MAX;
    options->journal_file_bytes = 65536;
    options->journal_held_bytes_max = options->shard_count * UINT64_C(300000);
    options->journal_frame_bytes_max = 16384;
    options->reserve_step_bytes = options->pool_bytes_max = 65536;
    options->reserve_bytes_max = 1u << 20;
    options->offset_partitions = 3;
    options->failed = on_broker_failed;
    options->context = tx;
}

static bool has_ended(void *context) {
    const struct tx *tx = context;
    return tx->is_over || tx->run->failed;
}

static void run_broker_once(struct tx *tx, bool has_faults) {
    struct sim_run *run = tx->run;
    tx->is_over = false;
    tx->is_fault_free = !has_faults && !sim_disk_has_unreported_error(&run->world.disk);
    draw_options(tx);
    if (has_faults) {
        sim_run_plan_faults(run, &run->world);
        run->world.crash_at = run->world.points + sim_between(&run->random, 1, 6000);
    }
    sim_thread_start(&run->world, "main", run_process, tx);
    enum sim_outcome outcome = sim_world_run(&run->world, has_ended, tx);
    if (outcome == SIM_IDLE || outcome == SIM_STUCK) {
        sim_run_fail(run, "no end: %u producers wait", tx->working);
    }
    sim_world_end(&run->world, !has_faults || sim_one_in(&run->random, 2));
}

void sim_transactions_scenario(struct sim_run *run) {
    struct tx *tx = esk_alloc_zeroed(1, sizeof(*tx));
    tx->run = run;
    for (uint32_t i = 0; i < TX_PRODUCERS; i++) {
        struct tx_producer *producer = &tx->producers[i];
        producer->tx = tx;
        producer->timeout_ms = i == 0 ? TX_TIMEOUT_MS : UINT32_MAX;
        producer->raises_epoch = sim_one_in(&run->random, 2);
        snprintf(producer->id, sizeof(producer->id), "p%u", i);
    }
    for (uint64_t left = sim_between(&run->random, 2, 6); left > 0 && !run->failed; left--) {
        run_broker_once(tx, true);
    }
    while (!tx->is_fault_free && !run->failed) {
        run_broker_once(tx, false);
    }
    if (!run->failed && sim_one_in(&run->random, 8)) {
        run->world.now_ns += ESK_NS_PER_S * 8 * 86400;
        tx->is_much_later = true;
        run_broker_once(tx, false);
    }
}
