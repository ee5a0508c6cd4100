/* SPDX-License-Identifier: Apache-2.0 */
/* The route that moves a group's committed offsets. A field that does not apply to the target is
 * refused, because a mistyped "topic" or "dry_run" would move more than intended. */
#include "broker/progress/progress.h"
#include "server/http/calls/calls_private.h"

#include "model/limits.h"
#include "model/names.h"

#include <stdcountof.h>

struct seek_call {
    struct esk_request *request;
    struct esk_group_seek seek;
};

static const struct target {
    const char *word;
    const char *field; /* The body field with the target's value, or nullptr. */
} targets[] = {
    [ESK_SEEK_START] = {"start", nullptr},
    [ESK_SEEK_END] = {"end", nullptr},
    [ESK_SEEK_TIME] = {"time", "timestamp_ms"},
    [ESK_SEEK_OFFSET] = {"offset", "offset"},
};

static enum esk_err read_number(const struct esk_json_value *object, const char *name, int64_t high,
                                int64_t *number, struct esk_error *error) {
    struct esk_json_value value;
    return esk_json_find(object, name, &value)
               ? esk_body_integer(name, &value, 0, high, number, error)
               : esk_body_missing(name, error);
}

static enum esk_err read_topic(struct esk_request *request, const struct esk_json_value *object,
                               struct esk_slice *topic, struct esk_error *error) {
    struct esk_json_value value;
    if (!esk_json_find(object, "topic", &value)) {
        return esk_body_missing("topic", error);
    }
    enum esk_err err = esk_body_text("topic", &value, topic, error);
    err = err ? err : esk_topic_name_check(*topic, error);
    return err ? err : esk_request_keep(request, topic, error);
}

static enum esk_err read_move(struct esk_request *request, const struct esk_json_value *object,
                              struct esk_commit_item *move, struct esk_error *error) {
    struct esk_json_value value;
    struct esk_slice topic = {0};
    int64_t partition = 0;
    int64_t from = (int64_t)ESK_NO_COMMIT;
    int64_t to = 0;
    if (object->type != ESK_JSON_OBJECT) {
        return esk_fail(error, ESK_ERR_INVALID, "must be an object");
    }
    enum esk_err err = esk_body_check(
        "", object, (const char *[]){"topic", "partition", "from", "to", nullptr}, error);
    err = err ? err : read_topic(request, object, &topic, error);
    err = err ? err : read_number(object, "partition", INT32_MAX, &partition, error);
    err = err ? err : read_number(object, "to", INT64_MAX, &to, error);
    if (!esk_json_find(object, "from", &value) || value.type != ESK_JSON_NULL) {
        err = err ? err : read_number(object, "from", INT64_MAX, &from, error);
    }
    *move = (struct esk_commit_item){
        .topic = topic,
        .partition = (uint32_t)partition,
        .previous = (uint64_t)from,
        .offset = (uint64_t)to,
    };
    return err;
}

static enum esk_err read_moves(struct seek_call *call, const struct esk_json_value *array,
                               struct esk_error *error) {
    struct esk_group_seek *seek = &call->seek;
    if (array->type != ESK_JSON_ARRAY || esk_json_count(array) > ESK_COMMIT_BATCH_MAX) {
        return esk_fail(error, ESK_ERR_INVALID, "moves must be an array of at most %d objects",
                        ESK_COMMIT_BATCH_MAX);
    }
    seek->target = ESK_SEEK_MOVES;
    seek->moves =
        esk_arena_alloc_array(&call->request->arena, esk_json_count(array), sizeof(*seek->moves));
    if (seek->moves == nullptr) {
        return esk_request_out_of_memory(error);
    }
    struct esk_json_iterator each = esk_json_each(array);
    struct esk_json_value element;
    for (; esk_json_next_element(&each, &element); seek->move_count++) {
        enum esk_err err =
            read_move(call->request, &element, &seek->moves[seek->move_count], error);
        if (err) {
            esk_wrap(error, "moves[%zu]", seek->move_count);
            return err;
        }
    }
    return ESK_OK;
}

static enum esk_err read_partitions(struct seek_call *call, const struct esk_json_value *array,
                                    struct esk_error *error) {
    size_t count = array->type == ESK_JSON_ARRAY ? esk_json_count(array) : 0;
    if (count == 0 || count > ESK_TOPIC_PARTITIONS_MAX) {
        return esk_fail(error, ESK_ERR_INVALID, "partitions must be an array of 1 to %d numbers",
                        ESK_TOPIC_PARTITIONS_MAX);
    }
    uint32_t *partitions = esk_arena_alloc_array(&call->request->arena, count, sizeof(*partitions));
    if (partitions == nullptr) {
        return esk_request_out_of_memory(error);
    }
    struct esk_json_iterator each = esk_json_each(array);
    struct esk_json_value element;
    enum esk_err err = ESK_OK;
    while (err == ESK_OK && esk_json_next_element(&each, &element)) {
        int64_t partition = 0;
        err = esk_body_integer("partitions[]", &element, 0, INT32_MAX, &partition, error);
        partitions[call->seek.partition_count++] = (uint32_t)partition;
    }
    call->seek.partitions = partitions;
    return err;
}

static const struct target *find_target(const struct esk_json_value *body) {
    struct esk_json_value value;
    bool is_text = esk_json_find(body, "to", &value) && value.type == ESK_JSON_STRING;
    for (size_t i = 0; is_text && i < countof(targets); i++) {
        if (esk_slice_equal(value.string, esk_slice_text(targets[i].word))) {
            return &targets[i];
        }
    }
    return nullptr;
}

/* Refuses the fields of the nullptr-terminated list, except `allowed`, which may be nullptr. */
static enum esk_err refuse_others(const struct esk_json_value *body, const char *const *names,
                                  const char *allowed, const char *target,
                                  struct esk_error *error) {
    for (struct esk_json_value value; *names != nullptr; names++) {
        if (esk_body_find(body, *names, &value) && (!allowed || strcmp(*names, allowed) != 0)) {
            return esk_fail(error, ESK_ERR_INVALID, "%s does not apply to a seek to %s", *names,
                            target);
        }
    }
    return ESK_OK;
}

static enum esk_err read_target(struct seek_call *call, const struct esk_json_value *body,
                                struct esk_error *error) {
    const struct target *target = find_target(body);
    if (target == nullptr) {
        return esk_fail(error, ESK_ERR_INVALID, "to must be start, end, time or offset");
    }
    call->seek.target = (enum esk_seek_target)(target - targets);
    enum esk_err err = refuse_others(body, (const char *[]){"timestamp_ms", "offset", nullptr},
                                     target->field, target->word, error);
    if (err == ESK_OK && target->field != nullptr) {
        err = read_number(body, target->field, INT64_MAX, &call->seek.value, error);
    }
    struct esk_json_value value;
    if (err == ESK_OK && esk_json_find(body, "partitions", &value)) {
        err = read_partitions(call, &value, error);
    }
    if (err == ESK_OK && (call->seek.partition_count > 0 || esk_json_find(body, "topic", &value))) {
        err = read_topic(call->request, body, &call->seek.topic, error);
    }
    return err;
}

enum esk_err eski_group_seek_read(struct esk_request *request, const struct esk_json_value *body,
                                  struct esk_error *error) {
    static const char *const flags[] = {"dry_run", "create"};
    struct seek_call *call = esk_request_call(request, sizeof *call);
    struct esk_json_value value;
    enum esk_err err = esk_request_group(request, error);
    if (err) {
        return err;
    }
    bool *const switches[] = {&call->seek.is_dry_run, &call->seek.may_create};
    for (size_t i = 0; i < 2; i++) {
        if (esk_json_find(body, flags[i], &value)) {
            if (value.type != ESK_JSON_BOOL) {
                return esk_fail(error, ESK_ERR_INVALID, "%s must be true or false", flags[i]);
            }
            *switches[i] = value.boolean;
        }
    }
    if (!esk_body_find(body, "moves", &value)) {
        return read_target(call, body, error);
    }
    err = refuse_others(
        body, (const char *[]){"to", "topic", "partitions", "timestamp_ms", "offset", nullptr},
        nullptr, "moves", error);
    return err ? err : read_moves(call, &value, error);
}

/* --- The response to a seek --- */

static void clean_seek(struct esk_request *request) {
    struct seek_call *call = esk_request_call(request, sizeof *call);
    esk_group_seek_fini(&call->seek);
}

static void write_move(struct esk_json_writer *writer, const struct esk_commit_item *move) {
    esk_json_open_object(writer);
    esk_json_write_key(writer, "topic");
    esk_json_write_string(writer, move->topic);
    esk_json_write_key(writer, "partition");
    esk_json_write_uint64(writer, move->partition);
    esk_json_write_key(writer, "from");
    if (move->previous == ESK_NO_COMMIT) {
        esk_json_write_null(writer);
    } else {
        esk_json_write_uint64(writer, move->previous);
    }
    esk_json_write_key(writer, "to");
    esk_json_write_uint64(writer, move->offset);
    esk_json_close_object(writer);
}

static bool fill_moves(struct esk_request *request, struct esk_buffer *out) {
    struct seek_call *call = esk_request_call(request, sizeof *call);
    struct esk_json_writer writer = {out, .comma = request->position > 0};
    if (request->position == 0) {
        esk_json_open_object(&writer);
        esk_json_write_key(&writer, "group");
        esk_json_write_string(&writer, call->seek.group);
        esk_json_write_key(&writer, "dry_run");
        esk_json_write_bool(&writer, call->seek.is_dry_run);
        if (call->seek.is_created) {
            esk_json_write_key(&writer, "created");
            esk_json_write_bool(&writer, true);
        }
        esk_json_write_key(&writer, "moves");
        esk_json_open_array(&writer);
    }
    while (request->position < call->seek.move_count) {
        write_move(&writer, &call->seek.moves[request->position++]);
        if (out->size > ESK_FILL_BYTES / 2) {
            return false;
        }
    }
    esk_json_close_array(&writer);
    esk_json_close_object(&writer);
    return true;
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
        esk_respond_fill(request, fill_moves);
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
