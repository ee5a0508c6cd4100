/* SPDX-License-Identifier: Apache-2.0 */
/* Decompression for a thread that validates one batch after another. Each thread keeps an output
 * buffer between batches, so that it does not allocate and fault in new pages for each batch. Any
 * thread may call these functions. What a thread keeps is freed when the thread exits. */
#pragma once

#include "model/codec.h"

/* The largest buffer that a thread keeps. Clients limit a batch to about 1 MB by default. */
#define ESK_INFLATER_KEPT_BYTES_MAX (2u << 20)

/* Returns an empty buffer that the caller owns. It is the calling thread's kept buffer, if there is
 * one. */
struct esk_buffer esk_inflater_take_buffer(void);

/* Takes the buffer's memory, and keeps it for the calling thread or frees it. */
void esk_inflater_keep_buffer(struct esk_buffer *buffer);
