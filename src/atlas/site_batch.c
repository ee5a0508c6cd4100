/* SPDX-License-Identifier: Apache-2.0 */
/* Generates the page about RecordBatch: the bytes of an example batch, and its attribute bits. The
 * example comes from the builder that the broker uses, so its lengths and CRC are real. */
#include "atlas/site_private.h"
#include "base/assert.h"
#include "model/record_batch.h"

#include <stdcountof.h>

#define EXAMPLE_TIMESTAMP_MS 1700000000000

/* Returns a batch, which the caller owns, of a record with a header and a tombstone. */
static struct esk_block *build_example(void) {
    const struct esk_record_header header = {esk_slice_text("source"), esk_slice_text("web")};
    struct esk_batch_builder builder;
    esk_batch_builder_begin(&builder, EXAMPLE_TIMESTAMP_MS, ESK_BATCH_HEADER_BYTES);
    enum esk_err err = esk_batch_builder_add(&builder, esk_slice_text("user-1"),
                                             esk_slice_text("checkout"), &header, 1);
    ESK_ASSERT(err == ESK_OK);
    builder.delta_ms = 5;
    err = esk_batch_builder_add(&builder, esk_slice_text("user-2"), esk_slice(nullptr, 0), nullptr,
                                0);
    ESK_ASSERT(err == ESK_OK);
    return esk_batch_builder_finish(&builder);
}

static const struct {
    unsigned mask;
    const char *name, *about;
} bits[] = {
    {ESK_BATCH_CODEC_MASK, "compression",
     "0 is none, 1 gzip, 2 snappy, 3 lz4 and 4 zstd. The records are compressed together, and "
     "the header is never compressed."},
    {ESK_BATCH_LOG_APPEND_TIME, "log append time",
     "The broker set the time, and max_timestamp applies to every record."},
    {ESK_BATCH_TRANSACTIONAL, "transactional", "The batch belongs to a transaction."},
    {ESK_BATCH_CONTROL, "control",
     "The batch holds a control record, such as the marker that commits or aborts a "
     "transaction. Applications never receive it."},
    {ESK_BATCH_DELETE_HORIZON, "delete horizon",
     "base_timestamp is the time after which compaction may remove the batch's tombstones."},
};

static void put_attributes(struct esk_atlas_sink *sink) {
    esk_atlas_text(sink, "<h2>Attributes of a batch</h2>\n<div class=\"scroll\" tabindex=\"0\" "
                         "role=\"region\" aria-label=\"Attribute bits\"><table class=\"index\">"
                         "<thead><tr><th scope=\"col\">Mask</th><th scope=\"col\">Name</th>"
                         "<th scope=\"col\">Meaning</th></tr></thead><tbody>\n");
    for (size_t i = 0; i < countof(bits); i++) {
        esk_atlas_format(sink, "<tr><td><code>0x%04x</code></td><td>%s</td><td class=\"about\">",
                         bits[i].mask, bits[i].name);
        esk_atlas_html(sink, bits[i].about);
        esk_atlas_text(sink, "</td></tr>\n");
    }
    esk_atlas_text(sink, "</tbody></table></div>\n");
}

void eski_site_batch_names(struct esk_buffer *names) {
    struct esk_block *batch = build_example();
    const struct esk_atlas_input input = {nullptr, ESK_BATCH_MAGIC,
                                          esk_slice(batch->data, batch->size)};
    eski_site_tree_names(&input, names);
    for (size_t i = 0; i < countof(bits); i++) {
        esk_buffer_format(names, "%s ", bits[i].name);
    }
    esk_block_release(batch);
}

void eski_site_batch(struct esk_atlas_sink *sink, bool live) {
    struct esk_block *batch = build_example();
    const struct esk_atlas_input input = {nullptr, ESK_BATCH_MAGIC,
                                          esk_slice(batch->data, batch->size)};
    eski_site_head(sink, "RecordBatch: Kafka's record format", "atlas.js", live);
    esk_atlas_text(sink,
                   "<main>\n<h1>RecordBatch</h1>\n<p>The <code>records</code> fields of "
                   "<a href=\"Produce.html\">Produce</a> and <a href=\"Fetch.html\">Fetch</a> hold "
                   "batches in this format, one after the other. A batch is a header of 61 bytes, "
                   "with big-endian integers, followed by its records.</p>\n<p>A record stores its "
                   "lengths and deltas as varints: the number n is mapped to 2n, or to -2n - 1 if "
                   "it is negative, and written in groups of seven bits, lowest first. The length "
                   "-1 means null.</p>\n<ul class=\"legend\" aria-label=\"kinds of bytes\">"
                   "<li class=\"b\">RecordBatch</li><li class=\"r\">Record</li></ul>\n"
                   "<h2>Example</h2>\n<details class=\"version\" open><summary>RecordBatch v2 with "
                   "a record that has a header, and a tombstone</summary>\n");
    eski_site_layout(&input, "b2", sink);
    esk_atlas_text(sink, "</details>\n");
    put_attributes(sink);
    esk_atlas_text(sink, "</main>\n</body>\n</html>\n");
    esk_block_release(batch);
}
