/* SPDX-License-Identifier: Apache-2.0 */
/* An object store in an S3 bucket, accessed through libcurl. Each call reuses an idle handle and
 * its connection if there is one. Redirects are not followed. */
#include "tier/store/credentials_private.h"

#include "base/min_max.h"
#include "base/time_units.h"
#include "wire/json/base64.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

#define IDLE_MAX 32
#define TEXT_BYTES_MAX (4u << 20) /* The limit for the body of a listing or an error. */
#define BUFFER_BYTES (256L << 10)
#define UNSIGNED_PAYLOAD "UNSIGNED-PAYLOAD"

struct bucket {
    struct esk_store store;
    struct esk_store_options options;
    struct eski_s3_address address;
    struct esk_curl curl;
    struct eski_credentials credentials;
    atomic_bool refuses_checksums;
    pthread_mutex_t lock; /* Guards the members below. */
    CURL *idle[IDLE_MAX];
    size_t idle_count;
};

/* One HTTP request and its response. */
struct exchange {
    struct bucket *bucket;
    struct esk_store_call *call;
    struct eski_s3_keys keys;
    char checksum[sizeof("AAAAAA==")]; /* The checksum header to send, or empty. */
    struct eski_s3_head head;
    struct esk_buffer text;
    uint64_t position;      /* The object bytes sent or received so far. */
    curl_off_t moved_bytes; /* The bytes transferred as of moved_ns. */
    uint64_t moved_ns;
};

static size_t on_header(char *line, size_t one, size_t size, void *context) {
    eski_s3_head_add(&((struct exchange *)context)->head, esk_slice(line, one * size));
    return size;
}

static size_t on_body(char *bytes, size_t one, size_t size, void *context) {
    struct exchange *exchange = context;
    struct esk_store_call *call = exchange->call;
    if (call->method != ESK_STORE_GET || exchange->head.status / 100 != 2) {
        esk_buffer_append(&exchange->text, bytes, one * size);
        return exchange->text.size <= TEXT_BYTES_MAX ? size : 0;
    }
    bool is_asked = exchange->position > 0 || eski_s3_head_fits(&exchange->head, call);
    exchange->position += size;
    is_asked &= call->size == 0 || exchange->position <= call->size;
    return is_asked && call->receive(call, esk_slice(bytes, size)) ? size : 0;
}

static size_t on_room(char *bytes, size_t one, size_t room, void *context) {
    struct exchange *exchange = context;
    struct esk_store_call *call = exchange->call;
    uint64_t left = call->object_bytes - exchange->position;
    size_t size = ESK_MIN(left, one * room);
    if (size > 0 && !call->supply(call, exchange->position, (uint8_t *)bytes, size)) {
        return CURL_READFUNC_ABORT;
    }
    exchange->position += size;
    return size;
}

/* Rewinds the upload. libcurl calls this when a reused connection turns out to be dead. */
static int on_rewind(void *context, curl_off_t position, int origin) {
    ((struct exchange *)context)->position = (uint64_t)position;
    return origin == SEEK_SET ? CURL_SEEKFUNC_OK : CURL_SEEKFUNC_CANTSEEK;
}

static bool has_stalled(const struct exchange *exchange) {
    const struct esk_store_options *options = &exchange->bucket->options;
    return esk_monotonic_ns(options->platform) - exchange->moved_ns >
           options->timeout_ms * ESK_NS_PER_MS;
}

/* Aborts a stalled transfer, or any transfer at shutdown. libcurl calls this at least once a
 * second. */
static int on_progress(void *context, curl_off_t to_get, curl_off_t got, curl_off_t to_send,
                       curl_off_t sent) {
    struct exchange *exchange = context;
    (void)to_get, (void)to_send;
    if (got + sent != exchange->moved_bytes) {
        exchange->moved_bytes = got + sent;
        exchange->moved_ns = esk_monotonic_ns(exchange->bucket->options.platform);
    }
    return has_stalled(exchange) || atomic_load(&exchange->bucket->store.is_closing);
}

static void add_header(const struct bucket *bucket, struct curl_slist **headers, const char *name,
                       const char *value) {
    if (*value != '\0') {
        char *line = esk_text_format("%s: %s", name, value);
        *headers = bucket->curl.slist_append(*headers, line);
        free(line);
    }
}

/* Returns the signed headers and the Authorization header, or NULL if signing fails. */
static struct curl_slist *make_headers(const struct exchange *exchange, const char *url) {
    const struct bucket *bucket = exchange->bucket;
    enum esk_store_method method = exchange->call->method;
    char host[sizeof(bucket->address.bucket_url)], timestamp[ESKI_S3_TIMESTAMP_BYTES];
    snprintf(host, sizeof(host), "%.*s", (int)(eski_url_path(url) - eski_url_host(url)),
             eski_url_host(url));
    eski_s3_timestamp(esk_wall_ms(bucket->options.platform), timestamp);
    const struct eski_header headers[] = {
        {"host", host},
        {"x-amz-checksum-crc32c", exchange->checksum},
        {"x-amz-content-sha256", UNSIGNED_PAYLOAD},
        {"x-amz-date", timestamp},
        {"x-amz-security-token", exchange->keys.token},
    };
    const struct eski_s3_request request = {
        .method = method == ESK_STORE_PUT      ? "PUT"
                  : method == ESK_STORE_DELETE ? "DELETE"
                                               : "GET",
        .url = url,
        .region = bucket->address.region,
        .timestamp = timestamp,
        .payload_hash = UNSIGNED_PAYLOAD,
        .headers = headers,
        .header_count = sizeof(headers) / sizeof(headers[0]),
    };
    char *authorization = eski_s3_authorization(&request, &exchange->keys);
    struct curl_slist *list = NULL;
    if (authorization != NULL) {
        for (size_t i = 0; i < request.header_count; i++) {
            add_header(bucket, &list, headers[i].name, headers[i].value);
        }
        add_header(bucket, &list, "Authorization", authorization);
    }
    free(authorization);
    return list;
}

#define SET(option, value) bucket->curl.easy_setopt(handle, CURLOPT_##option, value)

static void describe_request(struct exchange *exchange, CURL *handle) {
    const struct bucket *bucket = exchange->bucket;
    const struct esk_store_call *call = exchange->call;
    char text[96];
    SET(BUFFERSIZE, BUFFER_BYTES);
    SET(XFERINFOFUNCTION, on_progress);
    SET(XFERINFODATA, exchange);
    SET(HEADERFUNCTION, on_header);
    SET(HEADERDATA, exchange);
    SET(WRITEFUNCTION, on_body);
    SET(WRITEDATA, exchange);
    if (call->method == ESK_STORE_PUT) {
        SET(UPLOAD, 1L);
        SET(UPLOAD_BUFFERSIZE, BUFFER_BYTES);
        SET(INFILESIZE_LARGE, (curl_off_t)call->object_bytes);
        SET(READFUNCTION, on_room);
        SET(READDATA, exchange);
        SET(SEEKFUNCTION, on_rewind);
        SET(SEEKDATA, exchange);
    } else if (call->method == ESK_STORE_DELETE) {
        SET(CUSTOMREQUEST, "DELETE");
    } else if (call->size > 0) {
        snprintf(text, sizeof(text), "%" PRIu64 "-%" PRIu64, call->position,
                 call->position + call->size - 1);
        SET(RANGE, text);
    }
}

static CURLcode perform_request(struct exchange *exchange, const char *url) {
    struct bucket *bucket = exchange->bucket;
    struct curl_slist *headers = make_headers(exchange, url);
    if (headers == NULL) {
        return CURLE_AUTH_ERROR;
    }
    pthread_mutex_lock(&bucket->lock);
    CURL *handle = bucket->idle_count > 0 ? bucket->idle[--bucket->idle_count] : NULL;
    pthread_mutex_unlock(&bucket->lock);
    if (handle == NULL && (handle = bucket->curl.easy_init()) == NULL) {
        bucket->curl.slist_free_all(headers);
        return CURLE_OUT_OF_MEMORY;
    }
    eski_curl_prepare(&bucket->curl, handle, url, true);
    SET(HTTPHEADER, headers);
    describe_request(exchange, handle);
    CURLcode code = bucket->curl.easy_perform(handle);
    bucket->curl.easy_reset(handle);
    bucket->curl.slist_free_all(headers);
    pthread_mutex_lock(&bucket->lock);
    if (bucket->idle_count < IDLE_MAX) {
        bucket->idle[bucket->idle_count++] = handle;
        handle = NULL;
    }
    pthread_mutex_unlock(&bucket->lock);
    bucket->curl.easy_cleanup(handle);
    return code;
}

static enum esk_err exchange_once(struct exchange *exchange, const char *url,
                                  struct esk_error *error) {
    struct bucket *bucket = exchange->bucket;
    struct esk_store_call *call = exchange->call;
    exchange->head = (struct eski_s3_head){0};
    exchange->text.size = exchange->position = 0;
    enum esk_err err = eski_credentials_get(&bucket->credentials, &exchange->keys, error);
    if (err != ESK_OK) {
        return err;
    }
    exchange->moved_ns = esk_monotonic_ns(bucket->options.platform);
    CURLcode code = perform_request(exchange, url);
    int64_t date_s = bucket->curl.getdate(exchange->head.date, NULL);
    call->date_ms = date_s > 0 && date_s < INT64_MAX / 4000 ? date_s * 1000 : 0;
    bool is_answered = exchange->head.status >= 200 && exchange->head.is_complete;
    if (is_answered && !eski_s3_head_fits(&exchange->head, call)) {
        return eski_s3_refusal(&exchange->head, esk_buffer_slice(&exchange->text), call, error);
    }
    if (code != CURLE_OK && has_stalled(exchange)) {
        return esk_fail(error, ESK_ERR_TIMEOUT, "no data was transferred for %" PRIu64 " ms",
                        bucket->options.timeout_ms);
    }
    if (code != CURLE_OK || !is_answered || exchange->position < call->size) {
        return esk_fail(error, ESK_ERR_UNAVAILABLE, "%s: %s", bucket->address.bucket_url,
                        bucket->curl.easy_strerror(code != CURLE_OK ? code : CURLE_PARTIAL_FILE));
    }
    return ESK_OK;
}

/* Sends the request. Retries with renewed keys after a 403 or a 400 (an expired session), and
 * without the checksum header if the store rejects that header. */
static enum esk_err exchange_with_retry(struct exchange *exchange, const char *url,
                                        struct esk_error *error) {
    const int *status = &exchange->head.status;
    enum esk_err err = exchange_once(exchange, url, error);
    if ((*status == 403 || *status == 400) &&
        eski_credentials_replace(&exchange->bucket->credentials, &exchange->keys)) {
        err = exchange_once(exchange, url, error);
    }
    if ((*status == 501 || (*status == 400 && strstr(error->text, "Invalid") != NULL)) &&
        exchange->checksum[0] != '\0') {
        exchange->checksum[0] = '\0';
        err = exchange_once(exchange, url, error);
        atomic_store(&exchange->bucket->refuses_checksums, err == ESK_OK);
    }
    return err;
}

static enum esk_err call_bucket(struct esk_store *store, struct esk_store_call *call,
                                struct esk_error *error) {
    struct bucket *bucket = (struct bucket *)store;
    struct exchange exchange = {.bucket = bucket, .call = call};
    struct eski_s3_listing listing = {0};
    enum esk_err err;
    eski_thread_lower_priority(call);
    if (call->method == ESK_STORE_PUT && !atomic_load(&bucket->refuses_checksums)) {
        uint8_t checksum[4];
        esk_store_u32(checksum, call->checksum);
        esk_base64_encode(esk_slice(checksum, sizeof(checksum)), (uint8_t *)exchange.checksum);
    }
    do {
        char *url = eski_s3_url(&bucket->address, call, esk_buffer_slice(&listing.token));
        err = exchange_with_retry(&exchange, url, error);
        free(url);
        if (err == ESK_OK && call->method >= ESK_STORE_LIST) {
            err = eski_s3_listing(esk_buffer_slice(&exchange.text), bucket->address.prefix, call,
                                  &listing, error);
        }
    } while (err == ESK_OK && listing.token.size > 0);
    esk_buffer_fini(&listing.token);
    call->is_checked =
        exchange.checksum[0] != '\0' && strcmp(exchange.checksum, exchange.head.checksum) == 0;
    esk_buffer_fini(&exchange.text);
    return err;
}

static void destroy_bucket(struct esk_store *store) {
    struct bucket *bucket = (struct bucket *)store;
    while (bucket->idle_count > 0) {
        bucket->curl.easy_cleanup(bucket->idle[--bucket->idle_count]);
    }
    bucket->curl.global_cleanup();
    eski_credentials_fini(&bucket->credentials);
    pthread_mutex_destroy(&bucket->lock);
    free(bucket);
}

/* Takes the endpoint and region from the options, else the environment, else the AWS profile. The
 * file of --tier-keys supplies no endpoint, so that it cannot redirect the bucket. */
static enum esk_err find_address(struct bucket *bucket, struct esk_error *error) {
    struct esk_store_options *options = &bucket->options;
    char *const *profile = bucket->credentials.profile.values;
    if (options->endpoint == NULL) {
        options->endpoint = eski_variable("AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL");
    }
    if (options->region == NULL) {
        options->region = eski_variable("AWS_REGION", "AWS_DEFAULT_REGION");
    }
    if (options->endpoint == NULL && options->keys_path == NULL) {
        options->endpoint = profile[ESKI_SETTING_ENDPOINT];
    }
    if (options->region == NULL) {
        options->region = profile[ESKI_SETTING_REGION];
    }
    return eski_s3_address_parse(options, &bucket->address, error);
}

enum esk_err eski_s3_open(const struct esk_store_options *options, struct esk_store **store,
                          struct esk_error *error) {
    struct bucket *bucket = esk_alloc(sizeof(*bucket));
    *bucket = (struct bucket){
        .store = {.call = call_bucket, .destroy = destroy_bucket, .location = options->location},
        .options = *options,
        .credentials = {.options = &bucket->options,
                        .curl = &bucket->curl,
                        .is_closing = &bucket->store.is_closing,
                        .region = bucket->address.region},
    };
    enum esk_err err = eski_s3_address_parse(options, &bucket->address, error);
    if (err != ESK_OK) {
        free(bucket);
        return err;
    }
    err = eski_credentials_init(&bucket->credentials, error);
    err = err ? err : find_address(bucket, error);
    if (err != ESK_OK || (err = esk_curl_load(&bucket->curl, "a bucket", error)) != ESK_OK) {
        eski_credentials_fini(&bucket->credentials);
        free(bucket);
        return err;
    }
    pthread_mutex_init(&bucket->lock, NULL);
    *store = &bucket->store;
    return ESK_OK;
}
