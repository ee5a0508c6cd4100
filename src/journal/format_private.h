/* SPDX-License-Identifier: Apache-2.0 */
/* Encodes and decodes journal files: a header block, then frames of whole blocks, each holding
 * records. docs/internals/format-journal.md describes the bytes. The functions are pure. */
#pragma once

#include "base/memory.h"
#include "journal/journal.h"
#include "model/limits.h"

#define ESKI_BLOCK_BYTES 4096u /* The unit of every write, as O_DIRECT requires. */
#define ESKI_FORMAT_VERSION 2u
/* A frame fits the largest entry plus relocated states. */
#define ESKI_FRAME_BYTES_MAX (ESK_BATCH_ENTRY_BYTES_MAX + (8u << 20))
#define ESKI_FRAME_HEADER_BYTES 72u
#define ESKI_FRAME_COMPRESSED 1u /* The flag of a frame whose records are a Zstandard frame. */
/* Compressing more would hold up the loop for longer than a few milliseconds. */
#define ESKI_COMPRESSED_CONTENT_BYTES_MAX (2u << 20)
#define ESKI_RECORD_HEADER_BYTES 16u
#define ESKI_ENTRY_HEADER_BYTES 32u /* The record header plus the entry's index and term. */
#define ESKI_STATE_BYTES_MAX (16u + 16u + 24u + ESK_CONFIGURATION_BYTES_MAX + 104u)

struct eski_file_header {
    uint64_t file;          /* The number in the file's name; every frame repeats it. */
    uint64_t generation;    /* Incremented each time the journal is opened. */
    uint64_t previous_file; /* The number of the preceding file; 0 if none. */
    /* The number of the file in which the previous generation ended; 0 if none. */
    uint64_t cut_file;
    uint64_t cut_position; /* The position in cut_file of the first byte that is no longer valid. */
    uint64_t cut_sequence; /* The sequence number of the previous generation's last valid frame. */
};

/* Encodes `header` into the ESKI_BLOCK_BYTES at `block`. */
void eski_file_header_encode(const struct eski_file_header *header, uint8_t *block);
/* Decodes a header. Returns ESK_ERR_CORRUPT, or ESK_ERR_VERSION if intact but of unknown
 * version. */
enum esk_err eski_file_header_decode(const uint8_t *block, struct eski_file_header *header,
                                     struct esk_error *error);

struct eski_frame_header {
    uint32_t size;    /* The frame's size in bytes, a multiple of ESKI_BLOCK_BYTES. */
    uint32_t used;    /* The bytes of header and records; the rest is zero padding. */
    uint32_t flags;   /* 0 or ESKI_FRAME_COMPRESSED; any other flag is from a newer release. */
    uint32_t records; /* The number of records. */
    uint64_t file;
    uint64_t position; /* The frame's byte position in the file. */
    uint64_t generation;
    uint64_t sequence; /* Incremented for each frame, across files and generations. */
    /* Frames up to and including this sequence number were durable when this frame was built. */
    uint64_t durable_upto;
    uint64_t oldest_file; /* Journal files with lower numbers than this are no longer needed. */
};

/* Writes the frame header except for the checksum, which eski_frame_seal sets. */
void eski_frame_header_encode(const struct eski_frame_header *header, uint8_t *frame);
/* Sets the checksum over the whole frame. */
void eski_frame_seal(uint8_t *frame, uint32_t size);
/* Decodes a frame header from one block. Returns false if the magic or the sizes are invalid. Does
 * not verify the checksum. */
bool eski_frame_header_decode(const uint8_t *block, struct eski_frame_header *header);
/* Returns true if the checksum of the frame's header->size bytes matches. */
bool eski_frame_intact(const uint8_t *frame, const struct eski_frame_header *header);

/* Replaces the content of `output` by the intact, compressed frame with its records decompressed,
 * and sets header->used to that size. Returns ESK_ERR_CORRUPT if they cannot be decompressed. */
enum esk_err eski_frame_decompress(const uint8_t *frame, struct eski_frame_header *header,
                                   struct esk_buffer *output, struct esk_error *error);

/* The kind of a decoded record. On disk, each esk_state_part has its own kind number. */
enum eski_record_kind : uint8_t {
    ESKI_RECORD_ENTRY = 1,
    ESKI_RECORD_STATE = 2,
    ESKI_RECORD_FORGET = 3
};

struct eski_record {
    enum eski_record_kind kind;
    uint64_t group_id;
    struct esk_entry entry; /* The payload is borrowed from the frame. */
    uint64_t commit_index;  /* The commit index stored with the entry; 0 if none. */
    struct esk_raft_group_state state;
    enum esk_state_part part; /* Which part of `state` the record holds. */
};

static inline bool eski_is_whole(enum esk_state_part part) {
    return part == ESK_STATE_WHOLE || part == ESK_STATE_INSTALL_SNAPSHOT;
}

size_t eski_state_record_size(const struct esk_raft_group_state *state, enum esk_state_part part);
/* These functions encode a record at `at` and return the end of the bytes written. For an entry,
 * the caller copies the payload to the returned position. */
uint8_t *eski_entry_encode(uint8_t *at, uint64_t group_id, const struct esk_entry *entry,
                           uint64_t commit_index);
uint8_t *eski_state_encode(uint8_t *at, const struct esk_raft_group_state *state,
                           enum esk_state_part part);
uint8_t *eski_forget_encode(uint8_t *at, uint64_t group_id);

/* Decodes the next record of an intact frame. Returns ESK_ERR_VERSION for an unknown record kind
 * and ESK_ERR_CORRUPT for a malformed record. */
enum esk_err eski_record_decode(struct esk_reader *reader, struct eski_record *record,
                                struct esk_error *error);
