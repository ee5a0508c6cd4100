/* SPDX-License-Identifier: Apache-2.0 */
/* AWS's providers that give temporary keys over HTTP: STS for a web identity, the agent of an ECS
 * task or EKS pod, and the EC2 instance metadata service (IMDSv2). Token files are read for every
 * request, as they are rotated. */
#include "tier/store/credentials_private.h"

#include <stdlib.h>
#include <strings.h>

#define ECS_AGENT "169.254.170.2"
#define ROLES_PATH "/latest/meta-data/iam/security-credentials/"

/* --- Keys for a web identity, from STS --- */

static char *sts_url(const struct eski_credentials *credentials) {
    const char *endpoint = eski_variable("AWS_ENDPOINT_URL_STS", "AWS_ENDPOINT_URL");
    endpoint = endpoint != nullptr ? endpoint : credentials->profile.values[ESKI_SETTING_ENDPOINT];
    endpoint = endpoint != nullptr ? endpoint : credentials->defaults.values[ESKI_SETTING_ENDPOINT];
    return endpoint != nullptr ? esk_text_copy(endpoint)
                               : esk_text_format("https://sts.%s.%s/", credentials->address->region,
                                                 eski_aws_domain(credentials->address->region));
}

static enum esk_err fetch_web_identity(struct eski_credentials *credentials, struct eski_keys *keys,
                                       struct esk_error *error) {
    char *const *values = credentials->profile.values;
    const char *session = values[ESKI_SETTING_SESSION_NAME];
    char *token;
    enum esk_err err = eski_token_load(credentials, values[ESKI_SETTING_TOKEN_FILE], &token, error);
    if (token == nullptr) {
        return err;
    }
    struct esk_buffer form = {0}, answer = {0};
    esk_buffer_append_text(&form, "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn=");
    eski_url_escape(&form, esk_slice_text(values[ESKI_SETTING_ROLE]));
    esk_buffer_append_text(&form, "&RoleSessionName=");
    eski_url_escape(&form, esk_slice_text(session != nullptr ? session : "esker"));
    esk_buffer_append_text(&form, "&WebIdentityToken=");
    eski_url_escape(&form, esk_slice_text(token));
    esk_buffer_u8(&form, 0);
    char *url = sts_url(credentials);
    const struct eski_provider_request request = {
        .method = "POST", .url = url, .form = (const char *)form.data, .may_use_proxy = true};
    err = eski_provider_send(credentials, &request, &answer, error);
    err = err ? err : eski_keys_from_xml(esk_buffer_slice(&answer), keys, error);
    free(url);
    free(token);
    esk_buffer_fini(&form);
    esk_buffer_fini(&answer);
    return err;
}

/* --- Keys of the container's role, from the ECS or EKS agent --- */

bool eski_container_url_is_allowed(const char *url) {
    return strncmp(url, "https://", 8) == 0 ||
           (strncmp(url, "http://", 7) == 0 &&
            (eski_url_is_loopback(url) || eski_url_has_host(url, ECS_AGENT) ||
             eski_url_has_host(url, "169.254.170.23") || eski_url_has_host(url, "[fd00:ec2::23]")));
}

enum esk_err eski_container_url(char **url, struct esk_error *error) {
    const char *path = eski_variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", nullptr);
    const char *full = eski_variable("AWS_CONTAINER_CREDENTIALS_FULL_URI", nullptr);
    *url = nullptr;
    if (path != nullptr) {
        *url = esk_text_format("http://" ECS_AGENT "/%s", path + (*path == '/'));
    } else if (full != nullptr && !eski_container_url_is_allowed(full)) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "AWS_CONTAINER_CREDENTIALS_FULL_URI must use https, or http with a "
                        "loopback address or the address of the ECS or EKS agent");
    } else if (full != nullptr) {
        *url = esk_text_copy(full);
    }
    return ESK_OK;
}

static enum esk_err fetch_container(struct eski_credentials *credentials, struct eski_keys *keys,
                                    struct esk_error *error) {
    static const char variable[] = "AWS_CONTAINER_AUTHORIZATION_TOKEN";
    const char *path = eski_variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", nullptr);
    const char *given = eski_variable(variable, nullptr);
    struct esk_buffer answer = {0};
    char *token = nullptr, *url;
    enum esk_err err = eski_container_url(&url, error);
    if (err == ESK_OK && (path != nullptr || given != nullptr)) {
        err = path != nullptr ? eski_token_load(credentials, path, &token, error)
                              : eski_line_copy(esk_slice_text(given), variable, &token, error);
    }
    char *header = token != nullptr ? esk_text_format("Authorization: %s", token) : nullptr;
    const struct eski_provider_request request = {.method = "GET", .url = url, .header = header};
    err = err ? err : eski_provider_send(credentials, &request, &answer, error);
    err = err ? err : eski_keys_from_json(esk_buffer_slice(&answer), false, keys, error);
    free(header);
    free(token);
    free(url);
    esk_buffer_fini(&answer);
    return err;
}

/* --- Keys of the instance's role, from the EC2 metadata service --- */

static enum esk_err call_metadata_service(struct eski_credentials *credentials,
                                          struct eski_provider_request request, const char *path,
                                          struct esk_buffer *answer, struct esk_error *error) {
    const char *endpoint = eski_variable("AWS_EC2_METADATA_SERVICE_ENDPOINT", nullptr);
    const char *mode = eski_variable("AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE", nullptr);
    if (endpoint == nullptr) {
        endpoint = mode != nullptr && strcasecmp(mode, "IPv6") == 0 ? "http://[fd00:ec2::254]"
                                                                    : "http://169.254.169.254";
    }
    size_t size = strlen(endpoint);
    ESK_CLEANUP_FREE char *url =
        esk_text_format("%.*s%s", (int)size - (endpoint[size - 1] == '/'), endpoint, path);
    request.url = url;
    return eski_provider_send(credentials, &request, answer, error);
}

/* Fetches the instance role's keys with three requests: for a session token, the role's name and
 * the keys. */
static enum esk_err fetch_instance(struct eski_credentials *credentials, struct eski_keys *keys,
                                   struct esk_error *error) {
    struct esk_buffer answer = {0};
    char *token = nullptr, *role = nullptr;
    struct eski_provider_request request = {
        .method = "PUT", .header = "X-aws-ec2-metadata-token-ttl-seconds: 600", .form = ""};
    enum esk_err err =
        call_metadata_service(credentials, request, "/latest/api/token", &answer, error);
    err = err ? err : eski_line_copy(esk_buffer_slice(&answer), "the session token", &token, error);
    char *header = esk_text_format("X-aws-ec2-metadata-token: %s", token != nullptr ? token : "");
    request = (struct eski_provider_request){.method = "GET", .header = header};
    err = err ? err : call_metadata_service(credentials, request, ROLES_PATH, &answer, error);
    err = err ? err : eski_line_copy(esk_buffer_slice(&answer), "the role's name", &role, error);
    char *path = esk_text_format(ROLES_PATH "%s", role != nullptr ? role : "");
    err = err ? err : call_metadata_service(credentials, request, path, &answer, error);
    err = err ? err : eski_keys_from_json(esk_buffer_slice(&answer), false, keys, error);
    free(path);
    free(role);
    free(header);
    free(token);
    esk_buffer_fini(&answer);
    return err;
}

const struct eski_provider eski_web_identity_provider = {
    .name = "web identity", .is_remote = true, .fetch = fetch_web_identity};
const struct eski_provider eski_container_provider = {
    .name = "the container's role", .is_remote = true, .fetch = fetch_container};
const struct eski_provider eski_instance_provider = {
    .name = "the instance's role", .is_remote = true, .fetch = fetch_instance};
