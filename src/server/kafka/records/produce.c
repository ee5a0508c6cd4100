/* SPDX-License-Identifier: Apache-2.0 */
/* Produce, including idempotent and transactional batches (KIP-98, KIP-890). Each partition is
 * validated and appended independently, and one response covers all partitions.
 *
 * The connection's next request starts only after this request's batches have been submitted.
 * Batches therefore reach a partition in arrival order, even if their topics were looked up in
 * steps, or they had to wait for validation on a helper thread or for verification by the
 * transaction coordinator.
 *
 * The callbacks stand for this sequential code:
 *
 *   for each topic: find it, and check access            // add_topic
 *   for each batch: validate it, perhaps on a helper     // check_parts, on_turn_ended
 *   if transactional: await the coordinator's consent    // admit_parts, on_verified
 *   for each batch, concurrently: await its append       // append_parts, on_appended
 *   respond                                              // answer_produce
 */
#include "server/kafka/records/handlers.h"

#include "base/hash.h"
#include "base/min_max.h"
#include "base/time_units.h"
#include "broker/access/quotas.h"
#include "broker/core/size_limits.h"
#include "broker/metadata/adoption.h"
#include "broker/metadata/split_keys.h"
#include "broker/produce/append.h"
#include "model/client_id.h"
#include "model/limits.h"
#include "server/connection/account.h"
#include "server/connection/connection.h"
#include "server/kafka/protocol/accounting.h"
#include "server/kafka/protocol/nodes.h"
#include "server/kafka/protocol/server.h"
#include "server/kafka/protocol/steps.h"
#include "server/kafka/protocol/topic_lookup.h"
#include "server/kafka/records/batch_order_private.h"
#include "server/kafka/records/topic_private.h"
#include "server/kafka/records/validation_private.h"
#include "server/kafka/transactions/coordinator_call.h"

/* The most bytes of a request that are validated in the loop (about 0.2 ms), enough for the largest
 * typical request. A helper thread validates the rest. */
#define LOOP_EFFORT (1280 * 1024)
/* Decompression limit per request: one or two seconds on a helper thread. */
#define INFLATED_BYTES_MAX (512u << 20)
/* A producer with acks=0 may disconnect as soon as it has sent its records, so their validation
 * continues for this many turns. */
#define UNATTENDED_TURNS_MAX 1000
#define ACKS_ALL (-1)
#define ABORTABLE_VERSION 11
#define IMPLICIT_ADD_VERSION 12 /* KIP-890: the client skips AddPartitionsToTxn. */

#define LOGGED_NAME_BYTES_MAX 256
#define REFUSAL_LOG_INTERVAL_NS (10 * ESK_NS_PER_S)
#define LEADER_VERSION 10 /* First version with leader hints (KIP-951). */

typedef struct esk_kafka_produce_request_topic_produce_data topic_data;
typedef struct esk_kafka_produce_response_partition_produce_response partition_result;

struct part {
    struct part *next;
    struct esk_slice topic;
    struct eski_batch_validation validation;
    struct eski_batch_order order;
    struct esk_append append;
};

struct produce {
    struct esk_kafka_produce_response response;
    struct esk_kafka_produce_response_topic_produce_response *topics; /* Those of the response. */
    uint32_t **record_counts; /* Those that the batches claim, by topic and partition. */
    int16_t acks;
    bool has_failure;
    bool may_wait, expects_next;
    struct part *parts; /* Each part is the batch of one existing, authorized partition. */
    struct part **end;
    size_t part_count;
    struct part *unchecked;
    uint32_t unattended_turns; /* The turns of validation since the client disconnected. */
    uint64_t received_bytes;
    /* The size of the batches as appended to the log. Exceeds received_bytes if the topic's codec
     * compresses less. */
    uint64_t stored_bytes;
    struct eski_validation_costs costs;
    uint32_t writing;
    const char *client_id; /* For the log. The request is gone when the appends complete. */
};

static uint64_t now_ns(const struct esk_kafka_call *call) {
    return esk_loop_now_ns(esk_broker_shard_loop(call->broker));
}

static void answer_produce(struct esk_kafka_call *call) {
    struct produce *produce = call->state;
    esk_send_pattern_answer(&call->session->produces, now_ns(call));
    if (produce->has_failure) {
        (void)esk_kafka_fail(call, ESK_ERR_INVALID, nullptr);
        esk_kafka_count_refused_batches(call, &produce->response, produce->record_counts);
        eski_batch_order_limit(call);
    }
    /* With acks=0, only a disconnect can signal the error. */
    if (produce->acks == 0 && produce->has_failure) {
        esk_kafka_close_after_response(
            call,
            "a Produce with acks=0 failed; with acks=1 or acks=all, the client gets the reason");
    }
    esk_kafka_answer_entries(call, produce->acks == 0 ? 0 : produce->response.responses.count,
                             produce->acks == 0 ? nullptr : &produce->response);
}

static const char *log_text(struct esk_kafka_call *call, struct esk_slice name) {
    size_t size = ESK_MIN(name.size, LOGGED_NAME_BYTES_MAX);
    char *text = esk_kafka_alloc(call, size + 1, 1);
    return size == 0 ? text : memcpy(text, name.data, size);
}

/* Names the client that was refused for lack of memory, which is one of those that hold the most.
 */
static void log_refused_producer(struct esk_kafka_call *call) {
    static atomic_uint_fast64_t due_ns;
    uint_fast64_t seen_ns = atomic_load(&due_ns);
    if (now_ns(call) >= seen_ns &&
        atomic_compare_exchange_strong(&due_ns, &seen_ns, now_ns(call) + REFUSAL_LOG_INTERVAL_NS)) {
        ESK_LOG(call->options->log, ESK_LOG_WARN, "producer-refused",
                "a new producer must retry, because the memory for producers is full; reuse "
                "producers, or raise --memory",
                esk_field_text("client_id", ((struct produce *)call->state)->client_id),
                esk_field_text("user", log_text(call, esk_caller_name(call->caller))),
                esk_field_text("client", call->session->client_host + 1));
    }
}

/* Sets the error of a batch where the general code or text would mislead. */
static void explain_error(const struct eski_batch_validation *validation, enum esk_err err) {
    if (err == ESK_ERR_FORBIDDEN) {
        validation->result->error_message =
            esk_slice_text("this producer id belongs to another key or user");
    } else if (err == ESK_ERR_PRODUCER_UNKNOWN) {
        /* Clients react to this error by aborting and raising their epoch. */
        validation->result->error_code = ESK_KAFKA_ERR_UNKNOWN_PRODUCER_ID;
        validation->result->error_message =
            esk_slice_text("an earlier transaction has used this sequence; abort the transaction");
    } else if (err == ESK_ERR_AGAIN) {
        validation->result->error_message =
            esk_slice_text("the disk is full: this may be written when there is room");
    } else if (err == ESK_ERR_LIMIT) {
        validation->result->error_message =
            esk_slice_text("the memory for producers is full; reuse producers, or raise --memory");
        log_refused_producer(validation->call);
    }
}

static void on_appended(struct esk_append *append, enum esk_err err) {
    const struct part *part = ESK_CONTAINER(append, struct part, append);
    const struct eski_batch_validation *validation = &part->validation;
    struct produce *produce = validation->call->state;
    if (err != ESK_ERR_NOT_FOUND && err != ESK_ERR_NOT_LEADER) {
        validation->result->log_start_offset = (int64_t)append->start_offset;
    }
    if (err == ESK_OK) {
        validation->result->base_offset = (int64_t)append->base_offset;
        eski_batch_order_written(validation->call, part->order);
        esk_connection_count_topic(validation->call->session->connection, part->topic,
                                   ESK_CLIENTS_PRODUCED, validation->records.size);
    } else {
        validation->result->error_code = eski_kafka_partition_code(validation->call, err);
        validation->result->error_message = esk_slice_text(esk_err_meaning(err));
        explain_error(validation, err);
        if (validation->result->error_code == ESK_KAFKA_ERR_NOT_ENOUGH_REPLICAS &&
            !esk_broker_has_majority(validation->call->broker, append->group_id)) {
            /* Another node may be the leader by now, and only NOT_LEADER_OR_FOLLOWER makes the Java
             * client refresh its metadata. */
            validation->result->error_code = ESK_KAFKA_ERR_NOT_LEADER_OR_FOLLOWER;
        }
        validation->result->log_append_time_ms = -1;
        produce->has_failure = true;
    }
    if (append->in_sync_failure != ESK_IN_SYNC_ENOUGH) {
        validation->result->error_code = append->in_sync_failure == ESK_IN_SYNC_TOO_FEW_BEFORE
                                             ? ESK_KAFKA_ERR_NOT_ENOUGH_REPLICAS
                                             : ESK_KAFKA_ERR_NOT_ENOUGH_REPLICAS_AFTER_APPEND;
        validation->result->error_message = esk_slice_text(
            "fewer replicas are in sync than min.insync.replicas requires; see esk cluster topic");
    } else if (err != ESK_OK && validation->call->version >= LEADER_VERSION &&
               esk_kafka_name_leader(validation->call, append->group_id, err,
                                     &validation->result->current_leader.leader_id,
                                     &validation->result->current_leader.leader_epoch) &&
               produce->response.node_endpoints.count == 0) {
        ESK_KAFKA_FILL_NODES(validation->call, produce->response.node_endpoints, node_id);
    }
    if (--produce->writing == 0) {
        answer_produce(validation->call);
    }
}

/* Returns whose share of the memory for producers the call uses; see struct esk_submit. */
static uint64_t memory_holder(const struct esk_kafka_call *call) {
    const struct esk_caller *caller = call->caller;
    if (caller->owner != 0 && caller->source != ESK_PRINCIPAL_ANONYMOUS) {
        return caller->owner;
    }
    const struct esk_slice stem = esk_client_id_stem(call->client_id);
    return esk_hash64(caller->address, sizeof caller->address) << 32 |
           (uint32_t)esk_hash64(stem.data, stem.size);
}

static void append_parts(struct esk_kafka_call *call) {
    struct produce *produce = call->state;
    uint64_t client_id = memory_holder(call);
    for (struct part *part = produce->parts; part != nullptr; part = part->next) {
        if (part->validation.batch == nullptr) {
            produce->has_failure = true;
            continue;
        }
        if (part->validation.key_routing == ESK_KEYS_ELSEWHERE) {
            esk_split_keys_note_kafka(call->broker, part->append.group_id,
                                      part->validation.config->partitioner);
        }
        if (part->validation.evidence != nullptr && part->validation.evidence->count > 0) {
            esk_adoption_report(call->broker, part->append.group_id, part->validation.evidence);
        }
        part->append.batch = part->validation.batch;
        part->append.owner = call->caller->owner;
        part->append.client_id = client_id;
        part->append.lacks_delays = part->validation.lacks_delays;
        part->append.connection_id = (uintptr_t)call->session;
        part->append.needs_min_in_sync = produce->acks == ACKS_ALL;
        /* With write caching, a wait for a shared flush would only delay the response. */
        const bool awaits_flush = !part->validation.config->write_caching;
        part->append.may_wait = produce->may_wait && awaits_flush;
        part->append.expects_next = produce->expects_next && awaits_flush;
        part->append.done = on_appended;
        produce->writing++;
        esk_broker_append(call->broker, &part->append);
    }
    esk_kafka_release_request(call);
    esk_kafka_overlap(call, ESK_CONNECTION_REQUESTS_MAX);
    if (produce->writing == 0) {
        answer_produce(call);
    }
}

/* --- transactional batches --- */

static bool needs_verification(const struct part *part) {
    const struct esk_block *batch = part->validation.batch;
    return batch != nullptr &&
           (esk_load_u16(batch->data + ESK_BATCH_AT_ATTRIBUTES) & ESK_BATCH_TRANSACTIONAL);
}

static void refuse_part(struct part *part, int16_t code, const char *text) {
    esk_block_release(part->validation.batch);
    part->validation.batch = nullptr;
    part->validation.result->error_code = code;
    part->validation.result->error_message = esk_slice_text(text);
    part->validation.result->log_append_time_ms = -1;
}

static void on_verified(struct esk_kafka_call *call, const struct esk_transaction_request *result,
                        int16_t code) {
    struct produce *produce = call->state;
    bool has_own_epoch = call->version >= IMPLICIT_ADD_VERSION;
    code = esk_kafka_verification_code(code, call->version >= ABORTABLE_VERSION,
                                       ESK_KAFKA_ERR_NOT_ENOUGH_REPLICAS);
    if (code == ESK_KAFKA_ERR_NOT_ENOUGH_REPLICAS && !has_own_epoch) {
        /* Disconnect so that pipelined batches are not appended: a partition without state for this
         * producer would accept the next batch as the producer's first. */
        esk_kafka_close_after_response(call, "the coordinator of a transaction is not available");
    }
    for (struct part *part = produce->parts; part != nullptr; part = part->next) {
        if (needs_verification(part) && code == ESK_KAFKA_ERR_NONE) {
            part->append.verification_guard =
                (struct esk_verification_guard){result->serial, has_own_epoch};
        } else if (needs_verification(part) && code == ESK_KAFKA_ERR_NOT_ENOUGH_REPLICAS &&
                   !esk_broker_has_majority(call->broker, part->append.group_id)) {
            /* As in on_appended: another node may lead by now. */
            refuse_part(part, ESK_KAFKA_ERR_NOT_LEADER_OR_FOLLOWER, result->rpc.error.text);
        } else if (needs_verification(part)) {
            refuse_part(part, code, result->rpc.error.text);
        }
    }
    append_parts(call);
}

static void request_verification(struct part *part, struct esk_transaction_command *command) {
    const struct esk_kafka_produce_request *request = part->validation.call->request;
    const uint8_t *head = part->validation.batch->data;
    const struct esk_producer_id_and_epoch producer = {
        (int64_t)esk_load_u64(head + ESK_BATCH_AT_PRODUCER_ID),
        (int16_t)esk_load_u16(head + ESK_BATCH_AT_PRODUCER_EPOCH)};
    if (request->transactional_id.data == nullptr) {
        refuse_part(part, ESK_KAFKA_ERR_TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
                    "a batch of a transaction needs a transactional id");
    } else if (command->group_count > 0 &&
               (producer.id != command->producer.id || producer.epoch != command->producer.epoch)) {
        refuse_part(part, ESK_KAFKA_ERR_INVALID_PRODUCER_ID_MAPPING,
                    "the batches of a transaction must have one producer id and epoch");
    } else {
        command->producer = producer;
        command->groups[command->group_count++] = part->append.group_id;
    }
}

static void admit_parts(struct esk_kafka_call *call) {
    const struct esk_kafka_produce_request *request = call->request;
    struct produce *produce = call->state;
    struct esk_transaction_command command = {.action = call->version >= IMPLICIT_ADD_VERSION
                                                            ? ESK_TRANSACTION_ADD_PARTITIONS
                                                            : ESK_TRANSACTION_VERIFY};
    if (produce->stored_bytes > produce->received_bytes) {
        esk_kafka_charge(call, produce->stored_bytes - produce->received_bytes);
    }
    for (struct part *part = produce->parts; part != nullptr; part = part->next) {
        esk_schema_validator_release(part->validation.schemas);
        if (part->validation.batch != nullptr) {
            part->append.has_predecessor = eski_batch_order_arrive(call, part->order);
        }
        if (!needs_verification(part)) {
            continue;
        }
        if (command.groups == nullptr) {
            ESK_KAFKA_NEW(call, command.groups, produce->part_count);
        }
        request_verification(part, &command);
    }
    if (command.group_count == 0) {
        append_parts(call);
    } else {
        esk_kafka_transact(call, request->transactional_id, command, on_verified);
    }
}

/* --- Validating and starting the Produce request --- */

/* Validates the partitions' remaining batches. Returns false if *effort or the turn runs out
 * before the last batch. */
static bool check_parts(struct produce *produce, size_t *effort) {
    for (; produce->unchecked != nullptr; produce->unchecked = produce->unchecked->next) {
        struct eski_batch_validation *validation = &produce->unchecked->validation;
        uint64_t inflated_bytes = produce->costs.inflated_bytes;
        if (produce->stored_bytes > ESK_KAFKA_REQUEST_BYTES_MAX ||
            produce->costs.inflated_bytes > INFLATED_BYTES_MAX) {
            validation->result->error_code = ESK_KAFKA_ERR_MESSAGE_TOO_LARGE;
        } else if (!eski_batch_validate(validation, effort)) {
            produce->costs.inflated_bytes = inflated_bytes; /* A batch counts only once. */
            return false;
        }
        produce->stored_bytes += validation->batch != nullptr ? validation->batch->size : 0;
    }
    return true;
}

static enum esk_work_class work_class_of(const struct produce *produce) {
    for (const struct part *part = produce->unchecked; part != nullptr; part = part->next) {
        if (esk_schema_validator_needs_helper(part->validation.schemas)) {
            return ESK_WORK_SCHEMAS;
        }
    }
    return ESK_WORK_RECORDS;
}

static void check_on_helper(struct esk_kafka_call *call) {
    struct produce *produce = call->state;
    (void)check_parts(produce, nullptr);
    esk_schema_workspace_fini(&produce->costs.workspace);
}

/* Queues the next turn of validation behind the other clients' work, unless the client has left. */
static void on_turn_ended(struct esk_kafka_call *call) {
    struct produce *produce = call->state;
    if (produce->unchecked != nullptr) {
        const struct esk_connection *connection = call->session->connection;
        bool is_stopped =
            esk_connection_stopping(connection) && !esk_connection_is_open(connection);
        produce->unattended_turns += esk_connection_is_abandoned(connection);
        if (produce->unattended_turns <=
            (produce->acks == 0 && !is_stopped ? UNATTENDED_TURNS_MAX : 0)) {
            esk_kafka_defer(call, work_class_of(produce), check_on_helper, on_turn_ended);
            return;
        }
        static const char reason[] = "the connection ended during schema validation";
        for (struct part *part = produce->parts; part != nullptr; part = part->next) {
            refuse_part(part, ESK_KAFKA_ERR_REQUEST_TIMED_OUT, reason);
        }
        esk_kafka_close_after_response(call, reason); /* Later batches must not leave a gap. */
    }
    admit_parts(call);
}

/* Adds one partition's batch to the produce. Returns NONE, or the Kafka error that prevents the
 * append. */
static int16_t add_part(const struct eski_batch_validation *validation,
                        const struct esk_topic_view *topic, struct eski_batch_order order) {
    struct esk_kafka_call *call = validation->call;
    struct produce *produce = call->state;
    uint32_t partition = (uint32_t)validation->result->index;
    if (partition >= topic->partition_count) {
        return ESK_KAFKA_ERR_UNKNOWN_TOPIC_OR_PARTITION;
    }
    if (produce->acks < -1 || produce->acks > 1) {
        return ESK_KAFKA_ERR_INVALID_REQUIRED_ACKS;
    }
    struct esk_error error;
    if (esk_topic_config_check_writable(&topic->config, topic->name, &error) != ESK_OK) {
        validation->result->error_message =
            esk_arena_copy(&call->arena, esk_slice_text(error.text));
        return esk_kafka_fail(call, error.code, error.text);
    }
    struct part *part = esk_kafka_alloc(call, 1, sizeof *part);
    part->validation = *validation;
    part->order = order;
    part->topic = topic->name;
    part->validation.partition_count = topic->partition_count;
    part->validation.schemas =
        esk_schema_validator_acquire(call->broker, topic->name, &topic->config);
    part->append.group_id = esk_partition_group(&topic->groups, partition);
    if (topic->config.adopts_partitioner && topic->partition_count > 1 &&
        esk_adoption_wants_evidence(call->broker, part->append.group_id)) {
        part->validation.evidence = esk_kafka_alloc(call, 1, sizeof(struct esk_key_evidence));
    }
    *produce->end = part;
    produce->part_count++;
    produce->end = &part->next;
    return ESK_KAFKA_ERR_NONE;
}

/* Returns 0 for bytes that are no batch. */
static uint32_t claimed_record_count(struct esk_slice records) {
    return records.size >= ESK_BATCH_HEADER_BYTES &&
                   records.data[ESK_BATCH_AT_MAGIC] == ESK_BATCH_MAGIC
               ? esk_load_u32(records.data + ESK_BATCH_HEADER_BYTES - 4) & INT32_MAX
               : 0;
}

/* Returns NONE, or the Kafka error for all partitions of the topic. */
static int16_t open_writable_topic(struct esk_kafka_call *call, const topic_data *data,
                                   struct esk_topic_view *topic) {
    int16_t code = eski_kafka_open_topic(call, data->name, &data->topic_id, topic);
    if (code == ESK_KAFKA_ERR_NONE &&
        esk_offsets_view_has_group(call->broker, topic->groups.first)) {
        (void)esk_kafka_fail(call, ESK_ERR_INVALID, ESK_OFFSETS_VIEW_NAME " is read-only");
        return ESK_KAFKA_ERR_INVALID_TOPIC_EXCEPTION;
    }
    return code;
}

/* Begins the response for the topic at `index`, with topic_code and no offsets for each partition.
 * Returns the partitions' results. */
static partition_result *begin_topic_response(struct esk_kafka_call *call, int32_t index,
                                              struct esk_slice name, int16_t topic_code) {
    struct produce *produce = call->state;
    const struct esk_kafka_produce_request *request = call->request;
    const topic_data *data = &request->topic_data.items[index];
    partition_result *results;
    ESK_KAFKA_NEW(call, results, data->partition_data.count);
    for (int32_t i = 0; i < data->partition_data.count; i++) {
        results[i] = (partition_result){
            .index = data->partition_data.items[i].index,
            .error_code = topic_code,
            .base_offset = -1,
            .log_append_time_ms = -1,
            .log_start_offset = -1,
            .current_leader = {-1, -1, nullptr},
        };
    }
    produce->topics[index].name = name;
    produce->topics[index].topic_id = data->topic_id;
    produce->topics[index].partition_responses.count = data->partition_data.count;
    produce->topics[index].partition_responses.items = results;
    return results;
}

/* Adds the batches of the request's topic at `index` to the produce, or records why not. */
static void add_topic(void *context, int32_t index) {
    struct esk_kafka_call *call = context;
    struct produce *produce = call->state;
    const struct esk_kafka_produce_request *request = call->request;
    const topic_data *data = &request->topic_data.items[index];
    struct esk_topic_view topic;
    const int16_t topic_code = open_writable_topic(call, data, &topic);
    struct eski_batch_validation validation = {
        .costs = &produce->costs, .call = call, .now_ms = esk_wall_ms(call->options->platform)};
    /* The copies outlast changes of the catalogue, and the release of the request's frame. */
    if (topic_code == ESK_KAFKA_ERR_NONE) {
        validation.config = memcpy(esk_arena_alloc(&call->arena, sizeof topic.config),
                                   &topic.config, sizeof topic.config);
        validation.topic_id = topic.groups.first;
        validation.record_bytes_max = esk_topic_record_bytes_max(call->broker, &topic.config);
        topic.name = esk_arena_copy(&call->arena, topic.name);
    } else {
        topic.name = esk_arena_copy(&call->arena, data->name);
    }
    struct esk_slice name_or_id =
        call->version >= ESKI_KAFKA_TOPIC_ID_VERSION
            ? esk_slice(data->topic_id.bytes, sizeof(data->topic_id.bytes))
            : data->name;
    partition_result *results = begin_topic_response(call, index, topic.name, topic_code);
    ESK_KAFKA_NEW(call, produce->record_counts[index], data->partition_data.count);
    for (int32_t i = 0; i < data->partition_data.count; i++) {
        validation.result = &results[i];
        validation.records = data->partition_data.items[i].records;
        produce->received_bytes += validation.records.size;
        produce->record_counts[index][i] = claimed_record_count(validation.records);
        const struct eski_batch_order order =
            eski_batch_order_of(name_or_id, validation.result->index, validation.records);
        if (topic_code == ESK_KAFKA_ERR_NONE) {
            validation.result->error_code = add_part(&validation, &topic, order);
        }
        /* The client retries after these errors, and its later batches must not overtake this one.
         */
        if (validation.result->error_code == ESK_KAFKA_ERR_UNKNOWN_TOPIC_OR_PARTITION ||
            topic_code == ESK_KAFKA_ERR_UNKNOWN_TOPIC_ID) {
            (void)eski_batch_order_arrive(call, order);
        }
        produce->has_failure |= validation.result->error_code != ESK_KAFKA_ERR_NONE;
    }
}

static void on_topics_added(void *context) {
    struct esk_kafka_call *call = context;
    const struct esk_kafka_produce_request *request = call->request;
    struct produce *produce = call->state;
    uint64_t delay_ns = esk_broker_shard_options(call->broker)->flush_delay_ms * ESK_NS_PER_MS;
    /* A transaction's commit waits for the responses. */
    produce->may_wait = esk_send_pattern_request(&call->session->produces, produce->part_count,
                                                 produce->received_bytes, now_ns(call), delay_ns) &&
                        request->transactional_id.data == nullptr;
    produce->expects_next =
        call->session->produces.expects_next && request->transactional_id.data == nullptr;
    produce->response.throttle_time_ms = esk_kafka_throttle_produce(call, produce->received_bytes);
    size_t effort = LOOP_EFFORT;
    produce->unchecked = produce->parts;
    if (check_parts(produce, &effort)) {
        admit_parts(call);
    } else {
        esk_kafka_defer(call, work_class_of(produce), check_on_helper, on_turn_ended);
    }
}

void esk_kafka_produce(struct esk_kafka_call *call) {
    const struct esk_kafka_produce_request *request = call->request;
    int32_t count = request->topic_data.count;
    struct produce *produce = call->state = esk_kafka_alloc(call, 1, sizeof *produce);
    produce->acks = request->acks;
    produce->client_id = log_text(call, call->client_id);
    produce->end = &produce->parts;
    produce->response.responses.count = count;
    produce->response.responses.items = ESK_KAFKA_NEW(call, produce->topics, count);
    ESK_KAFKA_NEW(call, produce->record_counts, count);
    if (count == 1) { /* The usual request needs no state for steps. */
        add_topic(call, 0);
        on_topics_added(call);
    } else {
        esk_kafka_each(call, count, call, add_topic, on_topics_added);
    }
}
