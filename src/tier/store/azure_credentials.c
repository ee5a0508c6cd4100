/* SPDX-License-Identifier: Apache-2.0 */
/* The sources of Azure's credentials, in their order: the file of --tier-keys, a shared key or a
 * SAS token in the environment, a workload identity, and with --tier-instance-role a managed
 * identity. The variables have the names that Azure's CLI and SDKs use. */
#include "tier/store/credentials_private.h"

#include "wire/json/base64.h"

#include <stdlib.h>

#define KEY "AZURE_STORAGE_KEY"
#define SAS "AZURE_STORAGE_SAS_TOKEN"
#define CONNECTION "AZURE_STORAGE_CONNECTION_STRING"
#define TOKEN_FILE "AZURE_FEDERATED_TOKEN_FILE"
#define RESOURCE "https%3A%2F%2Fstorage.azure.com%2F" /* The same in all of Azure's clouds. */
#define NO_CONNECTION_STRINGS                                                                      \
    "; a connection string is not read, so copy its AccountKey or SharedAccessSignature"

/* --- A shared key or a SAS token --- */

static enum esk_err set_key(const char *key, struct eski_keys *keys, struct esk_error *error) {
    uint8_t decoded[sizeof(keys->secret)];
    size_t size;
    *keys = (struct eski_keys){.kind = ESKI_KEYS_SIGNING};
    enum esk_err err =
        eski_credential_copy(esk_slice_text(key), KEY, keys->secret, sizeof(keys->secret), error);
    return err != ESK_OK || esk_base64_decode(esk_slice_text(keys->secret), decoded, &size)
               ? err
               : esk_fail(error, ESK_ERR_INVALID,
                          KEY " must be an access key of the account, in base64");
}

static enum esk_err set_sas(const char *sas, struct eski_keys *keys, struct esk_error *error) {
    sas += *sas == '?';
    if (strpbrk(sas, "?#") != nullptr ||
        (!eski_begins_with(sas, "sig=") && strstr(sas, "&sig=") == nullptr)) {
        return esk_fail(
            error, ESK_ERR_INVALID,
            SAS " must be the part of a SAS URL after its question mark, such as sv=...&sig=...");
    }
    *keys = (struct eski_keys){.kind = ESKI_KEYS_QUERY};
    return eski_credential_copy(esk_slice_text(sas), SAS, keys->token, sizeof(keys->token), error);
}

static enum esk_err fetch_from_environment(struct eski_credentials *, struct eski_keys *keys,
                                           struct esk_error *error) {
    const char *key = eski_variable(KEY, nullptr), *sas = eski_variable(SAS, nullptr);
    if (key == nullptr && sas == nullptr) {
        return esk_fail(
            error, ESK_ERR_INVALID,
            KEY " or " SAS
                " is needed in the environment, or in the file of --tier-keys. No workload "
                "identity was found; for a managed identity, give --tier-instance-role on%s",
            eski_variable(CONNECTION, nullptr) != nullptr ? NO_CONNECTION_STRINGS : "");
    }
    return key != nullptr ? set_key(key, keys, error) : set_sas(sas, keys, error);
}

/* Reads the file again, since its keys may have been rotated. Only the first reading warns of its
 * mode. */
static enum esk_err fetch_from_file(struct eski_credentials *credentials, struct eski_keys *keys,
                                    struct esk_error *error) {
    const struct esk_store_options *options = credentials->options;
    struct eski_profile file = {0};
    char *const *values = file.values;
    enum esk_err err = eski_profile_load(
        options->platform, credentials->keys.kind == ESKI_KEYS_NONE ? options->log : nullptr,
        options->keys_path, "default", &file, error);
    if (err == ESK_OK && values[ESKI_SETTING_AZURE_KEY] != nullptr) {
        err = set_key(values[ESKI_SETTING_AZURE_KEY], keys, error);
    } else if (err == ESK_OK && values[ESKI_SETTING_AZURE_SAS] != nullptr) {
        err = set_sas(values[ESKI_SETTING_AZURE_SAS], keys, error);
    } else if (err == ESK_OK) {
        err =
            esk_fail(error, ESK_ERR_INVALID, "%s needs a line " KEY "=... or " SAS "=...%s",
                     options->keys_path,
                     values[ESKI_SETTING_AZURE_CONNECTION] != nullptr ? NO_CONNECTION_STRINGS : "");
    }
    eski_profile_fini(&file);
    return err;
}

/* --- A workload identity: Microsoft Entra ID exchanges the pod's token for an access token --- */

/* Returns the address without its trailing slash, followed by the path. */
static struct esk_buffer join_url(const char *address, const char *path) {
    struct esk_buffer url = {0};
    size_t size = strlen(address);
    esk_buffer_format(&url, "%.*s%s", (int)size - (address[size - 1] == '/'), address, path);
    return url;
}

char *eski_azure_login_url(const char *directory_id) {
    const char *host = eski_variable("AZURE_AUTHORITY_HOST", nullptr);
    host = host != nullptr ? host : "login.microsoftonline.com";
    char *authority =
        esk_text_format("%s%s", strstr(host, "://") == nullptr ? "https://" : "", host);
    struct esk_buffer url = join_url(authority, "/");
    eski_url_escape(&url, esk_slice_text(directory_id));
    esk_buffer_append_text(&url, "/oauth2/v2.0/token");
    esk_buffer_u8(&url, 0);
    free(authority);
    return (char *)url.data;
}

static enum esk_err fetch_workload(struct eski_credentials *credentials, struct eski_keys *keys,
                                   struct esk_error *error) {
    char *token;
    enum esk_err err =
        eski_token_load(credentials, eski_variable(TOKEN_FILE, nullptr), &token, error);
    if (token == nullptr) {
        return err;
    }
    struct esk_buffer form = {0};
    esk_buffer_append_text(
        &form, "grant_type=client_credentials&scope=" RESOURCE ".default&client_assertion_type="
               "urn%3Aietf%3Aparams%3Aoauth%3Aclient-assertion-type%3Ajwt-bearer&client_id=");
    eski_url_escape(&form, esk_slice_text(eski_variable("AZURE_CLIENT_ID", nullptr)));
    esk_buffer_append_text(&form, "&client_assertion=");
    eski_url_escape(&form, esk_slice_text(token));
    esk_buffer_u8(&form, 0);
    char *url = eski_azure_login_url(eski_variable("AZURE_TENANT_ID", nullptr));
    const struct eski_provider_request request = {
        .method = "POST", .url = url, .form = (const char *)form.data, .may_use_proxy = true};
    err = eski_access_token_fetch(credentials, &request, keys, error);
    free(url);
    free(token);
    esk_buffer_fini(&form);
    return err;
}

static enum esk_err check_workload(struct esk_error *error) {
    const char *directory_id = eski_variable("AZURE_TENANT_ID", nullptr);
    if (directory_id == nullptr || eski_variable("AZURE_CLIENT_ID", nullptr) == nullptr) {
        return esk_fail(
            error, ESK_ERR_INVALID,
            TOKEN_FILE
            " needs AZURE_CLIENT_ID and AZURE_TENANT_ID; on AKS, annotate the service account "
            "with azure.workload.identity/client-id");
    }
    char *url = eski_azure_login_url(directory_id);
    bool is_private = eski_url_is_private(url);
    free(url);
    return is_private ? ESK_OK
                      : esk_fail(error, ESK_ERR_INVALID, "AZURE_AUTHORITY_HOST must use https");
}

/* --- A managed identity, from the instance metadata service or from the agent of Container Apps
 * and App Service --- */

static const char *agent_secret(void) {
    return eski_variable("IDENTITY_ENDPOINT", nullptr) != nullptr
               ? eski_variable("IDENTITY_HEADER", nullptr)
               : nullptr;
}

char *eski_azure_metadata_url(void) {
    const char *host = eski_variable("AZURE_POD_IDENTITY_AUTHORITY_HOST", nullptr);
    const char *client = eski_variable("AZURE_CLIENT_ID", nullptr);
    struct esk_buffer url =
        agent_secret() != nullptr
            ? join_url(eski_variable("IDENTITY_ENDPOINT", nullptr), "?api-version=2019-08-01")
            : join_url(host != nullptr ? host : "http://169.254.169.254",
                       "/metadata/identity/oauth2/token?api-version=2018-02-01");
    esk_buffer_append_text(&url, "&resource=" RESOURCE);
    if (client != nullptr) {
        esk_buffer_append_text(&url, "&client_id=");
        eski_url_escape(&url, esk_slice_text(client));
    }
    esk_buffer_u8(&url, 0);
    return (char *)url.data;
}

static enum esk_err fetch_managed(struct eski_credentials *credentials, struct eski_keys *keys,
                                  struct esk_error *error) {
    char *secret = nullptr, *url = eski_azure_metadata_url();
    enum esk_err err = agent_secret() != nullptr ? eski_line_copy(esk_slice_text(agent_secret()),
                                                                  "IDENTITY_HEADER", &secret, error)
                                                 : ESK_OK;
    char *header = secret != nullptr ? esk_text_format("X-IDENTITY-HEADER: %s", secret)
                                     : esk_text_copy("Metadata: true");
    /* The instance metadata service answers with 404 or 410 while it is being updated. */
    const struct eski_provider_request request = {.method = "GET",
                                                  .url = url,
                                                  .header = header,
                                                  .retries_not_found = agent_secret() == nullptr};
    err = err ? err : eski_access_token_fetch(credentials, &request, keys, error);
    free(header);
    free(secret);
    free(url);
    return err;
}

enum esk_err eski_azure_choose_provider(struct eski_credentials *credentials,
                                        struct esk_error *error) {
    static const struct eski_provider file = {.name = "a file", .fetch = fetch_from_file};
    static const struct eski_provider environment = {.name = "the environment",
                                                     .fetch = fetch_from_environment};
    static const struct eski_provider workload = {.name = "the workload identity",
                                                  .is_remote = true,
                                                  .gives_bearer_tokens = true,
                                                  .fetch = fetch_workload};
    static const struct eski_provider managed = {.name = "the managed identity",
                                                 .is_remote = true,
                                                 .gives_bearer_tokens = true,
                                                 .fetch = fetch_managed};
    credentials->provider = credentials->options->keys_path != nullptr      ? &file
                            : eski_variable(KEY, SAS) != nullptr            ? &environment
                            : eski_variable(TOKEN_FILE, nullptr) != nullptr ? &workload
                            : credentials->options->has_instance_role
                                ? &managed
                                : &environment; /* Its fetch reports what is missing. */
    return credentials->provider == &workload ? check_workload(error) : ESK_OK;
}
