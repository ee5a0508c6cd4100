/* SPDX-License-Identifier: Apache-2.0 */
/* Validates changes of silences; see silences.h. */
#include "broker/report/silences.h"

#include "broker/core/broker_private.h"
#include "broker/report/clients/table_private.h"
#include "broker/report/health.h"
#include "model/names.h"
#include "observe/limits.h"
#include "security/acl.h"
#include "security/address_prefix.h"

#include <stdcountof.h>

const struct esk_silences *esk_broker_silences(const struct esk_broker_shard *shard) {
    return &shard->catalogue.silences;
}

static bool begins_with(struct esk_slice text, const char *prefix) {
    return text.size >= strlen(prefix) && memcmp(text.data, prefix, strlen(prefix)) == 0;
}

static bool can_be_silenced(struct esk_slice reason) {
    for (size_t i = 0; i < ESK_REASON_COUNT; i++) {
        if (esk_slice_equal(reason, esk_slice_text(esk_reason_table[i].name))) {
            return esk_reason_table[i].silence != ESK_SILENCE_NEVER;
        }
    }
    return false;
}

enum { GROUP = 1, TOPIC = 2, CLIENT_ID = 4, USER = 8, ADDRESS = 16 };

/* Returns the options of a silence about which the reason's warnings say something. */
static unsigned options_of(struct esk_slice reason) {
    static const struct {
        const char *prefix; /* Of the reason. The first match counts. */
        unsigned options;
    } reasons[] = {
        {"group_rebalancing", GROUP},
        {"group_", GROUP | TOPIC},
        {"queue_", GROUP | TOPIC},
        {"jobs_given_up", GROUP | TOPIC},
        {"dead_letters_blocked", GROUP},
        {"partition_hot", GROUP | TOPIC},
        {"keys_split", TOPIC},
        {"client_throttled", CLIENT_ID | USER | ADDRESS},
        {"kafka_address_unreached", CLIENT_ID | ADDRESS},
    };
    for (size_t i = 0; i < countof(reasons); i++) {
        if (begins_with(reason, reasons[i].prefix)) {
            return reasons[i].options;
        }
    }
    return GROUP | TOPIC | CLIENT_ID | USER | ADDRESS;
}

static enum esk_err check_options(const struct esk_catalogue_silence_set *values,
                                  struct esk_error *error) {
    static const char *const names[] = {"group", "topic", "client id", "user", "address"};
    const struct esk_slice given[] = {values->group, values->topic, values->client_id, values->user,
                                      values->address};
    const unsigned options = options_of(values->reason);
    for (size_t i = 0; i < countof(given); i++) {
        if (given[i].size > 0 && (options & 1u << i) == 0) {
            return esk_fail(error, ESK_ERR_INVALID,
                            "the warning %.*s names no %s; leave out the %s or the reason",
                            (int)values->reason.size, (const char *)values->reason.data, names[i],
                            names[i]);
        }
        for (size_t at = 0; at < given[i].size; at++) {
            if (given[i].data[at] < ' ' || given[i].data[at] == 0x7f) {
                return esk_fail(error, ESK_ERR_INVALID,
                                "the %s has a control character; write ? for it, as warnings do",
                                names[i]);
            }
        }
    }
    return ESK_OK;
}

static bool is_prefix(struct esk_slice pattern) {
    return pattern.size > 0 && pattern.data[pattern.size - 1] == '*';
}

static bool can_match_address(struct esk_slice pattern) {
    return is_prefix(pattern) ? esk_address_prefix_valid(esk_slice(pattern.data, pattern.size - 1))
                              : esk_acl_network_parse(pattern).is_valid;
}

/* A client is also refused for a topic's invalid name. Other warnings concern topics that exist. */
static bool can_match_topic(struct esk_slice pattern, struct esk_slice reason) {
    const struct esk_slice name = esk_slice(pattern.data, pattern.size - is_prefix(pattern));
    return (options_of(reason) & CLIENT_ID) != 0 || esk_topic_name_check(name, nullptr) == ESK_OK ||
           (is_prefix(pattern) && name.size <= 2 && memcmp(name.data, "..", name.size) == 0);
}

/* Refuses a silence that no warning can match. */
static enum esk_err check_patterns(const struct esk_catalogue_silence_set *values,
                                   struct esk_error *error) {
    const enum esk_err err = check_options(values, error);
    if (err != ESK_OK) {
        return err;
    }
    if (esk_slice_equal(values->user, esk_slice_text(ESK_USER_PREFIX)) ||
        begins_with(values->user, ESK_USER_GROUP_PREFIX)) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "user: '%.*s' names no user; give a name such as ann or User:ann",
                        (int)values->user.size, (const char *)values->user.data);
    }
    if (values->topic.size > 0 && !can_match_topic(values->topic, values->reason)) {
        return esk_fail(
            error, ESK_ERR_INVALID,
            "topic: '%.*s' matches no topic's name; correct it, or leave out the reason",
            (int)values->topic.size, (const char *)values->topic.data);
    }
    if (values->address.size > 0 && !can_match_address(values->address)) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "address: '%.*s' matches no client; give an IP address without a port, or "
                        "a network such as 10.1.0.0/16",
                        (int)values->address.size, (const char *)values->address.data);
    }
    if (values->client_id.size - is_prefix(values->client_id) >= ESKI_CLIENT_ID_BYTES) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "client_id: warnings have only the first %d bytes of an id; use a prefix",
                        ESKI_CLIENT_ID_BYTES - 1);
    }
    return ESK_OK;
}

static enum esk_err check_silence(const struct esk_silences *silences,
                                  const struct esk_catalogue_silence_set *values,
                                  struct esk_error *error) {
    if (!esk_silence_has_patterns(values)) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "a silence needs a group, a topic, a client id, a user or an address");
    }
    if (values->reason.size > 0 && !can_be_silenced(values->reason)) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "reason: '%.*s' is no warning that can be silenced, such as group_stuck or "
                        "client_refused; see docs/reference/health.md",
                        (int)values->reason.size, (const char *)values->reason.data);
    }
    if (silences->count == ESK_SILENCES_MAX && !esk_silences_have(silences, values->name)) {
        esk_limit_refuse(ESK_LIMIT_SILENCES);
        return esk_fail(error, ESK_ERR_INVALID,
                        "the limit of %d silences is reached; delete one, or use a prefix",
                        ESK_SILENCES_MAX);
    }
    return check_patterns(values, error);
}

static enum esk_err decide_silence(struct esk_change *change, const struct esk_catalogue *catalogue,
                                   struct esk_catalogue_change *entry, struct esk_error *error) {
    const struct esk_silence_change *asked =
        ESK_CONTAINER(change, struct esk_silence_change, change);
    const struct esk_slice name = asked->values.name;
    enum esk_err err = esk_id_check(name, "a silence's name", error);
    if (err == ESK_OK && !asked->deletes) {
        err = check_silence(&catalogue->silences, &asked->values, error);
    } else if (err == ESK_OK && !esk_silences_have(&catalogue->silences, name)) {
        err = esk_fail(error, ESK_ERR_NOT_FOUND,
                       "no silence is named '%.*s'; esk silence list shows them", (int)name.size,
                       (const char *)name.data);
    }
    if (err == ESK_OK) {
        entry->kind = ESK_CATALOGUE_SILENCE_SET;
        entry->silence_set = asked->values;
    }
    return err;
}

void esk_broker_change_silence(struct esk_broker_shard *shard, struct esk_silence_change *change) {
    change->broker = shard->broker;
    change->change.decide = decide_silence;
    change->change.frees_room = change->deletes;
    esk_change_submit(shard, &change->change);
}
