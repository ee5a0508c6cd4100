/* SPDX-License-Identifier: Apache-2.0 */
/* Splits JSON source text into values. The text is known to be valid, so the scan only has to
 * recognize strings and brackets. It turns each block of 64 bytes into one bit per byte for each
 * class of characters, and then visits only the bits that it needs. */
#include "wire/json/source.h"

#include "base/assert.h"
#include "base/byte_vector.h"
#include "base/min_max.h"
#include "wire/json/document.h"

#define BLOCK_BYTES 64

/* What a block passes on to the next. A scan begins with zeros, outside any string. */
struct carry {
    uint64_t in_string; /* All bits or none. */
    uint64_t escaped;   /* 1 if the block ended with a backslash that escapes the next byte. */
};

/* The bytes of a block that are outside strings. */
struct marks {
    uint64_t brackets, commas, colons, blanks;
};

/* Returns the bits from each opening quote up to the last byte before its closing quote. */
static inline uint64_t find_strings(struct carry *carry, uint64_t quotes, uint64_t backslashes) {
    uint64_t escaped = carry->escaped;
    carry->escaped = 0;
    for (backslashes &= ~escaped; backslashes != 0; backslashes &= ~escaped) {
        const uint64_t first = backslashes & -backslashes;
        escaped |= first << 1;
        carry->escaped = first >> (BLOCK_BYTES - 1);
        backslashes ^= first;
    }
    uint64_t inside = quotes & ~escaped;
#pragma GCC unroll 6
    for (unsigned shift = 1; shift < BLOCK_BYTES; shift *= 2) {
        inside ^= inside << shift; /* Each bit becomes the parity of the quotes up to it. */
    }
    inside ^= carry->in_string;
    carry->in_string = -(inside >> (BLOCK_BYTES - 1));
    return inside;
}

/* Classifies the block at `base`. It is inlined so that a caller pays only for the marks that it
 * uses. */
[[gnu::always_inline]]
static inline struct marks scan(struct esk_slice text, size_t base, struct carry *carry) {
    const uint8_t *block = text.data + base;
    uint8_t last[BLOCK_BYTES];
    if (text.size - base < BLOCK_BYTES) {
        block = memcpy(memset(last, '0', sizeof last), block, text.size - base);
    }
    struct marks marks = {0};
    uint64_t quotes = 0, backslashes = 0;
#pragma GCC unroll 4
    for (unsigned i = 0; i < BLOCK_BYTES; i += ESK_VECTOR_BYTES) {
        const esk_byte_vector bytes = esk_vector_load(block + i);
        const esk_byte_vector folded = bytes | ('{' ^ '['); /* Square brackets become braces. */
        quotes |= (uint64_t)ESK_VECTOR_HITS(bytes == '"') << i;
        backslashes |= (uint64_t)ESK_VECTOR_HITS(bytes == '\\') << i;
        marks.brackets |= (uint64_t)ESK_VECTOR_HITS((folded == '{') | (folded == '}')) << i;
        marks.commas |= (uint64_t)ESK_VECTOR_HITS(bytes == ',') << i;
        marks.colons |= (uint64_t)ESK_VECTOR_HITS(bytes == ':') << i;
        marks.blanks |= (uint64_t)ESK_VECTOR_HITS(bytes <= ' ') << i;
    }
    const uint64_t outside = ~find_strings(carry, quotes, backslashes);
    return (struct marks){marks.brackets & outside, marks.commas & outside, marks.colons & outside,
                          marks.blanks & outside};
}

static size_t first_of(size_t base, uint64_t bits) {
    return base + (size_t)__builtin_ctzll(bits);
}

static bool is_opening(uint8_t byte) {
    return byte == '{' || byte == '[';
}

static struct esk_slice behind(struct esk_slice text, size_t at) {
    return esk_slice(text.data + at + 1, text.size - at - 1);
}

struct esk_slice esk_json_source_open(struct esk_slice container) {
    size_t at = 0;
    while (at < container.size && !is_opening(container.data[at])) {
        at++;
    }
    ESK_ASSERT(at < container.size);
    return behind(container, at);
}

struct esk_slice esk_json_source_next(struct esk_slice *rest) {
    const struct esk_slice text = *rest;
    struct carry carry = {0};
    size_t begin = 0;
    int depth = 0;
    for (size_t base = 0;; base += BLOCK_BYTES) {
        ESK_ASSERT(base < text.size);
        const struct marks marks = scan(text, base, &carry);
        const uint64_t all = marks.brackets | marks.commas | marks.colons;
        for (uint64_t ahead = UINT64_MAX, bits;
             (bits = (depth > 0 ? marks.brackets : all) & ahead) != 0; ahead = bits ^ -bits) {
            const size_t at = first_of(base, bits);
            const uint8_t byte = text.data[at];
            if (byte == ':') {
                begin = at + 1;
            } else if (is_opening(byte)) {
                depth++;
            } else if (depth-- == 0) { /* A comma, or the container's closing bracket. */
                *rest = behind(text, at);
                return esk_slice(text.data + begin, at - begin);
            }
        }
    }
}

/* Returns the value of an object's only remaining field, and scans just its name. */
static struct esk_slice last_value(struct esk_slice rest) {
    const uint8_t *end = memrchr(rest.data, '}', rest.size);
    ESK_ASSERT(end != nullptr);
    struct carry carry = {0};
    for (size_t base = 0;; base += BLOCK_BYTES) {
        ESK_ASSERT(base < rest.size);
        const uint64_t colons = scan(rest, base, &carry).colons;
        if (colons != 0) {
            return behind(esk_slice(rest.data, (size_t)(end - rest.data)), first_of(base, colons));
        }
    }
}

struct esk_slice esk_json_source_field(struct esk_slice source, const struct esk_json_value *object,
                                       const char *key) {
    const struct esk_slice wanted = esk_slice_text(key);
    struct esk_slice rest = esk_json_source_open(source), name;
    struct esk_json_iterator each = esk_json_each(object);
    struct esk_json_value value;
    for (;;) {
        ESK_ASSERT(esk_json_next_field(&each, &name, &value));
        if (esk_slice_equal(name, wanted)) {
            return esk_json_next_field(&each, &name, &value) ? esk_json_source_next(&rest)
                                                             : last_value(rest);
        }
        (void)esk_json_source_next(&rest);
    }
}

size_t esk_json_source_compact(struct esk_slice value, uint8_t *out) {
    struct carry carry = {0};
    size_t size = 0, done = 0;
    for (size_t base = 0; base < value.size; base += BLOCK_BYTES) {
        for (uint64_t bits = scan(value, base, &carry).blanks; bits != 0; bits &= bits - 1) {
            const size_t at = first_of(base, bits);
            if (at > done) {
                memcpy(out + size, value.data + done, at - done);
                size += at - done;
            }
            done = at + 1;
        }
    }
    if (value.size > done) {
        memcpy(out + size, value.data + done, value.size - done);
    }
    return size + value.size - done;
}

int esk_json_source_depth(struct esk_slice value) {
    struct carry carry = {0};
    int depth = 0, deepest = 0;
    for (size_t base = 0; base < value.size; base += BLOCK_BYTES) {
        for (uint64_t bits = scan(value, base, &carry).brackets; bits != 0; bits &= bits - 1) {
            depth += is_opening(value.data[first_of(base, bits)]) ? 1 : -1;
            deepest = ESK_MAX(deepest, depth);
        }
    }
    return deepest;
}

void esk_json_source_prune(uint8_t *text, size_t size, int depth) {
    struct carry carry = {0};
    int64_t level = 0;
    size_t start = 0;
    for (size_t base = 0; base < size; base += BLOCK_BYTES) {
        for (uint64_t bits = scan(esk_slice(text, size), base, &carry).brackets; bits != 0;
             bits &= bits - 1) {
            const size_t at = first_of(base, bits);
            if (is_opening(text[at])) {
                start = level++ == depth ? at + 1 : start;
            } else if (--level == depth) {
                memset(text + start, ' ', at - start);
            }
        }
    }
}
