/* SPDX-License-Identifier: Apache-2.0 */
/* Validates changes of silences; see silences.h. */
#include "broker/report/silences.h"

#include "broker/core/broker_private.h"
#include "broker/report/clients/table_private.h"
#include "broker/report/health.h"
#include "model/names.h"
#include "observe/limits.h"
#include "security/acl.h"

const struct esk_silences *esk_broker_silences(const struct esk_broker_shard *shard) {
    return &shard->catalogue.silences;
}

static bool can_be_silenced(struct esk_slice reason) {
    for (size_t i = 0; i < ESK_REASON_COUNT; i++) {
        if (esk_slice_equal(reason, esk_slice_text(esk_reason_table[i].name))) {
            return esk_reason_table[i].silence != ESK_SILENCE_NEVER;
        }
    }
    return false;
}

/* Returns an option of the silence about which its reason's warnings say nothing, or NULL. */
static const char *find_unused_option(const struct esk_catalogue_silence_set *values) {
    enum { GROUP = 1, TOPIC = 2, CLIENT_ID = 4, USER = 8, ADDRESS = 16 };
    static const struct {
        const char *prefix; /* Of the reason. Reasons that are not listed have all options. */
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
    static const char *const names[] = {"group", "topic", "client id", "user", "address"};
    const struct esk_slice given[] = {values->group, values->topic, values->client_id, values->user,
                                      values->address};
    for (size_t i = 0; i < sizeof reasons / sizeof reasons[0]; i++) {
        const size_t size = strlen(reasons[i].prefix);
        if (values->reason.size < size ||
            memcmp(values->reason.data, reasons[i].prefix, size) != 0) {
            continue;
        }
        for (size_t option = 0; option < sizeof given / sizeof given[0]; option++) {
            if (given[option].size > 0 && (reasons[i].options & 1u << option) == 0) {
                return names[option];
            }
        }
    }
    return NULL;
}

static bool is_prefix(struct esk_slice pattern) {
    return pattern.size > 0 && pattern.data[pattern.size - 1] == '*';
}

/* A prefix is compared with the address as inet_ntop writes it. */
static bool can_match_address(struct esk_slice pattern) {
    if (!is_prefix(pattern)) {
        return esk_acl_network_parse(pattern).is_valid;
    }
    const bool is_ipv4 = memchr(pattern.data, '.', pattern.size) != NULL;
    for (size_t i = 0; i + 1 < pattern.size; i++) {
        if (strchr(is_ipv4 ? "0123456789." : "0123456789abcdef:", pattern.data[i]) == NULL) {
            return false;
        }
    }
    return true;
}

/* Refuses a silence that no warning can match. */
static enum esk_err check_patterns(const struct esk_catalogue_silence_set *values,
                                   struct esk_error *error) {
    const char *unused = find_unused_option(values);
    if (unused != NULL) {
        return esk_fail(
            error, ESK_ERR_INVALID, "the warning %.*s names no %s; leave out the %s or the reason",
            (int)values->reason.size, (const char *)values->reason.data, unused, unused);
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
    /* Any topic can match, because a client is also refused for a name that is invalid. */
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
        err = esk_require_level(asked->broker, ESK_LEVEL_SILENCES, "a silence", ESK_ERR_CONFLICT,
                                error);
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
