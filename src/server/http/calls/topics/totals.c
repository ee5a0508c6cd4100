/* SPDX-License-Identifier: Apache-2.0 */
/* The routes that list topics, optionally with totals, and a sorted page of one topic's
 * partitions. */
#include "broker/report/topic_stats.h"
#include "server/http/calls/api_topics.h"
#include "server/http/calls/calls_private.h"

#include <stdlib.h>

#define PARTITIONS_DEFAULT 100

/* The fields of a partition row, each of which can be the sort key. */
enum column { PARTITION, LEADER, START, END, RECORDS, SIZE, SEGMENTS, RECORDS_IN, COLUMN_COUNT };
static const char *const column_names[COLUMN_COUNT] = {
    "partition",   "leader",     "start_offset", "high_watermark",
    "records_max", "size_bytes", "segments",     "records_in"};

struct totals_call {
    struct esk_request *request;
    struct esk_topic_stats topic_stats;
    uint64_t from, count;
    enum column sort;
    bool is_descending;
};

static void clean_totals(struct esk_request *request) {
    struct totals_call *call = esk_request_call(request, sizeof *call);
    esk_topic_stats_fini(&call->topic_stats);
}

static void count(struct totals_call *call, void (*done)(struct esk_topic_stats *topic_stats)) {
    call->request->clean = clean_totals;
    call->topic_stats.caller = &call->request->caller;
    call->topic_stats.spans_cluster = true;
    call->topic_stats.done = done;
    struct esk_broker_shard *shard = call->request->broker;
    if (esk_request_charge(call->request,
                           esk_broker_topic_stats_bytes(shard, &call->topic_stats))) {
        esk_broker_collect_topic_stats(shard, &call->topic_stats);
    }
}

/* What the summary of one topic points to. */
struct scratch {
    struct eski_topic_faults faults;
    struct esk_buffer leaderless, policy;
};

static void scratch_fini(struct scratch *scratch) {
    eski_topic_faults_fini(&scratch->faults);
    esk_buffer_fini(&scratch->leaderless);
    esk_buffer_fini(&scratch->policy);
}

static struct esk_output_topic_summary summary_of(const struct esk_caller *caller,
                                                  const struct esk_topic_stats_entry *topic,
                                                  struct scratch *scratch) {
    for (uint64_t i = 0; i < topic->totals.partitions; i++) {
        const struct esk_topic_stats_partition *row = &topic->partitions[i];
        eski_topic_faults_add(&scratch->faults, row->partition, row->condition, row->is_unreached,
                              row->is_unconfirmed);
        if (!row->is_unreached && row->leader == 0) {
            esk_buffer_append(&scratch->leaderless, &row->partition, sizeof row->partition);
        }
    }
    const struct esk_slice name = esk_slice_text(topic->name);
    if (!esk_caller_is_denied(caller, ESK_ACL_DESCRIBE_CONFIGS, ESK_RESOURCE_TOPIC, name)) {
        esk_setting_format(ESK_SETTING_CLEANUP_POLICY,
                           esk_topic_config_get(&topic->config, ESK_SETTING_CLEANUP_POLICY),
                           &scratch->policy);
    }
    return (struct esk_output_topic_summary){
        .name = name,
        .partitions = topic->totals.partitions,
        .cleanup_policy = esk_buffer_slice(&scratch->policy),
        .size_bytes = {true, topic->totals.size_bytes},
        .records_max = {true, topic->totals.offsets},
        .records_in = {true, topic->totals.records_in},
        .bytes_in = {true, topic->totals.bytes_in},
        .records_out = {true, topic->totals.records_out},
        .bytes_out = {true, topic->totals.bytes_out},
        .mirrored = {topic->config.mirror_phase == ESK_MIRROR_FOLLOWING, true},
        .topic_faults = eski_topic_faults_output(&scratch->faults),
        .leaderless_partitions = eski_partitions(&scratch->leaderless),
    };
}

/* --- Listing topics with their totals --- */

static void write_topic(struct esk_json_writer *writer, const void *context, size_t index) {
    const struct esk_topic_stats *stats = context;
    ESK_CLEANUP(scratch_fini) struct scratch scratch = {0};
    ESK_WRITE(writer, topic_summary, summary_of(stats->caller, &stats->topics[index], &scratch));
}

static void topics_counted(struct esk_topic_stats *topic_stats) {
    struct esk_request *request =
        ESK_CONTAINER(topic_stats, struct totals_call, topic_stats)->request;
    request->response.is_unconfirmed |= topic_stats->has_unconfirmed;
    ESK_RESPOND_IN_PIECES(request, 200, topic_list_response,
                          {.topics = {write_topic, topic_stats, topic_stats->topic_count}});
}

void eski_topic_list_run(struct esk_request *request) {
    struct totals_call *call = esk_request_call(request, sizeof *call);
    if (esk_input_topic_list(request)->totals) {
        count(call, topics_counted);
    } else {
        eski_topic_names_respond(request);
    }
}

/* --- Listing a page of one topic's partitions --- */

static enum esk_err read_sort(struct totals_call *call, struct esk_slice text,
                              struct esk_error *error) {
    call->is_descending = text.size > 0 && text.data[0] == '-';
    text = esk_slice(text.data + call->is_descending, text.size - call->is_descending);
    for (call->sort = 0; call->sort < COLUMN_COUNT; call->sort++) {
        if (esk_slice_equal(text, esk_slice_text(column_names[call->sort]))) {
            return ESK_OK;
        }
    }
    return esk_fail(error, ESK_ERR_INVALID,
                    "sort must be a field of a partition, such as size_bytes, or -size_bytes for "
                    "the largest first");
}

enum esk_err eski_partitions_prepare(struct esk_request *request, struct esk_error *error) {
    struct totals_call *call = esk_request_call(request, sizeof *call);
    const struct esk_input_partitions *input = esk_input_partitions(request);
    call->topic_stats.topic = input->topic;
    call->from = input->from;
    call->count = input->has_count ? input->count : PARTITIONS_DEFAULT;
    return input->has_sort ? read_sort(call, input->sort, error) : ESK_OK;
}

static uint64_t cell(const struct esk_topic_stats_partition *row, enum column column) {
    const struct esk_partition_stats *stats = &row->stats;
    const uint64_t cells[COLUMN_COUNT] = {
        [PARTITION] = row->partition,
        [LEADER] = row->leader,
        [START] = stats->start_offset,
        [END] = stats->high_watermark,
        [RECORDS] = esk_offset_distance(&stats->gaps, stats->start_offset, stats->high_watermark),
        [SIZE] = stats->size_bytes,
        [SEGMENTS] = stats->segments,
        [RECORDS_IN] = stats->records_in,
    };
    return cells[column];
}

static int compare(const void *one, const void *other, void *context) {
    const struct totals_call *call = context;
    uint64_t a = cell(one, call->sort);
    uint64_t b = cell(other, call->sort);
    if (a == b) {
        return (int)cell(one, PARTITION) - (int)cell(other, PARTITION);
    }
    return (a < b) == call->is_descending ? 1 : -1;
}

static void slice_written(struct esk_mail *mail) {
    struct esk_request *request = ESK_CONTAINER(mail, struct esk_request, mail);
    if (esk_request_charge(request, request->text.size)) {
        esk_respond(request, 200);
    }
}

static bool is_blocked(const struct esk_topic_stats_partition *row) {
    return row->stats.stable_offset < row->stats.high_watermark;
}

static void write_blocked(struct esk_json_writer *writer, const void *rows, size_t index) {
    const struct esk_topic_stats_partition *row =
        (const struct esk_topic_stats_partition *)rows + index;
    if (is_blocked(row)) {
        ESK_WRITE(writer, stable_offset,
                  {.partition = row->partition, .stable_offset = row->stats.stable_offset});
    }
}

/* Sorts the partitions, which the earlier members need in the order of their numbers. */
static void write_page(struct esk_json_writer *writer, const void *request, size_t) {
    struct totals_call *call = ((const struct esk_request *)request)->call;
    const struct esk_topic_stats_entry *topic = call->topic_stats.topics;
    qsort_r(topic->partitions, topic->totals.partitions, sizeof *topic->partitions, compare, call);
    for (uint64_t i = call->from; i < call->from + call->count && i < topic->totals.partitions;
         i++) {
        const struct esk_topic_stats_partition *row = &topic->partitions[i];
        const bool is_known = !row->is_unreached;
        ESK_WRITE(writer, partition_statistics,
                  {.partition = row->partition,
                   .leader = {true, row->leader},
                   .start_offset = {is_known, row->stats.start_offset},
                   .high_watermark = {is_known, row->stats.high_watermark},
                   .records_max = {is_known, cell(row, RECORDS)},
                   .size_bytes = {is_known, row->stats.size_bytes},
                   .segments = {is_known, row->stats.segments},
                   .records_in = {is_known, row->stats.records_in}});
    }
}

/* Sorts the partitions and writes the page. This runs on the helper thread, because 10,000
 * partitions take milliseconds. */
static void write_slice(struct esk_mail *mail) {
    struct esk_request *request = ESK_CONTAINER(mail, struct esk_request, mail);
    struct totals_call *call = esk_request_call(request, sizeof *call);
    const struct esk_topic_stats_entry *topic = call->topic_stats.topics;
    ESK_CLEANUP(scratch_fini) struct scratch scratch = {0};
    const struct esk_output_topic_summary summary = summary_of(&request->caller, topic, &scratch);
    size_t blocked_end = topic->totals.partitions; /* It covers the topic, not only this page. */
    while (blocked_end > 0 && !is_blocked(&topic->partitions[blocked_end - 1])) {
        blocked_end--;
    }
    struct esk_json_writer writer = esk_respond_begin(request);
    ESK_WRITE(&writer, partitions_response,
              {.topic = &summary,
               .open_transactions = {write_blocked, topic->partitions, blocked_end},
               .partitions = {write_page, request, 1}});
    mail->run = slice_written;
    esk_post(&esk_broker_shard_loop(request->broker)->executor, mail);
}

static void partitions_counted(struct esk_topic_stats *topic_stats) {
    struct esk_request *request =
        ESK_CONTAINER(topic_stats, struct totals_call, topic_stats)->request;
    if (topic_stats->topic_count == 0) {
        esk_respond_error_text(request, ESK_ERR_NOT_FOUND, "topic '%.*s' does not exist",
                               (int)topic_stats->topic.size, (const char *)topic_stats->topic.data);
        return;
    }
    request->response.is_unconfirmed |= topic_stats->has_unconfirmed;
    request->mail.run = write_slice;
    esk_request_to_helper(request, ESK_WORK_ADMIN, &request->mail);
}

void eski_partitions_run(struct esk_request *request) {
    count(esk_request_call(request, sizeof(struct totals_call)), partitions_counted);
}
