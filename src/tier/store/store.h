/* SPDX-License-Identifier: Apache-2.0 */
/* The object store implementations: a local folder, and buckets of S3-compatible services, Azure
 * and Google Cloud. libcurl is loaded only when a bucket is opened, so other brokers avoid the cost
 * of it and its thirty dependencies. */
#pragma once

#include "observe/log.h"
#include "platform/platform.h"
#include "platform/store.h"

/* Where a request to S3 names the bucket. */
enum esk_store_addressing {
    ESK_STORE_ADDRESSING_AUTO,
    ESK_STORE_ADDRESSING_HOST,
    ESK_STORE_ADDRESSING_PATH
};
/* The server-side encryption that an upload to S3 asks for. */
enum esk_store_encryption {
    ESK_STORE_ENCRYPTION_DEFAULT,
    ESK_STORE_ENCRYPTION_S3,
    ESK_STORE_ENCRYPTION_KMS,
    ESK_STORE_ENCRYPTION_DUAL_KMS,
};

/* The pointers are borrowed while the store is open. All strings except `location` may be nullptr.
 */
struct esk_store_options {
    struct esk_platform *platform;
    const char *location; /* The URL of --tier. */
    const char *endpoint;
    const char *region;
    enum esk_store_addressing addressing;
    enum esk_store_encryption encryption;
    const char *encryption_key; /* The name of a key that the store holds. */
    const char *keys_path;      /* If nullptr, keys are found as in the cloud's SDKs. */
    bool has_instance_role;     /* Allows getting keys from the cloud's metadata service. */
    bool trusts_mount; /* A folder without a cluster's claim reads as empty, as a bucket does. */
    const struct esk_log *log; /* May be nullptr. */
    uint64_t timeout_ms;       /* A call fails after this long without progress. */
};

/* Returns the name of the first option other than --tier that is set and only a bucket takes, or
 * nullptr. */
const char *esk_store_bucket_option(const struct esk_store_options *options);

/* Validates the options without contacting the store, so that an unreachable store does not prevent
 * startup. */
enum esk_err esk_store_open(const struct esk_store_options *options, struct esk_store **store,
                            struct esk_error *error);
