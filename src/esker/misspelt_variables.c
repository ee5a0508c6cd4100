/* SPDX-License-Identifier: Apache-2.0 */
/* Finds variables that are near spellings of security options, such as ESKER_AUHT and
 * ESKER_AUTH_REQUIRED. The environment also has other programs' variables, such as ESKER_PATH,
 * ESKER_AUTH_TOKEN and Kubernetes' ESKER_AUTH_PORT, so the match is narrow.
 *
 * Two names are compared without their case, their separators and their filler words. They may
 * then differ by one typing error, or by two if they are long. */
#include "esker/options_private.h"

#include "base/min_max.h"

#include <ctype.h>
#include <stdcountof.h>
#include <string.h>

#define NAME_BYTES 64
#define LONG_NAME_BYTES 16 /* With the prefix ESKER. */

/* People add these words to a name, or write them for the word on the right. */
static const char *const replacements[][2] = {
    {"REQUIRE", ""},
    {"REQUIRED", ""},
    {"ENABLE", ""},
    {"ENABLED", ""},
    {"USE", ""},
    {"MODE", ""},
    {"FILE", ""},
    {"PATH", ""},
    {"URL", ""},
    {"URI", ""},
    {"AUTHENTICATION", "AUTH"},
    {"AUTHORIZATION", "AUTH"},
    {"CERTIFICATE", "CERT"},
    {"SSL", "TLS"},
};

/* `name` is shorter than NAME_BYTES, and no replacement is longer than its word. */
static void normalize(struct esk_slice name, char plain[NAME_BYTES]) {
    char upper[NAME_BYTES] = "", *rest = upper;
    for (size_t i = 0; i < name.size; i++) {
        upper[i] = (char)toupper(name.data[i]);
    }
    for (const char *word; (word = strsep(&rest, "_-.")) != nullptr;) {
        for (size_t i = 0; i < countof(replacements); i++) {
            word = strcmp(word, replacements[i][0]) == 0 ? replacements[i][1] : word;
        }
        plain = stpcpy(plain, word);
    }
}

/* Returns whether at most `errors` letters are missing, added, wrong or swapped with the next. */
static bool is_near(const char *a, const char *b, unsigned errors) {
    while (*a != '\0' && *a == *b) {
        a++, b++;
    }
    if (*a == '\0' || *b == '\0') {
        return ESK_MAX(strlen(a), strlen(b)) <= errors;
    }
    return errors > 0 && (is_near(a + 1, b, errors - 1) || is_near(a, b + 1, errors - 1) ||
                          is_near(a + 1, b + 1, errors - 1) ||
                          (a[0] == b[1] && a[1] == b[0] && is_near(a + 2, b + 2, errors - 1)));
}

bool eski_option_is_for_security(enum esk_option option) {
    const char *group = esk_option_table[option].group;
    return strcmp(group, "TLS") == 0 || strcmp(group, "Access") == 0 ||
           strcmp(group, "OIDC") == 0 || option == ESK_OPTION_TIER_ENCRYPTION ||
           option == ESK_OPTION_TIER_ENCRYPTION_KEY;
}

/* Returns the security option that a variable misspells, or ESK_OPTION_COUNT. */
static unsigned find_meant(struct esk_slice name) {
    char given[NAME_BYTES], known[NAME_BYTES];
    unsigned meant = ESK_OPTION_COUNT;
    normalize(name, given);
    for (unsigned i = 0; i < ESK_OPTION_COUNT; i++) {
        const struct esk_slice variable = esk_slice_text(esk_option_table[i].environment);
        if (esk_slice_equal(name, variable)) {
            return ESK_OPTION_COUNT;
        }
        if (eski_option_is_for_security((enum esk_option)i)) {
            normalize(variable, known);
            meant = is_near(given, known, strlen(known) >= LONG_NAME_BYTES ? 2 : 1) ? i : meant;
        }
    }
    return meant;
}

enum esk_err eski_variables_check(const struct esk_options *options,
                                  const bool is_users[ESK_OPTION_COUNT], char *const *environment,
                                  struct esk_error *error) {
    for (; *environment != nullptr; environment++) {
        const char *text = *environment;
        const size_t size = strcspn(text, "=");
        if (size >= NAME_BYTES || text[size] == '\0' || text[size + 1] == '\0') {
            continue;
        }
        const unsigned meant = find_meant(esk_slice(text, size));
        /* Even with the right name, a variable would override only the file. */
        if (meant != ESK_OPTION_COUNT &&
            (!is_users[meant] || options->values[meant].is_from_file)) {
            return esk_fail(error, ESK_ERR_INVALID,
                            "%.*s is no option, but resembles the security option %s; correct the "
                            "variable's name, or unset it",
                            (int)size, text, esk_option_table[meant].environment);
        }
    }
    return ESK_OK;
}
