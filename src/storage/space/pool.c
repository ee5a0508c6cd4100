/* SPDX-License-Identifier: Apache-2.0 */
/* Manages the pooled files, and the table of segment handles that prevents reusing a file while a
 * handle still reads it. The lock guards only the lists. */
#include "storage/space/pool.h"

#include "base/assert.h"
#include "base/min_max.h"
#include "storage/segment/segment_private.h"
#include "storage/space/leftovers.h"
#include "storage/space/reused_files.h"

#include <pthread.h>
#include <stdlib.h>

#define DEFAULT_BYTES_MAX (1u << 30) /* The default limit on pooled bytes. */
#define DEFAULT_DISK_PERCENT 2       /* The limit as a share of the disk, if that is less. */
#define FILES_MAX 1024 /* Files smaller than limit / FILES_MAX (1 MiB by default) are not kept. */
#define BUCKETS 1024   /* Hash buckets for handles, about 10 per bucket at 10,000 segments. */
/* The idle files to close when descriptors run out. More than one is closed, because other threads
 * may take the freed descriptors. */
#define CLOSED_AT_ONCE 8

struct eski_pool_entry {
    struct esk_link link; /* The link in `free` or `held`. */
    uint64_t number;      /* The number that names the file in the pool's folder. */
    uint64_t bytes;
    uint64_t group_id, base_offset; /* Those of the former segment, if the file is held. */
    size_t readers;                 /* The handles that still read the file; 0 if it is free. */
};

struct esk_pool {
    struct esk_platform *platform;
    char *folder;
    uint64_t limit_bytes;
    /* Counts created group folders. Starts at 1 to force the first sync. */
    atomic_uint_fast64_t folders_made;
    atomic_uint_fast64_t folders_synced;
    struct eski_open_files files;
    struct esk_leftovers *leftovers;
    struct esk_reused_files reused;
    pthread_mutex_t lock; /* Guards the members below. */
    struct esk_link free;
    struct esk_link held;
    struct esk_link open[BUCKETS];
    uint64_t bytes; /* The total size of the free and held files. */
    uint64_t next_number;
};

static char *entry_path(const struct esk_pool *pool, uint64_t number) {
    return esk_text_format("%s/%016" PRIx64, pool->folder, number);
}

static struct esk_link *bucket(struct esk_pool *pool, uint64_t group_id, uint64_t base_offset) {
    uint64_t hash = (group_id ^ base_offset << 32 ^ base_offset >> 32) * 0x9e3779b97f4a7c15;
    return &pool->open[hash >> 54]; /* Fibonacci hashing, whose top 10 bits are the best mixed. */
}

static enum esk_err read_header(struct esk_file *file, const char *path,
                                struct eski_segment_header *header, struct esk_error *error) {
    uint8_t bytes[ESK_SEGMENT_HEADER_BYTES];
    enum esk_err err = esk_file_read_exactly(file, bytes, sizeof(bytes), 0, error);
    return err == ESK_OK ? eski_segment_header_parse(bytes, path, header, error) : err;
}

static bool says_nothing_usable(enum esk_err err) {
    return err == ESK_ERR_CORRUPT || err == ESK_ERR_VERSION || err == ESK_ERR_IO;
}

static void add(struct esk_pool *pool, uint64_t number, uint64_t bytes) {
    struct eski_pool_entry *entry = esk_alloc_zeroed(1, sizeof(*entry));
    entry->number = number;
    entry->bytes = bytes;
    esk_list_append(&pool->free, &entry->link);
    pool->bytes += bytes;
}

/* Adopts a file at startup if its header marks it as pooled, and unlinks it otherwise. */
static enum esk_err inspect(struct esk_pool *pool, uint64_t number, bool *removed,
                            struct esk_error *error) {
    char *path = entry_path(pool, number);
    struct esk_file *file = nullptr;
    struct eski_segment_header header = {0};
    uint64_t size = 0;
    enum esk_err err = esk_file_open(pool->platform, path, ESK_FILE_READ, &file, error);
    if (err == ESK_OK) {
        err = esk_file_size(file, &size, error);
    }
    if (err == ESK_OK) {
        err = read_header(file, path, &header, error);
    }
    esk_file_close(file);
    if (err == ESK_OK && header.use == ESKI_USE_POOLED) {
        add(pool, number, size);
    } else if (err == ESK_OK || says_nothing_usable(err)) {
        if (eski_storage_path_remove(pool->platform, path, nullptr) != ESK_OK) {
            eski_leftovers_add(pool->leftovers, path);
        }
        err = ESK_OK;
        *removed = true;
    }
    free(path);
    return err;
}

static enum esk_err inspect_all(struct esk_pool *pool, struct esk_error *error) {
    uint64_t *numbers = nullptr;
    size_t count = 0;
    enum esk_err err = eski_folder_numbers(pool->platform, pool->folder, 16, "", false, &numbers,
                                           &count, eski_leftovers_adopt, pool->leftovers, error);
    bool removed = false;
    for (size_t i = 0; err == ESK_OK && i < count; i++) {
        err = inspect(pool, numbers[i], &removed, error);
    }
    pool->next_number = count > 0 ? numbers[count - 1] + 1 : 0;
    free(numbers);
    if (err == ESK_OK && removed) {
        err = eski_storage_folder_sync(pool->platform, pool->folder, error);
    }
    return err;
}

static enum esk_err default_limit(struct esk_pool *pool, struct esk_error *error) {
    uint64_t free_bytes = 0;
    uint64_t total_bytes = 0;
    enum esk_err err =
        esk_path_space(pool->platform, pool->folder, &free_bytes, &total_bytes, error);
    if (err == ESK_OK) {
        uint64_t share = total_bytes / 100 * DEFAULT_DISK_PERCENT;
        pool->limit_bytes = ESK_MIN(share, DEFAULT_BYTES_MAX);
    }
    return err;
}

enum esk_err esk_pool_create(struct esk_platform *platform, const char *folder,
                             uint64_t limit_bytes, struct esk_pool **result,
                             struct esk_error *error) {
    struct esk_pool *pool = esk_alloc_zeroed(1, sizeof(*pool));
    pool->platform = platform;
    pool->folder = esk_text_copy(folder);
    pool->leftovers = eski_leftovers_create(platform, pool->folder);
    pool->limit_bytes = limit_bytes;
    atomic_init(&pool->folders_made, 1);
    eski_open_files_init(&pool->files);
    eski_reused_files_init(&pool->reused);
    pthread_mutex_init(&pool->lock, nullptr);
    esk_list_init(&pool->free);
    esk_list_init(&pool->held);
    for (size_t i = 0; i < BUCKETS; i++) {
        esk_list_init(&pool->open[i]);
    }
    enum esk_err err = esk_folder_make(platform, folder, error);
    if (err == ESK_OK && limit_bytes == 0) {
        err = default_limit(pool, error);
    }
    if (err == ESK_OK) {
        err = inspect_all(pool, error);
    }
    if (err != ESK_OK) {
        esk_wrap(error, "open the pool of files %s", folder);
        esk_pool_destroy(pool);
        return err;
    }
    *result = pool;
    return ESK_OK;
}

static void free_entries(struct esk_link *head) {
    struct esk_link *link;
    while ((link = esk_list_first(head)) != nullptr) {
        esk_list_remove(link);
        free(ESK_CONTAINER(link, struct eski_pool_entry, link));
    }
}

void esk_pool_destroy(struct esk_pool *pool) {
    if (!pool) {
        return;
    }
    for (size_t i = 0; i < BUCKETS; i++) {
        ESK_ASSERT(esk_list_empty(&pool->open[i]));
    }
    free_entries(&pool->free);
    free_entries(&pool->held);
    eski_open_files_fini(&pool->files);
    eski_reused_files_fini(&pool->reused);
    pthread_mutex_destroy(&pool->lock);
    eski_leftovers_destroy(pool->leftovers);
    free(pool->folder);
    free(pool);
}

enum pop_condition { ALWAYS, IF_ABOVE_LIMIT };

/* Removes the oldest free entry from the pool and returns it. Returns nullptr if there is none, or
 * if the pool does not meet the condition. */
static struct eski_pool_entry *pop_free(struct esk_pool *pool, enum pop_condition condition) {
    struct eski_pool_entry *entry = nullptr;
    pthread_mutex_lock(&pool->lock);
    struct esk_link *link = esk_list_first(&pool->free);
    if (link && (condition == ALWAYS || pool->bytes > pool->limit_bytes)) {
        esk_list_remove(link);
        entry = ESK_CONTAINER(link, struct eski_pool_entry, link);
        pool->bytes -= entry->bytes;
    }
    pthread_mutex_unlock(&pool->lock);
    return entry;
}

static void put_back(struct esk_pool *pool, struct eski_pool_entry *entry) {
    pthread_mutex_lock(&pool->lock);
    esk_list_append(&pool->free, &entry->link);
    pool->bytes += entry->bytes;
    pthread_mutex_unlock(&pool->lock);
}

static bool exists(struct esk_pool *pool, const char *path) {
    struct esk_file *file = nullptr;
    enum esk_err err = esk_file_open(pool->platform, path, ESK_FILE_READ, &file, nullptr);
    if (err == ESK_OK) {
        esk_file_close(file);
    }
    return err != ESK_ERR_NOT_FOUND;
}

enum esk_err esk_pool_take(struct esk_pool *pool, const char *path, uint64_t group_id, bool *taken,
                           struct esk_error *error) {
    *taken = false;
    struct eski_pool_entry *entry = pop_free(pool, ALWAYS);
    if (!entry) {
        return ESK_OK;
    }
    char *from = entry_path(pool, entry->number);
    eski_reused_files_add(&pool->reused, path, (struct esk_reused_file){entry->number, group_id});
    enum esk_err err = esk_path_rename(pool->platform, from, path, error);
    if (err == ESK_OK) {
        free(entry);
        *taken = true;
        err = eski_storage_folder_sync(pool->platform, pool->folder, error);
    } else if (err == ESK_ERR_NOT_FOUND && !exists(pool, from)) {
        free(entry); /* The file was deleted externally, so the caller creates a new one. */
        err = ESK_OK;
    } else {
        put_back(pool, entry);
    }
    if (!*taken) {
        eski_reused_files_remove(&pool->reused, path);
    }
    free(from);
    return err;
}

/* Shrinks a file in steps, and unlinks it. No socket may refer to its pages. */
static enum esk_err shrink_and_unlink(struct esk_pool *pool, const char *path,
                                      struct esk_error *error) {
    struct esk_file *file = nullptr;
    uint64_t bytes = 0;
    enum esk_err err = esk_file_open(pool->platform, path, ESK_FILE_WRITE, &file, error);
    if (err == ESK_OK) {
        err = esk_file_size(file, &bytes, error);
        err = err == ESK_OK ? esk_file_shrink(pool->platform, file, bytes, 0, nullptr, error) : err;
        esk_file_close(file);
    }
    if (err == ESK_OK || err == ESK_ERR_NOT_FOUND) {
        err = eski_storage_path_remove(pool->platform, path, error);
    }
    return err;
}

/* Deletes the file of an entry that is in no list, and frees the entry. */
static enum esk_err drop(struct esk_pool *pool, struct eski_pool_entry *entry,
                         struct esk_error *error) {
    char *path = entry_path(pool, entry->number);
    enum esk_err err = shrink_and_unlink(pool, path, error);
    if (err != ESK_OK) {
        eski_leftovers_add(pool->leftovers, path);
    }
    free(path);
    free(entry);
    return eski_removal_result(err, error);
}

uint64_t esk_pool_free_bytes(struct esk_pool *pool) {
    uint64_t bytes = 0;
    pthread_mutex_lock(&pool->lock);
    for (struct esk_link *link = pool->free.next; link != &pool->free; link = link->next) {
        bytes += ESK_CONTAINER(link, struct eski_pool_entry, link)->bytes;
    }
    pthread_mutex_unlock(&pool->lock);
    return bytes;
}

uint64_t esk_pool_empty(struct esk_pool *pool) {
    uint64_t freed = 0;
    struct eski_pool_entry *entry;
    while ((entry = pop_free(pool, ALWAYS)) != nullptr) {
        uint64_t bytes = entry->bytes;
        if (drop(pool, entry, nullptr) == ESK_OK) {
            freed += bytes;
        }
    }
    return freed;
}

/* Durably marks the renamed file as pooled, and syncs the removal of its old name. */
static enum esk_err mark(struct esk_pool *pool, struct esk_file *file, const char *path,
                         const char *old_path, const struct eski_segment_header *header,
                         struct esk_error *error) {
    struct eski_segment_header marked = *header;
    marked.use = ESKI_USE_POOLED;
    uint8_t bytes[ESK_SEGMENT_HEADER_BYTES];
    eski_segment_header_encode(bytes, &marked);
    struct esk_slice slice = esk_slice(bytes, sizeof(bytes));
    enum esk_err err = eski_removal_result(esk_file_write(file, &slice, 1, 0, error), error);
    if (err == ESK_OK) {
        err = eski_file_sync(file, path, error);
    }
    if (err == ESK_OK) {
        char *folder = esk_folder_of(old_path);
        err = eski_storage_folder_sync(pool->platform, folder, error);
        free(folder);
    }
    return err;
}

/* Returns whether the handle reads the file that has this name now. The caller holds the lock. */
static bool reads_file(const struct esk_segment *segment, uint64_t group_id, uint64_t base_offset,
                       uint32_t revision) {
    return segment->group_id == group_id && segment->base_offset == base_offset &&
           segment->revision == revision && !segment->entry;
}

/* Adds a marked file to `held` if handles for its old name exist, and otherwise to `free`. The old
 * name can no longer be opened. */
static void enter(struct esk_pool *pool, uint64_t number, uint64_t bytes,
                  const struct eski_segment_header *header) {
    struct eski_pool_entry *entry = esk_alloc_zeroed(1, sizeof(*entry));
    entry->number = number;
    entry->bytes = bytes;
    entry->group_id = header->group_id;
    entry->base_offset = header->base_offset;
    pthread_mutex_lock(&pool->lock);
    struct esk_link *head = bucket(pool, header->group_id, header->base_offset);
    for (struct esk_link *link = head->next; link != head; link = link->next) {
        struct esk_segment *segment = ESK_CONTAINER(link, struct esk_segment, link);
        if (reads_file(segment, header->group_id, header->base_offset, header->revision)) {
            segment->entry = entry;
            entry->readers++;
        }
    }
    esk_list_append(entry->readers > 0 ? &pool->held : &pool->free, &entry->link);
    pool->bytes += bytes;
    pthread_mutex_unlock(&pool->lock);
}

static uint64_t take_number(struct esk_pool *pool) {
    pthread_mutex_lock(&pool->lock);
    uint64_t number = pool->next_number++;
    pthread_mutex_unlock(&pool->lock);
    return number;
}

char *eski_pool_unused_path(struct esk_pool *pool) {
    return entry_path(pool, take_number(pool));
}

static enum esk_err keep_in_pool(struct esk_pool *pool, struct esk_file *file, const char *path,
                                 uint64_t bytes, const struct eski_segment_header *header,
                                 struct esk_error *error) {
    uint64_t number = take_number(pool);
    char *kept = entry_path(pool, number);
    enum esk_err err =
        eski_removal_result(esk_path_rename(pool->platform, path, kept, error), error);
    if (err == ESK_OK) {
        err = mark(pool, file, kept, path, header, error);
        if (err == ESK_OK) {
            enter(pool, number, bytes, header);
        } else if (esk_path_remove(pool->platform, kept, nullptr) != ESK_OK) {
            eski_leftovers_add(pool->leftovers, kept);
        }
    }
    free(kept);
    return err;
}

enum esk_err esk_pool_give(struct esk_pool *pool, const char *path, uint64_t group_id,
                           uint64_t base_offset, uint32_t revision, struct esk_error *error) {
    bool is_recyclable = eski_open_files_forget(&pool->files, group_id, base_offset, revision);
    /* Under a new number, an erasure would miss the records of the file's earlier use. */
    is_recyclable &= !eski_reused_files_have(&pool->reused, path);
    struct esk_file *file = nullptr;
    enum esk_err err =
        esk_file_open(pool->platform, path, ESK_FILE_READ | ESK_FILE_WRITE, &file, error);
    if (err != ESK_OK) {
        if (err == ESK_ERR_NOT_FOUND) {
            return ESK_OK;
        }
        return eski_removal_result(err, error);
    }
    uint64_t bytes = 0;
    struct eski_segment_header header = {0};
    err = esk_file_size(file, &bytes, error);
    if (err == ESK_OK && bytes >= pool->limit_bytes / FILES_MAX) {
        err = read_header(file, path, &header, error);
    }
    bool own = header.group_id == group_id && header.base_offset == base_offset &&
               header.revision == revision;
    if (err == ESK_OK && header.use == ESKI_USE_SEGMENT && own && is_recyclable) {
        err = keep_in_pool(pool, file, path, bytes, &header, error);
    } else if (err == ESK_OK || says_nothing_usable(err)) {
        err = eski_storage_path_remove(pool->platform, path, error);
    }
    if (err == ESK_ERR_NO_SPACE) { /* The rename needs space, so delete the file instead. */
        err = eski_storage_path_remove(pool->platform, path, error);
    }
    esk_file_close(file);
    if (err == ESK_OK) {
        eski_reused_files_remove(&pool->reused, path);
    }
    struct eski_pool_entry *entry;
    while (err == ESK_OK && (entry = pop_free(pool, IF_ABOVE_LIMIT)) != nullptr) {
        err = drop(pool, entry, error);
    }
    return err;
}

enum esk_err esk_pool_discard(struct esk_pool *pool, const char *path, uint64_t group_id,
                              uint64_t base_offset, uint32_t revision, struct esk_error *error) {
    bool may_shrink = eski_open_files_forget(&pool->files, group_id, base_offset, revision);
    struct esk_link *head = bucket(pool, group_id, base_offset);
    pthread_mutex_lock(&pool->lock);
    for (struct esk_link *link = head->next; link != head; link = link->next) {
        may_shrink &= !reads_file(ESK_CONTAINER(link, struct esk_segment, link), group_id,
                                  base_offset, revision);
    }
    pthread_mutex_unlock(&pool->lock);
    enum esk_err err;
    if (may_shrink) {
        err = shrink_and_unlink(pool, path, error);
    } else {
        err = eski_storage_path_remove(pool->platform, path, error);
    }
    if (err == ESK_OK) {
        eski_reused_files_remove(&pool->reused, path);
    }
    return err;
}

/* Removes a held entry, of the group or with a number below number_end, from the pool and from its
 * handles. Returns nullptr if there is none. */
static struct eski_pool_entry *pop_held(struct esk_pool *pool, uint64_t group_id,
                                        uint64_t number_end) {
    struct eski_pool_entry *found = nullptr;
    pthread_mutex_lock(&pool->lock);
    for (struct esk_link *link = pool->held.next; link != &pool->held; link = link->next) {
        struct eski_pool_entry *entry = ESK_CONTAINER(link, struct eski_pool_entry, link);
        if (entry->group_id == group_id || entry->number < number_end) {
            found = entry;
        }
    }
    if (found != nullptr) {
        struct esk_link *head = bucket(pool, found->group_id, found->base_offset);
        for (struct esk_link *link = head->next; link != head; link = link->next) {
            struct esk_segment *segment = ESK_CONTAINER(link, struct esk_segment, link);
            if (segment->entry == found) {
                segment->entry = nullptr;
            }
        }
        esk_list_remove(&found->link);
        pool->bytes -= found->bytes;
    }
    pthread_mutex_unlock(&pool->lock);
    return found;
}

/* The held files go first, because each can become free at any moment. */
static void erase_held_and_free(struct esk_pool *pool, uint64_t group_id, uint64_t number_end) {
    struct eski_pool_entry *entry;
    while ((entry = pop_held(pool, group_id, number_end)) != nullptr) {
        char *path = entry_path(pool, entry->number);
        if (eski_storage_path_remove(pool->platform, path, nullptr) != ESK_OK) {
            eski_leftovers_add(pool->leftovers, path);
        }
        free(path);
        free(entry);
    }
    esk_pool_empty(pool);
}

void esk_pool_erase_group(struct esk_pool *pool, uint64_t group_id) {
    erase_held_and_free(pool, group_id, 0);
}

/* Returns the path of a file in the pool's folder with a number below number_end, or nullptr.
 * Another thread may be renaming or removing such a file. */
static char *find_pooled_file(struct esk_pool *pool, uint64_t number_end) {
    uint64_t *numbers = nullptr;
    size_t count = 0;
    char *path = nullptr;
    const bool wants_folders = false;
    if (eski_folder_numbers(pool->platform, pool->folder, 16, "", wants_folders, &numbers, &count,
                            nullptr, nullptr, nullptr) != ESK_OK) {
        path = esk_text_copy(pool->folder);
    } else if (count > 0 && numbers[0] < number_end) {
        path = entry_path(pool, numbers[0]);
    }
    free(numbers);
    return path;
}

char *eski_pool_erase_all(struct esk_pool *pool, uint64_t *number_end) {
    if (*number_end == 0) {
        *number_end = take_number(pool) + 1;
    }
    char *found = find_pooled_file(pool, *number_end);
    if (found != nullptr) {
        free(found);
        erase_held_and_free(pool, UINT64_MAX, *number_end);
        found = find_pooled_file(pool, *number_end);
    }
    /* A file is remembered as reused before it leaves the folder, so this order misses none. */
    struct esk_buffer paths = {0};
    eski_reused_files_list_paths(&pool->reused, *number_end, &paths);
    for (size_t at = 0; found == nullptr && at < paths.size;) {
        const char *path = (const char *)paths.data + at;
        if (exists(pool, path)) {
            found = esk_text_copy(path);
        }
        at += strlen(path) + 1;
    }
    esk_buffer_fini(&paths);
    return found;
}

struct esk_reused_files *esk_pool_reused_files(struct esk_pool *pool) {
    return &pool->reused;
}

void eski_pool_attach(struct esk_pool *pool, struct esk_segment *segment) {
    pthread_mutex_lock(&pool->lock);
    esk_list_append(bucket(pool, segment->group_id, segment->base_offset), &segment->link);
    pthread_mutex_unlock(&pool->lock);
}

void eski_pool_detach(struct esk_pool *pool, struct esk_segment *segment) {
    pthread_mutex_lock(&pool->lock);
    esk_list_remove(&segment->link);
    struct eski_pool_entry *entry = segment->entry;
    if (entry && --entry->readers == 0) {
        esk_list_remove(&entry->link);
        esk_list_append(&pool->free, &entry->link);
    }
    pthread_mutex_unlock(&pool->lock);
}

struct eski_open_files *eski_pool_open_files(struct esk_pool *pool) {
    return &pool->files;
}

struct esk_leftovers *esk_pool_leftovers(struct esk_pool *pool) {
    return pool->leftovers;
}

void esk_pool_limit_files(struct esk_pool *pool, size_t count_max) {
    pool->files.count_max = count_max;
}

bool esk_pool_close_files(struct esk_pool *pool) {
    return eski_open_files_close(&pool->files, CLOSED_AT_ONCE) > 0;
}

void eski_pool_folder_made(struct esk_pool *pool) {
    atomic_fetch_add(&pool->folders_made, 1);
}

uint64_t eski_pool_folders_made(struct esk_pool *pool) {
    return atomic_load(&pool->folders_made);
}

bool eski_pool_folders_are_synced(struct esk_pool *pool, uint64_t made) {
    return atomic_load(&pool->folders_synced) >= made;
}

void eski_pool_folders_synced(struct esk_pool *pool, uint64_t made) {
    uint64_t before = atomic_load(&pool->folders_synced);
    while (before < made && !atomic_compare_exchange_weak(&pool->folders_synced, &before, made)) {
    }
}
