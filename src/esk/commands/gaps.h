/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the gaps that recoveries have left in a partition. */
#pragma once

#include "esk/cli/session.h"
#include "model/offset_gaps.h"

/* Returns the gaps of one element of `partitions` in the response of GET /topics/:topic. */
static inline struct esk_offset_gaps esk_gaps_read(const struct esk_json_value *partition) {
    struct esk_json_iterator each = esk_json_field_elements(partition, "gaps");
    struct esk_offset_gaps gaps = {0};
    for (struct esk_json_value gap; esk_json_next_element(&each, &gap);) {
        esk_offset_gaps_add(&gaps,
                            (struct esk_offset_gap){esk_json_field_number(&gap, "start_offset"),
                                                    esk_json_field_number(&gap, "end_offset"),
                                                    esk_json_field_number(&gap, "skipped")});
    }
    return gaps;
}
