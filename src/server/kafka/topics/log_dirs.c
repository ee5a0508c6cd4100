/* SPDX-License-Identifier: Apache-2.0 */
/* DescribeLogDirs and AlterReplicaLogDirs (KIP-113). The data directory is the only log directory.
 */
#include "server/kafka/topics/topics_private.h"

#include "base/map.h"
#include "platform/file.h"
#include "server/kafka/protocol/topic_lookup.h"

typedef struct esk_kafka_describe_log_dirs_request_describable_log_dir_topic asked_topic;
typedef struct esk_kafka_describe_log_dirs_response_describe_log_dirs_result response_folder;
typedef struct esk_kafka_describe_log_dirs_response_describe_log_dirs_topic response_topic;
typedef struct esk_kafka_describe_log_dirs_response_describe_log_dirs_partition response_partition;

static const char *data_folder(const struct esk_kafka_call *call) {
    return esk_broker_shard_options(call->broker)->data_folder;
}

/* Adds the Raft group id of each requested partition to the set `groups`. */
static void collect_asked(const struct esk_kafka_call *call, struct esk_u64_map *groups) {
    const struct esk_kafka_describe_log_dirs_request *request = call->request;
    for (int32_t t = 0; t < request->topics.count; t++) {
        const asked_topic *topic = &request->topics.items[t];
        struct esk_topic_view view = {0};
        (void)esk_kafka_find_topic(call, topic->topic, &view);
        for (int32_t p = 0; p < topic->partitions.count; p++) {
            uint32_t partition = (uint32_t)topic->partitions.items[p];
            if (partition < view.partition_count) {
                esk_u64_map_put(groups, esk_partition_group(&view.groups, partition), groups);
            }
        }
    }
}

/* Returns the sizes of the topic's partitions that are in `asked`, or of all if `asked` is nullptr.
 */
static response_topic fill_sizes(struct esk_kafka_call *call, const struct eski_listed_topic *topic,
                                 const struct esk_u64_map *asked) {
    response_partition *partitions = esk_kafka_alloc(call, topic->count, sizeof(*partitions));
    response_topic reported = {.name = topic->name, .partitions = {partitions, 0}};
    for (uint32_t p = 0; p < topic->count; p++) {
        if (topic->rows[p].is_found &&
            (asked == nullptr || esk_u64_map_get(asked, topic->rows[p].group_id) != nullptr)) {
            partitions[reported.partitions.count++] =
                (response_partition){.partition_index = (int32_t)p,
                                     .partition_size = (int64_t)topic->rows[p].stats.size_bytes};
        }
    }
    return reported;
}

static void answer_sizes(struct eski_topic_listing *listing) {
    struct esk_kafka_call *call = listing->call;
    const struct esk_kafka_describe_log_dirs_request *request = call->request;
    response_folder *folder = call->state;
    response_topic *topics = esk_kafka_alloc(call, (size_t)listing->count, sizeof(*topics));
    struct esk_u64_map asked;
    esk_u64_map_init(&asked);
    collect_asked(call, &asked);
    folder->topics.items = topics;
    for (int32_t t = 0; t < listing->count; t++) {
        response_topic reported =
            fill_sizes(call, &listing->topics[t], request->topics.count < 0 ? nullptr : &asked);
        if (reported.partitions.count > 0) {
            topics[folder->topics.count++] = reported;
        }
    }
    esk_u64_map_fini(&asked);
    const struct esk_kafka_describe_log_dirs_response response = {.results = {folder, 1}};
    esk_kafka_answer(call, &response);
}

/* Reads the disk's total and free space. Runs on a helper thread, because it may block. */
static void measure_disk(struct esk_kafka_call *call) {
    response_folder *folder = call->state;
    uint64_t free_bytes, total_bytes;
    struct esk_error error;
    if (esk_path_space(call->options->platform, data_folder(call), &free_bytes, &total_bytes,
                       &error) == ESK_OK &&
        total_bytes > 0) {
        folder->total_bytes = (int64_t)total_bytes;
        folder->usable_bytes = (int64_t)free_bytes;
    }
}

static void collect_sizes(struct esk_kafka_call *call) {
    eski_listing_collect(eski_listing_with_internal(call), answer_sizes);
}

void esk_kafka_describe_log_dirs(struct esk_kafka_call *call) {
    response_folder *folder = esk_kafka_alloc(call, 1, sizeof(*folder));
    *folder = (response_folder){
        .log_dir = esk_slice_text(data_folder(call)), .total_bytes = -1, .usable_bytes = -1};
    call->state = folder;
    esk_kafka_defer(call, ESK_WORK_ADMIN, measure_disk, collect_sizes);
}

/* --- AlterReplicaLogDirs --- */

typedef struct esk_kafka_alter_replica_log_dirs_request_alter_replica_log_dir target_folder;
typedef struct esk_kafka_alter_replica_log_dirs_request_alter_replica_log_dir_topic moved_topic;
typedef struct esk_kafka_alter_replica_log_dirs_response_alter_replica_log_dir_topic_result
    topic_move;
typedef struct esk_kafka_alter_replica_log_dirs_response_alter_replica_log_dir_partition_result
    partition_move;

static void move_topic(struct esk_kafka_call *call, struct esk_slice path, const moved_topic *topic,
                       topic_move *move) {
    struct eski_outcome outcome = eski_require_cluster(call);
    if (outcome.code == 0 && !esk_slice_equal(path, esk_slice_text(data_folder(call)))) {
        outcome = eski_outcome_refused(
            call, ESK_KAFKA_ERR_LOG_DIR_NOT_FOUND,
            "the path is not this node's data directory, and a node has only one");
    }
    partition_move *moves = ESK_KAFKA_ITEMS(call, move->partitions, topic->partitions.count);
    move->topic_name = topic->name;
    for (int32_t p = 0; p < topic->partitions.count; p++) {
        moves[p].partition_index = topic->partitions.items[p];
        moves[p].error_code = outcome.code;
        if (outcome.code == 0) {
            moves[p].error_code =
                eski_require_partition(call, topic->name, moves[p].partition_index).code;
        }
    }
}

void esk_kafka_alter_replica_log_dirs(struct esk_kafka_call *call) {
    const struct esk_kafka_alter_replica_log_dirs_request *request = call->request;
    struct esk_kafka_alter_replica_log_dirs_response response = {0};
    int32_t count = 0;
    for (int32_t f = 0; f < request->dirs.count; f++) {
        count += request->dirs.items[f].topics.count;
    }
    topic_move *move = ESK_KAFKA_ITEMS(call, response.results, count);
    for (int32_t f = 0; f < request->dirs.count; f++) {
        const target_folder *folder = &request->dirs.items[f];
        for (int32_t t = 0; t < folder->topics.count; t++) {
            move_topic(call, folder->path, &folder->topics.items[t], move++);
        }
    }
    esk_kafka_answer(call, &response);
}
