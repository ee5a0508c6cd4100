/* SPDX-License-Identifier: Apache-2.0 */
/* A broker with --join that belongs to no cluster. It sends join requests to the listed nodes in
 * rounds, until a member admits it or, on the founder, until all agree to found a cluster. */
#include "broker/cluster/joining/join_private.h"

#include "base/time_units.h"
#include "broker/cluster/joining/founding.h"
#include "observe/progress.h"
#include "transport/join_request.h"

#include <stdlib.h>

/* How long a broker that is absent from its own list keeps sending join requests. A listed broker
 * has no limit, because a founding needs all listed nodes at the same time. */
#define TIMEOUT_MS 60000
/* The wait for the response to one join request. It is longer than the catalogue change that admits
 * the node may take. */
#define ANSWER_MS 7000
#define RETRY_MS 100
#define REMINDER_MS 10000 /* The interval at which an unchanged refusal is logged again. */

struct joining {
    struct esk_broker *broker;
    struct eski_founding founding;
    struct esk_join_port *port;
    struct eski_join_params params;
    bool is_done; /* The broker has its cluster and node id. */
    uint64_t deadline_ns, reminder_ns;
    struct esk_error logged; /* The refusal that was logged last. */
};

/* Answers another broker that has no cluster. The error makes that broker retry. */
static void answer_request(void *context, struct esk_slice bytes, struct esk_buffer *out) {
    struct joining *joining = context;
    struct eski_join_params request = {0};
    struct esk_error reason = {.text = "the node at this address cannot read the request to join; "
                                       "run the same release on both nodes"};
    struct esk_arena arena;
    esk_arena_init(&arena, 0);
    struct esk_serde serde = {.in = esk_reader(bytes), .arena = &arena};
    struct eski_join_response response = {
        .err = ESK_ERR_UNAVAILABLE,
        .text = reason.text,
        .offset_partitions = joining->broker->options.offset_partitions,
        .agrees = eski_join_params_serde(&serde, &request) &&
                  eski_founding_answer(&joining->founding, &request, &reason) == ESK_OK};
    if (response.agrees) {
        response.text = "that node is ready to found a cluster";
    }
    eski_join_response_serde(&(struct esk_serde){.out = out}, &response);
    esk_arena_fini(&arena);
}

static enum esk_err adopt_response(struct joining *joining,
                                   const struct eski_join_response *response,
                                   struct esk_error *error) {
    struct esk_broker *broker = joining->broker;
    if (joining->params.has_data && !esk_uuid_is_none(response->uuid.bytes)) {
        return esk_fail(error, ESK_ERR_CONFLICT,
                        "that node is a member of a cluster, but %.200s has a single broker's data "
                        "(as it does after a restore), and only an empty data directory can join. "
                        "Keep the old directories, and give an empty one to this node, or to all "
                        "other nodes",
                        broker->data_folder);
    }
    if (response->err != ESK_OK) {
        if (response->next_node > joining->params.first_later_id) {
            joining->params.first_later_id = response->next_node;
        }
        return response->agrees ? ESK_OK : esk_fail(error, response->err, "%s", response->text);
    }
    /* The promise may be newer than the request. */
    enum esk_err err = eski_promise_check(joining->founding.promise.cluster, response->uuid, error);
    if (err == ESK_OK) {
        broker->node = esk_replica_node(response->replica);
        broker->uuid = response->uuid;
        broker->catalogue_replica = response->replica;
        broker->options.offset_partitions = response->offset_partitions;
        joining->is_done = true;
    }
    return err;
}

/* Returns ESK_OK if the node at `address` has admitted this broker, or agrees to the founding. */
static enum esk_err request_join_at(struct joining *joining, const char *address,
                                    struct esk_error *error) {
    struct esk_buffer request = {0}, reply = {0};
    struct eski_join_response response = {0};
    struct esk_arena arena;
    esk_arena_init(&arena, 0);
    eski_join_params_serde(&(struct esk_serde){.out = &request}, &joining->params);
    enum esk_err err = esk_join_port_request(joining->port, address, esk_buffer_slice(&request),
                                             ANSWER_MS, &reply, error);
    if (err == ESK_OK) {
        struct esk_serde serde = {.in = esk_reader(esk_buffer_slice(&reply)), .arena = &arena};
        err = eski_join_response_serde(&serde, &response)
                  ? adopt_response(joining, &response, error)
                  : esk_fail(
                        error, ESK_ERR_VERSION,
                        "the response to the request to join is malformed; check that the address "
                        "is a node's cluster port, and that both nodes run the same release");
    }
    if (err != ESK_OK) {
        esk_wrap(error, "--join %s", address);
    }
    esk_arena_fini(&arena);
    esk_buffer_fini(&request);
    esk_buffer_fini(&reply);
    return err;
}

static bool is_final(const struct joining *joining, enum esk_err err) {
    return err == ESK_ERR_PERMISSION || err == ESK_ERR_VERSION || err == ESK_ERR_CONFLICT ||
           esk_monotonic_ns(joining->broker->options.platform) > joining->deadline_ns;
}

/* Asks each other listed node once. Returns ESK_OK if this broker was admitted or if all agree.
 * Otherwise returns a final error, or else the first refusal. */
static enum esk_err run_round(struct joining *joining, struct esk_error *error) {
    char *list = esk_text_copy(joining->founding.list), *rest = list;
    enum esk_err result = ESK_OK;
    unsigned asked = 0;
    joining->params.step = eski_founding_step(&joining->founding);
    joining->params.promised = joining->params.has_data ? joining->founding.own_cluster
                                                        : joining->founding.promise.cluster;
    for (const char *address; (address = strsep(&rest, ",")) != nullptr;) {
        if (strcmp(address, joining->params.address) == 0) {
            continue;
        }
        struct esk_error refusal;
        enum esk_err err = request_join_at(joining, address, &refusal);
        bool ends = joining->is_done || is_final(joining, err);
        asked++;
        if (ends || result == ESK_OK) {
            result = err;
            *error = refusal;
        }
        if (ends) {
            break;
        }
    }
    free(list);
    return asked > 0
               ? result
               : esk_fail(
                     error, ESK_ERR_CONFLICT,
                     "--join has only this node's own address; list a member of the cluster too");
}

static void log_waiting(struct joining *joining, const struct esk_error *refusal) {
    const struct esk_broker_options *options = &joining->broker->options;
    uint64_t now_ns = esk_monotonic_ns(options->platform);
    if (now_ns < joining->reminder_ns && strcmp(refusal->text, joining->logged.text) == 0) {
        return;
    }
    joining->reminder_ns = now_ns + REMINDER_MS * ESK_NS_PER_MS;
    joining->logged = *refusal;
    ESK_LOG(options->log, ESK_LOG_INFO, "join-waits",
            joining->params.has_data
                ? "this node has a single broker's data, and founds a cluster with it when all "
                  "other nodes of --join run with empty data directories and the same list"
            : joining->founding.is_listed
                ? "no member has accepted this node yet. A new cluster forms when all nodes of "
                  "--join run with empty data directories and the same list"
                : "no member has accepted this node yet; it keeps trying for a minute. --join "
                  "names the --cluster-bind of a member",
            esk_field_text("detail", refusal->text));
}

static enum esk_err join_or_found(struct joining *joining, struct esk_error *error) {
    for (;;) {
        enum esk_err err = run_round(joining, error);
        if (joining->is_done || (err != ESK_OK && is_final(joining, err))) {
            return err;
        }
        if (err == ESK_OK && joining->params.step == ESKI_FOUNDING_PROMISE) {
            joining->broker->uuid = joining->params.promised;
            ESK_LOG(joining->broker->options.log, ESK_LOG_INFO, "cluster-founded",
                    "all listed nodes have promised to join; this node founds the cluster",
                    esk_field_text("join", joining->founding.list));
            return ESK_OK;
        }
        if (err == ESK_OK && joining->params.step == ESKI_FOUNDING_PROBE) {
            err = eski_founding_begin(&joining->founding, error);
            if (err != ESK_OK) {
                return err;
            }
        } else {
            log_waiting(joining, error);
            esk_progress_wait_for_nodes();
            esk_join_port_wait(joining->port, RETRY_MS);
        }
    }
}

static enum esk_err run_joining(struct joining *joining, struct esk_error *error) {
    const struct esk_broker_options *options = &joining->broker->options;
    const bool has_data = eski_founding_has_data(&joining->founding);
    joining->params = (struct eski_join_params){
        .token = joining->broker->start,
        .level = has_data ? 0 : esk_feature_level(), /* No member admits level 0. */
        .address = options->cluster_address,
        .name = options->node_name != nullptr ? options->node_name : "",
        .list = joining->founding.list,
        .has_data = has_data};
    joining->deadline_ns = joining->founding.is_listed
                               ? UINT64_MAX
                               : esk_monotonic_ns(options->platform) + TIMEOUT_MS * ESK_NS_PER_MS;
    joining->port = esk_join_port_open(&(struct esk_join_port_options){
        options->platform, options->network, options->loops[0], answer_request, joining});
    const enum esk_err err = join_or_found(joining, error);
    esk_join_port_close(joining->port);
    return err;
}

enum esk_err eski_join_cluster(struct esk_broker *broker, struct esk_error *error) {
    struct joining joining = {.broker = broker};
    enum esk_err err = eski_founding_init(&joining.founding, &broker->options, error);
    err = err == ESK_OK ? run_joining(&joining, error) : err;
    eski_founding_fini(&joining.founding);
    return err;
}

enum esk_err eski_found_cluster_with_data(struct esk_broker *broker, struct esk_error *error) {
    struct joining joining = {.broker = broker};
    eski_founding_init_with_data(&joining.founding, &broker->options, broker->uuid);
    const enum esk_err err = run_joining(&joining, error);
    eski_founding_fini(&joining.founding);
    return err;
}
