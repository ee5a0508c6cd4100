/* SPDX-License-Identifier: Apache-2.0 */
/* Manages the ballast file and the count of admitted bytes. Loops use only atomics. One worker at a
 * time changes the file, while holding the `turn` flag. The flag is not a mutex, because the
 * simulation may switch tasks in any platform call.
 *
 * A take adds to `admitted` and then reads `limit`. A shrink lowers `limit` and then reads
 * `admitted`. At least one of the two therefore sees the other's change. */
#include "storage/space/ballast.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/min_max.h"
#include "base/mutation.h"
#include "base/time_units.h"

#include <inttypes.h>
#include <stdckdint.h>
#include <stdlib.h>

#define LOCK_WAIT_NS ESK_NS_PER_MS /* The polling interval while another worker holds `turn`. */
#define AHEAD_STEPS 4 /* The most steps of step_bytes by which the ballast grows ahead of need. */
#define NOISE_BYTES (64 * 1024) /* The write size if the file system has no fallocate. */

struct esk_ballast {
    struct esk_platform *platform;
    char *path;
    uint64_t step_bytes;
    uint64_t bytes_max;
    uint64_t headroom_bytes;
    atomic_uint_fast64_t admitted; /* Includes headroom_bytes. */
    /* The most bytes to admit: `allocated`, or one step before the first growth. */
    atomic_uint_fast64_t limit;
    atomic_int_fast64_t proposed;
    atomic_uint_fast64_t expects_until_ns;
    atomic_bool refused; /* The last growth failed, or the ballast was spent. */
    atomic_flag turn;
    /* The bytes that this run has allocated, and the size of an earlier run's file until it is
     * replaced. Both change only under `turn`. */
    atomic_uint_fast64_t allocated, adopted;
};

struct esk_ballast *esk_ballast_create(struct esk_platform *platform, const char *path,
                                       uint64_t step_bytes, uint64_t bytes_max) {
    ESK_ASSERT(step_bytes > 0);
    ESK_ASSERT(step_bytes <= bytes_max);
    struct esk_ballast *ballast = esk_alloc_zeroed(1, sizeof(*ballast));
    ballast->platform = platform;
    ballast->path = esk_text_copy(path);
    ballast->step_bytes = step_bytes;
    ballast->bytes_max = bytes_max;
    atomic_init(&ballast->limit, step_bytes);
    atomic_flag_clear(&ballast->turn);
    return ballast;
}

void esk_ballast_destroy(struct esk_ballast *ballast) {
    if (ballast) {
        free(ballast->path);
        free(ballast);
    }
}

void esk_ballast_keep_headroom(struct esk_ballast *ballast) {
    ballast->headroom_bytes = ballast->step_bytes / 4;
    atomic_fetch_add(&ballast->admitted, ballast->headroom_bytes);
}

enum esk_err esk_ballast_take(struct esk_ballast *ballast, uint64_t bytes) {
    ESK_ASSERT(bytes <= ballast->bytes_max - ballast->headroom_bytes);
    uint64_t admitted = atomic_fetch_add(&ballast->admitted, bytes) + bytes;
    if (admitted <= atomic_load(&ballast->limit)) {
        return ESK_OK;
    }
    atomic_fetch_sub(&ballast->admitted, bytes);
    return atomic_load(&ballast->refused) ? ESK_ERR_NO_SPACE : ESK_ERR_AGAIN;
}

void esk_ballast_give(struct esk_ballast *ballast, uint64_t bytes) {
    uint64_t before = atomic_fetch_sub(&ballast->admitted, bytes);
    ESK_ASSERT(before >= bytes);
}

void esk_ballast_count_proposed(struct esk_ballast *ballast, int64_t bytes) {
    atomic_fetch_add(&ballast->proposed, bytes);
}

uint64_t esk_ballast_proposed_eighths(struct esk_ballast *ballast) {
    return (uint64_t)atomic_load(&ballast->proposed) * 8 / ballast->bytes_max;
}

uint64_t esk_ballast_unclaimed(struct esk_ballast *ballast) {
    uint64_t limit = atomic_load(&ballast->limit);
    uint64_t admitted = atomic_load(&ballast->admitted) - ballast->headroom_bytes;
    return limit > admitted ? limit - admitted : 0;
}

uint64_t esk_ballast_wanted(struct esk_ballast *ballast) {
    uint64_t limit = atomic_load(&ballast->limit);
    uint64_t admitted = atomic_load(&ballast->admitted);
    if (admitted - ballast->headroom_bytes <= limit / 2 || limit >= ballast->bytes_max ||
        atomic_load(&ballast->refused)) {
        return 0;
    }
    uint64_t most = AHEAD_STEPS * ballast->step_bytes;
    return (limit > admitted ? limit - admitted : 0) + ESK_MIN(limit, most);
}

static void lock_file(struct esk_ballast *ballast) {
    while (atomic_flag_test_and_set(&ballast->turn)) {
        esk_pause(ballast->platform, LOCK_WAIT_NS);
    }
}

static void unlock_file(struct esk_ballast *ballast) {
    atomic_flag_clear(&ballast->turn);
}

/* Rounds `bytes` up to whole steps, at least one step and at most bytes_max. */
static uint64_t whole_steps(const struct esk_ballast *ballast, uint64_t bytes) {
    uint64_t steps = bytes / ballast->step_bytes + (bytes % ballast->step_bytes != 0);
    uint64_t size;
    if (ckd_mul(&size, steps ? steps : 1, ballast->step_bytes) || size > ballast->bytes_max) {
        return ballast->bytes_max;
    }
    return size;
}

uint64_t esk_ballast_growth(struct esk_ballast *ballast, uint64_t more) {
    uint64_t target = whole_steps(ballast, atomic_load(&ballast->admitted) + more);
    uint64_t present = whole_steps(ballast, ballast->allocated);
    return target > present ? target - present : 0;
}

uint64_t esk_ballast_lacking(struct esk_ballast *ballast) {
    return ballast->allocated > 0 ? 0 : ballast->step_bytes - ballast->adopted;
}

uint64_t esk_ballast_surplus(struct esk_ballast *ballast) {
    return whole_steps(ballast, ballast->allocated) - ballast->step_bytes;
}

uint64_t esk_ballast_largest_batch(const struct esk_ballast *ballast, uint64_t room_bytes) {
    const uint64_t step = ballast->step_bytes, first = step - ballast->headroom_bytes;
    if (room_bytes <= first) {
        return room_bytes;
    }
    /* Each further step is needed twice: for the ballast, and then for the batch. */
    uint64_t steps = (room_bytes - first) / (2 * step), rest = (room_bytes - first) % (2 * step);
    return first + steps * step + (rest > step ? rest - step : 0);
}

uint64_t esk_ballast_step_bytes(const struct esk_ballast *ballast) {
    return ballast->step_bytes;
}

void esk_ballast_expect_until(struct esk_ballast *ballast, uint64_t time_ns) {
    atomic_store(&ballast->expects_until_ns, time_ns);
}

bool esk_ballast_expects_batch(struct esk_ballast *ballast, uint64_t now_ns) {
    return now_ns < atomic_load(&ballast->expects_until_ns);
}

void esk_ballast_adopt(struct esk_ballast *ballast) {
    struct esk_file *file = nullptr;
    uint64_t size = 0;
    if (esk_file_open(ballast->platform, ballast->path, ESK_FILE_WRITE, &file, nullptr) == ESK_OK &&
        esk_file_size(file, &size, nullptr) == ESK_OK &&
        (size <= ballast->step_bytes ||
         esk_file_truncate(file, ballast->step_bytes, nullptr) == ESK_OK)) {
        ballast->adopted = ESK_MIN(size, ballast->step_bytes);
    }
    esk_file_close(file);
}

/* Fills a part of the file with random bytes, which a compressing file system cannot store in less
 * space. */
static enum esk_err write_noise(struct esk_ballast *ballast, struct esk_file *file, uint64_t from,
                                uint64_t to, struct esk_error *error) {
    uint8_t *noise = esk_alloc_uninitialized(NOISE_BYTES);
    enum esk_err err = ESK_OK;
    while (err == ESK_OK && from < to) {
        esk_random_bytes(ballast->platform, noise, NOISE_BYTES);
        struct esk_slice slice =
            esk_slice(noise, to - from < NOISE_BYTES ? (size_t)(to - from) : NOISE_BYTES);
        err = esk_file_write(file, &slice, 1, from, error);
        from += slice.size;
    }
    free(noise);
    return err;
}

/* Makes the file exactly `target` bytes long and fully allocated. A file from an earlier run is
 * truncated first, because in a copied data directory it may share its blocks and reserve no space.
 */
static enum esk_err allocate(struct esk_ballast *ballast, struct esk_file *file, uint64_t target,
                             struct esk_error *error) {
    uint64_t from = ballast->allocated;
    enum esk_err err = from == 0 ? esk_file_truncate(file, 0, error) : ESK_OK;
    if (err == ESK_OK) {
        err = esk_file_allocate(file, from, target - from, error);
    }
    if (err == ESK_ERR_UNSUPPORTED) {
        err = write_noise(ballast, file, from, target, error);
    }
    uint64_t size = 0;
    if (err == ESK_OK) {
        err = esk_file_size(file, &size, error);
    }
    if (err == ESK_OK && size > target) {
        err = esk_file_truncate(file, target, error);
    }
    return err;
}

/* Extends the file to `target` bytes, or leaves its size unchanged. */
static enum esk_err extend(struct esk_ballast *ballast, uint64_t target, struct esk_error *error) {
    struct esk_file *file = nullptr;
    enum esk_err err = esk_file_open(ballast->platform, ballast->path,
                                     ESK_FILE_WRITE | ESK_FILE_CREATE, &file, error);
    if (err == ESK_OK) {
        err = allocate(ballast, file, target, error);
    }
    if (err == ESK_OK) {
        ballast->allocated = target;
    } else if (file) { /* Undo a partial allocation. A failure only leaves the file longer. */
        (void)esk_file_truncate(file, ballast->allocated, nullptr);
    }
    ballast->adopted = 0;
    esk_file_close(file);
    return err;
}

static enum esk_err grow(struct esk_ballast *ballast, uint64_t more, struct esk_error *error) {
    uint64_t admitted = atomic_load(&ballast->admitted);
    uint64_t needed;
    if (ckd_add(&needed, admitted, more)) {
        needed = ballast->bytes_max;
    }
    if (needed > ballast->bytes_max && ballast->allocated == ballast->bytes_max) {
        return esk_fail(error, ESK_ERR_AGAIN,
                        "%s: the bound of %" PRIu64 " bytes is reached: wait for writers",
                        ballast->path, ballast->bytes_max);
    }
    uint64_t target = whole_steps(ballast, needed);
    if (target > ballast->allocated) {
        enum esk_err err = extend(ballast, target, error);
        uint64_t next = ballast->allocated + ballast->step_bytes;
        if (err == ESK_ERR_NO_SPACE && next < target && next > admitted) {
            err = extend(ballast, next, error); /* No write is rejected while one more step fits. */
        }
        if (err != ESK_OK) {
            atomic_store(&ballast->limit, ballast->allocated);
            atomic_store(&ballast->refused, err == ESK_ERR_NO_SPACE); /* Other errors are fatal. */
            return err;
        }
    }
    atomic_store(&ballast->limit, ballast->allocated);
    atomic_store(&ballast->refused, false);
    return ESK_OK;
}

enum esk_err esk_ballast_grow(struct esk_ballast *ballast, uint64_t more, struct esk_error *error) {
    lock_file(ballast);
    enum esk_err err = grow(ballast, more, error);
    if (err != ESK_OK) {
        esk_wrap(error, "grow the reserve");
    }
    unlock_file(ballast);
    return err;
}

/* Truncates the file to `size`. A missing file is not an error. */
static enum esk_err cut(struct esk_ballast *ballast, uint64_t size, struct esk_error *error) {
    struct esk_file *file = nullptr;
    enum esk_err err =
        esk_file_open(ballast->platform, ballast->path, ESK_FILE_WRITE, &file, error);
    if (err == ESK_ERR_NOT_FOUND) {
        ballast->allocated = 0;
        return ESK_OK;
    }
    if (err == ESK_OK) {
        err = esk_file_truncate(file, size, error);
    }
    if (err == ESK_OK) {
        ballast->allocated = size;
    }
    esk_file_close(file);
    return err;
}

enum esk_err esk_ballast_spend(struct esk_ballast *ballast, struct esk_error *error) {
    lock_file(ballast);
    atomic_store(&ballast->refused, true);
    atomic_store(&ballast->limit, 0);
    ballast->adopted = 0;
    if (ballast->allocated > 0) {
        ESK_REACHED(BALLAST_USED);
    }
    enum esk_err err = cut(ballast, 0, error); /* Also frees a file from an earlier run. */
    if (err != ESK_OK) {
        esk_wrap(error, "spend the reserve");
    }
    unlock_file(ballast);
    return err;
}

enum esk_err esk_ballast_shrink(struct esk_ballast *ballast, struct esk_error *error) {
    lock_file(ballast);
    enum esk_err err = ESK_OK;
    uint64_t size = whole_steps(ballast, atomic_load(&ballast->admitted));
    if (size < ballast->allocated) {
        atomic_store(&ballast->limit, size);
        if (atomic_load(&ballast->admitted) > size) {
            /* A concurrent take needs the space. */
            atomic_store(&ballast->limit, ballast->allocated);
        } else {
            err = cut(ballast, size, error);
        }
    }
    if (err != ESK_OK) {
        esk_wrap(error, "shrink the reserve");
    }
    unlock_file(ballast);
    return err;
}
