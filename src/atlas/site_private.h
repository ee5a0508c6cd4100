/* SPDX-License-Identifier: Apache-2.0 */
/* Declares the functions that generate the parts of the atlas site. */
#pragma once

#include "atlas/frame.h"
#include "atlas/page.h"
#include "base/error.h"

enum esk_err eski_site_write(const char *directory, const char *name,
                             const struct esk_atlas_sink *sink, struct esk_error *error);
/* Writes a page's HTML up to and including its navigation. Here and below, `live` means that a
 * broker serves the site, and adds links to the decoder and the console. */
void eski_site_head(struct esk_atlas_sink *sink, const char *title, const char *script, bool live);
/* Writes the page about RecordBatch. */
void eski_site_batch(struct esk_atlas_sink *sink, bool live);
/* Writes the page that lists the error codes. */
void eski_site_errors(struct esk_atlas_sink *sink, bool live);
/* Writes the byte layout and the object tree of an input. `prefix` begins the bytes' HTML ids. */
void eski_site_layout(const struct esk_atlas_input *input, const char *prefix,
                      struct esk_atlas_sink *sink);
/* These add the names of fields, types or errors to a list that is separated by blanks: those of an
 * input's tree, of all versions of a message, of the page about RecordBatch, and of the errors. */
void eski_site_tree_names(const struct esk_atlas_input *input, struct esk_buffer *names);
void eski_site_message_names(const struct esk_kafka_message *message, struct esk_buffer *names);
void eski_site_batch_names(struct esk_buffer *names);
void eski_site_error_names(struct esk_buffer *names);
/* Writes the index page. */
void eski_site_index(struct esk_atlas_sink *sink, bool removed, bool live);
/* Writes the page that sends bytes to the broker's decoder. */
void eski_site_decoder(struct esk_atlas_sink *sink);
/* Writes the page's file name, such as "Fetch.html" or "Fetch-removed.html". */
void eski_site_file_name(const struct esk_kafka_message *request, char name[96]);
/* Writes an API's page, with all versions of its request and response. */
void eski_site_page(const struct esk_kafka_message *request,
                    const struct esk_kafka_message *response, bool live,
                    struct esk_atlas_sink *sink);
/* Writes the changes since the previous version as an HTML list. Writes nothing for the first
 * version. */
void eski_site_changes(const struct esk_kafka_message *message, int16_t version,
                       struct esk_atlas_sink *sink);
