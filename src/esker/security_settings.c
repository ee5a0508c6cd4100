/* SPDX-License-Identifier: Apache-2.0 */
/* Describes what decides who gets in, and under which name. Paths, addresses and the number of the
 * strictest listeners may differ between nodes, so they are left out. So are options with their
 * defaults, and a release can therefore add an option without causing a difference. */
#include "esker/security_settings.h"

#include "base/hash.h"
#include "catalogue/nodes/node_security.h"

#include <inttypes.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>

#define VALUE_BYTES_MAX 200 /* A longer value is replaced by its hash. */

static const enum esk_option compared[] = {
    ESK_OPTION_OIDC_ISSUER,       ESK_OPTION_OIDC_AUDIENCE,       ESK_OPTION_OIDC_USER_CLAIM,
    ESK_OPTION_OIDC_USER_PREFIX,  ESK_OPTION_OIDC_AUDIENCE_CLAIM, ESK_OPTION_OIDC_GROUPS_CLAIM,
    ESK_OPTION_OIDC_ADMIN_GROUPS, ESK_OPTION_STRICT_ACLS,         ESK_OPTION_SUPER_USERS,
    ESK_OPTION_ALLOW_WITHOUT_ACL,
};

static void add(struct esk_buffer *out, const char *name, const char *value) {
    if (strlen(value) > VALUE_BYTES_MAX) {
        esk_buffer_format(out, " %s=#%016" PRIx64, name, esk_hash64(value, strlen(value)));
    } else {
        esk_buffer_format(out, " %s=%s", name, value);
    }
}

/* Returns the listeners' first user rules that sort after `previous`, or nullptr. */
static const char *next_rules(const struct esk_listener_plans *plans, const char *previous) {
    const char *next = nullptr;
    for (uint32_t i = 0; i < plans->count; i++) {
        const char *rules = plans->all[i].tls.user_rules;
        if (rules != nullptr && strcmp(rules, previous) > 0 &&
            (next == nullptr || strcmp(rules, next) < 0)) {
            next = rules;
        }
    }
    return next;
}

enum { ANONYMOUS, TLS, CLIENT_CA, USER_RULES, ATTRIBUTE_COUNT };

static const char *rules_of(const struct esk_listener_plan *plan) {
    return plan->tls.user_rules != nullptr ? plan->tls.user_rules : "";
}

static int compare_names(const void *a, const void *b) {
    return strcmp(((const struct esk_listener_plan *)a)->settings.name,
                  ((const struct esk_listener_plan *)b)->settings.name);
}

/* Says how a listener lets more clients in than others do. `is_mixed` has the attributes in which
 * the listeners differ. */
static void add_listener(struct esk_buffer *out, const struct esk_listener_plan *plan,
                         const bool is_mixed[ATTRIBUTE_COUNT]) {
    char rules[32];
    (void)snprintf(rules, sizeof rules, "user-rules#%016" PRIx64,
                   esk_hash64(rules_of(plan), strlen(rules_of(plan))));
    const char *const words[ATTRIBUTE_COUNT] = {
        [ANONYMOUS] = plan->settings.allows_anonymous ? "anonymous" : nullptr,
        [TLS] = plan->tls.certificate == nullptr ? "no-tls" : nullptr,
        [CLIENT_CA] = plan->tls.client_authorities == nullptr ? "no-client-ca" : nullptr,
        [USER_RULES] = plan->tls.user_rules != nullptr ? rules : nullptr};
    const size_t start = out->size;
    for (size_t i = 0; i < ATTRIBUTE_COUNT; i++) {
        if (is_mixed[i] && words[i] != nullptr && out->size == start) {
            esk_buffer_format(out, ESK_LISTENER_SECURITY_START "%s=%s,%s", plan->settings.name,
                              esk_protocol_names[plan->protocol], words[i]);
        } else if (is_mixed[i] && words[i] != nullptr) {
            esk_buffer_format(out, ",%s", words[i]);
        }
    }
}

static void add_listeners(struct esk_buffer *out, const struct esk_listener_plans *plans) {
    static const char *const names[] = {"anonymous-listeners", "tls-listeners",
                                        "client-ca-listeners"};
    uint32_t counts[3] = {0};
    bool is_mixed[ATTRIBUTE_COUNT] = {0};
    for (uint32_t i = 0; i < plans->count; i++) {
        counts[ANONYMOUS] += plans->all[i].settings.allows_anonymous;
        counts[TLS] += plans->all[i].tls.certificate != nullptr;
        counts[CLIENT_CA] += plans->all[i].tls.client_authorities != nullptr;
        is_mixed[USER_RULES] |= strcmp(rules_of(&plans->all[i]), rules_of(&plans->all[0])) != 0;
    }
    for (size_t i = 0; i < countof(names); i++) {
        is_mixed[i] = counts[i] > 0 && counts[i] < plans->count;
        if (counts[i] > 0) {
            add(out, names[i], is_mixed[i] ? "some" : "all");
        }
    }
    for (const char *rules = ""; (rules = next_rules(plans, rules)) != nullptr;) {
        add(out, "tls-user-rules", rules);
    }
    struct esk_listener_plans sorted = *plans;
    qsort(sorted.all, sorted.count, sizeof *sorted.all, compare_names);
    for (uint32_t i = 0; i < sorted.count; i++) {
        add_listener(out, &sorted.all[i], is_mixed);
    }
}

char *esk_security_settings(const struct esk_options *options,
                            const struct esk_listener_plans *plans) {
    struct esk_buffer out = {0};
    esk_buffer_format(&out, "auth=%s", options->values[ESK_OPTION_AUTH].text);
    for (size_t i = 0; i < countof(compared); i++) {
        const char *value = options->values[compared[i]].text;
        const char *usual = esk_option_table[compared[i]].default_text;
        if (value != nullptr && (usual == nullptr || strcmp(value, usual) != 0)) {
            add(&out, esk_option_table[compared[i]].name, value);
        }
    }
    add_listeners(&out, plans);
    esk_buffer_append(&out, "", 1);
    return (char *)out.data;
}
