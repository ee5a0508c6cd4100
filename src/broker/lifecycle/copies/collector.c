/* SPDX-License-Identifier: Apache-2.0 */
/* The collector builds one replica of each Raft group in the data directory, from all sources. It
 * deletes a replica of its own only if the other sources have all its intact batches, and changes
 * nothing until it knows that its disk has room. Its own journals stay as they are. An interrupted
 * run therefore repeats all steps, except that it keeps its choices and the files that it has
 * fetched. */
#include "broker/lifecycle/copies/collector_private.h"

#include "base/hash.h"

#include <inttypes.h>
#include <stdcountof.h>
#include <stdlib.h>

#define MIB (UINT64_C(1) << 20)

enum esk_err eski_collector_make_folders(const struct eski_collector *collector, char *path) {
    enum esk_err err = ESK_OK;
    for (char *slash = path + strlen(collector->folder);
         err == ESK_OK && (slash = strchr(slash + 1, '/')) != nullptr;) {
        *slash = '\0';
        err = esk_folder_make(collector->platform, path, collector->error);
        *slash = '/';
    }
    return err;
}

enum esk_err eski_collector_remove_folder(const struct eski_collector *collector,
                                          const char *name) {
    ESK_CLEANUP_FREE char *path = esk_text_format("%s/%s", collector->folder, name);
    return eski_remove_tree(collector->platform, path, collector->error);
}

/* --- The checks before the first change --- */

/* The order counts, because it names the parts and decides ties. */
static uint32_t hash_inventories(const struct eski_collector *collector) {
    uint32_t crc = 0;
    for (size_t s = ESKI_OWN + 1; s < collector->source_count; s++) {
        const struct eski_inventory *inventory = &collector->sources[s].inventory;
        for (size_t i = 0; i < inventory->replica_count; i++) {
            const struct eski_volume_replica *replica = &inventory->replicas[i];
            const uint64_t numbers[] = {collector->sources[s].layout.node, replica->group_id,
                                        replica->last_term, replica->last_index};
            crc = esk_crc32c(crc, numbers, sizeof(numbers));
        }
    }
    return crc;
}

/* Other inventories could make the collector choose a replica of its own that it has deleted. */
static enum esk_err check_resumption(struct eski_collector *collector) {
    ESK_CLEANUP_FREE char *mark = esk_text_format(ESKI_CLEARED_FOLDER, collector->folder);
    collector->is_cleared = collector->is_resumed && eski_has_folder(collector->platform, mark);
    if (collector->is_resumed &&
        collector->declarations->inventories_crc != hash_inventories(collector)) {
        return esk_fail(collector->error, ESK_ERR_CONFLICT,
                        "%s has an unfinished recovery from other sources; name the same ones, "
                        "unchanged and in the same order",
                        collector->folder);
    }
    return ESK_OK;
}

static bool has_directory(const struct eski_collector *collector, uint32_t node) {
    for (size_t i = 0; i < collector->source_count; i++) {
        const struct eski_source *source = &collector->sources[i];
        if (source->layout.node == node && !source->is_part &&
            source->inventory.replica_count > 0) {
            return true;
        }
    }
    return false;
}

static enum esk_err check_members(struct eski_collector *collector) {
    const struct eski_choice *catalogue = esk_u64_map_get(&collector->choices, ESK_CATALOGUE_GROUP);
    if (catalogue == nullptr) {
        return esk_fail(collector->error, ESK_ERR_CORRUPT,
                        "no source has the catalogue; add a backup or another node's directory");
    }
    const struct eski_inventory *inventory = &collector->sources[catalogue->chosen].inventory;
    for (size_t i = 0; i < inventory->member_count; i++) {
        if (!has_directory(collector, inventory->members[i])) {
            esk_plan_note(collector->options.plan,
                          "The data directory of node %u is no source, and may have later records.",
                          inventory->members[i]);
        }
    }
    return ESK_OK;
}

static enum esk_err remove_old_parts(struct eski_collector *collector) {
    ESK_CLEANUP_FREE char *folder =
        collector->is_resumed
            ? eski_parts_path(collector, "%s", "")
            : esk_text_format("%s/" ESKI_COLLECTED_PARTS_FOLDER, collector->folder);
    return eski_remove_tree(collector->platform, folder, collector->error);
}

static bool is_held(const struct eski_collector *collector, uint64_t group_id) {
    const struct eski_choice *choice = esk_u64_map_get(&collector->choices, group_id);
    return choice != nullptr && choice->holds_own;
}

/* A journal counts twice, because its entries are written to segments before it is removed. So do
 * the pieces that extend a log. The files that an earlier attempt has fetched count as freed. */
static enum esk_err check_room(struct eski_collector *collector) {
    uint64_t fetched_bytes = 0, replayed_bytes = 2 * collector->extension_bytes;
    uint64_t freed_bytes = 0, free_bytes, total_bytes;
    for (size_t s = 0; s < collector->source_count; s++) {
        const struct eski_source *source = &collector->sources[s];
        for (size_t i = 0; i < source->inventory.file_count; i++) {
            const struct eski_volume_file *file = &source->inventory.files[i];
            bool is_needed = eski_is_chosen(collector, s, file->group_id);
            if (s != ESKI_OWN && is_needed) {
                fetched_bytes += file->size;
                replayed_bytes += file->group_id == ESKI_INVENTORY_ALL_GROUPS ? file->size : 0;
            } else if (s == ESKI_OWN && !is_needed &&
                       (collector->is_cleared || !is_held(collector, file->group_id))) {
                freed_bytes += file->size;
            }
        }
    }
    enum esk_err err = esk_path_space(collector->platform->inner, collector->folder, &free_bytes,
                                      &total_bytes, collector->error);
    if (err != ESK_OK) {
        return err;
    }
    if (fetched_bytes + replayed_bytes > free_bytes + freed_bytes) {
        return esk_fail(collector->error, ESK_ERR_NO_SPACE,
                        "%s needs room for one replica of every partition; enlarge its volume by "
                        "at least %" PRIu64 " MiB, and repeat the command",
                        collector->folder,
                        (fetched_bytes + replayed_bytes - free_bytes - freed_bytes) / MIB + 1);
    }
    collector->fetched_bytes = fetched_bytes;
    return ESK_OK;
}

static enum esk_err record_beginning(struct eski_collector *collector) {
    const struct eski_source *own = &collector->sources[ESKI_OWN];
    collector->declarations->inventories_crc = hash_inventories(collector);
    enum esk_err err = eski_collector_record(collector, ESKI_RESTORE_COLLECTING);
    return err ? err
               : eski_layout_store(collector->platform, own->folder, &own->layout,
                                   collector->error);
}

static enum esk_err record_end(struct eski_collector *collector) {
    return eski_collector_record(collector, ESKI_RESTORE_COLLECTED);
}

enum esk_err eski_collector_run(struct eski_collector *collector,
                                const struct esk_recover_request *request) {
    static enum esk_err (*const steps[])(struct eski_collector *) = {
        check_resumption,  eski_choices_rank,       check_members,        eski_choices_audit,
        eski_choices_plan, remove_old_parts,        check_room,           eski_choices_store,
        record_beginning,  eski_own_replicas_clear, eski_parts_fetch,     eski_copies_verify,
        eski_copies_patch, eski_copies_verify,      eski_copies_complete, record_end};
    collector->is_resumed = collector->declarations->stage == ESKI_RESTORE_COLLECTING;
    esk_u64_map_init(&collector->choices);
    esk_arena_init(&collector->arena, 0);
    enum esk_err err = eski_sources_open(collector, request);
    for (size_t i = 0; i < countof(steps) && err == ESK_OK; i++) {
        err = steps[i](collector);
    }
    esk_progress_end();
    for (size_t i = 0; i < ESK_NODES_MAX; i++) {
        esk_file_close(collector->sources[i].lock);
    }
    esk_u64_map_fini(&collector->choices);
    esk_arena_fini(&collector->arena);
    return err;
}
