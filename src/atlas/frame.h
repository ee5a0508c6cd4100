/* SPDX-License-Identifier: Apache-2.0 */
/* Scans a complete input for the atlas, Esker's built-in reference and decoder of Kafka's wire
 * format. One visitor receives the message and its envelope: the frame size and header of a request
 * or response, or the prefix of a stored record. Bare batches have no envelope. Does no I/O. */
#pragma once

#include "wire/kafka/scan.h"

struct esk_atlas_input {
    const struct esk_kafka_message *message; /* nullptr for bare batches or message sets. */
    int16_t version;
    struct esk_slice bytes;
};

struct esk_atlas_problem {
    size_t offset;                           /* In bytes from the start of the input. */
    char text[ESK_KAFKA_PROBLEM_BYTES + 80]; /* "Fetch request v12: Topics[0]...: expected ..." */
};

/* Scans the input under a root node of part ESK_KAFKA_PART_ROOT. If the input is malformed, returns
 * false and describes the error in `problem`, which may be nullptr. Bytes after the body cause only
 * a warning. */
bool esk_atlas_walk(const struct esk_atlas_input *input, const struct esk_kafka_visitor *visitor,
                    struct esk_atlas_problem *problem);

/* Sets input's message and version from `type` ("request", "response" or "data"), a name and a
 * version. Bare records are the data RecordBatch (version 2) or MessageSet (versions 0 and 1). An
 * API name may have the suffix Request or Response. On failure, returns false and fills
 * `problem`. */
bool esk_atlas_input_named(struct esk_atlas_input *input, const char *type, const char *name,
                           int version, struct esk_atlas_problem *problem);

/* Changes the input's version to 0 if the input is an ApiVersions v0 response with
 * UNSUPPORTED_VERSION. A server sends that response when it does not support the request's
 * version. */
void esk_atlas_input_resolve_version(struct esk_atlas_input *input);

/* Writes a title such as "Fetch request v12", "OffsetCommitKey v0" or "RecordBatch v2". */
void esk_atlas_input_title(const struct esk_atlas_input *input, char *text, size_t size);
