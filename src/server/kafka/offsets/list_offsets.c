/* SPDX-License-Identifier: Apache-2.0 */
/* ListOffsets (search by timestamp, KIP-79). Under read_committed, the log ends at the last stable
 * offset. */
#include "server/kafka/offsets/queries_private.h"

#include "broker/progress/fetch_positions.h"

#include <stdcountof.h>

typedef struct esk_kafka_list_offsets_response_list_offsets_partition_response partition_answer;
typedef struct esk_kafka_list_offsets_request_list_offsets_partition asked_partition;

/* The meanings of the special timestamps -1, -2 and so on, in that order. */
static const struct special_time {
    int16_t since_version;
    enum esk_offset_kind kind;
} special_times[] = {
    {0, ESK_OFFSET_END},          /* latest */
    {0, ESK_OFFSET_START},        /* earliest */
    {7, ESK_OFFSET_LARGEST_TIME}, /* largest timestamp, KIP-734 */
    {8, ESK_OFFSET_LOCAL_START},  /* earliest local, KIP-405 */
    {9, ESK_OFFSET_REMOTE_LAST},  /* latest tiered, KIP-1005 */
    {11, ESK_OFFSET_REMOTE_END},  /* earliest pending upload, KIP-1023 */
};
#define SPECIAL_TIMES ((int64_t)(countof(special_times)))
#define EPOCHS_SINCE_VERSION 4
#define READ_COMMITTED 1

static const struct special_time *special_time_of(int64_t timestamp) {
    return timestamp < 0 && timestamp >= -SPECIAL_TIMES ? &special_times[-timestamp - 1] : nullptr;
}

static struct esk_offset_query query_of(const struct esk_kafka_call *call,
                                        const asked_partition *asked) {
    const int16_t version = call->version;
    const struct special_time *special = special_time_of(asked->timestamp);
    struct esk_offset_query query = {
        .partition = (uint32_t)asked->partition_index,
        .kind = special == nullptr ? ESK_OFFSET_TIME : special->kind,
        .value = asked->timestamp,
        .checks_epoch = version >= EPOCHS_SINCE_VERSION,
        .current_epoch = asked->current_leader_epoch,
    };
    if (query.kind == ESK_OFFSET_START && version >= EPOCHS_SINCE_VERSION) {
        /* Query the end of epoch -1 instead, which yields the log start offset together with its
         * leader epoch. */
        query.kind = ESK_OFFSET_EPOCH_END;
        query.value = -1;
    }
    if (asked->timestamp < 0 && (special == nullptr || version < special->since_version)) {
        query.err = ESK_ERR_UNSUPPORTED;
    }
    return query;
}

/* Fills in a version 0 response, which lists offsets in descending order without timestamps: the
 * offset found, then the log start offset. */
static void list_old_style(struct esk_kafka_call *call, const asked_partition *asked,
                           const struct esk_offset_query *result, partition_answer *answer) {
    int64_t *offsets = esk_kafka_alloc(call, 2, sizeof(*offsets));
    offsets[0] = (int64_t)result->offset;
    offsets[1] = (int64_t)result->start_offset;
    answer->old_style_offsets.items = offsets;
    answer->old_style_offsets.count =
        (asked->max_num_offsets > 0) + (asked->max_num_offsets > 1 && offsets[1] < offsets[0]);
}

static partition_answer listed_offset(struct esk_kafka_call *call, const asked_partition *asked,
                                      const struct esk_offset_query *result) {
    partition_answer answer = {
        .partition_index = asked->partition_index,
        .error_code = eski_offset_queries_code(call, result),
        .timestamp = -1,
        .offset = -1,
        .leader_epoch = -1,
    };
    if (result->err != ESK_OK) {
        return answer;
    }
    const struct esk_kafka_list_offsets_request *request = call->request;
    bool is_unstable =
        request->isolation_level == READ_COMMITTED && result->offset >= result->stable_offset;
    if (is_unstable &&
        (result->kind == ESK_OFFSET_TIME || result->kind == ESK_OFFSET_LARGEST_TIME)) {
        return answer;
    }
    if (call->version == 0) {
        list_old_style(call, asked, result, &answer);
    } else if (result->is_found) {
        answer.timestamp = result->timestamp_ms;
        answer.offset =
            (int64_t)(result->kind == ESK_OFFSET_EPOCH_END ? result->start_offset : result->offset);
        if (is_unstable && result->kind == ESK_OFFSET_END) {
            answer.offset = (int64_t)result->stable_offset;
        }
        if (result->kind == ESK_OFFSET_END) {
            esk_fetch_reader_note_end(esk_kafka_fetch_reader(call), result->group_id,
                                      (uint64_t)answer.offset);
        }
        answer.leader_epoch = call->version >= EPOCHS_SINCE_VERSION ? result->leader_epoch : -1;
    }
    return answer;
}

static void answer_list_offsets(struct esk_kafka_call *call, struct esk_offset_query *results) {
    const struct esk_kafka_list_offsets_request *request = call->request;
    struct esk_kafka_list_offsets_response response = {};
    ESKI_OFFSET_QUERIES_ANSWER(call, request->topics, name, results, response.topics,
                               listed_offset);
    esk_kafka_answer(call, &response);
}

void esk_kafka_list_offsets(struct esk_kafka_call *call) {
    const struct esk_kafka_list_offsets_request *request = call->request;
    ESKI_OFFSET_QUERIES_ADD(call, request->topics, name, query_of);
    eski_offset_queries_refuse_repeats(call);
    eski_offset_queries_send(call, answer_list_offsets);
}
