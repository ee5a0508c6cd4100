/* SPDX-License-Identifier: Apache-2.0 */
/* Code shared by the take and ack routes of share groups. A lease is a worker's temporary lock on
 * the records of one take. It is identified by a random holder id, written as "l_" and 16
 * hexadecimal digits. If the take gave a lease_ms, "_" and that number follow, so that any node
 * knows for how long to renew the lease. */
#pragma once

#include "broker/groups/settings.h"
#include "broker/groups/views.h"
#include "broker/queues/lease.h"
#include "server/http/calls/records/records_private.h"

/* The topics in which the caller may acknowledge a whole lease (lease_access.c). */
struct eski_lease_access {
    struct esk_request *request;
    void (*done)(struct eski_lease_access *access);
    struct esk_group_description description;
    /* Outputs: */
    struct esk_error error; /* Its code is ESK_OK if the caller may read any of the topics. */
    /* The partitions of those topics, or none if the caller may read all. */
    struct esk_queue_item *items;
    size_t item_count;
};
/* Asks the coordinator of the request's group. The caller sets `request` and `done`. */
void eski_lease_access_load(struct eski_lease_access *access);
/* Fills in the error for a limited call that acknowledged nothing; returns ESK_ERR_FORBIDDEN. */
enum esk_err eski_lease_refuse(struct esk_error *error);

/* The acknowledgements of one request: the body of an ack, or the field `ack` of a take
 * (queue_ack.c). */
struct eski_acks {
    struct esk_request *request;
    struct ack_call *parts;
    size_t count;
    struct eski_lease_access access;
    void (*checked)(struct eski_acks *acks);
    struct esk_lease_acks allowed; /* The parts that have passed all checks, if any. */
};
/* Reads the field `ack`. A fault within one part becomes the result of that part. */
enum esk_err eski_acks_read(struct eski_acks *acks, const struct esk_json_value *value,
                            struct esk_error *error);
/* Checks the topics and the caller's rights, and fills `allowed`. May call `checked` at once. */
void eski_acks_check(struct eski_acks *acks, void (*checked)(struct eski_acks *acks));
/* Writes the member `acks`, once the broker has served `allowed`. */
void eski_acks_write(struct eski_acks *acks, struct esk_json_writer *writer);

/* Reads a JSON object field by field. `err` keeps the first error, after which reads do nothing. */
struct eski_body_reader {
    struct esk_request *request;
    const struct esk_json_value *object;
    struct esk_error *error;
    enum esk_err err;
};
#define ESKI_REQUIRED (-1) /* Pass this as `absent` to make the field required. */

/* Finds a field. An optional field that is null counts as absent. */
bool eski_body_reader_find(struct eski_body_reader *reader, const char *name, bool is_required,
                           struct esk_json_value *value);
int64_t eski_body_reader_number(struct eski_body_reader *reader, const char *name, int64_t low,
                                int64_t high, int64_t absent);
/* Returns a required string field, which stays valid as long as the request. */
struct esk_slice eski_body_reader_text(struct eski_body_reader *reader, const char *name);
/* Returns the 1-based position of the field's value in `choices` (such as "one, two, three"), or 0
 * if the field is absent or invalid. */
unsigned eski_body_reader_choice(struct eski_body_reader *reader, const char *name,
                                 const char *choices);

/* Looks up a topic that the caller may read. */
enum esk_err eski_queue_topic(struct esk_request *request, struct esk_slice name,
                              struct esk_topic_view *topic, struct esk_error *error);
