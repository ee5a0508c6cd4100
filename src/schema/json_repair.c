/* SPDX-License-Identifier: Apache-2.0 */
/* Turns what the JSON parser of Confluent's registry tolerates into strict JSON: repeated keys, of
 * which the last counts, bare NaN and Infinity, and comments in Avro. That registry returns strict
 * JSON too, and its clients rely on that. The text is untrusted, so the result is parsed again. */
#include "model/limits.h"
#include "schema/codec_private.h"

#include <ctype.h>

/* Returns the size of the string, comment or word at the start of `rest`, or else 1. */
static size_t token_size(struct esk_slice rest) {
    const uint8_t *text = rest.data;
    size_t size = 1;
    if (text[0] == '"') {
        while (size < rest.size && text[size] != '"') {
            size += text[size] == '\\' ? 2 : 1;
        }
        return size < rest.size ? size + 1 : rest.size;
    }
    if (rest.size > 1 && text[0] == '/' && (text[1] == '/' || text[1] == '*')) {
        const char *mark = text[1] == '/' ? "\n" : "*/";
        const uint8_t *end = memmem(text + 2, rest.size - 2, mark, strlen(mark));
        return end != nullptr ? (size_t)(end - text) + strlen(mark) : rest.size;
    }
    while ((text[0] == '-' || isalpha(text[0])) && size < rest.size && isalpha(text[size])) {
        size++;
    }
    return size;
}

/* A member's place in the output, including the comma after it. */
struct member {
    size_t start, end;
};

struct container {
    bool is_object;
    struct member *current; /* nullptr before a key. */
    struct esk_map members; /* key as it is written -> struct member */
};

struct repair {
    struct esk_buffer *out;
    struct esk_arena arena;
    struct container stack[ESK_JSON_DEPTH_MAX + 1];
    size_t depth;
};

/* Follows the nesting before a token is appended, and blanks a member when its key occurs again. */
static void track(struct repair *repair, struct esk_slice token) {
    struct container *top = &repair->stack[repair->depth];
    uint8_t first = token.data[0];
    if ((first == '{' || first == '[') && repair->depth < ESK_JSON_DEPTH_MAX) {
        top = &repair->stack[++repair->depth];
        *top = (struct container){.is_object = first == '{'};
        esk_map_init(&top->members);
    } else if ((first == '}' || first == ']') && repair->depth > 0) {
        esk_map_fini(&repair->stack[repair->depth--].members);
    } else if (first == ',' && top->current != nullptr) {
        top->current->end = repair->out->size + 1;
        top->current = nullptr;
    } else if (first == '"' && top->is_object && top->current == nullptr) {
        top->current = esk_arena_alloc(&repair->arena, sizeof *top->current);
        *top->current = (struct member){repair->out->size, repair->out->size};
        const struct member *earlier = esk_map_put(&top->members, token, top->current);
        if (earlier != nullptr) {
            memset(repair->out->data + earlier->start, ' ', earlier->end - earlier->start);
        }
    }
}

static bool is_json(struct esk_slice text) {
    struct eski_json_text parsed;
    bool is_valid = eski_json_text_init(&parsed, text, nullptr) == ESK_OK;
    eski_json_text_fini(&parsed);
    return is_valid;
}

void esk_schema_repair_json(enum esk_schema_type type, struct esk_slice text,
                            struct esk_buffer *out) {
    if (type == ESK_SCHEMA_PROTOBUF || is_json(text)) {
        return;
    }
    struct repair repair = {.out = out};
    esk_arena_init(&repair.arena, 0);
    for (size_t at = 0; at < text.size;) {
        struct esk_slice token = esk_slice(text.data + at, text.size - at);
        long double number;
        token.size = token_size(token);
        at += token.size;
        if (type == ESK_SCHEMA_AVRO && token.data[0] == '/' && token.size > 1) {
            esk_buffer_u8(out, token.data[1] == '/' ? '\n' : ' ');
        } else if (eski_real_of_word(token, &number)) {
            esk_buffer_format(out, "\"%.*s\"", ESKI_SHOWN(token));
        } else {
            track(&repair, token);
            eski_append(out, token);
        }
    }
    while (repair.depth > 0) {
        esk_map_fini(&repair.stack[repair.depth--].members);
    }
    esk_arena_fini(&repair.arena);
    out->size = is_json(esk_buffer_slice(out)) ? out->size : 0;
}
