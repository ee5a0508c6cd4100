/* SPDX-License-Identifier: Apache-2.0 */
/* Files with the keys of a bucket. A file has lines NAME=VALUE with names in any case, so a file of
 * environment variables is read like AWS's credentials and config files. */
#include "tier/store/credentials_private.h"

#include "base/text_file.h"

#include <errno.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/stat.h>

#define BLANKS " \t"

static const char *const setting_names[ESKI_SETTING_COUNT] = {
    [ESKI_SETTING_KEY_ID] = "AWS_ACCESS_KEY_ID",
    [ESKI_SETTING_SECRET] = "AWS_SECRET_ACCESS_KEY",
    [ESKI_SETTING_SESSION_TOKEN] = "AWS_SESSION_TOKEN",
    [ESKI_SETTING_PROCESS] = "credential_process",
    [ESKI_SETTING_TOKEN_FILE] = "web_identity_token_file",
    [ESKI_SETTING_ROLE] = "role_arn",
    [ESKI_SETTING_SESSION_NAME] = "role_session_name",
    [ESKI_SETTING_REGION] = "region",
    [ESKI_SETTING_ENDPOINT] = "endpoint_url",
    [ESKI_SETTING_SSO_ROLE] = "sso_role_name",
    [ESKI_SETTING_SERVICES] = "services",
    [ESKI_SETTING_S3_ENDPOINT] = "s3.endpoint_url",
    [ESKI_SETTING_AZURE_KEY] = "AZURE_STORAGE_KEY",
    [ESKI_SETTING_AZURE_SAS] = "AZURE_STORAGE_SAS_TOKEN",
    [ESKI_SETTING_AZURE_CONNECTION] = "AZURE_STORAGE_CONNECTION_STRING",
};

enum esk_err eski_credential_copy(struct esk_slice value, const char *name, char *field,
                                  size_t capacity, struct esk_error *error) {
    for (size_t at = 0; at < value.size; at++) {
        if (value.data[at] <= ' ' || value.data[at] >= 0x7f || at + 1 >= capacity) {
            return esk_fail(error, ESK_ERR_INVALID,
                            "%s is too long, or has a space or an invalid character", name);
        }
        field[at] = (char)value.data[at];
    }
    field[value.size] = '\0';
    return ESK_OK;
}

enum esk_err eski_keys_set(struct eski_keys *keys, const struct esk_slice values[3],
                           struct esk_error *error) {
    char *const fields[] = {keys->id, keys->secret, keys->token};
    const size_t sizes[] = {sizeof(keys->id), sizeof(keys->secret), sizeof(keys->token)};
    enum esk_err err = ESK_OK;
    *keys = (struct eski_keys){.kind = ESKI_KEYS_SIGNING};
    for (size_t i = 0; i < 3 && err == ESK_OK; i++) {
        err = eski_credential_copy(values[i], setting_names[i], fields[i], sizes[i], error);
    }
    return err;
}

static char *trim(char *text, const char *characters) {
    text += strspn(text, characters);
    for (size_t end = strlen(text); end > 0 && strchr(characters, text[end - 1]) != nullptr;) {
        text[--end] = '\0';
    }
    return text;
}

/* Returns a hint if the line shows that the file has the wrong format, or nullptr. The hint never
 * quotes the line. */
static const char *cause_in_line(const char *line) {
    if (strcasestr(line, "Access key ID") != nullptr && strpbrk(line, ",;") != nullptr) {
        return "it is a CSV table; write the keys as lines NAME=VALUE";
    }
    return *line == '{' ? "it is JSON; write the keys as lines NAME=VALUE" : nullptr;
}

static bool is_section_of(char *line, const char *profile) {
    line[strcspn(line, "]")] = '\0';
    char *name = trim(line + 1, BLANKS);
    name += strncmp(name, "profile ", 8) == 0 ? 8 : 0;
    return strcmp(trim(name, BLANKS "\"'"), profile) == 0;
}

static void add_setting(struct eski_profile *profile, const char *name, char *value) {
    for (size_t i = 0; i < ESKI_SETTING_COUNT; i++) {
        if (strcasecmp(name, setting_names[i]) == 0) {
            /* Quotes in a command are for the shell. */
            value = trim(value, i == ESKI_SETTING_PROCESS ? BLANKS : BLANKS "\"'");
            free(profile->values[i]);
            profile->values[i] = *value != '\0' ? esk_text_copy(value) : nullptr;
        }
    }
}

void eski_profile_parse(char *text, const char *name, struct eski_profile *profile) {
    bool is_ours = true;
    /* The indent of a line like "s3 =", whose nested lines are no settings of the profile. */
    size_t outer_indent = SIZE_MAX;
    bool is_in_s3 = false;
    /* A comment needs no rule here, because unknown names are ignored. */
    struct esk_text_lines lines = {.rest = text, .comments = ""};
    for (char *line; (line = esk_text_lines_next(&lines)) != nullptr;) {
        char *value = esk_text_lines_value(&lines, line);
        char *key = trim(line, BLANKS "\"'");
        key += strncmp(key, "export ", 7) == 0 ? 7 : 0;
        profile->cause = profile->cause != nullptr ? profile->cause : cause_in_line(key);
        if (*key == '[') {
            is_ours = is_section_of(key, name);
            profile->has_section |= is_ours;
            outer_indent = SIZE_MAX;
        } else if (is_ours && value != nullptr && lines.indent <= outer_indent) {
            outer_indent = *value == '\0' ? lines.indent : SIZE_MAX;
            is_in_s3 = strcmp(key, "s3") == 0;
            add_setting(profile, key, value);
        } else if (is_ours && value != nullptr && is_in_s3 &&
                   strcmp(key, setting_names[ESKI_SETTING_ENDPOINT]) == 0) {
            add_setting(profile, setting_names[ESKI_SETTING_S3_ENDPOINT], value);
        }
    }
}

void eski_profile_fini(struct eski_profile *profile) {
    for (size_t i = 0; i < ESKI_SETTING_COUNT; i++) {
        free(profile->values[i]);
    }
    *profile = (struct eski_profile){0};
}

enum esk_err eski_text_file_load(struct esk_platform *platform, const char *path, char **text,
                                 struct esk_error *error) {
    struct stat status;
    uint8_t *bytes;
    size_t size;
    *text = nullptr;
    if (stat(path, &status) != 0) {
        return esk_fail_errno(error, esk_err_from_errno(errno), errno, "%s", path);
    }
    if (!S_ISREG(status.st_mode)) {
        return esk_fail(error, ESK_ERR_INVALID, "%s is not a regular file", path);
    }
    enum esk_err err =
        esk_file_load(platform, path, ESKI_CREDENTIALS_BYTES_MAX, &bytes, &size, error);
    if (err != ESK_OK) {
        return err;
    }
    size_t skipped = esk_text_bom_size(esk_slice(bytes, size));
    if (size > 0 && memchr(bytes, 0, size) != nullptr) {
        err = esk_fail(error, ESK_ERR_INVALID,
                       "%s is not UTF-8 text; it may be UTF-16; save it as UTF-8", path);
    } else {
        *text = esk_text_format("%.*s", (int)(size - skipped), size ? (char *)bytes + skipped : "");
    }
    free(bytes);
    return err;
}

void eski_warn_if_exposed(const struct esk_log *log, const char *path) {
    struct stat status;
    if (stat(path, &status) == 0 && (status.st_mode & (S_IRWXG | S_IRWXO)) != 0) {
        ESK_LOG(log, ESK_LOG_WARN, "tier-keys-exposed",
                "other users may read the file with the bucket's keys; use mode 0600 unless the "
                "file is a secret that Kubernetes or systemd has mounted",
                esk_field_text("path", path));
    }
}

enum esk_err eski_profile_load(struct esk_platform *platform, const struct esk_log *log,
                               const char *path, const char *name, struct eski_profile *profile,
                               struct esk_error *error) {
    struct stat status;
    char *text;
    enum esk_err err = eski_text_file_load(platform, path, &text, error);
    if (text == nullptr) {
        return err;
    }
    mode_t mode = stat(path, &status) == 0 ? status.st_mode : 0;
    if (strcasestr(text, setting_names[ESKI_SETTING_SECRET]) ||
        strcasestr(text, "AZURE_STORAGE_")) {
        eski_warn_if_exposed(log, path);
    }
    bool has_command = strcasestr(text, setting_names[ESKI_SETTING_PROCESS]) != nullptr;
    eski_profile_parse(text, name, profile);
    free(text);
    if (has_command && profile->values[ESKI_SETTING_PROCESS] != nullptr && (mode & S_IWOTH) != 0) {
        return esk_fail(
            error, ESK_ERR_INVALID,
            "%s has a credential_process, and every user may change the file; run chmod o-w on it",
            path);
    }
    return ESK_OK;
}
