/* SPDX-License-Identifier: Apache-2.0 */
/* The blocking client: a pipeline with one request at a time. */
#include "base/assert.h"
#include "client/client_private.h"

#include <stdlib.h>

enum esk_client_code esk_client_open(const struct esk_client_options *options,
                                     struct esk_client **client, struct esk_client_error *error) {
    struct esk_pipeline *pipeline;
    *client = nullptr;
    enum esk_client_code code = esk_pipeline_open(options, &pipeline, error);
    if (code == ESK_CLIENT_OK) {
        pipeline->is_single = true;
        *client = esk_alloc_zeroed(1, sizeof(**client));
        (*client)->pipeline = pipeline;
    }
    return code;
}

void esk_client_close(struct esk_client *client) {
    if (client) {
        esk_pipeline_close(client->pipeline);
        free(client->ranges);
        free(client);
    }
}

static void take_answer(void *context, const struct esk_pipeline_answer *answer) {
    struct esk_client *client = context;
    client->is_done = true;
    client->code = answer->code;
    client->end_offset = answer->batch.high_watermark;
    if (answer->code != ESK_CLIENT_OK) {
        eski_client_fail(client->error, answer->code, "%s", answer->text);
        return;
    }
    if (client->written) {
        memcpy(client->written, answer->written, answer->written_count * sizeof(*client->written));
    }
    if (client->batch) {
        *client->batch = answer->batch;
    }
    client->reply = esk_slice(answer->echo, answer->echo_size);
}

/* Waits for the response if the submit succeeded, and returns the call's result. `code` is the
 * result of the submit. */
static enum esk_client_code finish_call(struct esk_client *client, enum esk_client_code code) {
    while (code == ESK_CLIENT_OK && !client->is_done) {
        (void)esk_pipeline_wait(client->pipeline, INT32_MAX);
    }
    return code == ESK_CLIENT_OK ? client->code : code;
}

static void begin_call(struct esk_client *client, struct esk_client_error *error) {
    client->is_done = false;
    client->error = error;
    client->written = nullptr;
    client->batch = nullptr;
}

enum esk_client_code esk_client_produce(struct esk_client *client, const char *topic,
                                        const struct esk_client_record *records, size_t count,
                                        struct esk_client_written *written,
                                        struct esk_client_error *error) {
    return esk_client_produce_with_headers(client, topic, records, nullptr, count, written, error);
}

enum esk_client_code esk_client_produce_with_headers(struct esk_client *client, const char *topic,
                                                     const struct esk_client_record *records,
                                                     const struct esk_client_headers *headers,
                                                     size_t count,
                                                     struct esk_client_written *written,
                                                     struct esk_client_error *error) {
    begin_call(client, error);
    client->written = written;
    return finish_call(client,
                       esk_pipeline_produce_with_headers(client->pipeline, topic, records, headers,
                                                         count, take_answer, client, error));
}

enum esk_client_code esk_client_produce_with_options(
    struct esk_client *client, const char *topic, const struct esk_client_record *records,
    const struct esk_client_record_options *options, size_t count,
    struct esk_client_written *written, struct esk_client_error *error) {
    begin_call(client, error);
    client->written = written;
    return finish_call(client,
                       esk_pipeline_produce_with_options(client->pipeline, topic, records, options,
                                                         count, take_answer, client, error));
}

enum esk_client_code esk_client_append(struct esk_client *client,
                                       const struct esk_client_append_request *request,
                                       struct esk_client_written *written, uint64_t *end_offset,
                                       struct esk_client_error *error) {
    begin_call(client, error);
    client->written = written;
    enum esk_client_code code = finish_call(
        client, esk_pipeline_append(client->pipeline, request, take_answer, client, error));
    if (code == ESK_CLIENT_OFFSET_MISMATCH && end_offset) {
        *end_offset = client->end_offset;
    }
    return code;
}

enum esk_client_code esk_client_consume(struct esk_client *client, const char *topic,
                                        uint32_t partition, uint64_t offset, uint32_t max_records,
                                        uint32_t max_bytes, struct esk_client_batch *batch,
                                        struct esk_client_error *error) {
    begin_call(client, error);
    client->batch = batch;
    return finish_call(client,
                       esk_pipeline_consume(client->pipeline, topic, partition, offset, max_records,
                                            max_bytes, take_answer, client, error));
}

enum esk_client_code esk_client_fetch(struct esk_client *client, const struct esk_client_read *read,
                                      struct esk_client_batch *batch,
                                      struct esk_client_error *error) {
    begin_call(client, error);
    client->batch = batch;
    return finish_call(client,
                       esk_pipeline_fetch(client->pipeline, read, take_answer, client, error));
}

void eski_client_keep_answer(struct esk_client *client, struct esk_buffer *kept) {
    struct esk_pipeline *pipeline = client->pipeline;
    struct esk_buffer *used = pipeline->has_gzip ? &pipeline->plain : &pipeline->input;
    struct esk_buffer spare = *kept;
    *kept = *used;
    *used = spare;
    used->size = 0;
    if (!pipeline->has_gzip) { /* Keep the input that arrived after the response. */
        esk_buffer_append(used, kept->data + pipeline->input_begin,
                          kept->size - pipeline->input_begin);
        pipeline->input_begin = 0;
    }
}

enum esk_client_code esk_client_ping(struct esk_client *client, struct esk_client_error *error) {
    static const char payload[] = "ping";
    begin_call(client, error);
    return finish_call(client, esk_pipeline_ping(client->pipeline, payload, sizeof(payload) - 1,
                                                 take_answer, client, error));
}

/* --- Queries: requests that carry no records --- */

enum esk_client_code eski_client_query(struct esk_client *client,
                                       const struct esk_es01_query *query,
                                       const struct esk_es01_row *rows,
                                       struct esk_es01_query *reply,
                                       struct esk_client_error *error) {
    begin_call(client, error);
    enum esk_client_code code = finish_call(
        client, eski_pipeline_query(client->pipeline, query, rows, take_answer, client, error));
    if (code == ESK_CLIENT_OK) {
        enum esk_err err =
            esk_es01_query_parse(query->opcode | 0x80, client->reply, reply, nullptr);
        ESK_ASSERT(err == ESK_OK); /* The pipeline has validated the reply. */
    }
    return code;
}

enum esk_client_code eski_client_protocol_error(struct esk_client_error *error, const char *what) {
    return eski_client_fail(error, ESK_CLIENT_PROTOCOL, "the broker's answer is invalid: %s", what);
}

enum esk_client_code esk_client_describe(struct esk_client *client, const char *name,
                                         struct esk_client_topic *topic,
                                         struct esk_client_error *error) {
    const struct esk_es01_query query = {
        .opcode = ESK_ES01_DESCRIBE,
        .topics = {eski_text_or_empty(name)},
        .topic_count = 1,
    };
    struct esk_es01_query reply;
    enum esk_client_code code = eski_client_query(client, &query, nullptr, &reply, error);
    if (code != ESK_CLIENT_OK) {
        return code;
    }
    if (reply.row_count == 0) {
        return eski_client_protocol_error(error, "the topic has no partitions");
    }
    client->ranges = esk_realloc(client->ranges, reply.row_count * sizeof(*client->ranges));
    for (uint32_t i = 0; i < reply.row_count; i++) {
        struct esk_es01_row row = esk_es01_query_row(&reply, i);
        client->ranges[i] = (struct esk_client_range){row.offset, row.high_watermark};
    }
    *topic = (struct esk_client_topic){.partition_count = reply.row_count,
                                       .partitioner = reply.partitioner,
                                       .partitions = client->ranges};
    return ESK_CLIENT_OK;
}

enum esk_client_code esk_client_commit(struct esk_client *client, const char *group,
                                       const char *topic, uint32_t partition, uint64_t offset,
                                       struct esk_client_error *error) {
    begin_call(client, error);
    return finish_call(client, esk_pipeline_commit(client->pipeline, group, topic, partition,
                                                   offset, take_answer, client, error));
}

enum esk_client_code esk_client_committed(struct esk_client *client, const char *group,
                                          const char *topic, uint64_t *offsets, uint32_t count,
                                          struct esk_client_error *error) {
    const struct esk_es01_query query = {
        .opcode = ESK_ES01_OFFSETS,
        .topics = {eski_text_or_empty(topic)},
        .topic_count = 1,
        .group = eski_text_or_empty(group),
    };
    struct esk_es01_query reply;
    enum esk_client_code code = eski_client_query(client, &query, nullptr, &reply, error);
    for (uint32_t i = 0; i < count; i++) {
        offsets[i] = ESK_CLIENT_OFFSET_UNKNOWN;
    }
    for (uint32_t i = 0; code == ESK_CLIENT_OK && i < reply.row_count; i++) {
        struct esk_es01_row row = esk_es01_query_row(&reply, i);
        if (row.partition < count) {
            offsets[row.partition] = row.offset;
        }
    }
    return code;
}
