/* SPDX-License-Identifier: Apache-2.0 */
/* Each observation is a deadline in minutes in struct esk_key_samples. A deadline changes once a
 * minute at most, so the shards rarely write to the memory that they share. */
#include "broker/metadata/split_keys.h"

#include "base/time_units.h"
#include "broker/core/broker_private.h"
#include "model/record_batch.h"

#define SAMPLE_BYTES_MAX (1u << 20) /* The most that the loop decompresses for a sample. */
#define REMEMBERED_MINUTES 60
/* Kafka's clients learn of added partitions within metadata.max.age.ms, 5 minutes by default. */
#define GROWTH_MINUTES 10

static unsigned minute_of(const struct esk_broker_shard *shard) {
    return (unsigned)(esk_loop_now_ns(shard->loop) / (60 * ESK_NS_PER_S));
}

bool esk_topic_splits_keys(const struct esk_broker_shard *shard, const struct esk_topic *topic) {
    const struct esk_key_samples *samples = &topic->cursor->key_samples;
    const unsigned now = minute_of(shard);
    return now < atomic_load(&samples->kafka_elsewhere) &&
           atomic_load(&samples->kafka_partitioner) == topic->config.partitioner &&
           now < atomic_load(&samples->by_partitioner) &&
           now >= atomic_load(&samples->own_elsewhere);
}

/* Other nodes do not learn the topic's name, so this node must apply the silences. */
static bool deserves_warning(const struct esk_broker_shard *shard, const struct esk_topic *topic) {
    const struct esk_problem_objects about = {.topic = topic->name};
    return esk_topic_splits_keys(shard, topic) &&
           !esk_silences_match(&shard->catalogue.silences, "", &about) &&
           !esk_silences_match(&shard->catalogue.silences, "keys_split", &about);
}

bool esk_raft_group_splits_keys(const struct esk_broker_shard *shard, uint64_t group_id) {
    if (atomic_load(&shard->broker->split_keys_group) == 0) {
        return false;
    }
    const struct esk_topic *topic = esk_catalogue_topic_of(&shard->catalogue, group_id);
    return topic != nullptr && deserves_warning(shard, topic);
}

const struct esk_topic *esk_split_keys_topic(const struct esk_broker_shard *shard) {
    const struct esk_topic *topic =
        esk_catalogue_topic_of(&shard->catalogue, atomic_load(&shard->broker->split_keys_group));
    return topic != nullptr && topic->serving && deserves_warning(shard, topic) ? topic : nullptr;
}

const char *esk_split_keys_remedy(enum esk_partitioner partitioner) {
    static const char *const remedies[ESK_PARTITIONER_COUNT] = {
        [ESK_PARTITIONER_FNV1A] =
            "Write each key with one kind of client, or move to a topic created with "
            "partitioner=murmur2, which hashes as Java does; librdkafka then needs "
            "partitioner=murmur2_random.",
        [ESK_PARTITIONER_MURMUR2] = ("Let the Kafka clients hash with murmur2 as Java does; in "
                                     "librdkafka, set partitioner=murmur2_random."),
        [ESK_PARTITIONER_CRC32] =
            "Let all Kafka clients hash with CRC-32, as librdkafka does by default.",
    };
    return remedies[partitioner];
}

static void record_sample(struct esk_broker_shard *shard, const struct esk_topic *topic,
                          atomic_uint *deadline) {
    struct esk_key_samples *samples = &topic->cursor->key_samples;
    const unsigned now = minute_of(shard), until = now + REMEMBERED_MINUTES;
    const unsigned earlier_count = atomic_load(&samples->partition_count);
    if (earlier_count != topic->partition_count) {
        atomic_store(&samples->paused, earlier_count != 0 ? now + GROWTH_MINUTES : 0);
        atomic_store(&samples->partition_count, topic->partition_count);
    }
    if (now < atomic_load(&samples->paused) || atomic_load(deadline) >= until) {
        return;
    }
    atomic_store(deadline, until);
    if (!deserves_warning(shard, topic)) {
        return;
    }
    atomic_store(&shard->broker->split_keys_group, esk_partition_group(&topic->groups, 0));
    if (now >= atomic_load(&samples->warned) && now >= atomic_exchange(&samples->warned, until)) {
        ESK_LOG(shard->broker->options.log, ESK_LOG_WARN, "keys-split",
                "Kafka clients put this topic's keys into other partitions than HTTP and ES01 do, "
                "so the records of one key lose their order",
                esk_field_text("topic", topic->name),
                esk_field_text("remedy", esk_split_keys_remedy(topic->config.partitioner)));
    }
}

/* Of a topic's compressed batches, at most one in a second is decompressed for a sample. */
static enum esk_key_routing sample_batch(const struct esk_broker_shard *shard,
                                         const struct esk_topic *topic, uint32_t partition,
                                         struct esk_slice batch) {
    struct esk_slice records =
        esk_slice(batch.data + ESK_BATCH_HEADER_BYTES, batch.size - ESK_BATCH_HEADER_BYTES);
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer inflated = {0};
    if (esk_load_u16(batch.data + ESK_BATCH_AT_ATTRIBUTES) & ESK_BATCH_CODEC_MASK) {
        const unsigned now_s = (unsigned)(esk_loop_now_ns(shard->loop) / ESK_NS_PER_S);
        struct esk_error ignored;
        if (topic->partition_count == 1 ||
            atomic_exchange(&topic->cursor->key_samples.inflated_s, now_s) == now_s ||
            esk_batch_inflate(batch, SAMPLE_BYTES_MAX, &inflated, &ignored) != ESK_OK) {
            return ESK_KEYS_NOT_SAMPLED;
        }
        records = esk_buffer_slice(&inflated);
    }
    return esk_key_routing_sample(records,
                                  (int32_t)esk_load_u32(batch.data + ESK_BATCH_AT_RECORD_COUNT),
                                  topic->config.partitioner, partition, topic->partition_count);
}

void esk_split_keys_sample(struct esk_broker_shard *shard, uint64_t group_id, uint32_t partition,
                           struct esk_slice producer, struct esk_slice batch) {
    const struct esk_topic *topic = esk_catalogue_topic_of(&shard->catalogue, group_id);
    const size_t prefix_size = strlen(ESK_ERASURE_PRODUCER_PREFIX);
    if (topic == nullptr ||
        (producer.size >= prefix_size &&
         memcmp(producer.data, ESK_ERASURE_PRODUCER_PREFIX, prefix_size) == 0)) {
        return;
    }
    struct esk_key_samples *samples = &topic->cursor->key_samples;
    const enum esk_key_routing routing = sample_batch(shard, topic, partition, batch);
    if (routing != ESK_KEYS_NOT_SAMPLED) {
        record_sample(shard, topic,
                      routing == ESK_KEYS_ELSEWHERE ? &samples->own_elsewhere
                                                    : &samples->by_partitioner);
    }
}

void esk_split_keys_note_kafka(struct esk_broker_shard *shard, uint64_t group_id,
                               enum esk_partitioner partitioner) {
    const struct esk_topic *topic = esk_catalogue_topic_of(&shard->catalogue, group_id);
    if (topic != nullptr && topic->config.partitioner == partitioner) {
        if (atomic_load(&topic->cursor->key_samples.kafka_partitioner) != partitioner) {
            atomic_store(&topic->cursor->key_samples.kafka_partitioner, partitioner);
        }
        record_sample(shard, topic, &topic->cursor->key_samples.kafka_elsewhere);
    }
}
