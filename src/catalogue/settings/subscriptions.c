/* SPDX-License-Identifier: Apache-2.0 */
/* Subscriptions are few and seldom read, so they are stored in encoded form. */
#include "catalogue/settings/subscriptions.h"

#include "base/assert.h"

void esk_subscriptions_fini(struct esk_subscriptions *subscriptions) {
    while (subscriptions->count > 0) {
        esk_block_release(subscriptions->payloads[--subscriptions->count]);
    }
}

static struct esk_slice payload_at(const struct esk_subscriptions *subscriptions, size_t position) {
    return esk_slice(subscriptions->payloads[position]->data,
                     subscriptions->payloads[position]->size);
}

struct esk_catalogue_metrics_subscribed
esk_subscription_at(const struct esk_subscriptions *subscriptions, size_t position) {
    struct esk_catalogue_change change;
    if (position == subscriptions->count) {
        return (struct esk_catalogue_metrics_subscribed){0};
    }
    enum esk_err err = esk_catalogue_decode(payload_at(subscriptions, position), &change, nullptr);
    ESK_ASSERT(err == ESK_OK);
    return change.metrics_subscribed;
}

size_t esk_subscriptions_find(const struct esk_subscriptions *subscriptions,
                              struct esk_slice name) {
    size_t at = 0;
    while (at < subscriptions->count &&
           !esk_slice_equal(esk_subscription_at(subscriptions, at).name, name)) {
        at++;
    }
    return at;
}

enum esk_err esk_subscriptions_apply(struct esk_subscriptions *subscriptions,
                                     const struct esk_catalogue_change *change,
                                     struct esk_error *error) {
    const struct esk_catalogue_metrics_subscribed *entry = &change->metrics_subscribed;
    size_t at = esk_subscriptions_find(subscriptions, entry->name);
    if (at < subscriptions->count) {
        esk_block_release(subscriptions->payloads[at]);
        for (subscriptions->count--; at < subscriptions->count; at++) {
            subscriptions->payloads[at] = subscriptions->payloads[at + 1];
        }
    }
    if (entry->metrics.size == 0 && entry->match.size == 0 && entry->interval_ms == 0) {
        return ESK_OK;
    }
    if (subscriptions->count == ESK_SUBSCRIPTIONS_MAX) {
        return esk_fail(error, ESK_ERR_CORRUPT, "too many subscriptions to clients' metrics");
    }
    struct esk_buffer payload = {0};
    esk_catalogue_encode(&payload, change);
    subscriptions->payloads[subscriptions->count++] = esk_block_copy(esk_buffer_slice(&payload));
    esk_buffer_fini(&payload);
    return ESK_OK;
}

void esk_subscriptions_snapshot(const struct esk_subscriptions *subscriptions,
                                void (*emit)(void *context, struct esk_slice payload),
                                void *context) {
    for (size_t at = 0; at < subscriptions->count; at++) {
        emit(context, payload_at(subscriptions, at));
    }
}
