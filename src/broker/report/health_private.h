/* SPDX-License-Identifier: Apache-2.0 */
/* The parts of a health query. They run in the loop of the shard where the query began. */
#pragma once

#include "base/map.h"
#include "broker/report/health_query.h"
#include "observe/limit_table.h"

#define ESKI_NAMED_TOPICS_MAX 3

/* The partitions that have one condition as their worst. */
struct eski_affected {
    struct esk_u64_map topics;             /* The set of their topics' ids. */
    uint32_t partitions, topic_partitions; /* These topics' affected partitions, and all of them. */
    char *names[ESKI_NAMED_TOPICS_MAX];
    size_t name_count;
    bool has_catalogue, has_offsets;
};

struct eski_health_job {
    struct esk_mail mail;
    struct esk_broker_shard *home;
    struct esk_health_query *query;
    uint64_t next_group;
    struct esk_cluster_overview overview;
    struct eski_affected affected[ESK_PARTITION_CONDITIONS];
    /* Some partition does not regain its majority from just any one of the nodes that are down. */
    bool needs_certain_nodes;
};

/* diagnosis.c: sets the query's texts and problems from its health and the finished overview. */
void eski_diagnose(const struct eski_health_job *job);
/* warnings.c: adds the problems that stuck_after_ms asks for, and then calls the query's `done`. */
void eski_warnings_collect(struct esk_broker_shard *home, struct esk_health_query *query,
                           bool asks_coordinators);

/* The checks for warnings run concurrently in the home shard. Each is a row of checks_table in
 * warnings.c, adds its cases to query->problems, and then calls eski_check_end once. */
struct eski_checks {
    struct esk_broker_shard *home;
    struct esk_health_query *query;
    unsigned running_count;
};
/* `error` is nullptr unless the check has failed, which the status then reports. */
void eski_check_end(struct eski_checks *checks, const struct esk_error *error);

/* Warns if the usage is above the limit's warn_percent, and returns whether it did. */
bool eski_warn_of_limit(struct esk_problems *problems, enum esk_limit limit, uint64_t used,
                        uint64_t max, const char *subject, const char *group);

void eski_check_clients(struct eski_checks *checks);      /* client_warnings.c */
void eski_check_groups(struct eski_checks *checks);       /* group_warnings.c */
void eski_check_transactions(struct eski_checks *checks); /* transaction_warnings.c */
void eski_check_nodes(struct eski_checks *checks);        /* node_warnings.c */
