/* SPDX-License-Identifier: Apache-2.0 */
/* Shows keys and values in Confluent's framing as JSON, for encoding=schema and decode=schema. The
 * loop collects the schemas of a read, and a helper thread decodes its records. */
#pragma once

#include "broker/consume/walk.h"
#include "broker/registry/records.h"
#include "wire/json/writer.h"

struct esk_request;
struct esk_query_parameter;

/* A response decodes no further records after this much work or output. */
#define ESKI_DECODE_STEPS_MAX 20000000
#define ESKI_DECODE_BYTES_MAX ((size_t)8 << 20)
/* Records as JSON usually have at most this many times their stored size. */
#define ESKI_DECODED_COPIES 3

struct eski_decoder {
    struct esk_schema_set schemas;
    bool is_plain_json;     /* For encoding=json: no schema is used, and a value is a JSON text. */
    bool marks_empty;       /* As in struct eski_consume_encoder. */
    bool prefers_text;      /* Decoded JSON is always written as a string. */
    struct esk_buffer json; /* The key or value that was decoded last. */
    /* For a consume: what its encoder writes for each record; see consume_encoder_private.h. */
    struct esk_buffer rendered;
    struct esk_consume *consume; /* Set once eski_decoder_run has been called. */
};
void eski_decoder_init(struct eski_decoder *decoder, struct esk_request *request,
                       struct esk_slice topic);
/* Applies the query parameter `unions`. */
enum esk_err eski_decoder_read_unions(struct eski_decoder *decoder,
                                      const struct esk_query_parameter *given,
                                      struct esk_error *error);
/* Applies the query parameter `encoding` of a consume or of a partition's tail. */
enum esk_err eski_decoder_read_encoding(struct eski_decoder *decoder, struct esk_slice name,
                                        bool *is_base64, bool *decodes, struct esk_error *error);
/* Frees the decoder's memory. It can be used again, and may be all zeros. */
void eski_decoder_clear(struct eski_decoder *decoder);

/* Adds the schemas of an uncompressed consume's records. Call it in the loop. */
void eski_decoder_collect(struct eski_decoder *decoder, const struct esk_consume *consume);
/* Decodes an uncompressed consume into `rendered`, and then calls its `done` again. Decoding
 * ends early if memory is short. If not even the first record fits, the decoder is cleared and the
 * consume is repeated. */
void eski_decoder_run(struct eski_decoder *decoder, struct esk_consume *consume);

/* Writes the members for a key or a value: NAME, NAME_encoding, and NAME_schema_id or NAME_error.
 * At most preview_bytes of it are shown. Call it on a helper thread. */
void eski_decoder_write(struct eski_decoder *decoder, struct esk_json_writer *writer,
                        struct esk_schema_part part, uint64_t preview_bytes);
