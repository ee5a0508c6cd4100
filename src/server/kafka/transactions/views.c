/* SPDX-License-Identifier: Apache-2.0 */
/* DescribeTransactions and ListTransactions (KIP-664). A caller sees its own transactional ids and
 * those that ACLs let it describe. ListTransactions covers only this node's
 * coordinators, because tools query every node. */
#include "server/kafka/transactions/handlers.h"

#include "base/list.h"
#include "base/regex.h"
#include "server/kafka/protocol/reads.h"
#include "server/kafka/transactions/coordinator_call.h"

#include <stdcountof.h>
#include <stdlib.h>

typedef struct esk_kafka_describe_transactions_response_transaction_state described_id;

/* Kafka's state names, indexed by transaction phase. The last two states exist only in Kafka. */
static const char *const state_names[] = {
    "Empty",          "Ongoing",       "PrepareCommit", "PrepareAbort",
    "CompleteCommit", "CompleteAbort", "Dead",          "PrepareEpochFence",
};
#define STATE_NAMES countof(state_names)

/* --- DescribeTransactions --- */

struct id_read {
    struct esk_kafka_read read;
    struct esk_transaction_listing listing;
    struct esk_arena arena;
};

static void describe_state(struct esk_kafka_call *call, const struct esk_transaction *state,
                           described_id *described) {
    struct esk_transaction_topics found =
        esk_broker_transaction_topics(call->broker, state, &call->arena);
    struct esk_kafka_describe_transactions_response_topic_data *topic;
    described->transaction_state = esk_slice_text(state_names[state->phase]);
    described->transaction_timeout_ms = (int32_t)state->timeout_ms;
    described->transaction_start_time_ms = state->started_ms;
    described->producer_id = state->producer.id;
    described->producer_epoch = state->producer.epoch;
    described->topics.items = ESK_KAFKA_NEW(call, topic, found.count);
    for (size_t t = 0; t < found.count; t++) {
        const struct esk_slice name = found.topics[t].name;
        enum esk_rule rule =
            esk_authorize(call->caller, call->need->topic, ESK_RESOURCE_TOPIC, name, nullptr);
        /* A grant shows only the topics that the key may write. */
        if (rule == ESK_RULE_GRANT ? esk_caller_may(call->caller, ESK_ACTION_WRITE, name)
                                   : esk_rule_permits(rule)) {
            topic->topic = found.topics[t].name;
            topic->partitions.items = found.topics[t].partitions;
            topic->partitions.count = found.topics[t].partition_count;
            topic++;
            described->topics.count++;
        }
    }
}

static void on_described(struct esk_transaction_listing *listing, enum esk_err err) {
    struct esk_kafka_read *read = &ESK_CONTAINER(listing, struct id_read, listing)->read;
    described_id *described = read->result;
    if (esk_kafka_read_lacks_room(read)) {
        esk_kafka_read_end(read, err);
        return;
    }
    if (err == ESK_OK && listing->count == 0) {
        err = ESK_ERR_NOT_FOUND;
    } else if (err == ESK_OK &&
               !esk_caller_sees_owned(read->call->caller, ESK_RESOURCE_TRANSACTIONAL_ID,
                                      listing->id, listing->views->state.owner)) {
        err = ESK_ERR_FORBIDDEN;
    } else if (err == ESK_OK) {
        describe_state(read->call, &listing->views->state, described);
    }
    described->error_code = esk_kafka_transaction_code(read->call, err, nullptr);
    esk_kafka_read_end(read, err);
}

static bool describe_id(struct esk_kafka_read *read) {
    struct id_read *own = (struct id_read *)read;
    described_id *described = read->result;
    if (esk_rule_refuses(esk_kafka_authorize_transactional_id(read->call, read->name, nullptr))) {
        described->error_code = esk_kafka_transaction_code(read->call, ESK_ERR_FORBIDDEN, nullptr);
        return false;
    }
    if (read->name.size == 0) {
        described->error_code = ESK_KAFKA_ERR_INVALID_REQUEST;
        return false;
    }
    read->arena = &own->arena;
    own->listing = (struct esk_transaction_listing){
        .id = read->name, .arena = read->arena, .done = on_described};
    esk_broker_transaction_list(read->call->broker, &own->listing);
    return true;
}

static struct esk_slice prepare_id(struct esk_kafka_call *call, int32_t index, void *result) {
    const struct esk_kafka_describe_transactions_request *request = call->request;
    *(described_id *)result = (described_id){
        .error_code = ESK_KAFKA_ERR_COORDINATOR_NOT_AVAILABLE,
        .transactional_id = request->transactional_ids.items[index],
        .transaction_state = esk_slice_text(""),
    };
    return request->transactional_ids.items[index];
}

static void answer_described(struct esk_kafka_call *call, const void *states, int32_t count) {
    esk_kafka_answer(call, &(struct esk_kafka_describe_transactions_response){
                               .transaction_states = {states, count}});
}

void esk_kafka_describe_transactions(struct esk_kafka_call *call) {
    static const struct esk_kafka_reads_ops ops = {sizeof(struct id_read), sizeof(described_id),
                                                   prepare_id, describe_id, answer_described};
    const struct esk_kafka_describe_transactions_request *request = call->request;
    esk_kafka_reads_run(call, &ops, request->transactional_ids.count);
}

/* --- ListTransactions --- */

struct viewing {
    struct esk_transaction_listing listing;
    struct esk_kafka_call *call;
    struct esk_kafka_list_transactions_response list;
    unsigned phases; /* The phases that the request asks for, as a bit mask. */
};

/* Returns the requested phases as a bit mask, and adds unknown state filters to the response. */
static unsigned read_states(struct esk_kafka_call *call,
                            struct esk_kafka_list_transactions_response *response) {
    const struct esk_kafka_list_transactions_request *request = call->request;
    unsigned phases = request->state_filters.count == 0 ? ~0u : 0;
    struct esk_slice *unknown;
    response->unknown_state_filters.items =
        ESK_KAFKA_NEW(call, unknown, request->state_filters.count);
    for (int32_t i = 0; i < request->state_filters.count; i++) {
        struct esk_slice name = request->state_filters.items[i];
        size_t phase = 0;
        while (phase < STATE_NAMES && !esk_slice_equal(name, esk_slice_text(state_names[phase]))) {
            phase++;
        }
        phases |= 1u << phase;
        if (phase == STATE_NAMES) {
            unknown[response->unknown_state_filters.count++] = name;
        }
    }
    return phases;
}

static const void *build_list(struct esk_kafka_call *call) {
    struct viewing *viewing = call->state;
    const struct esk_transaction_listing *listing = &viewing->listing;
    const struct esk_kafka_list_transactions_request *request = call->request;
    struct esk_kafka_list_transactions_response *response = &viewing->list;
    struct esk_kafka_list_transactions_response_transaction_state *row;
    struct esk_u64_map producers = {0};
    for (int32_t i = 0; i < request->producer_id_filters.count; i++) {
        esk_u64_map_put(&producers, (uint64_t)request->producer_id_filters.items[i], call);
    }
    response->transaction_states.items = ESK_KAFKA_NEW(call, row, listing->count);
    for (size_t i = 0; response->error_code == ESK_KAFKA_ERR_NONE && i < listing->count; i++) {
        const struct esk_transaction_view *view = &listing->views[i];
        if (esk_caller_sees_owned(call->caller, ESK_RESOURCE_TRANSACTIONAL_ID, view->id,
                                  view->state.owner) &&
            (viewing->phases >> view->state.phase & 1) &&
            (int64_t)view->age_ms > request->duration_filter &&
            (producers.count == 0 ||
             esk_u64_map_get(&producers, (uint64_t)view->state.producer.id) != nullptr)) {
            row->transactional_id = view->id;
            row->producer_id = view->state.producer.id;
            row->transaction_state = esk_slice_text(state_names[view->state.phase]);
            row++;
            response->transaction_states.count++;
        }
    }
    esk_u64_map_fini(&producers);
    return response;
}

static void answer_list(struct esk_kafka_call *call) {
    const struct viewing *viewing = call->state;
    esk_kafka_answer_listing(call, viewing->listing.count, build_list);
}

/* Filters the listing by the request's id pattern, on a helper thread. */
static void keep_matching_ids(struct esk_kafka_call *call) {
    const struct esk_kafka_list_transactions_request *request = call->request;
    struct viewing *viewing = call->state;
    struct esk_transaction_listing *listing = &viewing->listing;
    struct esk_regex *pattern;
    struct esk_error error;
    size_t kept = 0;
    if (esk_regex_compile(request->transactional_id_pattern, &pattern, &error) != ESK_OK) {
        viewing->list.error_code = ESK_KAFKA_ERR_INVALID_REGULAR_EXPRESSION;
        return;
    }
    for (size_t i = 0; i < listing->count; i++) {
        listing->views[kept] = listing->views[i];
        kept += esk_regex_matches(pattern, listing->views[i].id);
    }
    listing->count = kept;
    esk_regex_destroy(pattern);
}

static void on_listed(struct esk_transaction_listing *listing, enum esk_err err) {
    struct viewing *viewing = (struct viewing *)listing;
    const struct esk_kafka_list_transactions_request *request = viewing->call->request;
    viewing->list.error_code = esk_kafka_transaction_code(viewing->call, err, nullptr);
    if (request->transactional_id_pattern.size > 0) {
        esk_kafka_defer(viewing->call, ESK_WORK_ADMIN, keep_matching_ids, answer_list);
    } else {
        answer_list(viewing->call);
    }
}

static void list_transactions(struct esk_kafka_call *call) {
    struct viewing *viewing = call->state = esk_kafka_alloc(call, 1, sizeof(*viewing));
    viewing->call = call;
    viewing->listing.arena = &call->arena;
    viewing->listing.done = on_listed;
    const unsigned idle_phases = 1u << ESK_TRANSACTION_EMPTY | 1u << ESK_TRANSACTION_COMMITTED |
                                 1u << ESK_TRANSACTION_ABORTED;
    viewing->phases = read_states(call, &viewing->list);
    viewing->listing.only_open = (viewing->phases & idle_phases) == 0;
    viewing->listing.only_local = true;
    esk_broker_transaction_list(call->broker, &viewing->listing);
}

void esk_kafka_list_transactions(struct esk_kafka_call *call) {
    esk_kafka_queue_listing(call, list_transactions);
}
