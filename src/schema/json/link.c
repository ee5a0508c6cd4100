/* SPDX-License-Identifier: Apache-2.0 */
/* Resolves the references of a JSON Schema. The document is found by its URI or reference name, and
 * the target within it by a JSON pointer or an anchor. A document that was not supplied is not an
 * error, because readers can fetch it. A missing target in a known document is an error. Large
 * objects get a hash table of their fields, so thousands of references into one object take linear
 * time. */
#include "schema/json/schema_private.h"

#include <stdlib.h>

#define TABLE_FIELDS_MIN 16
/* The most bytes and elements examined to resolve a schema's references, which takes about a
 * second. */
#define WORK_MAX 1000000000

struct table {
    struct esk_map fields; /* name -> struct esk_json_value */
    struct esk_json_value *values;
};

static enum esk_err too_complex(struct eski_json_schema *schema) {
    return esk_fail(schema->error, ESK_ERR_INVALID,
                    "schema: its references are too complex; use fewer '$ref' keywords");
}

static struct table *make_table(struct eski_json_schema *schema,
                                const struct esk_json_value *object) {
    struct table *table = esk_alloc(sizeof *table);
    struct esk_json_iterator iterator = esk_json_each(object);
    struct esk_slice key;
    size_t count = 0;
    table->values = esk_alloc((esk_json_count(object) + 1) * sizeof *table->values);
    esk_map_init(&table->fields);
    while (count < esk_json_count(object) &&
           esk_json_next_field(&iterator, &key, &table->values[count])) {
        esk_map_put(&table->fields, key, &table->values[count]);
        count++;
    }
    esk_map_put(&schema->tables, eski_json_identity(object), table);
    return table;
}

bool eski_json_schema_field(struct eski_json_schema *schema, const struct esk_json_value *object,
                            struct esk_slice key, struct esk_json_value *value) {
    if (esk_json_count(object) < TABLE_FIELDS_MIN) {
        return eski_json_find(object, key, value);
    }
    struct table *table = esk_map_get(&schema->tables, eski_json_identity(object));
    if (table == nullptr) {
        table = make_table(schema, object);
    }
    const struct esk_json_value *found = esk_map_get(&table->fields, key);
    if (found != nullptr) {
        *value = *found;
    }
    return found != nullptr;
}

/* --- Following JSON pointers --- */

/* Decodes percent escapes, such as "%41" to "A", into `to`. */
static struct esk_slice unescape(struct esk_slice text, uint8_t *to) {
    size_t size = 0;
    for (size_t i = 0; i < text.size; i++) {
        uint8_t c = text.data[i];
        if (c == '%' && i + 2 < text.size) {
            const char digits[3] = {(char)text.data[i + 1], (char)text.data[i + 2], 0};
            char *end;
            unsigned long code = strtoul(digits, &end, 16);
            if (end == digits + 2) {
                c = (uint8_t)code;
                i += 2;
            }
        }
        to[size++] = c;
    }
    return esk_slice(to, size);
}

/* Decodes "~1" to "/" and "~0" to "~" in place. `from` is the encoded size. */
static struct esk_slice untilde(uint8_t *step, size_t from) {
    size_t size = 0;
    for (size_t i = 0; i < from; i++) {
        uint8_t c = step[i];
        if (c == '~' && i + 1 < from && (step[i + 1] == '0' || step[i + 1] == '1')) {
            c = step[++i] == '0' ? '~' : '/';
        }
        step[size++] = c;
    }
    return esk_slice(step, size);
}

static bool step_into(struct eski_json_schema *schema, struct esk_json_value *value,
                      struct esk_slice step) {
    struct esk_json_value found;
    if (value->type == ESK_JSON_OBJECT) {
        if (!eski_json_schema_field(schema, value, step, &found)) {
            return false;
        }
        *value = found;
        return true;
    }
    struct esk_json_iterator iterator = esk_json_each(value);
    size_t index = 0;
    for (size_t i = 0; i < step.size; i++) {
        if (step.data[i] < '0' || step.data[i] > '9' || index > 10000000) {
            return false;
        }
        index = index * 10 + (size_t)(step.data[i] - '0');
    }
    schema->work += index;
    while (value->type == ESK_JSON_ARRAY && step.size > 0 && schema->work < WORK_MAX &&
           esk_json_next_element(&iterator, &found)) {
        if (index-- == 0) {
            *value = found;
            return true;
        }
    }
    return false;
}

/* Moves *value along a JSON pointer such as "/a/b". Overwrites `pointer`. As in Confluent's
 * registry, a name that the document's `$defs` lacks is taken from its `definitions`, and the
 * reverse. */
static bool follow_pointer(struct eski_json_schema *schema, uint8_t *pointer, size_t size,
                           struct esk_json_value *value) {
    const struct esk_slice buckets[] = {esk_slice_text("$defs"), esk_slice_text("definitions")};
    struct esk_json_value other = *value;
    bool found = true, is_in_other = false;
    for (size_t at = 0; (found || is_in_other) && at < size;) {
        size_t begin = ++at;
        while (at < size && pointer[at] != '/') {
            at++;
        }
        struct esk_slice step = untilde(pointer + begin, at - begin);
        found = found && step_into(schema, value, step);
        if (begin == 1) {
            bool is_defs = esk_slice_equal(step, buckets[0]);
            is_in_other = is_defs || esk_slice_equal(step, buckets[1]);
            step = buckets[is_defs];
        }
        is_in_other = is_in_other && step_into(schema, &other, step);
    }
    *value = found ? *value : other;
    return found || is_in_other;
}

/* --- Resolving references --- */

static struct eski_json_resource *find_resource(struct eski_json_schema *schema,
                                                const struct eski_json_link *link) {
    uint8_t bytes[ESKI_URI_ROOM];
    struct esk_slice document = eski_uri_document(link->uri);
    if (document.size == 0) {
        return link->from;
    }
    struct esk_slice uri = eski_uri_resolve(bytes, link->from->uri, document);
    schema->work += uri.size + document.size;
    struct eski_json_resource *found =
        uri.data != nullptr ? esk_map_get(&schema->resources, uri) : nullptr;
    found = found != nullptr ? found : esk_map_get(&schema->resources, document);
    return found != nullptr && found->inner != nullptr ? found->inner : found;
}

const struct esk_json_value *eski_json_schema_anchor(const struct eski_json_schema *schema,
                                                     const struct eski_json_resource *resource,
                                                     struct esk_slice name) {
    struct esk_buffer key;
    esk_buffer_init(&key);
    esk_buffer_append(&key, &resource, sizeof(resource));
    eski_append(&key, name);
    const struct esk_json_value *found = esk_map_get(&schema->anchors, esk_buffer_slice(&key));
    esk_buffer_fini(&key);
    return found;
}

static bool find_anchor(const struct eski_json_schema *schema, struct eski_json_resource *resource,
                        struct esk_slice name, struct esk_json_value *target) {
    const struct esk_json_value *found = eski_json_schema_anchor(schema, resource, name);
    if (found != nullptr) {
        *target = *found;
    }
    return found != nullptr;
}

/* Resolves a dynamic reference. Its target is the outermost schema with that anchor on the
 * evaluation path, so the target is known statically only if there is one such anchor or the root
 * has it. */
static void follow_dynamic(struct eski_json_schema *schema, struct eski_json_link *link,
                           struct esk_slice name) {
    const struct eski_json_dynamic *dynamic = esk_map_get(&schema->dynamic, name);
    struct esk_json_value value;
    if (dynamic == nullptr) {
        return;
    }
    bool is_dynamic = link->kind == ESKI_JSON_RECURSIVE_REF
                          ? esk_json_find(&link->target, "$recursiveAnchor", &value) &&
                                value.type == ESK_JSON_BOOL && value.boolean
                          : esk_json_find(&link->target, "$dynamicAnchor", &value) &&
                                value.type == ESK_JSON_STRING &&
                                esk_slice_equal(value.string, name);
    if (is_dynamic && dynamic->is_root) {
        link->target = schema->root;
    } else if (is_dynamic) {
        link->is_known = dynamic->count == 1;
    }
}

static enum esk_err follow(struct eski_json_schema *schema, struct eski_json_link *link) {
    struct eski_json_resource *resource = find_resource(schema, link);
    struct esk_slice fragment = eski_uri_fragment(link->uri);
    if (resource == nullptr) {
        return ESK_OK;
    }
    uint8_t *scratch = esk_alloc(fragment.size + 1);
    struct esk_slice place = unescape(fragment, scratch);
    link->target = resource->root;
    schema->work += fragment.size;
    bool is_pointer = place.size > 0 && place.data[0] == '/';
    bool found =
        place.size == 0 || (is_pointer ? follow_pointer(schema, scratch, place.size, &link->target)
                                       : find_anchor(schema, resource, place, &link->target));
    enum esk_err err = ESK_OK;
    if (schema->work >= WORK_MAX) {
        err = too_complex(schema);
    } else if (!found ||
               (link->target.type != ESK_JSON_OBJECT && link->target.type != ESK_JSON_BOOL)) {
        err = schema->is_lenient ? ESK_OK
                                 : esk_fail(schema->error, ESK_ERR_INVALID,
                                            "schema: '$ref' cannot be resolved: '%.*s'",
                                            link->uri.size > 200 ? 200 : (int)link->uri.size,
                                            (const char *)link->uri.data);
    } else {
        link->is_known = true;
        link->draft = resource->draft;
        if (link->kind != ESKI_JSON_REF && !is_pointer) {
            follow_dynamic(schema, link, place);
        }
        if (is_pointer && link->target.type == ESK_JSON_OBJECT &&
            esk_map_get(&schema->walked, eski_json_identity(&link->target)) == nullptr) {
            err = eski_json_schema_walk(schema, &link->target, resource, "$ref");
        }
    }
    free(scratch);
    return err;
}

static bool is_fetchable(struct esk_slice uri) {
    return uri.size > 8 &&
           (memcmp(uri.data, "http://", 7) == 0 || memcmp(uri.data, "https://", 8) == 0);
}

enum esk_err eski_json_schema_link(struct eski_json_schema *schema) {
    enum esk_err err = ESK_OK;
    bool is_main = false;
    for (struct eski_json_link *link = schema->waiting; err == ESK_OK && link != nullptr;
         link = link->next) {
        is_main |= link == *schema->main_links;
        err = follow(schema, link);
        if (is_main && !link->is_known && find_resource(schema, link) == nullptr &&
            !is_fetchable(link->uri)) {
            schema->missing_uri = link->uri;
        }
    }
    return err;
}

void eski_json_schema_tables_fini(struct eski_json_schema *schema) {
    size_t position = 0;
    void *value;
    while (esk_map_next(&schema->tables, &position, nullptr, &value)) {
        struct table *table = value;
        esk_map_fini(&table->fields);
        free(table->values);
        free(table);
    }
    esk_map_fini(&schema->tables);
}
