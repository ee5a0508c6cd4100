/* SPDX-License-Identifier: Apache-2.0 */
/* Implements adoption.h. The evidence is only in memory, so a new leader of the catalogue collects
 * it again. */
#include "broker/metadata/adoption.h"

#include "base/time_units.h"
#include "broker/core/broker_private.h"
#include "broker/metadata/change_batch.h"
#include "broker/rpc/rpc.h"

#include <stdlib.h>

/* A topic may never adopt, as with few keys. A node therefore reports only its first batches, and
 * then a few for each minute. */
#define FIRST_REPORTS 256
#define REPORTS_PER_MINUTE 8

/* --- Settling a topic's partitioner --- */

struct settlement {
    struct esk_change change;
    struct esk_broker_shard *home;
    uint64_t topic_id;
    enum esk_partitioner partitioner;
    struct esk_buffer settings;
    void (*done)(void *context, enum esk_err err);
    void *context;
};

static enum esk_err decide_settlement(struct esk_change *change,
                                      const struct esk_catalogue *catalogue,
                                      struct esk_catalogue_change *entry, struct esk_error *error) {
    struct settlement *settlement = ESK_CONTAINER(change, struct settlement, change);
    const struct esk_topic *topic = esk_catalogue_topic(catalogue, settlement->topic_id);
    struct esk_setting_values values;
    if (topic == nullptr || topic->deleted || !topic->config.adopts_partitioner) {
        return ESK_OK;
    }
    if (!esk_change_claim(change, ESK_CLAIM_TOPIC, esk_slice(topic->name, topic->name_size))) {
        return ESK_ERR_AGAIN;
    }
    ESK_ASSERT(esk_setting_values_read(esk_topic_stored_settings(topic), &values, error) == ESK_OK);
    values.adopts_partitioner = false;
    if (settlement->partitioner != topic->config.partitioner) {
        esk_setting_give(&values, ESK_SETTING_PARTITIONER, settlement->partitioner);
    }
    settlement->settings.size = 0;
    esk_setting_values_write(&values, &settlement->settings);
    change->batch->partition_count += topic->groups.count;
    *entry = (struct esk_catalogue_change){
        .kind = ESK_CATALOGUE_TOPIC_SETTINGS,
        .topic_settings = {topic->topic_id, esk_buffer_slice(&settlement->settings)}};
    return ESK_OK;
}

static void on_settled(struct esk_change *change, enum esk_err err) {
    struct settlement *settlement = ESK_CONTAINER(change, struct settlement, change);
    settlement->done(settlement->context, err);
    eski_operation_end(settlement->home);
    esk_buffer_fini(&settlement->settings);
    free(settlement);
}

void esk_adoption_settle(struct esk_broker_shard *shard, uint64_t topic_id,
                         enum esk_partitioner partitioner,
                         void (*done)(void *context, enum esk_err err), void *context) {
    struct settlement *settlement = esk_alloc(sizeof *settlement);
    *settlement = (struct settlement){.change = {.decide = decide_settlement,
                                                 .done = on_settled,
                                                 .may_batch = true,
                                                 .frees_room = true,
                                                 .reach = ESK_REACH_THIS_NODE},
                                      .home = shard,
                                      .topic_id = topic_id,
                                      .partitioner = partitioner,
                                      .done = done,
                                      .context = context};
    eski_operation_begin(shard);
    esk_change_submit(shard, &settlement->change);
}

/* --- Weighing the evidence, on the catalogue's leader --- */

struct report {
    struct esk_rpc rpc;
    uint64_t topic_id;
    struct esk_key_evidence evidence;
    enum esk_partitioner inferred;
};

static void serde_report(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct report *report = ESK_CONTAINER(rpc, struct report, rpc);
    struct esk_key_evidence *evidence = &report->evidence;
    ESK_SERDE(serde, report->topic_id);
    ESK_SERDE(serde, evidence->ruled_out);
    ESK_SERDE(serde, evidence->count);
    if (esk_serde_require(serde, evidence->count <= 2 * ESK_INFERENCE_KEYS)) {
        for (uint8_t i = 0; i < evidence->count; i++) {
            ESK_SERDE(serde, evidence->fingerprints[i]);
        }
    }
}

static void on_adopted(void *context, enum esk_err err) {
    struct report *report = context;
    struct esk_broker_shard *shard = report->rpc.server;
    const struct esk_topic *topic = esk_catalogue_topic(&shard->catalogue, report->topic_id);
    if (err == ESK_OK && topic != nullptr && topic->config.partitioner == report->inferred) {
        ESK_LOG(
            shard->broker->options.log, ESK_LOG_INFO, "partitioner-adopted",
            "a topic maps keys to partitions as its Kafka producers do",
            esk_field_text("topic", topic->name),
            esk_field_text("partitioner",
                           esk_topic_settings[ESK_SETTING_PARTITIONER].choices[report->inferred]));
    }
    esk_rpc_respond(&report->rpc, ESK_OK);
}

static void serve_report(struct esk_rpc *rpc, struct esk_partition *catalogue) {
    struct report *report = ESK_CONTAINER(rpc, struct report, rpc);
    const struct esk_topic *topic = esk_catalogue_topic(&rpc->server->catalogue, report->topic_id);
    (void)catalogue;
    if (topic == nullptr || !topic->config.adopts_partitioner ||
        !esk_key_evidence_add(&topic->cursor->key_samples.evidence, &report->evidence,
                              &report->inferred)) {
        esk_rpc_respond(rpc, ESK_OK);
        return;
    }
    topic->cursor->key_samples.evidence.count = 0; /* The next reports need not adopt again. */
    esk_adoption_settle(rpc->server, report->topic_id, report->inferred, on_adopted, report);
}

const struct esk_rpc_kind esk_key_evidence_rpc = {
    .number = ESK_RPC_KEY_EVIDENCE,
    .size = sizeof(struct report),
    .is_idempotent = true,
    .request = serde_report,
    .serve = serve_report,
};

/* --- Reporting the evidence, from any shard --- */

static unsigned minute_of(const struct esk_broker_shard *shard) {
    return (unsigned)(esk_loop_now_ns(shard->loop) / (60 * ESK_NS_PER_S));
}

bool esk_adoption_wants_evidence(const struct esk_broker_shard *shard, uint64_t group_id) {
    const struct esk_topic *topic = esk_catalogue_topic_of(&shard->catalogue, group_id);
    if (topic == nullptr || !topic->config.adopts_partitioner) {
        return false;
    }
    const struct esk_key_samples *samples = &topic->cursor->key_samples;
    const unsigned count = atomic_load(&samples->reported_count);
    return count < FIRST_REPORTS ||
           atomic_load(&samples->first_report) + (count - FIRST_REPORTS) / REPORTS_PER_MINUTE <
               minute_of(shard);
}

static void on_reported(struct esk_rpc *rpc, enum esk_err) {
    free(ESK_CONTAINER(rpc, struct report, rpc));
}

void esk_adoption_report(struct esk_broker_shard *shard, uint64_t group_id,
                         const struct esk_key_evidence *evidence) {
    if (shard->stopping || !esk_adoption_wants_evidence(shard, group_id)) {
        return;
    }
    const struct esk_topic *topic = esk_catalogue_topic_of(&shard->catalogue, group_id);
    if (atomic_fetch_add(&topic->cursor->key_samples.reported_count, 1) == 0) {
        atomic_store(&topic->cursor->key_samples.first_report, minute_of(shard));
    }
    struct report *report = esk_alloc(sizeof *report);
    *report = (struct report){.rpc = {.kind = &esk_key_evidence_rpc,
                                      .group_id = ESK_CATALOGUE_GROUP,
                                      .done = on_reported},
                              .topic_id = topic->topic_id,
                              .evidence = *evidence};
    esk_rpc_send(shard, &report->rpc);
}
