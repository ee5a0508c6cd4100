/* SPDX-License-Identifier: Apache-2.0 */
/* GET /groups/:group/queue counts a share group's records by state, in the topics that the caller
 * may read. It gets the partitions and their offsets as GET /groups/:group does, and then asks the
 * coordinator for the counts. */
#include "server/http/calls/api_groups.h"
#include "server/http/calls/groups/queue_private.h"

#include "base/min_max.h"
#include "broker/groups/settings.h"
#include "broker/progress/progress.h"
#include "broker/queues/call.h"
#include "broker/queues/redrive_backlog.h"
#include "queues/index.h"

enum { WAITING, IN_FLIGHT, DELAYED, ARCHIVING, DEAD, REMOVED, STATE_COUNT };

struct describe_call {
    struct esk_request *request;
    struct esk_group_progress progress;
    struct esk_queue_call queue_call; /* Its items are parallel to progress.rows. */
    struct esk_redrive_backlog backlog;
};

/* Adds the counts of one partition to `counts`. */
static void count_row(const struct describe_call *call, size_t index, uint64_t *counts) {
    const struct esk_progress_row *row = &call->progress.rows[index];
    const struct esk_queue_item *item = &call->queue_call.items[index];
    uint64_t next = ESK_MAX(item->next_offset, row->start_offset);
    const uint64_t undelivered = esk_offset_distance(&row->gaps, next, row->high_watermark);
    const uint64_t delayed_ahead = esk_queue_counts_sum(item->counts) - item->pending;
    const uint64_t waiting = item->counts.available + undelivered -
                             ESK_MIN(undelivered, delayed_ahead + item->cancelled);
    counts[WAITING] += ESK_MIN(waiting, (uint64_t)ESK_MAX(row->lag.records, 0)); /* No markers. */
    counts[IN_FLIGHT] += item->counts.held;
    counts[DELAYED] += item->counts.delayed;
    counts[ARCHIVING] += item->counts.archiving;
    counts[DEAD] += item->dead;
    /* The coordinator counts the offsets below the log start only at the next take. */
    counts[REMOVED] += item->removed + (item->start_offset != ESK_QUEUE_NO_OFFSET
                                            ? esk_offset_distance_estimate(item->next_offset, next)
                                            : 0);
}

/* Counts that leave out unavailable partitions are only lower bounds, so 0 means unknown. */
static struct esk_output_queue_counts output_of(const uint64_t *counts, bool is_partial) {
    return (struct esk_output_queue_counts){
        .waiting = {!is_partial || counts[WAITING] > 0, counts[WAITING]},
        .in_flight = {!is_partial || counts[IN_FLIGHT] > 0, counts[IN_FLIGHT]},
        .delayed = {!is_partial || counts[DELAYED] > 0, counts[DELAYED]},
        .archiving = {!is_partial || counts[ARCHIVING] > 0, counts[ARCHIVING]},
        .dead = {!is_partial || counts[DEAD] > 0, counts[DEAD]},
        .removed = {!is_partial || counts[REMOVED] > 0, counts[REMOVED]},
    };
}

static void write_partition(struct esk_json_writer *writer, const void *context, size_t index) {
    const struct describe_call *call = context;
    const struct esk_progress_row *row = &call->progress.rows[index];
    const bool is_partial = false;
    uint64_t counts[STATE_COUNT] = {0};
    count_row(call, index, counts);
    ESK_WRITE(writer, queue_partition,
              {.topic = row->topic,
               .partition = row->partition,
               .queue_counts = output_of(counts, is_partial)});
}

/* The dead-letter topic is a setting of the group, and its error names that topic. */
static void hide_denied(struct describe_call *call) {
    const struct esk_caller *caller = &call->request->caller;
    struct esk_queue_call *counted = &call->queue_call;
    if (esk_dead_letter_topic_is_hidden(caller, call->progress.group, counted->dead_letter_topic)) {
        counted->dead_letter_topic.size = counted->dead_letter_error.size = 0;
    }
}

static void on_backlog(struct esk_redrive_backlog *backlog) {
    const struct describe_call *call = ESK_CONTAINER(backlog, struct describe_call, backlog);
    const uint32_t unavailable = call->progress.lag.unavailable_partitions;
    uint64_t totals[STATE_COUNT] = {0};
    for (size_t i = 0; i < call->progress.row_count; i++) {
        count_row(call, i, totals);
    }
    const struct esk_output_queue_describe_response response = {
        .group = call->progress.group,
        .dead_letter_topic = esk_slice_if_any(call->queue_call.dead_letter_topic),
        .dead_letter_error = esk_slice_if_any(call->queue_call.dead_letter_error),
        .queue_counts = output_of(totals, unavailable > 0),
        /* The topic may have records that are no letters. */
        .awaiting_redrive = {backlog->is_known, backlog->is_mirrored
                                                    ? backlog->count
                                                    : ESK_MIN(backlog->count, totals[DEAD])},
        .unavailable_partitions = {unavailable > 0, unavailable},
        .partitions = {write_partition, call, call->progress.row_count},
    };
    ESK_RESPOND_IN_PIECES(call->request, 200, queue_describe_response, response);
}

static void on_counted(struct esk_rpc *rpc, enum esk_err err) {
    struct describe_call *call = ESK_CONTAINER(rpc, struct describe_call, queue_call.rpc);
    if (err != ESK_OK) {
        esk_respond_error(call->request, err, &rpc->error);
        return;
    }
    hide_denied(call);
    call->backlog = (struct esk_redrive_backlog){
        call->progress.group, call->queue_call.dead_letter_topic, .done = on_backlog};
    if (call->backlog.topic.size > 0) {
        esk_broker_redrive_backlog(call->request->broker, &call->backlog);
    } else {
        on_backlog(&call->backlog);
    }
}

static void clean_description(struct esk_request *request) {
    struct describe_call *call = esk_request_call(request, sizeof *call);
    esk_group_progress_fini(&call->progress);
}

static void on_progress(struct esk_group_progress *progress, enum esk_err err) {
    struct describe_call *call = ESK_CONTAINER(progress, struct describe_call, progress);
    struct esk_request *request = call->request;
    struct esk_arena *arena = &progress->description.arena;
    request->clean = clean_description;
    if (err != ESK_OK) {
        esk_respond_error(request, err, &progress->description.request.error);
        return;
    }
    request->response.is_unconfirmed |= progress->lag.is_unconfirmed;
    call->queue_call = (struct esk_queue_call){
        .rpc = {.arena = arena, .done = on_counted},
        .request = {progress->group, request->group_access.owner,
                    .admin = request->group_access.admin},
        .action = ESK_QUEUE_COUNT,
        .items =
            esk_arena_alloc_array(arena, progress->row_count + 1, sizeof(struct esk_queue_item)),
        .item_count = progress->row_count,
    };
    for (size_t i = 0; i < progress->row_count; i++) {
        struct esk_topic_view topic;
        if (!eski_topic_find_or_refuse(request, progress->rows[i].topic, &topic)) {
            return;
        }
        call->queue_call.items[i] =
            (struct esk_queue_item){.topic = esk_partition_group(&topic.groups, 0),
                                    .partition = progress->rows[i].partition};
    }
    esk_broker_queue_call(request->broker, &call->queue_call);
}

void eski_queue_describe_run(struct esk_request *request) {
    struct describe_call *call = esk_request_call(request, sizeof *call);
    call->progress.group = request->parameters[0];
    call->progress.caller = &request->caller;
    call->progress.done = on_progress;
    esk_broker_group_progress(request->broker, &call->progress);
}
