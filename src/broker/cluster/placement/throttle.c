/* SPDX-License-Identifier: Apache-2.0 */
/* Shares a node's replication throttle among the snapshot transfers of all its shards. A transfer
 * reserves the next free stretch of time for its next bytes, and waits until that stretch begins.
 * Transfers therefore take turns, and together they keep to the rate.
 *
 * A follower gives up a transfer after 9 s without a chunk, so no wait may come near that. Grants
 * get smaller as the queue of reservations gets longer, which keeps the queue short however many
 * transfers there are. A short queue also lets a new rate take effect within seconds. */
#include "broker/cluster/placement/throttle_private.h"

#include "base/min_max.h"
#include "base/time_units.h"
#include "broker/core/broker_private.h"

#define GRANTS_PER_S 8 /* While nobody waits, one grant is this fraction of a second's bytes. */
#define HALVING_NS (250 * ESK_NS_PER_MS) /* Each such length of the queue halves the grant. */
#define QUEUE_NS_MAX (4000 * ESK_NS_PER_MS)
/* How much unused time may be made up for. Without it, the time that a chunk takes on the network
 * and the disk would lower the rate. */
#define CREDIT_NS (125 * ESK_NS_PER_MS)

/* Removes the leading digits from *text and returns their value, which saturates. */
static uint64_t take_number(struct esk_slice *text) {
    uint64_t number = 0;
    for (; text->size > 0 && text->data[0] != ':'; text->data++, text->size--) {
        number = number <= UINT32_MAX ? number * 10 + (uint64_t)(text->data[0] - '0') : number;
    }
    return number;
}

/* Returns whether a valid list of PARTITION:NODE, or "*", names the replica. */
static bool is_listed(struct esk_slice list, uint32_t partition, uint32_t node) {
    struct esk_slice item;
    if (esk_slice_equal(list, esk_slice_text("*"))) {
        return true;
    }
    while (list.size > 0 && esk_setting_split(&list, ',', &item)) {
        if (take_number(&item) == partition) {
            item = esk_slice(item.data + 1, item.size - 1);
            if (take_number(&item) == node) {
                return true;
            }
        }
    }
    return false;
}

static bool is_throttled(const struct esk_broker_shard *shard, uint64_t group_id, bool is_leader) {
    const struct esk_topic *topic = esk_catalogue_topic_of(&shard->catalogue, group_id);
    struct esk_setting_values values;
    uint32_t partition;
    if (topic == nullptr || !esk_group_partition(&topic->groups, group_id, &partition)) {
        return false;
    }
    ESK_ASSERT(esk_setting_values_read(esk_topic_stored_settings(topic), &values, nullptr) ==
               ESK_OK);
    enum esk_setting_id id = is_leader ? ESK_SETTING_LEADER_REPLICATION_THROTTLED_REPLICAS
                                       : ESK_SETTING_FOLLOWER_REPLICATION_THROTTLED_REPLICAS;
    return (values.given & ESK_SETTING_BIT(id)) &&
           is_listed(values.of[id].list, partition, shard->broker->node);
}

static struct esk_copy_grant reserve(atomic_uint_fast64_t *granted_ns, uint64_t rate,
                                     uint32_t bytes, uint64_t now_ns) {
    uint64_t earliest_ns = now_ns > CREDIT_NS ? now_ns - CREDIT_NS : 0;
    uint64_t before_ns = atomic_load(granted_ns), after_ns;
    struct esk_copy_grant grant;
    do {
        uint64_t start_ns = ESK_MAX(before_ns, earliest_ns);
        grant.wait_ns = start_ns > now_ns ? start_ns - now_ns : 0;
        if (grant.wait_ns > QUEUE_NS_MAX) {
            return (struct esk_copy_grant){0, QUEUE_NS_MAX / 4};
        }
        uint64_t share = rate / GRANTS_PER_S >> grant.wait_ns / HALVING_NS;
        grant.bytes = share >= bytes ? bytes : share > 0 ? (uint32_t)share : 1;
        after_ns = start_ns + (uint64_t)grant.bytes * ESK_NS_PER_S / rate;
    } while (!atomic_compare_exchange_weak(granted_ns, &before_ns, after_ns));
    return grant;
}

bool eski_throttle_catch_up(void *context, uint64_t group_id, bool is_leader, uint32_t bytes,
                            struct esk_copy_grant *grant) {
    const struct esk_broker_shard *shard = context;
    struct esk_broker *broker = shard->broker;
    enum esk_throttle throttle = is_leader ? ESK_THROTTLE_LEADER : ESK_THROTTLE_FOLLOWER;
    int64_t rate = esk_throttle_rate(&shard->catalogue.broker_settings, broker->node, throttle);
    if (rate == ESK_RATE_UNSET || !is_throttled(shard, group_id, is_leader)) {
        return false;
    }
    *grant = reserve(&broker->throttle_granted_ns[throttle], rate > 0 ? (uint64_t)rate : 1, bytes,
                     esk_loop_now_ns(shard->loop));
    return true;
}
