/* SPDX-License-Identifier: Apache-2.0 */
/* The archivist's looks at the catalogue, and its small changes of it. */
#include "broker/tier/archivist_private.h"

#include "broker/shards/place.h"

static void note_due_rows(const struct esk_catalogue *catalogue, struct esk_buffer *rows) {
    const struct esk_archive *archive = &catalogue->archive;
    size_t position = 0;
    for (void *value; esk_map_next(&catalogue->by_uuid, &position, NULL, &value);) {
        const struct esk_topic *topic = value;
        const struct esk_archived_topic row = {topic->uuid, ESK_ARCHIVE_LISTED, 0};
        if (topic->config.tiered && esk_archive_find(archive, topic->uuid) == NULL) {
            esk_buffer_append(rows, &row, sizeof(row));
        }
    }
    for (size_t i = 0; i < archive->topic_count; i++) {
        const struct esk_archived_topic row = {archive->topics[i].uuid, ESK_ARCHIVE_DELETED, 0};
        if (archive->topics[i].stage == ESK_ARCHIVE_LISTED &&
            esk_catalogue_find_uuid(catalogue, row.uuid.bytes) == NULL) {
            esk_buffer_append(rows, &row, sizeof(row));
        }
    }
}

static void gather_facts(struct esk_broker_shard *zero, void *context) {
    const struct esk_archive *archive = &zero->catalogue.archive;
    struct eski_facts *facts = context;
    struct esk_buffer topics = {0};
    esk_buffer_append(&topics, archive->topics, archive->topic_count * sizeof(*archive->topics));
    *facts = (struct eski_facts){
        .cluster = zero->catalogue.uuid,
        .revision = zero->catalogue.revision,
        .leads = esk_broker_leader(zero, ESK_CATALOGUE_GROUP) == esk_broker_node(zero),
        .archive = {.phase = archive->phase,
                    .topics = (void *)topics.data,
                    .topic_count = archive->topic_count},
    };
    esk_buffer_append(&facts->archive.clusters, archive->clusters.data, archive->clusters.size);
    esk_buffer_append(&facts->archive.claims, archive->claims.data, archive->claims.size);
    facts->has_claimed = archive->clusters.size > 0 &&
                         esk_cold_same_uuid(eski_archive_cluster(archive, 0), facts->cluster);
    note_due_rows(&zero->catalogue, &facts->due_rows);
}

struct eski_facts eski_archivist_facts(struct eski_archivist *archivist) {
    struct eski_facts facts;
    eski_archivist_look(archivist, gather_facts, &facts);
    return facts;
}

void eski_facts_fini(struct eski_facts *facts) {
    esk_archive_fini(&facts->archive);
    esk_buffer_fini(&facts->due_rows);
}

/* The topic may have changed since the row was found to be due. */
static enum esk_err decide_row(void *context, const struct esk_catalogue *catalogue,
                               struct esk_catalogue_change *entry, struct esk_error *error) {
    const struct esk_archived_topic *row = context;
    const struct esk_topic *topic = esk_catalogue_find_uuid(catalogue, row->uuid.bytes);
    (void)error;
    if (topic == NULL || (row->stage == ESK_ARCHIVE_NOTHING && !topic->config.tiered) ||
        (row->stage == ESK_ARCHIVE_LISTED &&
         !(topic->config.cleanup_policy & ESK_CLEANUP_COMPACT))) {
        *entry = esk_archive_topic_change(row);
    }
    return ESK_OK;
}

enum esk_err eski_archivist_set_row(struct eski_archivist *archivist, struct esk_archived_topic row,
                                    struct esk_error *error) {
    row.since_ms = esk_tier_stamp_ms(archivist->tier);
    return eski_archivist_change(archivist, decide_row, &row, error);
}

static enum esk_err decide_phase(void *context, const struct esk_catalogue *catalogue,
                                 struct esk_catalogue_change *entry, struct esk_error *error) {
    const enum esk_archive_phase *from_and_to = context;
    (void)error;
    if (catalogue->archive.phase == from_and_to[0]) {
        *entry = (struct esk_catalogue_change){
            .kind = ESK_CATALOGUE_TIER_STATE,
            .tier_state = {(uint8_t)from_and_to[1],
                           esk_buffer_slice(&catalogue->archive.clusters)}};
    }
    return ESK_OK;
}

enum esk_err eski_archivist_set_phase(struct eski_archivist *archivist, enum esk_archive_phase from,
                                      enum esk_archive_phase to, struct esk_error *error) {
    return eski_archivist_change(archivist, decide_phase, (enum esk_archive_phase[]){from, to},
                                 error);
}

static void look_for_topic(struct esk_broker_shard *zero, void *context) {
    struct esk_topic_view *view = context;
    const struct esk_topic *topic = esk_catalogue_find(&zero->catalogue, view->name);
    if (topic != NULL) {
        view->partition_count = topic->partition_count;
        view->uuid = topic->uuid;
        view->groups = topic->groups;
    }
}

enum esk_err eski_archivist_find_topic(struct eski_archivist *archivist, struct esk_slice name,
                                       struct esk_topic_view *view, struct esk_error *error) {
    *view = (struct esk_topic_view){.name = name};
    eski_archivist_look(archivist, look_for_topic, view);
    return view->partition_count > 0 ? ESK_OK : eski_unknown_topic(name, error);
}
