/* SPDX-License-Identifier: Apache-2.0 */
/* The common steps of all queries: validation, in the same order as in the HTTP API (grant, then
 * fields), and the response. */
#include "server/es01/query_private.h"

#include "model/names.h"

#include <stdlib.h>

_Static_assert(ESK_ES01_QUERY_BYTES_MAX < ESKI_ES01_INFLATE_BYTES_MAX,
               "no query goes to the helper to be inflated");

static enum esk_err check_query(struct eski_es01_client *client,
                                const struct esk_es01_query *parsed, struct esk_error *error) {
    enum esk_err err = ESK_OK;
    for (uint32_t i = 0; i < parsed->topic_count && err == ESK_OK; i++) {
        err = eski_es01_authorise(client, parsed->opcode, parsed->topics[i], error);
        err = err ? err : esk_topic_name_check(parsed->topics[i], error);
    }
    if (err == ESK_OK && parsed->group.data) {
        err = esk_id_check(parsed->group, "group", error);
    }
    if (err == ESK_OK && parsed->member_id.size) {
        err = esk_id_check(parsed->member_id, "member_id", error);
    }
    if (err == ESK_OK && parsed->offset > INT64_MAX) {
        err = eski_es01_out_of_range("offset", 0, INT64_MAX, error);
    }
    if (err == ESK_OK && parsed->duration_ms > ESK_FETCH_WAIT_MS_MAX) {
        err = eski_es01_out_of_range("wait_ms", 0, ESK_FETCH_WAIT_MS_MAX, error);
    }
    if (err == ESK_OK && parsed->group.data &&
        eski_es01_group_access(client, parsed->opcode, parsed->group, error).is_refused) {
        err = ESK_ERR_FORBIDDEN;
    }
    return err;
}

void eski_es01_query(struct eski_es01_client *client, uint32_t id, uint8_t opcode,
                     struct esk_slice payload, struct eski_es01_request *request) {
    if (!request) {
        request = eski_es01_request_create(client, id, opcode);
    }
    if (payload.data != request->body.data) {
        request->body.size = 0;
        esk_buffer_append(&request->body, payload.data, payload.size);
    }
    struct eski_es01_query *query = esk_alloc_zeroed(1, sizeof *query);
    struct esk_error *error = &request->error;
    query->request = request;
    request->state = ESKI_ES01_RUNNING;
    enum esk_err err =
        payload.size > ESK_CONTROL_BODY_BYTES_MAX + ESK_FRAME_BYTES_OVER_BODY
            ? esk_fail(error, ESK_ERR_TOO_LARGE, "the payload is over %u bytes; send less",
                       ESK_CONTROL_BODY_BYTES_MAX)
            : esk_es01_query_parse(opcode, esk_buffer_slice(&request->body), &query->parsed, error);
    /* A length field was wrong, so close the connection. */
    client->is_ending |= err == ESK_ERR_INVALID;
    err = err ? err : check_query(client, &query->parsed, error);
    if (err == ESK_OK && !eski_es01_request_charge(request, sizeof *query + payload.size)) {
        err = eski_es01_out_of_memory(error);
    }
    if (err != ESK_OK) {
        eski_es01_query_end(query, err, error);
        return;
    }
    eski_es01_call(opcode)->run_query(query);
}

void eski_es01_reply(struct eski_es01_query *query, struct esk_es01_query *head) {
    head->opcode = query->request->answer_opcode;
    esk_es01_query_write(head, &query->request->text);
}

void eski_es01_reply_row(struct eski_es01_query *query, struct esk_es01_row row) {
    esk_es01_row_write(query->request->answer_opcode, &row, &query->request->text);
}

void eski_es01_query_end(struct eski_es01_query *query, enum esk_err err,
                         const struct esk_error *error) {
    struct eski_es01_request *request = query->request;
    bool is_large = request->text.size > ESKI_ES01_SMALL_BYTES;
    if (err == ESK_OK && is_large && !eski_es01_request_charge(request, request->text.size)) {
        esk_buffer_fini(&request->text);
        err = eski_es01_out_of_memory(&request->error);
        error = &request->error;
    }
    if (err == ESK_OK) {
        eski_es01_respond_text(request, false);
    } else {
        struct eski_es01_subject *subject = &request->client->subject;
        subject->group = query->parsed.group;
        if (subject->topic.size == 0 && query->parsed.topic_count == 1) {
            subject->topic = query->parsed.topics[0];
        }
        eski_es01_fail(request, err, error->text);
    }
    free(query);
}
