/* SPDX-License-Identifier: Apache-2.0 */
/* The join request and its response. Release 0.11 ignores `has_data`, and does not send it. The
 * functions are pure. */
#pragma once

#include "base/serde.h"
#include "model/uuid.h"

/* What the first listed node asks of a node that is empty too; see founding.h. A member of a
 * cluster ignores the step, and admits the sender. The values are sent between nodes. */
enum eski_founding_step : uint8_t {
    ESKI_FOUNDING_NONE = 0,
    ESKI_FOUNDING_PROBE = 1,   /* Would the receiver promise? The receiver stores nothing. */
    ESKI_FOUNDING_PROMISE = 2, /* The receiver is to promise itself to the id `promised`. */
};

struct eski_join_params {
    uint64_t token; /* Identifies the joining process; the same in all of its join attempts. */
    uint32_t level;
    const char *address;
    /* The next node id according to a member's last refusal. A delayed request may outlive its
     * sender, and nodes from this id on may have joined after the sender exited. The request
     * therefore never takes over their address. */
    uint32_t first_later_id;

    const char *name;         /* The sender's --node-name; may be empty. */
    const char *list;         /* The sender's --join, without spaces. */
    struct esk_uuid promised; /* The only cluster that the sender may join; unset for any. */
    enum eski_founding_step step;
    bool has_data; /* The sender is not empty, so it founds wherever it is in the list. */
};

struct eski_join_response {
    enum esk_err err;
    const char *text;
    struct esk_uuid uuid;
    uint64_t replica; /* The new node's replica id in the catalogue's group. */
    uint32_t offset_partitions;
    uint32_t next_node; /* The first_later_id for the next request. */

    bool agrees; /* The receiver is empty, and has carried out the request's founding step. */
};

/* Each encodes or decodes a message, and returns false if a decoded message is invalid. */
bool eski_join_params_serde(struct esk_serde *serde, struct eski_join_params *params);
bool eski_join_response_serde(struct esk_serde *serde, struct eski_join_response *response);
