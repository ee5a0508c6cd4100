/* SPDX-License-Identifier: Apache-2.0 */
/* The fake broker's topic lookups and operations. Only "orders" exists. Include it in only one
 * source file of a program. */
#pragma once

#include "support/http/fake_broker.h"

size_t esk_broker_topic_count(const struct esk_broker_shard *) {
    return 1;
}
bool esk_broker_topic_find(const struct esk_broker_shard *, struct esk_slice name,
                           struct esk_topic_view *view) {
    *view = (struct esk_topic_view){.name = name, .partition_count = 2};
    esk_topic_config_init(&view->config);
    return is_orders(name);
}
const char *
esk_broker_topic_find_intended(const struct esk_broker_shard *shard, struct esk_slice name,
                               bool (*sees)(const struct esk_caller *, struct esk_slice),
                               const struct esk_caller *caller) {
    (void)shard, (void)name, (void)sees, (void)caller;
    return nullptr;
}

void esk_broker_topic_each(const struct esk_broker_shard *shard,
                           void (*visit)(void *context, const struct esk_topic_view *view),
                           void *context) {
    struct esk_topic_view view;
    if (esk_broker_topic_find(shard, esk_slice_text("orders"), &view)) {
        visit(context, &view);
    }
}

static inline void topic_done(void *context, enum esk_err err) {
    struct esk_topic_operation *operation = context;
    operation->done(operation, err);
}
static inline void topic_operation(struct esk_broker_shard *shard,
                                   struct esk_topic_operation *operation, bool creating) {
    enum esk_err err = ESK_OK;
    if (creating == is_orders(operation->name)) {
        err = creating ? esk_fail(&operation->error, ESK_ERR_CONFLICT, "topic exists")
                       : esk_fail(&operation->error, ESK_ERR_NOT_FOUND, "unknown topic");
    }
    esk_topic_config_init(&operation->resolved);
    if (err == ESK_OK && operation->config) {
        struct esk_buffer stored = {0};
        err = esk_topic_config_apply(creating ? nullptr : &(struct esk_slice){0}, operation->config,
                                     &stored, &operation->resolved, &operation->error);
        esk_buffer_fini(&stored);
    }
    answer_later(shard, operation, err, topic_done);
}
void esk_broker_topic_create(struct esk_broker_shard *shard,
                             struct esk_topic_operation *operation) {
    topic_operation(shard, operation, true);
}
void esk_broker_topic_configure(struct esk_broker_shard *shard,
                                struct esk_topic_operation *operation) {
    topic_operation(shard, operation, false);
}
[[gnu::alias("esk_broker_topic_configure")]]
void esk_broker_topic_grow(struct esk_broker_shard *shard, struct esk_topic_operation *operation);
[[gnu::alias("esk_broker_topic_configure")]]
void esk_broker_topic_delete(struct esk_broker_shard *shard, struct esk_topic_operation *operation);

static inline void describe_done(void *context, enum esk_err err) {
    struct esk_topic_description *description = context;
    description->done(description, err);
}
void esk_broker_topic_describe(struct esk_broker_shard *shard,
                               struct esk_topic_description *description) {
    /* Return the maximum number of partitions, so that the response needs several pieces. */
    description->partition_count = ESK_TOPIC_PARTITIONS_MAX;
    description->partitions =
        esk_alloc_zeroed(ESK_TOPIC_PARTITIONS_MAX, sizeof *description->partitions);
    for (uint32_t i = 0; i < ESK_TOPIC_PARTITIONS_MAX; i++) {
        description->partitions[i].partition = i;
    }
    esk_topic_config_init(&description->config);
    answer_later(shard, description, ESK_OK, describe_done);
}
