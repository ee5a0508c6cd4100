/* SPDX-License-Identifier: Apache-2.0 */
/* The route that moves a group's committed offsets. A field that does not apply to the target is
 * refused, because a mistyped "topic" or "dry_run" would move more than intended. */
#include "broker/progress/progress.h"
#include "server/http/calls/api_groups.h"
#include "server/http/calls/calls_private.h"

#include "model/names.h"

struct seek_call {
    struct esk_request *request;
    struct esk_group_seek seek;
};

static enum esk_err refuse_field(const char *name, const char *target, struct esk_error *error) {
    return esk_fail(error, ESK_ERR_INVALID, "%s does not apply to a seek to %s", name, target);
}

static enum esk_err take_moves(struct esk_request *request, struct esk_group_seek *seek,
                               struct esk_error *error) {
    const struct esk_input_group_seek *input = esk_input_group_seek(request);
    const char *other = input->has_to             ? "to"
                        : input->has_topic        ? "topic"
                        : input->has_partitions   ? "partitions"
                        : input->has_timestamp_ms ? "timestamp_ms"
                        : input->has_offset       ? "offset"
                                                  : nullptr;
    if (other != nullptr) {
        return refuse_field(other, "moves", error);
    }
    static_assert(ESK_INPUT_GROUP_SEEK_MOVES_MAX == ESK_COMMIT_BATCH_MAX);
    seek->target = ESK_SEEK_MOVES;
    seek->moves = esk_arena_alloc_array(&request->arena, input->moves.count, sizeof *seek->moves);
    if (seek->moves == nullptr) {
        return esk_request_out_of_memory(error);
    }
    for (; seek->move_count < input->moves.count; seek->move_count++) {
        const struct esk_input_offset_move *move = &input->moves.items[seek->move_count];
        if (esk_topic_name_check(move->topic, error) != ESK_OK) {
            esk_wrap(error, "moves[%zu]", seek->move_count);
            return error->code;
        }
        seek->moves[seek->move_count] = (struct esk_commit_item){
            .topic = move->topic,
            .partition = move->partition,
            .previous = move->has_from ? move->from : ESK_NO_COMMIT,
            .offset = move->to,
        };
    }
    return ESK_OK;
}

static enum esk_err take_target(const struct esk_input_group_seek *input,
                                struct esk_group_seek *seek, struct esk_error *error) {
    static const struct {
        enum esk_seek_target target;
        const char *word;
    } targets[] = {
        [ESK_INPUT_GROUP_SEEK_TO_START] = {ESK_SEEK_START, "start"},
        [ESK_INPUT_GROUP_SEEK_TO_END] = {ESK_SEEK_END, "end"},
        [ESK_INPUT_GROUP_SEEK_TO_TIME] = {ESK_SEEK_TIME, "time"},
        [ESK_INPUT_GROUP_SEEK_TO_OFFSET] = {ESK_SEEK_OFFSET, "offset"},
    };
    if (!input->has_to) {
        return esk_fail(error, ESK_ERR_INVALID, "to must be start, end, time or offset");
    }
    seek->target = targets[input->to].target;
    const bool is_time = seek->target == ESK_SEEK_TIME, is_offset = seek->target == ESK_SEEK_OFFSET;
    if ((input->has_timestamp_ms && !is_time) || (input->has_offset && !is_offset)) {
        return refuse_field(input->has_timestamp_ms && !is_time ? "timestamp_ms" : "offset",
                            targets[input->to].word, error);
    }
    if (input->has_timestamp_ms != is_time || input->has_offset != is_offset) {
        return esk_body_missing(is_time ? "timestamp_ms" : "offset", error);
    }
    seek->value = (int64_t)(is_time ? input->timestamp_ms : input->offset);
    seek->topic = input->topic;
    seek->partitions = input->partitions.items;
    seek->partition_count = input->partitions.count;
    return input->has_partitions && !input->has_topic ? esk_body_missing("topic", error) : ESK_OK;
}

enum esk_err eski_group_seek_prepare(struct esk_request *request, struct esk_error *error) {
    struct seek_call *call = esk_request_call(request, sizeof *call);
    const struct esk_input_group_seek *input = esk_input_group_seek(request);
    call->seek.is_dry_run = input->dry_run;
    call->seek.may_create = input->create;
    return input->has_moves ? take_moves(request, &call->seek, error)
                            : take_target(input, &call->seek, error);
}

/* --- The response to a seek --- */

static void clean_seek(struct esk_request *request) {
    struct seek_call *call = esk_request_call(request, sizeof *call);
    esk_group_seek_fini(&call->seek);
}

static void write_move(struct esk_json_writer *writer, const void *moves, size_t index) {
    const struct esk_commit_item *move = (const struct esk_commit_item *)moves + index;
    ESK_WRITE(writer, offset_move,
              {.topic = move->topic,
               .partition = move->partition,
               .from = {move->previous != ESK_NO_COMMIT, move->previous},
               .to = move->offset});
}

static void moved(struct esk_group_seek *seek, enum esk_err err) {
    struct esk_request *request = ESK_CONTAINER(seek, struct seek_call, seek)->request;
    request->clean = clean_seek;
    if (err) {
        request->error_resource = seek->lacks_group ? "group" : nullptr;
        esk_respond_error(request, err, &seek->error);
    } else {
        for (size_t i = 0; i < seek->move_count; i++) {
            eski_note_unconfirmed(request, seek->moves[i].topic, seek->moves[i].partition);
        }
        if (seek->repeats_jobs) {
            esk_request_warn(request, "the seek makes the queue deliver every job from the new "
                                      "offsets on, even a finished or cancelled one");
        }
        ESK_RESPOND_IN_PIECES(request, 200, group_seek_response,
                              {.group = seek->group,
                               .dry_run = seek->is_dry_run,
                               .created = {seek->is_created, true},
                               .moves = {write_move, seek->moves, seek->move_count}});
    }
}

void eski_group_seek_run(struct esk_request *request) {
    struct seek_call *call = esk_request_call(request, sizeof *call);
    struct esk_group_seek *seek = &call->seek;
    if (seek->topic.size > 0 && !esk_request_authorize(request, seek->topic)) {
        return;
    }
    for (size_t i = 0; i < seek->move_count; i++) {
        if (!esk_request_authorize(request, seek->moves[i].topic)) {
            return;
        }
    }
    seek->group = request->parameters[0];
    seek->caller = &request->caller;
    seek->done = moved;
    request->skips_audit = seek->is_dry_run;
    esk_broker_group_seek(request->broker, seek);
}
