/* SPDX-License-Identifier: Apache-2.0 */
/* Sets the limits of a conversion, dispatches it to the schema's type and formats its error. */
#include "schema/codec_private.h"

#include "base/min_max.h"

#include <stdlib.h>

/* A conversion may take STEPS_BASE steps, plus STEPS_PER_BYTE for each byte of its input. Any value
 * of the input may also be compared with the whole schema, as in a long oneOf. So each byte earns
 * another step for every SCHEMA_BYTES_PER_STEP of the schema, up to SCHEMA_STEPS_MAX in all. */
#define STEPS_BASE 1000000
#define STEPS_PER_BYTE 32
#define SCHEMA_BYTES_PER_STEP 2
#define SCHEMA_STEPS_MAX 32000000
#define STEPS_PER_RECORD 4 /* The cost of starting a conversion. */
/* The output may have OUTPUT_BYTES_BASE, plus the schema's size, plus OUTPUT_FACTOR times the
 * input's size, up to OUTPUT_BYTES_MAX. */
#define OUTPUT_BYTES_BASE ((size_t)256 << 10)
#define OUTPUT_FACTOR 64
#define OUTPUT_BYTES_MAX ((size_t)32 << 20)
#define BYTES_PER_STEP 16

struct esk_schema_codec {
    const struct eski_codec_kind *kind;
    void *state;
    size_t text_bytes; /* The size of the schema with its references. */
};

enum esk_err esk_schema_codec_create(enum esk_schema_type type, struct esk_schema_source source,
                                     struct esk_schema_codec **codec, struct esk_error *error) {
    *codec = esk_alloc_zeroed(1, sizeof **codec);
    (*codec)->kind = type == ESK_SCHEMA_AVRO       ? &eski_avro_codec
                     : type == ESK_SCHEMA_PROTOBUF ? &eski_proto_codec
                                                   : &eski_json_codec;
    (*codec)->text_bytes = source.text.size;
    for (size_t i = 0; i < source.reference_count; i++) {
        (*codec)->text_bytes += source.references[i].text.size;
    }
    enum esk_err err = (*codec)->kind->create(&source, &(*codec)->state, error);
    if (err) {
        esk_schema_codec_destroy(*codec);
        *codec = nullptr;
    }
    return err;
}

void esk_schema_codec_destroy(struct esk_schema_codec *codec) {
    if (codec != nullptr) {
        codec->kind->destroy(codec->state);
        free(codec);
    }
}

void esk_schema_workspace_fini(struct esk_schema_workspace *workspace) {
    esk_json_document_destroy(workspace->document);
    esk_buffer_fini(&workspace->padded);
    eski_json_matcher_destroy(workspace->matcher);
    *workspace = (struct esk_schema_workspace){.unions = workspace->unions};
}

enum esk_err eski_workspace_parse(struct esk_schema_workspace *workspace, struct esk_slice text,
                                  struct esk_json_value *value, struct esk_error *error) {
    if (workspace->document == nullptr) {
        workspace->document = esk_json_document_create();
    }
    workspace->padded.size = 0;
    memset(esk_buffer_grow(&workspace->padded, text.size + ESK_JSON_PADDING) + text.size, 0,
           ESK_JSON_PADDING);
    eski_append(&workspace->padded, text);
    return esk_json_document_parse(workspace->document, esk_buffer_slice(&workspace->padded), value,
                                   error);
}

/* Starts a conversion, and returns the size of the output before it. */
static size_t begin(struct eski_conversion *conversion, const struct esk_schema_codec *codec,
                    struct esk_schema_workspace *workspace, size_t input_bytes,
                    struct esk_buffer *out) {
    uint64_t schema_steps = ((uint64_t)input_bytes + 1) * codec->text_bytes / SCHEMA_BYTES_PER_STEP;
    size_t room = OUTPUT_BYTES_BASE + codec->text_bytes + input_bytes * OUTPUT_FACTOR;
    memset(conversion, 0, offsetof(struct eski_conversion, refusal));
    conversion->refusal.reason[0] = '\0';
    conversion->refusal.path_size = 0;
    conversion->workspace = workspace;
    conversion->out = out;
    conversion->out_bytes_max = eski_output_size(conversion) + ESK_MIN(room, OUTPUT_BYTES_MAX);
    /* Reading the input is counted here, unless writing the output counts as much. */
    conversion->steps =
        workspace->steps + STEPS_PER_RECORD + (out == nullptr ? input_bytes / BYTES_PER_STEP : 0);
    conversion->steps_max = conversion->steps + STEPS_BASE +
                            (uint64_t)input_bytes * STEPS_PER_BYTE +
                            ESK_MIN(schema_steps, SCHEMA_STEPS_MAX);
    workspace->message = esk_slice(nullptr, 0);
    return eski_output_size(conversion);
}

static enum esk_err finish(struct eski_conversion *conversion, size_t start, bool fits,
                           struct esk_error *error) {
    const struct eski_refusal *refusal = &conversion->refusal;
    conversion->steps += (eski_output_size(conversion) - start) / BYTES_PER_STEP;
    fits = fits && eski_spend(conversion, 0);
    conversion->workspace->steps = conversion->steps;
    esk_u64_map_fini(&conversion->numbers);
    if (fits) {
        return ESK_OK;
    }
    if (conversion->out != nullptr) {
        conversion->out->size = start;
    }
    if (refusal->path_size == 0) {
        return esk_fail(error, ESK_ERR_SCHEMA_VIOLATION, "%s", refusal->reason);
    }
    const char *path = refusal->path + sizeof refusal->path - refusal->path_size;
    int dot = *path == '.';
    return esk_fail(error, ESK_ERR_SCHEMA_VIOLATION, "field '%.*s': %s",
                    (int)refusal->path_size - dot, path + dot, refusal->reason);
}

struct esk_slice esk_schema_record_name(const struct esk_schema_codec *codec,
                                        struct esk_schema_workspace *workspace,
                                        const struct esk_schema_frame *frame) {
    workspace->steps += STEPS_PER_RECORD;
    return codec->kind->record_name(codec->state, frame, &workspace->steps);
}

enum esk_err esk_schema_read(const struct esk_schema_codec *codec,
                             struct esk_schema_workspace *workspace,
                             const struct esk_schema_frame *frame, struct esk_buffer *out,
                             struct esk_error *error) {
    struct eski_conversion conversion;
    size_t start = begin(&conversion, codec, workspace, frame->payload.size, out);
    conversion.indexes = frame->indexes;
    bool fits = codec->kind->decode(codec->state, &conversion, frame->payload);
    return finish(&conversion, start, fits, error);
}

enum esk_err esk_schema_decode(const struct esk_schema_codec *codec,
                               struct esk_schema_workspace *workspace, struct esk_slice payload,
                               struct esk_buffer *out, struct esk_error *error) {
    return esk_schema_read(codec, workspace, &(struct esk_schema_frame){.payload = payload}, out,
                           error);
}

enum esk_err esk_schema_validate(const struct esk_schema_codec *codec,
                                 struct esk_schema_workspace *workspace, struct esk_slice payload,
                                 struct esk_error *error) {
    return esk_schema_decode(codec, workspace, payload, nullptr, error);
}

enum esk_err esk_schema_encode(const struct esk_schema_codec *codec,
                               struct esk_schema_workspace *workspace, struct esk_slice json,
                               struct esk_slice message, struct esk_buffer *out,
                               struct esk_error *error) {
    struct eski_conversion conversion;
    struct esk_json_value value;
    size_t start = begin(&conversion, codec, workspace, json.size, out);
    conversion.json = json;
    conversion.message = message;
    bool fits = message.size > 0 && codec->kind != &eski_proto_codec
                    ? ESKI_REFUSE(&conversion, "only a Protobuf schema has messages to choose from")
                    : eski_parse_json(&conversion, json, &value) &&
                          codec->kind->encode(codec->state, &conversion, &value);
    return finish(&conversion, start, fits, error);
}
