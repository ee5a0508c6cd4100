/* SPDX-License-Identifier: Apache-2.0 */
/* The constructors of the stores, and the parts of a bucket's client that need no network. An Azure
 * container counts as a bucket here. */
#pragma once

#include "base/memory.h"
#include "platform/curl.h"
#include "tier/store/store.h"

#define ESKI_FOLDER_SCHEME "file://"

struct esk_store *eski_folder_store_create(const struct esk_store_options *options);
enum esk_err eski_bucket_open(const struct esk_store_options *options, struct esk_store **store,
                              struct esk_error *error);
/* Returns the value of the first of these environment variables that is not empty, or nullptr.
 * other_name may be nullptr. */
const char *eski_variable(const char *name, const char *other_name);
/* Permanently lowers the calling thread's CPU and I/O priority if the call is a large upload. */
void eski_thread_lower_priority(const struct esk_store_call *call);

static inline bool eski_begins_with(const char *text, const char *beginning) {
    return strncmp(text, beginning, strlen(beginning)) == 0;
}

/* --- What differs between the clouds: s3.c, azure.c and google.c --- */

struct eski_address {
    const struct eski_service *service;
    char bucket_url[640]; /* Has no trailing slash. */
    char prefix[512];     /* Empty, or ends with a slash. */
    char region[64];      /* S3 only. */
    char account[32];     /* Azure only. */
};

enum eski_keys_kind {
    ESKI_KEYS_NONE,
    ESKI_KEYS_SIGNING, /* `secret` signs each request. S3 also has `id`, and may have a session
                          `token`. */
    ESKI_KEYS_QUERY,   /* `token` is a shared access signature, which is added to each URL. */
    ESKI_KEYS_BEARER,  /* `token` is an OAuth access token. */
};
struct eski_keys {
    enum eski_keys_kind kind;
    char id[256];
    char secret[256];
    char token[16384]; /* Google's tokens have up to 12,288 bytes. */
    int64_t expiry_ms; /* Unix time; 0 if the keys do not expire. */
};

/* A request that is about to be sent. */
struct eski_request {
    const struct esk_store_options *options;
    const struct eski_address *address;
    const struct esk_store_call *call;
    const struct eski_keys *keys;
    const char *method;
    const char *url;      /* Its query is sorted and escaped. */
    const char *range;    /* The value of the Range header, or empty. */
    const char *checksum; /* The CRC-32C of a PUT in base64, or empty. */
    int64_t wall_ms;
};

/* The names in a listing's request and response. */
struct eski_listing_format {
    /* Appends the path's end and the query, with its parameters sorted. The arguments are escaped,
     * and `token` is empty for the first page. */
    void (*write_query)(struct esk_buffer *url, const char *prefix, const char *token,
                        bool lists_folders);
    const char *root_tag, *object_tag, *folder_tag, *token_tag;
};

struct eski_credentials;
struct eski_service {
    const char *scheme; /* such as "s3://" */
    const char *
        authorities_variable; /* Names a file that replaces the system's certificate authorities. */
    bool has_checksums;       /* A PUT can carry a CRC-32C. */
    bool limits_rewrites;     /* See struct esk_store. */
    const struct eski_listing_format *listing;
    /* Fills in the address. `path` is the location after its scheme. */
    enum esk_err (*locate)(const struct esk_store_options *options, const char *path,
                           struct eski_address *address, struct esk_error *error);
    /* Sets credentials->provider, and may fill in defaults in credentials->options. Reads files,
     * and contacts nothing. */
    enum esk_err (*choose_provider)(struct eski_credentials *credentials, struct esk_error *error);
    /* Appends the request's headers with eski_header_append, except for Range and a bearer token.
     * Returns false if signing fails. */
    bool (*write_headers)(const struct eski_request *request, struct esk_buffer *lines);
};
extern const struct eski_service eski_s3_service, eski_azure_service, eski_google_service;
extern const struct eski_listing_format eski_s3_listing_format;
/* Returns the service for the location's scheme, or nullptr. */
const struct eski_service *eski_service_of(const char *location);
const char *eski_aws_domain(const char *region);

struct eski_header {
    const char *name;  /* in lower case */
    const char *value; /* If empty, the header is neither signed nor sent. */
};
/* Appends the header's line and a NUL. */
static inline void eski_header_append(struct esk_buffer *lines, struct eski_header header) {
    if (*header.value != '\0') {
        esk_buffer_format(lines, "%s: %s", header.name, header.value);
        esk_buffer_u8(lines, 0);
    }
}
/* Returns the value of --tier-encryption-key if the request needs it, and otherwise "". */
static inline const char *eski_request_encryption_key(const struct eski_request *request) {
    const char *key = request->options->encryption_key;
    return key != nullptr && request->call->method == ESK_STORE_PUT ? key : "";
}

/* --- address.c --- */

/* The location must have the scheme of a service. */
enum esk_err eski_address_parse(const struct esk_store_options *options,
                                struct eski_address *address, struct esk_error *error);
/* Copies the text's first path component to `name`. Returns its length, or 0 if it is too long or
 * has other characters than letters, digits and -._ */
size_t eski_name_read(const char *text, char *name, size_t capacity);
/* Sets the prefix from `rest`, the location after the bucket's name, and the bucket's URL from the
 * endpoint. is_in_host puts the bucket before the endpoint's host name instead of after its path.
 */
enum esk_err eski_address_complete(struct eski_address *address, const char *endpoint,
                                   const char *bucket, bool is_in_host, const char *rest,
                                   struct esk_error *error);
/* Returns the URL for a call, which the caller frees. `token` is a listing's continuation token, or
 * empty. */
char *eski_call_url(const struct eski_address *address, const struct esk_store_call *call,
                    struct esk_slice token);
/* Appends the text with all but the unreserved characters of RFC 3986 percent-encoded. */
void eski_url_escape(struct esk_buffer *url, struct esk_slice text);
/* These two functions return where a URL's host and path begin. */
const char *eski_url_host(const char *url);
const char *eski_url_path(const char *url);
bool eski_url_has_host(const char *url, const char *host);
bool eski_url_is_loopback(const char *url);
/* Returns whether nobody else can read a request to the URL: it uses https or stays on this
 * machine. */
bool eski_url_is_private(const char *url);

/* --- s3_signature.c --- */

struct eski_s3_request {
    const char *method;
    const char *url; /* with its query sorted and escaped */
    const char *region;
    const char *timestamp;             /* the value of x-amz-date */
    const char *payload_hash;          /* the value of x-amz-content-sha256 */
    const struct eski_header *headers; /* sorted by name */
    size_t header_count;
};
#define ESKI_S3_TIMESTAMP_BYTES sizeof("20300131T120000Z")
void eski_s3_timestamp(int64_t wall_ms, char text[ESKI_S3_TIMESTAMP_BYTES]);
/* Returns the value of the Authorization header, which the caller frees, or nullptr if GnuTLS
 * fails. */
char *eski_s3_authorization(const struct eski_s3_request *request, const struct eski_keys *keys);

/* --- xml.c --- */

/* Appends the name and the text of each element, in the order of their ends. Returns nullptr, or
 * why the body is not well-formed; the elements before that fault are appended all the same. */
const char *eski_xml_read(struct esk_slice body, struct esk_buffer *elements);
/* Copies a document, with a space for each character that XML 1.0 forbids. Stores list such
 * characters if another program has put them in an object's name. */
void eski_xml_blank_forbidden(struct esk_slice body, struct esk_buffer *cleaned);
/* Returns the text of the next element with this name, and advances *elements past it. The result's
 * data is nullptr if there is none. */
struct esk_slice eski_xml_next(struct esk_slice *elements, const char *name);
static inline struct esk_slice eski_xml_first(struct esk_slice elements, const char *name) {
    return eski_xml_next(&elements, name);
}

/* --- answer.c --- */

/* The status and headers of a response, all zero until its head is complete. The strings are safe
 * to log, and empty for absent headers. */
struct eski_head {
    int status;
    char range[80], checksum[16], request_id[80], region[64], date[48], retry_after[48];
    const struct esk_curl *curl;
    CURL *handle;
};
/* Makes the handle's next transfer fill in `head`. */
void eski_head_expect(struct eski_head *head, const struct esk_curl *curl, CURL *handle);
/* Returns whether the status and range are those of a successful response to the call. */
bool eski_head_fits(const struct eski_head *head, const struct esk_store_call *call);
/* Returns the result of a GET or DELETE whose object does not exist. */
enum esk_err eski_absence(const struct esk_store_call *call, struct esk_error *error);
/* Returns whether every service documents this status as one to try again after. */
bool eski_status_is_transient(int status);
/* Converts a response that eski_head_fits rejected into the call's result, and sets
 * call->is_transient. */
enum esk_err eski_refusal(const struct eski_head *head, struct esk_slice body,
                          struct esk_store_call *call, struct esk_error *error);

/* The state of a bucket listing between the pages of its response. Initialize it to zero. */
struct eski_listing {
    struct esk_buffer token; /* The next page's continuation token; empty after the last page. */
    size_t name_count;
    unsigned empty_page_count; /* Consecutive pages without a usable name. */
    char last_name[ESK_STORE_NAME_BYTES];
};
/* Passes one page's names, without the prefix, to call->receive, and updates `listing` for the next
 * page. */
enum esk_err eski_listing_read(struct esk_slice body, const struct eski_address *address,
                               struct esk_store_call *call, struct eski_listing *listing,
                               struct esk_error *error);
/* Extracts the error code of an XML response in a form that is safe to log, or "" if there is
 * none. */
#define ESKI_XML_CODE_BYTES 64
void eski_xml_error_code(struct esk_slice body, char code[ESKI_XML_CODE_BYTES]);
