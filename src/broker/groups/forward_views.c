/* SPDX-License-Identifier: Apache-2.0 */
/* Fetches the views of groups from their coordinators, on this node or another. The caller's grants
 * are not sent: the coordinator returns all topics, and the requesting node removes the topics that
 * the caller may not read. */
#include "broker/access/authorizer.h"
#include "broker/core/coordinator_term.h"
#include "broker/groups/forward_private.h"
#include "model/timeline.h"

#include <stdlib.h>

static void serde_scope(struct esk_serde *serde, struct esk_view_scope *scope) {
    ESK_SERDE(serde, scope->members);
    ESK_SERDE(serde, scope->topics);
    ESK_SERDE(serde, scope->offsets);
    ESK_SERDE(serde, scope->marks_unstable);
    esk_serde_bytes(serde, &scope->topic);
    if (esk_serde_is_decoding(serde) ? esk_reader_left(&serde->in) > 0
                                     : scope->signs || scope->is_consumer) {
        ESK_SERDE(serde, scope->signs);
    }
    if (esk_serde_is_decoding(serde) ? esk_reader_left(&serde->in) > 0 : scope->is_consumer) {
        scope->is_consumer = true;
        ESK_SERDE(serde, scope->partition);
    }
}

static void serde_members(struct esk_serde *serde, struct esk_group_view *view) {
    ESK_SERDE_ARRAY(serde, view->members, view->member_count);
    for (uint32_t i = 0; i < view->member_count; i++) {
        struct esk_member_view *member = &view->members[i];
        esk_serde_bytes(serde, &member->id);
        esk_serde_bytes(serde, &member->instance_id);
        esk_serde_bytes(serde, &member->client_id);
        esk_serde_bytes(serde, &member->host);
        esk_serde_bytes(serde, &member->metadata);
        esk_serde_bytes(serde, &member->assignment);
    }
}

static void serde_offsets(struct esk_serde *serde, struct esk_group_view *view) {
    uint32_t topic = 0;
    ESK_SERDE_ARRAY(serde, view->offsets, view->offset_count);
    for (size_t i = 0; i < view->offset_count; i++) {
        struct esk_offset_view *offset = &view->offsets[i];
        while (!esk_serde_is_decoding(serde) && view->topics[topic] != offset->topic) {
            topic++;
            ESK_ASSERT(topic < view->topic_count);
        }
        ESK_SERDE(serde, topic);
        if (!esk_serde_require(serde, topic < view->topic_count)) {
            return;
        }
        offset->topic = view->topics[topic];
        ESK_SERDE(serde, offset->partition);
        ESK_SERDE(serde, offset->leader_epoch);
        ESK_SERDE(serde, offset->offset);
        if (offset->offset == ESK_NO_COMMIT) {
            ESK_SERDE(serde, offset->negative_offset);
        }
        ESK_SERDE(serde, offset->time_ms);
        esk_serde_bytes(serde, &offset->metadata);
    }
}

static void serde_view(struct esk_serde *serde, const struct esk_view_scope *scope,
                       struct esk_group_view *view) {
    esk_serde_text(serde, &view->name);
    ESK_SERDE(serde, view->kind);
    ESK_SERDE(serde, view->type);
    ESK_SERDE(serde, view->phase);
    ESK_SERDE(serde, view->generation);
    esk_serde_bytes(serde, &view->protocol_type);
    esk_serde_bytes(serde, &view->protocol);
    if (scope->members) {
        serde_members(serde, view);
    } else {
        ESK_SERDE(serde, view->member_count);
    }
    ESK_SERDE_ARRAY(serde, view->topics, view->topic_count);
    for (uint32_t i = 0; i < view->topic_count; i++) {
        esk_serde_text(serde, &view->topics[i]);
    }
    serde_offsets(serde, view);
    if (scope->signs) {
        esk_group_signs_serde(serde, view);
    }
}

/* Encodes or decodes the last fields of a response. */
static void serde_additions(struct esk_serde *serde, const struct esk_view_scope *scope,
                            struct esk_group_view *views, size_t count) {
    for (size_t v = 0; v < count; v++) {
        ESK_SERDE(serde, views[v].has_rates);
        for (size_t i = 0; i < views[v].offset_count; i++) {
            esk_rate_serde(serde, &views[v].offsets[i].offsets_per_s);
            ESK_SERDE(serde, views[v].offsets[i].removed_records);
        }
    }
    for (size_t v = 0; scope->signs && v < count; v++) {
        esk_group_activity_serde(serde, &views[v]);
    }
    for (size_t v = 0; scope->signs && v < count; v++) {
        esk_group_delays_serde(serde, &views[v]);
        esk_group_given_up_serde(serde, &views[v]);
    }
    for (size_t v = 0; scope->signs && v < count; v++) {
        esk_group_failing_serde(serde, &views[v]);
    }
}

static void keep_readable(struct esk_group_view *view, const struct esk_caller *caller) {
    uint32_t topics = 0;
    size_t offsets = 0;
    size_t next = 0;
    for (uint32_t t = 0; t < view->topic_count; t++) {
        const char *topic = view->topics[t];
        bool stays = caller == nullptr || esk_caller_sees_topic(caller, esk_slice_text(topic));
        for (; next < view->offset_count && view->offsets[next].topic == topic; next++) {
            view->offsets[offsets] = view->offsets[next];
            offsets += stays;
        }
        view->topics[topics] = topic;
        topics += stays;
    }
    view->topic_count = topics;
    view->offset_count = offsets;
}

/* --- Describing one group on its coordinator's node --- */

struct forwarded_description {
    struct eski_coordinator_op op;
    struct esk_group_description *asked;
    struct esk_group_description description;
    bool has_passed_barrier; /* Set only in the requesting node. */
};

static struct esk_group_description *description_of(struct esk_rpc *rpc) {
    return &ESK_CONTAINER(rpc, struct forwarded_description, op.rpc)->description;
}

static void serde_which_group(struct esk_serde *serde, struct esk_rpc *rpc) {
    eski_serde_group_request(serde, &description_of(rpc)->request);
    serde_scope(serde, &description_of(rpc)->scope);
}

static void serde_description(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct esk_group_description *description = description_of(rpc);
    if (esk_serde_number(serde, description->view.name != nullptr) != 0) {
        serde_view(serde, &description->scope, &description->view);
        serde_additions(serde, &description->scope, &description->view, 1);
    }
}

static void serve_description(struct esk_rpc *rpc, struct esk_partition *partition) {
    struct eski_coordinator_op *op = ESK_CONTAINER(rpc, struct eski_coordinator_op, rpc);
    struct esk_group_description *description = description_of(rpc);
    description->view = (struct esk_group_view){0};
    /* The requester's negative_offsets flag is not sent. Always include negative commits; the
     * requesting node drops them if it did not request them. */
    description->scope.negative_offsets = true;
    op->request = &description->request;
    op->run = eski_description_run;
    op->needs_read_barrier =
        description->scope.offsets &&
        !ESK_CONTAINER(op, struct forwarded_description, op)->has_passed_barrier;
    eski_coordinator_op_serve(rpc, partition);
}

const struct esk_rpc_kind eski_group_rpc = {
    .number = ESK_RPC_GROUP,
    .size = sizeof(struct forwarded_description),
    .is_idempotent = true,
    .request = serde_which_group,
    .answer = serde_description,
    .serve = serve_description,
};

static void drop_negative_offsets(struct esk_group_view *view) {
    size_t kept = 0;
    for (size_t i = 0; i < view->offset_count; i++) {
        if (view->offsets[i].offset != ESK_NO_COMMIT) {
            view->offsets[kept++] = view->offsets[i];
        }
    }
    view->offset_count = kept;
}

static void on_description_response(struct esk_rpc *rpc, enum esk_err err) {
    struct forwarded_description *forwarded =
        ESK_CONTAINER(rpc, struct forwarded_description, op.rpc);
    struct esk_group_description *asked = forwarded->asked;
    if (err == ESK_OK) {
        asked->view = forwarded->description.view;
        keep_readable(&asked->view, asked->scope.caller);
        if (!asked->scope.negative_offsets) {
            drop_negative_offsets(&asked->view);
        }
    }
    if (asked->passed_barriers != nullptr && asked->scope.offsets &&
        (err == ESK_OK || err == ESK_ERR_NOT_FOUND)) {
        asked->passed_barriers[rpc->group_id - ESK_FIRST_OFFSET_GROUP] = true;
    }
    if (err != ESK_OK) {
        asked->request.error = rpc->error;
    }
    free(forwarded);
    asked->request.done(&asked->request, err);
}

void esk_broker_group_describe(struct esk_broker_shard *home,
                               struct esk_group_description *description) {
    struct forwarded_description *forwarded = esk_alloc(sizeof(*forwarded));
    description->view = (struct esk_group_view){0};
    forwarded->asked = description;
    forwarded->description = *description;
    forwarded->has_passed_barrier =
        description->passed_barriers != nullptr &&
        description->passed_barriers[eski_coordinator_raft_group(home, description->request.group) -
                                     ESK_FIRST_OFFSET_GROUP];
    forwarded->op.rpc.kind = &eski_group_rpc;
    forwarded->op.rpc.arena = &description->arena;
    forwarded->op.rpc.done = on_description_response;
    forwarded->op.request = &forwarded->description.request;
    eski_coordinator_op_send(home, &forwarded->op);
}

/* --- Listing groups: one offset partition at a time, because the RPCs share an arena --- */

struct forwarded_listing {
    struct esk_rpc rpc;
    struct esk_group_listing listing;
    struct eski_consumer_group_scan scan;
    struct esk_mail next_step;
};

struct listing_round {
    struct esk_rpc_round round;
    struct esk_group_listing *asked;
    struct esk_buffer views;
    enum esk_err err;
};

static struct esk_group_listing *listing_of(struct esk_rpc *rpc) {
    return &ESK_CONTAINER(rpc, struct forwarded_listing, rpc)->listing;
}

static void serde_whose_groups(struct esk_serde *serde, struct esk_rpc *rpc) {
    ESK_SERDE(serde, listing_of(rpc)->owner);
    ESK_SERDE(serde, listing_of(rpc)->admin);
    serde_scope(serde, &listing_of(rpc)->scope);
}

static void serde_listing(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct esk_group_listing *listing = listing_of(rpc);
    ESK_SERDE_ARRAY(serde, listing->groups, listing->count);
    for (size_t i = 0; i < listing->count; i++) {
        serde_view(serde, &listing->scope, &listing->groups[i]);
    }
    serde_additions(serde, &listing->scope, listing->groups, listing->count);
}

static void run_listing_step(struct esk_mail *mail) {
    struct forwarded_listing *forwarded = ESK_CONTAINER(mail, struct forwarded_listing, next_step);
    struct esk_rpc *rpc = &forwarded->rpc;
    struct esk_group_listing *listing = &forwarded->listing;
    struct esk_buffer *views = &forwarded->scan.views;
    bool leads = esk_coordinator_term_is_active(rpc->server, forwarded->scan.partition);
    if (leads && eski_consumer_group_scan_step(&forwarded->scan)) {
        eski_post(rpc->server, mail, run_listing_step);
        return;
    }
    listing->groups = (void *)views->data;
    listing->count = views->size / sizeof(*listing->groups);
    esk_rpc_respond(rpc, leads || listing->no_forwarding ? ESK_OK : ESK_ERR_NOT_LEADER);
}

static void free_views(struct esk_rpc *rpc) {
    esk_buffer_fini(&ESK_CONTAINER(rpc, struct forwarded_listing, rpc)->scan.views);
}

static void serve_listing(struct esk_rpc *rpc, struct esk_partition *partition) {
    struct forwarded_listing *forwarded = ESK_CONTAINER(rpc, struct forwarded_listing, rpc);
    (void)partition;
    free_views(rpc);
    forwarded->scan = (struct eski_consumer_group_scan){
        .shard = rpc->server,
        .partition = (uint32_t)(rpc->group_id - ESK_FIRST_OFFSET_GROUP),
        .listing = &forwarded->listing,
        .arena = rpc->arena,
    };
    run_listing_step(&forwarded->next_step);
}

const struct esk_rpc_kind eski_groups_rpc = {
    .number = ESK_RPC_GROUPS,
    .size = sizeof(struct forwarded_listing),
    .is_idempotent = true,
    .request = serde_whose_groups,
    .answer = serde_listing,
    .serve = serve_listing,
    .clean = free_views,
};

static bool prepare_listing(struct esk_rpc_round *round, size_t index, struct esk_rpc *rpc) {
    struct listing_round *own = ESK_CONTAINER(round, struct listing_round, round);
    *listing_of(rpc) = *own->asked;
    rpc->group_id = ESK_FIRST_OFFSET_GROUP + index;
    rpc->node = own->asked->no_forwarding ? esk_broker_node(round->home) : 0;
    rpc->arena = &own->asked->arena;
    return own->err == ESK_OK;
}

static void collect_listing(struct esk_rpc_round *round, size_t, struct esk_rpc *rpc,
                            enum esk_err err) {
    struct listing_round *own = ESK_CONTAINER(round, struct listing_round, round);
    const struct esk_group_listing *part = listing_of(rpc);
    own->err = err;
    own->asked->error = rpc->error;
    for (size_t i = 0; err == ESK_OK && i < part->count; i++) {
        keep_readable(&part->groups[i], own->asked->scope.caller);
    }
    esk_buffer_append(&own->views, part->groups,
                      err == ESK_OK ? part->count * sizeof(*part->groups) : 0);
    free_views(rpc);
}

static void end_listing(struct esk_rpc_round *round) {
    struct listing_round *own = ESK_CONTAINER(round, struct listing_round, round);
    eski_listing_end(round->home, own->asked, own->views, own->err);
    free(own);
}

void esk_broker_group_list(struct esk_broker_shard *home, struct esk_group_listing *listing) {
    struct listing_round *own = esk_alloc_zeroed(1, sizeof(*own));
    esk_arena_init(&listing->arena, 0);
    own->asked = listing;
    own->round = (struct esk_rpc_round){.kind = &eski_groups_rpc,
                                        .count = home->broker->options.offset_partitions,
                                        .width = 1,
                                        .prepare = prepare_listing,
                                        .collect = collect_listing,
                                        .done = end_listing};
    esk_rpc_round_start(home, &own->round);
}
