/* SPDX-License-Identifier: Apache-2.0 */
/* A response with the status 500 has no details, so esk itself says which read has failed. */
#pragma once

#include "esk/cli/session.h"
#include "esk/output/terminal.h"

#include <inttypes.h>

/* Call it after a read of records has failed with this response, and its error was printed. */
static inline void esk_explain_unreadable(const struct esk_http_answer *answer, const char *topic,
                                          uint64_t partition, uint64_t offset) {
    if (answer->status == 500) {
        (void)esk_print_error(ESK_EXIT_FAILED,
                              "partition %" PRIu64
                              " of %s is unreadable at or after offset %" PRIu64
                              ", probably because a segment is damaged; esk status names the "
                              "node, and docs/guides/recovery.md describes the repair",
                              partition, topic, offset);
    }
}
