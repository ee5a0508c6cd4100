/* SPDX-License-Identifier: Apache-2.0 */
/* The routes that list topics, optionally with totals, and a sorted page of one topic's
 * partitions. */
#include "broker/report/topic_stats.h"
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
    bool has_totals;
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

static void write_faults(struct esk_json_writer *writer,
                         const struct esk_topic_stats_entry *topic) {
    struct eski_topic_faults faults = {0};
    struct esk_buffer leaderless = {0};
    for (uint64_t i = 0; i < topic->totals.partitions; i++) {
        const struct esk_topic_stats_partition *row = &topic->partitions[i];
        eski_topic_faults_add(&faults, row->partition, row->condition, row->is_unreached,
                              row->is_unconfirmed);
        if (!row->is_unreached && row->leader == 0) {
            esk_buffer_append(&leaderless, &row->partition, sizeof row->partition);
        }
    }
    eski_topic_faults_write(writer, &faults);
    if (leaderless.size > 0) {
        eski_write_partitions(writer, "leaderless_partitions", &leaderless);
    }
    eski_topic_faults_fini(&faults);
    esk_buffer_fini(&leaderless);
}

static void write_totals(const struct esk_caller *caller, struct esk_json_writer *writer,
                         const struct esk_topic_stats_entry *topic) {
    esk_json_open_object(writer);
    esk_json_add_text(writer, "name", topic->name);
    esk_json_add_uint64(writer, "partitions", topic->totals.partitions);
    struct esk_buffer policy = {0};
    esk_setting_format(ESK_SETTING_CLEANUP_POLICY,
                       esk_topic_config_get(&topic->config, ESK_SETTING_CLEANUP_POLICY), &policy);
    if (!esk_caller_is_denied(caller, ESK_ACL_DESCRIBE_CONFIGS, ESK_RESOURCE_TOPIC,
                              esk_slice_text(topic->name))) {
        esk_json_write_key(writer, "cleanup_policy");
        esk_json_write_string(writer, esk_buffer_slice(&policy));
    }
    esk_buffer_fini(&policy);
    esk_json_add_uint64(writer, "size_bytes", topic->totals.size_bytes);
    esk_json_add_uint64(writer, "records_max", topic->totals.offsets);
    esk_json_add_uint64(writer, "records_in", topic->totals.records_in);
    esk_json_add_uint64(writer, "bytes_in", topic->totals.bytes_in);
    esk_json_add_uint64(writer, "records_out", topic->totals.records_out);
    esk_json_add_uint64(writer, "bytes_out", topic->totals.bytes_out);
    if (topic->config.mirror_phase == ESK_MIRROR_FOLLOWING) {
        esk_json_write_key(writer, "mirrored");
        esk_json_write_bool(writer, true);
    }
    write_faults(writer, topic);
    esk_json_close_object(writer);
}

/* --- Listing topics with their totals --- */

enum esk_err eski_topic_list_read(struct esk_request *request, const struct esk_json_value *,
                                  struct esk_error *error) {
    struct totals_call *call = esk_request_call(request, sizeof *call);
    struct esk_query_parameter totals = {.name = "totals", .high = 1};
    enum esk_err err = esk_query_read(request, &totals, 1, error);
    call->has_totals = totals.number == 1;
    return err;
}

static bool fill_topics(struct esk_request *request, struct esk_buffer *out) {
    struct totals_call *call = esk_request_call(request, sizeof *call);
    struct esk_json_writer writer = esk_json_writer(out);
    writer.comma = request->position > 0;
    if (request->position == 0) {
        esk_buffer_append_text(out, "{\"topics\":[");
    }
    while (request->position < call->topic_stats.topic_count) {
        if (out->size >= ESK_FILL_BYTES) {
            return false;
        }
        write_totals(&request->caller, &writer, &call->topic_stats.topics[request->position++]);
    }
    esk_buffer_append_text(out, "]}");
    return true;
}

static void topics_counted(struct esk_topic_stats *topic_stats) {
    struct esk_request *request =
        ESK_CONTAINER(topic_stats, struct totals_call, topic_stats)->request;
    request->response.is_unconfirmed |= topic_stats->has_unconfirmed;
    esk_respond_fill(request, fill_topics);
}

void eski_topic_list_run(struct esk_request *request) {
    struct totals_call *call = esk_request_call(request, sizeof *call);
    if (call->has_totals) {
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

enum esk_err eski_partitions_read(struct esk_request *request, const struct esk_json_value *,
                                  struct esk_error *error) {
    struct totals_call *call = esk_request_call(request, sizeof *call);
    struct esk_query_parameter given[] = {
        {.name = "from", .high = INT32_MAX},
        {.name = "count", .high = INT32_MAX, .number = PARTITIONS_DEFAULT},
        {.name = "sort", .is_text = true, .text = esk_slice_text("partition")},
    };
    enum esk_err err = esk_request_topic(request, error);
    if (err == ESK_OK) {
        err = esk_query_read(request, given, 3, error);
    }
    call->topic_stats.topic = request->parameters[0];
    call->from = (uint64_t)given[0].number;
    call->count = (uint64_t)given[1].number;
    return err ? err : read_sort(call, given[2].text, error);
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

/* Writes "open_transactions": every partition of the topic, not only of this page, whose last
 * stable offset is below its high watermark. */
static void write_blocked(struct esk_json_writer *writer,
                          const struct esk_topic_stats_entry *topic) {
    bool has_any = false;
    for (uint64_t i = 0; i < topic->totals.partitions; i++) {
        const struct esk_topic_stats_partition *row = &topic->partitions[i];
        if (row->stats.stable_offset >= row->stats.high_watermark) {
            continue;
        }
        if (!has_any) {
            esk_json_write_key(writer, "open_transactions");
            esk_json_open_array(writer);
        }
        has_any = true;
        esk_json_open_object(writer);
        esk_json_add_uint64(writer, "partition", row->partition);
        esk_json_add_uint64(writer, "stable_offset", row->stats.stable_offset);
        esk_json_close_object(writer);
    }
    if (has_any) {
        esk_json_close_array(writer);
    }
}

/* Sorts the partitions and writes the page. This runs on the helper thread, because 10,000
 * partitions take milliseconds. */
static void write_slice(struct esk_mail *mail) {
    struct esk_request *request = ESK_CONTAINER(mail, struct esk_request, mail);
    struct totals_call *call = esk_request_call(request, sizeof *call);
    const struct esk_topic_stats_entry *topic = call->topic_stats.topics;
    struct esk_json_writer writer = esk_respond_begin(request);
    esk_json_open_object(&writer);
    esk_json_write_key(&writer, "topic");
    write_totals(&request->caller, &writer, topic);
    write_blocked(&writer, topic);
    qsort_r(topic->partitions, topic->totals.partitions, sizeof *topic->partitions, compare, call);
    esk_json_write_key(&writer, "partitions");
    esk_json_open_array(&writer);
    for (uint64_t i = call->from; i < call->from + call->count && i < topic->totals.partitions;
         i++) {
        esk_json_open_object(&writer);
        for (enum column column = 0; column < COLUMN_COUNT; column++) {
            esk_json_write_key(&writer, column_names[column]);
            if (topic->partitions[i].is_unreached && column >= START) {
                esk_json_write_null(&writer);
            } else {
                esk_json_write_uint64(&writer, cell(&topic->partitions[i], column));
            }
        }
        esk_json_close_object(&writer);
    }
    esk_json_close_array(&writer);
    esk_json_close_object(&writer);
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
