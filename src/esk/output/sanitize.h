/* SPDX-License-Identifier: Apache-2.0 */
/* Escapes untrusted text for a terminal, so that it cannot send control sequences or change the
 * text direction. Does no I/O. */
#pragma once

#include "base/memory.h"

enum esk_sanitize {
    ESK_SANITIZE_LINES, /* Keeps line feeds and tabs. */
    ESK_SANITIZE_LINE,  /* Escapes line feeds and tabs too. */
    ESK_SANITIZE_CELL,  /* Escapes only LF, CR and tab, for tables that do not go to a terminal. */
};

/* Appends the escaped text. Control characters (C0, DEL, C1) and bidirectional controls become \u
 * and four hex digits, so JSON keeps its meaning. Invalid UTF-8 bytes become \x and two hex
 * digits. */
void esk_sanitize_append(struct esk_buffer *out, struct esk_slice text, enum esk_sanitize how);
