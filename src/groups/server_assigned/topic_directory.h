/* SPDX-License-Identifier: Apache-2.0 */
/* A snapshot of the topic list for helper threads, which must not read the catalogue. A directory
 * is immutable once it has been filled, so any thread may retain and read it. */
#pragma once

#include "catalogue/catalogue.h"

struct esk_listed_topic {
    uint64_t id;
    uint32_t partition_count;
    struct esk_slice name;
    struct esk_uuid uuid;
    bool is_internal; /* The topic is not in the catalogue, and "*" or ".*" does not cover it. */
};

struct esk_topic_directory {
    struct esk_map by_name; /* The values are struct esk_listed_topic. */
    struct esk_u64_map by_id;
    uint64_t fingerprint; /* A hash of the topics' ids and partition counts; never 0. */
    atomic_uint references;
    struct esk_arena arena;
};

/* Returns an empty directory with one reference. */
struct esk_topic_directory *esk_topic_directory_create(void);
void esk_topic_directory_add(struct esk_topic_directory *directory, struct esk_listed_topic topic);
static inline struct esk_topic_directory *
esk_topic_directory_retain(struct esk_topic_directory *directory) {
    directory->references++;
    return directory;
}
void esk_topic_directory_release(struct esk_topic_directory *directory); /* Accepts nullptr. */
/* Rebuilds *directory, which may be nullptr, unless it already matches the catalogue's serving
 * topics and `internal`, which is one more topic or nullptr. */
void esk_topic_directory_refresh(struct esk_topic_directory **directory,
                                 const struct esk_catalogue *catalogue,
                                 const struct esk_listed_topic *internal);

/* Encodes a partition set as a classic consumer assignment. Topics that are not in the directory
 * are omitted. */
struct esk_slice esk_topic_directory_assignment(const struct esk_topic_directory *directory,
                                                struct esk_slice partition_set,
                                                struct esk_arena *arena);
