/* SPDX-License-Identifier: Apache-2.0 */
/* An in-memory disk behind platform/file.h. It has a capacity, injects the faults that a test sets,
 * and knows which files and folders have changes that were not synced. Every call takes one lock,
 * so real threads may share the disk. Paths are compared as text.
 *
 * A test that also needs loops, workers or a moving clock uses fake_platform.h. */
#pragma once

#include "base/assert.h"
#include "base/memory.h"
#include "platform/platform.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#define FAKE_NODES_MAX 512
#define FAKE_WALL_MS INT64_C(1700000000000) /* The wall clock's time when nothing has moved it. */

/* The kinds of calls that fake_disk_fail can count. */
enum fake_call {
    FAKE_OTHER = 1,
    FAKE_SYNC = 2,
    FAKE_WRITE = 4,
    FAKE_ANY = 7,
};

/* A file or a folder. */
struct fake_node {
    char *path; /* nullptr once the node is unlinked. */
    bool folder;
    bool dirty; /* The node has changes that were not synced. */
    unsigned opens;
    uint64_t direct_writes; /* The writes that bypassed the page cache. */
    uint8_t *bytes;         /* The contents in the page cache. */
    uint64_t size;
    struct esk_buffer device; /* The contents that survive a power cut, if `tracks_device`. */
};

struct fake_disk {
    struct esk_platform platform;
    pthread_mutex_t lock;
    struct fake_node *nodes[FAKE_NODES_MAX];
    size_t count;
    /* Each file has a second copy, which syncs and direct writes update and direct reads return.
     * This is off by default, because each sync then copies the whole file. */
    bool tracks_device;
    uint8_t random_byte; /* The platform's random bytes all have this value. */

    /* Space. */
    uint64_t capacity;    /* The limit for `used`. */
    uint64_t used;        /* The total size of all files. */
    bool refuses_writes;  /* Even overwrites fail, as on a full copy-on-write file system. */
    bool refuses_growth;  /* Writes that would extend a file fail, whatever the capacity. */
    bool no_free_bytes;   /* Space queries report 0, but writes may still succeed. */
    bool copies_on_write; /* Every write consumes `room`, even an overwrite. */
    uint64_t room;        /* The free bytes for copies_on_write; truncation adds to them. */

    /* The single failure that fake_disk_fail sets up. */
    uint64_t fail_in;      /* The number of calls until one fails; 0 for none. */
    enum fake_call kind;   /* The kinds of calls that count. */
    enum fake_call failed; /* The kind of the call that failed; 0 if none has yet. */
    enum esk_err fail_with;

    /* Lasting faults. */
    enum esk_err write_result; /* If not ESK_OK, every write fails with this error. */
    enum esk_err sync_result;  /* The same for every sync of a file. */
    enum esk_err spare_result; /* The same for every rename to a spare journal file. */
    bool descriptors_lack;     /* Opening a file fails with ESK_ERR_LIMIT. */
    unsigned syncs_lack; /* The number of upcoming folder syncs that fail with ESK_ERR_LIMIT. */
    /* Syncs succeed without writing, as after a failed sync marked the pages clean. */
    bool sync_lies;

    /* What the file system can do. */
    uint64_t write_max;  /* The most bytes that one call writes. */
    bool uncached;       /* Reads with ESK_READ_NOWAIT miss the page cache. */
    bool no_allocate;    /* Preallocation is not supported. */
    bool direct_refused; /* Direct I/O is not supported. */

    /* Counters. */
    uint64_t writes;
    uint64_t syncs; /* The successful syncs of files and folders. */
    uint64_t pauses;
    uint64_t written_back; /* The bytes whose write-back was started before a sync. */
    uint64_t lag;          /* The lag that the last write-back call allowed. */
};

/* Creates a disk with the folders /data and /data/groups, larger than any test needs. */
void fake_disk_init(struct fake_disk *disk);

/* Frees the disk. Asserts that every file was closed, and that the failure of fake_disk_fail has
 * happened. A test that tries every n sets fail_in to 0 once n exceeds the calls. */
void fake_disk_fini(struct fake_disk *disk);

/* Makes the nth call of that kind from now on fail, once. */
void fake_disk_fail(struct fake_disk *disk, uint64_t n, enum fake_call kind, enum esk_err err);

bool fake_disk_has(struct fake_disk *disk, const char *path);

/* Returns whether anything at or below the path has changes that were not synced. */
bool fake_disk_dirty(struct fake_disk *disk, const char *path);

/* Drops the page cache, so that all files revert to their device contents. */
void fake_disk_drop_caches(struct fake_disk *disk);

/* The following functions work on nodes directly, without the lock and without faults. */

/* Returns nullptr if nothing has that path. */
struct fake_node *fake_find(struct fake_disk *disk, const char *path);

struct fake_node *fake_add(struct fake_disk *disk, const char *path, bool folder);

/* Frees the node if it is unlinked and no longer open. */
void fake_forget(struct fake_disk *disk, struct fake_node *node);

/* Truncates the file, or extends it with zeros. */
void fake_resize(struct fake_disk *disk, struct fake_node *node, uint64_t size);
