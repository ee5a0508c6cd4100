/* SPDX-License-Identifier: Apache-2.0 */
#include "journal_damage.h"

#include "base/assert.h"
#include "base/hash.h"
#include "base/map.h"
#include "base/memory.h"
#include "base/min_max.h"
#include "journal/format_private.h"
#include "model/record_batch.h"
#include "partition/log/write/batch_reference.h"

#include <stdio.h>
#include <stdlib.h>

#define FILES_MAX 256
#define BLOCK ESKI_BLOCK_BYTES

struct found_file {
    struct sim_inode *inode;
    const char *name;
    struct eski_file_header header;
    uint64_t end; /* Where a later generation cut the file; UINT64_MAX if none did. */
    bool live;
    uint8_t *bytes;
    uint64_t size;
};

struct found_frame {
    size_t file;
    struct eski_frame_header header;
    struct esk_buffer decompressed;
};

struct found {
    struct found_file files[FILES_MAX];
    size_t file_count;
    struct found_frame *frames;
    size_t frame_count, frame_capacity;
};

static int by_number(const void *a, const void *b) {
    uint64_t x = ((const struct found_file *)a)->header.file;
    uint64_t y = ((const struct found_file *)b)->header.file;
    return x < y ? -1 : x > y;
}

static void find_files(struct sim_run *run, const char *folder, struct found *found) {
    struct sim_inode *inode = sim_disk_find(&run->world.disk, folder, nullptr, nullptr);
    for (size_t i = 0; inode && i < inode->entries.count && found->file_count < FILES_MAX; i++) {
        struct sim_entry *entry = &inode->entries.items[i];
        const char *dot = strchr(entry->name, '.');
        if (entry->inode->is_folder || !dot || strcmp(dot, ".journal") != 0) {
            continue;
        }
        struct found_file *file = &found->files[found->file_count];
        *file = (struct found_file){.inode = entry->inode, .name = entry->name, .end = UINT64_MAX};
        file->size = entry->inode->size / BLOCK * BLOCK;
        file->bytes = esk_alloc(file->size + 1);
        sim_inode_read_device(entry->inode, file->bytes, 0, file->size);
        if (file->size < BLOCK || eski_file_header_decode(file->bytes, &file->header, nullptr)) {
            free(file->bytes);
            continue;
        }
        found->file_count++;
    }
    qsort(found->files, found->file_count, sizeof(found->files[0]), by_number);
}

/* Finds where each generation ends, from the newest down, by the header of the next generation. */
static void cut_files(struct found *found) {
    const struct eski_file_header *newest = nullptr;
    for (size_t i = found->file_count; i-- > 0;) {
        struct found_file *file = &found->files[i];
        file->live = true;
        if (newest && file->header.generation < newest->generation) {
            file->live = file->header.file <= newest->cut_file;
            file->end = file->header.file == newest->cut_file ? newest->cut_position : UINT64_MAX;
        }
        if (file->live) {
            newest = &file->header;
        }
    }
}

static bool frame_at(const struct found_file *file, uint64_t position,
                     struct eski_frame_header *header) {
    if (position + BLOCK > file->size || position >= file->end ||
        !eski_frame_header_decode(file->bytes + position, header) ||
        header->size > file->size - position) {
        return false;
    }
    uint32_t crc = esk_crc32c(0, file->bytes + position + 8, header->size - 8);
    return crc == esk_load_u32(file->bytes + position + 4) && header->file == file->header.file &&
           header->generation == file->header.generation && header->position == position;
}

static void find_frames(struct found *found) {
    uint64_t next = 0;
    for (size_t i = 0; i < found->file_count; i++) {
        struct found_file *file = &found->files[i];
        struct eski_frame_header header;
        for (uint64_t position = BLOCK; file->live && frame_at(file, position, &header);
             position += header.size) {
            if (next && header.sequence != next) {
                break;
            }
            if (found->frame_count == found->frame_capacity) {
                found->frame_capacity = found->frame_capacity * 2 + 64;
                found->frames =
                    esk_realloc(found->frames, found->frame_capacity * sizeof(struct found_frame));
            }
            found->frames[found->frame_count++] = (struct found_frame){.file = i, .header = header};
            next = header.sequence + 1;
        }
    }
}

/* Returns the highest frame sequence that any intact frame or header proves durable, including
 * frames after a gap. */
static uint64_t vouched(const struct found *found) {
    uint64_t covered = 0;
    for (size_t i = 0; i < found->file_count; i++) {
        const struct found_file *file = &found->files[i];
        covered = ESK_MAX(file->header.cut_sequence, covered);
        struct eski_frame_header header;
        for (uint64_t position = BLOCK; file->live && position < file->size; position += BLOCK) {
            if (frame_at(file, position, &header) && header.durable_upto > covered) {
                covered = header.durable_upto;
            }
        }
    }
    return covered;
}

static void found_free(struct found *found) {
    for (size_t i = 0; i < found->file_count; i++) {
        free(found->files[i].bytes);
    }
    for (size_t i = 0; i < found->frame_count; i++) {
        esk_buffer_fini(&found->frames[i].decompressed);
    }
    free(found->frames);
    free(found);
}

static void change(struct journal_damage *damage, uint64_t at, const uint8_t *bytes, size_t size) {
    damage->done = true;
    damage->at = at;
    damage->size = size;
    damage->before = esk_alloc(2 * size);
    sim_copy_read(&damage->inode->device, damage->before, at, size);
    sim_copy_read(&damage->inode->media, damage->before + size, at, size);
    sim_inode_damage(damage->inode, at, bytes, size);
    sim_inode_drop(damage->inode);
}

static void flip(struct sim_run *run, struct journal_damage *damage, uint64_t from, uint64_t size) {
    uint64_t at = from + sim_below(&run->random, size);
    uint8_t byte;
    sim_copy_read(&damage->inode->device, &byte, at, 1);
    byte ^= (uint8_t)(1u << sim_below(&run->random, 8));
    change(damage, at, &byte, 1);
}

/* Simulates a misdirected write by overwriting the frame's first block with that of another
 * frame. */
static void misdirect(struct sim_run *run, struct journal_damage *damage, const struct found *found,
                      const struct found_frame *victim) {
    const struct found_frame *other = &found->frames[sim_below(&run->random, found->frame_count)];
    if (other == victim) {
        flip(run, damage, victim->header.position, victim->header.size);
        return;
    }
    change(damage, victim->header.position,
           found->files[other->file].bytes + other->header.position, BLOCK);
}

static void truncate_at(struct journal_damage *damage, uint64_t position) {
    damage->done = true;
    damage->truncated_from = damage->inode->size;
    damage->inode->size = damage->inode->media_size = damage->inode->floor = position;
    damage->names_position = false;
    sim_inode_drop(damage->inode);
}

static void damage_frame(struct sim_run *run, struct found *found, struct found_frame *victim,
                         struct journal_damage *damage) {
    const struct found_file *file = &found->files[victim->file];
    damage->inode = file->inode;
    damage->position = victim->header.position;
    /* If everything after it is torn too, the frame could have been the first of the next file. */
    damage->names_position = victim->header.position != BLOCK;
    snprintf(damage->file, sizeof(damage->file), "%s", file->name);
    uint64_t kind = sim_below(&run->random, damage->refused ? 10 : 8);
    if (kind < 5) {
        flip(run, damage, victim->header.position, victim->header.size);
    } else if (kind < 8) {
        misdirect(run, damage, found, victim);
    } else if (kind < 9) {
        bool last = victim->file == found->frames[found->frame_count - 1].file;
        if (last) { /* Truncation would also remove the proof that the frame was durable. */
            flip(run, damage, victim->header.position, victim->header.size);
        } else {
            truncate_at(damage, victim->header.position);
        }
    } else {
        damage->position = 0;
        flip(run, damage, 0, BLOCK);
    }
    sim_trace(&run->world, "damage", damage->file, victim->header.position, damage->at);
}

void journal_damage_inject(struct sim_run *run, const char *folder, bool below,
                           struct journal_damage *damage) {
    *damage = (struct journal_damage){0};
    struct found *found = esk_alloc_zeroed(1, sizeof(*found));
    find_files(run, folder, found);
    cut_files(found);
    find_frames(found);
    if (found->frame_count == 0) {
        found_free(found);
        return;
    }
    const struct eski_frame_header *last = &found->frames[found->frame_count - 1].header;
    uint64_t covered = vouched(found);
    size_t first = found->frame_count, end = 0;
    for (size_t i = 0; i < found->frame_count; i++) {
        const struct eski_frame_header *header = &found->frames[i].header;
        if (header->file >= last->oldest_file && (header->sequence <= covered) == below) {
            first = ESK_MIN(i, first);
            end = i + 1;
        }
    }
    if (first < end) {
        struct found_frame *victim = &found->frames[sim_between(&run->random, first, end - 1)];
        damage->refused = below;
        damage->may_refuse = !below && victim->header.position == BLOCK;
        damage_frame(run, found, victim, damage);
    }
    found_free(found);
}

void journal_damage_repair(struct journal_damage *damage) {
    ESK_ASSERT(damage->done);
    if (damage->truncated_from) {
        damage->inode->size = damage->truncated_from;
        damage->inode->media_size = damage->inode->floor = damage->truncated_from;
    } else {
        sim_copy_write(&damage->inode->device, damage->before, damage->at, damage->size);
        sim_copy_write(&damage->inode->media, damage->before + damage->size, damage->at,
                       damage->size);
        free(damage->before);
    }
    sim_inode_drop(damage->inode);
    damage->done = false;
}

/* --- edges of ranges --- */

/* Keeps each group's last reference in `last`, until a checkpoint passes it. */
static void record_references(const struct found *found, struct found_frame *frame,
                              struct esk_u64_map *last) {
    const uint8_t *bytes = found->files[frame->file].bytes + frame->header.position;
    if (frame->header.flags == ESKI_FRAME_COMPRESSED) {
        ESK_ASSERT(eski_frame_decompress(bytes, &frame->header, &frame->decompressed, nullptr) ==
                   ESK_OK);
        bytes = frame->decompressed.data;
    }
    struct esk_reader reader = esk_reader(
        esk_slice(bytes + ESKI_FRAME_HEADER_BYTES, frame->header.used - ESKI_FRAME_HEADER_BYTES));
    for (uint32_t i = 0; i < frame->header.records; i++) {
        struct eski_record record;
        ESK_ASSERT(eski_record_decode(&reader, &record, nullptr) == ESK_OK);
        struct esk_entry *known = esk_u64_map_get(last, record.group_id);
        if (record.entry.kind == ESK_ENTRY_BATCH_REFERENCE) {
            known = known != nullptr ? known : esk_alloc(sizeof(*known));
            *known = record.entry;
            esk_u64_map_put(last, record.group_id, known);
        } else if (known != nullptr && record.kind == ESKI_RECORD_STATE &&
                   record.state.checkpoint.applied_index >= known->index) {
            esk_u64_map_remove(last, record.group_id);
            free(known);
        }
    }
}

static void tear_edge(struct sim_run *run, const char *groups, uint64_t group_id,
                      const struct esk_entry *entry) {
    struct eski_batch_reference reference;
    struct esk_batch_header header;
    uint8_t garbage[BLOCK];
    char path[160];
    ESK_ASSERT(eski_batch_reference_decode(entry->payload, &reference, nullptr) == ESK_OK);
    ESK_ASSERT(esk_batch_parse_stored(reference.head.data, UINT32_MAX, &header) == nullptr);
    snprintf(path, sizeof(path), "%s/%016llx/%020llu.segment", groups, (unsigned long long)group_id,
             (unsigned long long)reference.segment_offset);
    struct sim_inode *inode = sim_disk_find(&run->world.disk, path, nullptr, nullptr);
    uint64_t end = BLOCK + reference.position + header.size_bytes;
    if (inode != nullptr && inode->size >= end) { /* Otherwise the topic was deleted. */
        memset(garbage, 0xee, sizeof(garbage));
        sim_inode_damage(inode, end - reference.edge.size, garbage, reference.edge.size);
        sim_trace(&run->world, "edge torn", path, end, reference.edge.size);
    }
}

void journal_damage_tear_edges(struct sim_run *run, const char *folder, const char *groups) {
    struct found *found = esk_alloc_zeroed(1, sizeof(*found));
    struct esk_u64_map last;
    esk_u64_map_init(&last);
    find_files(run, folder, found);
    cut_files(found);
    find_frames(found);
    /* A file that was recycled too late leaves a gap, after which no frames are found. */
    bool whole = found->frame_count > 0 &&
                 found->frames[found->frame_count - 1].header.sequence >= vouched(found);
    for (size_t i = 0; whole && i < found->frame_count; i++) {
        record_references(found, &found->frames[i], &last);
    }
    size_t position = 0;
    uint64_t group_id;
    void *entry;
    while (esk_u64_map_next(&last, &position, &group_id, &entry)) {
        tear_edge(run, groups, group_id, entry);
        free(entry);
    }
    esk_u64_map_fini(&last);
    found_free(found);
}
