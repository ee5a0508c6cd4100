/* SPDX-License-Identifier: Apache-2.0 */
/* Queries are the requests that carry no records. query.c parses and validates all of them. A
 * function for each opcode then starts the broker's operation, writes the reply to request->text
 * and ends the query. */
#pragma once

#include "broker/groups/commit_batch.h"
#include "broker/groups/commits.h"
#include "broker/groups/membership.h"
#include "broker/queues/job.h"
#include "broker/queues/take.h"
#include "broker/topics/topics.h"
#include "server/es01/wait_private.h"
#include "wire/es01/query.h"

struct eski_es01_query {
    struct eski_es01_request *request;
    struct esk_es01_query parsed; /* Borrows from request->body. */
    union {
        struct esk_topic_description description;
        struct esk_offset_commit commit;
        struct esk_offset_fetch offsets;
        struct esk_member_operation member;
        struct esk_commit_batch batch;
        struct esk_queue_call ack;
        struct esk_job_request job;
        struct {
            struct esk_queue_take take;
            struct eski_es01_waiter waiter;
            uint32_t job_count;
            struct esk_queue_call *acks; /* One for each of parsed.ack_count. */
        };
    };
};

/* query.c */
eski_es01_run eski_es01_query;
/* Sets the opcode in `head` and writes the reply's header. Rows follow with eski_es01_reply_row. */
void eski_es01_reply(struct eski_es01_query *query, struct esk_es01_query *head);
void eski_es01_reply_row(struct eski_es01_query *query, struct esk_es01_row row);
/* Responds with the reply, or with the error, and frees the query. */
void eski_es01_query_end(struct eski_es01_query *query, enum esk_err err,
                         const struct esk_error *error);

/* Returns zeroed memory that lives as long as the request. If the request memory is used up, ends
 * the query and returns nullptr. */
void *eski_es01_query_allocate(struct eski_es01_query *query, size_t count, size_t size);
/* Finds the query's first topic, or ends the query and returns false. */
bool eski_es01_query_topic(struct eski_es01_query *query, struct esk_topic_view *topic);
struct esk_group_request eski_es01_query_group(const struct eski_es01_query *query);
enum esk_err eski_es01_check_rows(const struct esk_es01_query *parsed, struct esk_error *error);
void eski_es01_name(struct eski_es01_query *query);

/* queues.c */
void eski_es01_take(struct eski_es01_query *query);
void eski_es01_ack(struct eski_es01_query *query);

/* partitions.c */
void eski_es01_layout(struct eski_es01_query *query);
void eski_es01_describe(struct eski_es01_query *query);
void eski_es01_watch(struct eski_es01_query *query);

/* groups.c */
void eski_es01_commit(struct eski_es01_query *query);
void eski_es01_member_commit(struct eski_es01_query *query);
void eski_es01_offsets(struct eski_es01_query *query);
void eski_es01_join(struct eski_es01_query *query);
void eski_es01_heartbeat(struct eski_es01_query *query);
void eski_es01_leave(struct eski_es01_query *query);

/* job.c */
void eski_es01_job(struct eski_es01_query *query);
