/* SPDX-License-Identifier: Apache-2.0 */
/* A consumer group member built on the blocking client. membership.c maintains the assigned
 * partitions and consumer.c reads them. A partition's position advances only when a poll returns
 * the records before that position. */
#pragma once

#include "client/client_private.h"

enum eski_assignment_state {
    ESKI_AWAITED, /* The previous owner may not have released the partition yet. */
    ESKI_READ,
    ESKI_REVOKED, /* It has moved, and is kept until its records are committed. */
};

/* A partition assigned to this member. */
struct eski_assignment {
    uint16_t topic; /* The topic's index in the subscription. */
    uint32_t partition;
    uint64_t position; /* The next offset to read. */
    /* The last known high watermark. A fetch is needed if it differs from `position`. */
    uint64_t high_watermark;
    bool is_to_commit;
    enum eski_assignment_state state;
};

struct esk_consumer {
    struct esk_client *client;
    char *group; /* The group and topic names are owned. */
    char *topics[ESK_MEMBER_TOPICS_MAX];
    uint32_t topic_count;
    uint32_t max_records;
    uint32_t max_bytes;

    char member_id[ESK_ID_BYTES_MAX + 1];
    bool is_joined;               /* If false, the member must join before it reads. */
    uint64_t generation;          /* The group generation of `assignments`. */
    uint64_t released_generation; /* The last generation without revoked assignments. */
    uint64_t topic_ids[ESK_MEMBER_TOPICS_MAX]; /* A recreated topic has another id. */
    bool is_missing[ESK_MEMBER_TOPICS_MAX];    /* The last sync did not find the topic. */
    bool is_refused; /* The last join named a deleted topic, and a sync must find out which. */
    bool has_lost;   /* Uncommitted records were lost since the last poll. */
    bool has_offered_commit; /* The last poll returned empty because of revoked assignments. */
    uint64_t heartbeat_interval_ns;
    uint64_t heartbeat_ns;               /* when the next heartbeat is due */
    struct eski_assignment *assignments; /* Sorted, but the revoked ones come last; owned. */
    size_t assignment_count;
    size_t next_assignment; /* The index of the next assignment to read in this round. */

    struct esk_buffer batch_bytes; /* Holds the batch that the last poll returned. */
};

/* Returns a query with the member's group, id, generation and topics. The opcode determines which
 * fields are encoded. */
struct esk_es01_query eski_consumer_query(const struct esk_consumer *consumer,
                                          enum esk_es01_opcode opcode);
/* Returns ESK_CLIENT_OK in place of the error for a deleted topic, as long as the member has other
 * topics. The next heartbeat, which is then due, takes that topic out of the subscription. */
enum esk_client_code eski_consumer_excuse(struct esk_consumer *consumer, enum esk_client_code code);
/* Sends a heartbeat if one is due, and follows the group's changes. */
enum esk_client_code eski_consumer_renew(struct esk_consumer *consumer,
                                         struct esk_client_error *error);
/* Gives up the revoked assignments that are committed, or all of them. Returns whether any remain.
 */
bool eski_consumer_release(struct esk_consumer *consumer, bool releases_all);
/* Returns ESK_CLIENT_REVOKED if has_lost is set. */
enum esk_client_code eski_consumer_check_loss(const struct esk_consumer *consumer,
                                              struct esk_client_error *error);
