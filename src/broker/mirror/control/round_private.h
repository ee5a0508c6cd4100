/* SPDX-License-Identifier: Apache-2.0 */
/* A metadata round of one mirror, in shard 0 of the catalogue's leader. round.c lists its steps. A
 * promotion is a round with further steps, which ends at its first error. */
#pragma once

#include "broker/mirror/control/patterns.h"
#include "broker/mirror/control/table_private.h"
#include "broker/mirror/step.h"
#include "broker/source/source.h"

#define ESKI_NO_TOPIC                                                                              \
    "the source shows no topic that matches the mirror's patterns; check them, and that the "      \
    "mirror's user may describe the topics"

typedef struct esk_kafka_metadata_response_metadata_response_topic eski_source_topic;

/* A call of the current step, in the round's arena. It is released when the step ends. */
struct eski_round_call {
    struct esk_source_call call;
    struct eski_round *round;
    struct esk_link link;
    void (*respond)(struct eski_round_call *call); /* Runs only if there is a response. */
};

struct eski_round {
    /* The creator zeroes the round, and sets the members up to `done`. Of `step`, it sets the
     * shard, the mirror, the source and is_final. */
    struct esk_mirror_step step;
    struct esk_slice chosen; /* The topics of a promotion; empty for all. */
    enum esk_mirror_offsets offsets;
    bool is_refresh;          /* A status request waits for the round. */
    bool is_dry_run;          /* The promotion continues after errors, and switches nothing. */
    uint64_t lag_deadline_ns; /* A promotion waits until then for the remaining records. */
    void (*done)(struct eski_round *round);

    struct esk_error error; /* The first error of any step. */
    bool is_transient;      /* Repeating the round at once may avoid that error. */
    bool has_new_partitions;
    bool sees_no_group; /* The source was asked, and has listed none. */
    struct esk_mirror_warnings warnings;
    bool has_pending_topics; /* The source has matching topics that are not copied yet. */
    uint64_t diverged_count; /* The promoted partitions that have new records on the source. */

    struct esk_arena arena;
    struct esk_mirror mirror; /* As it was when the round began. */
    struct esk_mirror_patterns topic_patterns, group_patterns;
    struct esk_timer timer;
    size_t next_step;
    unsigned holds; /* The unfinished calls and operations of the current step. */
    struct esk_link calls;
    bool is_cancelled;

    struct esk_source_call metadata_call;
    const struct esk_kafka_metadata_response *metadata; /* nullptr unless it is from the source. */
    struct esk_map source_topics; /* Maps a name to its eski_source_topic in `metadata`. */
    struct eski_mirror_table table;
    int64_t *ends;    /* The source's end for each of the table's rows; -1 if it was not read. */
    uint64_t ends_ns; /* When they were asked for. */
    /* Its keys name the groups with copied commits of which the source has said nothing yet. */
    struct esk_map unlisted_groups;
    /* Its keys name the source's groups that are no queues, or have a position in any topic. */
    struct esk_map used_groups;
    struct esk_buffer unused_queues;     /* The other groups with settings, as struct esk_slice. */
    struct esk_map committing_groups;    /* Its keys name the groups with commits on the topics. */
    struct esk_buffer groups;            /* An array of struct esk_mirrored_group. */
    struct eski_mirror_switch promotion; /* Has been submitted if its table is not nullptr. */
};

/* The mirror must exist. `done` runs in a later loop iteration, and calls eski_round_fini. */
void eski_round_start(struct eski_round *round);
/* Makes the round end soon. May be called repeatedly. */
void eski_round_cancel(struct eski_round *round);
void eski_round_fini(struct eski_round *round);

/* --- For the steps of this folder. Such a step ends when it has no holds and no calls left. --- */

void eski_round_release(struct eski_round *round); /* Gives up a hold. */
/* Records an error and warns of it. The step continues. */
[[gnu::format(printf, 3, 4)]]
void eski_round_fail(struct eski_round *round, enum esk_err err, const char *format, ...);
/* Warns of something that a promotion would leave behind, and refuses it unless it is forced. */
[[gnu::format(printf, 3, 4)]]
void eski_round_object(struct eski_round *round, enum esk_mirror_warning kind, const char *format,
                       ...);
/* Returns whether the round has an error after which it need not look for further ones. */
static inline bool eski_round_is_refused(const struct eski_round *round) {
    return round->step.is_final && !round->is_dry_run && round->error.code != ESK_OK;
}
void *eski_round_allocate(struct eski_round *round, size_t count, size_t size); /* Zeroes it. */
/* Sends a new or answered call, whose api, node, request and `respond` are set. */
void eski_round_send(struct eski_round *round, struct eski_round_call *call);
/* Returns the source's topic of which the local topic is the copy, or nullptr. */
const eski_source_topic *eski_round_original(const struct eski_round *round, uint64_t topic_id);

void eski_round_read_metadata(struct eski_round *round);
/* Also ends a mirror that has promoted topics and nothing left to copy. */
void eski_round_find_new_topics(struct eski_round *round);
void eski_round_mirror_topics(struct eski_round *round);
void eski_round_read_ends(struct eski_round *round);
void eski_round_await_copy(struct eski_round *round);
void eski_round_check_schema_ids(struct eski_round *round);
void eski_round_find_mirrored_groups(struct eski_round *round);
void eski_round_read_groups(struct eski_round *round);
void eski_round_read_unlisted_groups(struct eski_round *round);
void eski_round_find_unused_queues(struct eski_round *round);
void eski_round_mirror_queue_settings(struct eski_round *round);
void eski_round_mirror_commits(struct eski_round *round);
void eski_round_find_consumers(struct eski_round *round);
void eski_round_find_open_names(struct eski_round *round);
void eski_round_overwrite_commits(struct eski_round *round);
void eski_round_promote(struct eski_round *round);

/* Fails a promotion because the source's end has moved. */
void eski_round_fail_moved(struct eski_round *round, const struct esk_mirror_partition *row);
/* Sets *change to the settings that the copy of the described topic must have. Its `reset` has all
 * that follow the source. `own_lines` is the value of ESK_SETTINGS_CONFIG, or has nullptr data. */
void eski_round_translate_settings(
    struct eski_round *round,
    const struct esk_kafka_describe_configs_response_describe_configs_result *described,
    struct esk_slice own_lines, struct esk_topic_config_change *change);
