/* SPDX-License-Identifier: Apache-2.0 */
/* Assigns the cluster's uuid, at the first start that finds none. The same entry assigns uuids to
 * topics from earlier releases. */
#include "broker/topics/topics_private.h"

#include <stdlib.h>

struct identification {
    struct esk_change change;
    struct esk_broker_shard *shard0;
    void (*done)(void *shard0);
};

struct esk_uuid eski_uuid_generate(const struct esk_broker_shard *shard) {
    struct esk_uuid bits;
    esk_random_bytes(shard->broker->options.platform, &bits, sizeof(bits));
    return esk_uuid_from_random(bits);
}

const char *esk_broker_cluster_id(const struct esk_broker_shard *shard) {
    return shard->catalogue.uuid_text;
}

static enum esk_err decide_identity(struct esk_change *change,
                                    const struct esk_catalogue *catalogue,
                                    struct esk_catalogue_change *entry, struct esk_error *) {
    const struct esk_broker_shard *shard0 =
        ESK_CONTAINER(change, struct identification, change)->shard0;
    const struct esk_broker *broker = shard0->broker;
    if (broker->is_refounding) {
        struct esk_uuid uuid = eski_uuid_generate(shard0);
        *entry = (struct esk_catalogue_change){
            .kind = ESK_CATALOGUE_CLUSTER_REFOUNDED,
            .cluster_refounded = {esk_uuid_high(uuid), esk_uuid_low(uuid)}};
    } else if (esk_uuid_is_none(catalogue->uuid.bytes) && broker->catalogue_replica == 0) {
        struct esk_uuid uuid =
            esk_uuid_is_none(broker->uuid.bytes) ? eski_uuid_generate(shard0) : broker->uuid;
        *entry = (struct esk_catalogue_change){
            .kind = ESK_CATALOGUE_CLUSTER_IDENTIFIED,
            .cluster_identified = {esk_uuid_high(uuid), esk_uuid_low(uuid)}};
    }
    return ESK_OK;
}

/* Continues the start even if the disk is full, so that space can be freed. The entry is written
 * once there is room. */
static void identified(struct esk_change *change, enum esk_err) {
    struct identification *identification = ESK_CONTAINER(change, struct identification, change);
    identification->done(identification->shard0);
    free(identification);
}

void eski_cluster_identify(struct esk_broker_shard *shard0, void (*done)(void *shard0)) {
    struct identification *identification = esk_alloc(sizeof(*identification));
    *identification = (struct identification){
        .change = {.decide = decide_identity, .done = identified, .frees_room = true},
        .shard0 = shard0,
        .done = done,
    };
    esk_change_submit(shard0, &identification->change);
}
