/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the source's brokers and topics, and checks that the source is still the same cluster. A
 * mirror without topics accepts any cluster, and stores its id before it creates the first topic.
 */
#include "broker/mirror/control/round_private.h"

#define BROKERS_MAX 1000

struct identification {
    struct esk_change change;
    struct eski_round *round;
};

const eski_source_topic *eski_round_original(const struct eski_round *round, uint64_t topic_id) {
    const struct esk_topic *topic = esk_catalogue_topic(&round->step.shard->catalogue, topic_id);
    const eski_source_topic *original =
        topic ? esk_map_get(&round->source_topics, esk_slice(topic->name, topic->name_size))
              : nullptr;
    if (original == nullptr || original->error_code != 0) {
        return nullptr;
    }
    return esk_uuid_is_none(topic->source_uuid.bytes) ||
                   esk_uuid_is_none(original->topic_id.bytes) ||
                   memcmp(topic->source_uuid.bytes, original->topic_id.bytes, ESK_UUID_BYTES) == 0
               ? original
               : nullptr;
}

static enum esk_err decide_identity(struct esk_change *change,
                                    const struct esk_catalogue *catalogue,
                                    struct esk_catalogue_change *entry, struct esk_error *error) {
    const struct eski_round *round = ESK_CONTAINER(change, struct identification, change)->round;
    const struct esk_slice id = esk_slice_text(round->metadata_call.cluster_id);
    const struct esk_mirror *mirror =
        esk_mirrors_find_id(&catalogue->mirrors, round->step.mirror_id);
    if (mirror == nullptr) {
        return eski_mirror_deleted(error);
    }
    if (esk_slice_equal(mirror->settings.source_cluster_id, id)) {
        return ESK_OK;
    }
    if (mirror->following_count + mirror->promoted_count > 0) {
        return esk_fail(error, ESK_ERR_CONFLICT,
                        "the source is now the cluster %.*s, but the topics came from %.*s; "
                        "correct bootstrap_servers, or delete the copies",
                        ESKI_NAME(id), ESKI_NAME(mirror->settings.source_cluster_id));
    }
    *entry = (struct esk_catalogue_change){.kind = ESK_CATALOGUE_MIRROR_DEFINED,
                                           .mirror_defined = mirror->settings};
    entry->mirror_defined.source_cluster_id = id;
    return ESK_OK;
}

static bool has_lost_topics(const struct eski_round *round) {
    size_t count = 0;
    void *value;
    for (size_t at = 0;
         esk_map_next(&round->step.shard->catalogue.by_name, &at, nullptr, &value);) {
        const struct esk_topic *topic = value;
        if (topic->mirror_id == round->step.mirror_id && esk_topic_is_following(topic)) {
            if (eski_round_original(round, topic->topic_id) != nullptr) {
                return false;
            }
            count++;
        }
    }
    return count > 0;
}

static void identified(struct esk_change *change, enum esk_err err) {
    struct eski_round *round = ESK_CONTAINER(change, struct identification, change)->round;
    if (err != ESK_OK) {
        eski_round_fail(round, err, "%s", change->error.text);
    } else {
        round->metadata = round->metadata_call.response;
        for (int32_t i = 0; i < round->metadata->topics.count; i++) {
            const eski_source_topic *topic = &round->metadata->topics.items[i];
            if (topic->name.size > 0) {
                esk_map_put(&round->source_topics, topic->name, (void *)topic);
            }
        }
        round->step.has_lost_topics = has_lost_topics(round);
    }
    eski_round_release(round);
}

static void metadata_read(struct esk_source_call *call) {
    struct eski_round *round = ESK_CONTAINER(call, struct eski_round, metadata_call);
    const struct esk_kafka_metadata_response *response = call->response;
    call->done = nullptr;
    if (call->error.code != ESK_OK) {
        eski_round_fail(round, ESK_ERR_UNAVAILABLE, "the source's metadata cannot be read: %s",
                        call->error.text);
    } else if (response->brokers.count < 1 || response->brokers.count > BROKERS_MAX) {
        eski_round_fail(round, ESK_ERR_UNAVAILABLE,
                        "the source's metadata lists %d brokers; check bootstrap_servers",
                        response->brokers.count);
    } else {
        struct identification *identification =
            eski_round_allocate(round, 1, sizeof(*identification));
        *identification = (struct identification){
            {.decide = decide_identity, .done = identified, .reach = ESK_REACH_THIS_NODE}, round};
        round->holds++;
        esk_change_submit(round->step.shard, &identification->change);
    }
    eski_round_release(round);
}

void eski_round_read_metadata(struct eski_round *round) {
    static const struct esk_kafka_metadata_request all_topics = {.topics.count = -1};
    round->metadata = nullptr;
    esk_map_fini(&round->source_topics);
    esk_map_init(&round->source_topics);
    round->metadata_call.api = ESK_SOURCE_METADATA;
    round->metadata_call.node = ESK_SOURCE_ANY;
    round->metadata_call.request = &all_topics;
    round->metadata_call.done = metadata_read;
    round->holds++;
    esk_source_send(round->step.source, &round->metadata_call);
}
