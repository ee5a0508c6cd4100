/* SPDX-License-Identifier: Apache-2.0 */
/* Distributes each revision that Raft group 0 applies to every shard, in two rounds. The first
 * round updates the shard's copy and begins the effects, such as creating replicas. The second
 * round runs in revision order and notifies each shard that all shards have completed the first. A
 * snapshot installation takes the same path, with the snapshot's payloads. */
#include "broker/core/visits_private.h"
#include "broker/metadata/changes_private.h"

#include <stdlib.h>

struct revision {
    struct esk_link link;
    uint64_t number;
    struct esk_buffer payloads; /* Each payload is preceded by its size as a u32. */
    /* The topic's cursor, which the copies share with shard 0's catalogue. */
    struct esk_topic_cursor *shared;
    struct eski_pending_change *pending;
    bool has_begun; /* All shards have completed the first round. */
    struct eski_visits visits;
    struct eski_effect effects[]; /* Indexed by shard. */
};

/* --- Second round: notify each shard that all shards have the revision --- */

static enum eski_visited finish_in_shard(struct eski_visits *visits,
                                         struct esk_broker_shard *shard) {
    const struct revision *revision = ESK_CONTAINER(visits, struct revision, visits);
    shard->broker->changes->effects->finish(&revision->effects[shard->index]);
    shard->revision = revision->number;
    return ESKI_VISIT_DONE;
}

static void finished_everywhere(struct eski_visits *visits) {
    struct revision *revision = ESK_CONTAINER(visits, struct revision, visits);
    if (revision->pending != nullptr) {
        eski_change_complete(revision->pending);
    }
    if (revision->shared != nullptr) {
        esk_topic_cursor_release(revision->shared);
    }
    esk_buffer_fini(&revision->payloads);
    free(revision);
}

/* --- First round: update each shard's catalogue copy and begin the effects --- */

static void begun_everywhere(struct eski_visits *visits) {
    struct eski_changes *changes = visits->home->broker->changes;
    ESK_CONTAINER(visits, struct revision, visits)->has_begun = true;
    for (struct esk_link *link; (link = esk_list_first(&changes->revisions)) != nullptr;) {
        struct revision *revision = ESK_CONTAINER(link, struct revision, link);
        if (!revision->has_begun) {
            break;
        }
        esk_list_remove(link);
        revision->visits.visit = finish_in_shard;
        revision->visits.done = finished_everywhere;
        eski_visits_start(&revision->visits);
    }
}

static void feed_copy(const struct revision *revision, bool is_snapshot_install,
                      struct esk_catalogue *copy) {
    struct esk_reader reader = esk_reader(esk_buffer_slice(&revision->payloads));
    if (is_snapshot_install) {
        esk_catalogue_install_snapshot_begin(copy);
    }
    while (esk_reader_left(&reader) > 0) {
        struct esk_slice payload = esk_read_bytes(&reader, esk_read_u32(&reader));
        ESK_ASSERT(esk_catalogue_apply(copy, payload, revision->shared, nullptr) == ESK_OK);
    }
    if (is_snapshot_install) {
        esk_catalogue_install_snapshot_end(copy);
    }
    ESK_ASSERT(copy->revision == revision->number);
}

static enum eski_visited begin_in_shard(struct eski_visits *visits,
                                        struct esk_broker_shard *shard) {
    struct revision *revision = ESK_CONTAINER(visits, struct revision, visits);
    struct eski_effect *effect = &revision->effects[shard->index];
    if (effect->shard != nullptr) {
        return ESKI_VISIT_DONE; /* This is the second visit, after the holds were released. */
    }
    effect->shard = shard;
    if (shard->index != 0) {
        feed_copy(revision, effect->is_snapshot_install, &shard->catalogue);
    } else {
        eski_broker_update_level(shard->broker);
    }
    effect->holds = 1;
    shard->broker->changes->effects->begin(effect);
    return --effect->holds == 0 ? ESKI_VISIT_DONE : ESKI_VISIT_WAITS;
}

void eski_effect_release(struct eski_effect *effect) {
    if (--effect->holds == 0) {
        eski_visit_resume(effect->visits, effect->shard);
    }
}

/* --- Receiving a new revision from the catalogue's state machine --- */

static void add_payload(void *payloads, struct esk_slice payload) {
    esk_buffer_u32(payloads, (uint32_t)payload.size);
    esk_buffer_append(payloads, payload.data, payload.size);
}

/* Returns the id of the entry's topic, or 0 if the entry concerns no topic. */
static uint64_t topic_of_entry(const struct esk_catalogue_change *entry) {
    switch (entry->kind) {
    case ESK_CATALOGUE_TOPIC_DEFINED:
        return entry->topic_defined.topic_id;
    case ESK_CATALOGUE_PARTITIONS_ADDED:
        return entry->partitions_added.topic_id;
    case ESK_CATALOGUE_TOPIC_SETTINGS:
        return entry->topic_settings.topic_id;
    case ESK_CATALOGUE_TOPIC_DELETED:
        return entry->topic_deleted.topic_id;
    default:
        return 0;
    }
}

/* Decodes the revision's entry into *effect. Returns the number of the entry's proposal. */
static uint64_t read_entry(struct revision *revision, const struct esk_catalogue *catalogue,
                           struct eski_effect *effect) {
    struct esk_catalogue_change outer;
    struct esk_slice payload = esk_slice(revision->payloads.data + 4, revision->payloads.size - 4);
    ESK_ASSERT(esk_catalogue_decode(payload, &outer, nullptr) == ESK_OK);
    effect->placements = outer.revised.placements;
    if (outer.revised.change.size > 0) {
        ESK_ASSERT(esk_catalogue_decode(outer.revised.change, &effect->entry, nullptr) == ESK_OK);
    }
    if (effect->entry.kind == ESK_CATALOGUE_MIRROR_TOPIC) {
        /* A mirrored topic's creation has the effects of any other. */
        const struct esk_slice creation = effect->entry.mirror_topic.creation;
        ESK_ASSERT(esk_catalogue_decode(creation, &effect->entry, nullptr) == ESK_OK);
    }
    const struct esk_topic *topic = esk_catalogue_topic(catalogue, topic_of_entry(&effect->entry));
    if (topic != nullptr) {
        effect->groups = topic->groups;
        revision->shared = topic->cursor;
        esk_topic_cursor_retain(topic->cursor);
    }
    return outer.revised.proposal;
}

void eski_revision_arrived(struct esk_catalogue *catalogue, struct esk_slice payload) {
    struct esk_broker_shard *shard0 = ESK_CONTAINER(catalogue, struct esk_broker_shard, catalogue);
    struct esk_broker *broker = shard0->broker;
    struct revision *revision =
        esk_alloc_zeroed(1, sizeof(*revision) + broker->shard_count * sizeof(struct eski_effect));
    struct eski_effect effect = {.is_snapshot_install = payload.size == 0,
                                 .visits = &revision->visits};
    uint64_t proposal = 0;
    esk_buffer_init(&revision->payloads);
    if (effect.is_snapshot_install) {
        catalogue->machine.ops->snapshot(&catalogue->machine, add_payload, &revision->payloads);
    } else {
        add_payload(&revision->payloads, payload);
        proposal = read_entry(revision, catalogue, &effect);
    }
    revision->number = catalogue->revision;
    revision->pending = eski_changes_revised(broker->changes, proposal);
    effect.is_awaited = revision->pending != nullptr;
    for (uint32_t i = 0; i < broker->shard_count; i++) {
        revision->effects[i] = effect;
    }
    revision->visits = (struct eski_visits){
        .home = shard0, .visit = begin_in_shard, .done = begun_everywhere, .reaches_all = true};
    esk_list_append(&broker->changes->revisions, &revision->link);
    if (broker->changes->effects != nullptr) {
        eski_visits_start(&revision->visits);
    }
}

void eski_revisions_start(struct eski_changes *changes, const struct eski_effects *effects) {
    changes->effects = effects;
    for (struct esk_link *link = changes->revisions.next; link != &changes->revisions;
         link = link->next) {
        eski_visits_start(&ESK_CONTAINER(link, struct revision, link)->visits);
    }
}
