/* SPDX-License-Identifier: Apache-2.0 */
/* Client metrics subscriptions, by name: the part of the catalogue that metrics_subscribed entries
 * build. Each copy is used by one thread only. */
#pragma once

#include "base/memory.h"
#include "model/entries.h"

#define ESK_SUBSCRIPTIONS_MAX 32

/* A zeroed struct is empty. */
struct esk_subscriptions {
    struct esk_block *payloads[ESK_SUBSCRIPTIONS_MAX]; /* The encoded entries, oldest first. */
    size_t count;
};
void esk_subscriptions_fini(struct esk_subscriptions *subscriptions);

/* Returns the subscription's position, or `count` if there is none with this name. */
size_t esk_subscriptions_find(const struct esk_subscriptions *subscriptions, struct esk_slice name);
/* Returns the subscription, borrowed until the next entry is applied. At position `count` the
 * result is zeroed. */
struct esk_catalogue_metrics_subscribed
esk_subscription_at(const struct esk_subscriptions *subscriptions, size_t position);

/* Applies a change. Returns ESK_ERR_CORRUPT if it exceeds ESK_SUBSCRIPTIONS_MAX. */
enum esk_err esk_subscriptions_apply(struct esk_subscriptions *subscriptions,
                                     const struct esk_catalogue_change *change,
                                     struct esk_error *error);
void esk_subscriptions_snapshot(const struct esk_subscriptions *subscriptions,
                                void (*emit)(void *context, struct esk_slice payload),
                                void *context);
