/* SPDX-License-Identifier: Apache-2.0 */
/* Internals of the blocking client that the group consumer uses. */
#pragma once

#include "client/pipeline_private.h"

struct esk_client {
    struct esk_pipeline *pipeline;
    bool is_done;
    enum esk_client_code code;
    struct esk_client_error *error;     /* The current call's error output; may be nullptr. */
    struct esk_client_written *written; /* The current call's produce results; may be nullptr. */
    struct esk_client_batch *batch;
    uint64_t end_offset;    /* The end that the last refused conditional append reported. */
    struct esk_slice reply; /* The payload of the last query's reply. */
    struct esk_client_range *ranges; /* The result of the last esk_client_describe; owned. */
};

/* Sends a query and blocks until the reply arrives. The reply borrows the client's memory until the
 * client's next call. */
enum esk_client_code eski_client_query(struct esk_client *client,
                                       const struct esk_es01_query *query,
                                       const struct esk_es01_row *rows,
                                       struct esk_es01_query *reply,
                                       struct esk_client_error *error);
/* Swaps the buffer that holds the last response with `kept`, so that the response stays valid
 * across later calls that read no records. */
void eski_client_keep_answer(struct esk_client *client, struct esk_buffer *kept);
/* Sets and returns ESK_CLIENT_PROTOCOL for a reply that is well-formed but has impossible
 * contents. */
enum esk_client_code eski_client_protocol_error(struct esk_client_error *error, const char *what);
