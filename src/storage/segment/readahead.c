/* SPDX-License-Identifier: Apache-2.0 */
/* Implements readahead.h. One mutex protects all chunks. Event loops take it too, so files are read
 * and bytes are copied outside of it, by a thread that has a reference to the chunk. */
#include "storage/segment/readahead.h"

#include "base/checked.h"
#include "base/min_max.h"
#include "base/time_units.h"
#include "platform/disk_scheduler.h"
#include "platform/huge_page.h"
#include "platform/page_cache.h"
#include "storage/segment/segment_private.h"

#include <stdlib.h>
#include <string.h>

#define CHUNK_BYTES ((uint64_t)ESK_HUGE_PAGE_BYTES)
#define THREADS 4
/* A smaller read neither waits for the disk scheduler nor starts a readahead. */
#define BULK_BYTES_MIN (16u << 10)
/* A read of this size starts a readahead even if it continues no other read. */
#define LARGE_BYTES (512u << 10)
/* A Fetch reads a batch again that did not fit, so a chunk stays until its reader is this far on.
 */
#define REREAD_BYTES (CHUNK_BYTES * 3 / 4)
/* Limits the chunks in the page cache, which would otherwise evict each other unread. */
#define CHUNKS_PER_BUFFER 4
#define SCRATCH_BYTES (1u << 20)
#define UNUSED_NS (3 * ESK_NS_PER_S)
/* For this long after a reason for the page cache, a Raft group's chunks go there. */
#define SHARED_NS (30 * ESK_NS_PER_S)
#define SHARED_SLOTS 1024

enum chunk_state { QUEUED, LOADING, LOADED };

struct chunk {
    struct esk_mail mail;
    struct esk_segment *segment; /* The mail holds a reference. */
    struct esk_link link;        /* In the segment's list, until the chunk is dropped. */
    struct esk_link recent;
    unsigned references; /* The lists, the mail and the readers. */
    enum chunk_state state;
    bool is_last;        /* The load failed or was not needed, so the readahead ends here. */
    uint64_t start, end; /* Positions in the segment. The start is aligned for O_DIRECT. */
    uint64_t used_ns;
    uint8_t *buffer; /* NULL if the bytes are in the page cache. */
};

struct esk_readahead {
    const struct esk_storage *storage;
    pthread_mutex_t mutex;
    pthread_cond_t loaded;
    struct esk_executor *workers; /* Created for the first chunk. */
    struct esk_link recent;       /* All chunks, the least recently used first. */
    size_t chunk_count, buffer_count, buffer_count_max, spare_count;
    uint8_t **spares;
    uint64_t direct_bytes, page_cache_bytes;
    uint64_t shared_until_ns[SHARED_SLOTS]; /* By Raft group. A collision only costs CPU. */
};

static struct esk_readahead *readahead_of(const struct esk_segment *segment) {
    struct esk_readahead *readahead = segment->storage->readahead;
    return readahead != NULL && readahead->storage == segment->storage ? readahead : NULL;
}

static uint64_t now_ns(const struct esk_readahead *readahead) {
    return esk_monotonic_ns(readahead->storage->platform);
}

/* --- Keeping chunks and buffers, with the mutex held --- */

static void return_buffer(struct esk_readahead *readahead, struct chunk *chunk) {
    if (chunk->buffer != NULL) {
        readahead->spares[readahead->spare_count++] = chunk->buffer;
        chunk->buffer = NULL;
    }
}

static void release(struct esk_readahead *readahead, struct chunk *chunk) {
    if (--chunk->references == 0) {
        return_buffer(readahead, chunk);
        readahead->chunk_count--;
        free(chunk);
    }
}

static void drop(struct esk_readahead *readahead, struct chunk *chunk) {
    esk_list_remove(&chunk->link);
    esk_list_remove(&chunk->recent);
    release(readahead, chunk);
}

static void drop_unused(struct esk_readahead *readahead) {
    uint64_t now = now_ns(readahead);
    for (struct esk_link *link = readahead->recent.next, *next;
         link != &readahead->recent &&
         ESK_CONTAINER(link, struct chunk, recent)->used_ns + UNUSED_NS <= now;
         link = next) {
        next = link->next;
        drop(readahead, ESK_CONTAINER(link, struct chunk, recent));
    }
}

static struct chunk *find(const struct esk_segment *segment, uint64_t position) {
    for (struct esk_link *link = segment->chunks.next; link != &segment->chunks;
         link = link->next) {
        struct chunk *chunk = ESK_CONTAINER(link, struct chunk, link);
        if (chunk->start <= position && position < chunk->end) {
            return chunk;
        }
    }
    return NULL;
}

static void touch(struct esk_readahead *readahead, struct chunk *chunk) {
    chunk->used_ns = now_ns(readahead);
    esk_list_remove(&chunk->recent);
    esk_list_append(&readahead->recent, &chunk->recent);
}

static void prefer_page_cache(struct esk_readahead *readahead, uint64_t group_id) {
    readahead->shared_until_ns[group_id % SHARED_SLOTS] = now_ns(readahead) + SHARED_NS;
}

static bool is_direct(const struct esk_readahead *readahead, uint64_t group_id) {
    return now_ns(readahead) >= readahead->shared_until_ns[group_id % SHARED_SLOTS] &&
           !esk_disk_is_saturated(readahead->storage->scheduler);
}

static uint8_t *take_buffer(struct esk_readahead *readahead, uint64_t group_id) {
    uint8_t *buffer = NULL;
    if (readahead->spare_count > 0) {
        buffer = readahead->spares[--readahead->spare_count];
    } else if (readahead->buffer_count < readahead->buffer_count_max) {
        buffer = esk_huge_page_create();
        readahead->buffer_count += buffer != NULL;
    } else {
        prefer_page_cache(readahead, group_id);
    }
    return buffer;
}

/* --- Loading a chunk --- */

static enum esk_err read_directly(const struct chunk *chunk) {
    const struct esk_storage *storage = chunk->segment->storage;
    size_t size = chunk->end - chunk->start, got = 0;
    struct esk_file *file = NULL;
    enum esk_err err = esk_file_open(storage->platform, chunk->segment->path,
                                     ESK_FILE_READ | ESK_FILE_DIRECT, &file, NULL);
    if (err == ESK_OK) {
        err = esk_disk_read(storage->scheduler, file, chunk->buffer,
                            ESK_ALIGN_UP(size, (size_t)ESK_FILE_ALIGNMENT),
                            ESK_SEGMENT_HEADER_BYTES + chunk->start, 0, &got, NULL);
        esk_file_close(file);
    }
    return err == ESK_OK && got < size ? ESK_ERR_CORRUPT : err;
}

/* POSIX_FADV_WILLNEED would save a copy, but does not tell when the permit can be released. */
static enum esk_err read_and_discard(struct esk_file *file, uint64_t position, size_t size) {
    uint8_t *scratch = esk_alloc(SCRATCH_BYTES);
    enum esk_err err = ESK_OK;
    for (size_t at = 0, got = 0; err == ESK_OK && at < size; at += got) {
        err = esk_file_read(file, scratch, ESK_MIN(size - at, SCRATCH_BYTES), position + at, 0,
                            &got, NULL);
        err = err == ESK_OK && got == 0 ? ESK_ERR_CORRUPT : err;
    }
    free(scratch);
    return err;
}

static enum esk_err read_to_page_cache(const struct chunk *chunk, struct esk_file *file) {
    struct esk_disk_scheduler *scheduler = chunk->segment->storage->scheduler;
    enum esk_err err = ESK_OK;
    for (uint64_t at = chunk->start; err == ESK_OK && at < chunk->end;) {
        uint64_t size = chunk->end - at, position = ESK_SEGMENT_HEADER_BYTES + at;
        bool is_huge = size == CHUNK_BYTES && esk_page_cache_can_load_huge(file);
        const struct esk_disk_permit permit =
            is_huge ? esk_disk_acquire_whole(scheduler, ESK_DISK_READ, size)
                    : esk_disk_acquire(scheduler, ESK_DISK_READ, size);
        if (!is_huge || permit.bytes < size || !esk_page_cache_load_huge(file, position)) {
            err = read_and_discard(file, position, permit.bytes);
        }
        esk_disk_release(scheduler, permit);
        at += permit.bytes;
    }
    return err;
}

/* Returns ESK_ERR_AGAIN if the page cache has the bytes already. */
static enum esk_err read_chunk(const struct chunk *chunk) {
    struct esk_file *file;
    enum esk_err err = eski_segment_use(chunk->segment, 0, &file, NULL);
    if (err == ESK_OK) {
        size_t size = chunk->end - chunk->start;
        err = esk_page_cache_bytes(file, ESK_SEGMENT_HEADER_BYTES + chunk->start, size) == size
                  ? ESK_ERR_AGAIN
              : chunk->buffer != NULL ? read_directly(chunk)
                                      : read_to_page_cache(chunk, file);
        eski_segment_unuse(chunk->segment);
    }
    return err;
}

/* Loads a queued chunk, and releases the mutex meanwhile. */
static void load(struct esk_readahead *readahead, struct chunk *chunk) {
    chunk->state = LOADING;
    pthread_mutex_unlock(&readahead->mutex);
    enum esk_err err = read_chunk(chunk);
    pthread_mutex_lock(&readahead->mutex);
    if (err == ESK_OK) {
        *(chunk->buffer != NULL ? &readahead->direct_bytes : &readahead->page_cache_bytes) +=
            chunk->end - chunk->start;
    } else {
        chunk->is_last = true;
        return_buffer(readahead, chunk);
    }
    if (err == ESK_ERR_UNSUPPORTED) {
        prefer_page_cache(readahead, chunk->segment->group_id);
    }
    chunk->state = LOADED;
    pthread_cond_broadcast(&readahead->loaded);
}

static void load_in_worker(struct esk_mail *mail) {
    struct chunk *chunk = ESK_CONTAINER(mail, struct chunk, mail);
    struct esk_segment *segment = chunk->segment;
    struct esk_readahead *readahead = segment->storage->readahead;
    pthread_mutex_lock(&readahead->mutex);
    if (chunk->state == QUEUED && !esk_list_empty(&chunk->link)) {
        load(readahead, chunk);
    }
    release(readahead, chunk);
    pthread_mutex_unlock(&readahead->mutex);
    esk_segment_release(segment);
}

/* Queues the chunk that holds `position`, unless it exists or there are too many. */
static void request(struct esk_readahead *readahead, const struct eski_segment_reading *reading,
                    uint64_t position) {
    struct esk_segment *segment = reading->segment;
    if (position >= reading->bytes_end || find(segment, position) != NULL) {
        return;
    }
    drop_unused(readahead);
    if (readahead->chunk_count >= readahead->buffer_count_max * CHUNKS_PER_BUFFER) {
        prefer_page_cache(readahead, segment->group_id);
        return;
    }
    uint64_t start = position - position % ESK_FILE_ALIGNMENT;
    struct chunk *chunk = esk_alloc(sizeof(*chunk));
    *chunk = (struct chunk){.mail.run = load_in_worker,
                            .segment = esk_segment_retain(segment),
                            .references = 2,
                            .start = start,
                            .end = ESK_MIN(start + CHUNK_BYTES, reading->bytes_end)};
    if ((reading->flags & ESK_READ_ONCE) && is_direct(readahead, segment->group_id)) {
        chunk->buffer = take_buffer(readahead, segment->group_id);
    }
    if (chunk->buffer == NULL) { /* The following chunks are then whole huge pages of the file. */
        uint64_t skipped = (ESK_SEGMENT_HEADER_BYTES + start) % CHUNK_BYTES;
        chunk->end = ESK_MIN(chunk->end, start + CHUNK_BYTES - skipped);
    }
    readahead->chunk_count++;
    esk_list_append(&segment->chunks, &chunk->link);
    esk_list_init(&chunk->recent);
    touch(readahead, chunk);
    if (readahead->workers == NULL) {
        readahead->workers = esk_worker_create(readahead->storage->platform, "readahead", THREADS);
    }
    esk_post(readahead->workers, &chunk->mail);
}

/* --- Reading --- */

/* Follows a reader that has reached `position` in the chunk. */
static void advance(struct esk_readahead *readahead, const struct eski_segment_reading *reading,
                    struct chunk *chunk, uint64_t position) {
    struct esk_segment *segment = reading->segment;
    touch(readahead, chunk);
    for (struct esk_link *link = segment->chunks.next, *next; link != &segment->chunks;
         link = next) {
        struct chunk *passed = ESK_CONTAINER(link, struct chunk, link);
        next = link->next;
        /* Chunks further behind belong to other readers. */
        if (passed->end + REREAD_BYTES <= position &&
            position < passed->end + REREAD_BYTES + CHUNK_BYTES) {
            drop(readahead, passed);
        }
    }
    if (!chunk->is_last) {
        request(readahead, reading, chunk->end);
    }
}

/* Copies from the chunk at `position`, if that has a buffer. Shortens *size to the chunk, or to 0
 * if a read with ESK_READ_NOWAIT would have to wait. Returns false if the file must be read. */
static bool copy_chunk(struct esk_readahead *readahead, const struct eski_segment_reading *reading,
                       uint8_t *to, uint64_t position, size_t *size) {
    bool is_done = false;
    pthread_mutex_lock(&readahead->mutex);
    struct chunk *chunk = find(reading->segment, position);
    if (chunk != NULL) {
        chunk->references++;
        advance(readahead, reading, chunk, position);
        while (chunk->state != LOADED && !(reading->flags & ESK_READ_NOWAIT)) {
            if (chunk->state == QUEUED) { /* A worker must not wait for another worker's queue. */
                load(readahead, chunk);
            } else {
                pthread_cond_wait(&readahead->loaded, &readahead->mutex);
            }
        }
        *size = chunk->state == LOADED ? ESK_MIN(*size, chunk->end - position) : 0;
        is_done = *size == 0 || (chunk->buffer != NULL && (reading->flags & ESK_READ_ONCE));
        if (is_done && *size > 0) {
            reading->segment->copied_end = ESK_MAX(reading->segment->copied_end, position);
            pthread_mutex_unlock(&readahead->mutex);
            memcpy(to, chunk->buffer + (position - chunk->start), *size);
            pthread_mutex_lock(&readahead->mutex);
        }
        release(readahead, chunk);
    }
    pthread_mutex_unlock(&readahead->mutex);
    return is_done;
}

/* Starts a readahead after a read that misses the page cache, if more such reads are likely. */
static void note_miss(struct esk_readahead *readahead, const struct eski_segment_reading *reading,
                      uint64_t position, size_t size) {
    struct esk_segment *segment = reading->segment;
    pthread_mutex_lock(&readahead->mutex);
    bool is_sequential = position > segment->missed_position &&
                         position <= segment->missed_end + 2 * size && segment->missed_end > 0;
    if (is_sequential || size >= LARGE_BYTES) {
        if (position + REREAD_BYTES + size < segment->copied_end) {
            prefer_page_cache(readahead, segment->group_id);
        }
        request(readahead, reading, position + size);
    }
    segment->missed_position = position;
    segment->missed_end = position + size;
    pthread_mutex_unlock(&readahead->mutex);
}

static enum esk_err read_file(const struct eski_segment_reading *reading, uint8_t *to,
                              uint64_t position, size_t size, size_t *got,
                              struct esk_error *error) {
    struct esk_readahead *readahead = readahead_of(reading->segment);
    uint64_t at = ESK_SEGMENT_HEADER_BYTES + position;
    unsigned flags = reading->flags & ~ESK_READ_ONCE;
    if (readahead == NULL || (flags & ESK_READ_NOWAIT) || size < BULK_BYTES_MIN ||
        esk_page_cache_bytes(reading->file, at, size) == size) {
        return esk_file_read(reading->file, to, size, at, flags, got, error);
    }
    if (!(reading->flags & ESK_READ_ONCE) &&
        !esk_disk_has_producers(readahead->storage->scheduler)) {
        esk_page_cache_set_readahead(reading->file, true);
        enum esk_err err = esk_file_read(reading->file, to, size, at, flags, got, error);
        esk_page_cache_set_readahead(reading->file, false);
        return err;
    }
    note_miss(readahead, reading, position, size);
    return esk_disk_read(readahead->storage->scheduler, reading->file, to, size, at, flags, got,
                         error);
}

enum esk_err eski_readahead_read(const struct eski_segment_reading *reading, uint8_t *buffer,
                                 size_t size, uint64_t position, size_t *got,
                                 struct esk_error *error) {
    struct esk_readahead *readahead = readahead_of(reading->segment);
    for (*got = 0; *got < size;) {
        size_t asked = size - *got, part = 0;
        enum esk_err err;
        if (readahead != NULL &&
            copy_chunk(readahead, reading, buffer + *got, position + *got, &asked)) {
            part = asked;
            err = part > 0 ? ESK_OK : ESK_ERR_AGAIN;
        } else {
            err = read_file(reading, buffer + *got, position + *got, asked, &part, error);
        }
        *got += part;
        if (err != ESK_OK || part < asked) {
            return err == ESK_ERR_AGAIN && *got > 0 ? ESK_OK : err;
        }
    }
    return ESK_OK;
}

void eski_readahead_adopt(const struct esk_segment *segment, const struct esk_file *file) {
    if (readahead_of(segment) != NULL) {
        esk_page_cache_set_readahead(file, false);
    }
}

/* --- Queries and the life cycle --- */

bool esk_readahead_holds(struct esk_segment *segment, uint64_t position) {
    struct esk_readahead *readahead = readahead_of(segment);
    if (readahead == NULL) {
        return false;
    }
    pthread_mutex_lock(&readahead->mutex);
    const struct chunk *chunk = find(segment, position);
    bool holds = chunk != NULL && (chunk->buffer != NULL || chunk->state != LOADED);
    pthread_mutex_unlock(&readahead->mutex);
    return holds;
}

bool esk_readahead_is_direct(const struct esk_storage *storage, uint64_t group_id) {
    struct esk_readahead *readahead = storage->readahead;
    if (readahead == NULL) {
        return false;
    }
    pthread_mutex_lock(&readahead->mutex);
    bool result = is_direct(readahead, group_id);
    pthread_mutex_unlock(&readahead->mutex);
    return result;
}

void esk_readahead_forget(struct esk_segment *segment) {
    struct esk_readahead *readahead = readahead_of(segment);
    if (readahead != NULL) {
        pthread_mutex_lock(&readahead->mutex);
        for (struct esk_link *link = segment->chunks.next, *next; link != &segment->chunks;
             link = next) {
            next = link->next;
            drop(readahead, ESK_CONTAINER(link, struct chunk, link));
        }
        pthread_mutex_unlock(&readahead->mutex);
    }
}

struct esk_readahead *esk_readahead_create(const struct esk_storage *storage,
                                           uint64_t memory_bytes) {
    struct esk_readahead *readahead = esk_alloc_zeroed(1, sizeof(*readahead));
    readahead->storage = storage;
    readahead->buffer_count_max = ESK_MAX(memory_bytes / CHUNK_BYTES, 1);
    readahead->spares = esk_alloc_zeroed(readahead->buffer_count_max, sizeof(uint8_t *));
    pthread_mutex_init(&readahead->mutex, NULL);
    pthread_cond_init(&readahead->loaded, NULL);
    esk_list_init(&readahead->recent);
    return readahead;
}

void esk_readahead_trim(struct esk_readahead *readahead) {
    if (readahead != NULL) {
        pthread_mutex_lock(&readahead->mutex);
        drop_unused(readahead);
        while (readahead->spare_count > readahead->chunk_count) {
            esk_huge_page_destroy(readahead->spares[--readahead->spare_count]);
            readahead->buffer_count--;
        }
        pthread_mutex_unlock(&readahead->mutex);
    }
}

struct esk_readahead_stats esk_readahead_stats(struct esk_readahead *readahead) {
    struct esk_readahead_stats stats = {0};
    if (readahead != NULL) {
        pthread_mutex_lock(&readahead->mutex);
        stats = (struct esk_readahead_stats){readahead->direct_bytes, readahead->page_cache_bytes,
                                             readahead->buffer_count * CHUNK_BYTES};
        pthread_mutex_unlock(&readahead->mutex);
    }
    return stats;
}

void esk_readahead_destroy(struct esk_readahead *readahead) {
    if (readahead == NULL) {
        return;
    }
    pthread_mutex_lock(&readahead->mutex);
    for (struct esk_link *link = readahead->recent.next, *next; link != &readahead->recent;
         link = next) {
        next = link->next;
        drop(readahead, ESK_CONTAINER(link, struct chunk, recent));
    }
    pthread_mutex_unlock(&readahead->mutex);
    if (readahead->workers != NULL) {
        esk_worker_destroy(readahead->storage->platform, readahead->workers);
    }
    esk_readahead_trim(readahead);
    pthread_cond_destroy(&readahead->loaded);
    pthread_mutex_destroy(&readahead->mutex);
    free(readahead->spares);
    free(readahead);
}
