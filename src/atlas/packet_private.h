/* SPDX-License-Identifier: Apache-2.0 */
/* TCP segments out of capture files. */
#ifndef ESK_ATLAS_PACKET_PRIVATE_H
#define ESK_ATLAS_PACKET_PRIVATE_H

#include "base/bytes.h"

#define ESKI_KEY_BYTES 37 /* 4 or 6, both addresses (16 bytes each), both ports */

struct eski_tcp_segment {
    uint8_t key[ESKI_KEY_BYTES]; /* this direction */
    uint8_t reverse[ESKI_KEY_BYTES];
    uint32_t sequence;
    bool syn;
    bool ack;
    bool end; /* the sender sends nothing behind it: FIN or RST */
    struct esk_slice payload;
};

struct eski_packet_visitor {
    void *context;
    void (*segment)(void *context, const struct eski_tcp_segment *segment);
    /* What of the file could not be read, and why. */
    void (*note)(void *context, const char *text);
};

bool eski_packets_are(struct esk_slice file);
/* Visits each TCP segment in the file's order. */
void eski_packets_each(struct esk_slice file, const struct eski_packet_visitor *visitor);

#endif
