/* SPDX-License-Identifier: Apache-2.0 */
/* Warns of clients that keep being refused, are throttled most of the
 * time, or do not reach an advertised address. A client gets one warning of each kind, for its
 * worst error. The clients of a node that does not respond are left out, because that node is a
 * problem of its own. */
#include "base/min_max.h"
#include "broker/core/broker_private.h"
#include "broker/report/clients/advice.h"
#include "broker/report/clients/listing.h"
#include "broker/report/health_private.h"

#include <stdlib.h>

struct job {
    struct eski_checks *checks;
    struct esk_clients_listing listing; /* The clients in trouble. */
    struct esk_clients_listing all;     /* Listed only to see whether a crash loop has ended. */
};

struct refusal {
    const struct esk_clients_row *row;
    const struct esk_clients_error_row *error; /* nullptr once it is counted with an earlier one. */
};

/* The instances of one application have many addresses, and must not fill the status. */
static bool is_same_case(const struct esk_clients_row *one, const struct esk_clients_error_row *a,
                         const struct esk_clients_row *other,
                         const struct esk_clients_error_row *b) {
    return strcmp(one->stem, other->stem) == 0 && strcmp(one->user, other->user) == 0 &&
           strcmp(a->kind, b->kind) == 0 && strcmp(a->topic, b->topic) == 0 &&
           strcmp(a->group, b->group) == 0;
}

static const char *null_if_others(const char *name) {
    return strcmp(name, ESK_CLIENTS_OTHERS) != 0 ? name : nullptr;
}

/* The result points into `id`. */
static struct esk_problem_objects about_client(const struct esk_clients_row *row,
                                               struct esk_buffer *id) {
    esk_clients_append_id(id, row);
    return (struct esk_problem_objects){
        .client_id = esk_problem_text(id), .user = row->user, .address = row->address};
}

static struct esk_problem_objects about_error(const struct esk_clients_row *row,
                                              const struct esk_clients_error_row *error,
                                              struct esk_buffer *id) {
    struct esk_problem_objects about = about_client(row, id);
    about.topic = null_if_others(error->topic);
    about.group = null_if_others(error->group);
    return about;
}

/* Counts the warning as silenced, and returns true, if a silence hides it. */
static bool count_if_silenced(const struct job *job, enum esk_reason reason,
                              struct esk_problem_objects about) {
    bool is_silenced =
        esk_warning_is_silenced(&job->checks->home->catalogue.silences, reason, &about);
    job->checks->query->problems.by_reason[reason].silenced_count += is_silenced;
    return is_silenced;
}

/* Failed handshakes have no client id, so those of one address may come from several clients. Each
 * kind is therefore a refusal of its own. */
static void append_refusals(const struct job *job, const struct esk_clients_row *row,
                            uint64_t lasting_ms, struct esk_buffer *out) {
    const struct esk_clients_rows *all = &job->all.clients;
    struct esk_buffer id = {0};
    bool has_worst = false;
    for (size_t i = 0; i < row->error_count; i++) {
        const struct esk_clients_error_row *error = &row->errors[i];
        bool is_handshake = strcmp(error->operation, ESK_CLIENTS_HANDSHAKE) == 0;
        if (has_worst && !is_handshake) {
            continue;
        }
        bool goes_on =
            esk_clients_error_lasts(error, lasting_ms) ||
            (esk_clients_error_recurs(error) && !esk_clients_has_recovered(row, error, all));
        id.size = 0;
        if (goes_on &&
            !count_if_silenced(job, ESK_REASON_CLIENT_REFUSED, about_error(row, error, &id))) {
            esk_buffer_append(out, &(struct refusal){row, error}, sizeof(struct refusal));
            has_worst |= !is_handshake;
        }
    }
    esk_buffer_fini(&id);
}

static void warn_of_refusals(struct esk_problems *problems, const struct esk_clients_row *row,
                             const struct esk_clients_error_row *error, uint64_t address_count) {
    struct esk_buffer cause = {0}, effect = {0}, remedy = {0}, id = {0};
    struct esk_problem_objects about = about_error(row, error, &id);
    esk_clients_explain_error(&cause, row, error);
    esk_clients_describe_effect(&effect, error);
    esk_clients_advise_on_error(&remedy, row, error);
    const struct esk_problem_values values = {.detail = esk_problem_text(&cause),
                                              .outcome = esk_problem_text(&effect),
                                              .advice = esk_problem_text(&remedy),
                                              .count = address_count,
                                              .about = about};
    esk_problems_add_case(problems, ESK_REASON_CLIENT_REFUSED,
                          ESK_MAX(error->records, error->count), &values);
    esk_buffer_fini(&cause);
    esk_buffer_fini(&effect);
    esk_buffer_fini(&remedy);
    esk_buffer_fini(&id);
}

static void check_refusals(const struct job *job, uint64_t lasting_ms) {
    struct esk_problems *problems = &job->checks->query->problems;
    const struct esk_clients_rows *clients = &job->listing.clients;
    struct esk_buffer found = {0};
    for (size_t i = 0; i < clients->count; i++) {
        append_refusals(job, &clients->rows[i], lasting_ms, &found);
    }
    struct refusal *refusals = (void *)found.data;
    size_t count = found.size / sizeof(*refusals);
    for (size_t i = 0; i < count; i++) {
        const struct refusal *first = &refusals[i];
        uint64_t address_count = 1;
        for (size_t k = i + 1; first->error != nullptr && k < count; k++) {
            if (refusals[k].error != nullptr &&
                is_same_case(first->row, first->error, refusals[k].row, refusals[k].error)) {
                refusals[k].error = nullptr;
                address_count++;
            }
        }
        if (first->error != nullptr) {
            warn_of_refusals(problems, first->row, first->error, address_count);
        }
    }
    esk_buffer_fini(&found);
}

/* Names the client that has for the longest time been sent to the node in vain. */
static void check_address(const struct job *job, uint32_t node) {
    const struct esk_broker_shard *home = job->checks->home;
    struct esk_health_query *query = job->checks->query;
    const struct esk_unreached *worst = nullptr;
    uint64_t longest_ms = ESK_MIN(query->stuck_after_ms, ESK_CLIENTS_WINDOW_MS) / 10;
    for (size_t i = 0; i < job->listing.unreached.count; i++) {
        const struct esk_unreached *each = &job->listing.unreached.items[i];
        const struct esk_problem_objects about = {.client_id = each->client_id,
                                                  .address = each->host};
        if (each->node == node && each->is_warning && each->futile_ms > longest_ms &&
            !count_if_silenced(job, ESK_REASON_KAFKA_ADDRESS_UNREACHED, about)) {
            worst = each;
            longest_ms = each->futile_ms;
        }
    }
    if (worst == nullptr ||
        esk_node_set_has(&query->health.reasons[ESK_REASON_KAFKA_ADDRESS_SHARED].nodes, node)) {
        return;
    }
    struct esk_buffer client = {0};
    const struct esk_node_label label = esk_broker_node_label(home, node);
    const struct esk_time_in_words time = esk_time_in_words(longest_ms);
    const struct esk_problem_values values = {
        .subject = esk_broker_is_standalone(home) ? "the broker" : label.text,
        .detail = esk_client_in_words(esk_slice_text(worst->client_id), esk_slice_text(worst->host),
                                      &client),
        .figure = worst->address,
        .time = time.text,
        .about = {.client_id = worst->client_id, .address = worst->host}};
    esk_problems_add_case(&query->problems, ESK_REASON_KAFKA_ADDRESS_UNREACHED, longest_ms,
                          &values);
    esk_buffer_fini(&client);
}

static void warn_of_throttling(const struct job *job, const struct esk_clients_row *row) {
    struct esk_buffer cause = {0}, id = {0};
    esk_clients_explain_throttling(&cause, row);
    const struct esk_problem_values values = {.detail = esk_problem_text(&cause),
                                              .about = about_client(row, &id)};
    if (!count_if_silenced(job, ESK_REASON_CLIENT_THROTTLED, values.about)) {
        esk_problems_add_case(&job->checks->query->problems, ESK_REASON_CLIENT_THROTTLED,
                              esk_clients_throttled_percent(row), &values);
    }
    esk_buffer_fini(&id);
    esk_buffer_fini(&cause);
}

static void on_all_listed(struct esk_clients_listing *all) {
    struct job *job = ESK_CONTAINER(all, struct job, all);
    struct esk_clients_listing *listing = &job->listing;
    struct esk_health_query *query = job->checks->query;
    uint64_t lasting_ms = ESK_MIN(query->stuck_after_ms, ESK_CLIENTS_LASTING_MS);
    check_refusals(job, lasting_ms);
    for (size_t i = 0; i < listing->clients.count; i++) {
        const struct esk_clients_row *row = &listing->clients.rows[i];
        if (esk_clients_throttling_lasts(row, lasting_ms)) {
            warn_of_throttling(job, row);
        }
    }
    struct esk_node_view nodes[ESK_NODES_MAX];
    uint32_t node_count = esk_broker_nodes(job->checks->home, nodes);
    for (uint32_t i = 0; i < node_count; i++) {
        check_address(job, nodes[i].id);
    }
    esk_arena_fini(&all->arena);
    esk_arena_fini(&listing->arena);
    eski_check_end(job->checks, nullptr);
    free(job);
}

static void on_listed(struct esk_clients_listing *listing) {
    struct job *job = ESK_CONTAINER(listing, struct job, listing);
    bool has_recurring = false;
    for (size_t i = 0; i < listing->clients.count; i++) {
        for (size_t e = 0; e < listing->clients.rows[i].error_count; e++) {
            has_recurring |= esk_clients_error_recurs(&listing->clients.rows[i].errors[e]);
        }
    }
    job->all.query.limit = ESK_CLIENTS_ROWS_MAX;
    job->all.done = on_all_listed;
    if (has_recurring) {
        esk_broker_list_clients(job->checks->home, &job->all);
    } else {
        on_all_listed(&job->all);
    }
}

void eski_check_clients(struct eski_checks *checks) {
    struct job *job = esk_alloc_zeroed(1, sizeof(*job));
    job->checks = checks;
    job->listing.query =
        (struct esk_clients_query){.only_troubled = true, .limit = ESK_CLIENTS_ROWS_MAX};
    job->listing.done = on_listed;
    esk_broker_list_clients(checks->home, &job->listing);
}
