/* SPDX-License-Identifier: Apache-2.0 */
/* A shard on the fake platform whose dialer plays the source of a mirror. The source sends the
 * bytes of `script`, but only after a request. It assumes that one stream is in use at a time. */
#pragma once

#include "broker/core/broker_private.h"
#include "broker/source/source.h"
#include "platform/network.h"
#include "platform/stream.h"
#include "support/platform/fake_platform.h"

struct fake_source {
    struct fake_platform fake;
    struct esk_broker broker;
    struct esk_broker_shard shard;
    struct esk_dialer dialer;
    struct esk_source *client; /* Its bootstrap servers are dead:1, which refuses, and live:1. */

    struct esk_buffer script;
    size_t position;
    size_t allowed;    /* The end of the script's frames that have been requested. */
    size_t read_bytes; /* The most bytes that one read returns. */
    bool ends;         /* A stream ends, instead of staying silent, at the script's end. */

    unsigned opens, requests;
    char address[ESK_ADDRESS_BYTES_MAX]; /* Of the last stream. */
    struct esk_buffer written;
};

/* `credentials` is the text of the credentials file; without data, the client has no such file. */
void fake_source_init(struct fake_source *source, struct esk_slice credentials);
/* Destroys the client, and asserts that no memory and no operation is left. */
void fake_source_fini(struct fake_source *source);
