/* SPDX-License-Identifier: Apache-2.0 */
/* Extracts TCP segments from capture files. */
#pragma once

#include "base/bytes.h"

/* The IP version (4 or 6), both addresses (16 bytes each) and both ports. */
#define ESKI_KEY_BYTES 37

struct eski_tcp_segment {
    uint8_t key[ESKI_KEY_BYTES]; /* Identifies this direction of the connection. */
    uint8_t reverse[ESKI_KEY_BYTES];
    uint32_t sequence;
    bool syn;
    bool ack;
    bool end; /* FIN or RST: the sender sends nothing further. */
    struct esk_slice payload;
};

struct eski_packet_visitor {
    void *context;
    void (*segment)(void *context, const struct eski_tcp_segment *segment);
    /* Reports a part of the file that could not be read, and why. */
    void (*note)(void *context, const char *text);
};

bool eski_packets_are(struct esk_slice file);
/* Visits each TCP segment in file order. */
void eski_packets_each(struct esk_slice file, const struct eski_packet_visitor *visitor);
