/* SPDX-License-Identifier: Apache-2.0 */
/* Compresses and decompresses an ES01 frame's payload as exactly one gzip member (RFC 1952). An
 * empty payload may be sent without a gzip member.
 *
 * Decompression is incremental. A broker can therefore read the topic, authorize the request,
 * continue later or on another thread, and stop a decompression bomb at the size limit. An inflater
 * or deflater has one owner at a time. */
#pragma once

#include "base/error.h"
#include "base/memory.h"

/* A decompressor. It takes about 40 KiB while in use, and can be reused for successive payloads. */
struct esk_es01_inflater;
struct esk_es01_inflater *esk_es01_inflater_create(void);
void esk_es01_inflater_destroy(struct esk_es01_inflater *inflater); /* Accepts nullptr. */
void esk_es01_inflater_begin(struct esk_es01_inflater *inflater);   /* Starts a new payload. */

/* Continues decompressing: consumes bytes from the front of *input and appends at most room_bytes
 * to `output`. Returns ESK_OK when the payload is complete, and ESK_ERR_AGAIN when the room or the
 * input (input->size is 0) is used up. Returns ESK_ERR_INVALID if the input is not gzip, is
 * damaged, or has bytes after the gzip member. */
enum esk_err esk_es01_inflate(struct esk_es01_inflater *inflater, struct esk_slice *input,
                              size_t room_bytes, struct esk_buffer *output,
                              struct esk_error *error);

struct esk_es01_deflater; /* A compressor. It takes about 270 KiB. */
struct esk_es01_deflater *esk_es01_deflater_create(void);
void esk_es01_deflater_destroy(struct esk_es01_deflater *deflater); /* Accepts nullptr. */

/* Appends the input as one gzip member. A small input gets the gzip framing but is not compressed.
 * Blocks the calling thread for about 10 ms per MiB. */
void esk_es01_deflate(struct esk_es01_deflater *deflater, struct esk_slice input,
                      struct esk_buffer *output);
/* Starts a gzip member that is written incrementally. Call esk_es01_deflate_more for any number of
 * pieces, and finally with an empty piece and is_last set. */
void esk_es01_deflate_begin(struct esk_es01_deflater *deflater);
void esk_es01_deflate_more(struct esk_es01_deflater *deflater, struct esk_slice piece, bool is_last,
                           struct esk_buffer *output);
