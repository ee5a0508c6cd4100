/* SPDX-License-Identifier: Apache-2.0 */
/* The providers that get temporary keys over HTTP: STS for a web identity, the agent of an ECS task
 * or EKS pod, and the EC2 instance metadata service (IMDSv2). No redirect is followed, and only
 * requests to STS may use a proxy. Token files are read for every request, as they are rotated. */
#include "tier/store/credentials_private.h"

#include <stdlib.h>
#include <strings.h>

#define ECS_AGENT "169.254.170.2"
#define ROLES_PATH "/latest/meta-data/iam/security-credentials/"
#define WHITESPACE " \t\r\n"

struct request {
    const char *method;
    const char *url;
    const char *header; /* One complete header line, or NULL. */
    const char *form;   /* the body, or NULL */
    bool may_use_proxy;
};

static size_t on_body(char *bytes, size_t one, size_t size, void *context) {
    struct esk_buffer *answer = context;
    esk_buffer_append(answer, bytes, one * size);
    return answer->size <= ESKI_CREDENTIALS_BYTES_MAX ? size : 0;
}

static size_t on_header(char *line, size_t one, size_t size, void *head) {
    eski_s3_head_add(head, esk_slice(line, one * size));
    return size;
}

static int on_progress(void *context, curl_off_t to_get, curl_off_t got, curl_off_t to_send,
                       curl_off_t sent) {
    (void)to_get, (void)got, (void)to_send, (void)sent;
    return atomic_load(((struct eski_credentials *)context)->is_closing);
}

#define SET(option, value) curl->easy_setopt(handle, CURLOPT_##option, value)

/* Sends the request, and replaces the contents of `answer` with the response body. Any status but
 * 200 is an error. */
static enum esk_err send_request(struct eski_credentials *credentials,
                                 const struct request *request, struct esk_buffer *answer,
                                 struct esk_error *error) {
    const struct esk_curl *curl = credentials->curl;
    struct eski_s3_head head = {0};
    CURL *handle = curl->easy_init();
    if (handle == NULL) {
        return esk_fail(error, ESK_ERR_UNAVAILABLE,
                        "libcurl is out of memory; give the broker more memory");
    }
    struct curl_slist *headers = request->header ? curl->slist_append(NULL, request->header) : NULL;
    answer->size = 0;
    eski_curl_prepare(curl, handle, request->url, request->may_use_proxy);
    SET(CUSTOMREQUEST, request->method);
    SET(HTTPHEADER, headers);
    if (request->form != NULL) {
        SET(POSTFIELDS, request->form);
    }
    SET(TIMEOUT_MS, (long)credentials->options->timeout_ms);
    SET(XFERINFOFUNCTION, on_progress);
    SET(XFERINFODATA, credentials);
    SET(HEADERFUNCTION, on_header);
    SET(HEADERDATA, &head);
    SET(WRITEFUNCTION, on_body);
    SET(WRITEDATA, answer);
    CURLcode code = curl->easy_perform(handle);
    curl->easy_cleanup(handle);
    curl->slist_free_all(headers);
    /* Omit the path, which may be secret. */
    int size = (int)(eski_url_path(request->url) - request->url);
    if (code != CURLE_OK) {
        return esk_fail(error, ESK_ERR_UNAVAILABLE, "%.*s: %s", size, request->url,
                        curl->easy_strerror(code));
    }
    char name[ESKI_XML_CODE_BYTES];
    eski_xml_error_code(esk_buffer_slice(answer), name);
    return head.status == 200 ? ESK_OK
                              : esk_fail(error, ESK_ERR_UNAVAILABLE, "%.*s: status %d%s%s", size,
                                         request->url, head.status, *name ? " " : "", name);
}

/* Copies the text without trailing whitespace to *line, which the caller frees. Rejects control
 * characters, because the text goes into a header or URL. */
static enum esk_err copy_line(struct esk_slice text, const char *what, char **line,
                              struct esk_error *error) {
    while (text.size > 0 && memchr(WHITESPACE, text.data[text.size - 1], 4) != NULL) {
        text.size--;
    }
    bool is_line = text.size > 0;
    for (size_t i = 0; i < text.size; i++) {
        is_line &= text.data[i] >= ' ';
    }
    *line = is_line ? esk_text_format("%.*s", (int)text.size, (const char *)text.data) : NULL;
    return is_line ? ESK_OK : esk_fail(error, ESK_ERR_INVALID, "%s must be one line of text", what);
}

static enum esk_err read_token(const struct eski_credentials *credentials, const char *path,
                               char **token, struct esk_error *error) {
    char *text;
    enum esk_err err = eski_text_file_load(credentials->options->platform, path, &text, error);
    *token = NULL;
    if (text != NULL) {
        err = copy_line(esk_slice_text(text), path, token, error);
    }
    free(text);
    return err;
}

/* --- Keys for a web identity, from STS --- */

static char *sts_url(const struct eski_credentials *credentials) {
    const char *endpoint = eski_variable("AWS_ENDPOINT_URL_STS", "AWS_ENDPOINT_URL");
    endpoint = endpoint != NULL ? endpoint : credentials->profile.values[ESKI_SETTING_ENDPOINT];
    return endpoint != NULL ? esk_text_copy(endpoint)
                            : esk_text_format("https://sts.%s.%s/", credentials->region,
                                              eski_aws_domain(credentials->region));
}

static enum esk_err fetch_web_identity(struct eski_credentials *credentials,
                                       struct eski_s3_keys *keys, struct esk_error *error) {
    char *const *values = credentials->profile.values;
    const char *session = values[ESKI_SETTING_SESSION_NAME];
    char *token;
    enum esk_err err = read_token(credentials, values[ESKI_SETTING_TOKEN_FILE], &token, error);
    if (token == NULL) {
        return err;
    }
    struct esk_buffer form = {0}, answer = {0};
    esk_buffer_append_text(&form, "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn=");
    eski_url_escape(&form, esk_slice_text(values[ESKI_SETTING_ROLE]));
    esk_buffer_append_text(&form, "&RoleSessionName=");
    eski_url_escape(&form, esk_slice_text(session != NULL ? session : "esker"));
    esk_buffer_append_text(&form, "&WebIdentityToken=");
    eski_url_escape(&form, esk_slice_text(token));
    esk_buffer_u8(&form, 0);
    char *url = sts_url(credentials);
    const struct request request = {
        .method = "POST", .url = url, .form = (const char *)form.data, .may_use_proxy = true};
    err = send_request(credentials, &request, &answer, error);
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
    const char *path = eski_variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", NULL);
    const char *full = eski_variable("AWS_CONTAINER_CREDENTIALS_FULL_URI", NULL);
    *url = NULL;
    if (path != NULL) {
        *url = esk_text_format("http://" ECS_AGENT "/%s", path + (*path == '/'));
    } else if (full != NULL && !eski_container_url_is_allowed(full)) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "AWS_CONTAINER_CREDENTIALS_FULL_URI must use https, or http with a "
                        "loopback address or the address of the ECS or EKS agent");
    } else if (full != NULL) {
        *url = esk_text_copy(full);
    }
    return ESK_OK;
}

static enum esk_err fetch_container(struct eski_credentials *credentials, struct eski_s3_keys *keys,
                                    struct esk_error *error) {
    static const char variable[] = "AWS_CONTAINER_AUTHORIZATION_TOKEN";
    const char *path = eski_variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", NULL);
    const char *given = eski_variable(variable, NULL);
    struct esk_buffer answer = {0};
    char *token = NULL, *url;
    enum esk_err err = eski_container_url(&url, error);
    if (err == ESK_OK && (path != NULL || given != NULL)) {
        err = path != NULL ? read_token(credentials, path, &token, error)
                           : copy_line(esk_slice_text(given), variable, &token, error);
    }
    char *header = token != NULL ? esk_text_format("Authorization: %s", token) : NULL;
    const struct request request = {.method = "GET", .url = url, .header = header};
    err = err ? err : send_request(credentials, &request, &answer, error);
    err = err ? err : eski_keys_from_json(esk_buffer_slice(&answer), false, keys, error);
    free(header);
    free(token);
    free(url);
    esk_buffer_fini(&answer);
    return err;
}

/* --- Keys of the instance's role, from the EC2 metadata service --- */

static enum esk_err call_metadata_service(struct eski_credentials *credentials,
                                          struct request request, const char *path,
                                          struct esk_buffer *answer, struct esk_error *error) {
    const char *endpoint = eski_variable("AWS_EC2_METADATA_SERVICE_ENDPOINT", NULL);
    const char *mode = eski_variable("AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE", NULL);
    if (endpoint == NULL) {
        endpoint = mode != NULL && strcasecmp(mode, "IPv6") == 0 ? "http://[fd00:ec2::254]"
                                                                 : "http://169.254.169.254";
    }
    size_t size = strlen(endpoint);
    char *url = esk_text_format("%.*s%s", (int)size - (endpoint[size - 1] == '/'), endpoint, path);
    request.url = url;
    enum esk_err err = send_request(credentials, &request, answer, error);
    free(url);
    return err;
}

/* Fetches the instance role's keys with three requests: for a session token, the role's name and
 * the keys. */
static enum esk_err fetch_instance(struct eski_credentials *credentials, struct eski_s3_keys *keys,
                                   struct esk_error *error) {
    struct esk_buffer answer = {0};
    char *token = NULL, *role = NULL;
    struct request request = {
        .method = "PUT", .header = "X-aws-ec2-metadata-token-ttl-seconds: 600", .form = ""};
    enum esk_err err =
        call_metadata_service(credentials, request, "/latest/api/token", &answer, error);
    err = err ? err : copy_line(esk_buffer_slice(&answer), "the session token", &token, error);
    char *header = esk_text_format("X-aws-ec2-metadata-token: %s", token != NULL ? token : "");
    request = (struct request){.method = "GET", .header = header};
    err = err ? err : call_metadata_service(credentials, request, ROLES_PATH, &answer, error);
    err = err ? err : copy_line(esk_buffer_slice(&answer), "the role's name", &role, error);
    char *path = esk_text_format(ROLES_PATH "%s", role != NULL ? role : "");
    err = err ? err : call_metadata_service(credentials, request, path, &answer, error);
    err = err ? err : eski_keys_from_json(esk_buffer_slice(&answer), false, keys, error);
    free(path);
    free(role);
    free(header);
    free(token);
    esk_buffer_fini(&answer);
    return err;
}

const struct eski_provider eski_web_identity_provider = {"web identity", true, fetch_web_identity};
const struct eski_provider eski_container_provider = {"the container's role", true,
                                                      fetch_container};
const struct eski_provider eski_instance_provider = {"the instance's role", true, fetch_instance};
