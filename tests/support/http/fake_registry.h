/* SPDX-License-Identifier: Apache-2.0 */
/* The fake broker's schema registry, with one large schema, and its one Raft group. Include it in
 * only one source file of a program. */
#pragma once

#include "broker/registry/schemas.h"
#include "broker/report/raft.h"
#include "support/http/fake_broker.h"

/* Larger than one response piece, and every byte needs escaping. */
#define FAKE_SCHEMA_BYTES (1u << 20)

bool esk_broker_schema_find(const struct esk_broker_shard *, uint32_t id,
                            struct esk_schema_view *view) {
    static uint8_t text[FAKE_SCHEMA_BYTES];
    memset(text, '"', sizeof text);
    *view = (struct esk_schema_view){.id = id,
                                     .version = 1,
                                     .type = ESK_SCHEMA_JSON,
                                     .subject = esk_slice_text("orders-value"),
                                     .text = esk_slice(text, sizeof text)};
    return id == 1;
}
bool esk_broker_schema_version(const struct esk_broker_shard *shard, struct esk_slice,
                               uint32_t version, struct esk_schema_view *view) {
    return version < 2 && esk_broker_schema_find(shard, 1, view);
}
uint32_t esk_broker_schema_id_after(const struct esk_broker_shard *, uint32_t id) {
    return id == 0;
}
uint32_t esk_broker_schema_version_count(const struct esk_broker_shard *,
                                         struct esk_slice subject) {
    return esk_slice_equal(subject, esk_slice_text("orders-value"));
}
bool esk_broker_schema_may_read_version(const struct esk_broker_shard *shard,
                                        const struct esk_caller *caller, struct esk_slice subject,
                                        uint32_t version, bool with_deleted) {
    (void)shard, (void)subject, (void)version, (void)with_deleted;
    return caller->admin;
}
bool esk_broker_schema_may_read(const struct esk_broker_shard *shard,
                                const struct esk_caller *caller, struct esk_slice subject) {
    return esk_broker_schema_may_read_version(shard, caller, subject, 0, false);
}
bool esk_broker_schema_may_read_id(const struct esk_broker_shard *shard,
                                   const struct esk_caller *caller,
                                   const struct esk_schema_view *view) {
    return esk_broker_schema_may_read(shard, caller, view->subject);
}
bool esk_broker_schema_choose(const struct esk_broker_shard *shard, const struct esk_caller *caller,
                              struct esk_slice, struct esk_schema_view *view) {
    return esk_broker_schema_may_read_id(shard, caller, view);
}
bool esk_broker_schema_find_guid(const struct esk_broker_shard *shard,
                                 const struct esk_caller *caller, const uint8_t *guid,
                                 struct esk_schema_view *view) {
    (void)shard, (void)caller, (void)guid, (void)view;
    return false;
}
uint32_t esk_broker_schema_id_max(const struct esk_broker_shard *) {
    return 1;
}
struct esk_slice esk_broker_schema_unalias(const struct esk_broker_shard *, struct esk_slice name) {
    return name;
}
void esk_broker_subject_each(struct esk_broker_shard *,
                             void (*visit)(void *context, struct esk_slice subject),
                             void (*done)(void *context), void *context) {
    visit(context, esk_slice_text("orders-value"));
    done(context);
}

static inline void schema_done(void *context, enum esk_err err) {
    struct esk_schema_operation *operation = context;
    operation->done(operation, err);
}
static inline void schema_operation(struct esk_broker_shard *shard,
                                    struct esk_schema_operation *operation) {
    operation->id = 1;
    operation->version = 1;
    answer_later(shard, operation, ESK_OK, schema_done);
}
void esk_broker_schema_register(struct esk_broker_shard *shard,
                                struct esk_schema_operation *operation) {
    schema_operation(shard, operation);
}
void esk_broker_schema_look_up(struct esk_broker_shard *shard,
                               struct esk_schema_operation *operation) {
    schema_operation(shard, operation);
}
void esk_broker_schema_check(struct esk_broker_shard *shard,
                             struct esk_schema_operation *operation) {
    schema_operation(shard, operation);
}

static inline void raft_done(void *context, enum esk_err) {
    struct esk_raft_listing *listing = context;
    listing->done(listing);
}
void esk_broker_list_raft_groups(struct esk_broker_shard *shard, struct esk_raft_listing *listing) {
    listing->groups = esk_alloc_zeroed(1, sizeof *listing->groups);
    listing->groups[0] = (struct esk_raft_status){.is_there = true, .role = ESK_ROLE_LEADER};
    listing->count = 1;
    listing->node = 1;
    answer_later(shard, listing, ESK_OK, raft_done);
}
void esk_raft_listing_fini(struct esk_raft_listing *listing) {
    free(listing->groups);
}
