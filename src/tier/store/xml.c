/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the elements of a store's XML response with expat. Attributes and nesting are dropped,
 * because names and order tell all that is needed. Does no I/O. */
#include "tier/store/store_private.h"

#include "base/assert.h"
#include "base/min_max.h"

#include <expat.h>
#include <stdlib.h>
#include <unistd.h>

#define DEPTH_MAX 32

/* Gives expat the salt of its hash tables, in place of arc4random_buf (see cmake/esker.cmake). */
static void draw_salt(void *bytes, size_t size) {
    const int failed = getentropy(bytes, size);
    ESK_ASSERT(!failed);
}
[[gnu::alias("draw_salt")]]
extern typeof(draw_salt) salt __asm__("__wrap_arc4random_buf");

struct reading {
    XML_Parser parser;
    unsigned depth;
    struct esk_buffer text; /* The characters since the last tag. */
    struct esk_buffer *elements;
};

static void on_start(void *context, const char *name, const char **attributes) {
    struct reading *reading = context;
    (void)name, (void)attributes;
    reading->text.size = 0;
    if (++reading->depth > DEPTH_MAX) {
        XML_StopParser(reading->parser, XML_FALSE);
    }
}

static void on_text(void *context, const char *text, int size) {
    esk_buffer_append(&((struct reading *)context)->text, text, (size_t)size);
}

static void on_end(void *context, const char *name) {
    struct reading *reading = context;
    esk_buffer_u8(&reading->text, 0);
    esk_buffer_append(reading->elements, name, strlen(name) + 1);
    esk_buffer_append(reading->elements, reading->text.data, reading->text.size);
    reading->text.size = 0;
    reading->depth--;
}

/* No store declares entities, and their expansion could take any amount of memory. */
static void on_doctype(void *context, const char *name, const char *system, const char *public,
                       int has_subset) {
    (void)name, (void)system, (void)public, (void)has_subset;
    XML_StopParser(((struct reading *)context)->parser, XML_FALSE);
}

static bool is_forbidden(unsigned long code) {
    return code < ' ' ? code != '\t' && code != '\n' && code != '\r'
                      : code == 0xfffe || code == 0xffff;
}

/* Returns the size of the reference at `text` if it names a character that XML forbids, or 0. */
static size_t forbidden_reference_size(struct esk_slice text) {
    char copy[16] = "", *end;
    if (text.size < 2 || memcmp(text.data, "&#", 2) != 0) {
        return 0;
    }
    memcpy(copy, text.data, ESK_MIN(text.size, sizeof(copy) - 1));
    const unsigned long code =
        copy[2] == 'x' ? strtoul(copy + 3, &end, 16) : strtoul(copy + 2, &end, 10);
    return *end == ';' && is_forbidden(code) ? (size_t)(end + 1 - copy) : 0;
}

void eski_xml_blank_forbidden(struct esk_slice body, struct esk_buffer *cleaned) {
    for (size_t at = 0, size; at < body.size; at += ESK_MAX(size, 1)) {
        size = forbidden_reference_size(esk_slice(body.data + at, body.size - at));
        esk_buffer_u8(cleaned, size > 0 || is_forbidden(body.data[at]) ? ' ' : body.data[at]);
    }
}

const char *eski_xml_read(struct esk_slice body, struct esk_buffer *elements) {
    struct reading reading = {.parser = XML_ParserCreate(nullptr), .elements = elements};
    ESK_ASSERT(reading.parser != nullptr);
    XML_SetUserData(reading.parser, &reading);
    XML_SetElementHandler(reading.parser, on_start, on_end);
    XML_SetCharacterDataHandler(reading.parser, on_text);
    XML_SetStartDoctypeDeclHandler(reading.parser, on_doctype);
    (void)XML_Parse(reading.parser, (const char *)body.data, (int)body.size, XML_TRUE);
    const enum XML_Error result = XML_GetErrorCode(reading.parser);
    XML_ParserFree(reading.parser);
    esk_buffer_fini(&reading.text);
    return result != XML_ERROR_NONE ? XML_ErrorString(result) : nullptr;
}

struct esk_slice eski_xml_next(struct esk_slice *elements, const char *name) {
    while (elements->size > 0) {
        const char *found = (const char *)elements->data;
        const struct esk_slice text = esk_slice_text(found + strlen(found) + 1);
        const size_t size = (size_t)(text.data - elements->data) + text.size + 1;
        *elements = esk_slice(elements->data + size, elements->size - size);
        if (strcmp(found, name) == 0) {
            return text;
        }
    }
    return esk_slice(nullptr, 0);
}
