/* SPDX-License-Identifier: Apache-2.0 */
/* The collector of a restore builds one replica of each Raft group from all volumes. No volume may
 * delete an intact batch unless the collector has verified its own copy of it, or retention,
 * compaction or a trim had removed it, or it was never acknowledged.
 *
 * The collector changes nothing until it knows that no node is missing and that its disk has room.
 * Its own journals stay as they are, and the donors change nothing until the new cluster runs. An
 * interrupted restore therefore repeats all steps, except that it keeps its choices and the files
 * that it has fetched. */
#include "broker/lifecycle/copies/collector_private.h"

#include <inttypes.h>
#include <stdcountof.h>
#include <stdlib.h>

#define MIB (UINT64_C(1) << 20)

struct esk_slice eski_collector_call(struct eski_collector *collector,
                                     const struct eski_copy_peer *peer,
                                     struct eski_copy_request request) {
    struct eski_copy_port *port = &collector->declaring->port;
    request.inventory_crc = peer->state.inventory_crc;
    for (;;) {
        struct eski_copy_response response;
        struct esk_error reason;
        if (eski_copy_port_ask(port, peer->address, request, &response, &reason) == ESK_OK) {
            if (response.role == ESKI_COPY_WAITING && response.has_declaration) {
                return response.payload;
            }
            esk_error_set(
                &reason, ESK_ERR_AGAIN,
                "the node at %s has restarted without its volume or without --declare-copy; "
                "begin again from the snapshots",
                peer->address);
        }
        eski_copy_port_wait(port, &reason);
    }
}

enum esk_err eski_collector_make_folders(const struct eski_collector *collector, char *path) {
    enum esk_err err = ESK_OK;
    for (char *slash = path + strlen(collector->declaring->folder);
         err == ESK_OK && (slash = strchr(slash + 1, '/')) != nullptr;) {
        *slash = '\0';
        err = esk_folder_make(collector->declaring->platform, path, collector->error);
        *slash = '/';
    }
    return err;
}

static enum esk_err ignore_name(void *context, const char *name, bool is_folder) {
    (void)context, (void)name, (void)is_folder;
    return ESK_OK;
}

bool eski_collector_has_folder(const struct eski_collector *collector, const char *path) {
    return esk_folder_list(collector->declaring->platform, path, ignore_name, nullptr, nullptr) !=
           ESK_ERR_NOT_FOUND;
}

/* --- The checks before the first change --- */

/* A node of release 0.9 would delete all its records, and could not join the new cluster. */
static enum esk_err check_releases(struct eski_collector *collector) {
    const struct eski_declaring *declaring = collector->declaring;
    for (size_t i = 0; i < declaring->peer_count; i++) {
        if (!eski_copy_can_audit(&declaring->peers[i].state)) {
            return esk_fail(collector->error, ESK_ERR_AGAIN,
                            "the node at %s runs an earlier release, which would delete records "
                            "that the restore may need; restart it with this release",
                            declaring->peers[i].address);
        }
    }
    return ESK_OK;
}

static uint32_t sum_inventory_crcs(const struct eski_declaring *declaring) {
    uint32_t crc = 0;
    for (size_t i = 0; i < declaring->peer_count; i++) {
        crc += declaring->peers[i].state.inventory_crc;
    }
    return crc;
}

/* Other inventories could make the collector choose a replica of its own that it has deleted. */
static enum esk_err check_resumption(struct eski_collector *collector) {
    const struct eski_declaring *declaring = collector->declaring;
    char *mark = esk_text_format(ESKI_CLEARED_FOLDER, declaring->folder);
    collector->is_resumed = declaring->declarations.stage == ESKI_RESTORE_COLLECTING;
    collector->is_cleared = collector->is_resumed && eski_collector_has_folder(collector, mark);
    free(mark);
    if (collector->is_resumed &&
        declaring->declarations.inventories_crc != sum_inventory_crcs(declaring)) {
        return esk_fail(collector->error, ESK_ERR_CONFLICT,
                        "the other volumes have changed during the restore; begin again from the "
                        "snapshots");
    }
    return ESK_OK;
}

static bool has_source(const struct eski_collector *collector, uint32_t node) {
    for (size_t i = 0; i < collector->source_count; i++) {
        if (collector->sources[i].node == node) {
            return true;
        }
    }
    return false;
}

static enum esk_err check_members(struct eski_collector *collector) {
    const struct esk_broker_options *options = collector->declaring->port.options;
    const struct eski_choice *catalogue = esk_u64_map_get(&collector->choices, ESK_CATALOGUE_GROUP);
    if (catalogue == nullptr) {
        return esk_fail(collector->error, ESK_ERR_CORRUPT, "no volume has the catalogue");
    }
    const struct eski_inventory *inventory = &collector->sources[catalogue->chosen].inventory;
    for (size_t i = 0; i < inventory->member_count; i++) {
        if (has_source(collector, inventory->members[i])) {
            continue;
        }
        if (!options->accepts_data_loss) {
            return esk_fail(collector->error, ESK_ERR_AGAIN,
                            "no node of --join has the volume of node %u, which may hold the only "
                            "copy of acknowledged records. Start a node with that volume, and list "
                            "it in --join. If the volume is gone, add --accept-data-loss",
                            inventory->members[i]);
        }
        ESK_LOG(options->log, ESK_LOG_WARN, "copy-incomplete",
                "the restore lacks a node's volume, so records that no other volume has are lost",
                esk_field_u64("node", inventory->members[i]));
    }
    return ESK_OK;
}

static enum esk_err remove_old_parts(struct eski_collector *collector) {
    ESK_CLEANUP_FREE char *folder = collector->is_resumed
                                        ? esk_text_format(ESKI_COLLECTED_PARTS_FOLDER "/%" PRIu64,
                                                          collector->declaring->layout.layout)
                                        : esk_text_copy(ESKI_COLLECTED_PARTS_FOLDER);
    return eski_declaring_remove_folder(collector->declaring, folder, collector->error);
}

static bool is_held(const struct eski_collector *collector, uint64_t group_id) {
    const struct eski_choice *choice = esk_u64_map_get(&collector->choices, group_id);
    return choice != nullptr && choice->holds_own;
}

/* A journal counts twice, because its entries are written to segments before it is removed. So do
 * the pieces that extend a log. The files that an earlier attempt has fetched count as freed. */
static enum esk_err check_room(struct eski_collector *collector) {
    const struct eski_declaring *declaring = collector->declaring;
    uint64_t fetched_bytes = 0, replayed_bytes = 2 * collector->extension_bytes;
    uint64_t freed_bytes = 0, free_bytes, total_bytes;
    for (size_t s = 0; s < collector->source_count; s++) {
        const struct eski_source *source = &collector->sources[s];
        for (size_t i = 0; i < source->inventory.file_count; i++) {
            const struct eski_volume_file *file = &source->inventory.files[i];
            bool is_needed = eski_is_chosen(collector, source, file->group_id);
            if (source->peer != nullptr && is_needed) {
                fetched_bytes += file->size;
                replayed_bytes += file->group_id == ESKI_INVENTORY_ALL_GROUPS ? file->size : 0;
            } else if (source->peer == nullptr && !is_needed &&
                       (collector->is_cleared || !is_held(collector, file->group_id))) {
                freed_bytes += file->size;
            }
        }
    }
    enum esk_err err = esk_path_space(declaring->platform, declaring->folder, &free_bytes,
                                      &total_bytes, collector->error);
    if (err != ESK_OK) {
        return err;
    }
    if (fetched_bytes + replayed_bytes > free_bytes + freed_bytes) {
        return esk_fail(collector->error, ESK_ERR_NO_SPACE,
                        "%s needs room for one replica of every partition; enlarge its volume by "
                        "at least %" PRIu64 " MiB, and start this node again",
                        declaring->folder,
                        (fetched_bytes + replayed_bytes - free_bytes - freed_bytes) / MIB + 1);
    }
    collector->fetched_bytes = fetched_bytes;
    ESK_LOG(declaring->port.options->log, ESK_LOG_INFO, "copy-collects",
            "this node fetches the replicas that are newer on other volumes",
            esk_field_u64("volumes", collector->source_count),
            esk_field_u64("replicas",
                          collector->choices.count - collector->sources[ESKI_OWN].chosen_count),
            esk_field_u64("bytes", fetched_bytes));
    return ESK_OK;
}

static enum esk_err record_beginning(struct eski_collector *collector) {
    struct eski_declaring *declaring = collector->declaring;
    declaring->declarations.inventories_crc = sum_inventory_crcs(declaring);
    return eski_declaring_record(declaring, ESKI_RESTORE_COLLECTING, collector->error);
}

/* --- Reporting the result, and releasing the donors --- */

/* Returns the next damage to records that the copy should have, or nullptr. */
static const struct esk_run *find_damage(const struct esk_replica_audit *copy, size_t *position) {
    while (copy != nullptr && *position < copy->run_count) {
        const struct esk_run *run = &copy->runs[(*position)++];
        if (esk_run_is_damage(run) && run->end_offset > copy->log_start &&
            run->end_offset > run->start_offset) {
            return run;
        }
    }
    return nullptr;
}

static void report_choice(const struct eski_collector *collector,
                          const struct eski_choice *choice) {
    const struct esk_log *log = collector->declaring->port.options->log;
    uint32_t node = collector->sources[choice->chosen].node;
    size_t position = 0;
    if (choice->chosen != choice->best && !eski_choice_is_uncertain(choice)) {
        ESK_LOG(log, ESK_LOG_WARN, "copy-incomplete",
                "the newest replica is damaged, so the restore takes another, and adds the later "
                "records that it can",
                esk_field_u64("node", node), esk_field_u64("group", choice->group_id));
    }
    for (const struct esk_run *run;
         (run = find_damage(choice->audits[ESKI_COPY], &position)) != nullptr;) {
        ESK_LOG(log, ESK_LOG_WARN, "copy-incomplete",
                "these offsets have damage that no volume can repair, so reads fail there",
                esk_field_u64("group", choice->group_id), esk_field_u64("start", run->start_offset),
                esk_field_u64("end", run->end_offset));
    }
}

static enum esk_err release_source(struct eski_collector *collector,
                                   const struct eski_source *source) {
    struct eski_declaring *declaring = collector->declaring;
    struct eski_uncollected left = {.time_ms = esk_wall_ms(declaring->platform),
                                    .ranges = (void *)source->left.data,
                                    .count = source->left.size / sizeof(*left.ranges)};
    struct esk_buffer bytes = {0};
    enum esk_err err = ESK_OK;
    for (size_t i = 0; i < left.count; i++) {
        ESK_LOG(declaring->port.options->log, ESK_LOG_WARN, "copy-incomplete",
                "the restore cannot take over these records, so their node keeps them in lost/",
                esk_field_u64("node", source->node),
                esk_field_u64("group", left.ranges[i].group_id),
                esk_field_u64("start", left.ranges[i].start_offset),
                esk_field_u64("end", left.ranges[i].end_offset));
    }
    eski_uncollected_encode(&left, &bytes);
    if (source->peer == nullptr) {
        err = eski_uncollected_store(declaring, esk_buffer_slice(&bytes), collector->error);
    } else {
        const struct eski_copy_request request = {.verb = ESKI_COPY_RELEASE_EXCEPT,
                                                  .uncollected = esk_buffer_slice(&bytes)};
        eski_collector_call(collector, source->peer, request);
    }
    esk_buffer_fini(&bytes);
    return err;
}

static enum esk_err release_donors(struct eski_collector *collector) {
    enum esk_err err = ESK_OK;
    ESKI_CHOICES_EACH (choice, collector) {
        report_choice(collector, choice);
    }
    for (size_t i = 0; i < collector->source_count && err == ESK_OK; i++) {
        err = release_source(collector, &collector->sources[i]);
    }
    return err == ESK_OK ? eski_declaring_record(collector->declaring, ESKI_RESTORE_COLLECTED,
                                                 collector->error)
                         : err;
}

enum esk_err eski_collector_run(struct eski_declaring *declaring, struct esk_error *error) {
    static enum esk_err (*const steps[])(struct eski_collector *) = {
        check_releases,     check_resumption,  eski_choices_rank,       check_members,
        eski_choices_audit, eski_choices_plan, remove_old_parts,        check_room,
        eski_choices_store, record_beginning,  eski_own_replicas_clear, eski_parts_fetch,
        eski_copies_verify, eski_copies_patch, eski_copies_verify,      eski_copies_complete,
        release_donors};
    struct eski_collector collector = {.declaring = declaring, .error = error};
    enum esk_err err = ESK_OK;
    esk_u64_map_init(&collector.choices);
    esk_arena_init(&collector.arena, 0);
    for (size_t i = 0; i < countof(steps) && err == ESK_OK; i++) {
        err = steps[i](&collector);
    }
    for (size_t i = 0; i < collector.source_count; i++) {
        esk_buffer_fini(&collector.sources[i].left);
    }
    esk_u64_map_fini(&collector.choices);
    esk_arena_fini(&collector.arena);
    return err;
}
