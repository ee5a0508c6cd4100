/* SPDX-License-Identifier: Apache-2.0 */
/* Generates the atlas as a static site with an index and one page per API, readable without
 * JavaScript. */
#pragma once

#include "atlas/sink.h"
#include "base/error.h"

/* Writes index.html, one page per API, RecordBatch.html, errors.html, atlas.css and atlas.js into
 * the directory, creating it if necessary. `removed` adds pages for the versions that Kafka 4.0
 * removed. Blocks on disk I/O. Returns ESK_ERR_IO or a similar error if a file cannot be written.
 */
enum esk_err esk_atlas_export(const char *directory, bool removed, struct esk_error *error);

/* Writes one file of the site as a broker serves it, such as "index.html" (or ""), "Fetch.html" or
 * "atlas.css". There is also "decode.html", a page that sends bytes to the broker's decoder.
 * Returns false and writes nothing for an unknown name. May run on any thread. The largest page has
 * several MB and takes on the order of 10 ms, so an event loop should use a helper thread. */
bool esk_atlas_file(struct esk_slice name, struct esk_atlas_sink *sink, const char **content_type);
