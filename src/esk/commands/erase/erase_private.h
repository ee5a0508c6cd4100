/* SPDX-License-Identifier: Apache-2.0 */
/* The state of `esk topic erase`. Functions that return int return an enum esk_exit.
 *
 * An erasure is defined by its cutoffs: the ends of the partitions when its first run began. A key
 * gets a tombstone only where its newest record is a value below the cutoff. A resumed run has the
 * same cutoffs, so it never deletes a value that has arrived after an earlier run's tombstone. */
#pragma once

#include "base/map.h"
#include "esk/http/retry.h"
#include "esk/output/key_format.h"

struct eski_erased_key {
    struct esk_slice bytes;
    const char *text; /* As the user wrote it. */
    uint64_t line;    /* Its line in --keys-file, or 0 for an argument. */
    bool is_found;
};

/* The records of one key in one partition. */
struct eski_key_place {
    const struct eski_erased_key *key;
    struct esk_slice stored_key; /* It differs from key->bytes if it has a schema. */
    uint32_t partition;
    uint64_t value_count; /* The values below the cutoff. */
    uint64_t last_offset;
    int64_t last_timestamp_ms;
    bool ends_in_value;
};

struct eski_erased_partition {
    uint64_t cutoff;
    uint64_t start, end; /* The offsets that this run searches. */
    uint64_t target;     /* Compaction up to here removes the older values. */
    uint64_t next_sequence;
};

struct eski_erase {
    struct esk_session *session;
    struct esk_retry retry;
    struct esk_arena arena;
    const char *topic;
    uint64_t topic_id; /* 0 until it is known. */
    bool is_resumed, is_compacted;
    int64_t retention_ms; /* -1 if it is unlimited. */
    struct eski_erased_key *keys;
    size_t key_count;
    struct eski_erased_partition *partitions; /* ESK_TOPIC_PARTITIONS_MAX entries. */
    uint32_t partition_count;
    struct eski_key_place **places; /* In the order of their partitions. */
    size_t place_count;
    uint64_t tombstone_count;
};

static inline bool eski_place_needs_tombstone(const struct eski_erase *erase,
                                              const struct eski_key_place *place) {
    return place->ends_in_value && place->last_offset < erase->partitions[place->partition].cutoff;
}

/* keys.c: reads the arguments and --keys-file, and drops repeated keys. */
int eski_erase_read_keys(struct eski_erase *erase);
/* Fails if the search suggests that the lines of --keys-file are the rows of a table. */
int eski_erase_refuse_rows(const struct eski_erase *erase);
/* search.c: finds the places, and raises the targets to cover earlier runs' tombstones. */
int eski_erase_search(struct eski_erase *erase);
/* tombstones.c: writes the tombstones that are needed, and raises the targets to cover them. */
int eski_erase_write_tombstones(struct eski_erase *erase);
/* Fails if the caller may not write to the topic. It writes nothing. */
int eski_erase_check_write_access(struct eski_erase *erase);
/* wait.c: checks that the broker and the caller's rights allow an erasure, and sets topic_id. */
int eski_erase_check(struct eski_erase *erase);
/* Has the nodes erase up to the targets, and waits for them. */
int eski_erase_wait(struct eski_erase *erase);
/* letters.c: names the partitions whose dead letters have values of the keys. */
int eski_erase_find_letters(struct eski_erase *erase, bool *has_letters);

/* --- report.c --- */

/* Warns about the keys that were not found, and those that have newer values. */
void eski_erase_warn_of_keys(const struct eski_erase *erase);
/* Prints what would be erased or, without compaction, when it expires. */
int eski_erase_print_plan(const struct eski_erase *erase);
int eski_erase_print_result(const struct eski_erase *erase);
