/* SPDX-License-Identifier: Apache-2.0 */
/* Extracts and pairs the requests and responses of one captured connection. */
#pragma once

#include "atlas/capture.h"
#include "atlas/pairs_private.h"
#include "atlas/stream_private.h"

#define ESKI_FRAME_SIZE_BYTES 4
#define ESKI_REQUEST_HEAD_BYTES 8  /* The size of the API key, version and correlation id. */
#define ESKI_RESPONSE_HEAD_BYTES 4 /* The size of the correlation id. */
#define ESKI_SASL_HANDSHAKE_KEY 17

struct eski_capture {
    const struct esk_capture_visitor *visitor;
    struct esk_slice file;
    struct esk_buffer frame; /* The frame that is being reported or verified. */
    struct eski_pairs pairs;
    uint64_t effort_left; /* The remaining budget, in bytes, for verifying frame boundaries. */
    uint64_t read_bytes;  /* The bytes read since the last call of visitor->release. */
};

[[gnu::format(printf, 3, 4)]]
void eski_capture_note(const struct eski_capture *c, bool problem, const char *format, ...);
void eski_capture_read(struct eski_capture *c, uint64_t bytes);

/* Sets input's message and version from a request frame's header. Returns false if the API key or
 * version is unknown. */
bool eski_request_named(const uint8_t *frame, struct esk_atlas_input *input);

enum eski_stream_role { ESKI_NO_REQUEST, ESKI_MAYBE_REQUESTS, ESKI_REQUESTS };
/* Determines from a stream's first frames whether it carries requests. Returns ESKI_MAYBE_REQUESTS
 * if the first request found is Produce, because a response with a small correlation id looks like
 * API key 0 followed by a version. */
enum eski_stream_role eski_exchange_classify(struct eski_capture *c, struct eski_stream *stream);

/* Calls `show` for each request, with its response if there is one. */
void eski_exchange_each(struct eski_capture *c, struct eski_stream *client,
                        struct eski_stream *server,
                        void (*show)(struct eski_capture *c, struct eski_stream *client,
                                     struct eski_stream *server, const struct eski_pair *pair));
