/* SPDX-License-Identifier: Apache-2.0 */
/* Refuses a change of settings that would delete unfinished jobs, unless the query has force=true.
 */
#pragma once

#include "broker/progress/retention_check.h"
#include "server/http/protocol/request.h"

struct eski_retention_guard {
    struct esk_retention_check check;
    struct esk_request *request;
    void (*proceed)(struct esk_request *request);
};
/* Either calls `proceed` or responds with an error, possibly before it returns. `topic` is empty
 * for the cluster's defaults. The guard and the change must live as long as the request. */
void eski_retention_guard_run(struct eski_retention_guard *guard, struct esk_request *request,
                              struct esk_slice topic, const struct esk_topic_config_change *change,
                              bool is_forced, void (*proceed)(struct esk_request *request));
