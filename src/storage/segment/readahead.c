/* SPDX-License-Identifier: Apache-2.0 */
/* Implements readahead.h with a mutex, threads and files around the decisions of readahead_plan.c.
 * Event loops take the mutex too, so files are read and bytes are copied outside of it, by a thread
 * that has a reference to the chunk. */
#include "storage/segment/readahead.h"

#include "base/align.h"
#include "base/min_max.h"
#include "base/mutation.h"
#include "platform/condition.h"
#include "platform/disk_scheduler.h"
#include "platform/huge_page.h"
#include "platform/page_cache.h"
#include "storage/segment/readahead_plan_private.h"

#include <stdlib.h>
#include <string.h>

#define THREADS 4
#define READS_PER_CHUNK_MAX 32
#define SCRATCH_BYTES (1u << 20)

struct esk_readahead {
    const struct esk_storage *storage;
    pthread_mutex_t mutex; /* Protects the members that follow, and all chunks. */
    pthread_cond_t loaded;
    struct esk_executor *workers; /* Created for the first chunk. */
    struct eski_readahead_plan plan;
};

/* Returns nullptr for the handles of a copy of the storage, such as that of incoming snapshots. */
static struct esk_readahead *readahead_of(const struct esk_segment *segment) {
    struct esk_readahead *readahead = segment->storage->readahead;
    return readahead != nullptr && readahead->storage == segment->storage ? readahead : nullptr;
}

/* Takes the mutex, and tells the plan the time and whether there are producers. */
static void lock(struct esk_readahead *readahead) {
    struct eski_readahead_plan *plan = &readahead->plan;
    uint64_t now_ns = esk_monotonic_ns(readahead->storage->platform);
    pthread_mutex_lock(&readahead->mutex);
    plan->now_ns = ESK_MAX(plan->now_ns, now_ns);
    plan->has_producers = esk_disk_has_producers(readahead->storage->scheduler, now_ns);
}

/* --- Loading a chunk --- */

static enum esk_err read_directly(const struct eski_chunk *chunk) {
    const struct esk_storage *storage = chunk->segment->storage;
    size_t size = chunk->end - chunk->start, got = 0;
    struct esk_file *file = nullptr;
    enum esk_err err = esk_file_open(storage->platform, chunk->segment->path,
                                     ESK_FILE_READ | ESK_FILE_DIRECT, &file, nullptr);
    if (err == ESK_OK) {
        err = esk_disk_read(storage->scheduler, file, chunk->buffer,
                            ESK_ALIGN_UP(size, (size_t)ESK_FILE_ALIGNMENT),
                            ESK_SEGMENT_HEADER_BYTES + chunk->start, 0, &got, nullptr);
        esk_file_close(file);
    }
    return err == ESK_OK && got < size ? ESK_ERR_CORRUPT : err;
}

/* POSIX_FADV_WILLNEED would save a copy, but does not tell when the permit can be released. */
static enum esk_err read_and_discard(struct esk_file *file, uint64_t position, size_t size) {
    uint8_t *scratch = esk_alloc_uninitialized(ESK_MIN(size, SCRATCH_BYTES));
    enum esk_err err = ESK_OK;
    for (size_t at = 0, got = 0; err == ESK_OK && at < size; at += got) {
        err = esk_file_read(file, scratch, ESK_MIN(size - at, SCRATCH_BYTES), position + at, 0,
                            &got, nullptr);
        err = err == ESK_OK && got == 0 ? ESK_ERR_CORRUPT : err;
    }
    free(scratch);
    return err;
}

static enum esk_err read_to_page_cache(const struct eski_chunk *chunk, struct esk_file *file) {
    struct esk_disk_scheduler *scheduler = chunk->segment->storage->scheduler;
    enum esk_err err = ESK_OK;
    for (uint64_t at = chunk->start; err == ESK_OK && at < chunk->end;) {
        uint64_t size = chunk->end - at, position = ESK_SEGMENT_HEADER_BYTES + at;
        bool is_huge = size == ESK_HUGE_PAGE_BYTES && esk_page_cache_can_load_huge(file);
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
static enum esk_err read_chunk(const struct eski_chunk *chunk) {
    struct esk_file *file;
    enum esk_err err = eski_segment_use(chunk->segment, 0, &file, nullptr);
    if (err == ESK_OK) {
        size_t size = chunk->end - chunk->start;
        err = esk_page_cache_bytes(file, ESK_SEGMENT_HEADER_BYTES + chunk->start, size) == size
                  ? ESK_ERR_AGAIN
              : chunk->buffer != nullptr ? read_directly(chunk)
                                         : read_to_page_cache(chunk, file);
        eski_segment_unuse(chunk->segment);
    }
    return err;
}

/* Loads a queued chunk, and releases the mutex meanwhile. */
static void load(struct esk_readahead *readahead, struct eski_chunk *chunk) {
    chunk->state = ESKI_CHUNK_LOADING;
    pthread_mutex_unlock(&readahead->mutex);
    enum esk_err err = read_chunk(chunk);
    lock(readahead);
    eski_readahead_plan_end_load(&readahead->plan, chunk, err);
    esk_condition_wake(&readahead->loaded);
}

static void load_in_worker(struct esk_mail *mail) {
    struct eski_chunk *chunk = ESK_CONTAINER(mail, struct eski_chunk, mail);
    struct esk_segment *segment = chunk->segment;
    struct esk_readahead *readahead = segment->storage->readahead;
    pthread_mutex_lock(&readahead->mutex);
    if (chunk->state == ESKI_CHUNK_QUEUED && !esk_list_empty(&chunk->link)) {
        load(readahead, chunk);
    }
    eski_readahead_plan_release(&readahead->plan, chunk);
    pthread_mutex_unlock(&readahead->mutex);
    esk_segment_release(segment);
}

/* Passes a new chunk, which may be nullptr, to a worker, and releases the mutex meanwhile. */
static void post_load(struct esk_readahead *readahead, struct eski_chunk *chunk) {
    if (chunk == nullptr) {
        return;
    }
    if (readahead->workers == nullptr) { /* The simulation switches no thread in this call. */
        readahead->workers = esk_worker_create(readahead->storage->platform, "readahead", THREADS);
    }
    (void)esk_segment_retain(chunk->segment);
    chunk->mail.run = load_in_worker;
    pthread_mutex_unlock(&readahead->mutex);
    esk_post(readahead->workers, &chunk->mail);
    pthread_mutex_lock(&readahead->mutex);
}

/* --- Reading --- */

static void await_load(struct esk_readahead *readahead, struct eski_chunk *chunk) {
    if (chunk->state ==
        ESKI_CHUNK_QUEUED) { /* A worker must not wait for another worker's queue. */
        load(readahead, chunk);
    }
    while (chunk->state != ESKI_CHUNK_LOADED) {
        ESK_REACHED(CHUNK_AWAITED);
        esk_condition_wait(&readahead->loaded, &readahead->mutex, ESK_WAIT_FOREVER);
    }
}

/* Releases the mutex meanwhile. */
static void copy_buffer(struct esk_readahead *readahead, const struct eski_chunk *chunk,
                        uint8_t *to, uint64_t position, size_t size) {
    eski_readahead_plan_note_copy(&readahead->plan, chunk->segment, position, size);
    pthread_mutex_unlock(&readahead->mutex);
    memcpy(to, chunk->buffer + (position - chunk->start), size);
    pthread_mutex_lock(&readahead->mutex);
}

/* Copies from the chunk at `position`, if that has a buffer. Shortens *size to the chunk, or to 0
 * if a read with ESK_READ_NOWAIT would have to wait. Returns false if the file must be read. */
static bool copy_chunk(struct esk_readahead *readahead, const struct eski_segment_reading *reading,
                       uint8_t *to, uint64_t position, size_t *size) {
    bool is_done = false;
    lock(readahead);
    reading->segment->is_cold |= !(reading->flags & ESK_READ_NOWAIT);
    struct eski_chunk *chunk = eski_readahead_plan_find(reading->segment, position);
    if (chunk != nullptr) {
        chunk->references++;
        if (eski_readahead_plan_is_bulk(&readahead->plan, *size)) {
            post_load(readahead,
                      eski_readahead_plan_follow(&readahead->plan, reading, chunk, position));
        }
        if (!(reading->flags & ESK_READ_NOWAIT)) {
            await_load(readahead, chunk);
        }
        *size = chunk->state == ESKI_CHUNK_LOADED ? ESK_MIN(*size, chunk->end - position) : 0;
        is_done = *size == 0 || (chunk->buffer != nullptr && (reading->flags & ESK_READ_ONCE));
        if (is_done && *size > 0) {
            ESK_REACHED(CHUNK_COPIED);
            copy_buffer(readahead, chunk, to, position, *size);
            eski_readahead_plan_end_copy(&readahead->plan, chunk, position + *size);
        }
        eski_readahead_plan_release(&readahead->plan, chunk);
    } else if (position > 0 && position == reading->segment->copied_end) {
        /* The bytes after a buffer are rarely cached, and an attempt would load some of them. */
        is_done = (reading->flags & ESK_READ_NOWAIT) != 0;
        *size = is_done ? 0 : *size;
    }
    pthread_mutex_unlock(&readahead->mutex);
    return is_done;
}

/* Starts the readahead after a read that misses the page cache. Returns true if the read's own
 * bytes were read directly, and false if the file must still be read. */
static bool serve_miss(struct esk_readahead *readahead, const struct eski_segment_reading *reading,
                       uint8_t *to, uint64_t position, size_t size) {
    bool is_done = false;
    lock(readahead);
    const struct eski_miss miss =
        eski_readahead_plan_note_miss(&readahead->plan, reading, position, size);
    post_load(readahead, miss.next);
    if (miss.direct_read != nullptr) {
        load(readahead, miss.direct_read);
        is_done = miss.direct_read->buffer != nullptr;
        if (is_done) {
            copy_buffer(readahead, miss.direct_read, to, position, size);
        }
        eski_readahead_plan_release(&readahead->plan, miss.direct_read);
    }
    pthread_mutex_unlock(&readahead->mutex);
    return is_done;
}

static enum esk_err read_file(const struct eski_segment_reading *reading, uint8_t *to,
                              uint64_t position, size_t size, size_t *got,
                              struct esk_error *error) {
    const struct esk_storage *storage = reading->segment->storage;
    struct esk_readahead *readahead = readahead_of(reading->segment);
    uint64_t at = ESK_SEGMENT_HEADER_BYTES + position;
    unsigned flags = reading->flags & ~ESK_READ_ONCE;
    if (readahead == nullptr || (flags & ESK_READ_NOWAIT) ||
        !eski_readahead_plan_is_bulk(&readahead->plan, size) ||
        esk_page_cache_bytes(reading->file, at, size) == size) {
        return esk_file_read(reading->file, to, size, at, flags, got, error);
    }
    if (!(reading->flags & ESK_READ_ONCE) &&
        !esk_disk_has_producers(storage->scheduler, esk_monotonic_ns(storage->platform))) {
        esk_page_cache_set_readahead(reading->file, true);
        enum esk_err err = esk_file_read(reading->file, to, size, at, flags, got, error);
        esk_page_cache_set_readahead(reading->file, false);
        return err;
    }
    if (serve_miss(readahead, reading, to, position, size)) {
        *got = size;
        return ESK_OK;
    }
    return esk_disk_read(storage->scheduler, reading->file, to, size, at, flags, got, error);
}

enum esk_err eski_readahead_read(const struct eski_segment_reading *reading, uint8_t *buffer,
                                 size_t size, uint64_t position, size_t *got,
                                 struct esk_error *error) {
    struct esk_readahead *readahead = readahead_of(reading->segment);
    for (*got = 0; *got < size;) {
        size_t asked = size - *got, part = 0;
        enum esk_err err;
        if (readahead != nullptr &&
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

void esk_readahead_expect(struct esk_segment *segment, uint64_t start, uint64_t end) {
    struct esk_readahead *readahead = readahead_of(segment);
    if (readahead != nullptr) {
        lock(readahead);
        post_load(readahead, eski_readahead_plan_expect(&readahead->plan, segment, start, end));
        pthread_mutex_unlock(&readahead->mutex);
    }
}

void eski_readahead_adopt(const struct esk_segment *segment, const struct esk_file *file) {
    if (readahead_of(segment) != nullptr) {
        esk_page_cache_set_readahead(file, false);
    }
}

/* --- Queries and the life cycle --- */

uint64_t esk_readahead_read_bytes_min(const struct esk_storage *storage) {
    return esk_disk_sizes(storage->scheduler).chunk_bytes / READS_PER_CHUNK_MAX;
}

uint64_t esk_readahead_small_read_bytes(struct esk_segment *segment, uint64_t position,
                                        uint64_t needed, uint64_t ample) {
    struct esk_readahead *readahead = readahead_of(segment);
    if (readahead == nullptr || needed >= ample) {
        return ample;
    }
    pthread_mutex_lock(&readahead->mutex);
    const bool is_cached = !segment->is_cold || (position >= segment->ample_start &&
                                                 position + needed <= segment->ample_end);
    if (!is_cached) {
        segment->ample_start = position;
        segment->ample_end = position + ample;
    }
    pthread_mutex_unlock(&readahead->mutex);
    return is_cached ? needed : ample;
}

bool esk_readahead_holds(struct esk_segment *segment, uint64_t position) {
    struct esk_readahead *readahead = readahead_of(segment);
    if (readahead == nullptr) {
        return false;
    }
    pthread_mutex_lock(&readahead->mutex);
    const struct eski_chunk *chunk = eski_readahead_plan_find(segment, position);
    bool holds =
        chunk != nullptr && (chunk->buffer != nullptr || chunk->state != ESKI_CHUNK_LOADED);
    pthread_mutex_unlock(&readahead->mutex);
    return holds;
}

bool esk_readahead_is_direct(const struct esk_storage *storage, uint64_t group_id) {
    lock(storage->readahead);
    const struct eski_readahead_plan *plan = &storage->readahead->plan;
    bool result = eski_readahead_plan_is_direct(plan, group_id) &&
                  !esk_disk_is_saturated(storage->scheduler, plan->now_ns);
    pthread_mutex_unlock(&storage->readahead->mutex);
    return result;
}

void esk_readahead_forget(struct esk_segment *segment) {
    struct esk_readahead *readahead = readahead_of(segment);
    if (readahead != nullptr) {
        pthread_mutex_lock(&readahead->mutex);
        eski_readahead_plan_drop_segment(&readahead->plan, segment);
        pthread_mutex_unlock(&readahead->mutex);
    }
}

struct esk_readahead *esk_readahead_create(const struct esk_storage *storage,
                                           uint64_t memory_bytes) {
    struct esk_readahead *readahead = esk_alloc_zeroed(1, sizeof(*readahead));
    readahead->storage = storage;
    pthread_mutex_init(&readahead->mutex, nullptr);
    pthread_cond_init(&readahead->loaded, nullptr);
    eski_readahead_plan_init(&readahead->plan, esk_disk_sizes(storage->scheduler).chunk_bytes,
                             memory_bytes);
    return readahead;
}

void esk_readahead_trim(struct esk_readahead *readahead) {
    lock(readahead);
    eski_readahead_plan_trim(&readahead->plan);
    pthread_mutex_unlock(&readahead->mutex);
}

struct esk_readahead_stats esk_readahead_stats(struct esk_readahead *readahead) {
    const struct eski_readahead_plan *plan = &readahead->plan;
    pthread_mutex_lock(&readahead->mutex);
    const struct esk_readahead_stats stats = {plan->direct_bytes, plan->page_cache_bytes,
                                              plan->buffer_count * plan->chunk_bytes};
    pthread_mutex_unlock(&readahead->mutex);
    return stats;
}

void esk_readahead_destroy(struct esk_readahead *readahead) {
    if (readahead == nullptr) {
        return;
    }
    pthread_mutex_lock(&readahead->mutex);
    eski_readahead_plan_drop_all(&readahead->plan);
    pthread_mutex_unlock(&readahead->mutex);
    if (readahead->workers != nullptr) {
        esk_worker_destroy(readahead->storage->platform, readahead->workers);
    }
    eski_readahead_plan_fini(&readahead->plan);
    pthread_cond_destroy(&readahead->loaded);
    pthread_mutex_destroy(&readahead->mutex);
    free(readahead);
}
