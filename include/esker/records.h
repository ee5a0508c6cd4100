/* SPDX-License-Identifier: Apache-2.0 */
/* Records with headers, and reads that wait: for the blocking client and for pipelines. A broker
 * from before these calls refuses them with ESK_CLIENT_INVALID, "unknown opcode". */
#ifndef ESKER_RECORDS_H
#define ESKER_RECORDS_H

#include <esker/client.h>

#ifdef __cplusplus
extern "C" {
#endif

struct esk_client_header {
    const char *name; /* UTF-8; no NUL follows one that was read */
    size_t name_size;
    const void *value; /* NULL: null, which is not the same as empty */
    size_t value_size;
};

/* Those of one record, up to 1,024. Their order is kept, and names may repeat. */
struct esk_client_headers {
    const struct esk_client_header *items;
    size_t count;
};

/* As esk_client_produce and esk_pipeline_produce; headers[i] are those of records[i]. */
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

/* What to read; the topic is borrowed during the call. */
struct esk_client_read {
    const char *topic;
    uint32_t partition;
    uint64_t offset;      /* beyond the end, such as INT64_MAX: what comes from now on */
    uint32_t max_records; /* 0: as many as the broker gives */
    uint32_t max_bytes;   /* 0: 1 MiB */
    uint32_t wait_ms;     /* 0 to 30,000; it is added to request_timeout_ms */
};

/* As esk_client_consume and esk_pipeline_consume, but messages have their headers, and where there
 * is no record the broker answers when one comes, or after wait_ms or a lost connection with an
 * empty batch. A read that waits is one of the 32 requests that a broker works on for a connection.
 */
enum esk_client_code esk_client_fetch(struct esk_client *client, const struct esk_client_read *read,
                                      struct esk_client_batch *batch,
                                      struct esk_client_error *error);
enum esk_client_code esk_pipeline_fetch(struct esk_pipeline *pipeline,
                                        const struct esk_client_read *read,
                                        esk_pipeline_callback *callback, void *context,
                                        struct esk_client_error *error);

/* The next header of a message, valid as long as its batch; false: there is none left.
 *
 *     for (size_t position = 0; esk_client_header_next(message, &position, &header);) ...
 */
bool esk_client_header_next(const struct esk_client_message *message, size_t *position,
                            struct esk_client_header *header);

#ifdef __cplusplus
}
#endif

#endif
