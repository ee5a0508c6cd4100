/* SPDX-License-Identifier: Apache-2.0 */
/* Describes what decides who gets in, and under which name. Paths, addresses and the number of
 * listeners may differ between nodes, so they are left out. So are options with their defaults, and
 * a release can therefore add an option without causing a difference. */
#include "esker/security_settings.h"

#include "base/hash.h"

#include <inttypes.h>

#define VALUE_BYTES_MAX 200 /* A longer value is replaced by its hash. */

static const enum esk_option compared[] = {
    ESK_OPTION_OIDC_ISSUER,       ESK_OPTION_OIDC_AUDIENCE,       ESK_OPTION_OIDC_USER_CLAIM,
    ESK_OPTION_OIDC_USER_PREFIX,  ESK_OPTION_OIDC_AUDIENCE_CLAIM, ESK_OPTION_OIDC_GROUPS_CLAIM,
    ESK_OPTION_OIDC_ADMIN_GROUPS, ESK_OPTION_STRICT_ACLS,
};

static void add(struct esk_buffer *out, const char *name, const char *value) {
    if (strlen(value) > VALUE_BYTES_MAX) {
        esk_buffer_format(out, " %s=#%016" PRIx64, name, esk_hash64(value, strlen(value)));
    } else {
        esk_buffer_format(out, " %s=%s", name, value);
    }
}

/* Returns the listeners' first user rules that sort after `previous`, or NULL. */
static const char *next_rules(const struct esk_listener_plans *plans, const char *previous) {
    const char *next = NULL;
    for (uint32_t i = 0; i < plans->count; i++) {
        const char *rules = plans->all[i].tls.user_rules;
        if (rules != NULL && strcmp(rules, previous) > 0 &&
            (next == NULL || strcmp(rules, next) < 0)) {
            next = rules;
        }
    }
    return next;
}

static void add_listeners(struct esk_buffer *out, const struct esk_listener_plans *plans) {
    static const char *const names[] = {"anonymous-listeners", "tls-listeners",
                                        "client-ca-listeners"};
    uint32_t counts[3] = {0};
    for (uint32_t i = 0; i < plans->count; i++) {
        counts[0] += plans->all[i].settings.allows_anonymous;
        counts[1] += plans->all[i].tls.certificate != NULL;
        counts[2] += plans->all[i].tls.client_authorities != NULL;
    }
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        if (counts[i] > 0) {
            add(out, names[i], counts[i] == plans->count ? "all" : "some");
        }
    }
    for (const char *rules = ""; (rules = next_rules(plans, rules)) != NULL;) {
        add(out, "tls-user-rules", rules);
    }
}

char *esk_security_settings(const struct esk_options *options,
                            const struct esk_listener_plans *plans) {
    struct esk_buffer out = {0};
    esk_buffer_format(&out, "auth=%s", options->values[ESK_OPTION_AUTH].text);
    for (size_t i = 0; i < sizeof compared / sizeof *compared; i++) {
        const char *value = options->values[compared[i]].text;
        const char *usual = esk_option_table[compared[i]].default_text;
        if (value != NULL && (usual == NULL || strcmp(value, usual) != 0)) {
            add(&out, esk_option_table[compared[i]].name, value);
        }
    }
    add_listeners(&out, plans);
    esk_buffer_append(&out, "", 1);
    return (char *)out.data;
}
