/* SPDX-License-Identifier: Apache-2.0 */
/* The two halves of an ask: the asker's trip, and the stay at who serves it.
 *
 * Between nodes, each a parcel that begins with its type and the asker's id of this try:
 *   question  kind, group, audience, revision of the catalogue, the kind's fields
 *   hurry
 *   answer    error, its text, whether it was served, and then the kind's fields */
#ifndef ESK_BROKER_SHARDS_ASK_PRIVATE_H
#define ESK_BROKER_SHARDS_ASK_PRIVATE_H

#include "broker/shards/ask.h"
#include "broker/shards/broker_private.h"
#include "cluster/courier.h"

enum eski_ask_message { ESKI_ASK_QUESTION = 1, ESKI_ASK_HURRY, ESKI_ASK_ANSWER };
enum eski_audience { ESKI_FOR_LEADER, ESKI_FOR_REPLICA, ESKI_FOR_NODE };

/* A shard's. */
struct eski_asks {
    const struct esk_ask_kind *kinds[ESK_ASK_NUMBERS];
    uint64_t last_id;
    struct esk_u64_map abroad; /* trips that another node has, by id */
    struct esk_u64_map lanes;  /* by group */
    size_t lanes_kept;         /* by the last sweep */
    struct esk_map guests;     /* asks of other nodes that can be hurried */
    uint64_t guest_bytes;      /* of all asks of other nodes */
    struct esk_buffer scratch;
};

/* From the shard where an ask began or arrived to the group's, and back. */
struct eski_stay {
    struct esk_ask *ask;
    struct esk_broker_shard *entry;
    enum eski_audience audience;
    uint64_t revision;
    void (*ended)(struct eski_stay *stay); /* in the entry's loop */
    enum esk_err err;                      /* out */
    bool was_served;                       /* out */
    /* internal */
    bool is_serving; /* the server's */
    bool is_hurried; /* the entry's, as the next */
    unsigned mails_out;
    struct esk_mail mail, hurry_mail;
};
void eski_stay_begin(struct eski_stay *stay);
void eski_stay_hurry(struct eski_stay *stay);

/* A message in the shard's scratch buffer, until the next one. */
struct esk_parcel eski_ask_message(struct eski_asks *asks, enum eski_ask_message type, uint64_t id);

/* ask_guests.c */
void eski_guest_arrive(struct esk_broker_shard *shard, uint64_t channel, uint64_t id,
                       struct esk_parcel *question);
void eski_guest_hurry(struct esk_broker_shard *shard, uint64_t channel, uint64_t id);
void eski_guests_hurry(struct esk_broker_shard *shard);

#endif
