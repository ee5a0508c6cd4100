/* SPDX-License-Identifier: Apache-2.0 */
/* Warnings about settings that have no effect; see option_warnings.h. */
#include "esker/option_warnings.h"

#include <string.h>

#define ONLY_LAST "only the last value of this option is used; "

/* Returns the warning for an option that people repeat to give several values, or else NULL. */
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
                                                                   : NULL;
}

void esk_options_warn(const struct esk_options *options, const struct esk_log *log) {
    for (enum esk_option option = 0; (unsigned)option < ESK_OPTION_COUNT; option++) {
        const struct esk_option_value *value = &options->values[option];
        const char *warning = value->is_repeated ? warning_for_repeat(option) : NULL;
        if (warning != NULL) {
            ESK_LOG(log, ESK_LOG_WARN, "option-repeated", warning,
                    esk_field_text("option", esk_option_table[option].name),
                    esk_field_text("value", value->text));
        }
    }
}
