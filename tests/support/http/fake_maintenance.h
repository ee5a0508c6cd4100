/* SPDX-License-Identifier: Apache-2.0 */
/* The fake broker is always ready, and has no node whose stop could be checked. */
#pragma once

#include "broker/cluster/health/readiness.h"
#include "broker/cluster/health/stop_check.h"

bool esk_broker_has_caught_up(const struct esk_broker *, struct esk_group_sample *awaited) {
    awaited->count = 0;
    return true;
}
void esk_broker_override_readiness(struct esk_broker *) {
}
bool esk_broker_check_stop(struct esk_broker_shard *shard, struct esk_stop_check *check) {
    (void)shard, (void)check;
    return false;
}
