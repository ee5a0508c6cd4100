/* SPDX-License-Identifier: Apache-2.0 */
/* The fixture for the storage tests: a storage with a ballast and a pool on the fake disk. */
#pragma once

#include "model/record_batch.h"
#include "storage/segment/segment_private.h"
#include "storage/space/ballast.h"
#include "storage/space/pool.h"
#include "support/platform/fake_disk.h"

struct fixture {
    struct fake_disk disk;
    struct esk_storage storage;
    struct esk_error error;
};

/* Creates the ballast, the pool and the disk scheduler of a storage whose groups are in
 * /data/groups. The idle window has 64 KiB. A readahead needs workers, so the caller adds it. */
void storage_start(struct esk_storage *storage, struct fake_disk *disk, uint64_t pool_bytes);

void storage_stop(struct esk_storage *storage);

struct fixture *fixture_create(uint64_t pool_bytes);

void fixture_destroy(struct fixture *fixture);

/* Writes a batch that has only the header fields that storage reads, followed by `fill` bytes.
 * Returns its size. */
size_t fake_batch(uint8_t *at, uint64_t offset, uint32_t records, size_t fill,
                  int64_t timestamp_ms);
