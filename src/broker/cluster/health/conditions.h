/* SPDX-License-Identifier: Apache-2.0 */
/* Conditions are problems that only the affected node can detect, such as a wrong clock. Each node
 * sends its conditions with every heartbeat response, so that all nodes report the same health
 * status.
 *
 * To add one: give it a bit here, test for it in conditions.c or call esk_broker_set_condition, and
 * add a row to definitions/health.toml. */
#pragma once

#include <stdint.h>

struct esk_broker;
struct esk_broker_shard;

/* These bits are sent between nodes, so a bit never changes its meaning. */
enum esk_node_condition {
    ESK_CONDITION_CLOCK_OFF = 1 << 0,
    ESK_CONDITION_DAMAGED_FILES = 1 << 3,
    ESK_CONDITION_RELAYED = 1 << 6,
    ESK_CONDITION_REPLICAS_LOST = 1 << 8,
    ESK_CONDITION_REPLICAS_CONTRADICTED = 1 << 9,
    ESK_CONDITION_MIRROR_FAILED = 1 << 13,
    ESK_CONDITION_RELOAD_FAILED = 1 << 15, /* Not sent: the node's own checks warn of it. */
    ESK_CONDITION_DISK_STALLED = 1 << 16,
    ESK_CONDITION_DISK_SLOW = 1 << 17,
    ESK_CONDITION_LINK_SLOW = 1 << 18,
    ESK_CONDITION_COMMITS_STUCK = 1 << 19,
    ESK_CONDITION_SECURITY_DIFFERS = 1 << 20, /* Not sent: each node reads it from the catalogue. */
    /* Catch-up fills the node's link, so it gets no leaderships back yet. This is no fault. */
    ESK_CONDITION_CATCHING_UP = 1 << 21,
    ESK_CONDITION_LEAD_DELAY = 1 << 28, /* The node has just started. This is no fault either. */
    ESK_CONDITION_CHECKPOINTS_LATE = 1 << 26,
    ESK_CONDITION_DISK_FILLING = 1 << 24,
    ESK_CONDITION_JOURNALS_BUSY = 1 << 25,
    ESK_CONDITION_CERTIFICATE_EXPIRED = 1 << 27,
    ESK_CONDITION_STORE_FAILING = 1 << 29,
    ESK_CONDITION_KEYS_SPLIT = 1 << 30,
    /* The bits below are not sent. The overview derives them from each node's status and address.
     */
    ESK_CONDITION_DOWN = 1 << 1,
    ESK_CONDITION_DROPS_LARGE_PACKETS = 1 << 2,
    ESK_CONDITION_DISK_FULL = 1 << 4,
    ESK_CONDITION_KAFKA_ADDRESS_SHARED = 1 << 5,
    ESK_CONDITION_OUTDATED = 1 << 7,
};

#define ESK_CONDITIONS_SLOW (ESK_CONDITION_DISK_SLOW | ESK_CONDITION_LINK_SLOW)
#define ESK_CONDITIONS_IMPAIRED (ESK_CONDITION_DISK_STALLED | ESK_CONDITIONS_SLOW)

/* Returns the conditions that hold for this node now. Any thread may call it; it does not block. */
uint32_t esk_broker_conditions(const struct esk_broker *broker);
/* Adds the conditions that need the catalogue. It runs in the shard's loop. */
uint32_t esk_broker_shard_conditions(const struct esk_broker_shard *shard);
/* Returns those of them that all nodes of the cluster understand. */
uint32_t esk_broker_sent_conditions(const struct esk_broker_shard *shard);
/* Raises or clears a condition that another component detects. Any thread may call it. */
void esk_broker_set_condition(struct esk_broker *broker, enum esk_node_condition condition,
                              bool holds);
/* Sets when the first of the node's certificates expires; 0 if it has none. Any thread may call it.
 */
void esk_broker_set_certificate_end(struct esk_broker *broker, int64_t until_ms,
                                    int64_t authority_until_ms);
