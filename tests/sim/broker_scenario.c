/* SPDX-License-Identifier: Apache-2.0 */
/* Simulates a whole broker. Clients create, delete and configure topics, produce, consume and
 * commit. Several broker processes run in turn, with varying shard counts and flush settings, and
 * end in kills, power losses, disk failures and clean stops. After each start, everything is read
 * and checked. */
#include "broker_clients.h"
#include "journal_damage.h"

#include "base/memory.h"
#include "base/min_max.h"
#include "base/mutation.h"
#include "base/time_units.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define FOLDER "data"
#define JOURNALS "data/journal"
#define GROUPS "data/groups"
#define META "data/esker.meta"

/* A corrupted byte in a file other than a journal. */
struct file_damage {
    bool done;
    char path[160];
    struct sim_inode *inode;
    uint64_t position;
    uint8_t before[2];      /* The original byte on the device and on the media. */
    uint8_t page[SIM_PAGE]; /* The page after the corruption. */
};

struct broker_run {
    struct broker_sim broker_sim;
    struct journal_damage journal; /* Damage that must make the start fail. */
    char journal_folder[64];
    struct file_damage file; /* Damage that must be detected if it matters. */
    bool unreported; /* A write-back failed in an earlier process, and no sync reported it. */
    /* Direct writes may be enabled, so segments may have bytes that the journal does not
     * reference. */
    bool places;
    bool started, stopped, ended;
    enum esk_err start_err;
    bool stop_early; /* Stop with operations in flight. */
    uint64_t stop_after_ns;
};

unsigned broker_sim_faults(const struct broker_sim *broker_sim, bool space) {
    static const enum sim_fault kinds[] = {
        SIM_FAULT_READ,       SIM_FAULT_WRITE,  SIM_FAULT_SYNC,      SIM_FAULT_SYNC_NO_SPACE,
        SIM_FAULT_WRITE_BACK, SIM_FAULT_FOLDER, SIM_FAULT_DISK_FULL, SIM_FAULT_WRITE_NO_SPACE};
    unsigned count = 0;
    for (size_t i = 0; i < (space ? 8 : 6); i++) {
        count += broker_sim->run->world.counts[(int)SIM_COUNT_FAULTS + kinds[i]] -
                 broker_sim->counts[kinds[i]];
    }
    return count;
}

bool broker_sim_tolerates(const struct broker_sim *broker_sim, enum esk_err err,
                          const struct model_topic *topic) {
    switch (err) {
    case ESK_ERR_NO_SPACE:
    case ESK_ERR_AGAIN:
        return broker_sim_faults(broker_sim, true) > broker_sim_faults(broker_sim, false);
    case ESK_ERR_UNAVAILABLE:
    case ESK_ERR_OUTCOME_UNKNOWN: /* A produce was unavailable in only some partitions. */
        return broker_sim->stopping || broker_sim->failed;
    case ESK_ERR_NOT_FOUND:
        return topic && topic->deleting;
    case ESK_ERR_CORRUPT:
    case ESK_ERR_VERSION:
        return broker_sim->damaged_segment;
    case ESK_ERR_IO:
        return broker_sim_faults(broker_sim, false) > 0;
    default:
        return false;
    }
}

static void on_failed(void *context, const struct esk_error *error) {
    struct broker_run *broker_run = context;
    sim_trace(&broker_run->broker_sim.run->world, "broker failed", error->text, 0, 0);
    if (broker_sim_faults(&broker_run->broker_sim, false) == 0 && !broker_run->unreported) {
        sim_run_fail(broker_run->broker_sim.run, "the broker fails by itself: %s", error->text);
    }
    broker_run->broker_sim.failed = true;
}

/* --- one broker process --- */

static void start_clients(struct broker_sim *broker_sim) {
    struct sim_random *random = &broker_sim->run->random;
    broker_sim->client_count = (size_t)sim_between(random, 3, BROKER_CLIENTS);
    size_t writers = 0;
    for (size_t i = 0; i < broker_sim->client_count; i++) {
        struct sim_client *client = &broker_sim->clients[i];
        uint32_t shard = (uint32_t)sim_below(random, broker_sim->options.shard_count);
        enum sim_client_kind kind = i == 0   ? CLIENT_ADMIN
                                    : i == 1 ? CLIENT_PRODUCER
                                             : CLIENT_CONSUMER;
        if (i > 2) {
            kind = sim_one_in(random, 3)   ? CLIENT_COMMITTER
                   : sim_one_in(random, 2) ? CLIENT_MEMBER
                                           : CLIENT_PRODUCER;
        }
        struct idempotent_writer *writer = nullptr;
        if (i > 2 && writers < WRITERS && sim_one_in(random, 3)) {
            kind = CLIENT_WRITER;
            writer = &broker_sim->writers[writers++];
        } else if (i == 3 && !sim_one_in(random, 3)) {
            kind = CLIENT_KAFKA_PRODUCER;
        }
        *client = (struct sim_client){.broker_sim = broker_sim,
                                      .kind = kind,
                                      .id = ++broker_sim->client_ids,
                                      .writer = writer};
        client->shard = esk_broker_shard(broker_sim->broker, shard);
        client->loop = broker_sim->loops[shard];
        client->actions =
            kind == CLIENT_ADMIN ? sim_scaled(random, 12) : sim_between(random, 1, 60);
        client->in_flight_max = kind == CLIENT_PRODUCER || kind == CLIENT_WRITER
                                    ? (unsigned)sim_scaled(random, 4)
                                : kind == CLIENT_KAFKA_PRODUCER ? 2 * KAFKA_PRODUCER_BATCHES
                                : kind == CLIENT_CONSUMER       ? 2
                                                                : 1;
        sim_client_start(client);
    }
}

static bool clients_done(const struct broker_sim *broker_sim) {
    for (size_t i = 0; i < broker_sim->client_count; i++) {
        if (broker_sim->clients[i].actions || broker_sim->clients[i].in_flight) {
            return false;
        }
    }
    return true;
}

static bool over(const struct broker_sim *broker_sim) {
    return broker_sim->failed || broker_sim->run->failed;
}

static void process(void *argument) {
    struct broker_run *broker_run = argument;
    struct broker_sim *broker_sim = &broker_run->broker_sim;
    struct esk_platform *platform = broker_sim->options.platform;
    broker_run->start_err =
        esk_broker_start(&broker_sim->options, &broker_sim->broker, &broker_sim->error);
    if (broker_run->start_err != ESK_OK) {
        broker_run->ended = true;
        return;
    }
    broker_run->started = true;
    sim_trace(&broker_sim->run->world, "STARTED", "", broker_sim->options.shard_count, 0);
    broker_sim_scan(broker_sim);
    while (!broker_sim->scanned && !over(broker_sim)) {
        esk_pause(platform, 100 * ESK_NS_PER_US);
    }
    if (broker_run->file.done) {
        broker_run->ended = true; /* A process with a damaged file is only read. */
        return;
    }
    if (!over(broker_sim)) {
        sim_trace(&broker_sim->run->world, "SCANNED", "", 0, 0);
        start_clients(broker_sim);
    }
    uint64_t until = broker_sim->run->world.now_ns + broker_run->stop_after_ns;
    while (!over(broker_sim) && !clients_done(broker_sim) &&
           !(broker_run->stop_early && broker_sim->run->world.now_ns > until)) {
        esk_pause(platform, 100 * ESK_NS_PER_US);
    }
    if (over(broker_sim)) {
        broker_run->ended = true;
        return;
    }
    broker_sim->stopping = true;
    sim_trace(&broker_sim->run->world, "STOPPING", "", broker_sim->in_flight, 0);
    enum esk_err err = esk_broker_stop(broker_sim->broker, &broker_sim->error);
    bool full = err == ESK_ERR_NO_SPACE && broker_sim_tolerates(broker_sim, err, nullptr);
    if (err != ESK_OK && !broker_sim->failed && !full) {
        sim_run_fail(broker_sim->run, "the stop fails: %s", broker_sim->error.text);
    } else if (err == ESK_OK && broker_sim->in_flight) {
        sim_run_fail(broker_sim->run, "%u operations have no answer after the stop",
                     broker_sim->in_flight);
    }
    broker_sim->run->world.counts[SIM_COUNT_CLEAN_STOP] += err == ESK_OK;
    broker_run->stopped = err == ESK_OK;
    broker_run->ended = true;
}

static bool ended(void *context) {
    struct broker_run *broker_run = context;
    return broker_run->ended || broker_run->broker_sim.run->failed;
}

static void draw_options(struct broker_run *broker_run) {
    struct broker_sim *broker_sim = &broker_run->broker_sim;
    struct sim_random *random = &broker_sim->run->random;
    uint32_t shards = (uint32_t)sim_between(random, 1, BROKER_SHARDS);
    if (broker_sim->options.shard_count && !sim_one_in(random, 4)) {
        shards = broker_sim->options.shard_count;
    }
    for (uint32_t i = 0; i < shards; i++) {
        broker_sim->loops[i] = sim_loop_create(&broker_sim->run->world, "loop");
    }
    esk_broker_options_init(&broker_sim->options);
    broker_sim->options.platform = &broker_sim->run->world.platform;
    broker_sim->options.scheduler =
        sim_run_create_scheduler(broker_sim->run, &broker_sim->run->world);
    broker_sim->options.loops = broker_sim->loops;
    broker_sim->options.shard_count = shards;
    broker_sim->options.journals_max =
        sim_one_in(random, 4) ? (uint32_t)sim_between(random, 1, BROKER_SHARDS) : 2;
    broker_sim->options.data_folder = FOLDER;
    broker_sim->options.helper_threads = (unsigned)sim_between(random, 1, 2);
    broker_sim->options.log = &broker_sim->run->log;
    broker_sim->options.flush_every_records =
        sim_one_in(random, 4) ? (uint32_t)sim_below(random, 20) : 1;
    broker_sim->options.flush_interval_ms = (uint32_t)sim_between(random, 1, 1000);
    if (broker_sim->options.flush_every_records != 1 && sim_one_in(random, 2)) {
        broker_sim->options.flush_every_records = 0; /* Flush by interval only. */
    }
    if (ESK_MUTATED(SEGMENT_TAKES_UNDURABLE) || ESK_MUTATED(CLASSIC_BEFORE_DURABLE)) {
        /* Only a late sync exposes these mutations. */
        broker_sim->options.flush_every_records = 0;
        broker_sim->options.flush_interval_ms = 1000;
    }
    broker_sim->options.memory_bytes = shards * sim_between(random, 100000, 400000);
    if (sim_one_in(random,
                   /* Smaller than a replay needs. */
                   ESK_MUTATED(REPLAY_MOVES_OVER_RANGE) ? 2 : 6)) {
        broker_sim->options.tail_bytes = shards * (64 + sim_scaled(random, 4000));
    }
    broker_sim->options.record_bytes_max = 16384;
    broker_sim->options.write_once_bytes =
        broker_run->places && !sim_one_in(random, 8) ? 64 + sim_scaled(random, 2000) : 0;
    broker_sim->options.adapts_write_once_bytes = true;
    broker_sim->options.journal_compression = sim_run_compression(broker_sim->run);
    broker_sim->options.retention_interval_ms = sim_scaled(random, 1000);
    broker_sim->options.compaction_interval_ms = sim_scaled(random, 1000);
    broker_sim->options.key_map_bytes =
        shards * (sim_one_in(random, 2) ? 1 : sim_between(random, 1, 4000));
    broker_sim->options.producer_interval_ms = sim_scaled(random, 1000);
    if (broker_sim->forgetful) {
        broker_sim->options.producer_idle_ms = sim_scaled(random, 1000);
    }
    broker_sim->options.member_timeout_ms = 20 + sim_scaled(random, 2000);
    broker_sim->options.session_timeout_ms_min = 1;
    broker_sim->options.group_initial_delay_ms = sim_below(random, 3);
    broker_sim->options.journal_file_bytes = 32768 << sim_below(random, 2);
    broker_sim->options.journal_held_bytes_max = shards * sim_between(random, 200000, 400000);
    broker_sim->options.journal_frame_bytes_max = (uint32_t)sim_between(random, 4096, 16384);
    broker_sim->options.journal_writes_max = sim_one_in(random, 5) ? 1 : 2;
    broker_sim->options.journal_erase_interval_ms = (uint32_t)sim_scaled(random, 1000);
    broker_sim->options.reserve_step_bytes = 65536;
    broker_sim->options.reserve_bytes_max = 1u << 20;
    broker_sim->options.pool_bytes_max = 65536;
    broker_sim->options.segment_files_max = (uint32_t)sim_between(random, 1, 8);
    broker_sim->options.offset_partitions = 3;
    broker_sim->options.failed = on_failed;
    broker_sim->options.context = broker_run;
}

/* Checks a start that failed, or should have failed. */
static void check_start(struct broker_run *broker_run) {
    struct broker_sim *broker_sim = &broker_run->broker_sim;
    struct journal_damage *damage = &broker_run->journal;
    if (broker_run->started && damage->done) {
        sim_run_fail(broker_sim->run, "%s/%s is damaged at %" PRIu64 ", and the broker starts",
                     broker_run->journal_folder, damage->file, damage->position);
    }
    if (broker_run->started || broker_sim_faults(broker_sim, true) > 0 || broker_sim->run->failed) {
        return;
    }
    bool refused =
        broker_run->start_err == ESK_ERR_CORRUPT || broker_run->start_err == ESK_ERR_VERSION;
    const char *path = damage->done ? broker_run->journal_folder : broker_run->file.path;
    if (!damage->done && !broker_run->file.done) {
        sim_run_fail(broker_sim->run, "the broker does not start: %s", broker_sim->error.text);
    } else if (!refused || !strstr(broker_sim->error.text, path)) {
        sim_run_fail(broker_sim->run, "%s is damaged at %" PRIu64 ", but the broker says: %s", path,
                     damage->done ? damage->position : broker_run->file.position,
                     broker_sim->error.text);
    }
}

/* Restores the byte, unless it or its neighbours have been overwritten since. */
static void byte_repair(const struct file_damage *file, struct sim_copy *copy, uint8_t before) {
    uint64_t within = file->position % SIM_PAGE;
    const uint8_t *page = sim_copy_page(copy, file->position / SIM_PAGE);
    uint64_t from = within < 8 ? 0 : within - 8, to = ESK_MIN(within + 8, SIM_PAGE);
    if (memcmp(page + from, file->page + from, to - from) == 0) {
        sim_copy_write(copy, &before, file->position, 1);
    }
}

static void file_repair(struct file_damage *file) {
    byte_repair(file, &file->inode->media, file->before[1]);
    byte_repair(file, &file->inode->device, file->before[0]);
    byte_repair(file, &file->inode->cache, file->before[0]);
    file->done = false;
}

/* Picks a journal, provided that all journals belong to one layout and are therefore in use. */
static bool pick_journal(struct broker_run *broker_run) {
    struct sim_run *run = broker_run->broker_sim.run;
    struct sim_inode *folder = sim_disk_find(&run->world.disk, JOURNALS, nullptr, nullptr);
    size_t count = folder ? folder->entries.count : 0;
    for (size_t i = 0; i < count; i++) {
        if (atoi(folder->entries.items[i].name) != atoi(folder->entries.items[0].name)) {
            return false;
        }
    }
    if (count == 0 || !sim_disk_find(&run->world.disk, META, nullptr, nullptr)) {
        return false;
    }
    const char *name = folder->entries.items[sim_below(&run->random, count)].name;
    snprintf(broker_run->journal_folder, sizeof(broker_run->journal_folder), JOURNALS "/%s", name);
    return true;
}

static void run_broker(struct broker_run *broker_run, bool fault_free) {
    struct broker_sim *broker_sim = &broker_run->broker_sim;
    struct sim_run *run = broker_sim->run;
    struct sim_random *random = &run->random;
    broker_run->unreported = sim_disk_has_unreported_error(&run->world.disk);
    broker_run->started = broker_run->stopped = broker_run->ended = false;
    broker_run->stop_early = sim_one_in(random, 2);
    broker_run->stop_after_ns = sim_scaled(random, ESK_NS_PER_S);
    broker_sim->stopping = broker_sim->failed = false;
    broker_sim->damaged_segment = broker_run->file.done;
    broker_sim->client_count = 0;
    broker_sim->in_flight = 0;
    broker_sim->broker = nullptr;
    broker_sim->delay_ns = 50 * ESK_NS_PER_US << sim_between(random, 0, 8);
    memcpy(broker_sim->counts, run->world.counts + SIM_COUNT_FAULTS, sizeof(broker_sim->counts));
    draw_options(broker_run);
    run->world.segments_short = !fault_free && broker_run->places && sim_one_in(random, 8);
    if (!fault_free) {
        sim_run_plan_faults(run, &run->world);
        if (run->world.copies_on_write && sim_one_in(&run->random, 3)) {
            /* A disk that fills late and stays full makes a journal free the end of its file. */
            run->world.faults[SIM_FAULT_DISK_FULL] = 3000;
            run->world.faults[SIM_FAULT_DISK_ROOM] = 60000;
        }
        uint64_t point = sim_between(random, 1, 4000);
        run->world.crash_at = sim_one_in(random, 4) ? 0 : run->world.points + point;
    }
    sim_thread_start(&run->world, "main", process, broker_run);
    enum sim_outcome outcome = sim_world_run(&run->world, ended, broker_run);
    if (outcome == SIM_IDLE || outcome == SIM_STUCK) {
        sim_run_fail(run, "%s: %s, %u operations have no answer",
                     outcome == SIM_IDLE ? "nothing moves any more" : "no end",
                     !broker_run->started   ? "starting"
                     : broker_sim->stopping ? "stopping"
                                            : "running",
                     broker_sim->in_flight);
    }
    if (outcome == SIM_DONE && !broker_run->unreported) {
        check_start(broker_run);
    }
    bool power_loss = sim_one_in(random, 2);
    bool clean = broker_run->stopped;
    broker_sim->model.unsynced |=
        broker_sim->options.flush_every_records != 1 && broker_run->started && !clean;
    broker_sim->model.loose |=
        broker_sim->model.unsynced && (power_loss || broker_sim_faults(broker_sim, false) > 0);
    if (broker_run->journal.done) {
        journal_damage_repair(&broker_run->journal);
    }
    if (broker_run->file.done) {
        file_repair(&broker_run->file);
    }
    members_on_broker_exit(broker_sim);
    classic_on_broker_exit(broker_sim);
    writers_on_broker_exit(broker_sim->writers);
    broker_sim->kafka_writer.sent = 0;
    sim_world_end(&run->world, power_loss);
    if (power_loss && pick_journal(broker_run)) {
        journal_damage_tear_edges(run, broker_run->journal_folder, GROUPS);
    }
    if (!broker_run->places) {
        broker_sim_record_segments(broker_sim,
                                   sim_disk_find(&run->world.disk, GROUPS, nullptr, nullptr));
    }
}

/* --- damage at rest --- */

/* Appends the paths of the non-empty files below a folder to `paths`, up to a total of `most`. */
static size_t list_files(const struct sim_inode *folder, const char *path, char (*paths)[160],
                         size_t count, size_t most) {
    for (size_t i = 0; i < folder->entries.count && count < most; i++) {
        const struct sim_entry *entry = &folder->entries.items[i];
        snprintf(paths[count], sizeof(paths[count]), "%s/%s", path, entry->name);
        if (entry->inode->is_folder) {
            char inner[160];
            memcpy(inner, paths[count], sizeof(inner));
            count = list_files(entry->inode, inner, paths, count, most);
        } else if (entry->inode->size > 0) {
            count++;
        }
    }
    return count;
}

static void damage_file(struct broker_run *broker_run) {
    struct sim_run *run = broker_run->broker_sim.run;
    struct file_damage *file = &broker_run->file;
    static char paths[256][160];
    const struct sim_inode *groups = sim_disk_find(&run->world.disk, GROUPS, nullptr, nullptr);
    size_t count = groups ? list_files(groups, GROUPS, paths, 0, 255) : 0;
    if (sim_disk_find(&run->world.disk, META, nullptr, nullptr)) {
        snprintf(paths[count++], sizeof(paths[0]), META);
    }
    if (count == 0) {
        return;
    }
    file->done = true;
    memcpy(file->path, paths[sim_below(&run->random, count)], sizeof(file->path));
    file->inode = sim_disk_find(&run->world.disk, file->path, nullptr, nullptr);
    uint64_t size = file->inode->size;
    file->position =
        sim_below(&run->random, size > 4200 && sim_one_in(&run->random, 2) ? 300 : size);
    if (size > SIM_PAGE + 1 && !sim_one_in(&run->random, 4)) {
        file->position = sim_between(&run->random, SIM_PAGE, size - 1);
    }
    size_t page = (size_t)(file->position / SIM_PAGE);
    sim_inode_write_back(file->inode, page);
    sim_copy_read(&file->inode->device, &file->before[0], file->position, 1);
    sim_copy_read(&file->inode->media, &file->before[1], file->position, 1);
    uint8_t byte = file->before[0] ^ (uint8_t)(1u << sim_below(&run->random, 8));
    sim_inode_damage(file->inode, file->position, &byte, 1);
    sim_inode_drop(file->inode);
    memcpy(file->page, sim_copy_page(&file->inode->device, page), SIM_PAGE);
    sim_trace(&run->world, "damage", file->path, file->position, byte);
}

void sim_broker_scenario(struct sim_run *run) {
    struct broker_run *broker_run = esk_alloc_zeroed(1, sizeof(*broker_run));
    broker_run->broker_sim.run = run;
    broker_run->broker_sim.model.run = run;
    run->world.direct_refused = sim_one_in(&run->random, 4);
    run->world.copies_on_write = sim_one_in(&run->random, 6);
    broker_run->broker_sim.forgetful = sim_one_in(&run->random, 6);
    broker_run->places = !sim_one_in(&run->random, 3) && !ESK_MUTATED(SEGMENT_TAKES_UNDURABLE);
    uint64_t runs = sim_between(&run->random, 2, 6);
    for (uint64_t i = 0; i < runs && !run->failed; i++) {
        if (i > 0 && sim_one_in(&run->random, 6) && pick_journal(broker_run)) {
            journal_damage_inject(run, broker_run->journal_folder, true, &broker_run->journal);
        }
        if (i > 0 && !broker_run->journal.done && sim_one_in(&run->random, 6)) {
            damage_file(broker_run);
            run_broker(broker_run, true);
        } else {
            run_broker(broker_run, false);
        }
    }
    for (uint64_t i = 0; i < 2 && !run->failed; i++) {
        run_broker(broker_run, true);
    }
}
