/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps the account of disk space without a lock. Its counters only grow, so a measurement becomes
 * a limit on the total that is ever claimed: what was released before it, plus what it found free.
 * A write during the measurement is at worst counted twice.
 *
 * While batches arrive, a worker measures the disk every 100 ms. Near the watermark, journal files
 * shrink to 1 MiB, and checkpoints recycle them at once. */
#include "storage/space/account.h"

#include "base/min_max.h"
#include "storage/space/ballast.h"
#include "storage/space/disk_full.h"
#include "storage/space/pool.h"

#include <inttypes.h>
#include <stdlib.h>

#define UNLIMITED (UINT64_C(1) << 60)
/* Some writes have no claim, such as the file system's own metadata. The disk is therefore measured
 * again when a quarter of the space above the watermark has been claimed. */
#define STALE_SHARE 4
/* After a refusal, this share of the ballast's step (1 MiB) must be free above the watermark, so
 * that produces do not stop and resume with every block. */
#define RESUME_SHARE 16
/* Other nodes are granted this share of the space above the watermark. A batch also takes room in
 * the ballast and the journal, and this node's own producers need room too. */
#define GRANTED_SHARE 4

struct resource {
    atomic_uint_fast64_t claimed, released;
    atomic_uint_fast64_t limit; /* The highest value of `claimed` that fits on the disk. */
};

struct esk_account {
    const struct esk_probe *probe;
    struct resource bytes, inodes;
    atomic_uint_fast64_t stale_bytes; /* The value of bytes.claimed at which to measure again. */
    atomic_uint_fast64_t exhausted_bytes; /* The value of bytes.released at which writes fail. */
    atomic_bool is_short;
    atomic_uint_fast64_t spare_inodes, lacking_inodes;
    struct esk_room_grants grants;
    struct esk_waiters waiters;
};

struct esk_account *esk_account_create(const struct esk_probe *probe) {
    struct esk_account *account = esk_alloc_zeroed(1, sizeof(*account));
    account->probe = probe;
    atomic_init(&account->bytes.limit, UNLIMITED);
    atomic_init(&account->inodes.limit, UNLIMITED);
    atomic_init(&account->exhausted_bytes, UNLIMITED);
    esk_waiters_init(&account->waiters);
    return account;
}

void esk_account_destroy(struct esk_account *account) {
    if (account != nullptr) {
        esk_waiters_fini(&account->waiters);
        free(account);
    }
}

struct esk_room_grants *esk_account_grants(struct esk_account *account) {
    return &account->grants;
}

struct esk_waiters *esk_account_waiters(struct esk_account *account) {
    return &account->waiters;
}

static uint64_t excess(uint64_t amount, uint64_t bound) {
    return amount > bound ? amount - bound : 0;
}

static void add(atomic_uint_fast64_t *counter, uint64_t amount) {
    if (amount > 0) { /* Most claims have no inodes, and all cores share the counters. */
        atomic_fetch_add(counter, amount);
    }
}

static bool try_claim(struct resource *resource, uint64_t amount) {
    uint_fast64_t claimed = atomic_load(&resource->claimed);
    while (claimed + amount <= atomic_load(&resource->limit)) {
        if (amount == 0 ||
            atomic_compare_exchange_weak(&resource->claimed, &claimed, claimed + amount)) {
            return true;
        }
    }
    return false;
}

/* Returns how many inodes are lacking, by the last measurement, for work that claims `count`. */
static uint64_t inodes_lacking_for(struct esk_account *account, uint64_t count) {
    uint64_t spare = count == 0 ? atomic_load(&account->spare_inodes) : 0;
    return excess(atomic_load(&account->inodes.claimed) + count,
                  atomic_load(&account->inodes.limit) + spare);
}

enum esk_err esk_account_try_claim(struct esk_account *account, struct esk_space space) {
    if (atomic_load(&account->is_short)) {
        return ESK_ERR_NO_SPACE;
    }
    if (space.inodes > 0 ? !try_claim(&account->inodes, space.inodes)
                         : inodes_lacking_for(account, 0) > 0) {
        return ESK_ERR_AGAIN;
    }
    if (!try_claim(&account->bytes, space.bytes)) {
        add(&account->inodes.released, space.inodes);
        return ESK_ERR_AGAIN;
    }
    return ESK_OK;
}

void esk_account_claim(struct esk_account *account, struct esk_space space) {
    add(&account->bytes.claimed, space.bytes);
    add(&account->inodes.claimed, space.inodes);
}

void esk_account_release(struct esk_account *account, struct esk_space space) {
    add(&account->bytes.released, space.bytes);
    add(&account->inodes.released, space.inodes);
}

bool esk_account_is_short(struct esk_account *account) {
    return atomic_load(&account->is_short);
}

uint64_t esk_account_lacking_inodes(struct esk_account *account) {
    return atomic_load(&account->lacking_inodes);
}

void esk_account_count_spare_inodes(struct esk_account *account, int64_t count) {
    add(&account->spare_inodes, (uint64_t)count);
}

bool esk_account_is_stale(struct esk_account *account) {
    return atomic_load(&account->bytes.claimed) > atomic_load(&account->stale_bytes);
}

uint64_t esk_account_grant_bytes(const struct esk_storage *storage, uint32_t leader_count) {
    struct resource *bytes = &storage->account->bytes;
    uint64_t room = excess(atomic_load(&bytes->limit), atomic_load(&bytes->claimed));
    uint64_t blocked = esk_ballast_step_bytes(storage->ballast) / ESK_BLOCKED_SHARE;
    return (room / GRANTED_SHARE + blocked) / ESK_MAX(leader_count, 1u) + 1;
}

uint64_t esk_account_largest_batch(const struct esk_storage *storage) {
    struct esk_account *account = storage->account;
    uint64_t limit = atomic_load(&account->bytes.limit) + esk_pool_free_bytes(storage->pool) +
                     esk_ballast_surplus(storage->ballast);
    uint64_t room = excess(limit, atomic_load(&account->bytes.claimed) +
                                      esk_ballast_step_bytes(storage->ballast) / RESUME_SHARE);
    return room > 0 && inodes_lacking_for(account, 0) == 0
               ? esk_ballast_largest_batch(storage->ballast, room)
               : 1;
}

uint64_t esk_storage_writable_bytes(const struct esk_storage *storage) {
    struct esk_account *account = storage->account;
    return excess(atomic_load(&account->exhausted_bytes), atomic_load(&account->bytes.released));
}

/* --- Measuring the disk --- */

static uint64_t outstanding(struct resource *resource) {
    uint64_t released = atomic_load(&resource->released);
    return atomic_load(&resource->claimed) - released;
}

struct esk_space esk_account_watermark(const struct esk_storage *storage) {
    struct esk_account *account = storage->account;
    return (struct esk_space){outstanding(&account->bytes) + esk_ballast_lacking(storage->ballast),
                              outstanding(&account->inodes)};
}

/* A disk that cannot be measured counts as unlimited, and only the ballast protects it. */
static struct esk_space free_space(const struct esk_storage *storage) {
    const struct esk_probe *probe = storage->account->probe;
    uint64_t inodes = probe != nullptr ? probe->free_inodes(storage->folder) : UNLIMITED;
    uint64_t bytes = 0, total_bytes = 0;
    enum esk_err err =
        esk_path_space(storage->platform, storage->folder, &bytes, &total_bytes, nullptr);
    return (struct esk_space){err == ESK_OK && total_bytes > 0 ? ESK_MIN(bytes, UNLIMITED)
                                                               : UNLIMITED,
                              ESK_MIN(inodes, UNLIMITED)};
}

struct esk_space esk_account_measure(const struct esk_storage *storage) {
    struct esk_account *account = storage->account;
    struct esk_space limit = {atomic_load(&account->bytes.released),
                              atomic_load(&account->inodes.released)};
    uint64_t lacking_bytes = esk_ballast_lacking(storage->ballast);
    const struct esk_space unused = free_space(storage);
    uint64_t ballast_bytes = esk_ballast_step_bytes(storage->ballast) +
                             esk_ballast_surplus(storage->ballast) - lacking_bytes;
    atomic_store(&account->exhausted_bytes,
                 limit.bytes + unused.bytes + ballast_bytes + esk_pool_free_bytes(storage->pool));
    limit.bytes += excess(unused.bytes, lacking_bytes);
    limit.inodes += unused.inodes;
    atomic_store(&account->bytes.limit, limit.bytes);
    atomic_store(&account->inodes.limit, limit.inodes);
    uint64_t claimed_bytes = atomic_load(&account->bytes.claimed);
    const struct esk_space room = {excess(limit.bytes, claimed_bytes),
                                   excess(limit.inodes, atomic_load(&account->inodes.claimed))};
    atomic_store(&account->stale_bytes, claimed_bytes + room.bytes / STALE_SHARE);
    return room;
}

static bool fits(const struct esk_storage *storage, struct esk_space needed,
                 struct esk_space room) {
    return needed.bytes < room.bytes && inodes_lacking_for(storage->account, needed.inodes) == 0;
}

enum esk_err esk_account_update(const struct esk_storage *storage, uint64_t batch_bytes,
                                struct esk_space files, struct esk_error *error) {
    struct esk_ballast *ballast = storage->ballast;
    struct esk_space needed = {files.bytes + batch_bytes + esk_ballast_growth(ballast, batch_bytes),
                               files.inodes};
    if (atomic_load(&storage->account->is_short)) {
        needed.bytes += esk_ballast_step_bytes(ballast) / RESUME_SHARE;
    }
    struct esk_space room = esk_account_measure(storage);
    if (!fits(storage, needed, room)) {
        esk_pool_empty(storage->pool);
        enum esk_err err = esk_ballast_shrink(ballast, error);
        if (err != ESK_OK) {
            return err;
        }
        room = esk_account_measure(storage);
    }
    if (!fits(storage, needed, room) && storage->reclaim != nullptr &&
        storage->reclaim(storage->reclaim_context)) {
        room = esk_account_measure(storage);
    }
    const bool is_short = !fits(storage, needed, room);
    atomic_store(&storage->account->lacking_inodes,
                 inodes_lacking_for(storage->account, needed.inodes));
    atomic_store(&storage->account->is_short, is_short);
    if (is_short) {
        return esk_fail(error, ESK_ERR_NO_SPACE,
                        "%s has only %" PRIu64 " bytes and %" PRIu64 " inodes above the watermark",
                        storage->folder, room.bytes, room.inodes);
    }
    uint64_t more = esk_ballast_wanted(ballast);
    if (more < batch_bytes || esk_ballast_growth(ballast, more) > room.bytes / STALE_SHARE) {
        more = batch_bytes;
    }
    bool grows = esk_ballast_growth(ballast, more) > 0;
    enum esk_err err = esk_storage_grow_ballast(storage, more, error);
    if (grows) {
        esk_account_measure(storage);
    }
    return err;
}

uint64_t esk_account_claim_copy(const struct esk_storage *storage, uint64_t bytes) {
    if (esk_account_measure(storage).bytes < bytes && esk_pool_empty(storage->pool) > 0) {
        esk_account_measure(storage);
    }
    if (bytes == 0 || try_claim(&storage->account->bytes, bytes)) {
        return 0;
    }
    /* The disk may be below the watermark already, or another claim may have ended just now. */
    uint64_t needed_bytes = esk_account_watermark(storage).bytes + bytes;
    return excess(needed_bytes, free_space(storage).bytes + 1) + 1;
}
