/* SPDX-License-Identifier: Apache-2.0 */
/* Subscriptions to clients' metrics, by name: the part of the catalogue that the entry
 * metrics_subscribed makes. One owner per copy, as the catalogue. */
#ifndef ESK_CATALOGUE_SUBSCRIPTIONS_H
#define ESK_CATALOGUE_SUBSCRIPTIONS_H

#include "base/memory.h"
#include "model/entries.h"

#define ESK_SUBSCRIPTIONS_MAX 32

/* All zero: none. */
struct esk_subscriptions {
    struct esk_block *payloads[ESK_SUBSCRIPTIONS_MAX]; /* of their entries, the oldest first */
    size_t count;
};
void esk_subscriptions_fini(struct esk_subscriptions *subscriptions);

/* Its position; `count`: there is none. */
size_t esk_subscriptions_find(const struct esk_subscriptions *subscriptions, struct esk_slice name);
/* Borrowed until the next entry; all zero at `count`. */
struct esk_catalogue_metrics_subscribed
esk_subscription_at(const struct esk_subscriptions *subscriptions, size_t position);

/* ESK_ERR_CORRUPT: one too many. */
enum esk_err esk_subscriptions_apply(struct esk_subscriptions *subscriptions,
                                     const struct esk_catalogue_change *change,
                                     struct esk_error *error);
void esk_subscriptions_snapshot(const struct esk_subscriptions *subscriptions,
                                void (*emit)(void *context, struct esk_slice payload),
                                void *context);

#endif
