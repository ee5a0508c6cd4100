/* SPDX-License-Identifier: Apache-2.0 */
/* Refuses or reports the options that have no effect; see option_checks.h. */
#include "esker/option_checks.h"

#include "esker/options_private.h"

#include <stdcountof.h>
#include <string.h>

#define ONLY_LAST "only the last value of this option is used; "

/* Returns the warning for an option that people repeat to give several values, or else nullptr. */
static const char *warning_for_repeat(enum esk_option option) {
    if (option == ESK_OPTION_BIND || option == ESK_OPTION_BIND_BINARY ||
        option == ESK_OPTION_BIND_KAFKA || option == ESK_OPTION_ADVERTISE_KAFKA) {
        return ONLY_LAST "use --listener for several listeners";
    }
    if (option == ESK_OPTION_OIDC_AUDIENCE || option == ESK_OPTION_OIDC_ADMIN_GROUPS) {
        return ONLY_LAST "separate several values with commas";
    }
    return strncmp(esk_option_table[option].name, "oidc-", 5) == 0 ? ONLY_LAST
               "a broker accepts the tokens of one provider"
                                                                   : nullptr;
}

/* Each option has no effect while the other keeps its default. The start refuses further
 * combinations. */
static const struct {
    enum esk_option option, needed;
} needs[] = {
    {ESK_OPTION_FLUSH_INTERVAL, ESK_OPTION_FLUSH_EVERY_RECORDS},
    {ESK_OPTION_LEAD_DELAY, ESK_OPTION_CLUSTER_BIND},
    {ESK_OPTION_STOP_DELAY, ESK_OPTION_CLUSTER_BIND},
    {ESK_OPTION_BALANCE_DISK_PERCENT, ESK_OPTION_CLUSTER_BIND},
    {ESK_OPTION_STRICT_ACLS, ESK_OPTION_AUTH},
    {ESK_OPTION_SUPER_USERS, ESK_OPTION_AUTH},
    {ESK_OPTION_ALLOW_WITHOUT_ACL, ESK_OPTION_AUTH},
    {ESK_OPTION_BOOTSTRAP_KEY_FILE, ESK_OPTION_AUTH},
    {ESK_OPTION_OIDC_JWKS, ESK_OPTION_AUTH},
    {ESK_OPTION_OIDC_AUDIENCE_CLAIM, ESK_OPTION_OIDC_JWKS},
    {ESK_OPTION_OIDC_USER_CLAIM, ESK_OPTION_OIDC_JWKS},
    {ESK_OPTION_OIDC_REFRESH_INTERVAL, ESK_OPTION_OIDC_JWKS},
    {ESK_OPTION_OIDC_CONSOLE_SCOPE, ESK_OPTION_OIDC_CONSOLE_CLIENT},
    {ESK_OPTION_TIER_TIMEOUT, ESK_OPTION_TIER},
    {ESK_OPTION_TIER_INTERVAL, ESK_OPTION_TIER},
    {ESK_OPTION_TIER_DELETE_DELAY, ESK_OPTION_TIER},
};

static bool differs_from_default(const struct esk_options *options, enum esk_option option) {
    const char *text = options->values[option].text, *usual = esk_option_table[option].default_text;
    return text != nullptr && strcmp(text, usual != nullptr ? usual : "") != 0;
}

/* Such a value asks for nothing, so nothing is ignored. */
static bool turns_off(const struct esk_options *options, enum esk_option option) {
    uint64_t number = options->values[option].number;
    return (esk_option_table[option].type == ESK_OPTION_TYPE_DURATION && number == 0) ||
           (option == ESK_OPTION_BALANCE_DISK_PERCENT && number == 100);
}

static bool is_unused(const struct esk_options *options, size_t row) {
    return !turns_off(options, needs[row].option) &&
           differs_from_default(options, needs[row].option) &&
           !differs_from_default(options, needs[row].needed);
}

#define NEEDS_AUTH                                                                                 \
    "has no effect without --auth required; add that option, or --auth off for a broker that "     \
    "everybody may use"

static enum esk_err check_listeners(const struct esk_options *options,
                                    const bool is_users[ESK_OPTION_COUNT],
                                    const struct esk_listener_plans *listeners,
                                    struct esk_error *error) {
    const bool has_chosen_auth =
        is_users[ESK_OPTION_AUTH] || differs_from_default(options, ESK_OPTION_AUTH);
    bool has_user_rules = false;
    for (uint32_t i = 0; i < listeners->count; i++) {
        const struct esk_listener_plan *plan = &listeners->all[i];
        const char *key = plan->settings.mechanisms != nullptr ? "sasl"
                          : plan->settings.stored_passwords != ESK_STORED_PASSWORDS_ALL
                              ? "stored-passwords"
                              : nullptr;
        has_user_rules |= plan->tls.user_rules != nullptr;
        if (key != nullptr && !has_chosen_auth && is_users[ESK_OPTION_LISTENER]) {
            return esk_fail(error, ESK_ERR_INVALID, "--listener %s: %s " NEEDS_AUTH,
                            plan->settings.name, key);
        }
    }
    if (!has_user_rules && is_users[ESK_OPTION_TLS_USER_RULES] &&
        differs_from_default(options, ESK_OPTION_TLS_USER_RULES)) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "--tls-user-rules has no effect without --tls-client-users on; add that "
                        "option, or remove the rules");
    }
    return ESK_OK;
}

enum esk_err esk_options_check_security(const struct esk_options *options,
                                        const bool is_users[ESK_OPTION_COUNT],
                                        const struct esk_listener_plans *listeners,
                                        char *const *environment, struct esk_error *error) {
    enum esk_err err = eski_variables_check(options, is_users, environment, error);
    for (size_t i = 0; i < countof(needs) && err == ESK_OK; i++) {
        const enum esk_option option = needs[i].option, needed = needs[i].needed;
        if (!eski_option_is_for_security(option) || !is_users[option] || !is_unused(options, i)) {
            continue;
        }
        if (needed != ESK_OPTION_AUTH) {
            err = esk_fail(error, ESK_ERR_INVALID,
                           "--%s has no effect without --%s; give both or neither",
                           esk_option_table[option].name, esk_option_table[needed].name);
        } else if (!is_users[ESK_OPTION_AUTH]) {
            err =
                esk_fail(error, ESK_ERR_INVALID, "--%s " NEEDS_AUTH, esk_option_table[option].name);
        }
    }
    return err == ESK_OK ? check_listeners(options, is_users, listeners, error) : err;
}

static void warn_of_unused(const struct esk_options *options, const struct esk_log *log) {
    for (size_t i = 0; i < countof(needs); i++) {
        if (is_unused(options, i)) {
            ESK_LOG(log, ESK_LOG_WARN, "option-unused",
                    "this option has no effect; remove it, or set the option that it needs",
                    esk_field_text("option", esk_option_table[needs[i].option].name),
                    esk_field_text("needs", esk_option_table[needs[i].needed].name));
        }
    }
}

void esk_options_warn(const struct esk_options *options, const struct esk_log *log) {
    warn_of_unused(options, log);
    for (enum esk_option option = 0; (unsigned)option < ESK_OPTION_COUNT; option++) {
        const struct esk_option_value *value = &options->values[option];
        const char *warning = value->is_repeated ? warning_for_repeat(option) : nullptr;
        if (warning != nullptr) {
            ESK_LOG(log, ESK_LOG_WARN, "option-repeated", warning,
                    esk_field_text("option", esk_option_table[option].name),
                    esk_field_text("value", value->text));
        }
    }
}
