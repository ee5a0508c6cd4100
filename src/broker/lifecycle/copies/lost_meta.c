/* SPDX-License-Identifier: Apache-2.0 */
/* Writes a single broker's esker.meta again, because only a cluster's node has a copy of it. The
 * file has nothing that the journals do not show: their folders are named LAYOUT-SHARD, and each
 * has the Raft groups whose ids equal its shard modulo the number of journals. */
#include "broker/lifecycle/copies/collector_private.h"

#include "base/min_max.h"
#include "broker/cluster/integrity/node_state.h"
#include "broker/lifecycle/start_private.h"
#include "journal/journal.h"

#include <inttypes.h>
#include <stdlib.h>

#define JOURNALS_MAX 4096

struct placement {
    uint64_t group_id, shard;
};

struct search {
    const struct eski_collector *collector;
    const char *folder;
    struct eski_layout layout;
    struct esk_buffer placements;
    bool is_of_cluster;
};

/* A damaged journal shows nothing here, and is salvaged later. */
static void read_groups(struct search *search, uint32_t shard) {
    ESK_CLEANUP_FREE char *path = eski_layout_journal(search->folder, search->layout.layout, shard);
    const struct esk_journal_options options = {
        .platform = search->collector->platform, .folder = path, .shard = shard};
    struct esk_journal_recovery *recovery;
    if (esk_journal_recover(&options, &recovery, &(struct esk_error){}) != ESK_OK) {
        return;
    }
    for (size_t i = 0; i < esk_journal_recovery_count(recovery); i++) {
        const struct esk_raft_group_state *state = esk_journal_recovery_state(recovery, i);
        const struct placement placement = {state->group_id, shard};
        esk_buffer_append(&search->placements, &placement, sizeof(placement));
        for (uint32_t j = 0; j < state->configuration.count; j++) {
            search->is_of_cluster |=
                esk_replica_node(state->configuration.replicas[j]) != ESK_FIRST_NODE;
        }
    }
    esk_journal_recovery_destroy(recovery);
}

static enum esk_err add_journal(void *context, const char *name, bool is_folder) {
    struct search *search = context;
    char *end;
    const uint64_t layout = strtoull(name, &end, 10);
    const uint64_t shard = *end == '-' ? strtoull(end + 1, &end, 10) : JOURNALS_MAX;
    if (!is_folder || layout == 0 || shard >= JOURNALS_MAX || *end != '\0') {
        return ESK_OK;
    }
    if (search->layout.layout != 0 && search->layout.layout != layout) {
        return esk_fail(search->collector->error, ESK_ERR_CONFLICT,
                        "%s has lost its esker.meta during a change of --journals. If a broker has "
                        "served there since, move the directories journal/%" PRIu64
                        "-* elsewhere, and otherwise journal/%" PRIu64 "-*",
                        search->folder, ESK_MIN(layout, search->layout.layout),
                        ESK_MAX(layout, search->layout.layout));
    }
    search->layout.layout = layout;
    search->layout.journal_count = ESK_MAX(search->layout.journal_count, (uint32_t)shard + 1);
    read_groups(search, (uint32_t)shard);
    return ESK_OK;
}

static bool has_right_count(const struct search *search) {
    const struct placement *all = (const void *)search->placements.data;
    const size_t count = search->placements.size / sizeof(*all);
    const uint64_t first_topic_group =
        ESK_FIRST_OFFSET_GROUP + (uint64_t)search->layout.offset_partitions;
    for (size_t i = 0; i < count; i++) {
        /* A journal lists its groups in order, and has every offset partition of its shard. */
        const uint64_t next = all[i].group_id + search->layout.journal_count;
        if (all[i].group_id % search->layout.journal_count != all[i].shard ||
            (next < first_topic_group && (i + 1 == count || all[i + 1].group_id != next))) {
            return false;
        }
    }
    return true;
}

static bool is_lost(struct esk_platform *platform, const char *folder) {
    struct esk_error error;
    const enum esk_err err = eski_layout_load(platform, folder, &(struct eski_layout){}, &error);
    return (err == ESK_ERR_NOT_FOUND
                ? eski_layout_check_fresh(platform, folder, &error) == ESK_ERR_CORRUPT
                : err == ESK_ERR_IO || eski_meta_is_damaged(platform, folder, err)) &&
           eski_node_state_load(platform, folder, &(struct eski_node_state){}, &(bool){false},
                                &error) == ESK_ERR_NOT_FOUND;
}

enum esk_err eski_lost_meta_rebuild(const struct eski_collector *collector, const char *folder) {
    if (!is_lost(collector->platform, folder)) {
        return ESK_OK;
    }
    ESK_CLEANUP_FREE char *journals = esk_text_format("%s/journal", folder);
    struct search search = {collector, folder,
                            .layout = {.journal_count = 1,
                                       .offset_partitions = collector->options.offset_partitions,
                                       .node = ESK_FIRST_NODE}};
    const enum esk_err err =
        esk_folder_list(collector->platform, journals, add_journal, &search, collector->error);
    /* The last journals may be missing too. */
    while (!has_right_count(&search) && search.layout.journal_count < JOURNALS_MAX) {
        search.layout.journal_count++;
    }
    const bool fits = has_right_count(&search) && !search.is_of_cluster;
    esk_buffer_fini(&search.placements);
    if (err != ESK_OK && err != ESK_ERR_NOT_FOUND) {
        return err;
    }
    if (!fits) {
        return esk_fail(collector->error, ESK_ERR_CORRUPT,
                        "%s has lost its esker.meta, and its journals are not a single broker's; "
                        "put that file or esker.node back, or recover from the other nodes",
                        folder);
    }
    search.layout.layout = ESK_MAX(search.layout.layout, UINT64_C(1));
    esk_plan_note(collector->options.plan,
                  "%s has lost its esker.meta, which is rebuilt from its journals.", folder);
    return eski_layout_store(collector->platform, folder, &search.layout, collector->error);
}
