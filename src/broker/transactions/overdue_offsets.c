/* SPDX-License-Identifier: Apache-2.0 */
/* Finds producers that have announced a group's offsets and do not send them. A group coordinator
 * verifies each TxnOffsetCommit with the transaction coordinator, which therefore sees both steps.
 * The state is only in memory, and no transaction's outcome depends on it. */
#include "broker/transactions/transaction_coordinator_private.h"

#include "base/time_units.h"

static bool is_offset_partition(const struct esk_broker_shard *shard, uint64_t group_id) {
    return group_id - ESK_FIRST_OFFSET_GROUP < shard->broker->options.offset_partitions;
}

uint64_t esk_broker_coordinator_epochs(const struct esk_broker_shard *shard) {
    uint64_t sum = 0;
    for (uint64_t id = ESK_FIRST_OFFSET_GROUP; is_offset_partition(shard, id); id++) {
        sum += (uint64_t)esk_broker_replica_set(shard, id).epoch;
    }
    return sum;
}

void eski_overdue_offsets_note(struct eski_transaction_driver *driver,
                               const struct esk_transaction_command *command) {
    if (command->group_count != 1 || !is_offset_partition(driver->shard, command->groups[0])) {
        return;
    }
    if (command->action == ESK_TRANSACTION_VERIFY) {
        driver->verified_group_id = command->groups[0];
        driver->verified_epoch = esk_broker_replica_set(driver->shard, command->groups[0]).epoch;
    } else {
        driver->offsets_added_ns = esk_loop_now_ns(driver->shard->loop);
        driver->verified_group_id = 0;
    }
}

enum esk_err eski_overdue_offsets_check(struct esk_transaction_request *request) {
    const struct esk_broker_shard *shard = request->rpc.server;
    const struct eski_transaction_driver *driver =
        esk_map_get(&shard->owned->transaction_coordinator->by_id, request->id);
    struct esk_transaction state;
    /* Offset partitions have lower Raft group ids than any topic, and so come first. */
    if (driver == nullptr || !eski_transaction_driver_state(driver, &state) ||
        state.phase != ESK_TRANSACTION_ONGOING || state.group_count == 0 ||
        !is_offset_partition(shard, state.groups[0])) {
        return ESK_ERR_TRANSACTION_STATE;
    }
    /* A group coordinator that was replaced after the verification may never have responded. */
    bool have_arrived =
        driver->verified_group_id != 0 &&
        driver->verified_epoch == esk_broker_replica_set(shard, driver->verified_group_id).epoch;
    uint64_t now_ns = esk_loop_now_ns(shard->loop);
    uint64_t waited_ns = now_ns - driver->offsets_added_ns;
    request->are_offsets_overdue = !have_arrived && waited_ns >= ESK_OFFSETS_DUE_MS * ESK_NS_PER_MS;
    request->is_timeout_near =
        driver->timed_serial == state.serial && now_ns + waited_ns >= driver->deadline_ns;
    return ESK_OK;
}
