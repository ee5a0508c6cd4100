/* SPDX-License-Identifier: Apache-2.0 */
/* Encodes and decodes Raft messages. Decoding bounds the numbers, so that later arithmetic on them
 * cannot overflow. */
#include "consensus/message.h"

#include <stdcountof.h>

enum { REJECTS = 1, TAKES_OVER = 2 };

#define NUMBER_MAX (UINT64_C(1) << 62) /* The largest accepted index or term. */

void esk_raft_message_write(struct esk_writer *writer, const struct esk_raft_message *message) {
    const uint64_t numbers[] = {
        message->from,        message->to,
        message->term,        message->index,
        message->log_term,    message->commit_index,
        message->commit_term, message->hint_index,
        message->round,       message->configuration_index,
        message->count,
    };
    esk_write_u8(writer, message->kind);
    esk_write_u8(writer, (uint8_t)((message->rejects ? REJECTS : 0) |
                                   (message->takes_over ? TAKES_OVER : 0)));
    for (size_t i = 0; i < countof(numbers); i++) {
        esk_write_uvarint(writer, numbers[i]);
    }
}

static uint64_t read_between(struct esk_reader *reader, uint64_t least, uint64_t most) {
    uint64_t number = esk_read_uvarint(reader);
    reader->failed |= number < least || number > most;
    return number;
}

void esk_raft_message_read(struct esk_reader *reader, struct esk_raft_message *message) {
    enum esk_raft_kind kind = esk_read_u8(reader);
    uint8_t flags = esk_read_u8(reader);
    reader->failed |= kind < ESK_RAFT_APPEND || kind > ESK_RAFT_TIMEOUT_NOW;
    reader->failed |= flags > (REJECTS | TAKES_OVER);
    *message = (struct esk_raft_message){
        .kind = kind, .rejects = flags & REJECTS, .takes_over = flags & TAKES_OVER};
    message->from = read_between(reader, 1, UINT64_MAX);
    message->to = read_between(reader, 1, UINT64_MAX);
    message->term = read_between(reader, 1, NUMBER_MAX);
    message->index = read_between(reader, 0, NUMBER_MAX);
    message->log_term = read_between(reader, 0, message->term);
    /* raft-rs reports term 0 for entries that it lacks, so a log_term of 0 would match any missing
     * index. */
    reader->failed |= kind == ESK_RAFT_APPEND && message->index > 0 && message->log_term == 0;
    message->commit_index = read_between(reader, 0, NUMBER_MAX);
    message->commit_term = read_between(reader, 0, message->term);
    message->hint_index = read_between(reader, 0, NUMBER_MAX);
    message->round = read_between(reader, 0, NUMBER_MAX);
    message->configuration_index = read_between(reader, 0, NUMBER_MAX);
    message->count =
        (uint32_t)read_between(reader, 0, kind == ESK_RAFT_APPEND ? ESK_RAFT_ENTRIES_MAX : 0);
}

void esk_raft_snapshot_metadata_write(struct esk_writer *writer,
                                      const struct esk_raft_snapshot_metadata *snapshot) {
    esk_write_uvarint(writer, snapshot->leader);
    esk_write_uvarint(writer, snapshot->term);
    esk_write_uvarint(writer, snapshot->index);
    esk_write_uvarint(writer, snapshot->log_term);
    esk_configuration_write(writer, &snapshot->configuration);
}

void esk_raft_snapshot_metadata_read(struct esk_reader *reader,
                                     struct esk_raft_snapshot_metadata *snapshot) {
    snapshot->leader = read_between(reader, 1, UINT64_MAX);
    snapshot->term = read_between(reader, 1, NUMBER_MAX);
    snapshot->index = read_between(reader, 1, NUMBER_MAX);
    snapshot->log_term = read_between(reader, 1, snapshot->term);
    esk_configuration_read(reader, &snapshot->configuration);
    reader->failed |= snapshot->configuration.index > snapshot->index;
}
