/* SPDX-License-Identifier: Apache-2.0 */
/* Implements wire/json/document.h with simdjson's DOM, versions 3.0 to 3.12. It adds what simdjson
 * lacks: a pass over the parsed document that checks for duplicate keys and the exact depth limit,
 * support for out-of-range numbers, and error positions from validate.c. It uses only simdjson
 * calls that return error codes, so nothing throws. */

/* An element is two words that are stored separately. GCC would load them as one vector, which
 * stalls for a dozen cycles each time and makes reading a third slower. */
#ifndef __clang__
#pragma GCC optimize("no-tree-slp-vectorize")
/* Ubuntu 24.04 has simdjson 3.6, whose header has errors in templates that nothing uses. */
#pragma GCC diagnostic ignored "-Wtemplate-body"
#endif

#include <algorithm>
#include <memory>
#include <new>
#include <simdjson.h>

/* Some C functions have the name of the struct that they return, which C++ reports as shadowing the
 * struct's constructor. */
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wshadow"
extern "C" {
#include "base/assert.h"
#include "base/error.h"
#include "base/hash.h"
}
#pragma GCC diagnostic pop

#include "model/limits.h"
#include "wire/json/document.h"
#include "wire/json/validate.h"

namespace dom = simdjson::dom;

static_assert(ESK_JSON_PADDING >= simdjson::SIMDJSON_PADDING, "texts are padded enough");

#define CAPACITY_MIN 4096
#define LINEAR_FIELDS_MAX 8 /* Objects with more fields are sorted to find duplicate keys. */

struct esk_json_document {
    dom::parser parser;
    std::unique_ptr<char[]> numbers; /* Storage for numbers that overflow simdjson's types. */
};

/* Reinterprets a value bit for bit. simdjson's elements, containers and iterators consist of a
 * document pointer and an index, so C code can hold them as two words. */
template <typename To, typename From> static To carry(const From &from) {
    static_assert(sizeof(To) == sizeof(From), "two words");
    static_assert(std::is_trivially_copyable<To>::value, "carried as bytes");
    static_assert(std::is_trivially_copyable<From>::value, "carried as bytes");
    To to;
    memcpy(static_cast<void *>(&to), &from, sizeof(to));
    return to;
}

struct words {
    uintptr_t at[2];
};

template <typename From> static void store(const From &from, uintptr_t (&to)[2]) {
    words carried = carry<words>(from);
    to[0] = carried.at[0];
    to[1] = carried.at[1];
}

template <typename To> static To load(const uintptr_t (&from)[2]) {
    return carry<To>(words{{from[0], from[1]}});
}

static inline struct esk_slice slice_of(std::string_view text) {
    return esk_slice(text.data(), text.size());
}

/* Returns the array by value. A range loop over value_unsafe()'s reference would outlive the
 * temporary that it refers to. */
static inline dom::array array_of(dom::element element) {
    return element.get_array().value_unsafe();
}

static inline dom::object object_of(dom::element element) {
    return element.get_object().value_unsafe();
}

/* An out-of-range number is stored on simdjson's tape as a NaN, which no JSON text can produce. The
 * NaN's low 48 bits are the address of the nearest double, which is followed by the number's
 * text. */
static const uint64_t beyond_mark = UINT64_C(0x7ff8) << 48;

/* This function and decode make no out-of-line calls, so their callers can keep all state in
 * registers. */
static inline void decode_real(double real, esk_json_value *value) {
    value->type = ESK_JSON_REAL;
    value->real = real;
    value->digits = nullptr;
    if (__builtin_expect(real != real, 0)) {
        uint64_t bits;
        memcpy(&bits, &real, sizeof(bits));
        const char *beyond = reinterpret_cast<const char *>(bits << 16 >> 16);
        memcpy(&value->real, beyond, sizeof(value->real));
        value->digits = beyond + sizeof(value->real);
    }
}

[[gnu::always_inline]]
static inline void decode(dom::element element, esk_json_value *value) {
    switch (element.type()) {
    case dom::element_type::STRING:
        value->type = ESK_JSON_STRING;
        value->string = slice_of(element.get_string().value_unsafe());
        break;
    case dom::element_type::INT64:
        value->type = ESK_JSON_INT64;
        value->int64 = element.get_int64().value_unsafe();
        break;
    case dom::element_type::UINT64:
        value->type = ESK_JSON_UINT64;
        value->uint64 = element.get_uint64().value_unsafe();
        break;
    case dom::element_type::DOUBLE:
        decode_real(element.get_double().value_unsafe(), value);
        break;
    case dom::element_type::BOOL:
        value->type = ESK_JSON_BOOL;
        value->boolean = element.get_bool().value_unsafe();
        break;
    case dom::element_type::ARRAY:
        value->type = ESK_JSON_ARRAY;
        store(array_of(element), value->container);
        break;
    case dom::element_type::OBJECT:
        value->type = ESK_JSON_OBJECT;
        store(object_of(element), value->container);
        break;
    default:
        value->type = ESK_JSON_NULL;
        value->uint64 = 0;
    }
}

/* --- checks of the parsed document --- */

struct finding {
    bool too_deep;
    std::string_view
        duplicate; /* The later of two equal keys; data() is nullptr if there are none. */
};

struct sorted_key {
    uint64_t hash;
    std::string_view text;

    bool operator<(const sorted_key &other) const {
        return hash != other.hash ? hash < other.hash : text < other.text;
    }
};

/* Returns whether all keys differ. Sorts by hash and then by text, so adversarial keys cannot make
 * the check slower than a sort. */
static bool has_no_duplicates(dom::object object, finding *found) {
    size_t count = 0;
    const dom::object::iterator end = object.end();
    for (dom::object::iterator field = object.begin(); field != end; ++field) {
        count++;
    }
    std::unique_ptr<sorted_key[]> keys(new (std::nothrow) sorted_key[count]);
    ESK_ASSERT(keys != nullptr);
    sorted_key *next = keys.get();
    for (dom::object::iterator field = object.begin(); field != end; ++field) {
        std::string_view text = field.key();
        *next++ = sorted_key{esk_hash64(text.data(), text.size()), text};
    }
    std::sort(keys.get(), next);
    for (size_t i = 1; i < count; i++) {
        if (keys[i].hash == keys[i - 1].hash && keys[i].text == keys[i - 1].text) {
            found->duplicate = std::max(
                keys[i].text, keys[i - 1].text,
                [](std::string_view a, std::string_view b) { return a.data() < b.data(); });
            break;
        }
    }
    return found->duplicate.data() == nullptr;
}

static bool walk(dom::element element, int depth, finding *found);

static inline bool is_container(dom::element element) {
    dom::element_type type = element.type();
    return type == dom::element_type::ARRAY || type == dom::element_type::OBJECT;
}

static bool walk_object(dom::object object, int depth, finding *found) {
    const bool linear = object.size() <= LINEAR_FIELDS_MAX;
    if (!linear && !has_no_duplicates(object, found)) {
        return false;
    }
    std::string_view keys[LINEAR_FIELDS_MAX];
    size_t count = 0;
    const dom::object::iterator end = object.end();
    for (dom::object::iterator field = object.begin(); field != end; ++field) {
        if (linear) {
            std::string_view key = field.key();
            for (size_t i = 0; i < count; i++) {
                if (keys[i].size() == key.size() &&
                    memcmp(keys[i].data(), key.data(), key.size()) == 0) {
                    found->duplicate = key;
                    return false;
                }
            }
            keys[count++] = key;
        }
        dom::element value = field.value();
        if (is_container(value) && !walk(value, depth, found)) {
            return false;
        }
    }
    return true;
}

/* Checks an array or object whose contents are at depth + 1. Returns false if it finds a duplicate
 * key or excessive nesting. */
static bool walk(dom::element element, int depth, finding *found) {
    if (depth == ESK_JSON_DEPTH_MAX) {
        found->too_deep = true;
        return false;
    }
    if (element.type() == dom::element_type::OBJECT) {
        return walk_object(object_of(element), depth + 1, found);
    }
    for (dom::element child : array_of(element)) {
        if (is_container(child) && !walk(child, depth + 1, found)) {
            return false;
        }
    }
    return true;
}

/* Adds to *number the count of strings before the key at address `wanted`. Returns true once that
 * key is found. */
static bool count_strings(dom::element element, const char *wanted, size_t *number) {
    if (element.type() == dom::element_type::STRING) {
        (*number)++;
    } else if (element.type() == dom::element_type::ARRAY) {
        for (dom::element child : array_of(element)) {
            if (count_strings(child, wanted, number)) {
                return true;
            }
        }
    } else if (element.type() == dom::element_type::OBJECT) {
        for (dom::key_value_pair field : object_of(element)) {
            if (field.key.data() == wanted) {
                return true;
            }
            (*number)++;
            if (count_strings(field.value, wanted, number)) {
                return true;
            }
        }
    }
    return false;
}

/* --- the C API --- */

extern "C" {

esk_json_document *esk_json_document_create(void) {
    esk_json_document *document = new (std::nothrow) esk_json_document;
    ESK_ASSERT(document != nullptr);
    return document;
}

void esk_json_document_destroy(esk_json_document *document) {
    delete document;
}

/* Reserves parser memory. Small capacities are rounded up so that texts of similar sizes do not
 * cause a reallocation. */
static simdjson::error_code reserve(dom::parser &parser, size_t size) {
    if (parser.capacity() >= size && parser.doc.capacity() >= size) {
        return simdjson::SUCCESS;
    }
    size_t capacity = size;
    if (size <= ESK_JSON_LOOP_BYTES_MAX) {
        capacity = CAPACITY_MIN;
        while (capacity < size) {
            capacity *= 2;
        }
    }
    simdjson::error_code failed = parser.doc.allocate(capacity);
    /* simdjson versions count depth slightly differently, so walk() enforces the exact limit. */
    return failed ? failed : parser.allocate(capacity, ESK_JSON_DEPTH_MAX + 2);
}

/* --- numbers that overflow 64 bits or a double --- */

/* Returns the tape index of the first number at or after `at`. A tape entry is a word with its kind
 * in the top byte, and a number's value is in the following word (simdjson's doc/tape.md). */
static size_t next_number_on(const uint64_t *tape, size_t at) {
    for (;; at++) {
        const uint64_t kind = tape[at] >> 56;
        if (kind == 'l' || kind == 'u' || kind == 'd') {
            return at;
        }
    }
}

/* Replaces the placeholder zeros on the tape with references to the out-of-range numbers. */
static void restore_numbers(esk_json_document *document, struct esk_slice text, size_t bytes) {
    document->numbers.reset(new (std::nothrow) char[bytes]);
    ESK_ASSERT(document->numbers != nullptr);
    char *next = document->numbers.get();
    uint64_t *tape = document->parser.doc.tape.get();
    size_t position = 0;
    size_t at = 0;
    struct esk_slice number;
    while (esk_json_next_number(text, &position, &number)) {
        at = next_number_on(tape, at);
        if (esk_json_is_out_of_range(number)) {
            char *digits = next + sizeof(double);
            memcpy(digits, number.data, number.size);
            digits[number.size] = '\0';
            const double nearest = strtod(digits, nullptr);
            memcpy(next, &nearest, sizeof(nearest));
            const uint64_t address = reinterpret_cast<uintptr_t>(next);
            ESK_ASSERT((address & beyond_mark) == 0);
            tape[at + 1] = beyond_mark | address;
            next = digits + number.size + 1;
        }
        at += 2;
    }
}

/* Parses a text with out-of-range numbers, any of which makes simdjson reject the whole document.
 * It parses a copy in which each such number is replaced by "0.0" and padded with spaces, so all
 * other offsets are unchanged. */
static simdjson::error_code parse_out_of_range(esk_json_document *document, struct esk_slice text,
                                               dom::element *element) {
    std::unique_ptr<uint8_t[]> copy(new (std::nothrow) uint8_t[text.size + ESK_JSON_PADDING]);
    ESK_ASSERT(copy != nullptr);
    memcpy(copy.get(), text.data, text.size);
    memset(copy.get() + text.size, 0, ESK_JSON_PADDING);
    size_t bytes = 0;
    size_t position = 0;
    struct esk_slice number;
    while (esk_json_next_number(text, &position, &number)) {
        if (esk_json_is_out_of_range(number)) { /* Such a number has at least five characters. */
            uint8_t *place = copy.get() + (position - number.size);
            memset(place, ' ', number.size);
            memcpy(place, "0.0", 3);
            bytes += sizeof(double) + number.size + 1;
        }
    }
    simdjson::error_code failed =
        document->parser.parse(copy.get(), text.size, false).get(*element);
    if (!failed) {
        restore_numbers(document, text, bytes);
    }
    return failed;
}

static esk_err refuse_at(const esk_json_fault &fault, esk_error *error) {
    return esk_fail(error, ESK_ERR_INVALID, "invalid JSON at byte %zu: %s", fault.position,
                    fault.reason);
}

esk_err esk_json_document_parse(esk_json_document *document, struct esk_slice text,
                                esk_json_value *root, esk_error *error) {
    const size_t mark_size = esk_text_bom_size(text);
    const struct esk_slice json = esk_slice(text.data + mark_size, text.size - mark_size);
    dom::element element;
    esk_json_fault fault = {0, "nested too deeply"};
    simdjson::error_code failed = reserve(document->parser, json.size);
    if (!failed) {
        failed = document->parser.parse(json.data, json.size, false).get(element);
    }
    if (failed && !esk_json_validate(text, &fault)) {
        return refuse_at(fault, error);
    }
    if (failed) { /* The text is valid, so it may contain out-of-range numbers. */
        failed = parse_out_of_range(document, json, &element);
    }
    if (failed) {
        return esk_fail(error, ESK_ERR_INVALID, "invalid JSON: %s",
                        simdjson::error_message(failed));
    }
    finding found = {false, {}};
    if (is_container(element) && !walk(element, 0, &found)) {
        if (found.too_deep) {
            (void)esk_json_validate(text, &fault);
            return refuse_at(fault, error);
        }
        size_t number = 0;
        const char *key = found.duplicate.data(); /* Neither use needs a final NUL. */
        count_strings(element, key, &number);
        return esk_fail(error, ESK_ERR_INVALID, "invalid JSON at byte %zu: duplicate key '%.*s'",
                        esk_json_string_position(text, number),
                        static_cast<int>(std::min<size_t>(found.duplicate.size(), 100)), key);
    }
    decode(element, root);
    return ESK_OK;
}

size_t esk_json_document_bytes(const esk_json_document *document) {
    /* Each byte of text needs a tape word, a structural index and 5/3 bytes of string storage. */
    const size_t capacity = document->parser.capacity();
    return capacity * (sizeof(uint64_t) + sizeof(uint32_t)) + capacity * 5 / 3;
}

void esk_json_document_trim(esk_json_document *document, size_t keep_bytes) {
    if (esk_json_document_bytes(document) > keep_bytes) {
        document->parser = dom::parser();
        document->numbers.reset();
    }
}

esk_json_iterator esk_json_each(const esk_json_value *value) {
    esk_json_iterator iterator = {{0, 0}, {0, 0}, value->type};
    if (value->type == ESK_JSON_ARRAY) {
        dom::array array = load<dom::array>(value->container);
        store(array.begin(), iterator.at);
        store(array.end(), iterator.end);
    } else if (value->type == ESK_JSON_OBJECT) {
        dom::object object = load<dom::object>(value->container);
        store(object.begin(), iterator.at);
        store(object.end(), iterator.end);
    }
    return iterator;
}

bool esk_json_next_element(esk_json_iterator *iterator, esk_json_value *value) {
    if (iterator->type != ESK_JSON_ARRAY || iterator->at[1] == iterator->end[1]) {
        return false;
    }
    dom::array::iterator at = load<dom::array::iterator>(iterator->at);
    decode(*at, value);
    ++at;
    store(at, iterator->at);
    return true;
}

bool esk_json_next_field(esk_json_iterator *iterator, struct esk_slice *key,
                         esk_json_value *value) {
    if (iterator->type != ESK_JSON_OBJECT || iterator->at[1] == iterator->end[1]) {
        return false;
    }
    dom::object::iterator at = load<dom::object::iterator>(iterator->at);
    *key = slice_of(at.key());
    decode(at.value(), value);
    ++at;
    store(at, iterator->at);
    return true;
}

size_t esk_json_count(const esk_json_value *value) {
    if (value->type == ESK_JSON_ARRAY) {
        return load<dom::array>(value->container).size();
    }
    return value->type == ESK_JSON_OBJECT ? load<dom::object>(value->container).size() : 0;
}

bool esk_json_find(const esk_json_value *object, const char *key, esk_json_value *value) {
    if (object->type != ESK_JSON_OBJECT) {
        return false;
    }
    const std::string_view wanted = key;
    const dom::object fields = load<dom::object>(object->container);
    for (dom::object::iterator field = fields.begin(), end = fields.end(); field != end; ++field) {
        if (field.key() == wanted) {
            decode(field.value(), value);
            return true;
        }
    }
    return false;
}

const char *esk_json_type_name(esk_json_type type) {
    static const char *const names[] = {"null",   "boolean", "integer", "integer",
                                        "number", "string",  "array",   "object"};
    return names[type];
}

} /* extern "C" */
