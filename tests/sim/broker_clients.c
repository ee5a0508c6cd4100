/* SPDX-License-Identifier: Apache-2.0 */
#include "broker_clients.h"

#include "base/list.h"
#include "base/memory.h"

#include "broker/topics/cleaning.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define KEPT_MS 36000000 /* Longer than any run. */

/* --- what clients have in common --- */

static void again(struct sim_client *client) {
    struct broker_sim *broker_sim = client->broker_sim;
    uint64_t now = esk_loop_now_ns(client->loop);
    esk_timer_start(client->loop, &client->timer,
                    now + sim_scaled(&broker_sim->run->random, broker_sim->delay_ns));
}

static void begin(struct sim_client *client) {
    client->in_flight++;
    client->broker_sim->in_flight++;
}

static void end(struct sim_client *client) {
    client->in_flight--;
    client->broker_sim->in_flight--;
}

static void refused(struct sim_client *client, const char *what, const struct model_topic *topic,
                    enum esk_err err, const struct esk_error *error) {
    sim_trace(&client->broker_sim->run->world, "refused", what, err, client->id);
    if (!broker_sim_tolerates(client->broker_sim, err, topic)) {
        sim_run_fail(client->broker_sim->run, "%s %s: error %d: %s", what, topic ? topic->name : "",
                     (int)err, error->text);
    }
}

/* Picks a random topic, and returns it if it exists and is not being deleted; otherwise nullptr. */
static struct model_topic *pick_topic(struct broker_sim *broker_sim) {
    struct model_topic *topic =
        broker_sim->model.names[sim_below(&broker_sim->run->random, MODEL_NAMES)];
    return topic && topic->created && !topic->deleting ? topic : nullptr;
}

static struct esk_slice name_of(const struct model_topic *topic) {
    return esk_slice_text(topic->name);
}

/* --- produce --- */

struct produce {
    struct esk_produce produce;
    struct sim_client *client;
    struct model_request *request;
    struct esk_produce_record records[MODEL_RECORDS];
    uint8_t keys[MODEL_RECORDS][8];
    struct esk_produce_header headers[MODEL_RECORDS];
    uint8_t *values[MODEL_RECORDS];
};

/* Records the position that a response gives for a record. Returns false if it is impossible. */
static bool placed(struct produce *own, uint32_t i, uint32_t partition, uint64_t offset) {
    struct model_record *record = &own->request->records[i];
    if (partition >= own->request->topic->partitions_asked ||
        (record->offset >= 0 &&
         (record->offset != (int64_t)offset || record->partition != (int32_t)partition))) {
        sim_run_fail(own->client->broker_sim->run, "request %" PRIu64 ".%u: answered %u/%" PRIu64,
                     own->request->id, i, partition, offset);
        return false;
    }
    record->partition = (int32_t)partition;
    record->offset = (int64_t)offset;
    return true;
}

/* Treats a partial result like a final acknowledgement of its records. */
static void advanced(struct esk_produce *base) {
    struct produce *own = ESK_CONTAINER(base, struct produce, produce);
    struct esk_produce_run run;
    uint32_t i = 0;
    while (esk_produce_next_run(base, &run)) {
        for (uint32_t j = 0; j < run.count; j++, i++) {
            if (run.err == ESK_OK && !run.is_out && placed(own, i, run.partition, run.offset + j) &&
                !own->request->topic->deleted) {
                model_answered_record(&own->client->broker_sim->model, own->request, i);
            }
        }
    }
    sim_trace(&own->client->broker_sim->run->world, "produced in part", own->request->topic->name,
              own->request->id, i);
}

static void produced(struct esk_produce *base, enum esk_err err) {
    struct produce *own = ESK_CONTAINER(base, struct produce, produce);
    struct broker_sim *broker_sim = own->client->broker_sim;
    struct model_topic *topic = own->request->topic;
    end(own->client);
    if (err != ESK_OK) {
        refused(own->client, "produce", topic, err, &base->error);
    } else {
        for (uint32_t i = 0; i < own->request->count; i++) {
            const struct esk_produce_record *answer = &own->records[i];
            if (answer->duplicate) {
                sim_run_fail(broker_sim->run, "request %" PRIu64 ".%u: a duplicate",
                             own->request->id, i);
            }
            if (!placed(own, i, answer->written_partition, answer->written_offset)) {
                return;
            }
        }
        sim_trace(&broker_sim->run->world, "produced", topic->name, own->request->id,
                  own->records[0].written_offset);
        if (!topic->deleted) {
            model_answered(&broker_sim->model, own->request);
        }
    }
    for (uint32_t i = 0; i < own->request->count; i++) {
        free(own->values[i]);
    }
    free(own);
}

static void do_produce(struct sim_client *client) {
    struct broker_sim *broker_sim = client->broker_sim;
    struct sim_random *random = &broker_sim->run->random;
    struct model_topic *topic = pick_topic(broker_sim);
    if (!topic) {
        return;
    }
    struct produce *own = esk_alloc_zeroed(1, sizeof(*own));
    own->client = client;
    own->request = model_request_create(&broker_sim->model, topic, client->id);
    own->request->count = (uint32_t)sim_scaled(random, MODEL_RECORDS);
    for (uint32_t i = 0; i < own->request->count; i++) {
        struct model_record *record = &own->request->records[i];
        uint64_t most = sim_one_in(random, 30) ? 9000 : 400;
        *record =
            (struct model_record){.size = MODEL_VALUE_MIN + (uint32_t)sim_scaled(random, most),
                                  .asked = ESK_PARTITION_ANY,
                                  .offset = -1};
        if (sim_one_in(random, 2)) {
            record->asked = (int32_t)sim_below(random, topic->partitions);
        }
        own->values[i] = esk_alloc(record->size);
        model_value(own->request, i, own->values[i]);
        own->records[i] = (struct esk_produce_record){
            .key = model_key(own->request, i, own->keys[i]),
            .value = esk_slice(own->values[i], record->size),
            .partition = record->asked,
            .sequence = ESK_SEQUENCE_NONE,
        };
        if (model_is_tombstone(own->request, i)) { /* null or empty */
            own->headers[i] = (struct esk_produce_header){
                .name = esk_slice_text("id"), .value = esk_slice(own->values[i], MODEL_VALUE_MIN)};
            own->records[i].value = esk_slice(record->size % 2 ? own->values[i] : nullptr, 0);
            own->records[i].headers = &own->headers[i];
            own->records[i].header_count = 1;
        }
    }
    own->produce = (struct esk_produce){.topic = name_of(topic),
                                        .records = own->records,
                                        .record_count = own->request->count,
                                        .done = produced,
                                        .advanced = advanced};
    begin(client);
    sim_trace(&broker_sim->run->world, "produce", topic->name, own->request->id,
              own->request->count);
    esk_broker_produce(client->shard, &own->produce);
}

/* --- consume --- */

struct consume {
    struct esk_consume consume;
    struct sim_client *client;
    struct model_topic *topic;
    uint64_t least; /* The end offset acknowledged before this read. */
};

static void consumed(struct esk_consume *base, enum esk_err err) {
    struct consume *own = ESK_CONTAINER(base, struct consume, consume);
    struct broker_sim *broker_sim = own->client->broker_sim;
    struct model_log *log = &own->topic->logs[base->partition];
    end(own->client);
    if (err != ESK_OK) {
        refused(own->client, "consume", own->topic, err, &base->error);
    } else if (!own->topic->deleted) {
        uint64_t next;
        if (base->high_watermark < own->least || base->start_offset > base->high_watermark) {
            sim_run_fail(broker_sim->run,
                         "%s/%u: from %" PRIu64 " to %" PRIu64 ", but %" PRIu64 " was answered",
                         own->topic->name, base->partition, base->start_offset,
                         base->high_watermark, own->least);
        }
        broker_sim_check_parts(broker_sim, own->topic, base, &next);
        if (base->high_watermark > log->answered_end) {
            log->answered_end = base->high_watermark;
        }
    }
    esk_consume_fini(base);
    free(own);
}

static void do_consume(struct sim_client *client) {
    struct broker_sim *broker_sim = client->broker_sim;
    struct sim_random *random = &broker_sim->run->random;
    struct model_topic *topic = pick_topic(broker_sim);
    if (!topic) {
        return;
    }
    struct consume *own = esk_alloc_zeroed(1, sizeof(*own));
    own->client = client;
    own->topic = topic;
    own->consume = (struct esk_consume){
        .topic = name_of(topic),
        .partition = (uint32_t)sim_below(random, topic->partitions),
        .records_max = (uint32_t)sim_scaled(random, 100),
        .bytes_max = sim_scaled(random, 20000),
        .wait_ms = sim_one_in(random, 4) ? (uint32_t)sim_scaled(random, 1000) : 0,
        .done = consumed,
    };
    const struct model_log *log = &topic->logs[own->consume.partition];
    own->least = log->answered_end;
    own->consume.offset = sim_below(random, log->count + 3);
    begin(client);
    sim_trace(&broker_sim->run->world, "consume", topic->name, own->consume.partition,
              own->consume.offset);
    esk_broker_consume(client->shard, &own->consume);
}

/* --- topics --- */

struct admin {
    struct esk_topic_operation operation;
    struct sim_client *client;
    struct model_topic *topic;
    struct esk_topic_config_change change;
};

/* Returns whether retention must delete nothing during a run, which lasts minutes, whatever the
 * wall clock does. */
static bool retains_all(const struct esk_topic_config *config) {
    return config->retention_bytes == ESK_UNLIMITED &&
           (config->retention_ms == ESK_UNLIMITED || config->retention_ms >= KEPT_MS);
}

static void apply_change(struct model_topic *topic, const struct esk_topic_config_change *change) {
    esk_topic_config_overlay(&topic->config, &change->values);
    topic->retains &= retains_all(&topic->config);
}

static void created(struct esk_topic_operation *operation, enum esk_err err) {
    struct admin *own = ESK_CONTAINER(operation, struct admin, operation);
    end(own->client);
    if (err == ESK_OK) {
        sim_trace(&own->client->broker_sim->run->world, "created", own->topic->name, 0, 0);
        own->topic->created = true;
        own->topic->uuid = operation->uuid;
    } else {
        refused(own->client, "create", own->topic, err, &operation->error);
    }
    free(own);
}

static void configured(struct esk_topic_operation *operation, enum esk_err err) {
    struct admin *own = ESK_CONTAINER(operation, struct admin, operation);
    end(own->client);
    if (err == ESK_OK) {
        own->topic->config_pending = false;
        apply_change(own->topic, &own->change);
    } else { /* The change may still have been applied. */
        refused(own->client, "configure", own->topic, err, &operation->error);
    }
    free(own);
}

static void grown(struct esk_topic_operation *operation, enum esk_err err) {
    struct admin *own = ESK_CONTAINER(operation, struct admin, operation);
    end(own->client);
    if (err == ESK_OK) {
        own->topic->partitions = operation->partition_count;
    } else { /* The change may still have been applied. */
        refused(own->client, "grow", own->topic, err, &operation->error);
    }
    free(own);
}

static void deleted(struct esk_topic_operation *operation, enum esk_err err) {
    struct admin *own = ESK_CONTAINER(operation, struct admin, operation);
    end(own->client);
    if (err == ESK_OK) {
        sim_trace(&own->client->broker_sim->run->world, "deleted", own->topic->name, 0, 0);
        own->topic->deleted = true;
    } else {
        refused(own->client, "delete", nullptr, err, &operation->error);
    }
    free(own);
}

static struct admin *admin_create(struct sim_client *client, struct model_topic *topic) {
    struct admin *own = esk_alloc_zeroed(1, sizeof(*own));
    own->client = client;
    own->topic = topic;
    own->operation.name = name_of(topic);
    begin(client);
    return own;
}

static void draw_limits(struct broker_sim *broker_sim, struct esk_topic_config_change *change) {
    struct sim_random *random = &broker_sim->run->random;
    esk_setting_give(&change->values, ESK_SETTING_RETENTION_BYTES,
                     sim_one_in(random, 2) ? (int64_t)sim_between(random, 1, 20000)
                                           : ESK_UNLIMITED);
    esk_setting_give(&change->values, ESK_SETTING_RETENTION_MS,
                     sim_one_in(random, 4)   ? (int64_t)sim_scaled(random, 1000)
                     : sim_one_in(random, 2) ? KEPT_MS
                                             : ESK_UNLIMITED);
    esk_setting_give(&change->values, ESK_SETTING_SEGMENT_MS, (int64_t)sim_scaled(random, 1000));
}

static void draw_policy(struct broker_sim *broker_sim, struct model_topic *topic,
                        struct esk_topic_config_change *change) {
    struct sim_random *random = &broker_sim->run->random;
    esk_setting_give(
        &change->values, ESK_SETTING_CLEANUP_POLICY,
        (uint8_t)(ESK_CLEANUP_COMPACT | (sim_one_in(random, 4) ? ESK_CLEANUP_DELETE : 0)));
    esk_setting_give(&change->values, ESK_SETTING_TOMBSTONE_RETENTION_MS,
                     sim_one_in(random, 2) ? 0 : (int64_t)sim_scaled(random, 2000));
    topic->compacts = true;
}

static void do_create(struct sim_client *client, size_t index) {
    struct broker_sim *broker_sim = client->broker_sim;
    struct sim_random *random = &broker_sim->run->random;
    struct model_topic *topic = esk_alloc_zeroed(1, sizeof(*topic));
    broker_sim->model.names[index] = topic;
    snprintf(topic->name, sizeof(topic->name), "topic-%zu", index);
    topic->partitions = topic->partitions_asked =
        (uint32_t)sim_between(random, 1, MODEL_PARTITIONS);
    struct admin *own = admin_create(client, topic);
    esk_setting_give(&own->change.values, ESK_SETTING_SEGMENT_BYTES,
                     (uint32_t)sim_between(random, 4096, 16384));
    esk_setting_give(&own->change.values, ESK_SETTING_RETENTION_MS,
                     sim_one_in(random, 2) ? KEPT_MS : ESK_UNLIMITED);
    esk_setting_give(&own->change.values, ESK_SETTING_SEGMENT_MS,
                     (int64_t)sim_scaled(random, 1000));
    if (sim_one_in(random, 3)) {
        draw_limits(broker_sim, &own->change);
    }
    if (sim_one_in(random, 2)) {
        draw_policy(broker_sim, topic, &own->change);
    }
    topic->keys = sim_one_in(random, 2) ? 5 : 100;
    topic->tombstones = sim_one_in(random, 2);
    topic->retains = true;
    esk_topic_config_init(&topic->config);
    apply_change(topic, &own->change);
    own->operation.partition_count = topic->partitions;
    own->operation.config = &own->change;
    own->operation.done = created;
    sim_trace(&broker_sim->run->world, "create", topic->name, topic->partitions, 0);
    esk_broker_topic_create(client->shard, &own->operation);
}

struct clean {
    struct esk_cleaning cleaning;
    struct sim_client *client;
};

static void cleaned(struct esk_cleaning *cleaning) {
    struct clean *own = ESK_CONTAINER(cleaning, struct clean, cleaning);
    end(own->client);
    sim_trace(&own->client->broker_sim->run->world, "cleaned", "", cleaning->segments,
              cleaning->records_removed);
    free(own);
}

static void do_clean(struct sim_client *client) {
    struct clean *own = esk_alloc_zeroed(1, sizeof(*own));
    own->client = client;
    own->cleaning.done = cleaned;
    begin(client);
    sim_trace(&client->broker_sim->run->world, "clean", "", 0, 0);
    if (sim_one_in(&client->broker_sim->run->random, 3)) {
        esk_broker_run_retention(client->shard, &own->cleaning);
    } else {
        esk_broker_run_compaction(client->shard, &own->cleaning);
    }
}

static void do_admin(struct sim_client *client) {
    struct broker_sim *broker_sim = client->broker_sim;
    struct sim_random *random = &broker_sim->run->random;
    size_t index = (size_t)sim_below(random, MODEL_NAMES);
    struct model_topic *topic = broker_sim->model.names[index];
    if (!topic || topic->deleted) {
        do_create(client, index);
    } else if (!topic->created || topic->deleting || topic->config_pending) {
        return; /* The last operation failed; its outcome is known after the next start. */
    } else if (sim_one_in(random, 4)) {
        topic->deleting = true;
        struct admin *own = admin_create(client, topic);
        own->operation.done = deleted;
        sim_trace(&broker_sim->run->world, "delete", topic->name, 0, 0);
        esk_broker_topic_delete(client->shard, &own->operation);
    } else if (sim_one_in(random, 3)) {
        do_clean(client);
    } else if (topic->partitions_asked < MODEL_PARTITIONS && sim_one_in(random, 3)) {
        struct admin *own = admin_create(client, topic);
        own->operation.partition_count = ++topic->partitions_asked;
        own->operation.done = grown;
        sim_trace(&broker_sim->run->world, "grow", topic->name, topic->partitions_asked, 0);
        esk_broker_topic_grow(client->shard, &own->operation);
    } else if (sim_one_in(random, 2)) {
        struct admin *own = admin_create(client, topic);
        draw_limits(broker_sim, &own->change);
        if (sim_one_in(random, 4)) {
            draw_policy(broker_sim, topic, &own->change);
        }
        topic->config_pending = true;
        topic->change = own->change;
        struct esk_topic_config changed = topic->config;
        esk_topic_config_overlay(&changed, &own->change.values);
        topic->retains &= retains_all(&changed);
        own->operation.config = &own->change;
        own->operation.done = configured;
        sim_trace(&broker_sim->run->world, "configure", topic->name, 0, 0);
        esk_broker_topic_configure(client->shard, &own->operation);
    }
}

/* --- commits --- */

struct commit {
    struct esk_offset_commit commit;
    struct sim_client *client;
    struct model_topic *topic;
    struct model_commit *known;
};

static const char *const group_names[MODEL_GROUPS] = {"analytics", "billing"};

static void committed(struct esk_offset_commit *base, enum esk_err err) {
    struct commit *own = ESK_CONTAINER(base, struct commit, commit);
    end(own->client);
    if (err == ESK_OK) {
        own->known->known = true;
        own->known->offset = base->offset;
        own->known->pending = false;
    } else {
        refused(own->client, "commit", own->topic, err, &base->error);
    }
    free(own);
}

static void do_commit(struct sim_client *client) {
    struct broker_sim *broker_sim = client->broker_sim;
    struct sim_random *random = &broker_sim->run->random;
    struct model_topic *topic = pick_topic(broker_sim);
    if (!topic) {
        return;
    }
    uint32_t partition = (uint32_t)sim_below(random, topic->partitions);
    uint32_t group = (uint32_t)sim_below(random, MODEL_GROUPS);
    struct model_commit *known = &topic->commits[group][partition];
    if (known->pending) {
        return;
    }
    struct commit *own = esk_alloc_zeroed(1, sizeof(*own));
    own->client = client;
    own->topic = topic;
    own->known = known;
    own->commit = (struct esk_offset_commit){.group = esk_slice_text(group_names[group]),
                                             .topic = name_of(topic),
                                             .partition = partition,
                                             .offset = sim_scaled(random, 1000000),
                                             .done = committed};
    known->pending = true;
    known->pending_offset = own->commit.offset;
    begin(client);
    sim_trace(&broker_sim->run->world, "commit", topic->name, partition, own->commit.offset);
    esk_broker_offset_commit(client->shard, &own->commit);
}

/* --- a client --- */

static void tick(struct esk_timer *timer) {
    struct sim_client *client = ESK_CONTAINER(timer, struct sim_client, timer);
    struct broker_sim *broker_sim = client->broker_sim;
    if (broker_sim->stopping || broker_sim->failed || broker_sim->run->failed ||
        client->actions == 0) {
        return;
    }
    if (client->in_flight < client->in_flight_max) {
        client->actions--;
        switch (client->kind) {
        case CLIENT_PRODUCER:
            do_produce(client);
            break;
        case CLIENT_KAFKA_PRODUCER:
            kafka_producer_step(client);
            break;
        case CLIENT_CONSUMER:
            do_consume(client);
            break;
        case CLIENT_ADMIN:
            do_admin(client);
            break;
        case CLIENT_COMMITTER:
            do_commit(client);
            break;
        case CLIENT_MEMBER:
            (sim_one_in(&broker_sim->run->random, 2) ? members_step : classic_step)(client);
            break;
        case CLIENT_WRITER:
            writer_step(client, client->writer);
            break;
        }
    }
    again(client);
}

static void start(struct esk_mail *mail) {
    struct sim_client *client = ESK_CONTAINER(mail, struct sim_client, start);
    client->timer = (struct esk_timer){.run = tick};
    again(client);
}

void sim_client_start(struct sim_client *client) {
    client->start = (struct esk_mail){.run = start};
    esk_post(&client->loop->executor, &client->start);
}
