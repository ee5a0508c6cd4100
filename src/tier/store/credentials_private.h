/* SPDX-License-Identifier: Apache-2.0 */
/* Obtains a bucket's keys and renews temporary keys. The source is chosen once, at startup, from
 * the options, the environment and files. No error and no log line quotes a key, a
 * token or the output of a provider. */
#pragma once

#include "tier/store/curl_private.h"
#include "tier/store/store_private.h"
#include "wire/json/document.h"

#include <pthread.h>

/* The most bytes read from a file of keys or from a provider's response. */
#define ESKI_CREDENTIALS_BYTES_MAX (64u << 10)

/* --- key_file.c: files with keys --- */

/* The settings of one profile. Each is owned, and nullptr if the profile does not have it. */
enum eski_setting {
    ESKI_SETTING_KEY_ID,
    ESKI_SETTING_SECRET,
    ESKI_SETTING_SESSION_TOKEN,
    ESKI_SETTING_PROCESS,
    ESKI_SETTING_TOKEN_FILE,
    ESKI_SETTING_ROLE,
    ESKI_SETTING_SESSION_NAME,
    ESKI_SETTING_REGION,
    ESKI_SETTING_ENDPOINT,
    ESKI_SETTING_SSO_ROLE,
    ESKI_SETTING_SERVICES,
    ESKI_SETTING_S3_ENDPOINT, /* The endpoint_url that is nested under "s3 =". */
    ESKI_SETTING_AZURE_KEY,
    ESKI_SETTING_AZURE_SAS,
    ESKI_SETTING_AZURE_CONNECTION,
    ESKI_SETTING_COUNT,
};
struct eski_profile {
    char *values[ESKI_SETTING_COUNT];
    bool has_section;  /* A file has a section with the profile's name. */
    const char *cause; /* A hint why a file has no keys, such as "it is JSON", or nullptr. */
};
void eski_profile_fini(struct eski_profile *profile);
/* Adds the settings before the first section and those in [NAME] or [profile NAME]. A later line
 * overrides an earlier one. Modifies `text`. */
void eski_profile_parse(char *text, const char *name, struct eski_profile *profile);
/* Loads a file and parses it with eski_profile_parse. Returns ESK_ERR_NOT_FOUND if it is missing.
 * Logs a warning if other users may read a secret in it; `log` may be nullptr. */
enum esk_err eski_profile_load(struct esk_platform *platform, const struct esk_log *log,
                               const char *path, const char *name, struct eski_profile *profile,
                               struct esk_error *error);
/* Logs a warning if other users may read the file. */
void eski_warn_if_exposed(const struct esk_log *log, const char *path);
/* Loads a small UTF-8 file and strips its byte order mark. The caller frees *text. */
enum esk_err eski_text_file_load(struct esk_platform *platform, const char *path, char **text,
                                 struct esk_error *error);
/* Copies a credential into a field of struct eski_keys. Fails with a message about `name` if it
 * does not fit, or has a character that a header cannot carry. */
enum esk_err eski_credential_copy(struct esk_slice value, const char *name, char *field,
                                  size_t capacity, struct esk_error *error);
/* Checks and copies S3's key id, the secret and the session token (which may be empty). */
enum esk_err eski_keys_set(struct eski_keys *keys, const struct esk_slice values[3],
                           struct esk_error *error);

/* --- s3_credentials_answer.c: parsing AWS's responses --- */

/* Parses the JSON from a credential_process, a container agent or the instance metadata service. */
enum esk_err eski_keys_from_json(struct esk_slice text, bool is_from_process,
                                 struct eski_keys *keys, struct esk_error *error);
/* Parses the XML response of STS to AssumeRoleWithWebIdentity. */
enum esk_err eski_keys_from_xml(struct esk_slice text, struct eski_keys *keys,
                                struct esk_error *error);

/* --- The providers of keys, and the choice between them --- */

struct eski_provider {
    const char *name; /* Used in messages. */
    /* The provider is first called for a request, not at startup, and at most once a second. */
    bool is_remote;
    bool gives_bearer_tokens;
    /* Blocks for at most the store's timeout per request. Called by one thread at a time. Returns
     * ESK_ERR_AGAIN for a transient failure. */
    enum esk_err (*fetch)(struct eski_credentials *credentials, struct eski_keys *keys,
                          struct esk_error *error);
};

struct eski_credentials {
    struct esk_store_options *options;
    const struct esk_curl *curl;
    const atomic_bool *is_closing;
    const struct eski_address *address;
    const struct eski_provider *provider;
    struct eski_profile profile;  /* The profile as read at startup. */
    struct eski_profile defaults; /* The region and endpoints in AWS's own files. */
    const char *profile_name;
    pthread_mutex_t fetch_lock; /* Held while the provider is called. */
    /* How long the provider's last response asked to wait, or 0. fetch_lock guards it. */
    int64_t retry_after_ms;
    pthread_mutex_t lock;     /* Guards the members below. */
    struct eski_keys keys;    /* Empty until a provider has returned keys. */
    uint64_t renew_ns;        /* The monotonic time of the next provider call. */
    uint64_t fetched_ns;      /* When the last provider call ended; 0 if there was none. */
    struct esk_error failure; /* The result of that call. */
};

/* The choose_provider functions of the services. */
enum esk_err eski_s3_choose_provider(struct eski_credentials *credentials, struct esk_error *error);
enum esk_err eski_azure_choose_provider(struct eski_credentials *credentials,
                                        struct esk_error *error);
enum esk_err eski_google_choose_provider(struct eski_credentials *credentials,
                                         struct esk_error *error);
/* These return the URLs that tokens are asked from, according to the environment. The caller frees
 * them. */
char *eski_azure_login_url(const char *directory_id);
char *eski_azure_metadata_url(void);
char *eski_google_metadata_url(void);

/* --- credentials_http.c: requests to providers --- */

struct eski_provider_request {
    const char *method;
    const char *url;
    const char *header; /* One complete header line, or nullptr. */
    const char *form;   /* the body, or nullptr */
    bool may_use_proxy;
    bool retries_not_found; /* The statuses 404 and 410 are transient too. */
};
/* Sends the request, and replaces the contents of `answer` with the response body. Any status but
 * 200 is an error, which is ESK_ERR_AGAIN if it is transient. */
enum esk_err eski_provider_send(struct eski_credentials *credentials,
                                const struct eski_provider_request *request,
                                struct esk_buffer *answer, struct esk_error *error);
/* Sends a request whose response is an OAuth access token in JSON. */
enum esk_err eski_access_token_fetch(struct eski_credentials *credentials,
                                     const struct eski_provider_request *request,
                                     struct eski_keys *keys, struct esk_error *error);
/* Copies the text without trailing whitespace to *line, which the caller frees. Rejects control
 * characters, because the text goes into a header or URL. */
enum esk_err eski_line_copy(struct esk_slice text, const char *what, char **line,
                            struct esk_error *error);
/* Reads a file with one line into *token, which the caller frees. *token is nullptr after a
 * failure.
 */
enum esk_err eski_token_load(const struct eski_credentials *credentials, const char *path,
                             char **token, struct esk_error *error);

/* --- access_token.c: parsing OAuth responses --- */

/* Parses JSON into a new document, which the caller destroys even after a failure. */
bool eski_json_parse(struct esk_slice text, struct esk_json_document **document,
                     struct esk_json_value *root);
/* Returns the object's member if it is a string, and otherwise an empty text. */
struct esk_slice eski_json_string(const struct esk_json_value *object, const char *name);
enum esk_err eski_access_token_parse(struct esk_slice text, int64_t wall_ms, struct eski_keys *keys,
                                     struct esk_error *error);
/* Extracts the `error` of an OAuth response and Microsoft's number for it, in a form that is safe
 * to log, or "". */
void eski_oauth_error_code(struct esk_slice text, char code[ESKI_XML_CODE_BYTES]);

/* --- s3_credentials_http.c and s3_credentials_process.c: AWS's providers of temporary keys --- */

extern const struct eski_provider eski_web_identity_provider, eski_container_provider,
    eski_instance_provider, eski_process_provider;
/* Sets *url to the container agent's URL from the environment, or to nullptr. The caller frees it.
 * Returns ESK_ERR_INVALID if the URL would send the token unencrypted to another machine. */
enum esk_err eski_container_url(char **url, struct esk_error *error);
bool eski_container_url_is_allowed(const char *url);

/* --- credentials.c: the cache; any worker thread --- */

/* Chooses the provider. The caller sets options, curl, is_closing and address first, and calls fini
 * even after a failure. */
enum esk_err eski_credentials_init(struct eski_credentials *credentials, struct esk_error *error);
void eski_credentials_fini(struct eski_credentials *credentials);
/* Returns the keys for a request, and may block to renew them. If there are no valid keys, returns
 * ESK_ERR_AGAIN after a transient failure of the provider, and otherwise ESK_ERR_UNAVAILABLE. */
enum esk_err eski_credentials_get(struct eski_credentials *credentials, struct eski_keys *keys,
                                  struct esk_error *error);
/* Tries to renew keys that the store has rejected. Returns true if different keys are now
 * available. */
bool eski_credentials_replace(struct eski_credentials *credentials,
                              const struct eski_keys *refused);
