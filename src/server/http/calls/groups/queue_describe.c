/* SPDX-License-Identifier: Apache-2.0 */
/* GET /groups/:group/queue counts a share group's records by state, in the topics that the caller
 * may read. It gets the partitions and their offsets as GET /groups/:group does, and then asks the
 * coordinator for the counts. */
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
static void write_counts(struct esk_json_writer *writer, const uint64_t *counts, bool is_partial) {
    static const char *const names[STATE_COUNT] = {"waiting",   "in_flight", "delayed",
                                                   "archiving", "dead",      "removed"};
    for (size_t i = 0; i < STATE_COUNT; i++) {
        esk_json_write_key(writer, names[i]);
        if (is_partial && counts[i] == 0) {
            esk_json_write_null(writer);
        } else {
            esk_json_write_uint64(writer, counts[i]);
        }
    }
}

static void write_head(const struct describe_call *call, struct esk_json_writer *writer) {
    uint64_t totals[STATE_COUNT] = {0};
    for (size_t i = 0; i < call->progress.row_count; i++) {
        count_row(call, i, totals);
    }
    esk_json_open_object(writer);
    esk_json_add_string_or_null(writer, "group", call->progress.group);
    esk_json_add_string_or_null(writer, "dead_letter_topic", call->queue_call.dead_letter_topic);
    esk_json_add_string_or_null(writer, "dead_letter_error", call->queue_call.dead_letter_error);
    write_counts(writer, totals, call->progress.lag.unavailable_partitions > 0);
    esk_json_write_key(writer, "awaiting_redrive");
    if (call->backlog.is_known) { /* The topic may have records that are no letters. */
        esk_json_write_uint64(writer, ESK_MIN(call->backlog.count, totals[DEAD]));
    } else {
        esk_json_write_null(writer);
    }
    if (call->progress.lag.unavailable_partitions > 0) {
        esk_json_add_uint64(writer, "unavailable_partitions",
                            call->progress.lag.unavailable_partitions);
    }
    esk_json_write_key(writer, "partitions");
    esk_json_open_array(writer);
}

static bool fill_counts(struct esk_request *request, struct esk_buffer *out) {
    const struct describe_call *call = esk_request_call(request, sizeof *call);
    struct esk_json_writer writer = {out, .comma = request->position > 0};
    if (request->position == 0) {
        write_head(call, &writer);
    }
    while (request->position < call->progress.row_count) {
        const struct esk_progress_row *row = &call->progress.rows[request->position];
        uint64_t counts[STATE_COUNT] = {0};
        count_row(call, request->position++, counts);
        esk_json_open_object(&writer);
        esk_json_add_string_or_null(&writer, "topic", row->topic);
        esk_json_add_uint64(&writer, "partition", row->partition);
        const bool is_partial = false;
        write_counts(&writer, counts, is_partial);
        esk_json_close_object(&writer);
        if (out->size > ESK_FILL_BYTES / 2) {
            return false;
        }
    }
    esk_buffer_append_text(out, "]}");
    return true;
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
    esk_respond_fill(ESK_CONTAINER(backlog, struct describe_call, backlog)->request, fill_counts);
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
