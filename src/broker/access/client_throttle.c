/* SPDX-License-Identifier: Apache-2.0 */
/* Charges Kafka's requests to their quotas; see client_throttle.h. Every quota has a bucket in the
 * broker's budget table. An API key's quota also has the key's own budget, which HTTP and ES01
 * share. That budget gets the bytes that were sent, but never a reservation. */
#include "broker/access/client_throttle.h"

#include "base/hash.h"
#include "base/min_max.h"
#include "base/time_units.h"
#include "broker/access/client_quotas.h"
#include "broker/core/broker_private.h"
#include "security/usage.h"

/* With each refusal in a row, a connection may return this much earlier than the debt is paid, so
 * that the connection that has waited longest is served first. */
#define HEAD_START_NS (20 * ESK_NS_PER_MS)
/* Records beyond a fetch's reservation are withheld if the debt is larger than this. It also limits
 * the head start. */
#define TOLERATED_DEBT_NS ESK_NS_PER_S
/* The longest mute for bytes that other connections have fetched. Some clients send heartbeats on
 * the connection that fetches, and Kafka's shortest session is 6 s. */
#define SHARED_DEBT_NS_MAX (3 * ESK_NS_PER_S)

struct account {
    const struct esk_caller *caller;
    enum esk_quota quota;
    bool is_of_key;
    struct esk_budget_hold hold; /* The bucket; its rate is 0 if there is no quota. */
    struct esk_budget_table *table;
    uint64_t now_ns;
};

/* Identifies the budget that the request shares with others. As in Kafka, a default gives each user
 * or client id a budget of its own, and a part that the entity lacks does not separate budgets. */
static uint64_t budget_id(const struct esk_quota_entity *entity, struct esk_slice user,
                          struct esk_slice client_id, enum esk_quota quota) {
    user = entity->user_match == ESK_QUOTA_MATCH_NAME ? entity->user : user; /* It may be former. */
    const uint64_t parts[] = {
        quota,
        entity->user_match == ESK_QUOTA_MATCH_NONE ? 0 : esk_hash64(user.data, user.size),
        entity->client_match == ESK_QUOTA_MATCH_NONE ? 0
                                                     : esk_hash64(client_id.data, client_id.size),
    };
    return esk_hash64(parts, sizeof(parts));
}

static struct account find_account(const struct esk_broker_shard *shard,
                                   const struct esk_caller *caller, struct esk_slice client_id,
                                   enum esk_quota quota) {
    const struct esk_client_quota *found = esk_client_quota_find(shard, caller, client_id, quota);
    struct account account = {.caller = caller,
                              .quota = quota,
                              .is_of_key = found == nullptr,
                              .table = shard->broker->quota_budgets,
                              .now_ns = esk_loop_now_ns(shard->loop)};
    if (found != nullptr) {
        account.hold.id = budget_id(&found->entity, esk_caller_name(caller), client_id, quota);
        account.hold.rate = found->rates[quota];
        return account;
    }
    uint64_t parts[] = {quota, 0};
    account.hold.rate = esk_quota_rate(caller, quota, &parts[1]);
    account.hold.id = account.hold.rate != 0 ? esk_hash64(parts, sizeof(parts)) : 0;
    return account;
}

/* Counts the bytes for the caller's key, and returns the debt of the key's own budget. */
static uint64_t charge_key(const struct account *account, uint64_t bytes) {
    if (account->is_of_key) {
        return esk_quota_charge_wire(account->caller, account->quota, bytes, account->now_ns);
    }
    if (account->caller->key != nullptr) {
        struct esk_usage *usage = account->caller->key->usage;
        atomic_fetch_add_explicit(account->quota == ESK_QUOTA_PRODUCE ? &usage->produced_bytes
                                                                      : &usage->consumed_bytes,
                                  bytes, memory_order_relaxed);
    }
    return 0;
}

/* Counts a delay, and returns it in milliseconds. */
static uint32_t impose_delay(const struct account *account, uint64_t wait_ns) {
    if (wait_ns == 0) {
        return 0;
    }
    if (account->is_of_key) {
        esk_quota_count_delay(account->caller, account->quota);
    } else if (account->caller->key != nullptr) {
        atomic_fetch_add_explicit(&account->caller->key->usage->throttled, 1, memory_order_relaxed);
    }
    return (uint32_t)(wait_ns / ESK_NS_PER_MS + 1);
}

uint64_t esk_client_quota_rate(const struct esk_broker_shard *shard,
                               const struct esk_caller *caller, struct esk_slice client_id,
                               enum esk_quota quota) {
    const struct esk_client_quota *found = esk_client_quota_find(shard, caller, client_id, quota);
    uint64_t key_id;
    return found != nullptr ? found->rates[quota] : esk_quota_rate(caller, quota, &key_id);
}

uint32_t esk_client_quota_bound_consume(const struct esk_broker_shard *shard,
                                        const struct esk_caller *caller, struct esk_slice client_id,
                                        uint32_t bytes) {
    uint64_t rate = esk_client_quota_rate(shard, caller, client_id, ESK_QUOTA_CONSUME);
    return rate != 0 && rate < bytes ? (uint32_t)rate : bytes;
}

uint32_t esk_client_quota_produce(const struct esk_broker_shard *shard,
                                  const struct esk_caller *caller, struct esk_slice client_id,
                                  uint64_t bytes) {
    const struct account account = find_account(shard, caller, client_id, ESK_QUOTA_PRODUCE);
    uint64_t key_ns = charge_key(&account, bytes);
    if (account.hold.rate == 0) {
        return 0;
    }
    uint64_t wait_ns = esk_budget_table_charge_in_window(account.table, account.hold.id,
                                                         account.hold.rate, bytes, account.now_ns);
    return impose_delay(&account, ESK_MAX(wait_ns, key_ns));
}

static uint64_t head_start_ns(const struct esk_fetch_throttle *throttle) {
    return throttle->refusals * HEAD_START_NS;
}

/* Returns the delay of a fetch that gets no records because of the debt. */
static uint32_t refuse(const struct account *account, struct esk_fetch_throttle *throttle,
                       uint64_t debt_ns) {
    throttle->refusals += head_start_ns(throttle) < TOLERATED_DEBT_NS;
    uint64_t early_ns = head_start_ns(throttle);
    uint64_t wait_ns = debt_ns > early_ns ? debt_ns - early_ns : 1;
    return impose_delay(account, ESK_MIN(wait_ns, SHARED_DEBT_NS_MAX));
}

uint32_t esk_client_quota_reserve(const struct esk_broker_shard *shard,
                                  const struct esk_caller *caller, struct esk_slice client_id,
                                  struct esk_fetch_throttle *throttle) {
    struct account account = find_account(shard, caller, client_id, ESK_QUOTA_CONSUME);
    throttle->reserved = (struct esk_budget_hold){0};
    if (account.hold.rate == 0) {
        return 0;
    }
    uint64_t debt_ns = charge_key(&account, 0);
    account.hold.bytes = throttle->expected_bytes;
    if (debt_ns > head_start_ns(throttle) ||
        !esk_budget_table_exchange(account.table, nullptr, &account.hold, head_start_ns(throttle),
                                   account.now_ns, &debt_ns)) {
        return refuse(&account, throttle, debt_ns);
    }
    throttle->reserved = account.hold;
    return 0;
}

bool esk_client_quota_settle(const struct esk_broker_shard *shard, const struct esk_caller *caller,
                             struct esk_slice client_id, struct esk_fetch_throttle *throttle,
                             struct esk_fetch_yield yield, uint32_t *delay_ms) {
    struct account account = find_account(shard, caller, client_id, ESK_QUOTA_CONSUME);
    const struct esk_budget_hold reserved = throttle->reserved;
    bool is_due = yield.is_acquired || yield.bytes <= reserved.bytes;
    uint64_t debt_ns = 0;
    throttle->reserved = (struct esk_budget_hold){0};
    account.hold.bytes = yield.bytes;
    if (account.hold.rate != 0 &&
        !esk_budget_table_exchange(account.table, &reserved, &account.hold,
                                   is_due ? UINT64_MAX : TOLERATED_DEBT_NS, account.now_ns,
                                   &debt_ns)) {
        throttle->expected_bytes = yield.bytes;
        *delay_ms = refuse(&account, throttle, debt_ns);
        return false;
    }
    throttle->expected_bytes = yield.is_caught_up ? 0 : yield.bytes;
    throttle->refusals = 0;
    uint64_t key_ns = charge_key(&account, yield.bytes);
    uint64_t own_ns = account.hold.rate != 0 ? yield.bytes * ESK_NS_PER_S / account.hold.rate : 0;
    debt_ns = ESK_MAX(debt_ns, key_ns);
    *delay_ms = impose_delay(&account, ESK_MIN(debt_ns, own_ns + SHARED_DEBT_NS_MAX));
    return true;
}
