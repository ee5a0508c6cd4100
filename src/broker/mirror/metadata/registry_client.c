/* SPDX-License-Identifier: Apache-2.0 */
/* Concurrent GET requests with libcurl. They use no proxy and follow no redirect, so the
 * credentials go only to the address that the mirror names. A request that gets status 429 is
 * repeated after a pause. */
#include "broker/mirror/metadata/registry.h"

#include "base/min_max.h"
#include "platform/curl.h"

#include <stdlib.h>

#define TIMEOUT_MS 10000L
#define CONNECT_TIMEOUT_MS 4000L
#define CANCEL_CHECK_MS 50
#define BODIES_MIB_MAX 20 /* For the responses of one call together. */
#define PAUSE_S_MAX 10
#define PAUSES_MAX 10 /* In one call. */
/* A promotion has 14 s. These many pauses, or this much time, make the client late. */
#define PAUSES_UNTIL_LATE 3
#define LATE_US 9000000

struct client {
    struct esk_registry_client base;
    struct esk_curl curl;
    CURLM *multi; /* Keeps the connections. */
    const char *url;
    const struct esk_source_credentials *credentials;
    const atomic_bool *is_cancelled;
    size_t body_bytes;
    curl_off_t elapsed_us; /* In requests and pauses. */
    unsigned pause_count;
};

struct transfer {
    struct client *client;
    struct esk_buffer *body;
    CURL *handle;
};

static size_t on_body(char *bytes, size_t one, size_t size, void *context) {
    struct transfer *transfer = context;
    esk_buffer_append(transfer->body, bytes, one * size);
    transfer->client->body_bytes += size;
    return transfer->client->body_bytes >> 20 < BODIES_MIB_MAX ? size : 0;
}

#define SET(option, value) curl->easy_setopt(handle, CURLOPT_##option, value)

static void set_credentials(const struct esk_curl *curl, CURL *handle,
                            const struct esk_source_credentials *credentials) {
    const struct esk_stream_tls_settings *tls = &credentials->registry_tls;
    SET(SSL_VERIFYPEER, (long)!tls->accepts_any_certificate);
    SET(SSL_VERIFYHOST, tls->accepts_any_certificate || tls->accepts_any_host ? 0L : 2L);
    SET(SSLCERT, tls->certificate_path);
    SET(SSLKEY, tls->key_path);
    SET(KEYPASSWD, tls->key_password);
    if (credentials->registry_token != nullptr) {
        SET(HTTPAUTH, CURLAUTH_BEARER);
        SET(XOAUTH2_BEARER, credentials->registry_token);
    } else {
        SET(USERPWD, credentials->registry_login);
    }
}

static bool begin(struct transfer *transfer, const char *path) {
    const struct client *client = transfer->client;
    const struct esk_curl *curl = &client->curl;
    CURL *handle = transfer->handle = curl->easy_init();
    if (handle == nullptr) {
        return false;
    }
    char *url = esk_text_format("%s%s", client->url, path + (strchr(client->url, 0)[-1] == '/'));
    esk_curl_prepare(curl, handle, url, false, client->credentials->registry_tls.authorities_path);
    free(url);
    set_credentials(curl, handle, client->credentials);
    SET(NOPROGRESS, 1L);
    SET(PATH_AS_IS, 1L); /* A subject may be named "..". */
    SET(TIMEOUT_MS, TIMEOUT_MS);
    SET(CONNECTTIMEOUT_MS, CONNECT_TIMEOUT_MS);
    SET(WRITEFUNCTION, on_body);
    SET(WRITEDATA, transfer);
    return curl->multi_add_handle(client->multi, handle) == CURLM_OK;
}

static CURLcode await_all(const struct client *client) {
    const struct esk_curl *curl = &client->curl;
    for (;;) {
        int running, left;
        if (atomic_load(client->is_cancelled) ||
            curl->multi_perform(client->multi, &running) != CURLM_OK) {
            return CURLE_ABORTED_BY_CALLBACK;
        }
        for (const CURLMsg *message; (message = curl->multi_info_read(client->multi, &left));) {
            if (message->data.result != CURLE_OK) {
                return message->data.result;
            }
        }
        if (running == 0) {
            return CURLE_OK;
        }
        (void)curl->multi_poll(client->multi, nullptr, 0, CANCEL_CHECK_MS, nullptr);
    }
}

/* Sends the requests that have no status, or 429. Sets *pause_s if some must be repeated. */
static enum esk_err send_all(struct client *client, struct esk_registry_get *gets, size_t count,
                             long *pause_s, struct esk_error *error) {
    const struct esk_curl *curl = &client->curl;
    struct transfer transfers[ESK_REGISTRY_GETS_MAX] = {0};
    bool has_begun = true;
    client->body_bytes = 0;
    for (size_t i = 0; i < count && has_begun; i++) {
        if (gets[i].status == 0 || gets[i].status == 429) {
            gets[i].body.size = 0;
            transfers[i] = (struct transfer){.client = client, .body = &gets[i].body};
            has_begun = begin(&transfers[i], gets[i].path);
        }
    }
    CURLcode code = has_begun ? await_all(client) : CURLE_OUT_OF_MEMORY;
    curl_off_t longest_us = 0;
    for (size_t i = 0; i < count; i++) {
        if (transfers[i].handle == nullptr) {
            continue;
        }
        curl_off_t after_s = 0, took_us = 0;
        curl->easy_getinfo(transfers[i].handle, CURLINFO_TOTAL_TIME_T, &took_us);
        longest_us = ESK_MAX(took_us, longest_us);
        curl->easy_getinfo(transfers[i].handle, CURLINFO_RESPONSE_CODE, &gets[i].status);
        curl->easy_getinfo(transfers[i].handle, CURLINFO_RETRY_AFTER, &after_s);
        if (gets[i].status == 429) {
            *pause_s = after_s < 1 ? 1 : after_s < PAUSE_S_MAX ? (long)after_s : PAUSE_S_MAX;
        }
        curl->multi_remove_handle(client->multi, transfers[i].handle);
        curl->easy_cleanup(transfers[i].handle);
    }
    client->elapsed_us += longest_us + *pause_s * 1000000;
    if (code == CURLE_WRITE_ERROR) {
        return esk_fail(
            error, ESK_ERR_TOO_LARGE,
            "its responses are over %d MiB, which is the most that a mirror reads at once",
            BODIES_MIB_MAX);
    }
    return code == CURLE_OK ? ESK_OK
                            : esk_fail(error, ESK_ERR_UNAVAILABLE, "%s", curl->easy_strerror(code));
}

static enum esk_err get(struct esk_registry_client *base, struct esk_registry_get *gets,
                        size_t count, struct esk_error *error) {
    struct client *client = ESK_CONTAINER(base, struct client, base);
    for (unsigned pauses = 0;; pauses++) {
        long pause_s = 0;
        enum esk_err err = send_all(client, gets, count, &pause_s, error);
        base->is_late = client->pause_count >= PAUSES_UNTIL_LATE || client->elapsed_us >= LATE_US;
        if (err != ESK_OK || pause_s == 0 || pauses == PAUSES_MAX) {
            return err;
        }
        client->pause_count++;
        for (long ms = 0; ms < pause_s * 1000 && !atomic_load(client->is_cancelled);
             ms += CANCEL_CHECK_MS) {
            (void)client->curl.multi_poll(client->multi, nullptr, 0, CANCEL_CHECK_MS, nullptr);
        }
    }
}

enum esk_err esk_registry_client_create(const char *url, long connections,
                                        const struct esk_source_credentials *credentials,
                                        const atomic_bool *is_cancelled,
                                        struct esk_registry_client **client,
                                        struct esk_error *error) {
    struct client made = {.base.get = get,

                          .url = url,
                          .credentials = credentials,
                          .is_cancelled = is_cancelled};
    enum esk_err err = esk_curl_load(&made.curl, "schema_registry", error);
    if (err != ESK_OK) {
        return err;
    }
    if ((made.multi = made.curl.multi_init()) == nullptr) {
        made.curl.global_cleanup();
        return esk_fail(error, ESK_ERR_UNAVAILABLE,
                        "libcurl is out of memory; give the broker more memory");
    }
    made.curl.multi_setopt(made.multi, CURLMOPT_MAXCONNECTS, (long)ESK_REGISTRY_GETS_MAX);
    made.curl.multi_setopt(made.multi, CURLMOPT_MAX_TOTAL_CONNECTIONS, connections);
    struct client *owned = esk_alloc(sizeof *owned);
    *owned = made;
    *client = &owned->base;
    return ESK_OK;
}

void esk_registry_client_destroy(struct esk_registry_client *base) {
    if (base != nullptr) {
        struct client *client = ESK_CONTAINER(base, struct client, base);
        client->curl.multi_cleanup(client->multi);
        client->curl.global_cleanup();
        free(client);
    }
}
