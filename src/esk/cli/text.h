/* SPDX-License-Identifier: Apache-2.0 */
/* Detects unsupported encodings in files saved by editors and spreadsheets. Does no I/O. */
#pragma once

#include "base/memory.h"
#include "base/text_file.h"

/* Advice to append to an error about an unsupported encoding. */
#define ESK_TEXT_SAVE_AS "save it as UTF-8"

/* Returns whether the line contains only spaces and tabs. */
bool esk_text_is_blank(struct esk_slice line);

/* Returns "UTF-16" or "UTF-32" if the file begins in that encoding, and otherwise nullptr. Records
 * may be arbitrary bytes, so a file whose line feeds have no zero byte beside them is not such
 * text. */
const char *esk_text_foreign_encoding(struct esk_slice beginning);

/* Removes a byte order mark and converts all line endings to LF, in place. Use it only where a CR
 * can only be a line ending. */
void esk_text_clean(struct esk_buffer *text);
