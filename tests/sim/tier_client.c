/* SPDX-License-Identifier: Apache-2.0 */
/* The only client of the tiered storage scenario. It waits for each response, so it knows the log's
 * exact contents. */
#include "tier.h"

#include "base/min_max.h"
#include "base/time_units.h"
#include "broker/consume/walk.h"
#include "broker/offsets/queries.h"

#include <inttypes.h>

#define VALUE_BYTES 900
#define STORED_BYTES_MAX (VALUE_BYTES + 80) /* The size of a record in its own batch. */
#define TIMEOUT_NS (20 * ESK_NS_PER_S)
#define TOPIC esk_slice_text("t")

struct op {
    union { /* Comes first, so that each callback can cast its argument to struct op. */
        struct esk_topic_operation topic;
        struct esk_produce produce;
        struct esk_consume consume;
        struct esk_offset_queries queries;
        struct esk_tier_operation tier;
    };
    enum { CREATE, DELETE, PRODUCE, CONSUME, QUERY, TIER } kind;
    struct esk_broker_shard *shard;
    struct esk_mail mail;
    enum esk_err err;
    bool is_done;
};

static void end_request(void *op, enum esk_err err) {
    ((struct op *)op)->err = err;
    ((struct op *)op)->is_done = true;
}
static void topic_done(struct esk_topic_operation *op, enum esk_err err) {
    end_request(op, err);
}
static void produce_done(struct esk_produce *op, enum esk_err err) {
    end_request(op, err);
}
static void consume_done(struct esk_consume *op, enum esk_err err) {
    end_request(op, err);
}
static void queries_done(struct esk_offset_queries *op) {
    end_request(op, op->items[0].err);
}
static void tier_done(struct esk_tier_operation *op, enum esk_err err) {
    end_request(op, err);
}

static void begin_request(struct esk_mail *mail) {
    struct op *op = ESK_CONTAINER(mail, struct op, mail);
    switch (op->kind) {
    case CREATE:
        esk_broker_topic_create(op->shard, &op->topic);
        break;
    case DELETE:
        esk_broker_topic_delete(op->shard, &op->topic);
        break;
    case PRODUCE:
        esk_broker_produce(op->shard, &op->produce);
        break;
    case CONSUME:
        esk_broker_consume(op->shard, &op->consume);
        break;
    case QUERY:
        esk_broker_query_offsets(op->shard, &op->queries);
        break;
    case TIER:
        esk_broker_tier(op->shard, &op->tier);
        break;
    }
}

static enum esk_err run_request(struct tier_client *client, struct op *op) {
    op->shard = client->shard;
    op->mail.run = begin_request;
    esk_post(&esk_broker_shard_loop(client->shard)->executor, &op->mail);
    for (uint64_t pause_ns = 100 * ESK_NS_PER_US; !op->is_done; pause_ns += pause_ns / 2) {
        TIER_REQUIRE(client->run, pause_ns < TIMEOUT_NS / 2, "a call of kind %d stalls", op->kind);
        esk_pause(&client->run->world.platform, pause_ns);
    }
    sim_trace(&client->run->world, "ANSWER", "", op->kind, op->err);
    return op->err;
}

void tier_create_topic(struct tier_client *client) {
    struct esk_topic_config_change config = {0};
    esk_setting_give(&config.values, ESK_SETTING_TIERED, true);
    esk_setting_give(&config.values, ESK_SETTING_SEGMENT_BYTES, 4096);
    esk_setting_give(&config.values, ESK_SETTING_RETENTION_MS, client->retention_ms);
    esk_setting_give(&config.values, ESK_SETTING_RETENTION_BYTES, client->retention_bytes);
    esk_setting_give(&config.values, ESK_SETTING_LOCAL_RETENTION_BYTES,
                     (int64_t)sim_below(&client->run->random, 20000));
    struct op op = {
        .kind = CREATE,
        .topic = {.name = TOPIC, .partition_count = 1, .config = &config, .done = topic_done}};
    enum esk_err err = run_request(client, &op);
    TIER_REQUIRE(client->run, !err || err == ESK_ERR_CONFLICT, "create: %s", op.topic.error.text);
}

void tier_delete_topic(struct tier_client *client) {
    struct op op = {.kind = DELETE, .topic = {.name = TOPIC, .done = topic_done}};
    TIER_REQUIRE(client->run, !run_request(client, &op), "delete: %s", op.topic.error.text);
}

static struct esk_slice value_of(uint64_t offset, uint8_t bytes[VALUE_BYTES]) {
    memset(bytes, (int)(offset % 251), VALUE_BYTES);
    esk_store_u64(bytes, offset);
    return esk_slice(bytes, VALUE_BYTES);
}

void tier_produce(struct tier_client *client) {
    uint8_t bytes[VALUE_BYTES];
    struct esk_produce_record record = {.value = value_of(client->end_offset, bytes),
                                        .sequence = ESK_SEQUENCE_NONE};
    struct op op = {
        .kind = PRODUCE,
        .produce = {.topic = TOPIC, .records = &record, .record_count = 1, .done = produce_done}};
    ESK_ASSERT(client->count < TIER_RECORDS_MAX);
    client->records[client->count++] =
        (struct tier_record){client->end_offset, client->run->world.now_ns};
    TIER_REQUIRE(client->run, !run_request(client, &op), "produce: %s", op.produce.error.text);
    TIER_REQUIRE(client->run, record.written_offset == client->end_offset,
                 "a record gets offset %" PRIu64, record.written_offset);
    client->end_offset++;
}

void tier_trim(struct tier_client *client, uint64_t offset) {
    struct esk_offset_query query = {
        .topic = TOPIC, .kind = ESK_OFFSET_TRIM, .value = (int64_t)offset};
    struct op op = {.kind = QUERY, .queries = {.items = &query, .count = 1, .done = queries_done}};
    client->excused_offset = ESK_MAX(offset, client->excused_offset);
    TIER_REQUIRE(client->run, !run_request(client, &op), "a trim fails with %d", op.err);
}

static size_t count_below(const struct tier_client *client, uint64_t offset) {
    size_t count = 0;
    while (count < client->count && client->records[count].offset < offset) {
        count++;
    }
    return count;
}

/* Checks that retention justifies the start offset. Retention by size deletes a whole local segment
 * even if part of it would have fitted. */
static void check_start(struct tier_client *client, uint64_t start) {
    size_t gone = count_below(client, start);
    if (gone <= count_below(client, client->excused_offset)) {
        return;
    }
    uint64_t age_ms =
        (client->run->world.now_ns - client->records[gone - 1].sent_ns) / ESK_NS_PER_MS;
    uint64_t kept_bytes = (client->count - gone) * STORED_BYTES_MAX + 4096;
    TIER_REQUIRE(client->run, !client->start_is_stable,
                 "retention should rest, and goes to %" PRIu64, start);
    TIER_REQUIRE(client->run,
                 age_ms >= (uint64_t)client->retention_ms ||
                     kept_bytes >= (uint64_t)client->retention_bytes,
                 "the log starts at %" PRIu64 ", within retention", start);
    client->excused_offset = start;
}

bool tier_consume(struct tier_client *client, uint64_t *offset, struct esk_error *error) {
    struct op op = {.kind = CONSUME,
                    .consume = {.topic = TOPIC,
                                .offset = *offset,
                                .records_max = (uint32_t)sim_scaled(&client->run->random, 60),
                                .bytes_max = 1u << 20,
                                .done = consume_done}};
    struct esk_consume *consume = &op.consume;
    if (run_request(client, &op) != ESK_OK) {
        *error = consume->error;
        TIER_REQUIRE(client->run, op.err == ESK_ERR_COLD_STORAGE, "consume: %s", error->text);
        return false;
    }
    check_start(client, consume->start_offset);
    size_t next = count_below(client, ESK_MAX(*offset, consume->start_offset));
    struct esk_consume_walk walk;
    uint8_t bytes[VALUE_BYTES];
    esk_consume_walk_begin(&walk, consume);
    for (bool found; esk_consume_walk_next(&walk, &found, error) == ESK_OK && found; next++) {
        TIER_REQUIRE(client->run, walk.record_offset == client->records[next].offset,
                     "offset %" PRIu64 " is read in the place of %" PRIu64, walk.record_offset,
                     client->records[next].offset);
        TIER_REQUIRE(client->run,
                     esk_slice_equal(walk.record.value, value_of(walk.record_offset, bytes)),
                     "offset %" PRIu64 " has other bytes", walk.record_offset);
    }
    *offset = walk.next_offset;
    TIER_REQUIRE(client->run, count_below(client, *offset) == next,
                 "a reader is sent on to %" PRIu64, *offset);
    esk_consume_walk_end(&walk);
    esk_consume_fini(consume);
    return true;
}

enum esk_err tier_operate(struct tier_client *client, struct esk_tier_operation *operation) {
    struct op op = {.kind = TIER, .tier = *operation};
    op.tier.name = TOPIC;
    op.tier.done = tier_done;
    (void)run_request(client, &op); /* The outcome is in op.err. */
    *operation = op.tier;
    return op.err;
}

struct esk_tier_stats tier_get_stats(struct tier_client *client, struct esk_tier_status *status) {
    struct esk_tier_operation operation = {.verb = ESK_TIER_STATUS};
    struct esk_tier_stats stats = {0};
    TIER_REQUIRE(client->run, !tier_operate(client, &operation), "status: %s",
                 operation.error.text);
    if (operation.rows.size > 0) {
        stats = ((struct esk_tier_partition *)(void *)operation.rows.data)->stats;
    }
    *status = operation.status;
    client->cluster = operation.cluster;
    esk_tier_operation_fini(&operation);
    check_start(client, stats.start_offset);
    return stats;
}
