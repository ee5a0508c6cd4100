/* SPDX-License-Identifier: Apache-2.0 */
/* The common steps of all queries: validation, in the same order as in the HTTP API (grant, then
 * fields), and the response. */
#include "server/es01/query_private.h"

#include "broker/groups/queue_rights.h"
#include "model/names.h"
#include "server/connection/description.h"

#include <inttypes.h>
#include <stdlib.h>

static_assert(ESK_ES01_QUERY_BYTES_MAX < ESKI_ES01_INFLATE_BYTES_MAX,
              "no query goes to the helper to be inflated");

enum esk_err eski_es01_check_rows(const struct esk_es01_query *parsed, struct esk_error *error) {
    const bool has_rows = parsed->opcode == ESK_ES01_WATCH ||
                          parsed->opcode == ESK_ES01_MEMBER_COMMIT ||
                          parsed->opcode == ESK_ES01_ACK;
    if (has_rows && (parsed->row_count == 0 || parsed->row_count > ESK_ES01_WATCHED_MAX)) {
        return eski_es01_out_of_range("count", 1, ESK_ES01_WATCHED_MAX, error);
    }
    for (uint32_t i = 0; i < parsed->row_count; i++) {
        const struct esk_es01_row row = esk_es01_query_row(parsed, i);
        if (row.topic >= parsed->topic_count) {
            return esk_fail(error, ESK_ERR_INVALID,
                            "row %" PRIu32 " has a topic_number that the request does not name", i);
        }
        if (row.offset > INT64_MAX && parsed->opcode != ESK_ES01_WATCH) {
            return eski_es01_out_of_range("offset", 0, INT64_MAX, error);
        }
    }
    return ESK_OK;
}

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
        if (parsed->opcode == ESK_ES01_TAKE || parsed->opcode == ESK_ES01_ACK_AND_TAKE) {
            esk_queue_advise_worker(&client->caller, parsed->group, error);
        }
    }
    return err ? err : eski_es01_check_rows(parsed, error);
}

void eski_es01_query(struct eski_es01_client *client, uint32_t id, enum esk_es01_opcode opcode,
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

void *eski_es01_query_allocate(struct eski_es01_query *query, size_t count, size_t size) {
    struct eski_es01_request *request = query->request;
    if (!eski_es01_request_charge(request, count * size)) {
        eski_es01_query_end(query, eski_es01_out_of_memory(&request->error), &request->error);
        return nullptr;
    }
    return esk_arena_alloc_array(&request->arena, count, size);
}

bool eski_es01_query_topic(struct eski_es01_query *query, struct esk_topic_view *topic) {
    const struct esk_slice name = query->parsed.topics[0];
    struct esk_error *error = &query->request->error;
    if (esk_broker_topic_find(query->request->shard->broker, name, topic)) {
        return true;
    }
    eski_es01_query_end(query,
                        esk_fail(error, ESK_ERR_NOT_FOUND, "topic '%.*s' does not exist",
                                 (int)name.size, (const char *)name.data),
                        error);
    return false;
}

struct esk_group_request eski_es01_query_group(const struct eski_es01_query *query) {
    const struct esk_group_access access = eski_es01_group_access(
        query->request->client, query->parsed.opcode, query->parsed.group, nullptr);
    return (struct esk_group_request){query->parsed.group, access.owner, .admin = access.admin};
}

void eski_es01_name(struct eski_es01_query *query) {
    struct esk_connection *connection = query->request->client->connection;
    struct esk_error *error = &query->request->error;
    enum esk_err err = esk_id_check(query->parsed.text, "name", error);
    err = err ? err : esk_id_check(query->parsed.software, "software", error);
    if (err == ESK_OK) {
        esk_connection_set_client_id(connection, query->parsed.text);
        esk_connection_set_software(connection, query->parsed.software);
    }
    eski_es01_query_end(query, err, error);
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
    /* Jobs have read memory, and the errors of acknowledgements are smaller than their calls. */
    bool is_covered = request->opcode == ESK_ES01_TAKE || request->opcode == ESK_ES01_ACK_AND_TAKE;
    if (err == ESK_OK && is_large && !is_covered &&
        !eski_es01_request_charge(request, request->text.size)) {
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
