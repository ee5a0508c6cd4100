/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the machine-readable line protocol of `esk kafka decode --lines` and `esk kafka encode
 * --lines`. */
#pragma once

#include "atlas/sink.h"
#include "wire/json/document.h"

/* Decodes a line `request|response|data NAME VERSION HEX` and prints one JSON line. Modifies
 * `line`. Returns whether decoding succeeded. */
bool esk_atlas_decode_line(char *line, size_t size, struct esk_atlas_sink *sink);

/* Encodes a line `request|response|data NAME VERSION JSON` and prints hex or `error: …`. The
 * ESK_JSON_PADDING bytes after the line must be readable and writable. Returns whether encoding
 * succeeded. */
bool esk_atlas_encode_line(char *line, size_t size, struct esk_json_document *document,
                           struct esk_atlas_sink *sink);
