/* SPDX-License-Identifier: Apache-2.0 */
/* Finds a text that someone has copied from a record as it was shown. Showing a record indents its
 * JSON, joins its lines, and turns binary data into hex or base64, so such a text often differs
 * from the record's bytes. One thread at a time may use a search. Does no I/O. */
#pragma once

#include "base/memory.h"

/* Set `text`, which is borrowed, and zero the rest. Memory is allocated at the first comparison. */
struct esk_shown_text {
    struct esk_slice text;
    /* Internal state: */
    bool is_prepared;
    struct esk_slice word;    /* The longest piece of the text that no layout changes. */
    struct esk_buffer folded; /* The text without its layout. */
    struct esk_buffer json;   /* The text as compact JSON; empty if it is not JSON. */
    struct esk_buffer quoted; /* The text as a JSON string. */
    struct esk_buffer hex;    /* The bytes that the text spells in hex, if any. */
    struct esk_buffer base64; /* The same for base64. */
    struct esk_buffer scratch;
};
/* Frees the memory. The search can be used again. */
void esk_shown_text_fini(struct esk_shown_text *shown);

/* Returns whether the text occurs in any form in which `bytes` can be shown. */
bool esk_shown_text_is_in(struct esk_shown_text *shown, struct esk_slice bytes);
/* Returns whether the text shows all of `bytes`. A decoded string also matches without its quotes.
 */
bool esk_shown_text_equals(struct esk_shown_text *shown, struct esk_slice bytes, bool is_decoded);
#define ESK_SHOWN_FORMS_MAX 3
/* Lists all undecoded bytes that may equal the text, and returns their number; or 0 if there are
 * too many. The forms are valid until esk_shown_text_fini. */
size_t esk_shown_text_list_forms(struct esk_shown_text *shown,
                                 struct esk_slice forms[ESK_SHOWN_FORMS_MAX]);
