/* SPDX-License-Identifier: Apache-2.0 */
/* Record headers and options, conditional appends and long-polling reads, for the blocking client
 * and for pipelines. An older broker that lacks these requests refuses them with ESK_CLIENT_INVALID
 * and "unknown opcode". */
#ifndef ESKER_RECORDS_H
#define ESKER_RECORDS_H

#include <esker/client.h>

#ifdef __cplusplus
extern "C" {
#endif

struct esk_client_header {
    const char *name; /* UTF-8. A name that was read is not NUL-terminated. */
    size_t name_size;
    const void *value; /* NULL means a null value, which differs from an empty value. */
    size_t value_size;
};

/* The headers of one record, at most 1,024. Their order is preserved, and names may repeat. */
struct esk_client_headers {
    const struct esk_client_header *items;
    size_t count;
};

/* These functions work like esk_client_produce and esk_pipeline_produce, and attach headers[i] to
 * records[i]. */
enum esk_client_code esk_client_produce_with_headers(struct esk_client *client, const char *topic,
                                                     const struct esk_client_record *records,
                                                     const struct esk_client_headers *headers,
                                                     size_t count,
                                                     struct esk_client_written *written,
                                                     struct esk_client_error *error);
enum esk_client_code esk_pipeline_produce_with_headers(
    struct esk_pipeline *pipeline, const char *topic, const struct esk_client_record *records,
    const struct esk_client_headers *headers, size_t count, esk_pipeline_callback *callback,
    void *context, struct esk_client_error *error);

/* What a record can have besides its key and value. A zeroed struct adds nothing. */
struct esk_client_record_options {
    struct esk_client_headers headers;
    bool is_null;         /* The value is null, as in a tombstone. Its size must be 0. */
    bool has_timestamp;   /* If false, the record gets the broker's time. */
    int64_t timestamp_ms; /* Milliseconds since 1970. */
    uint64_t delay_ms;    /* A queue delivers the record only after this time. */
    /* NULL, or 1 to 200 bytes. A repeat of the key is a duplicate, also from another client. The
     * client's options must have neither `idempotent` nor `producer_id`. */
    const char *idempotency_key;
};

/* These functions work like esk_client_produce and esk_pipeline_produce, and apply options[i] to
 * records[i]. */
enum esk_client_code
esk_client_produce_with_options(struct esk_client *client, const char *topic,
                                const struct esk_client_record *records,
                                const struct esk_client_record_options *options, size_t count,
                                struct esk_client_written *written, struct esk_client_error *error);
enum esk_client_code esk_pipeline_produce_with_options(
    struct esk_pipeline *pipeline, const char *topic, const struct esk_client_record *records,
    const struct esk_client_record_options *options, size_t count, esk_pipeline_callback *callback,
    void *context, struct esk_client_error *error);

/* The parameters of a conditional append. Everything is borrowed during the call. */
struct esk_client_append_request {
    const char *topic;
    uint32_t partition;       /* All records go here; a record's own `partition` is ignored. */
    uint64_t expected_offset; /* The offset that the first record must get. */
    const struct esk_client_record *records;
    const struct esk_client_headers *headers; /* NULL, or the headers of each record. */
    size_t count;
};

/* These functions work like esk_client_produce and esk_pipeline_produce, but the records are
 * written only if the partition ends at expected_offset. Otherwise nothing is written, the result
 * is ESK_CLIENT_OFFSET_MISMATCH, and *end_offset (or the answer's batch.high_watermark) receives
 * the partition's end. `written` and `end_offset` may be NULL. With options.idempotent or
 * options.producer_id, a request that is sent again after a lost response gets its original result.
 */
enum esk_client_code esk_client_append(struct esk_client *client,
                                       const struct esk_client_append_request *request,
                                       struct esk_client_written *written, uint64_t *end_offset,
                                       struct esk_client_error *error);
enum esk_client_code esk_pipeline_append(struct esk_pipeline *pipeline,
                                         const struct esk_client_append_request *request,
                                         esk_pipeline_callback *callback, void *context,
                                         struct esk_client_error *error);

/* The parameters of a fetch. `topic` is borrowed during the call. */
struct esk_client_read {
    const char *topic;
    uint32_t partition;
    /* The first offset to read. An offset past the partition's end, such as INT64_MAX, reads only
     * records that arrive later. */
    uint64_t offset;
    uint32_t max_records; /* The most records to return; 0 means the broker's limit. */
    uint32_t max_bytes;   /* The approximate size limit of the batch; 0 means 1 MiB. */
    /* How long the broker may wait for a record if none is available, from 0 to 30,000. This
     * request's timeout is request_timeout_ms plus wait_ms. */
    uint32_t wait_ms;
};

/* These functions work like esk_client_consume and esk_pipeline_consume, but messages include their
 * headers, and the broker waits for a record if none is available. The batch is empty if wait_ms
 * passes or the connection is lost first. A waiting fetch counts towards the 32 requests that a
 * broker processes concurrently for a connection. */
enum esk_client_code esk_client_fetch(struct esk_client *client, const struct esk_client_read *read,
                                      struct esk_client_batch *batch,
                                      struct esk_client_error *error);
enum esk_client_code esk_pipeline_fetch(struct esk_pipeline *pipeline,
                                        const struct esk_client_read *read,
                                        esk_pipeline_callback *callback, void *context,
                                        struct esk_client_error *error);

/* Returns whether a message's value is null, as in a tombstone, and not merely empty. The batch
 * must still be valid. A fetch and a consumer can tell, but for a consume the result is always
 * false. */
bool esk_client_value_is_null(const struct esk_client_message *message);

/* Gets the next header of a message, or returns false if none is left. The header is valid as long
 * as the message's batch.
 *
 *     for (size_t position = 0; esk_client_header_next(message, &position, &header);) ... */
bool esk_client_header_next(const struct esk_client_message *message, size_t *position,
                            struct esk_client_header *header);

#ifdef __cplusplus
}
#endif

#endif
