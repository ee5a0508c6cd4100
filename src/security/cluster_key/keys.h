/* SPDX-License-Identifier: Apache-2.0 */
/* The file of --cluster-key: one or two lines of 64 hex digits. A node connects with the first key
 * and accepts both. */
#pragma once

#include "base/bytes.h"
#include "base/error.h"

#define ESK_CLUSTER_KEY_BYTES 32
#define ESK_CLUSTER_KEYS_MAX 2

struct esk_cluster_key {
    uint8_t bytes[ESK_CLUSTER_KEY_BYTES];
    char identity[17]; /* The public PSK identity: the first 16 hex digits of the key's SHA-256. */
};

struct esk_cluster_keys {
    struct esk_cluster_key items[ESK_CLUSTER_KEYS_MAX];
    size_t count;
};

/* Parses the key file. The text of an ESK_ERR_INVALID gives the line number, but never the line's
 * contents. */
enum esk_err esk_cluster_keys_parse(struct esk_slice text, struct esk_cluster_keys *keys,
                                    struct esk_error *error);
