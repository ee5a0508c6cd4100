/* SPDX-License-Identifier: Apache-2.0 */
/* The codec of the frames between nodes. Bytes after the last known field are ignored, so a later
 * release can add fields. */
#include "transport/frames_private.h"

#include "base/assert.h"

#define FRAME_VERSION 1

static void write_stats(struct esk_writer *writer, const struct esk_heartbeat_stats *stats) {
    esk_write_u64(writer, stats->revision);
    esk_write_u64(writer, stats->free_bytes);
    esk_write_u32(writer, stats->write_ms);
    esk_write_u8(writer, stats->can_lead);
    esk_write_u8(writer, stats->is_full);
    esk_write_u64(writer, (uint64_t)stats->wall_ms);
    esk_write_u32(writer, stats->conditions);
    esk_write_u32(writer, stats->disk_ms);
    esk_write_u32(writer, stats->link_ms);
    esk_write_u32(writer, stats->data_ms);
    esk_write_u8(writer, stats->is_slow);
    esk_write_u64(writer, stats->total_bytes);
    esk_write_u64(writer, stats->unallocated_bytes);
    esk_write_u64(writer, stats->granted_bytes);
    esk_write_u64(writer, stats->room_bytes);
}

size_t eski_node_frame_encode(const struct eski_node_frame *frame,
                              uint8_t head[ESKI_FRAME_HEAD_BYTES_MAX]) {
    struct esk_writer writer = esk_writer(head, ESKI_FRAME_HEAD_BYTES_MAX);
    esk_write_u8(&writer, frame->type);
    esk_write_u8(&writer, FRAME_VERSION);
    switch (frame->type) {
    case ESKI_FRAME_HELLO:
        esk_write_bytes(&writer, esk_slice(frame->hello.uuid.bytes, ESK_UUID_BYTES));
        esk_write_u32(&writer, frame->hello.sender);
        esk_write_u32(&writer, frame->hello.receiver);
        esk_write_u32(&writer, frame->hello.stream);
        esk_write_u64(&writer, frame->hello.start);
        esk_write_u16(&writer, (uint16_t)frame->hello.address.size);
        esk_write_bytes(&writer, frame->hello.address);
        esk_write_u64(&writer, frame->hello.number);
        esk_write_u32(&writer, frame->level);
        break;
    case ESKI_FRAME_RELAY:
        esk_write_bytes(&writer, esk_slice(frame->relay.uuid.bytes, ESK_UUID_BYTES));
        esk_write_u32(&writer, frame->relay.receiver);
        esk_write_u32(&writer, frame->relay.port);
        break;
    case ESKI_FRAME_REFUSAL:
        esk_write_u8(&writer, frame->refusal);
        break;
    case ESKI_FRAME_HEARTBEAT:
        if (frame->wants_padding) {
            esk_write_u8(&writer, 1);
        }
        break;
    case ESKI_FRAME_PING:
    case ESKI_FRAME_PONG:
        break;
    case ESKI_FRAME_HEARTBEAT_ACK:
        esk_write_u64(&writer, frame->ack.start);
        write_stats(&writer, &frame->ack.stats);
        esk_write_u32(&writer, frame->level);
        break;
    case ESKI_FRAME_MESSAGE:
        esk_write_u8(&writer, frame->message.kind);
        esk_write_u64(&writer, frame->message.group_id);
        break;
    }
    ESK_ASSERT(!writer.failed);
    return esk_writer_size(&writer);
}

static void read_hello(struct esk_reader *reader, struct eski_hello *hello) {
    uint64_t high = esk_read_u64(reader);
    hello->uuid = esk_uuid(high, esk_read_u64(reader));
    hello->sender = esk_read_u32(reader);
    hello->receiver = esk_read_u32(reader);
    hello->stream = esk_read_u32(reader);
    hello->start = esk_read_u64(reader);
    hello->address = esk_read_bytes(reader, esk_read_u16(reader));
    reader->failed |= hello->address.size > ESK_ADDRESS_BYTES_MAX;
}

static void read_relay_request(struct esk_reader *reader, struct eski_relay_request *request) {
    uint64_t high = esk_read_u64(reader);
    request->uuid = esk_uuid(high, esk_read_u64(reader));
    request->receiver = esk_read_u32(reader);
    request->port = esk_read_u32(reader);
}

static void read_stats(struct esk_reader *reader, struct esk_heartbeat_stats *stats) {
    stats->revision = esk_read_u64(reader);
    stats->free_bytes = esk_read_u64(reader);
    stats->write_ms = esk_read_u32(reader);
    stats->can_lead = esk_read_u8(reader) != 0;
    stats->is_full = esk_read_u8(reader) != 0;
    stats->wall_ms = (int64_t)esk_read_u64(reader);
    stats->conditions = esk_read_u32(reader);
    stats->disk_ms = esk_read_u32(reader);
    stats->link_ms = esk_read_u32(reader);
    stats->data_ms = esk_read_u32(reader);
    stats->is_slow = esk_read_u8(reader) != 0;
    stats->total_bytes = esk_read_u64(reader);
    stats->unallocated_bytes = esk_read_u64(reader);
    stats->granted_bytes = esk_read_u64(reader);
    stats->room_bytes = esk_read_u64(reader);
}

/* Releases up to 0.10 end a hello or an ack early. Such a frame is valid and gets level 0, so that
 * the receiver can report the sender's release as the cause of the refusal. */
static void read_up_to_level(struct esk_reader rest, struct eski_node_frame *frame) {
    if (frame->type == ESKI_FRAME_HELLO) {
        frame->hello.number = esk_read_u64(&rest);
    } else {
        read_stats(&rest, &frame->ack.stats);
    }
    frame->level = rest.failed ? 0 : esk_read_u32(&rest);
}

bool eski_node_frame_decode(struct esk_slice bytes, struct eski_node_frame *frame) {
    struct esk_reader reader = esk_reader(bytes);
    frame->type = esk_read_u8(&reader);
    if (esk_read_u8(&reader) != FRAME_VERSION) {
        return false;
    }
    switch (frame->type) {
    case ESKI_FRAME_HELLO:
        read_hello(&reader, &frame->hello);
        read_up_to_level(reader, frame);
        break;
    case ESKI_FRAME_RELAY:
        read_relay_request(&reader, &frame->relay);
        break;
    case ESKI_FRAME_REFUSAL:
        frame->refusal = esk_read_u8(&reader);
        break;
    case ESKI_FRAME_HEARTBEAT:
        frame->wants_padding = esk_reader_left(&reader) > 0 && esk_read_u8(&reader) == 1;
        break;
    case ESKI_FRAME_PING:
    case ESKI_FRAME_PONG:
        break;
    case ESKI_FRAME_HEARTBEAT_ACK:
        frame->ack.start = esk_read_u64(&reader);
        read_up_to_level(reader, frame);
        break;
    case ESKI_FRAME_MESSAGE:
        frame->message.kind = esk_read_u8(&reader);
        frame->message.group_id = esk_read_u64(&reader);
        frame->message.body = esk_read_bytes(&reader, esk_reader_left(&reader));
        break;
    default:
        return false;
    }
    return !reader.failed;
}

size_t eski_node_frame_send(const struct esk_network *network, struct esk_peer_channel *channel,
                            const struct eski_node_frame *frame,
                            const struct esk_message_body *body) {
    uint8_t head[ESKI_FRAME_HEAD_BYTES_MAX];
    struct esk_frame whole = {.heads = {esk_slice(head, eski_node_frame_encode(frame, head))}};
    if (body != nullptr) {
        whole.heads[1] = body->head;
        whole.parts = body->parts;
        whole.part_count = body->part_count;
        whole.tolerates_loss =
            frame->type == ESKI_FRAME_MESSAGE && frame->message.kind == ESK_DELIVERY_REPLICA;
    }
    network->ops->send(channel, &whole);
    return esk_frame_size(&whole);
}
