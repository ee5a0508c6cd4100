/* SPDX-License-Identifier: Apache-2.0 */
/* Runs a trim as rounds of offset queries: one round settles the extent, and the others delete it.
 * trim_leader.c serves the queries. */
#include "broker/offsets/trim.h"

#include "base/time_units.h"
#include "broker/core/broker_private.h"
#include "broker/metadata/replica_set.h"

#include <inttypes.h>

/* An attempt normally lasts for ESK_RPC_TIMEOUT_MS. This bounds those that fail at once. */
#define ATTEMPTS_MAX 4

static void on_attempt_ended(struct esk_offset_queries *queries);

static void begin_attempt(struct esk_trim *trim) {
    for (size_t i = 0; i < trim->queries.count; i++) {
        struct esk_offset_query *item = &trim->queries.items[i];
        if (esk_trim_is_unfinished(item)) {
            item->err = ESK_OK;
            item->trim.blocking_node = 0;
        }
    }
    trim->attempts++;
    trim->queries.no_forwarding = trim->queries.finds_offsets_view = false;
    trim->queries.done = on_attempt_ended;
    esk_broker_query_offsets(trim->shard, &trim->queries);
}

static void on_attempt_ended(struct esk_offset_queries *queries) {
    struct esk_trim *trim = ESK_CONTAINER(queries, struct esk_trim, queries);
    bool waits_for_room = false;
    for (size_t i = 0; i < queries->count; i++) {
        struct esk_offset_query *item = &queries->items[i];
        item->trim.is_done = item->err == ESK_OK;
        waits_for_room |= esk_trim_is_unfinished(item) && item->trim.blocking_node != 0;
    }
    if (waits_for_room && trim->attempts < ATTEMPTS_MAX && !trim->shard->stopping &&
        esk_loop_now_ns(trim->shard->loop) < trim->deadline_ns) {
        begin_attempt(trim);
    } else {
        trim->done(trim);
    }
}

/* Turns the leader's answer into the item's extent, or into an error. */
static void settle_item(struct esk_offset_query *item) {
    bool names_offset = item->kind == ESK_OFFSET_END && item->value != ESK_TRIM_TO_END;
    uint64_t offset = names_offset ? (uint64_t)item->value : item->offset;
    if (offset > item->offset) { /* A blocked leader's end is not confirmed. */
        item->err = item->trim.blocking_node != 0 ? ESK_ERR_NO_QUORUM : ESK_ERR_OUT_OF_RANGE;
        return;
    }
    item->kind = ESK_OFFSET_TRIM;
    item->value = (int64_t)offset;
    item->trim.epoch = offset > item->high_watermark ? item->leader_epoch : 0;
}

static void on_extent_found(struct esk_offset_queries *queries) {
    struct esk_trim *trim = ESK_CONTAINER(queries, struct esk_trim, queries);
    trim->is_settled = true;
    for (size_t i = 0; i < queries->count; i++) {
        if (queries->items[i].err == ESK_OK) {
            settle_item(&queries->items[i]);
        }
        trim->is_settled &= queries->items[i].err == ESK_OK || trim->allows_partial;
    }
    if (trim->is_settled && !trim->is_dry_run) {
        begin_attempt(trim);
    } else {
        trim->done(trim);
    }
}

void esk_broker_trim(struct esk_broker_shard *shard, struct esk_trim *trim) {
    ESK_ASSERT(!trim->is_settled || !trim->is_dry_run);
    trim->shard = shard;
    trim->attempts = 0;
    trim->deadline_ns = esk_loop_now_ns(shard->loop) + (uint64_t)trim->retry_ms * ESK_NS_PER_MS;
    for (size_t i = 0; i < trim->queries.count; i++) {
        trim->queries.items[i].trim.is_used = true;
    }
    if (trim->is_settled) {
        begin_attempt(trim);
    } else {
        trim->queries.done = on_extent_found;
        esk_broker_query_offsets(shard, &trim->queries);
    }
}

/* --- Naming the obstacle --- */

bool esk_trim_is_unfinished(const struct esk_offset_query *item) {
    return item->kind == ESK_OFFSET_TRIM && item->err != ESK_OK && item->err != ESK_ERR_NOT_FOUND &&
           item->err != ESK_ERR_POLICY && item->err != ESK_ERR_OUT_OF_RANGE;
}

static enum esk_err explain_full_replica(const struct esk_broker_shard *shard,
                                         const struct esk_topic *topic,
                                         const struct esk_offset_query *item,
                                         struct esk_error *error) {
    const struct esk_node_label node = esk_broker_node_label(shard, item->trim.blocking_node);
    if (item->kind != ESK_OFFSET_TRIM) {
        return esk_fail(error, ESK_ERR_UNAVAILABLE,
                        "partition %" PRIu32 " ends at %" PRIu64 ", before offset %" PRId64
                        ", and cannot commit because %s has no room; trim to its end at most",
                        item->partition, item->offset, item->value, node.text);
    }
    const char *remedy = "free other space on that node";
    if (topic != nullptr && topic->config.tiered) {
        remedy = "a tiered partition frees nothing before that, so enlarge that disk, free other "
                 "space on it";
    } else if ((uint64_t)item->value < item->high_watermark) {
        remedy = "trim more records, free other space on that node";
    }
    return esk_fail(error, ESK_ERR_UNAVAILABLE,
                    "the trim of partition %" PRIu32 " before offset %" PRId64
                    " is not committed, because the majority needs %s, which has no room to catch "
                    "up; %s, or bring back another replica",
                    item->partition, item->value, node.text, remedy);
}

enum esk_err esk_trim_explain(const struct esk_broker_shard *shard,
                              const struct esk_offset_query *item, struct esk_error *error) {
    const struct esk_topic *topic = eski_serving_topic(shard, item->topic);
    bool lacks_leader = item->err == ESK_ERR_NOT_LEADER;
    if (topic != nullptr && item->trim.topic_id != 0 && item->trim.topic_id != topic->topic_id) {
        return esk_fail(error, ESK_ERR_CONFLICT,
                        "the extent belongs to another topic, or '%s' was deleted and created "
                        "again; its records stay",
                        topic->name);
    }
    if (item->trim.blocking_node != 0 &&
        (item->err == ESK_ERR_NO_QUORUM || (lacks_leader && item->kind == ESK_OFFSET_TRIM))) {
        return explain_full_replica(shard, topic, item, error);
    }
    if (lacks_leader) {
        return esk_fail(error, ESK_ERR_UNAVAILABLE,
                        "partition %" PRIu32 " has no leader that can commit, so %s; esk cluster "
                        "nodes shows which nodes are down or full",
                        item->partition,
                        item->kind == ESK_OFFSET_TRIM ? "the trim is not confirmed"
                                                      : "nothing was deleted");
    }
    return esk_offset_query_explain(shard, item, error);
}
