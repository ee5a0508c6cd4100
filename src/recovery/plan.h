/* SPDX-License-Identifier: Apache-2.0 */
/* The plan of a recovery says what each partition keeps and loses. An operator accepts a plan by
 * its id, which is a hash of its contents, so that the same command cannot accept another loss.
 * `esker recover` and `esk cluster accept-loss` print the same plan.
 *
 * A zeroed plan is empty. The order in which it is filled changes neither its text nor its id. The
 * functions are pure, and a plan has one owner. */
#pragma once

#include "base/memory.h"

struct esk_json_writer;

/* As the end of a lost range: nothing shows how far the log reached, or that it went on at all. */
#define ESK_PLAN_UNKNOWN_END UINT64_MAX
#define ESK_PLAN_ID_BYTES 17 /* 16 hexadecimal digits and a NUL. */

struct esk_plan_range {
    uint64_t start_offset, end_offset; /* The end is exclusive. */
};

/* A transaction whose marker the partition lacks, so that the recovery must choose its outcome. */
struct esk_plan_transaction {
    uint64_t producer_id;
    uint64_t first_offset;
};

struct esk_plan_partition {
    char *topic; /* A topic's name, "$offsets" or "$catalogue". */
    uint32_t number;
    struct esk_buffer kept, lost;   /* Of struct esk_plan_range; ascending and not adjacent. */
    struct esk_buffer transactions; /* Of struct esk_plan_transaction; ascending by offset. */
    /* Offsets that only later uploads have. Other partitions may lack their transactions' rest. */
    struct esk_buffer partial; /* Like `kept`. */
    /* The topic is compacted, and a lost record may have replaced or deleted a kept one. */
    bool revives_values;
};

struct esk_recovery_plan {
    struct esk_buffer partitions; /* Pointers to struct esk_plan_partition, by topic and number. */
    struct esk_buffer notes;      /* Pointers to texts, in alphabetical order. */
    uint64_t binding;             /* The sum of the hashes that esk_plan_bind has added. */
    /* The others are for `esker recover`, and the ids are borrowed. */
    const char *accepted_id; /* The id that the command was given, if any. */
    const char *required_id; /* The id that the run on the disk must arrive at. */
    bool may_lack_successor; /* Other clusters in the store could not be read. */
};

void esk_plan_fini(struct esk_recovery_plan *plan);

/* Returns the partition's part of the plan, which is added if necessary. The plan owns it. */
struct esk_plan_partition *esk_plan_partition(struct esk_recovery_plan *plan, const char *topic,
                                              uint32_t number);
/* Removes the topic's partitions, because it stays deleted. */
void esk_plan_remove_topic(struct esk_recovery_plan *plan, const char *topic);
/* These two add the offsets [start_offset, end_offset), and ignore an empty range. An offset that
 * is added as both is lost, so a caller may keep a whole log and then lose its holes. */
void esk_plan_keep(struct esk_plan_partition *partition, uint64_t start_offset,
                   uint64_t end_offset);
void esk_plan_lose(struct esk_plan_partition *partition, uint64_t start_offset,
                   uint64_t end_offset);
/* Takes offsets off the lost ones, because another source has them. */
void esk_plan_regain(struct esk_plan_partition *partition, uint64_t start_offset,
                     uint64_t end_offset);
/* Takes offsets off the kept ones, because an earlier recovery has skipped them. */
void esk_plan_omit(struct esk_plan_partition *partition, uint64_t start_offset,
                   uint64_t end_offset);
void esk_plan_add_partial(struct esk_plan_partition *partition, uint64_t start_offset,
                          uint64_t end_offset);
void esk_plan_add_transaction(struct esk_plan_partition *partition,
                              struct esk_plan_transaction transaction);
/* Adds a sentence about something other than offsets. The id covers it, so it must not vary between
 * two runs on the same data. A repeated sentence is added once. */
[[gnu::format(printf, 2, 3)]]
void esk_plan_note(struct esk_recovery_plan *plan, const char *format, ...);
/* Makes the id depend on bytes that the plan does not show, such as the version of what it was made
 * from. If applying the plan changes those bytes, the id cannot be used twice. */
void esk_plan_bind(struct esk_recovery_plan *plan, const void *bytes, size_t size);

/* Returns a hash of the partitions' names and kept offsets. */
uint64_t esk_plan_hash_kept(const struct esk_recovery_plan *plan);
void esk_plan_id(const struct esk_recovery_plan *plan, char id[ESK_PLAN_ID_BYTES]);
/* Appends a table with a line for each partition, and then the notes. It does not show the id. */
void esk_plan_write_text(const struct esk_recovery_plan *plan, struct esk_buffer *text);
/* Writes the members "id", "partitions" and "notes" into an object that the caller has opened. */
void esk_plan_write_json(const struct esk_recovery_plan *plan, struct esk_json_writer *writer);
