/* SPDX-License-Identifier: Apache-2.0 */
/* Client metrics subscriptions (KIP-714): which Kafka clients should push which metrics.
 * catalogue/settings/subscriptions.h stores them. */
#pragma once

#include "broker/metadata/changes.h"

#define ESK_PUSH_INTERVAL_MS_DEFAULT 300000

/* The client attributes that a subscription's `match` can test. */
enum esk_client_attribute {
    ESK_CLIENT_INSTANCE_ID,
    ESK_CLIENT_ID,
    ESK_CLIENT_SOFTWARE_NAME,
    ESK_CLIENT_SOFTWARE_VERSION,
    ESK_CLIENT_SOURCE_ADDRESS,
    ESK_CLIENT_ATTRIBUTES,
};

/* Returns this shard's copy of the subscriptions. */
const struct esk_subscriptions *esk_broker_subscriptions(const struct esk_broker_shard *shard);
/* Removes the next non-empty item from a comma-separated list, and trims its spaces. Returns false
 * at the end of the list. */
bool esk_subscription_next(struct esk_slice *list, struct esk_slice *item);
bool esk_subscription_matches(struct esk_slice match,
                              const struct esk_slice attributes[ESK_CLIENT_ATTRIBUTES]);

struct esk_subscription_change {
    struct esk_change change; /* The caller sets change.done. */
    struct esk_catalogue_metrics_subscribed values;
    /* The values to set; the others stay as they are. */
    bool names_metrics, names_interval, names_match;
    bool is_dry_run;
};
/* Creates or changes a subscription. Fails with ESK_ERR_INVALID if the name or a value is invalid,
 * or if there are too many subscriptions. */
void esk_broker_subscribe(struct esk_broker_shard *shard, struct esk_subscription_change *change);
