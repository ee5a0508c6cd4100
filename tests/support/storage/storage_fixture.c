/* SPDX-License-Identifier: Apache-2.0 */
/* Sets up a storage on the fake disk, and makes batches for it. */
#include "support/storage/storage_fixture.h"

#include "platform/disk_scheduler.h"
#include "platform/huge_page.h"
#include "storage/space/account.h"

void storage_start(struct esk_storage *storage, struct fake_disk *disk, uint64_t pool_bytes) {
    static const struct esk_disk_sizes sizes = {.unit_bytes = 16u << 10,
                                                .chunk_bytes = ESK_HUGE_PAGE_BYTES};
    struct esk_error error;
    *storage = (struct esk_storage){
        .platform = &disk->platform,
        .folder = "/data/groups",
        .ballast = esk_ballast_create(&disk->platform, "/data/reserve", 64, 1024),
        .account = esk_account_create(nullptr),
        .scheduler = esk_disk_scheduler_create(&disk->platform, &sizes),
    };
    enum esk_err err =
        esk_pool_create(&disk->platform, "/data/pool", pool_bytes, &storage->pool, &error);
    ESK_ASSERT(err == ESK_OK);
}

void storage_stop(struct esk_storage *storage) {
    esk_pool_destroy(storage->pool);
    esk_ballast_destroy(storage->ballast);
    esk_account_destroy(storage->account);
    esk_disk_scheduler_destroy(storage->scheduler);
}

struct fixture *fixture_create(uint64_t pool_bytes) {
    struct fixture *fixture = esk_alloc_zeroed(1, sizeof(*fixture));
    fake_disk_init(&fixture->disk);
    storage_start(&fixture->storage, &fixture->disk, pool_bytes);
    return fixture;
}

void fixture_destroy(struct fixture *fixture) {
    storage_stop(&fixture->storage);
    fake_disk_fini(&fixture->disk);
    free(fixture);
}

size_t fake_batch(uint8_t *at, uint64_t offset, uint32_t records, size_t fill,
                  int64_t timestamp_ms) {
    size_t size = ESK_BATCH_HEADER_BYTES + fill;
    memset(at, (int)(offset % 251) + 1, size);
    esk_store_u64(at + ESK_BATCH_AT_BASE_OFFSET, offset);
    esk_store_u32(at + ESK_BATCH_AT_LENGTH, (uint32_t)(size - ESK_BATCH_LENGTH_BYTES));
    at[ESK_BATCH_AT_MAGIC] = ESK_BATCH_MAGIC;
    esk_store_u32(at + ESK_BATCH_AT_LAST_DELTA, records - 1);
    esk_store_u64(at + ESK_BATCH_AT_MAX_TIMESTAMP, (uint64_t)timestamp_ms);
    return size;
}
