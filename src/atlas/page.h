/* SPDX-License-Identifier: Apache-2.0 */
/* Prints the text parts of the atlas: an API's summary, introduction and byte layout, and the list
 * of all APIs. */
#pragma once

#include "atlas/sink.h"
#include "base/error.h"
#include "wire/kafka/schema.h"

/* The content of one API's reference page: a request and its response, with the version of each to
 * show. */
struct esk_atlas_page {
    const struct esk_kafka_message *request;
    const struct esk_kafka_message *response;
    int16_t request_version;
    int16_t response_version;
};

/* Writes a message's version range, such as "0" or "3-13". */
void esk_atlas_versions(const struct esk_kafka_message *message, char text[16]);
/* Writes the header versions, such as "req v2, resp v1". */
void esk_atlas_headers(const struct esk_atlas_page *page, char text[48]);
/* Prints an API's summary as `label: value` lines. */
void esk_atlas_facts(const struct esk_atlas_page *page, struct esk_atlas_sink *sink);
/* Prints a paragraph that explains the example message and the version's encoding rules. */
void esk_atlas_introduction(const struct esk_kafka_message *message, int16_t version,
                            struct esk_atlas_sink *sink);
/* Prints a caption such as "FetchRequest v12, request header v2, 74 bytes on the wire". */
void esk_atlas_caption(const struct esk_kafka_message *message, int16_t version, size_t size,
                       struct esk_atlas_sink *sink);
/* Prints a heading and a hex dump with 16 bytes per row. */
void esk_atlas_layout_text(struct esk_slice bytes, struct esk_atlas_sink *sink);

/* Calls `visit` for every API in ascending key order and stops at the first error. With `removed`,
 * an API's removed versions are visited after its current versions. */
enum esk_err esk_atlas_each_api(bool removed,
                                enum esk_err (*visit)(void *context,
                                                      const struct esk_kafka_message *request,
                                                      const struct esk_kafka_message *response,
                                                      struct esk_error *error),
                                void *context, struct esk_error *error);

/* Prints the Kafka releases, such as "3.9" and "4.0", that support any version of the request. */
void esk_atlas_releases(const struct esk_kafka_message *request, const char *separator,
                        struct esk_atlas_sink *sink);

/* These print all APIs as a JSON array or as a table. `removed` includes the versions that Kafka
 * 4.0 removed. */
void esk_atlas_list_json(bool removed, struct esk_atlas_sink *sink);
void esk_atlas_list_text(bool removed, struct esk_atlas_sink *sink);
