/* SPDX-License-Identifier: Apache-2.0 */
/* The issuer and the audience have no defaults: without either check, a token that the provider
 * issued for any other service would open the broker. */
#include "esker/oidc.h"

static const char *text(const struct esk_options *options, enum esk_option option) {
    const char *value = options->values[option].text;
    return value && *value ? value : nullptr;
}

enum esk_err esk_oidc_options_check(const struct esk_options *options, struct esk_error *error) {
    const char *missing = !text(options, ESK_OPTION_OIDC_JWKS)       ? "--oidc-jwks"
                          : !text(options, ESK_OPTION_OIDC_ISSUER)   ? "--oidc-issuer"
                          : !text(options, ESK_OPTION_OIDC_AUDIENCE) ? "--oidc-audience"
                                                                     : nullptr;
    bool is_wanted = false;
    for (enum esk_option option = 0; (unsigned)option < ESK_OPTION_COUNT; option++) {
        is_wanted |= strncmp(esk_option_table[option].name, "oidc-", 5) == 0 &&
                     esk_option_table[option].default_text == nullptr && text(options, option);
    }
    if (is_wanted && missing != nullptr) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "%s is missing: OIDC needs --oidc-jwks, --oidc-issuer and --oidc-audience",
                        missing);
    }
    if (text(options, ESK_OPTION_OIDC_ADMIN_GROUPS) &&
        !text(options, ESK_OPTION_OIDC_GROUPS_CLAIM)) {
        return esk_fail(error, ESK_ERR_INVALID, "--oidc-admin-groups needs --oidc-groups-claim");
    }
    const char *issuer = text(options, ESK_OPTION_OIDC_ISSUER);
    if (text(options, ESK_OPTION_OIDC_CONSOLE_CLIENT) && issuer != nullptr &&
        strncmp(issuer, "https://", 8) != 0 && strncmp(issuer, "http://", 7) != 0) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "--oidc-console-client needs the provider's URL in --oidc-issuer");
    }
    return ESK_OK;
}

enum esk_err esk_oidc_start(const struct esk_options *options, struct esk_platform *platform,
                            const struct esk_log *log, struct esk_oidc **oidc,
                            struct esk_error *error) {
    const char *prefix = text(options, ESK_OPTION_OIDC_USER_PREFIX);
    const struct esk_oidc_options provider = {
        .platform = platform,
        .log = log,
        .policy = {.issuer = text(options, ESK_OPTION_OIDC_ISSUER),
                   .audiences = text(options, ESK_OPTION_OIDC_AUDIENCE),
                   .user_claim = options->values[ESK_OPTION_OIDC_USER_CLAIM].text,
                   .user_prefix = prefix ? prefix : "",
                   .audience_claim = options->values[ESK_OPTION_OIDC_AUDIENCE_CLAIM].text,
                   .groups_claim = text(options, ESK_OPTION_OIDC_GROUPS_CLAIM)},
        .key_set = text(options, ESK_OPTION_OIDC_JWKS),
        .authorities = text(options, ESK_OPTION_OIDC_CA),
        .refresh_ms = options->values[ESK_OPTION_OIDC_REFRESH_INTERVAL].number,
        .token_path = text(options, ESK_OPTION_OIDC_JWKS_TOKEN_FILE),
        .console_client = text(options, ESK_OPTION_OIDC_CONSOLE_CLIENT),
        .console_scope = options->values[ESK_OPTION_OIDC_CONSOLE_SCOPE].text,
    };
    *oidc = nullptr;
    if (provider.key_set == nullptr) {
        return ESK_OK;
    }
    enum esk_err err = esk_oidc_create(&provider, oidc, error);
    if (err != ESK_OK) {
        esk_wrap(error, "--oidc-jwks");
    }
    return err;
}
