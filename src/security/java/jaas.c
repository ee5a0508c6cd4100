/* SPDX-License-Identifier: Apache-2.0 */
/* The syntax is that of javax.security.auth.login.Configuration, with C's two kinds of comments:
 *
 *   SECTION { MODULE FLAG NAME="VALUE"...; ... }; */
#include "security/java/jaas.h"

#include "security/java/properties.h"

#include <fnmatch.h>

#define BLANKS " \t\r\n\\" /* YAML's folding leaves the backslashes of continued lines behind. */
#define MODULES "org.apache.kafka.common.security."
#define USER_PREFIX "user_"
#define FILE_OPTION "-Djava.security.auth.login.config="
#define FILE_SEPARATORS " \t\r\n\"'="

struct scanner {
    const char *at;
    struct esk_arena arena;
    bool is_of_client; /* The modules' own options are wanted, instead of their users. */
};

static void skip_blanks(struct scanner *scanner) {
    for (const char *end;;) {
        scanner->at += strspn(scanner->at, BLANKS);
        if (strncmp(scanner->at, "//", 2) == 0) {
            scanner->at += strcspn(scanner->at, "\n");
        } else if (strncmp(scanner->at, "/*", 2) == 0 &&
                   (end = strstr(scanner->at + 2, "*/")) != nullptr) {
            scanner->at = end + 2;
        } else {
            return;
        }
    }
}

static bool take_sign(struct scanner *scanner, char sign) {
    skip_blanks(scanner);
    bool is_there = *scanner->at == sign;
    scanner->at += is_there && sign != '\0';
    return is_there;
}

/* Returns the next word or quoted text, or nullptr. */
static const char *take_word(struct scanner *scanner) {
    skip_blanks(scanner);
    const char quote = *scanner->at;
    if (quote != '"' && quote != '\'') {
        const struct esk_slice word =
            esk_slice(scanner->at, strcspn(scanner->at, BLANKS "{};=\"'/"));
        scanner->at += word.size;
        return word.size > 0 ? esk_arena_text(&scanner->arena, word) : nullptr;
    }
    struct esk_buffer text = {0};
    for (scanner->at++; *scanner->at != quote && strchr("\n", *scanner->at) == nullptr;
         scanner->at++) {
        scanner->at += *scanner->at == '\\' && scanner->at[1] != '\0';
        esk_buffer_append(&text, scanner->at, 1);
    }
    const char *word =
        *scanner->at == quote ? esk_arena_text(&scanner->arena, esk_buffer_slice(&text)) : nullptr;
    scanner->at += word != nullptr;
    esk_buffer_fini(&text);
    return word;
}

void esk_jaas_add_user(struct esk_buffer *users, const char *name, const char *password) {
    esk_property_encode(users, name);
    esk_buffer_u8(users, '=');
    esk_property_encode(users, password);
    esk_buffer_u8(users, '\n');
}

static enum esk_err fail_syntax(struct esk_error *error) {
    return esk_fail(error, ESK_ERR_INVALID,
                    "the JAAS syntax is wrong; write MODULE required NAME=\"VALUE\", and end each "
                    "module with a semicolon");
}

/* Only checks the syntax if `users` is nullptr. */
static enum esk_err read_module(struct scanner *scanner, struct esk_buffer *users,
                                struct esk_error *error) {
    const char *module = take_word(scanner);
    if (module == nullptr || take_word(scanner) == nullptr) {
        return fail_syntax(error);
    }
    if (users != nullptr && fnmatch(MODULES "*", module, 0) != 0) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "Esker runs no login modules; list the users in " MODULES
                        "plain.PlainLoginModule");
    }
    while (!take_sign(scanner, ';')) {
        const char *name = take_word(scanner);
        const char *value =
            name != nullptr && take_sign(scanner, '=') ? take_word(scanner) : nullptr;
        if (value == nullptr) {
            return fail_syntax(error);
        }
        if (users != nullptr && scanner->is_of_client) {
            esk_jaas_add_user(users, name, value);
            continue;
        }
        if (users == nullptr || strcmp(module, MODULES "plain.PlainLoginModule") != 0 ||
            fnmatch(USER_PREFIX "*", name, 0) != 0) {
            continue;
        }
        if (fnmatch("*${*}*", value, 0) == 0) {
            return esk_fail(error, ESK_ERR_INVALID,
                            "a password has a placeholder, which Esker does not resolve; write the "
                            "password itself");
        }
        if (*value == '\0') {
            return esk_fail(error, ESK_ERR_INVALID,
                            "a password is empty; set it, or remove its user");
        }
        esk_jaas_add_user(users, name + strlen(USER_PREFIX), value);
    }
    return ESK_OK;
}

static enum esk_err read_text(struct scanner scanner, const char *section, struct esk_buffer *users,
                              struct esk_error *error) {
    enum esk_err err = ESK_OK;
    bool is_found = section == nullptr;
    while (err == ESK_OK && !take_sign(&scanner, '\0')) {
        const char *name = section != nullptr ? take_word(&scanner) : nullptr;
        if (section == nullptr) {
            err = read_module(&scanner, users, error);
        } else if (name == nullptr || !take_sign(&scanner, '{')) {
            err = fail_syntax(error);
        } else {
            bool is_wanted = strcmp(name, section) == 0;
            is_found |= is_wanted;
            while (err == ESK_OK && !take_sign(&scanner, '}')) {
                err = read_module(&scanner, is_wanted ? users : nullptr, error);
            }
            (void)take_sign(&scanner, ';');
        }
    }
    esk_arena_fini(&scanner.arena);
    return err == ESK_OK && !is_found
               ? esk_fail(error, ESK_ERR_NOT_FOUND, "add the section %s to the JAAS file", section)
               : err;
}

enum esk_err esk_jaas_read_users(const char *text, const char *section, struct esk_buffer *users,
                                 struct esk_error *error) {
    return read_text((struct scanner){.at = text}, section, users, error);
}

enum esk_err esk_jaas_read_options(const char *text, const char *section,
                                   struct esk_buffer *options, struct esk_error *error) {
    return read_text((struct scanner){.at = text, .is_of_client = true}, section, options, error);
}

const char *esk_jaas_file_named(struct esk_arena *arena, const char *java_options) {
    const char *path = nullptr;
    while ((java_options = strstr(java_options, FILE_OPTION)) != nullptr) { /* The last one wins. */
        path = java_options += strlen(FILE_OPTION);
    }
    if (path == nullptr) {
        return nullptr;
    }
    path += strspn(path, FILE_SEPARATORS);
    return *path != '\0' ? esk_arena_text(arena, esk_slice(path, strcspn(path, FILE_SEPARATORS)))
                         : nullptr;
}
