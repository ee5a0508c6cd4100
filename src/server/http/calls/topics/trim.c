/* SPDX-License-Identifier: Apache-2.0 */
/* POST /topics/:topic/trim. A dry run and the error of an unfinished trim return the extent, with
 * which a client can repeat the trim without deleting newer records (broker/offsets/trim.h). */
#include "broker/offsets/trim.h"
#include "base/min_max.h"
#include "server/http/calls/api_topics.h"
#include "server/http/calls/calls_private.h"

#include <stdlib.h>

struct trim_call {
    struct esk_request *request;
    struct esk_trim trim;
    char *extent;
};

static void clean_trim(struct esk_request *request) {
    struct trim_call *call = esk_request_call(request, sizeof *call);
    free(call->trim.queries.items);
    free(call->extent);
}

enum esk_err eski_topic_trim_prepare(struct esk_request *request, struct esk_error *error) {
    struct trim_call *call = esk_request_call(request, sizeof *call);
    const struct esk_input_topic_trim *input = esk_input_topic_trim(request);
    if (input->has_all + input->has_extent + input->has_offset + input->has_timestamp_ms != 1 ||
        (input->has_all && !input->all)) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "give one of offset, timestamp_ms, extent and \"all\":true");
    }
    if (input->has_extent && (input->has_partition || input->dry_run)) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "extent must be a string, and goes with neither partition nor dry_run");
    }
    call->trim.is_dry_run = input->dry_run;
    request->clean = clean_trim;
    return input->has_extent
               ? esk_trim_extent_parse(input->extent, input->topic, &call->trim, error)
               : ESK_OK;
}

static void write_range(struct esk_json_writer *writer, const void *context, size_t index) {
    const struct esk_trim *trim = context;
    const struct esk_offset_query *item = &trim->queries.items[index];
    const uint64_t start_offset =
        ESK_MAX(item->start_offset, trim->is_dry_run ? (uint64_t)item->value : 0);
    const uint64_t high_watermark = ESK_MAX(item->high_watermark, start_offset);
    ESK_WRITE(writer, partition_range,
              {.partition = item->partition,
               .start_offset = start_offset,
               .high_watermark = high_watermark});
}

static void respond_to_failure(struct trim_call *call, const struct esk_offset_query *item) {
    struct esk_request *request = call->request;
    struct esk_error error;
    enum esk_err err = esk_trim_explain(request->broker, item, &error);
    if (esk_trim_is_unfinished(item)) {
        request->error_extent = call->extent;
        esk_respond_error_text(request, err,
                               "%s. The trim may still take effect; repeat it only with its extent",
                               error.text);
    } else {
        esk_respond_error(request, err, &error);
    }
}

static void on_trimmed(struct esk_trim *trim) {
    struct trim_call *call = ESK_CONTAINER(trim, struct trim_call, trim);
    if (trim->is_settled) {
        call->extent = esk_trim_extent_format(trim->queries.items, trim->queries.count);
    }
    for (size_t i = 0; i < trim->queries.count; i++) {
        if (trim->queries.items[i].err != ESK_OK) {
            respond_to_failure(call, &trim->queries.items[i]);
            return;
        }
    }
    call->request->skips_audit = trim->is_dry_run;
    ESK_RESPOND_IN_PIECES(call->request, 200, topic_trim_response,
                          {.extent = esk_text(trim->is_dry_run ? call->extent : nullptr),
                           .partitions = {write_range, trim, trim->queries.count}});
}

static void select_partitions(struct trim_call *call) {
    struct esk_request *request = call->request;
    const struct esk_input_topic_trim *input = esk_input_topic_trim(request);
    struct esk_offset_queries *queries = &call->trim.queries;
    struct esk_topic_view topic;
    bool is_whole =
        !input->has_partition && esk_broker_topic_find(request->broker, request->target, &topic);
    /* For an unknown topic, this one query reports the error. */
    queries->count = is_whole ? topic.partition_count : 1;
    queries->items = esk_alloc(queries->count * sizeof(*queries->items));
    const int64_t offset = input->has_offset ? (int64_t)input->offset : ESK_TRIM_TO_END;
    for (uint32_t i = 0; i < queries->count; i++) {
        queries->items[i] = (struct esk_offset_query){
            .topic = request->target,
            .partition = input->has_partition ? input->partition : i,
            .kind = input->has_timestamp_ms ? ESK_OFFSET_TIME : ESK_OFFSET_END,
            .value = input->has_timestamp_ms ? (int64_t)input->timestamp_ms : offset,
        };
    }
}

void eski_topic_trim_run(struct esk_request *request) {
    struct trim_call *call = esk_request_call(request, sizeof *call);
    request->target = request->parameters[0];
    if (!call->trim.is_settled) {
        select_partitions(call);
    }
    call->trim.retry_ms = ESK_TRIM_RETRY_MS;
    call->trim.done = on_trimmed;
    esk_broker_trim(request->broker, &call->trim);
}
