/* SPDX-License-Identifier: Apache-2.0 */
/* Decodes Kafka traffic from pcap and pcapng files. It reassembles the TCP streams, determines
 * which side is the client, and pairs requests with responses by correlation id. If bytes are
 * missing, it reports the gap and resumes at the next verifiable message. Time is linear in the
 * file's size. Memory is 16 bytes per TCP segment, about 800 bytes per connection, and one message
 * at a time. */
#pragma once

#include "atlas/frame.h"
#include "base/memory.h"

/* A Kafka frame in a capture is skipped if it is larger than this. */
#define ESK_CAPTURE_FRAME_BYTES_MAX (32U << 20)

struct esk_capture_visitor {
    void *context;
    void (*message)(void *context, const struct esk_atlas_input *input);
    /* Reports an event such as a new connection or, if `problem` is set, unreadable data. */
    void (*note)(void *context, const char *text, bool problem);
    /* Called after about every 16 MiB read, so that the caller can release the memory-mapped pages
     * of the capture file. May be nullptr. */
    void (*release)(void *context);
};

/* Returns whether the bytes begin like a pcap or pcapng file. */
bool esk_capture_is(struct esk_slice bytes);
/* Visits the messages one connection at a time, each request followed by its response. */
void esk_capture_walk(struct esk_slice bytes, const struct esk_capture_visitor *visitor);
/* Replaces a capture with its TCP payloads, concatenated in file order without reassembly. Intended
 * for one message in a few packets. */
void esk_capture_payload(struct esk_buffer *capture);
/* Visits each request in a plain sequence of request frames. */
void esk_capture_requests(struct esk_slice bytes, const struct esk_capture_visitor *visitor);
