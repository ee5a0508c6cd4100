/* SPDX-License-Identifier: Apache-2.0 */
/* Lends a segment's file descriptor for zero-copy sends. Any thread may call these functions, and
 * they never block.
 *
 * After sendfile, the socket references the file's pages until the client has read them, and there
 * is no notification of that moment. The socket can even outlive the broker. Truncation zeroes
 * such pages in place, so lent bytes are never truncated or overwritten:
 * - The pool truncates or reuses a file only if this process has created it and has never lent it.
 * - The caller lends only bytes that a recovery would keep. */
#pragma once

#include "storage/segment/segment.h"

/* Returns the file descriptor, which stays open until esk_segment_return. Returns -1 if the file is
 * currently closed or too many descriptors are lent. */
int esk_segment_lend(struct esk_segment *segment);
void esk_segment_return(struct esk_segment *segment);
