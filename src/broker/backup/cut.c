/* SPDX-License-Identifier: Apache-2.0 */
/* Establishes the cut (the consistent point) of a cluster backup by running a table of stages. A
 * stage is a round of RPCs or a wait, and ends by calling next_stage. After an error, only the
 * cleanup stages run. */
#include "base/min_max.h"
#include "base/time_units.h"
#include "broker/backup/cut_private.h"

#include <stdcountof.h>
#include <stdlib.h>

#define ATTEMPTS_MAX 3
#define CATALOGUE_POLL_MS 2

static void next_stage(struct eski_cut_job *cut);

static struct eski_cut_job *cut_of(struct esk_rpc_round *round) {
    return ESK_CONTAINER(round, struct eski_cut_job, round);
}

static bool is_offset_partition(const struct eski_cut_job *cut, size_t index) {
    return index < cut->home->broker->options.offset_partitions;
}

static void record_revision(struct eski_cut_job *cut, uint64_t revision) {
    cut->revision = ESK_MAX(revision, cut->revision);
}

static void fail_as_conflict(struct eski_cut_job *cut, const struct esk_error *cause) {
    cut->err = ESK_ERR_CONFLICT;
    cut->error = *cause;
    cut->is_final_error = true;
}

static void fail_partition(struct eski_cut_job *cut, size_t index, const char *reason) {
    struct esk_buffer line = {0};
    if (cut->err == ESK_OK) {
        eski_missing_add(&line, &cut->home->catalogue, cut->sources[index].group_id);
        cut->err = eski_missing_refuse(&line, ESK_ERR_UNAVAILABLE, reason, &cut->error);
    }
    esk_buffer_fini(&line);
}

static void on_round_done(struct esk_rpc_round *round) {
    next_stage(cut_of(round));
}

static void start_round(struct eski_cut_job *cut, struct esk_rpc_round round) {
    cut->round = round;
    cut->round.done = round.done != nullptr ? round.done : on_round_done;
    esk_rpc_round_start(cut->home, &cut->round);
}

/* Addresses an RPC to a partition's current leader or, with to_source, to the node of the chosen
 * replica. Returns false if there is no such replica. */
static bool address_partition(const struct eski_cut_job *cut, size_t index, enum eski_cut_step step,
                              bool to_source, struct esk_rpc *rpc) {
    struct eski_cut_rpc *call = (struct eski_cut_rpc *)rpc;
    rpc->group_id = cut->sources[index].group_id;
    rpc->node = to_source ? esk_replica_node(cut->sources[index].replica) : 0;
    call->step = step;
    call->token = cut->token;
    return !to_source || rpc->node != 0;
}

/* --- Choosing the replica from which each partition is backed up --- */

/* Updates cut->sources from the catalogue, since partitions may have been added or deleted since
 * the last call. */
static void list_partitions(struct eski_cut_job *cut) {
    const struct esk_catalogue *catalogue = &cut->home->catalogue;
    struct esk_buffer sources = {0};
    size_t known = 0;
    for (uint64_t id = ESK_FIRST_OFFSET_GROUP; id != ESK_NO_GROUP;
         id = esk_catalogue_next_group(catalogue, id)) {
        while (known < cut->source_count && cut->sources[known].group_id < id) {
            known++;
        }
        bool is_known = known < cut->source_count && cut->sources[known].group_id == id;
        const struct eski_source_replica source =
            is_known ? cut->sources[known] : (struct eski_source_replica){.group_id = id};
        esk_buffer_append(&sources, &source, sizeof(source));
    }
    free(cut->sources);
    cut->sources = (void *)sources.data;
    cut->source_count = sources.size / sizeof(*cut->sources);
}

/* Prepares ESKI_CUT_LOCATE. Partitions are located twice. The second round runs while transaction
 * decisions are delayed, so it skips partitions that were unavailable in the first round. */
static bool prepare_locate(struct esk_rpc_round *round, size_t index, struct esk_rpc *rpc) {
    const struct eski_cut_job *cut = cut_of(round);
    const struct eski_source_replica *source = &cut->sources[index];
    return (!source->is_located || (source->is_current && !is_offset_partition(cut, index))) &&
           address_partition(cut, index, ESKI_CUT_LOCATE, false, rpc);
}

static void collect_located(struct esk_rpc_round *round, size_t index, struct esk_rpc *rpc,
                            enum esk_err err) {
    const struct eski_cut_rpc *call = (struct eski_cut_rpc *)rpc;
    struct eski_source_replica *source = &cut_of(round)->sources[index];
    source->is_located = true;
    source->replica = err == ESK_OK ? call->replica : 0;
    source->is_current = err == ESK_OK && call->is_current;
}

static void on_located(struct esk_rpc_round *round) {
    struct eski_cut_job *cut = cut_of(round);
    cut->missing.size = 0;
    for (size_t i = 0; i < cut->source_count; i++) {
        if (!cut->sources[i].is_current) {
            eski_missing_add(&cut->missing, &cut->home->catalogue, cut->sources[i].group_id);
        }
    }
    if (cut->missing.size > 0 && !cut->is_partial) {
        cut->is_final_error = true;
        cut->err = eski_missing_refuse(&cut->missing, ESK_ERR_UNAVAILABLE,
                                       "no leader with a majority answers", &cut->error);
    }
    next_stage(cut);
}

static void locate_partitions(struct eski_cut_job *cut) {
    list_partitions(cut);
    start_round(cut, (struct esk_rpc_round){.kind = &eski_backup_cut_rpc,
                                            .count = cut->source_count,
                                            .prepare = prepare_locate,
                                            .collect = collect_located,
                                            .done = on_located});
}

static void check_files(struct eski_cut_job *cut) {
    start_round(cut, eski_cut_check_round());
}

static void judge_sources(struct eski_cut_job *cut) {
    eski_cut_judge_sources(cut);
    next_stage(cut);
}

/* --- Offset partitions: delaying transaction decisions and fetching snapshots --- */

static struct esk_rpc_round offsets_round(const struct eski_cut_job *cut,
                                          typeof(cut->round.prepare) prepare,
                                          typeof(cut->round.collect) collect) {
    return (struct esk_rpc_round){.kind = &eski_backup_cut_rpc,
                                  .count = cut->home->broker->options.offset_partitions,
                                  .prepare = prepare,
                                  .collect = collect};
}

static bool prepare_hold(struct esk_rpc_round *round, size_t index, struct esk_rpc *rpc) {
    return cut_of(round)->sources[index].is_current &&
           address_partition(cut_of(round), index, ESKI_CUT_HOLD, false, rpc);
}

static void collect_held(struct esk_rpc_round *round, size_t index, struct esk_rpc *rpc,
                         enum esk_err err) {
    struct eski_cut_job *cut = cut_of(round);
    if (err == ESK_OK) {
        cut->sources[index].replica = ((struct eski_cut_rpc *)rpc)->replica;
    } else if (err == ESK_ERR_CONFLICT) {
        esk_error_set(&rpc->error, err, "another backup is running; try again when it has ended");
        fail_as_conflict(cut, &rpc->error);
    } else {
        fail_partition(cut, index, rpc->error.text);
    }
}

static void hold_decisions(struct eski_cut_job *cut) {
    start_round(cut, offsets_round(cut, prepare_hold, collect_held));
}

static bool prepare_snapshot(struct esk_rpc_round *round, size_t index, struct esk_rpc *rpc) {
    return address_partition(cut_of(round), index, ESKI_CUT_SNAPSHOT, true, rpc);
}

static void collect_snapshot(struct esk_rpc_round *round, size_t index, struct esk_rpc *rpc,
                             enum esk_err err) {
    const struct eski_cut_rpc *call = (struct eski_cut_rpc *)rpc;
    struct eski_cut_job *cut = cut_of(round);
    if (err != ESK_OK) {
        fail_partition(cut, index, rpc->error.text);
        return;
    }
    cut->sources[index].snapshot_size = call->size;
    cut->total_bytes += call->size;
    record_revision(cut, call->revision);
}

static void take_snapshots(struct eski_cut_job *cut) {
    start_round(cut, offsets_round(cut, prepare_snapshot, collect_snapshot));
}

static bool prepare_release(struct esk_rpc_round *round, size_t index, struct esk_rpc *rpc) {
    return cut_of(round)->sources[index].is_current &&
           address_partition(cut_of(round), index, ESKI_CUT_RELEASE, true, rpc);
}

static void collect_released(struct esk_rpc_round *round, size_t index, struct esk_rpc *rpc,
                             enum esk_err err) {
    if (err != ESK_OK || !((struct eski_cut_rpc *)rpc)->is_current) {
        fail_partition(cut_of(round), index,
                       "its leader changed, or choosing the backup's end offsets took too long");
    }
}

static void release_decisions(struct eski_cut_job *cut) {
    start_round(cut, offsets_round(cut, prepare_release, collect_released));
}

static bool prepare_fetch(struct esk_rpc_round *round, size_t index, struct esk_rpc *rpc) {
    struct eski_cut_job *cut = cut_of(round);
    const struct eski_source_replica *source = &cut->sources[index];
    ((struct eski_cut_rpc *)rpc)->position = source->snapshot.size;
    rpc->arena = &cut->arena;
    return source->snapshot.size < source->snapshot_size &&
           address_partition(cut, index, ESKI_CUT_FETCH, true, rpc);
}

static void collect_piece(struct esk_rpc_round *round, size_t index, struct esk_rpc *rpc,
                          enum esk_err err) {
    const struct esk_slice piece = ((struct eski_cut_rpc *)rpc)->bytes;
    struct eski_cut_job *cut = cut_of(round);
    if (err != ESK_OK || piece.size == 0) {
        fail_partition(cut, index, rpc->error.text);
    } else {
        esk_buffer_append(&cut->sources[index].snapshot, piece.data, piece.size);
        cut->is_fetching = true;
    }
    esk_arena_reset(rpc->arena);
}

static void fetch_snapshots(struct eski_cut_job *cut);

static void on_pieces_fetched(struct esk_rpc_round *round) {
    struct eski_cut_job *cut = cut_of(round);
    if (cut->is_fetching && cut->err == ESK_OK) {
        fetch_snapshots(cut);
    } else {
        next_stage(cut);
    }
}

/* Fetches one more chunk of every snapshot per round. Only one RPC is in flight at a time, because
 * the RPCs share an arena. */
static void fetch_snapshots(struct eski_cut_job *cut) {
    struct esk_rpc_round round = offsets_round(cut, prepare_fetch, collect_piece);
    round.width = 1;
    round.done = on_pieces_fetched;
    cut->is_fetching = false;
    start_round(cut, round);
}

/* --- Waiting for this node's catalogue to catch up --- */

/* Waits until this node's catalogue reaches cut->revision. After the timeout, a partial backup
 * continues with the older catalogue. */
static void poll_catalogue(struct esk_timer *timer) {
    struct eski_cut_job *cut = ESK_CONTAINER(timer, struct eski_cut_job, timer);
    uint64_t now_ns = esk_loop_now_ns(cut->home->loop);
    bool is_behind = cut->home->revision < cut->revision;
    if (is_behind && now_ns < cut->deadline_ns) {
        esk_timer_start(cut->home->loop, timer, now_ns + CATALOGUE_POLL_MS * ESK_NS_PER_MS);
        return;
    }
    if (is_behind && !cut->is_partial) {
        cut->err = esk_fail(
            &cut->error, ESK_ERR_UNAVAILABLE,
            "this node's catalogue lags behind the others; send the request to another node");
    }
    next_stage(cut);
}

static void await_catalogue(struct eski_cut_job *cut) {
    cut->deadline_ns = esk_loop_now_ns(cut->home->loop) + ESK_RPC_TIMEOUT_MS * ESK_NS_PER_MS;
    cut->timer.run = poll_catalogue;
    poll_catalogue(&cut->timer);
}

/* --- Freezing each node's files for its part of the backup --- */

static void add_to_part(struct eski_cut_job *cut, uint32_t node, struct eski_part_replica replica) {
    size_t at = 0;
    while (at < cut->part_count && cut->parts[at].node != node) {
        at++;
    }
    if (at == ESK_NODES_MAX) {
        cut->err =
            esk_fail(&cut->error, ESK_ERR_UNAVAILABLE,
                     "the cluster's nodes have changed during the backup; run the backup again");
        return;
    }
    cut->part_count += at == cut->part_count;
    cut->parts[at].node = node;
    esk_buffer_append(&cut->parts[at].replicas, &replica, sizeof(replica));
}

void eski_cut_address_part(const struct eski_cut_job *cut, size_t index, enum eski_part_step step,
                           struct esk_rpc *rpc) {
    struct eski_part_rpc *call = (struct eski_part_rpc *)rpc;
    rpc->group_id = ESK_CATALOGUE_GROUP; /* Routes the RPC to shard 0. */
    rpc->node = cut->parts[index].node;
    rpc->wait_ms = step <= ESKI_PART_READ ? ESK_RPC_STORAGE_WAIT_MS : 0;
    call->step = step;
    call->token = cut->token;
}

enum esk_err eski_cut_refuse_part(const struct eski_cut_job *cut, size_t index,
                                  const struct esk_error *cause, struct esk_error *error) {
    const struct esk_buffer *bytes = &cut->parts[index].replicas;
    const struct eski_part_replica *replicas = (const void *)bytes->data;
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer lines = {0};
    for (size_t i = 0; i < bytes->size / sizeof(*replicas); i++) {
        eski_missing_add(&lines, &cut->home->catalogue, replicas[i].group_id);
    }
    return eski_missing_interrupt(&lines, cause->text, error);
}

static bool prepare_own_part(struct esk_rpc_round *round, size_t index, struct esk_rpc *rpc) {
    const struct eski_cut_job *cut = cut_of(round);
    struct eski_part_rpc *call = (struct eski_part_rpc *)rpc;
    eski_cut_address_part(cut, index, ESKI_PART_OPEN, rpc);
    call->replicas = (void *)cut->parts[index].replicas.data;
    call->replica_count = cut->parts[index].replicas.size / sizeof(*call->replicas);
    return true;
}

static bool prepare_other_part(struct esk_rpc_round *round, size_t index, struct esk_rpc *rpc) {
    return index > 0 && prepare_own_part(round, index, rpc);
}

static void collect_part(struct esk_rpc_round *round, size_t index, struct esk_rpc *rpc,
                         enum esk_err err) {
    const struct eski_part_rpc *call = (struct eski_part_rpc *)rpc;
    struct eski_cut_job *cut = cut_of(round);
    if (err == ESK_OK) {
        cut->total_bytes += call->total_bytes;
        record_revision(cut, call->revision);
    } else if (err == ESK_ERR_CONFLICT) {
        fail_as_conflict(cut, &rpc->error);
    } else if (cut->err == ESK_OK) {
        cut->err = eski_cut_refuse_part(cut, index, &rpc->error, &cut->error);
    }
}

static void freeze_other_nodes(struct eski_cut_job *cut) {
    add_to_part(cut, cut->home->broker->node, (struct eski_part_replica){ESK_CATALOGUE_GROUP, 0});
    for (size_t i = 0; i < cut->source_count; i++) {
        const struct eski_source_replica *source = &cut->sources[i];
        if (!is_offset_partition(cut, i) && source->replica != 0) {
            add_to_part(cut, esk_replica_node(source->replica),
                        (struct eski_part_replica){source->group_id, source->replica});
        }
    }
    start_round(cut, (struct esk_rpc_round){.kind = &eski_backup_part_rpc,
                                            .count = cut->part_count,
                                            .prepare = prepare_other_part,
                                            .collect = collect_part});
}

static void freeze_this_node(struct eski_cut_job *cut) {
    start_round(cut, (struct esk_rpc_round){.kind = &eski_backup_part_rpc,
                                            .count = 1,
                                            .prepare = prepare_own_part,
                                            .collect = collect_part});
}

static bool prepare_close(struct esk_rpc_round *round, size_t index, struct esk_rpc *rpc) {
    eski_cut_address_part(cut_of(round), index, ESKI_PART_CLOSE, rpc);
    return cut_of(round)->err != ESK_OK;
}

void eski_ignore_answer(struct esk_rpc_round *round, size_t index, struct esk_rpc *rpc,
                        enum esk_err err) {
    (void)round, (void)index, (void)rpc, (void)err;
}

static void close_parts_after_error(struct eski_cut_job *cut) {
    start_round(cut, (struct esk_rpc_round){.kind = &eski_backup_part_rpc,
                                            .count = cut->part_count,
                                            .prepare = prepare_close,
                                            .collect = eski_ignore_answer});
}

/* --- Running the stages that establish a cluster backup's consistent point --- */

static const struct {
    void (*run)(struct eski_cut_job *cut);
    bool runs_after_error;
} stages[] = {
    {locate_partitions, false},      {check_files, false},        {hold_decisions, false},
    {take_snapshots, false},         {await_catalogue, false},    {locate_partitions, false},
    {judge_sources, false},          {freeze_other_nodes, false}, {await_catalogue, false},
    {freeze_this_node, false},       {release_decisions, true},   {fetch_snapshots, false},
    {close_parts_after_error, true},
};

void eski_cut_fini(struct eski_cut_job *cut) {
    for (size_t i = 0; i < cut->source_count; i++) {
        esk_buffer_fini(&cut->sources[i].snapshot);
    }
    for (size_t i = 0; i < cut->part_count; i++) {
        esk_buffer_fini(&cut->parts[i].replicas);
    }
    for (size_t i = 0; i < ESK_NODES_MAX; i++) {
        esk_arena_fini(&cut->checked_nodes[i].arena);
    }
    free(cut->sources);
    esk_buffer_fini(&cut->missing);
    esk_arena_fini(&cut->arena);
}

static void next_stage(struct eski_cut_job *cut) {
    const size_t count = countof(stages);
    while (cut->stage < count && cut->err != ESK_OK && !stages[cut->stage].runs_after_error) {
        cut->stage++;
    }
    if (cut->stage < count) {
        stages[cut->stage++].run(cut);
    } else if (cut->err == ESK_OK || cut->is_final_error || cut->attempt == ATTEMPTS_MAX) {
        cut->done(cut);
    } else {
        eski_cut_fini(cut);
        eski_cut_fix(cut);
    }
}

void eski_cut_fix(struct eski_cut_job *cut) {
    *cut = (struct eski_cut_job){.home = cut->home,
                                 .is_partial = cut->is_partial,
                                 .done = cut->done,
                                 .attempt = cut->attempt + 1};
    esk_arena_init(&cut->arena, 0);
    esk_random_bytes(cut->home->broker->options.platform, &cut->token, sizeof(cut->token));
    cut->token |= 1;
    next_stage(cut);
}
