/* SPDX-License-Identifier: Apache-2.0 */
/* Declares the state and functions that the parsers of pasted hex share. */
#pragma once

#include "atlas/hex.h"
#include "base/hex.h"

/* A unit of pasted bytes: a packet, an array, or a run of bytes from one side of a connection. */
struct eski_hex_block {
    size_t begin; /* The block's offset in the output. */
    bool is_answer;
};

struct eski_hex {
    const char *at; /* The current position in the text, which ends at `end`. */
    const char *end;
    unsigned line;
    size_t limit_bytes;
    size_t start;              /* The output's size before this text was parsed. */
    struct esk_buffer *output; /* not owned */
    struct esk_buffer blocks;  /* An array of struct eski_hex_block. */
    struct esk_hex_problem *problem;
};

[[gnu::format(printf, 2, 3)]]
bool eski_hex_fail(struct eski_hex *hex, const char *format, ...);
bool eski_hex_put(struct eski_hex *hex, const void *bytes, size_t size);

void eski_hex_begin_block(struct eski_hex *hex, bool is_answer);

/* Returns whether the text has rows that begin with their offset. */
bool eski_hex_is_dump(struct esk_slice text);
bool eski_hex_read_dump(struct eski_hex *hex);
/* Converts the output to a pcap file if its blocks are TCP packets or both sides of a
 * connection. */
void eski_hex_make_capture(struct eski_hex *hex);
