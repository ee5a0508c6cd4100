/* SPDX-License-Identifier: Apache-2.0 */
/* Chooses where the keys of an S3 bucket come from, and finds the defaults for its endpoint and
 * region. After --tier-keys the order is that of AWS's SDKs: keys in the environment, web identity,
 * the profile, the container's role, and last the instance's role, which is used only with
 * --tier-instance-role. */
#include "tier/store/credentials_private.h"

#include <stdlib.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#define DEFAULT_PROFILE "default"

/* --- keys that do not expire --- */

static const char *missing_keys(const char *const *values) {
    if (values[ESKI_SETTING_KEY_ID] != nullptr) {
        return values[ESKI_SETTING_SECRET] != nullptr ? nullptr : "AWS_SECRET_ACCESS_KEY is";
    }
    return values[ESKI_SETTING_SECRET] != nullptr
               ? "AWS_ACCESS_KEY_ID is"
               : "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY are";
}

static enum esk_err set_keys(struct eski_keys *keys, const char *const *values,
                             struct esk_error *error) {
    struct esk_slice slices[3];
    for (size_t i = 0; i < 3; i++) {
        slices[i] = esk_slice_text(values[i] != nullptr ? values[i] : "");
    }
    return eski_keys_set(keys, slices, error);
}

static enum esk_err fetch_from_environment(struct eski_credentials *, struct eski_keys *keys,
                                           struct esk_error *error) {
    const char *const values[] = {eski_variable("AWS_ACCESS_KEY_ID", nullptr),
                                  eski_variable("AWS_SECRET_ACCESS_KEY", nullptr),
                                  eski_variable("AWS_SESSION_TOKEN", nullptr)};
    if (missing_keys(values) != nullptr) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "%s needed in the environment, or in the file of --tier-keys. No profile, "
                        "web identity or container role was found; for the role of an EC2 "
                        "instance, give --tier-instance-role on",
                        missing_keys(values));
    }
    return set_keys(keys, values, error);
}

static bool is_same_file(const char *path, const char *other_path) {
    struct stat one, other;
    return other_path != nullptr && stat(path, &one) == 0 && stat(other_path, &other) == 0 &&
           one.st_dev == other.st_dev && one.st_ino == other.st_ino;
}

/* Loads a section from AWS's config file and then its credentials file, which takes precedence. An
 * unreadable file in the home directory counts as absent, and so does the file of --tier-keys. */
static enum esk_err load_aws_files(const struct esk_store_options *options,
                                   const struct esk_log *log, const char *name,
                                   struct eski_profile *profile, struct esk_error *error) {
    static const char *const files[][2] = {{"AWS_CONFIG_FILE", "config"},
                                           {"AWS_SHARED_CREDENTIALS_FILE", "credentials"}};
    const char *home = eski_variable("HOME", nullptr);
    enum esk_err err = ESK_OK;
    for (size_t i = 0; i < 2 && err == ESK_OK; i++) {
        const char *given = eski_variable(files[i][0], nullptr);
        char *usual = esk_text_format("%s/.aws/%s", home != nullptr ? home : "", files[i][1]);
        const char *path = given != nullptr ? given : usual;
        if ((given != nullptr || (home != nullptr && access(usual, R_OK) == 0)) &&
            !is_same_file(path, options->keys_path)) {
            err = eski_profile_load(options->platform, log, path, name, profile, error);
        }
        err = err == ESK_ERR_NOT_FOUND ? ESK_OK : err;
        free(usual);
    }
    return err;
}

/* Loads the profile with the keys: from --tier-keys, or else from AWS's files. */
static enum esk_err load_profile(const struct eski_credentials *credentials,
                                 const struct esk_log *log, struct eski_profile *profile,
                                 struct esk_error *error) {
    const struct esk_store_options *options = credentials->options;
    const char *name = credentials->profile_name;
    return options->keys_path != nullptr
               ? eski_profile_load(options->platform, log, options->keys_path, name, profile, error)
               : load_aws_files(options, log, name, profile, error);
}

static enum esk_err explain_missing_keys(const struct eski_credentials *credentials,
                                         const struct eski_profile *profile,
                                         struct esk_error *error) {
    const char *missing = missing_keys((const char *const *)profile->values);
    const char *path = credentials->options->keys_path;
    path = path != nullptr ? path : "AWS's credentials or config file";
    if (profile->cause != nullptr) {
        return esk_fail(error, ESK_ERR_INVALID, "%s needed in %s: %s", missing, path,
                        profile->cause);
    }
    return esk_fail(error, ESK_ERR_INVALID,
                    "%s needed in %s: it has no such line NAME=VALUE; only the profile [%s] is "
                    "read, and AWS_PROFILE selects another",
                    missing, path, credentials->profile_name);
}

/* Reads the files again, since the keys in them may have been rotated. */
static enum esk_err fetch_from_files(struct eski_credentials *credentials, struct eski_keys *keys,
                                     struct esk_error *error) {
    struct eski_profile profile = {0};
    const char *const *values = (const char *const *)profile.values;
    enum esk_err err = load_profile(credentials, nullptr, &profile, error);
    if (err == ESK_OK) {
        err = missing_keys(values) != nullptr ? explain_missing_keys(credentials, &profile, error)
                                              : set_keys(keys, values, error);
    }
    eski_profile_fini(&profile);
    return err;
}

static const struct eski_provider environment_provider = {.name = "the environment",
                                                          .fetch = fetch_from_environment};
static const struct eski_provider file_provider = {.name = "a file", .fetch = fetch_from_files};

/* --- Choosing the provider of the keys --- */

static bool has_keys(const struct eski_profile *profile) {
    return profile->values[ESKI_SETTING_KEY_ID] != nullptr ||
           profile->values[ESKI_SETTING_SECRET] != nullptr;
}

/* Leaves the provider nullptr if the profile says nothing about keys. */
static enum esk_err choose_in_profile(struct eski_credentials *credentials,
                                      struct esk_error *error) {
    struct eski_profile *profile = &credentials->profile;
    enum esk_err err = load_profile(credentials, credentials->options->log, profile, error);
    char *const *values = profile->values;
    if (err != ESK_OK) {
        return err;
    }
    bool has_role = values[ESKI_SETTING_ROLE] != nullptr;
    if (has_keys(profile) && (credentials->options->keys_path != nullptr || !has_role)) {
        credentials->provider = &file_provider;
    } else if (has_role && values[ESKI_SETTING_TOKEN_FILE] != nullptr) {
        credentials->provider = &eski_web_identity_provider;
    } else if (!has_role && values[ESKI_SETTING_PROCESS] != nullptr) {
        credentials->provider = &eski_process_provider;
    } else if (has_role || values[ESKI_SETTING_SSO_ROLE] != nullptr) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "the profile [%s] uses single sign-on, or a role without "
                        "web_identity_token_file, which is not supported. Use another profile with "
                        "'credential_process = aws configure export-credentials --profile %s'",
                        credentials->profile_name, credentials->profile_name);
    }
    return ESK_OK;
}

/* AWS_PROFILE may be set for other programs. If the file of --tier-keys has no such profile, its
 * default profile is used. */
static enum esk_err choose_in_keys_file(struct eski_credentials *credentials,
                                        struct esk_error *error) {
    enum esk_err err = choose_in_profile(credentials, error);
    if (err == ESK_OK && credentials->provider == nullptr && !credentials->profile.has_section &&
        strcmp(credentials->profile_name, DEFAULT_PROFILE) != 0) {
        ESK_LOG(credentials->options->log, ESK_LOG_WARN, "tier-profile-missing",
                "the file of --tier-keys lacks the profile that AWS_PROFILE names; using [default]",
                esk_field_text("profile", credentials->profile_name));
        credentials->profile_name = DEFAULT_PROFILE;
        err = choose_in_profile(credentials, error);
    }
    if (credentials->provider == nullptr) {
        credentials->provider = &file_provider; /* Its first fetch reports what is missing. */
    }
    return err;
}

static enum esk_err choose_role(struct eski_credentials *credentials, struct esk_error *error) {
    const char *disabled = eski_variable("AWS_EC2_METADATA_DISABLED", nullptr);
    char *url;
    enum esk_err err = eski_container_url(&url, error);
    credentials->provider = url != nullptr ? &eski_container_provider
                            : credentials->options->has_instance_role
                                ? &eski_instance_provider
                                : &environment_provider; /* Its fetch reports what is missing. */
    free(url);
    if (err == ESK_OK && credentials->provider == &eski_instance_provider && disabled != nullptr &&
        strcasecmp(disabled, "true") == 0) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "--tier-instance-role is on, but AWS_EC2_METADATA_DISABLED is true");
    }
    return err;
}

static enum esk_err choose_web_identity(struct eski_credentials *credentials,
                                        const char *token_path, struct esk_error *error) {
    const char *role = eski_variable("AWS_ROLE_ARN", nullptr);
    const char *session = eski_variable("AWS_ROLE_SESSION_NAME", nullptr);
    char **values = credentials->profile.values;
    if (role == nullptr) {
        return esk_fail(error, ESK_ERR_INVALID, "AWS_WEB_IDENTITY_TOKEN_FILE needs AWS_ROLE_ARN");
    }
    values[ESKI_SETTING_TOKEN_FILE] = esk_text_copy(token_path);
    values[ESKI_SETTING_ROLE] = esk_text_copy(role);
    values[ESKI_SETTING_SESSION_NAME] = session != nullptr ? esk_text_copy(session) : nullptr;
    credentials->provider = &eski_web_identity_provider;
    return ESK_OK;
}

static enum esk_err choose_provider(struct eski_credentials *credentials, struct esk_error *error) {
    const char *name = eski_variable("AWS_PROFILE", "AWS_DEFAULT_PROFILE");
    const char *token_path = eski_variable("AWS_WEB_IDENTITY_TOKEN_FILE", nullptr);
    credentials->profile_name = name != nullptr ? name : DEFAULT_PROFILE;
    if (credentials->options->keys_path != nullptr) {
        return choose_in_keys_file(credentials, error);
    }
    if (eski_variable("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY") != nullptr) {
        credentials->provider = &environment_provider;
        return ESK_OK;
    }
    if (token_path != nullptr) {
        return choose_web_identity(credentials, token_path, error);
    }
    enum esk_err err = choose_in_profile(credentials, error);
    if (err != ESK_OK || credentials->provider != nullptr) {
        return err;
    }
    if (name != nullptr && !credentials->profile.has_section) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "AWS_PROFILE names the profile [%s], which neither AWS's credentials file "
                        "nor its config file has",
                        name);
    }
    return choose_role(credentials, error);
}

/* --- The defaults for the endpoint and the region --- */

/* Loads the profile from AWS's files, wherever the keys come from. A profile's endpoint for S3
 * alone is in the section that its setting `services` names. */
static enum esk_err load_defaults(struct eski_credentials *credentials, struct esk_error *error) {
    const char *name = eski_variable("AWS_PROFILE", "AWS_DEFAULT_PROFILE");
    char **values = credentials->defaults.values;
    struct eski_profile services = {0};
    enum esk_err err =
        load_aws_files(credentials->options, nullptr, name != nullptr ? name : DEFAULT_PROFILE,
                       &credentials->defaults, error);
    if (err == ESK_OK && values[ESKI_SETTING_SERVICES] != nullptr) {
        char *section = esk_text_format("services %s", values[ESKI_SETTING_SERVICES]);
        err = load_aws_files(credentials->options, nullptr, section, &services, error);
        free(section);
    }
    free(values[ESKI_SETTING_S3_ENDPOINT]);
    values[ESKI_SETTING_S3_ENDPOINT] = services.values[ESKI_SETTING_S3_ENDPOINT];
    services.values[ESKI_SETTING_S3_ENDPOINT] = nullptr;
    eski_profile_fini(&services);
    return err;
}

static void set_default(const char **option, const char *value) {
    *option = *option != nullptr ? *option : value;
}

/* The endpoint and region come from the options, else the environment, else the profile. The file
 * of
 * --tier-keys supplies no endpoint, so that it cannot redirect the bucket. */
enum esk_err eski_s3_choose_provider(struct eski_credentials *credentials,
                                     struct esk_error *error) {
    struct esk_store_options *options = credentials->options;
    char *const *defaults = credentials->defaults.values;
    struct esk_error failure;
    enum esk_err err = choose_provider(credentials, error);
    /* These files are not needed for the keys, so a broken one does not prevent the start. */
    if (err == ESK_OK && load_defaults(credentials, &failure) != ESK_OK) {
        ESK_LOG(options->log, ESK_LOG_WARN, "tier-profile-missing",
                "AWS's profile could not be read, so its endpoint and region may not apply",
                esk_field_text("error", failure.text));
    }
    set_default(&options->endpoint, eski_variable("AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"));
    set_default(&options->endpoint, defaults[ESKI_SETTING_S3_ENDPOINT]);
    set_default(&options->endpoint, defaults[ESKI_SETTING_ENDPOINT]);
    set_default(&options->region, eski_variable("AWS_REGION", "AWS_DEFAULT_REGION"));
    set_default(&options->region, credentials->profile.values[ESKI_SETTING_REGION]);
    set_default(&options->region, defaults[ESKI_SETTING_REGION]);
    return err;
}
