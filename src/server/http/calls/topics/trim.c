/* SPDX-License-Identifier: Apache-2.0 */
/* POST /topics/:topic/trim advances log start offsets in two rounds: first it finds each
 * partition's new start, then it trims. So an offset that is out of range for one partition leaves
 * all partitions unchanged. */
#include "broker/offsets/queries.h"
#include "server/http/calls/calls_private.h"

#include <stdlib.h>

struct trim_call {
    struct esk_request *request;
    struct esk_offset_queries queries;
    int64_t partition, offset, timestamp_ms; /* -1 if not given. */
};

static enum esk_err read_optional(const struct esk_json_value *body, const char *name, int64_t high,
                                  int64_t *number, struct esk_error *error) {
    struct esk_json_value value;
    *number = -1;
    return esk_json_find(body, name, &value)
               ? esk_body_integer(name, &value, 0, high, number, error)
               : ESK_OK;
}

enum esk_err eski_topic_trim_read(struct esk_request *request, const struct esk_json_value *body,
                                  struct esk_error *error) {
    static const char *const known[] = {"partition", "offset", "timestamp_ms", "all", NULL};
    struct trim_call *call = esk_request_call(request, sizeof *call);
    struct esk_json_value all;
    enum esk_err err = esk_request_topic(request, error);
    err = err ? err : esk_body_object(body, error);
    err = err ? err : esk_body_check("", body, known, error);
    err = err ? err : read_optional(body, "partition", INT32_MAX, &call->partition, error);
    err = err ? err : read_optional(body, "offset", INT64_MAX, &call->offset, error);
    err = err ? err : read_optional(body, "timestamp_ms", INT64_MAX, &call->timestamp_ms, error);
    if (err) {
        return err;
    }
    bool has_all = esk_json_find(body, "all", &all);
    if (has_all + (call->offset >= 0) + (call->timestamp_ms >= 0) != 1 ||
        (has_all && (all.type != ESK_JSON_BOOL || !all.boolean))) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "give one of offset, timestamp_ms and \"all\":true");
    }
    return ESK_OK;
}

static void clean_trim(struct esk_request *request) {
    struct trim_call *call = esk_request_call(request, sizeof *call);
    free(call->queries.items);
}

static bool fill_starts(struct esk_request *request, struct esk_buffer *out) {
    struct trim_call *call = esk_request_call(request, sizeof *call);
    struct esk_json_writer writer = esk_json_writer(out);
    if (request->position == 0) {
        esk_json_open_object(&writer);
        esk_json_write_key(&writer, "partitions");
        esk_json_open_array(&writer);
    }
    writer.comma = request->position > 0;
    for (; request->position < call->queries.count; request->position++) {
        const struct esk_offset_query *query = &call->queries.items[request->position];
        if (out->size + 256 > ESK_FILL_BYTES) {
            return false;
        }
        esk_json_open_object(&writer);
        esk_json_write_key(&writer, "partition");
        esk_json_write_uint64(&writer, query->partition);
        esk_json_write_key(&writer, "start_offset");
        esk_json_write_uint64(&writer, query->start_offset);
        esk_json_write_key(&writer, "high_watermark");
        esk_json_write_uint64(&writer, query->high_watermark);
        esk_json_close_object(&writer);
    }
    esk_json_close_array(&writer);
    esk_json_close_object(&writer);
    return true;
}

/* Responds with the first failed query's error and returns true. Returns false if no query
 * failed. */
static bool respond_first_error(struct trim_call *call) {
    struct esk_error error;
    for (size_t i = 0; i < call->queries.count; i++) {
        const struct esk_offset_query *query = &call->queries.items[i];
        if (query->err != ESK_OK) {
            esk_respond_error(call->request,
                              esk_offset_query_explain(call->request->broker, query, &error),
                              &error);
            return true;
        }
    }
    return false;
}

static void all_trimmed(struct esk_offset_queries *queries) {
    struct trim_call *call = ESK_CONTAINER(queries, struct trim_call, queries);
    if (respond_first_error(call)) {
        return;
    }
    if (queries->is_provisional) { /* Only now does the leader know all committed records. */
        free(queries->items);
        eski_topic_trim_run(call->request);
    } else {
        esk_respond_fill(call->request, fill_starts);
    }
}

static void starts_found(struct esk_offset_queries *queries) {
    struct trim_call *call = ESK_CONTAINER(queries, struct trim_call, queries);
    for (size_t i = 0; i < queries->count; i++) {
        struct esk_offset_query *query = &queries->items[i];
        query->kind = ESK_OFFSET_TRIM;
        query->value = call->offset >= 0 ? call->offset : (int64_t)query->offset;
        if (query->err == ESK_OK && call->offset > (int64_t)query->high_watermark) {
            query->err = ESK_ERR_OUT_OF_RANGE;
        }
    }
    if (!respond_first_error(call)) {
        queries->done = all_trimmed;
        esk_broker_query_offsets(call->request->broker, queries);
    }
}

void eski_topic_trim_run(struct esk_request *request) {
    struct trim_call *call = esk_request_call(request, sizeof *call);
    struct esk_offset_queries *queries = &call->queries;
    struct esk_topic_view topic;
    request->target = request->parameters[0];
    bool is_whole =
        call->partition < 0 && esk_broker_topic_find(request->broker, request->target, &topic);
    /* For an unknown topic, this one query reports the error. */
    queries->count = is_whole ? topic.partition_count : 1;
    queries->items = esk_alloc(queries->count * sizeof(*queries->items));
    for (uint32_t i = 0; i < queries->count; i++) {
        queries->items[i] = (struct esk_offset_query){
            .topic = request->target,
            .partition = call->partition < 0 ? i : (uint32_t)call->partition,
            .kind = call->timestamp_ms >= 0 ? ESK_OFFSET_TIME : ESK_OFFSET_END,
            .value = call->timestamp_ms >= 0 ? call->timestamp_ms : call->offset,
        };
    }
    request->clean = clean_trim;
    queries->prepares_trim = true;
    queries->is_provisional = false;
    queries->done = starts_found;
    esk_broker_query_offsets(request->broker, queries);
}
