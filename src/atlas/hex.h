/* SPDX-License-Identifier: Apache-2.0 */
/* Parses bytes in the forms that people paste: hex digits with or without separators, 0x or \x
 * notation, a C array or string, a dump from xxd, hexdump, od, tcpdump or Wireshark, or the atlas's
 * own byte layout. Does no I/O. */
#pragma once

#include "base/memory.h"

struct esk_hex_problem {
    size_t byte; /* The number of bytes parsed before the error. */
    /* The text was parsed as plain hex, but has an odd number of digits or a character that is not
     * a hex digit. */
    bool is_digits;
    bool is_long;   /* The input exceeds the size limit. */
    char text[140]; /* "line 3: …" */
};

/* What a first line such as "# FetchResponse v12" says about the bytes. */
struct esk_hex_caption {
    const char *type; /* "response" or "data", or nullptr for a request, which names itself. */
    char name[64];
    int version;
};

/* Returns the size of the caption at the start of the text, without its line end, or 0 if there is
 * none. The # is optional, and the rest of the line is ignored. */
size_t esk_hex_read_caption(struct esk_slice text, struct esk_hex_caption *caption);

/* Returns whether the bytes are text other than white space, and so must be parsed as hex. */
bool esk_hex_is_text(struct esk_slice bytes);

/* Appends the bytes that the text represents, at most limit_bytes, and skips a caption. TCP packets
 * as printed by tcpdump or Wireshark are converted to a pcap file. On failure, returns false and
 * describes the position in `problem`. */
bool esk_hex_read(struct esk_slice text, size_t limit_bytes, struct esk_buffer *output,
                  struct esk_hex_problem *problem);
