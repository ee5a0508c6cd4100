/* SPDX-License-Identifier: Apache-2.0 */
/* Runs the checks for the problems that the overview of the cluster does not show. */
#include "broker/report/health_private.h"

#include <stdcountof.h>
#include <stdlib.h>

static const struct {
    void (*start)(struct eski_checks *checks);
    bool asks_coordinators;
} checks_table[] = {
    {eski_check_groups, true},
    {eski_check_transactions, true},
    {eski_check_nodes, false},
    {eski_check_clients, true},
};

void eski_check_end(struct eski_checks *checks, const struct esk_error *error) {
    struct esk_health_query *query = checks->query;
    if (error != nullptr) {
        esk_problems_add(&query->problems, ESK_REASON_CLIENTS_UNCHECKED,
                         &(struct esk_problem_values){.detail = error->text});
    }
    if (--checks->running_count == 0) {
        free(checks);
        query->done(query);
    }
}

void eski_warnings_collect(struct esk_broker_shard *home, struct esk_health_query *query,
                           bool asks_coordinators) {
    struct eski_checks *checks = esk_alloc(sizeof(*checks));
    *checks = (struct eski_checks){.home = home, .query = query, .running_count = 1};
    for (size_t i = 0; i < countof(checks_table); i++) {
        if (asks_coordinators || !checks_table[i].asks_coordinators) {
            checks->running_count++;
            checks_table[i].start(checks);
        }
    }
    eski_check_end(checks, nullptr);
}
