/* SPDX-License-Identifier: Apache-2.0 */
/* A shard's state for reads (read.c, read_file.c) and its list of open segment files. */
#pragma once

#include "base/list.h"
#include "partition/read.h"

struct eski_reads {
    struct esk_read_queue queue;
    bool is_impaired;      /* See esk_log_shard_set_impaired. */
    struct esk_tier *tier; /* This member and the next are nullptr without tiered storage. */
    struct esk_tier_cache *tier_cache;
};

struct eski_kept_files {
    struct esk_link recent; /* The segments with an open file, the least recently used first. */
    unsigned count;
};

/* The indexes that a shard has in memory (index_memory.c). */
struct eski_kept_indexes {
    /* The `stored` segments that have their index, the least recently used first. */
    struct esk_link loaded;
    uint64_t loaded_bytes;
    /* Those that have only an excerpt of their index, in the same order. */
    struct esk_link excerpts;
    uint64_t excerpt_bytes;
    uint64_t growing_bytes; /* The indexes of all other segments. */
};
