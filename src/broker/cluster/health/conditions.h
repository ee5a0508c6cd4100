/* SPDX-License-Identifier: Apache-2.0 */
/* Conditions are problems that only the affected node can detect, such as a wrong clock. Each node
 * sends its conditions with every heartbeat response, so that all nodes report the same health
 * status.
 *
 * To add one: give it a bit here, test for it in conditions.c, and add a row to the table in
 * broker/report/health.c and to the list in docs/guides/monitoring.md. */
#ifndef ESK_BROKER_CLUSTER_CONDITIONS_H
#define ESK_BROKER_CLUSTER_CONDITIONS_H

#include <stdint.h>

struct esk_broker;

/* These bits are sent between nodes, so a bit never changes its meaning. */
enum esk_node_condition {
    ESK_CONDITION_CLOCK_OFF = 1 << 0,
    ESK_CONDITION_DAMAGED_FILES = 1 << 3,
    ESK_CONDITION_RELAYED = 1 << 6,
    ESK_CONDITION_REPLICAS_LOST = 1 << 8,
    ESK_CONDITION_REPLICAS_CONTRADICTED = 1 << 9,
    ESK_CONDITION_MIRROR_FAILED = 1 << 13,
    ESK_CONDITION_DISK_STALLED = 1 << 16,
    ESK_CONDITION_DISK_SLOW = 1 << 17,
    ESK_CONDITION_LINK_SLOW = 1 << 18,
    ESK_CONDITION_COMMITS_STUCK = 1 << 19,
    ESK_CONDITION_SECURITY_DIFFERS = 1 << 20, /* Not sent: each node reads it from the catalogue. */
    /* Snapshots fill the node's link, so it gets no leaderships back yet. This is no fault. */
    ESK_CONDITION_CATCHING_UP = 1 << 21,
    ESK_CONDITION_CHECKPOINTS_LATE = 1 << 26, /* From ESK_LEVEL_CHECKPOINT_HEALTH on. */
    ESK_CONDITION_DISK_FILLING = 1 << 24,
};

#define ESK_CONDITIONS_SLOW (ESK_CONDITION_DISK_SLOW | ESK_CONDITION_LINK_SLOW)
#define ESK_CONDITIONS_IMPAIRED (ESK_CONDITION_DISK_STALLED | ESK_CONDITIONS_SLOW)

/* Returns the conditions that hold for this node now. Any thread may call it; it does not block. */
uint32_t esk_broker_conditions(const struct esk_broker *broker);

#endif
