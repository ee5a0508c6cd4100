/* SPDX-License-Identifier: Apache-2.0 */
/* The object store interface. It is implemented by buckets and a folder (in src/tier/store), and by
 * the simulation. Calls block, and any number of workers may call concurrently. Object names
 * contain only letters, digits and -._/ characters.
 *
 * The outcome of a failed call is unknown: a PUT may have taken effect, or may take effect later.
 * Bytes that were read may be corrupt. */
#pragma once

#include "base/bytes.h"
#include "base/error.h"

#include <stdatomic.h>

#define ESK_STORE_NAME_BYTES 160 /* The size of the longest name, including its NUL. */
/* The value of names_max for listings that need not be complete. */
#define ESK_STORE_LIST_MAX 1000
/* A cluster's objects are named CLUSTER/... . Its claims, the objects that mark this data as the
 * cluster's own, are under CLUSTER plus this suffix. */
#define ESK_STORE_CLAIMS "/claims/"

enum esk_store_method {
    ESK_STORE_PUT,
    ESK_STORE_GET,
    ESK_STORE_DELETE, /* Also succeeds if the object does not exist. */
    ESK_STORE_LIST,   /* Lists the objects with the prefix `name`, which must contain a slash. */
    /* Lists the top-level folders, each with its trailing slash. `name` is empty. */
    ESK_STORE_LIST_FOLDERS,
};

struct esk_store_call {
    enum esk_store_method method;
    const char *name;
    /* The size of the object to PUT, or its expected size in a ranged GET. */
    uint64_t object_bytes;
    uint64_t position; /* The byte position in the object at which the GET starts. */
    uint64_t size;     /* The size of the range to GET; 0 means the whole object. */
    uint32_t checksum; /* The CRC-32C of the bytes to PUT. */
    /* A listing may stop after this many names. With 0, it is complete or fails. */
    uint32_t names_max;
    /* Supplies bytes for a PUT, possibly the same range more than once. Returning false aborts the
     * call. */
    bool (*supply)(struct esk_store_call *call, uint64_t position, uint8_t *bytes, size_t size);
    /* Receives the next bytes of a GET, or one name of a listing. Returning false aborts the
     * call. */
    bool (*receive)(struct esk_store_call *call, struct esk_slice bytes);
    /* Discards what `receive` got, before esk_tier_call repeats the call. Returning false prevents
     * the repeat. Every call with `receive` needs it. */
    bool (*rewind)(struct esk_store_call *call);
    bool is_urgent; /* A client may be waiting, so esk_tier_call gives up early. */
    /* Once this is true, esk_tier_call makes no further attempt. It may be nullptr. */
    const atomic_bool *is_cancelled;
    /* The remaining members are results of the call. */
    /* The call failed for a reason that may pass, such as status 500 or a broken connection. */
    bool is_transient;
    bool is_checked; /* The store confirmed the checksum of the bytes that it received. */
    /* The object store's time in milliseconds since 1970, possibly rounded to whole seconds; 0 if
     * it reported none. */
    int64_t date_ms;
};

struct esk_store {
    /* Performs a call. Returns ESK_ERR_NOT_FOUND for a GET of a missing object, ESK_ERR_THROTTLED
     * if the store requests a backoff, and ESK_ERR_TIMEOUT if the transfer stalled; the last two
     * are always transient. Other error codes mean only that the call failed. A refusal is never
     * reported as ESK_ERR_NOT_FOUND unless the store has shown that the object is absent. */
    enum esk_err (*call)(struct esk_store *store, struct esk_store_call *call,
                         struct esk_error *error);
    void (*destroy)(struct esk_store *store);
    const char *location;   /* A description of the store, for messages. */
    bool limits_rewrites;   /* The store allows only one change of an object in a second. */
    atomic_bool is_closing; /* Any thread may set this. From then on, calls fail within a second. */
};
