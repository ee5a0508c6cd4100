/* SPDX-License-Identifier: Apache-2.0 */
/* What the actions of kafka-consumer-groups share. As in Kafka, an action that the broker refuses
 * for one group prints an error and goes on, and the command still exits with 0. */
#pragma once

#include "kafka_tools/partitions.h"

struct esk_described_member {
    const char *id, *host, *client;
    int32_t epoch; /* -1 in a classic group, which has no target either. */
    struct esk_partitions assigned, target;
};

struct esk_described_group {
    const char *state, *assignor; /* The state of a missing group is "Dead". */
    int32_t target_epoch;
    struct {
        struct esk_described_member *items;
        int32_t count;
    } members;
};
struct esk_described_group esk_group_describe(const char *name);

/* Returns the groups of --group or --all-groups. Read the other flags before. */
struct esk_texts esk_groups_chosen(void);

/* Prints cells row by row. `widths` has each column's least width, and ends in -1. A width of 0
 * leaves a column unpadded. */
void esk_table_print(struct esk_texts cells, const int *widths);
void esk_table_add(struct esk_texts *cells, const char *const *row); /* nullptr ends the row. */
#define ESK_TABLE_ROW(cells, ...)                                                                  \
    esk_table_add(&(cells), (const char *const[]){__VA_ARGS__, nullptr})
const char *esk_table_number(int64_t number); /* A negative number is shown as missing. */

void esk_groups_reset_offsets(void);
void esk_groups_delete_offsets(void);
