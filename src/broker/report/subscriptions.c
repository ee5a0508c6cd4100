/* SPDX-License-Identifier: Apache-2.0 */
/* Validates and matches client metrics subscriptions. A client queries only once per interval, so
 * patterns are compiled on each use. */
#include "broker/report/subscriptions.h"

#include "base/regex.h"
#include "broker/core/broker_private.h"
#include "broker/metadata/change_batch.h"
#include "model/names.h"
#include "observe/limits.h"

#include <ctype.h>
#include <stdlib.h>

#define LIST_BYTES_MAX 4096
/* A client attribute with more bytes than this matches no subscription's pattern. */
#define ATTRIBUTE_BYTES_MAX 255

const struct esk_subscriptions *esk_broker_subscriptions(const struct esk_broker_shard *shard) {
    return &shard->catalogue.subscriptions;
}

static struct esk_slice without_spaces(struct esk_slice text) {
    while (text.size > 0 && isspace(text.data[0])) {
        text = esk_slice(text.data + 1, text.size - 1);
    }
    while (text.size > 0 && isspace(text.data[text.size - 1])) {
        text.size--;
    }
    return text;
}

bool esk_subscription_next(struct esk_slice *list, struct esk_slice *item) {
    while (esk_setting_split(list, ',', item)) {
        *item = without_spaces(*item);
        if (item->size > 0) {
            return true;
        }
    }
    return false;
}

/* Parses NAME=PATTERN. The caller frees *pattern. */
static enum esk_err read_selector(struct esk_slice text, size_t *attribute,
                                  struct esk_regex **pattern, struct esk_error *error) {
    static const char *const names[ESK_CLIENT_ATTRIBUTES] = {
        "client_instance_id", "client_id", "client_software_name", "client_software_version",
        "client_source_address"};
    struct esk_slice name;
    (void)esk_setting_split(&text, '=', &name);
    for (*attribute = 0; *attribute < ESK_CLIENT_ATTRIBUTES && text.data != nullptr; ++*attribute) {
        if (esk_slice_equal(without_spaces(name), esk_slice_text(names[*attribute]))) {
            return esk_regex_compile(without_spaces(text), pattern, error);
        }
    }
    esk_error_set(error, ESK_ERR_INVALID,
                  "match is a list of NAME=PATTERN with the names %s, %s, %s, %s and %s", names[0],
                  names[1], names[2], names[3], names[4]);
    return ESK_ERR_INVALID;
}

bool esk_subscription_matches(struct esk_slice match,
                              const struct esk_slice attributes[ESK_CLIENT_ATTRIBUTES]) {
    bool matches = true;
    for (struct esk_slice selector; matches && esk_subscription_next(&match, &selector);) {
        struct esk_regex *pattern;
        struct esk_error error;
        size_t attribute;
        if (read_selector(selector, &attribute, &pattern, &error) != ESK_OK) {
            return false;
        }
        matches = attributes[attribute].size <= ATTRIBUTE_BYTES_MAX &&
                  esk_regex_matches(pattern, attributes[attribute]);
        esk_regex_destroy(pattern);
    }
    return matches;
}

static enum esk_err check_subscription(struct esk_catalogue_metrics_subscribed values,
                                       struct esk_error *error) {
    if (values.metrics.size > LIST_BYTES_MAX || values.match.size > LIST_BYTES_MAX) {
        return esk_fail(error, ESK_ERR_INVALID, "metrics and match have at most %d bytes",
                        LIST_BYTES_MAX);
    }
    for (struct esk_slice selector; esk_subscription_next(&values.match, &selector);) {
        struct esk_regex *pattern;
        size_t attribute;
        if (read_selector(selector, &attribute, &pattern, error) != ESK_OK) {
            return ESK_ERR_INVALID;
        }
        esk_regex_destroy(pattern);
    }
    return esk_id_check(values.name, "a subscription's name", error);
}

static enum esk_err decide_subscription(struct esk_change *change,
                                        const struct esk_catalogue *catalogue,
                                        struct esk_catalogue_change *entry,
                                        struct esk_error *error) {
    const struct esk_subscription_change *asked =
        ESK_CONTAINER(change, struct esk_subscription_change, change);
    size_t at = esk_subscriptions_find(&catalogue->subscriptions, asked->values.name);
    struct esk_catalogue_metrics_subscribed values =
        esk_subscription_at(&catalogue->subscriptions, at);
    if (!esk_change_claim(change, ESK_CLAIM_SUBSCRIPTION, asked->values.name) ||
        esk_change_postpone_at_limit(change, at, ESK_SUBSCRIPTIONS_MAX)) {
        return ESK_ERR_AGAIN;
    }
    if (at == ESK_SUBSCRIPTIONS_MAX) {
        esk_limit_refuse(ESK_LIMIT_METRICS_SUBSCRIPTIONS);
        return esk_fail(error, ESK_ERR_INVALID,
                        "the limit of %d subscriptions is reached; delete one first",
                        ESK_SUBSCRIPTIONS_MAX);
    }
    values.name = asked->values.name;
    if (asked->names_metrics) {
        values.metrics = asked->values.metrics;
    }
    if (asked->names_interval) {
        values.interval_ms = asked->values.interval_ms;
    }
    if (asked->names_match) {
        values.match = asked->values.match;
    }
    enum esk_err err = check_subscription(values, error);
    if (err == ESK_OK && !asked->is_dry_run) {
        entry->kind = ESK_CATALOGUE_METRICS_SUBSCRIBED;
        entry->metrics_subscribed = values;
    }
    return err;
}

void esk_broker_subscribe(struct esk_broker_shard *shard, struct esk_subscription_change *change) {
    change->change.decide = decide_subscription;
    change->change.may_batch = true;
    esk_change_submit(shard, &change->change);
}
