/* SPDX-License-Identifier: Apache-2.0 */
/* The fake broker's idempotent producers, of which there are none. Include it in only one source
 * file of a program. */
#pragma once

#include "broker/offsets/trim.h"
#include "broker/produce/producers.h"
#include "broker/transactions/transactions.h"
#include "support/http/fake_broker.h"

static inline void producers_listed(void *context, enum esk_err err) {
    struct esk_producer_list *list = context;
    list->done(list, err);
}
void esk_broker_producer_list(struct esk_broker_shard *shard, struct esk_producer_list *list) {
    answer_later(shard, list, ESK_OK, producers_listed);
}
void esk_producer_list_fini(struct esk_producer_list *list) {
    assert_int_equal(list->count, 0);
}

static inline void producer_removed(void *context, enum esk_err err) {
    struct esk_producer_removal *removal = context;
    removal->done(removal, err);
}
void esk_broker_producer_remove(struct esk_broker_shard *shard,
                                struct esk_producer_removal *removal) {
    answer_later(shard, removal,
                 esk_fail(&removal->error, ESK_ERR_NOT_FOUND, "producer does not exist"),
                 producer_removed);
}

/* There are no transactional ids either. */
static inline void transactions_listed(void *context, enum esk_err err) {
    struct esk_transaction_listing *listing = context;
    listing->done(listing, err);
}
void esk_broker_transaction_list(struct esk_broker_shard *shard,
                                 struct esk_transaction_listing *listing) {
    answer_later(shard, listing, ESK_OK, transactions_listed);
}
static inline void transacted(void *context, enum esk_err err) {
    struct esk_rpc *rpc = context;
    rpc->done(rpc, err);
}
void esk_broker_transact(struct esk_broker_shard *shard, struct esk_transaction_request *request) {
    answer_later(shard, &request->rpc, ESK_ERR_NOT_FOUND, transacted);
}
struct esk_transaction_topics esk_broker_transaction_topics(const struct esk_broker_shard *,
                                                            const struct esk_transaction *,
                                                            struct esk_arena *) {
    return (struct esk_transaction_topics){0};
}

/* Offset queries find no partition. Scenario tests cover offsets by time and trims. */
static inline void offsets_queried(void *context, enum esk_err err) {
    struct esk_offset_queries *queries = context;
    for (size_t i = 0; i < queries->count; i++) {
        queries->items[i].err = err;
    }
    queries->done(queries);
}
void esk_broker_query_offsets(struct esk_broker_shard *shard, struct esk_offset_queries *queries) {
    answer_later(shard, queries, ESK_ERR_NOT_FOUND, offsets_queried);
}
enum esk_err esk_offset_query_explain(const struct esk_broker_shard *,
                                      const struct esk_offset_query *query,
                                      struct esk_error *error) {
    return esk_fail(error, query->err, "unknown topic");
}

static inline void trim_queried(struct esk_offset_queries *queries) {
    struct esk_trim *trim = ESK_CONTAINER(queries, struct esk_trim, queries);
    trim->done(trim);
}
void esk_broker_trim(struct esk_broker_shard *shard, struct esk_trim *trim) {
    trim->queries.done = trim_queried;
    esk_broker_query_offsets(shard, &trim->queries);
}
bool esk_trim_is_unfinished(const struct esk_offset_query *) {
    return false;
}
enum esk_err esk_trim_explain(const struct esk_broker_shard *shard,
                              const struct esk_offset_query *item, struct esk_error *error) {
    return esk_offset_query_explain(shard, item, error);
}
