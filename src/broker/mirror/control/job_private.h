/* SPDX-License-Identifier: Apache-2.0 */
/* One running struct esk_mirror_operation, in the loop of the shard that began it. */
#pragma once

#include "broker/metadata/catalogue_barrier.h"
#include "broker/mirror/control/leader.h"
#include "broker/mirror/control/table_private.h"
#include "broker/source/credentials.h"

struct eski_mirror_job {
    struct esk_broker_shard *shard;
    struct esk_mirror_operation *operation;
    uint64_t mirror_id; /* 0 for a creation. */
    uint64_t started_ns;
    struct eski_mirror_table table;
    size_t next; /* The table's row at which a deletion or a verification continues. */
    struct esk_timer timer;
    struct esk_catalogue_barrier barrier;
    struct esk_change change;
    struct eski_mirror_switch fail_over;
    struct esk_mirror_control_call call;
    struct esk_rpc_round reports;
    struct esk_buffer topics, groups, acls; /* The lists of the entry that is being decided. */
    size_t acl_count;
    /* The credentials file, which is read if a definition changes where its secrets go. */
    const char *file_name;
    struct esk_source_credentials file;
    struct esk_error file_error;
    struct esk_mail loading;
};

/* Completes the operation and frees the job. `error` is read unless `err` is ESK_OK. */
void eski_mirror_job_end(struct eski_mirror_job *job, enum esk_err err,
                         const struct esk_error *error);
/* Lists the chosen topics in the job's table. On failure, ends the job and returns false. */
bool eski_mirror_job_list(struct eski_mirror_job *job);
/* Completes a fail-over with the mirror's status, once its partitions accept writes. */
void eski_mirror_job_report(struct eski_mirror_job *job);
/* Settles the commits on the table's topics for a fail-over. Ends the job, or calls `done`. */
void eski_mirror_choose_offsets(struct eski_mirror_job *job,
                                void (*done)(struct eski_mirror_job *job));

void eski_mirror_define(struct eski_mirror_job *job);
void eski_mirror_delete(struct eski_mirror_job *job);
void eski_mirror_describe(struct eski_mirror_job *job);
void eski_mirror_list(struct eski_mirror_job *job);
void eski_mirror_promote(struct eski_mirror_job *job);
void eski_mirror_fail_over(struct eski_mirror_job *job);
void eski_mirror_verify(struct eski_mirror_job *job);
