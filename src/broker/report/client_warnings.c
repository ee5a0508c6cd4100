/* SPDX-License-Identifier: Apache-2.0 */
/* Warns of clients that keep being refused, or that are throttled most of the time. A client gets
 * one warning of each kind, for its worst error. The clients of a node that does not respond are
 * left out, because that node is a problem of its own. */
#include "base/min_max.h"
#include "broker/report/clients/advice.h"
#include "broker/report/clients/listing.h"
#include "broker/report/health_private.h"

#include <stdlib.h>

struct job {
    struct eski_checks *checks;
    struct esk_clients_listing listing;
};

/* The instances of one application have many addresses, and must not fill the status. */
static bool is_same_case(const struct esk_clients_row *one, const struct esk_clients_error_row *a,
                         const struct esk_clients_row *other,
                         const struct esk_clients_error_row *b) {
    return strcmp(one->stem, other->stem) == 0 && strcmp(one->user, other->user) == 0 &&
           strcmp(a->kind, b->kind) == 0 && strcmp(a->topic, b->topic) == 0 &&
           strcmp(a->group, b->group) == 0;
}

static const struct esk_clients_error_row *lasting_error(const struct esk_clients_row *row,
                                                         uint64_t lasting_ms) {
    for (size_t i = 0; i < row->error_count; i++) {
        if (esk_clients_error_lasts(&row->errors[i], lasting_ms)) {
            return &row->errors[i];
        }
    }
    return NULL;
}

static void warn_of_refusals(struct esk_problems *problems, const struct esk_clients_row *row,
                             const struct esk_clients_error_row *error, uint64_t address_count) {
    struct esk_buffer cause = {0}, effect = {0}, remedy = {0};
    esk_clients_explain_error(&cause, row, error);
    esk_clients_describe_effect(&effect, error);
    esk_clients_advise_on_error(&remedy, row, error);
    const struct esk_problem_values values = {.detail = esk_problem_text(&cause),
                                              .outcome = esk_problem_text(&effect),
                                              .advice = esk_problem_text(&remedy),
                                              .count = address_count};
    esk_problems_add_case(problems, ESK_REASON_CLIENT_REFUSED,
                          ESK_MAX(error->records, error->count), &values);
    esk_buffer_fini(&cause);
    esk_buffer_fini(&effect);
    esk_buffer_fini(&remedy);
}

static void check_refusals(struct esk_problems *problems, const struct esk_clients_rows *clients,
                           uint64_t lasting_ms) {
    const struct esk_clients_error_row **errors =
        esk_alloc_zeroed(clients->count + 1, sizeof(const void *));
    for (size_t i = 0; i < clients->count; i++) {
        errors[i] = lasting_error(&clients->rows[i], lasting_ms);
    }
    for (size_t i = 0; i < clients->count; i++) {
        uint64_t address_count = 1;
        for (size_t k = i + 1; errors[i] != NULL && k < clients->count; k++) {
            if (errors[k] != NULL &&
                is_same_case(&clients->rows[i], errors[i], &clients->rows[k], errors[k])) {
                errors[k] = NULL;
                address_count++;
            }
        }
        if (errors[i] != NULL) {
            warn_of_refusals(problems, &clients->rows[i], errors[i], address_count);
        }
    }
    free((void *)errors);
}

static void on_listed(struct esk_clients_listing *listing) {
    struct job *job = ESK_CONTAINER(listing, struct job, listing);
    struct esk_health_query *query = job->checks->query;
    uint64_t lasting_ms = ESK_MIN(query->stuck_after_ms, ESK_CLIENTS_LASTING_MS);
    check_refusals(&query->problems, &listing->clients, lasting_ms);
    for (size_t i = 0; i < listing->clients.count; i++) {
        const struct esk_clients_row *row = &listing->clients.rows[i];
        if (esk_clients_throttling_lasts(row, lasting_ms)) {
            struct esk_buffer cause = {0};
            esk_clients_explain_throttling(&cause, row);
            esk_problems_add_case(&query->problems, ESK_REASON_CLIENT_THROTTLED,
                                  esk_clients_throttled_percent(row),
                                  &(struct esk_problem_values){.detail = esk_problem_text(&cause)});
            esk_buffer_fini(&cause);
        }
    }
    esk_arena_fini(&listing->arena);
    eski_check_end(job->checks, NULL);
    free(job);
}

void eski_check_clients(struct eski_checks *checks) {
    struct job *job = esk_alloc_zeroed(1, sizeof(*job));
    job->checks = checks;
    job->listing.query =
        (struct esk_clients_query){.only_troubled = true, .limit = ESK_CLIENTS_ROWS_MAX};
    job->listing.done = on_listed;
    esk_broker_list_clients(checks->home, &job->listing);
}
