/* SPDX-License-Identifier: Apache-2.0 */
/* The simulated disk and the page cache above it. It has no clock and injects no faults; the caller
 * decides what happens and when.
 *
 * A file's bytes exist three times: in the page cache (seen by buffered reads), on the device (seen
 * by direct reads, and after the cache is dropped) and on the media (seen after a power loss). A
 * page is DIRTY if the device does not have it yet, and VOLATILE if only the device's write cache
 * has it. A failed write-back leaves the page clean and the device's copy stale. A process's death
 * preserves all three copies. A power loss preserves the media and any subset of the 512 B sectors
 * of each dirty or volatile page.
 *
 * A folder's entries exist twice: current and durable. A power loss may keep or lose each change
 * that no sync of the folder covered. A file's size becomes durable when the file is synced. */
#pragma once

#include "base/bytes.h"
#include "base/error.h"
#include "copy.h"
#include "random.h"

#define SIM_SECTOR 512u

enum sim_page_flags {
    SIM_CACHED = 1, /* The page is in the page cache; otherwise the cache's bytes are invalid. */
    SIM_DIRTY = 2,
    SIM_VOLATILE = 4,
    SIM_SYNCING = 8,
    SIM_ALLOCATED = 16,
};

struct sim_inode;
struct sim_entry {
    char *name;
    struct sim_inode *inode;
};
struct sim_entries {
    struct sim_entry *items;
    size_t count;
    size_t capacity;
};
/* An atomic change of one or two names in a folder. A nullptr inode removes the name. */
struct sim_change {
    struct sim_entry set[2];
    unsigned count;
    uint64_t sequence; /* Numbers the call. A rename between folders makes one change in each. */
};

struct sim_inode {
    uint32_t id;
    bool is_folder;
    unsigned links; /* The current number of names. */
    unsigned opens; /* The number of open descriptors. */
    void *locked_by;
    /* For a file. */
    struct sim_copy cache, device, media;
    uint8_t *pages;    /* The flags of each page. */
    size_t page_count; /* The number of pages in the three copies and in `pages`. */
    uint64_t size, media_size;
    uint64_t floor;  /* The smallest size since the last sync. */
    uint64_t errors; /* Counts failed write-backs. A sync fails if its descriptor has seen fewer. */
    uint64_t errors_reported;
    enum esk_err error_code;
    /* For a folder. */
    struct sim_entries entries, durable;
    struct sim_change *changes;
    size_t change_count, change_capacity;
};

struct sim_direct_write { /* A direct write that the device has not finished. */
    struct sim_inode *inode;
    uint64_t position;
    const uint8_t *data;
    size_t size;
    bool dsync;
    struct sim_direct_write *next;
};

struct sim_disk {
    struct sim_random random;
    struct sim_inode **inodes;
    size_t count, capacity;
    struct sim_inode *root;
    uint64_t page_limit; /* The disk's capacity. */
    uint64_t pages_used;
    uint64_t pages_foreign; /* Pages used by other programs. */
    uint64_t sequence;
    struct sim_direct_write *flights;
    unsigned torn; /* Counts the writes that a crash kept only in part. */
};

void sim_disk_init(struct sim_disk *disk, uint64_t seed, uint64_t page_limit);
uint64_t sim_disk_room(const struct sim_disk *disk); /* Returns the number of free pages. */

/* Returns the path's inode, or nullptr. Sets *folder and *name if the parent folder exists; *name
 * points into `path`. */
struct sim_inode *sim_disk_find(const struct sim_disk *disk, const char *path,
                                struct sim_inode **folder, const char **name);
struct sim_inode *sim_inode_create(struct sim_disk *disk, bool is_folder);
struct sim_inode *sim_entries_get(const struct sim_entries *entries, const char *name);
/* Changes a folder's entries, and keeps the change pending until the folder is synced. If `joined`,
 * the change belongs to the same call as the previous change, so both are kept or both are lost. */
void sim_folder_change(struct sim_disk *disk, struct sim_inode *folder, const struct sim_entry *set,
                       unsigned count, bool joined);
void sim_folder_flush(struct sim_disk *disk, struct sim_inode *folder);
/* Frees the inode's pages if it has no names and no descriptors. */
void sim_inode_unlinked(struct sim_disk *disk, struct sim_inode *inode);

/* Returns how many pages of a range are not allocated yet. */
uint64_t sim_inode_unallocated(const struct sim_inode *inode, uint64_t position, uint64_t size);
void sim_inode_allocate(struct sim_disk *disk, struct sim_inode *inode, uint64_t position,
                        uint64_t size);
void sim_inode_read(struct sim_inode *inode, void *buffer, uint64_t position, size_t size);
void sim_inode_read_device(struct sim_inode *inode, void *buffer, uint64_t position, size_t size);
/* Returns how many consecutive bytes from `position` are in the page cache. */
size_t sim_inode_cached(const struct sim_inode *inode, uint64_t position, size_t size);
void sim_inode_write(struct sim_disk *disk, struct sim_inode *inode, const void *bytes,
                     uint64_t position, size_t size);
void sim_inode_truncate(struct sim_disk *disk, struct sim_inode *inode, uint64_t size);
void sim_inode_write_back(struct sim_inode *inode, size_t page);
void sim_inode_write_back_failed(struct sim_inode *inode, size_t page, enum esk_err code);
void sim_inode_flush(struct sim_inode *inode, size_t page); /* Copies device to media. */
void sim_inode_flush_size(struct sim_inode *inode);
void sim_inode_drop(struct sim_inode *inode); /* Evicts clean pages from the cache. */

/* Begins a direct write. `data` must stay valid until sim_direct_write_end or a crash. */
struct sim_direct_write *sim_direct_write_begin(struct sim_disk *disk, struct sim_inode *inode,
                                                const uint8_t *data, uint64_t position, size_t size,
                                                bool dsync);
void sim_direct_write_end(struct sim_disk *disk, struct sim_direct_write *flight);

/* Performs one background action of the kernel: writes back, flushes or evicts a random page. If
 * `fail` is set and the action is a write-back, it fails with ESK_ERR_IO and the function returns
 * true. */
bool sim_disk_background(struct sim_disk *disk, bool fail);

/* Returns whether a failed write-back has not been reported to any descriptor. It will be reported
 * to the next descriptor that opens the file. */
bool sim_disk_has_unreported_error(const struct sim_disk *disk);

/* These two functions apply a crash. Both drop all descriptors, locks and writes in flight. */
void sim_disk_process_death(struct sim_disk *disk);
void sim_disk_power_loss(struct sim_disk *disk);

/* Overwrites bytes on the device and the media, as damage at rest. The page cache stays intact. */
void sim_inode_damage(struct sim_inode *inode, uint64_t position, const uint8_t *bytes,
                      size_t size);
