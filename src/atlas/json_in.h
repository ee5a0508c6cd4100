/* SPDX-License-Identifier: Apache-2.0 */
/* Encodes a Kafka message from the JSON that json_out.h prints. Unknown keys are rejected, and
 * missing keys get the defaults from the message definitions. */
#pragma once

#include "atlas/frame.h"
#include "base/memory.h"
#include "wire/json/document.h"

/* Appends the encoded message that `root` describes. Uses input->message and input->version, but
 * not input->bytes. Returns ESK_ERR_INVALID with the offending key in the error text. */
enum esk_err esk_atlas_from_json(const struct esk_atlas_input *input,
                                 const struct esk_json_value *root, struct esk_buffer *output,
                                 struct esk_error *error);

/* Decodes a base64 JSON string into the arena; for JSON null, bytes->data is nullptr. Returns false
 * for any other value. */
bool eski_json_bytes(const struct esk_json_value *value, struct esk_arena *arena,
                     struct esk_slice *bytes);

/* Encodes and appends the batches in {"batches":[…]}. Only v2 batches are supported. */
enum esk_err eski_batches_from_json(const struct esk_json_value *body, struct esk_arena *arena,
                                    struct esk_buffer *output, struct esk_error *error);
