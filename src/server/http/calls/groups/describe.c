/* SPDX-License-Identifier: Apache-2.0 */
/* The routes that list consumer groups and describe one group with its members and partitions.
 * Responses are encoded row by row. */
#include "broker/report/groups/review.h"
#include "server/http/calls/calls_private.h"

#include "groups/consumer_protocol.h"
#include "model/names.h"

#include <stdio.h>
#include <stdlib.h>

static void write_rate(struct esk_json_writer *writer, const char *key, bool is_known,
                       double per_s) {
    char text[32];
    snprintf(text, sizeof(text), "%.2f", per_s);
    esk_json_write_key(writer, key);
    esk_json_write_raw(writer, esk_slice_text(is_known ? text : "null"));
}

/* A lag that leaves out unavailable partitions is only a lower bound, so 0 means unknown. */
static void write_lag(struct esk_json_writer *writer, const struct esk_group_view *view,
                      const struct esk_lag *lag, bool is_partial) {
    bool is_known = view->topic_count > 0 && !(is_partial && lag->records == 0);
    bool has_times = is_known && !lag->lacks_times;
    bool has_rates = has_times && view->has_rates;
    int64_t catch_up_ms = is_partial ? -1 : esk_lag_catch_up_ms(lag);
    esk_json_add_int64_or_null(writer, "lag", is_known, lag->records);
    esk_json_add_int64_or_null(writer, "lag_ms", has_times, lag->age_ms);
    write_rate(writer, "produced_per_s", has_times, lag->produced_per_s);
    write_rate(writer, "consumed_per_s", has_rates, lag->consumed_per_s);
    esk_json_add_int64_or_null(writer, "catch_up_ms", has_rates && catch_up_ms >= 0, catch_up_ms);
    esk_json_add_int64_or_null(writer, "retention_percent", has_times, lag->retention_percent);
}

static void write_state(struct esk_json_writer *writer, const struct esk_group_view *view,
                        struct esk_group_lag lag) {
    static const char *const kinds[] = {
        [ESK_GROUP_NO_MEMBERS] = "",
        [ESK_GROUP_CLASSIC] = "classic",
        [ESK_GROUP_SERVER_ASSIGNED] = "served",
        [ESK_GROUP_SHARE] = "share",
    };
    static const char *const phases[] = {
        [ESK_GROUP_EMPTY] = "empty",         [ESK_GROUP_JOINING] = "joining",
        [ESK_GROUP_SYNCING] = "syncing",     [ESK_GROUP_RECONCILING] = "reconciling",
        [ESK_GROUP_NOT_READY] = "not_ready", [ESK_GROUP_STABLE] = "stable",
    };
    esk_json_add_string_or_null(writer, "kind", esk_slice_text(kinds[view->kind]));
    esk_json_add_string(writer, "state", esk_slice_text(phases[view->phase]));
    write_lag(writer, view, &lag.total, lag.unavailable_partitions > 0);
    uint64_t removed = 0;
    for (size_t i = 0; i < view->offset_count; i++) {
        removed += view->offsets[i].removed_records;
    }
    esk_json_add_uint64(writer, "removed_records", removed);
    if (lag.unavailable_partitions > 0) {
        esk_json_add_uint64(writer, "unavailable_partitions", lag.unavailable_partitions);
    }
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

static void write_group(struct esk_json_writer *writer, const struct list_call *call,
                        size_t position) {
    const struct esk_group_totals *totals = &call->totals;
    const struct esk_group_view *view = &totals->listing.groups[position];
    esk_json_open_object(writer);
    esk_json_add_string(writer, "group", esk_slice_text(view->name));
    esk_json_add_uint64(writer, "members", view->member_count);
    esk_json_add_uint64(writer, "generation", view->generation);
    esk_json_write_key(writer, "topics");
    esk_json_open_array(writer);
    for (uint32_t i = 0; i < view->topic_count; i++) {
        esk_json_write_text(writer, view->topics[i]);
    }
    esk_json_close_array(writer);
    if (totals->with_lags) {
        write_state(writer, view, totals->lags[position]);
    }
    if (totals->with_signs) {
        esk_json_write_key(writer, "has_warnings");
        esk_json_write_bool(writer, call->review.has_warnings[position]);
    }
    esk_json_close_object(writer);
}

static bool fill_list(struct esk_request *request, struct esk_buffer *out) {
    struct list_call *call = esk_request_call(request, sizeof *call);
    struct esk_json_writer writer = {out, .comma = request->position > 0};
    if (request->position == 0) {
        esk_buffer_append_text(out, "{\"groups\":[");
    }
    while (request->position < call->totals.listing.count) {
        write_group(&writer, call, request->position++);
        if (out->size > ESK_FILL_BYTES / 2) {
            return false;
        }
    }
    esk_buffer_append_text(out, "]}");
    return true;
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
        esk_respond_fill(request, fill_list);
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

enum esk_err eski_group_list_read(struct esk_request *request, const struct esk_json_value *,
                                  struct esk_error *error) {
    struct list_call *call = esk_request_call(request, sizeof *call);
    struct esk_query_parameter given[] = {{.name = "totals", .high = 1},
                                          {.name = "stuck_after_ms", .low = 1, .high = INT64_MAX}};
    enum esk_err err = esk_query_read(request, given, 2, error);
    call->totals.with_lags = given[0].number == 1 || given[1].is_given;
    call->totals.with_signs = given[1].is_given;
    call->review.stuck_after_ms = (uint64_t)given[1].number;
    return err;
}

void eski_group_list_run(struct esk_request *request) {
    struct list_call *call = esk_request_call(request, sizeof *call);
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
static void write_rebalances(struct esk_json_writer *writer, const struct esk_group_signs *signs,
                             bool is_admin) {
    esk_json_write_key(writer, "rebalances");
    esk_json_open_array(writer);
    for (size_t i = 0; i < signs->rebalance_count; i++) {
        const struct esk_rebalance_event *event = &signs->rebalances[i];
        esk_json_open_object(writer);
        esk_json_add_uint64(writer, "time_ms", (uint64_t)event->time_ms);
        esk_json_add_uint64(writer, "generation", event->generation);
        esk_json_add_string(writer, "cause",
                            esk_slice_text(esk_rebalance_cause_name(event->cause)));
        esk_json_add_string_or_null(writer, "member_id", event->member_id);
        esk_json_add_string_or_null(writer, "client_id", event->client_id);
        esk_json_add_string_or_null(writer, "host", plain_host(event->host));
        esk_json_add_string_or_null(writer, "reason",
                                    is_admin ? event->reason : esk_slice(nullptr, 0));
        esk_json_close_object(writer);
    }
    esk_json_close_array(writer);
}

static void write_head(struct esk_json_writer *writer, struct group_call *call) {
    const struct esk_group_progress *progress = &call->progress;
    const struct esk_group_view *view = &progress->description.view;
    esk_json_open_object(writer);
    esk_json_add_string(writer, "group", esk_slice_text(view->name));
    write_state(writer, view, progress->lag);
    esk_json_add_uint64(writer, "generation", view->generation);
    esk_json_add_string_or_null(writer, "protocol_type", view->protocol_type);
    esk_json_add_string_or_null(writer, "protocol", view->protocol);
    const struct esk_broker_shard *shard = call->request->broker;
    const struct esk_slice name = esk_slice_text(view->name);
    esk_json_write_key(writer, "may_move");
    esk_json_write_bool(writer,
                        esk_broker_may_control_group(shard, progress->caller, ESK_ACL_READ, name));
    esk_json_write_key(writer, "may_delete");
    esk_json_write_bool(
        writer, esk_broker_may_control_group(shard, progress->caller, ESK_ACL_DELETE, name));
    eski_write_problems(writer, &call->problems);
    eski_write_texts(writer, "remarks", &call->remarks);
    if (view->signs.rebalance_count > 0) {
        write_rebalances(writer, &view->signs, progress->caller->admin);
    }
    esk_json_write_key(writer, "members");
    esk_json_open_array(writer);
}

static void open_member(struct esk_json_writer *writer, const struct esk_member_view *member) {
    esk_json_open_object(writer);
    esk_json_add_string(writer, "member_id", member->id);
    esk_json_add_string(writer, "instance_id", member->instance_id);
    esk_json_add_string(writer, "client_id", member->client_id);
    esk_json_add_string(writer, "host", plain_host(member->host));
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
        esk_json_open_object(writer);
        esk_json_add_string(writer, "topic", held->name);
        esk_json_add_uint64(writer, "partition",
                            esk_consumer_partition(held, call->held_position++));
        esk_json_close_object(writer);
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
    esk_json_open_object(writer);
    esk_json_add_string(writer, "topic", row->topic);
    esk_json_add_uint64(writer, "partition", row->partition);
    esk_json_add_string(writer, "member_id",
                        row->member != nullptr ? row->member->id : esk_slice(nullptr, 0));
    esk_json_add_int64_or_null(writer, "committed", row->commit != nullptr,
                               (int64_t)commit->offset);
    esk_json_add_int64_or_null(writer, "committed_ms", commit->time_ms > 0, commit->time_ms);
    esk_json_add_string(writer, "metadata", commit->metadata);
    esk_json_add_uint64(writer, "start_offset", row->start_offset);
    esk_json_add_uint64(writer, "high_watermark", row->high_watermark);
    const bool is_partial = false;
    write_lag(writer, view, &row->lag, is_partial);
    esk_json_close_object(writer);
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

enum esk_err eski_group_describe_read(struct esk_request *request, const struct esk_json_value *,
                                      struct esk_error *error) {
    struct group_call *call = esk_request_call(request, sizeof *call);
    struct esk_query_parameter stuck = {.name = "stuck_after_ms", .low = 1, .high = INT64_MAX};
    enum esk_err err = esk_request_group(request, error);
    err = err ? err : esk_query_read(request, &stuck, 1, error);
    call->stuck_after_ms = stuck.is_given ? (uint64_t)stuck.number : ESK_STUCK_AFTER_MS_USUAL;
    return err;
}

void eski_group_describe_run(struct esk_request *request) {
    struct group_call *call = esk_request_call(request, sizeof *call);
    call->progress.group = request->parameters[0];
    call->progress.caller = &request->caller;
    call->progress.done = described;
    esk_broker_group_progress(request->broker, &call->progress);
}
