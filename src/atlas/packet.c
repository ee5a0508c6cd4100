/* SPDX-License-Identifier: Apache-2.0 */
/* Parses pcap (both byte orders, microsecond and nanosecond variants) and pcapng files. It supports
 * Ethernet with VLAN tags, Linux cooked captures, loopback and raw IP, with IPv4 and IPv6.
 * Unsupported content is counted and reported at the end. */
#include "atlas/packet_private.h"
#include "base/memory.h"
#include "base/min_max.h"

#include <stdcountof.h>
#include <stdio.h>
#include <string.h>

enum {
    LINK_NULL = 0,
    LINK_ETHERNET = 1,
    LINK_RAW = 101,
    LINK_LOOP = 108,
    LINK_SLL = 113,
    LINK_IPV4 = 228,
    LINK_IPV6 = 229,
    LINK_SLL2 = 276
};

static const struct {
    unsigned link;
    const char *name;
} other_links[] = {{6, "Token Ring"},
                   {8, "SLIP"},
                   {9, "PPP"},
                   {10, "FDDI"},
                   {50, "PPP in HDLC framing"},
                   {51, "PPPoE"},
                   {105, "802.11"},
                   {119, "802.11 with Prism header"},
                   {127, "802.11 with radiotap header"},
                   {189, "USB"},
                   {220, "USB"},
                   {239, "Netfilter log"},
                   {249, "USBPcap"},
                   {253, "Netlink"}};

#define ETHERTYPE_IPV4 0x0800
#define ETHERTYPE_IPV6 0x86dd
#define ETHERTYPE_VLAN 0x8100
#define ETHERTYPE_QINQ 0x88a8
#define PROTOCOL_TCP 6
#define IPV6_FRAGMENT 44
#define TCP_FIN 1
#define TCP_SYN 2
#define TCP_RST 4
#define TCP_ACK 16
#define PCAP_HEAD_BYTES 24
#define PCAP_PACKET_BYTES 16
#define PCAP_MODIFIED 0xa1b2cd34 /* This variant has 8 more bytes before each packet. */
/* A block's leading type and length, and its trailing copy of the length. */
#define PCAPNG_BLOCK_BYTES 12

enum { /* pcapng block types */
       BLOCK_INTERFACE = 1,
       BLOCK_OLD_PACKET = 2,
       BLOCK_SIMPLE_PACKET = 3,
       BLOCK_NAMES = 4,
       BLOCK_STATISTICS = 5,
       BLOCK_PACKET = 6,
       BLOCK_JOURNAL = 9,
       BLOCK_SECRETS = 10,
       BLOCK_SECTION = 0x0a0d0d0a
};

/* The kinds of skipped content, which are counted separately. */
enum unread { UNREAD_LINK, UNREAD_BLOCK, UNREAD_FRAGMENT, UNREAD_INTERFACE, UNREAD_CUT };
#define UNREAD_KINDS_MAX 32

struct walk {
    const struct eski_packet_visitor *visitor;
    uint64_t segments;
    unsigned unread_count;
    struct {
        enum unread kind;
        uint32_t number; /* The link type, block type or interface. */
        uint64_t packets;
    } unread[UNREAD_KINDS_MAX];
};

static void skip_packet(struct walk *walk, enum unread kind, uint32_t number) {
    unsigned i = 0;
    while (i < walk->unread_count &&
           (walk->unread[i].kind != kind || walk->unread[i].number != number))
        i++;
    if (i == UNREAD_KINDS_MAX)
        return;
    if (i == walk->unread_count) {
        walk->unread_count++;
        walk->unread[i].kind = kind;
        walk->unread[i].number = number;
        walk->unread[i].packets = 0;
    }
    walk->unread[i].packets++;
}

static const char *link_name(unsigned link) {
    for (size_t i = 0; i < countof(other_links); i++)
        if (other_links[i].link == link)
            return other_links[i].name;
    return "unknown here";
}

static void name_unread(const struct walk *walk) {
    char text[160];
    for (unsigned i = 0; i < walk->unread_count; i++) {
        unsigned long long packets = walk->unread[i].packets;
        unsigned number = walk->unread[i].number;
        switch (walk->unread[i].kind) {
        case UNREAD_LINK:
            snprintf(text, sizeof(text), "%llu packets of link type %u (%s) are not read", packets,
                     number, link_name(number));
            break;
        case UNREAD_BLOCK:
            snprintf(text, sizeof(text), "%llu blocks of type 0x%08x are not read", packets,
                     number);
            break;
        case UNREAD_INTERFACE:
            snprintf(text, sizeof(text),
                     "%llu packets of interface %u are not read: the file does not describe it",
                     packets, number);
            break;
        case UNREAD_CUT:
            snprintf(text, sizeof(text), "%llu packets were captured without their TCP header",
                     packets);
            break;
        default:
            snprintf(text, sizeof(text), "%llu fragments of IP packets are not read", packets);
            break;
        }
        walk->visitor->note(walk->visitor->context, text);
    }
    if (walk->segments == 0 && walk->unread_count == 0)
        walk->visitor->note(walk->visitor->context, "the capture has no TCP packets");
}

static void on_tcp(struct walk *walk, struct eski_tcp_segment *segment, struct esk_reader *r) {
    const uint8_t *start = r->at;
    uint16_t source = esk_read_u16(r);
    uint16_t target = esk_read_u16(r);
    segment->sequence = esk_read_u32(r);
    esk_read_u32(r);
    unsigned head = (unsigned)(esk_read_u8(r) >> 4) * 4;
    unsigned flags = esk_read_u8(r);
    if (r->failed || head < 20 || head > (size_t)(r->end - start)) {
        skip_packet(walk, UNREAD_CUT, 0);
        return;
    }
    segment->syn = flags & TCP_SYN;
    segment->ack = flags & TCP_ACK;
    segment->end = flags & (TCP_FIN | TCP_RST);
    segment->payload = esk_slice(start + head, (size_t)(r->end - start) - head);
    esk_store_u16(segment->key + 33, source);
    esk_store_u16(segment->key + 35, target);
    segment->reverse[0] = segment->key[0];
    memcpy(segment->reverse + 1, segment->key + 17, 16);
    memcpy(segment->reverse + 17, segment->key + 1, 16);
    esk_store_u16(segment->reverse + 33, target);
    esk_store_u16(segment->reverse + 35, source);
    walk->segments++;
    walk->visitor->segment(walk->visitor->context, segment);
}

static void on_ipv4(struct walk *walk, struct esk_slice packet) {
    if (packet.size < 20)
        return;
    size_t head = (size_t)(packet.data[0] & 15) * 4;
    size_t total = esk_load_u16(packet.data + 2);
    /* The more-fragments flag and the offset. */
    unsigned fragment = esk_load_u16(packet.data + 6) & 0x3fff;
    if (total == 0 || total > packet.size) /* The length is 0 with TCP segmentation offload. */
        total = packet.size;
    if (head < 20 || head > total || packet.data[9] != PROTOCOL_TCP)
        return;
    if (fragment != 0) {
        skip_packet(walk, UNREAD_FRAGMENT, 0);
        return;
    }
    struct eski_tcp_segment segment = {.key = {4}};
    memcpy(segment.key + 1, packet.data + 12, 4);
    memcpy(segment.key + 17, packet.data + 16, 4);
    struct esk_reader r = esk_reader(esk_slice(packet.data + head, total - head));
    on_tcp(walk, &segment, &r);
}

static void on_ipv6(struct walk *walk, struct esk_slice packet) {
    if (packet.size < 40)
        return;
    size_t left = esk_load_u16(packet.data + 4);
    unsigned next = packet.data[6];
    size_t at = 40;
    size_t end = left == 0 || at + left > packet.size ? packet.size : at + left;
    /* Skip option and routing headers. */
    while ((next == 0 || next == 43 || next == 60) && at + 8 <= end) {
        next = packet.data[at];
        at += ((size_t)packet.data[at + 1] + 1) * 8;
    }
    if (next == IPV6_FRAGMENT)
        skip_packet(walk, UNREAD_FRAGMENT, 0);
    if (next != PROTOCOL_TCP || at > end)
        return;
    struct eski_tcp_segment segment = {.key = {6}};
    memcpy(segment.key + 1, packet.data + 8, 32);
    struct esk_reader r = esk_reader(esk_slice(packet.data + at, end - at));
    on_tcp(walk, &segment, &r);
}

static void on_packet(struct walk *walk, unsigned link, struct esk_slice packet) {
    size_t skip = 0;
    unsigned type = 0; /* The EtherType; 0 means that the IP version decides. */
    switch (link) {
    case LINK_NULL:
    case LINK_LOOP:
        skip = 4;
        break;
    case LINK_ETHERNET:
        for (skip = 14; skip <= packet.size; skip += 4) {
            type = esk_load_u16(packet.data + skip - 2);
            if (type != ETHERTYPE_VLAN && type != ETHERTYPE_QINQ)
                break;
        }
        break;
    case LINK_SLL:
        skip = 16;
        type = packet.size >= skip ? esk_load_u16(packet.data + 14) : 0;
        break;
    case LINK_SLL2:
        skip = 20;
        type = packet.size >= skip ? esk_load_u16(packet.data) : 0;
        break;
    case LINK_RAW:
    case LINK_IPV4:
    case LINK_IPV6:
        break;
    default:
        skip_packet(walk, UNREAD_LINK, link);
        return;
    }
    if (packet.size <= skip)
        return;
    packet = esk_slice(packet.data + skip, packet.size - skip);
    unsigned version = packet.data[0] >> 4;
    if (version == 4 && (type == 0 || type == ETHERTYPE_IPV4))
        on_ipv4(walk, packet);
    else if (version == 6 && (type == 0 || type == ETHERTYPE_IPV6))
        on_ipv6(walk, packet);
}

static uint32_t get_u32(const uint8_t *at, bool swapped) {
    uint32_t value = esk_load_u32(at); /* big-endian */
    return swapped ? __builtin_bswap32(value) : value;
}

static uint16_t get_u16(const uint8_t *at, bool swapped) {
    uint16_t value = esk_load_u16(at);
    return swapped ? __builtin_bswap16(value) : value;
}

static void damaged(const struct walk *walk, const char *text) {
    walk->visitor->note(walk->visitor->context, text);
}

static void walk_pcap(struct walk *walk, struct esk_slice file, uint32_t magic) {
    bool modified = magic == PCAP_MODIFIED || magic == __builtin_bswap32(PCAP_MODIFIED);
    bool swapped = (magic & 0xff) == 0xa1;
    size_t head = PCAP_PACKET_BYTES + (modified ? 8 : 0);
    if (file.size < PCAP_HEAD_BYTES) {
        damaged(walk, "the capture ends inside its file header");
        return;
    }
    unsigned link = get_u32(file.data + 20, swapped) & 0xffff;
    for (size_t at = PCAP_HEAD_BYTES; at < file.size;) {
        if (file.size - at < head) {
            damaged(walk, "the capture ends inside a packet header");
            return;
        }
        uint32_t size = get_u32(file.data + at + 8, swapped);
        at += head;
        if (size > file.size - at) {
            damaged(walk, "the capture ends inside a packet");
            return;
        }
        on_packet(walk, link, esk_slice(file.data + at, size));
        at += size;
    }
}

/* Handles a packet that starts `skip` bytes into a block and belongs to an interface of the current
 * section. */
static void on_block_packet(struct walk *walk, const struct esk_buffer *links, uint32_t interface,
                            struct esk_slice block, size_t skip, uint32_t captured) {
    size_t room = block.size - skip - 4; /* The block ends with a copy of its length. */
    if (interface >= links->size / sizeof(uint16_t)) {
        skip_packet(walk, UNREAD_INTERFACE, interface);
        return;
    }
    on_packet(walk, esk_load_u16(links->data + interface * sizeof(uint16_t)),
              esk_slice(block.data + skip, ESK_MIN(captured, room)));
}

static void on_block(struct walk *walk, struct esk_buffer *links, struct esk_slice block,
                     bool swapped) {
    uint32_t type = get_u32(block.data, swapped);
    if (type == BLOCK_INTERFACE && block.size >= 20)
        esk_buffer_u16(links, get_u16(block.data + 8, swapped));
    else if (type == BLOCK_PACKET && block.size >= 32)
        on_block_packet(walk, links, get_u32(block.data + 8, swapped), block, 28,
                        get_u32(block.data + 20, swapped));
    else if (type == BLOCK_OLD_PACKET && block.size >= 32)
        on_block_packet(walk, links, get_u16(block.data + 8, swapped), block, 28,
                        get_u32(block.data + 20, swapped));
    else if (type == BLOCK_SIMPLE_PACKET && block.size >= 16)
        on_block_packet(walk, links, 0, block, 12, get_u32(block.data + 8, swapped));
    else if (type != BLOCK_SECTION && type != BLOCK_NAMES && type != BLOCK_STATISTICS &&
             type != BLOCK_JOURNAL && type != BLOCK_SECRETS) /* These blocks hold no packets. */
        skip_packet(walk, UNREAD_BLOCK, type);
}

static void walk_pcapng(struct walk *walk, struct esk_slice file) {
    struct esk_buffer links; /* One 16-bit link type for each interface. */
    bool swapped = false;
    esk_buffer_init(&links);
    for (size_t at = 0; at < file.size;) {
        if (file.size - at < PCAPNG_BLOCK_BYTES) {
            damaged(walk, "the capture ends inside a block header");
            break;
        }
        const uint8_t *block = file.data + at;
        if (esk_load_u32(block) == BLOCK_SECTION) { /* This type is the same in both byte orders. */
            swapped = esk_load_u32(block + 8) == 0x4d3c2b1a;
            links.size = 0;
        }
        uint32_t size = get_u32(block + 4, swapped);
        if (size > file.size - at) {
            damaged(walk, "the capture ends inside a block");
            break;
        }
        if (size < PCAPNG_BLOCK_BYTES || size % 4 != 0) {
            damaged(walk, "the capture has a block of an impossible length");
            break;
        }
        on_block(walk, &links, esk_slice(block, size), swapped);
        at += size;
    }
    esk_buffer_fini(&links);
}

bool eski_packets_are(struct esk_slice file) {
    if (file.size < 8)
        return false;
    uint32_t magic = esk_load_u32(file.data);
    uint32_t swapped = __builtin_bswap32(magic);
    return magic == BLOCK_SECTION || magic == 0xa1b2c3d4 || swapped == 0xa1b2c3d4 ||
           magic == 0xa1b23c4d || swapped == 0xa1b23c4d || magic == PCAP_MODIFIED ||
           swapped == PCAP_MODIFIED;
}

void eski_packets_each(struct esk_slice file, const struct eski_packet_visitor *visitor) {
    struct walk walk = {.visitor = visitor};
    uint32_t magic = esk_load_u32(file.data);
    if (magic == BLOCK_SECTION)
        walk_pcapng(&walk, file);
    else
        walk_pcap(&walk, file, magic);
    name_unread(&walk);
}
