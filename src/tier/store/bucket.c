/* SPDX-License-Identifier: Apache-2.0 */
/* An object store in a bucket, accessed through libcurl. struct eski_service has what differs
 * between the clouds. Each call reuses an idle handle and its connection if there is one. Redirects
 * are not followed. */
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

struct bucket {
    struct esk_store store;
    struct esk_store_options options;
    struct eski_address address;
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
    struct eski_keys keys;
    char checksum[sizeof("AAAAAA==")]; /* The checksum header to send, or empty. */
    char range[64];                    /* The Range header to send, or empty. */
    bool may_be_absent;                /* A 403 may mean that the object does not exist. */
    struct eski_head head;
    int proxy_status; /* The status of a proxy's refusal, or 0. */
    struct esk_buffer text;
    uint64_t position;      /* The object bytes sent or received so far. */
    curl_off_t moved_bytes; /* The bytes transferred as of moved_ns. */
    uint64_t moved_ns;
};

static size_t on_body(char *bytes, size_t one, size_t size, void *context) {
    struct exchange *exchange = context;
    struct esk_store_call *call = exchange->call;
    if (call->method != ESK_STORE_GET || exchange->head.status / 100 != 2) {
        esk_buffer_append(&exchange->text, bytes, one * size);
        return exchange->text.size <= TEXT_BYTES_MAX ? size : 0;
    }
    bool is_asked = exchange->position > 0 || eski_head_fits(&exchange->head, call);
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

/* Returns the request's headers, or nullptr if signing fails. */
static struct curl_slist *make_headers(const struct exchange *exchange, const char *url) {
    const struct bucket *bucket = exchange->bucket;
    enum esk_store_method method = exchange->call->method;
    const struct eski_request request = {
        .options = &bucket->options,
        .address = &bucket->address,
        .call = exchange->call,
        .keys = &exchange->keys,
        .method = method == ESK_STORE_PUT      ? "PUT"
                  : method == ESK_STORE_DELETE ? "DELETE"
                                               : "GET",
        .url = url,
        .range = exchange->range,
        .checksum = exchange->checksum,
        .wall_ms = esk_wall_ms(bucket->options.platform),
    };
    struct esk_buffer lines = {0};
    struct curl_slist *list = nullptr;
    eski_header_append(&lines, (struct eski_header){"Range", exchange->range});
    if (exchange->keys.kind == ESKI_KEYS_BEARER) {
        esk_buffer_format(&lines, "Authorization: Bearer %s", exchange->keys.token);
        esk_buffer_u8(&lines, 0);
    }
    bool is_signed = bucket->address.service->write_headers(&request, &lines);
    for (size_t at = 0; is_signed && at < lines.size; at += strlen((char *)lines.data + at) + 1) {
        list = bucket->curl.slist_append(list, (char *)lines.data + at);
    }
    esk_buffer_fini(&lines);
    return list;
}

#define SET(option, value) bucket->curl.easy_setopt(handle, CURLOPT_##option, value)

static void describe_request(struct exchange *exchange, CURL *handle) {
    const struct bucket *bucket = exchange->bucket;
    const struct esk_store_call *call = exchange->call;
    SET(BUFFERSIZE, BUFFER_BYTES);
    SET(XFERINFOFUNCTION, on_progress);
    SET(XFERINFODATA, exchange);
    eski_head_expect(&exchange->head, &bucket->curl, handle);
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
    }
}

static CURLcode perform_request(struct exchange *exchange, const char *url) {
    struct bucket *bucket = exchange->bucket;
    struct curl_slist *headers = make_headers(exchange, url);
    if (headers == nullptr) {
        return CURLE_AUTH_ERROR;
    }
    pthread_mutex_lock(&bucket->lock);
    CURL *handle = bucket->idle_count > 0 ? bucket->idle[--bucket->idle_count] : nullptr;
    pthread_mutex_unlock(&bucket->lock);
    if (handle == nullptr && (handle = bucket->curl.easy_init()) == nullptr) {
        bucket->curl.slist_free_all(headers);
        return CURLE_OUT_OF_MEMORY;
    }
    char *full_url =
        exchange->keys.kind == ESKI_KEYS_QUERY
            ? esk_text_format("%s%c%s", url, strchr(url, '?') ? '&' : '?', exchange->keys.token)
            : esk_text_copy(url);
    eski_curl_prepare(&bucket->curl, bucket->address.service, handle, full_url, true);
    free(full_url);
    SET(HTTPHEADER, headers);
    describe_request(exchange, handle);
    CURLcode code = bucket->curl.easy_perform(handle);
    exchange->proxy_status = eski_proxy_status(&bucket->curl, handle, exchange->head.status);
    bucket->curl.easy_reset(handle);
    bucket->curl.slist_free_all(headers);
    pthread_mutex_lock(&bucket->lock);
    if (bucket->idle_count < IDLE_MAX) {
        bucket->idle[bucket->idle_count++] = handle;
        handle = nullptr;
    }
    pthread_mutex_unlock(&bucket->lock);
    bucket->curl.easy_cleanup(handle);
    return code;
}

static enum esk_err exchange_once(struct exchange *exchange, const char *url,
                                  struct esk_error *error) {
    struct bucket *bucket = exchange->bucket;
    struct esk_store_call *call = exchange->call;
    exchange->head = (struct eski_head){0};
    exchange->proxy_status = 0;
    exchange->text.size = exchange->position = 0;
    enum esk_err err = eski_credentials_get(&bucket->credentials, &exchange->keys, error);
    call->is_transient = err == ESK_ERR_AGAIN;
    if (err != ESK_OK) {
        return error->code = ESK_ERR_UNAVAILABLE;
    }
    exchange->moved_ns = esk_monotonic_ns(bucket->options.platform);
    CURLcode code = perform_request(exchange, url);
    if (exchange->proxy_status != 0) {
        call->is_transient = eski_status_is_transient(exchange->proxy_status);
        return eski_proxy_refusal(url, exchange->proxy_status, ESK_ERR_UNAVAILABLE, error);
    }
    int64_t date_s = bucket->curl.getdate(exchange->head.date, nullptr);
    call->date_ms = date_s > 0 && date_s < INT64_MAX / 4000 ? date_s * 1000 : 0;
    bool is_answered = exchange->head.status >= 200;
    if (is_answered && !eski_head_fits(&exchange->head, call)) {
        return eski_refusal(&exchange->head, esk_buffer_slice(&exchange->text), call, error);
    }
    if (code != CURLE_OK && has_stalled(exchange)) {
        call->is_transient = true;
        return esk_fail(error, ESK_ERR_TIMEOUT, "no data was transferred for %" PRIu64 " ms",
                        bucket->options.timeout_ms);
    }
    if (code != CURLE_OK || !is_answered || exchange->position < call->size) {
        call->is_transient = code == CURLE_OK || eski_curl_is_transient(code);
        return esk_fail(error, ESK_ERR_UNAVAILABLE, "%s: %s; %s", bucket->address.bucket_url,
                        bucket->curl.easy_strerror(code != CURLE_OK ? code : CURLE_PARTIAL_FILE),
                        code == CURLE_PEER_FAILED_VERIFICATION
                            ? "check the host name, or name the certificate's authority in "
                              "AWS_CA_BUNDLE for S3, and otherwise in SSL_CERT_FILE"
                            : "check the network and --tier-endpoint");
    }
    return ESK_OK;
}

/* Sends the request. Retries with renewed keys after a 401, a 403 or a 400 (an expired session),
 * and without the checksum header if the store rejects that header. */
static enum esk_err exchange_with_retry(struct exchange *exchange, const char *url,
                                        struct esk_error *error) {
    const int *status = &exchange->head.status;
    enum esk_err err = exchange_once(exchange, url, error);
    if (*status == 403 && exchange->may_be_absent) {
        return err;
    }
    if ((*status == 401 || *status == 403 || *status == 400) &&
        eski_credentials_replace(&exchange->bucket->credentials, &exchange->keys)) {
        err = exchange_once(exchange, url, error);
    }
    if ((*status == 501 || (*status == 400 && strstr(error->text, "Invalid") != nullptr)) &&
        exchange->checksum[0] != '\0') {
        exchange->checksum[0] = '\0';
        err = exchange_once(exchange, url, error);
        atomic_store(&exchange->bucket->refuses_checksums, err == ESK_OK);
    }
    return err;
}

static enum esk_err list_objects(struct bucket *bucket, struct esk_store_call *call,
                                 struct esk_error *error) {
    struct exchange exchange = {.bucket = bucket, .call = call};
    struct eski_listing listing = {0};
    enum esk_err err;
    do {
        char *url = eski_call_url(&bucket->address, call, esk_buffer_slice(&listing.token));
        err = exchange_with_retry(&exchange, url, error);
        free(url);
        if (err == ESK_OK) {
            err = eski_listing_read(esk_buffer_slice(&exchange.text), &bucket->address, call,
                                    &listing, error);
        }
    } while (err == ESK_OK && listing.token.size > 0);
    esk_buffer_fini(&listing.token);
    esk_buffer_fini(&exchange.text);
    return err;
}

/* --- Telling an absent object from a refusal --- */

struct search {
    struct esk_store_call call;
    const char *name;
    bool is_found;
};

static bool compare_name(struct esk_store_call *call, struct esk_slice name) {
    struct search *search = (struct search *)call;
    search->is_found |= esk_slice_equal(name, esk_slice_text(search->name));
    return true;
}

/* Handles a 403 for an object. A store may give that status for an absent object, as Ceph does when
 * the right to list is limited to a prefix. The object counts as absent only if a complete listing
 * lacks it. Otherwise the request is sent again, since the keys may be outdated. */
static enum esk_err explain_refusal(struct exchange *exchange, const char *url,
                                    struct esk_error *error) {
    struct esk_store_call *call = exchange->call;
    /* A listing omits a name that equals its prefix, so the prefix is one character shorter. */
    char *prefix = esk_text_format("%.*s", (int)strlen(call->name) - 1, call->name);
    struct search search = {
        .call = {.method = ESK_STORE_LIST, .name = prefix, .receive = compare_name},
        .name = call->name};
    enum esk_err err = list_objects(exchange->bucket, &search.call, error);
    free(prefix);
    if (err == ESK_OK && !search.is_found) {
        return eski_absence(call, error);
    }
    if (err != ESK_OK && search.call.is_transient) {
        call->is_transient = true;
        esk_wrap(error, "status 403, and the listing that shows whether the object exists failed");
        return err;
    }
    exchange->may_be_absent = false;
    return exchange_with_retry(exchange, url, error);
}

static enum esk_err call_bucket(struct esk_store *store, struct esk_store_call *call,
                                struct esk_error *error) {
    struct bucket *bucket = (struct bucket *)store;
    if (call->method >= ESK_STORE_LIST) {
        return list_objects(bucket, call, error);
    }
    struct exchange exchange = {
        .bucket = bucket, .call = call, .may_be_absent = call->method != ESK_STORE_PUT};
    eski_thread_lower_priority(call);
    if (call->method == ESK_STORE_PUT && !atomic_load(&bucket->refuses_checksums)) {
        uint8_t checksum[4];
        esk_store_u32(checksum, call->checksum);
        esk_base64_encode(esk_slice(checksum, sizeof(checksum)), (uint8_t *)exchange.checksum);
    }
    if (call->size > 0) {
        snprintf(exchange.range, sizeof(exchange.range), "bytes=%" PRIu64 "-%" PRIu64,
                 call->position, call->position + call->size - 1);
    }
    char *url = eski_call_url(&bucket->address, call, esk_slice(nullptr, 0));
    enum esk_err err = exchange_with_retry(&exchange, url, error);
    if (exchange.head.status == 403 && exchange.may_be_absent) {
        err = explain_refusal(&exchange, url, error);
    }
    free(url);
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

/* Parses the address again, because choosing the provider may have set defaults for the options. */
static enum esk_err settle_address(struct bucket *bucket, struct esk_error *error) {
    enum esk_err err = eski_address_parse(&bucket->options, &bucket->address, error);
    if (err == ESK_OK && bucket->credentials.provider->gives_bearer_tokens &&
        !eski_url_is_private(bucket->address.bucket_url)) {
        return esk_fail(
            error, ESK_ERR_INVALID,
            "the endpoint must use https, because each request carries the access token of %s",
            bucket->credentials.provider->name);
    }
    return err;
}

enum esk_err eski_bucket_open(const struct esk_store_options *options, struct esk_store **store,
                              struct esk_error *error) {
    struct bucket *bucket = esk_alloc(sizeof(*bucket));
    *bucket = (struct bucket){
        .store = {.call = call_bucket, .destroy = destroy_bucket, .location = options->location},
        .options = *options,
        .credentials = {.options = &bucket->options,
                        .curl = &bucket->curl,
                        .is_closing = &bucket->store.is_closing,
                        .address = &bucket->address},
    };
    enum esk_err err = eski_address_parse(options, &bucket->address, error);
    if (err != ESK_OK) {
        free(bucket);
        return err;
    }
    err = eski_credentials_init(&bucket->credentials, error);
    err = err ? err : settle_address(bucket, error);
    if (err != ESK_OK || (err = esk_curl_load(&bucket->curl, "a bucket", error)) != ESK_OK) {
        eski_credentials_fini(&bucket->credentials);
        free(bucket);
        return err;
    }
    pthread_mutex_init(&bucket->lock, nullptr);
    bucket->refuses_checksums = !bucket->address.service->has_checksums;
    bucket->store.limits_rewrites = bucket->address.service->limits_rewrites;
    *store = &bucket->store;
    return ESK_OK;
}
