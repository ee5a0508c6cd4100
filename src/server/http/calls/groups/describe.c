/* SPDX-License-Identifier: Apache-2.0 */
/* The routes that list consumer groups and describe one group with its members and partitions.
 * Responses are encoded row by row. */
#include "broker/report/groups/review.h"
#include "server/http/calls/api_groups.h"
#include "server/http/calls/calls_private.h"

#include "groups/consumer_protocol.h"
#include "model/names.h"

#include <stdlib.h>

/* A lag that leaves out unavailable partitions is only a lower bound, so 0 means unknown. */
static bool is_known(const struct esk_group_view *view, const struct esk_lag *lag,
                     bool is_partial) {
    return view->topic_count > 0 && !(is_partial && lag->records == 0);
}

static struct esk_output_lag_times times_of(const struct esk_group_view *view,
                                            const struct esk_lag *lag, bool is_partial) {
    bool has_times = is_known(view, lag, is_partial) && !lag->lacks_times;
    bool has_rates = has_times && view->has_rates;
    int64_t catch_up_ms = is_partial ? -1 : esk_lag_catch_up_ms(lag);
    return (struct esk_output_lag_times){
        .lag_ms = {has_times, lag->age_ms},
        .produced_per_s = {has_times, lag->produced_per_s},
        .consumed_per_s = {has_rates, lag->consumed_per_s},
        .catch_up_ms = {has_rates && catch_up_ms >= 0, catch_up_ms},
        .retention_percent = {has_times, lag->retention_percent},
    };
}

static struct esk_output_group_totals totals_of(const struct esk_group_view *view,
                                                const struct esk_group_lag *lag) {
    static const char *const kinds[] = {
        [ESK_GROUP_NO_MEMBERS] = nullptr,
        [ESK_GROUP_CLASSIC] = "classic",
        [ESK_GROUP_SERVER_ASSIGNED] = "served",
        [ESK_GROUP_SHARE] = "share",
    };
    static const char *const phases[] = {
        [ESK_GROUP_EMPTY] = "empty",         [ESK_GROUP_JOINING] = "joining",
        [ESK_GROUP_SYNCING] = "syncing",     [ESK_GROUP_RECONCILING] = "reconciling",
        [ESK_GROUP_NOT_READY] = "not_ready", [ESK_GROUP_STABLE] = "stable",
    };
    const bool is_partial = lag->unavailable_partitions > 0;
    uint64_t removed = 0;
    for (size_t i = 0; i < view->offset_count; i++) {
        removed += view->offsets[i].removed_records;
    }
    return (struct esk_output_group_totals){
        .kind = kinds[view->kind],
        .state = phases[view->phase],
        .lag = {is_known(view, &lag->total, is_partial), lag->total.records},
        .lag_times = times_of(view, &lag->total, is_partial),
        .removed_records = {true, removed},
        .unavailable_partitions = {is_partial, lag->unavailable_partitions},
    };
}

/* --- Listing groups --- */

struct list_call {
    struct esk_request *request;
    struct esk_group_totals totals;
    struct esk_group_review review;
    struct esk_problems problems;
};

static void clean_list(struct esk_request *request) {
    struct list_call *call = esk_request_call(request, sizeof *call);
    esk_group_totals_fini(&call->totals);
    esk_problems_fini(&call->problems);
}

static void write_topic(struct esk_json_writer *writer, const void *view, size_t index) {
    esk_json_write_text(writer, ((const struct esk_group_view *)view)->topics[index]);
}

static void write_group(struct esk_json_writer *writer, const void *context, size_t index) {
    const struct list_call *call = context;
    const struct esk_group_view *view = &call->totals.listing.groups[index];
    const struct esk_output_group_outline outline = {
        .group = esk_text(view->name),
        .members = view->member_count,
        .generation = view->generation,
        .topics = {write_topic, view, view->topic_count},
    };
    if (!call->totals.with_lags) {
        ESK_WRITE(writer, group_outline, outline);
        return;
    }
    struct esk_output_group_totals totals = totals_of(view, &call->totals.lags[index]);
    totals.has_warnings.is_set = call->totals.with_signs;
    totals.has_warnings.value = call->totals.with_signs && call->review.has_warnings[index];
    ESK_WRITE(writer, group_summary, {.group_outline = outline, .group_totals = totals});
}

static void respond_with_list(struct list_call *call, enum esk_err err) {
    struct esk_request *request = call->request;
    struct esk_group_totals *totals = &call->totals;
    request->clean = clean_list;
    if (err) {
        esk_respond_error(request, err, &totals->listing.error);
    } else {
        request->response.is_unconfirmed |=
            totals->with_lags && totals->listing.count > 0 && totals->lags[0].is_unconfirmed;
        ESK_RESPOND_IN_PIECES(request, 200, group_list_response,
                              {.groups = {write_group, call, totals->listing.count}});
    }
}

static void list_reviewed(struct esk_group_review *review) {
    respond_with_list(ESK_CONTAINER(review, struct list_call, review), ESK_OK);
}

static void listed(struct esk_group_totals *totals, enum esk_err err) {
    struct list_call *call = ESK_CONTAINER(totals, struct list_call, totals);
    struct esk_group_review *review = &call->review;
    if (err || !totals->with_signs) {
        respond_with_list(call, err);
        return;
    }
    review->views = totals->listing.groups;
    review->lags = totals->lags;
    review->count = totals->listing.count;
    review->problems = &call->problems;
    review->has_warnings =
        esk_arena_alloc_array(&totals->listing.arena, review->count, sizeof(bool));
    review->done = list_reviewed;
    esk_broker_review_groups(call->request->broker, review);
}

void eski_group_list_run(struct esk_request *request) {
    struct list_call *call = esk_request_call(request, sizeof *call);
    const struct esk_input_group_list *input = esk_input_group_list(request);
    call->review.stuck_after_ms = input->stuck_after_ms;
    call->totals.with_lags = input->totals || input->has_stuck_after_ms;
    call->totals.with_signs = input->has_stuck_after_ms;
    call->totals.caller = &request->caller;
    call->totals.done = listed;
    esk_broker_group_totals(request->broker, &call->totals);
}

/* --- Describing one group --- */

struct group_call {
    struct esk_request *request;
    struct esk_group_progress progress;
    uint64_t stuck_after_ms;
    struct esk_group_review review;
    struct esk_problems problems;
    struct esk_buffer remarks;
    /* The progress of the response. */
    struct esk_json_writer writer;
    uint32_t member;
    bool is_member_open;
    struct esk_consumer_topics held; /* The assignment of the member being written. */
    uint32_t held_position;          /* The next partition in the current topic of `held`. */
    size_t row;
};

static void clean_group(struct esk_request *request) {
    struct group_call *call = esk_request_call(request, sizeof *call);
    esk_group_progress_fini(&call->progress);
    esk_problems_fini(&call->problems);
    esk_buffer_fini(&call->remarks);
}

/* Drops the leading slash, which is there for Kafka's tools. */
static struct esk_slice plain_host(struct esk_slice host) {
    return host.size > 0 && host.data[0] == '/' ? esk_slice(host.data + 1, host.size - 1) : host;
}

/* Only admins get a client's own reason, because it can name any topic. */
static void write_rebalance(struct esk_json_writer *writer, const void *context, size_t index) {
    const struct esk_group_progress *progress = context;
    const struct esk_rebalance_event *event = &progress->description.view.signs.rebalances[index];
    ESK_WRITE(
        writer, rebalance,
        {.time_ms = event->time_ms,
         .generation = event->generation,
         .cause = esk_rebalance_cause_name(event->cause),
         .member_id = esk_slice_if_any(event->member_id),
         .client_id = esk_slice_if_any(event->client_id),
         .host = esk_slice_if_any(plain_host(event->host)),
         .reason = progress->caller->admin ? esk_slice_if_any(event->reason) : esk_text(nullptr)});
}

/* Opens the array of members. One member's assignment may need several pieces. */
static void write_head(struct esk_json_writer *writer, struct group_call *call) {
    const struct esk_group_progress *progress = &call->progress;
    const struct esk_group_view *view = &progress->description.view;
    const struct esk_broker_shard *shard = call->request->broker;
    const struct esk_slice name = esk_slice_text(view->name);
    const struct esk_output_group_totals totals = totals_of(view, &progress->lag);
    const struct esk_output_group_describe_response head = {
        .group = name,
        .kind = totals.kind,
        .state = totals.state,
        .lag = {totals.lag.is_set, totals.lag.value},
        .lag_times = totals.lag_times,
        .removed_records = totals.removed_records.value,
        .unavailable_partitions = {totals.unavailable_partitions.is_set,
                                   totals.unavailable_partitions.value},
        .generation = view->generation,
        .protocol_type = esk_slice_if_any(view->protocol_type),
        .protocol = esk_slice_if_any(view->protocol),
        .may_move = esk_broker_may_control_group(shard, progress->caller, ESK_ACL_READ, name),
        .may_delete = esk_broker_may_control_group(shard, progress->caller, ESK_ACL_DELETE, name),
        .problems = eski_problems(&call->problems),
        .unlisted_warnings = {call->problems.unlisted_count > 0, call->problems.unlisted_count},
        .remarks = eski_texts(&call->remarks),
        .rebalances = {write_rebalance, progress, view->signs.rebalance_count},
    };
    esk_json_open_object(writer);
    ESK_WRITE_MEMBERS(writer, group_describe_response, head);
    esk_json_write_key(writer, "members");
    esk_json_open_array(writer);
}

static void open_member(struct esk_json_writer *writer, const struct esk_member_view *member) {
    esk_json_open_object(writer);
    ESK_WRITE_MEMBERS(writer, group_member,
                      {.member_id = member->id,
                       .instance_id = member->instance_id,
                       .client_id = member->client_id,
                       .host = plain_host(member->host)});
    esk_json_write_key(writer, "assignment");
    esk_json_open_array(writer);
}

/* Writes the next part of a member: its fields, one assigned partition, or its closing brackets. */
static void write_of_member(struct group_call *call) {
    const struct esk_group_view *view = &call->progress.description.view;
    struct esk_json_writer *writer = &call->writer;
    struct esk_consumer_topics *held = &call->held;
    if (!call->is_member_open) {
        open_member(writer, &view->members[call->member]);
        *held =
            esk_consumer_assignment(view->protocol_type, view->members[call->member].assignment);
        call->is_member_open = true;
    } else if (call->held_position < held->partition_count) {
        const uint32_t partition = esk_consumer_partition(held, call->held_position++);
        ESK_WRITE(writer, topic_partition, {.topic = held->name, .partition = partition});
    } else if (esk_consumer_topics_next(held)) {
        bool is_shown = esk_topic_name_check(held->name, nullptr) == ESK_OK &&
                        esk_caller_sees_topic(call->progress.caller, held->name);
        call->held_position = is_shown ? 0 : held->partition_count;
    } else {
        esk_json_close_array(writer);
        esk_json_close_object(writer);
        call->is_member_open = false;
        call->member++;
    }
}

static void write_row(struct esk_json_writer *writer, const struct esk_group_view *view,
                      const struct esk_progress_row *row) {
    static const struct esk_offset_view none;
    const struct esk_offset_view *commit = row->commit != nullptr ? row->commit : &none;
    const bool is_partial = false;
    ESK_WRITE(writer, group_partition,
              {.topic = row->topic,
               .partition = row->partition,
               .member_id = row->member != nullptr ? row->member->id : esk_text(nullptr),
               .committed = {row->commit != nullptr, (int64_t)commit->offset},
               .committed_ms = {commit->time_ms > 0, commit->time_ms},
               .metadata = commit->metadata,
               .start_offset = row->start_offset,
               .high_watermark = row->high_watermark,
               .lag = row->lag.records,
               .lag_times = times_of(view, &row->lag, is_partial)});
}

static bool fill_group(struct esk_request *request, struct esk_buffer *out) {
    struct group_call *call = esk_request_call(request, sizeof *call);
    const struct esk_group_progress *progress = &call->progress;
    struct esk_json_writer *writer = &call->writer;
    writer->buffer = out;
    if (request->position++ == 0) {
        write_head(writer, call);
    }
    while (call->member < progress->description.view.member_count) {
        write_of_member(call);
        if (out->size > ESK_FILL_BYTES / 2) {
            return false;
        }
    }
    if (call->row == 0) {
        esk_json_close_array(writer);
        esk_json_write_key(writer, "partitions");
        esk_json_open_array(writer);
    }
    while (call->row < progress->row_count) {
        write_row(writer, &progress->description.view, &progress->rows[call->row++]);
        if (out->size > ESK_FILL_BYTES / 2) {
            return false;
        }
    }
    esk_json_close_array(writer);
    esk_json_close_object(writer);
    return true;
}

static void reviewed(struct esk_group_review *review) {
    struct group_call *call = ESK_CONTAINER(review, struct group_call, review);
    call->request->clean = clean_group;
    call->request->response.is_unconfirmed |= call->progress.lag.is_unconfirmed;
    esk_respond_fill(call->request, fill_group);
}

static void described(struct esk_group_progress *progress, enum esk_err err) {
    struct group_call *call = ESK_CONTAINER(progress, struct group_call, progress);
    struct esk_request *request = call->request;
    if (err) {
        request->clean = clean_group;
        esk_respond_error(request, err, &progress->description.request.error);
        return;
    }
    call->review = (struct esk_group_review){.views = &progress->description.view,
                                             .lags = &progress->lag,
                                             .count = 1,
                                             .stuck_after_ms = call->stuck_after_ms,
                                             .is_for_admin = request->caller.admin,
                                             .problems = &call->problems,
                                             .remarks = &call->remarks,
                                             .done = reviewed};
    esk_broker_review_groups(request->broker, &call->review);
}

void eski_group_describe_run(struct esk_request *request) {
    struct group_call *call = esk_request_call(request, sizeof *call);
    const struct esk_input_group_describe *input = esk_input_group_describe(request);
    call->stuck_after_ms =
        input->has_stuck_after_ms ? input->stuck_after_ms : ESK_STUCK_AFTER_MS_USUAL;
    call->progress.group = input->group;
    call->progress.caller = &request->caller;
    call->progress.done = described;
    esk_broker_group_progress(request->broker, &call->progress);
}
