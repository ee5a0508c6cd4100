/* SPDX-License-Identifier: Apache-2.0 */
/* Decides which data survives the kernel's background work, a process's death, a power loss, and
 * damage at rest. */
#include "image_private.h"

#include "base/memory.h"
#include "base/min_max.h"

#include <stdlib.h>

bool sim_disk_background(struct sim_disk *disk, bool fail) {
    struct sim_inode *inode = disk->inodes[sim_below(&disk->random, disk->count)];
    if (!inode->page_count) {
        return false;
    }
    size_t page = (size_t)sim_below(&disk->random, inode->page_count);
    uint8_t flags = inode->pages[page];
    if (flags & SIM_DIRTY) {
        if (fail) {
            sim_inode_write_back_failed(inode, page, ESK_ERR_IO);
            return true;
        }
        sim_inode_write_back(inode, page);
    } else if (flags & SIM_VOLATILE) {
        sim_inode_flush(inode, page);
    } else if (sim_one_in(&disk->random, 4)) {
        inode->pages[page] &= (uint8_t)~SIM_CACHED;
    }
    return false;
}

bool sim_disk_has_unreported_error(const struct sim_disk *disk) {
    for (size_t i = 0; i < disk->count; i++) {
        if (disk->inodes[i]->errors > disk->inodes[i]->errors_reported) {
            return true;
        }
    }
    return false;
}

/* A change of a folder that no sync has covered. */
struct pending {
    struct sim_inode *folder;
    struct sim_change change;
};

static int by_sequence(const void *a, const void *b) {
    uint64_t x = ((const struct pending *)a)->change.sequence;
    uint64_t y = ((const struct pending *)b)->change.sequence;
    return x < y ? -1 : x > y;
}

/* Applies a power loss to the unsynced changes of folders. They are lost either individually or all
 * after some moment. A change survives only with the earlier changes of the same file or name in
 * the same folder. */
static void names_power_loss(struct sim_disk *disk) {
    size_t count = 0;
    for (size_t i = 0; i < disk->count; i++) {
        count += disk->inodes[i]->change_count;
    }
    struct pending *all = esk_alloc((count + 1) * sizeof(*all));
    count = 0;
    for (size_t i = 0; i < disk->count; i++) {
        struct sim_inode *folder = disk->inodes[i];
        for (size_t k = 0; k < folder->change_count; k++) {
            all[count++] = (struct pending){folder, folder->changes[k]};
        }
        folder->change_count = 0;
    }
    qsort(all, count, sizeof(*all), by_sequence);
    bool in_order = sim_one_in(&disk->random, 2);
    size_t cut = (size_t)sim_below(&disk->random, count + 1), lost = 0;
    for (size_t i = 0, end; i < count; i = end) {
        bool keep = in_order ? i < cut : sim_one_in(&disk->random, 2);
        for (end = i; end < count && all[end].change.sequence == all[i].change.sequence; end++) {
            for (size_t k = 0; k < lost && keep; k++) {
                keep = !(all[k].folder == all[end].folder &&
                         simi_change_depends(&all[end].change, &all[k].change));
            }
        }
        for (size_t at = i; at < end; at++) {
            if (keep) {
                simi_change_apply(all[at].folder, &all[at].change);
            } else {
                all[lost++] = all[at];
            }
        }
    }
    free(all);
    for (size_t i = 0; i < disk->count; i++) {
        struct sim_inode *folder = disk->inodes[i];
        while (folder->entries.count) {
            simi_entries_set(&folder->entries, folder->entries.items[0].name, nullptr);
        }
        for (size_t k = 0; k < folder->durable.count; k++) {
            const struct sim_entry *entry = &folder->durable.items[k];
            simi_entries_set(&folder->entries, entry->name, entry->inode);
        }
    }
}

static void count_links(struct sim_inode *folder) {
    for (size_t i = 0; i < folder->entries.count; i++) {
        struct sim_inode *inode = folder->entries.items[i].inode;
        if (inode->links++ == 0 && inode->is_folder) {
            count_links(inode);
        }
    }
}

/* How much of the unsynced data survives. It is drawn once per file, so that keeping or losing
 * everything is as likely as a torn write. */
enum survival { SURVIVAL_NONE, SURVIVAL_ALL, SURVIVAL_PAGES, SURVIVAL_SECTORS, SURVIVAL_COUNT };

static enum survival draw_survival(struct sim_random *random) {
    return (enum survival)sim_below(random, SURVIVAL_COUNT);
}

/* Copies the sectors that survive. */
static void arrive(struct sim_disk *disk, enum survival survival, struct sim_copy *to,
                   uint64_t position, const uint8_t *from, size_t size) {
    unsigned kept = 0, all = 0;
    for (size_t page = 0; page < size; page += SIM_PAGE) {
        bool keep = survival == SURVIVAL_ALL ||
                    (survival == SURVIVAL_PAGES && sim_one_in(&disk->random, 2));
        for (size_t at = page; at < size && at < page + SIM_PAGE; at += SIM_SECTOR) {
            size_t count = ESK_MIN(size - at, SIM_SECTOR);
            if (survival == SURVIVAL_SECTORS) {
                keep = sim_one_in(&disk->random, 2);
            }
            all++;
            if (keep) {
                kept++;
                sim_copy_write(to, from + at, position + at, count);
            }
        }
    }
    disk->torn += kept > 0 && kept < all;
}

/* Resolves the direct writes in flight. After a kill, a random prefix of each reaches the
 * device. */
static void flights_land(struct sim_disk *disk, bool power_loss) {
    while (disk->flights) {
        struct sim_direct_write *flight = disk->flights;
        disk->flights = flight->next;
        struct sim_inode *inode = flight->inode;
        uint64_t end = flight->position + flight->size;
        enum survival survival = draw_survival(&disk->random);
        size_t size = flight->size;
        if (!power_loss) {
            survival = SURVIVAL_ALL;
            size = (size_t)sim_below(&disk->random, size / SIM_SECTOR + 1) * SIM_SECTOR;
            end = flight->position + size;
        }
        if (end > inode->size) {
            if (sim_one_in(&disk->random, 2) || survival == SURVIVAL_NONE || size == 0) {
                free(flight);
                continue;
            }
            sim_inode_allocate(disk, inode, flight->position, size);
        }
        arrive(disk, survival, &inode->device, flight->position, flight->data, size);
        for (uint64_t at = flight->position; at < end; at += SIM_PAGE) {
            uint8_t *flags = &inode->pages[at / SIM_PAGE];
            *flags = (uint8_t)((*flags & ~(SIM_CACHED | SIM_DIRTY)) | SIM_VOLATILE);
        }
        free(flight);
    }
}

static void file_power_loss(struct sim_disk *disk, struct sim_inode *inode) {
    struct sim_random *random = &disk->random;
    uint64_t size = inode->media_size;
    bool truncated = inode->floor < inode->media_size;
    uint64_t taken = UINT64_MAX; /* Unsynced data can survive only below this position. */
    if (truncated && sim_one_in(random, 2)) {
        taken = inode->floor; /* The truncation is lost, with all later writes beyond it. */
    } else if (truncated) {
        sim_copy_clear_from(&inode->media, inode->floor);
        size = inode->floor;
    }
    if (taken == UINT64_MAX && inode->size > size) {
        uint64_t sizes[] = {size, inode->size, sim_between(random, size, inode->size)};
        size = sizes[sim_below(random, 3)];
    }
    enum survival survival = draw_survival(random);
    for (size_t page = 0; page < inode->page_count && (page + 1) * SIM_PAGE <= taken; page++) {
        uint8_t flags = inode->pages[page];
        if (flags & SIM_VOLATILE) {
            arrive(disk, survival, &inode->media, page * SIM_PAGE,
                   sim_copy_page(&inode->device, page), SIM_PAGE);
        }
        if (flags & SIM_DIRTY) {
            arrive(disk, survival, &inode->media, page * SIM_PAGE,
                   sim_copy_page(&inode->cache, page), SIM_PAGE);
        }
    }
    sim_copy_clear_from(&inode->media, size);
    for (size_t page = 0; page < inode->page_count; page++) {
        sim_copy_take_page(&inode->device, &inode->media, page);
        inode->pages[page] = page * SIM_PAGE < size ? inode->pages[page] & SIM_ALLOCATED : 0;
    }
    inode->size = inode->media_size = inode->floor = size;
    inode->errors = inode->errors_reported = 0;
}

static void descriptors_close(struct sim_disk *disk) {
    for (size_t i = 0; i < disk->count; i++) {
        struct sim_inode *inode = disk->inodes[i];
        inode->opens = 0;
        inode->locked_by = nullptr;
        for (size_t page = 0; page < inode->page_count; page++) {
            inode->pages[page] &= (uint8_t)~SIM_SYNCING;
        }
    }
}

void sim_disk_process_death(struct sim_disk *disk) {
    flights_land(disk, false);
    descriptors_close(disk);
    for (size_t i = 0; i < disk->count; i++) {
        sim_inode_unlinked(disk, disk->inodes[i]);
    }
}

void sim_disk_power_loss(struct sim_disk *disk) {
    flights_land(disk, true);
    descriptors_close(disk);
    for (size_t i = 0; i < disk->count; i++) {
        disk->inodes[i]->links = 0;
        if (!disk->inodes[i]->is_folder) {
            file_power_loss(disk, disk->inodes[i]);
        }
    }
    names_power_loss(disk);
    disk->root->links = 1;
    count_links(disk->root);
    disk->pages_used = 0;
    for (size_t i = 0; i < disk->count; i++) {
        struct sim_inode *inode = disk->inodes[i];
        for (size_t page = 0; page < inode->page_count && !inode->is_folder; page++) {
            bool used = inode->links && page * SIM_PAGE < inode->size;
            inode->pages[page] = used ? SIM_ALLOCATED : 0;
            disk->pages_used += used;
        }
    }
}

void sim_inode_damage(struct sim_inode *inode, uint64_t position, const uint8_t *bytes,
                      size_t size) {
    sim_copy_write(&inode->device, bytes, position, size);
    sim_copy_write(&inode->media, bytes, position, size);
}
