/* SPDX-License-Identifier: Apache-2.0 */
/* Determines whether two JSON Schemas are equivalent: all keywords except annotations and
 * definitions are equal, and so are the targets of their references. A pair that is still being
 * compared is assumed to be equal, which terminates cycles. Results that depend on such an
 * assumption are discarded if it proves false. */
#include "schema/json/compare_private.h"

#include "base/min_max.h"

#define DEPTH_MAX 600
#define REFERENCE_STEPS_MAX 8

/* The addresses of these variables are the results stored in comparison->same. */
static char yes, no, maybe, open[DEPTH_MAX];

struct match {
    struct eski_json_comparison *comparison;
    struct eski_json_schema *schemas[2];
    struct esk_buffer texts[2];
    struct esk_buffer assumed; /* The keys of pairs that are equal only if an enclosing pair is. */
    /* The current pair's depth, and the depth of the outermost pair that was assumed equal. */
    size_t depth, lowest;
};

static bool match_schemas(struct match *match, const struct esk_json_value *one,
                          const struct esk_json_value *other);

static bool match_texts(struct match *match, const struct esk_json_value *one,
                        const struct esk_json_value *other) {
    match->texts[0].size = 0;
    match->texts[1].size = 0;
    eski_json_canonical(&match->texts[0], one);
    eski_json_canonical(&match->texts[1], other);
    match->comparison->work += 1 + match->texts[0].size / 16;
    return esk_slice_equal(esk_buffer_slice(&match->texts[0]), esk_buffer_slice(&match->texts[1]));
}

static bool match_lists(struct match *match, const struct esk_json_value *one,
                        const struct esk_json_value *other) {
    struct esk_json_iterator iterators[2] = {esk_json_each(one), esk_json_each(other)};
    struct esk_json_value elements[2];
    if (esk_json_count(one) != esk_json_count(other) || one->type != other->type) {
        return false;
    }
    while (esk_json_next_element(&iterators[0], &elements[0]) &&
           esk_json_next_element(&iterators[1], &elements[1])) {
        if (!match_schemas(match, &elements[0], &elements[1])) {
            return false;
        }
    }
    return true;
}

static bool match_maps(struct match *match, const struct esk_json_value *one,
                       const struct esk_json_value *other) {
    struct esk_json_iterator iterator = esk_json_each(one);
    struct esk_json_value member;
    struct esk_json_value counterpart;
    struct esk_slice key;
    if (esk_json_count(one) != esk_json_count(other) || one->type != other->type) {
        return false;
    }
    while (esk_json_next_field(&iterator, &key, &member)) {
        if (!eski_json_schema_field(match->schemas[1], other, key, &counterpart) ||
            !(member.type == ESK_JSON_ARRAY ? match_texts(match, &member, &counterpart)
                                            : match_schemas(match, &member, &counterpart))) {
            return false;
        }
    }
    return true;
}

static bool match_links(struct match *match, const struct esk_json_value *one,
                        const struct esk_json_value *other) {
    const struct eski_json_link *links[2] = {eski_json_link_of(match->schemas[0], one),
                                             eski_json_link_of(match->schemas[1], other)};
    while (links[0] != nullptr && links[1] != nullptr) {
        if (links[0]->kind != links[1]->kind || links[0]->is_known != links[1]->is_known ||
            !(links[0]->is_known ? match_schemas(match, &links[0]->target, &links[1]->target)
                                 : esk_slice_equal(links[0]->uri, links[1]->uri))) {
            return false;
        }
        links[0] = links[0]->other;
        links[1] = links[1]->other;
    }
    return links[0] == links[1];
}

static size_t count_rules(const struct esk_json_value *object) {
    struct esk_json_iterator iterator = esk_json_each(object);
    struct esk_json_value value;
    struct esk_slice key;
    size_t count = 0;
    while (esk_json_next_field(&iterator, &key, &value)) {
        enum eski_json_form form = eski_json_form_of(key);
        count += form != ESKI_JSON_ANNOTATION && form != ESKI_JSON_DEFINITIONS;
    }
    return count;
}

/* Follows subschemas that consist only of a reference and returns the final subschema. */
static struct eski_json_subschema follow_references(struct eski_json_subschema subschema) {
    for (unsigned step = 0; step < REFERENCE_STEPS_MAX; step++) {
        const struct eski_json_link *link = eski_json_link_of(subschema.schema, &subschema.value);
        if (link == nullptr || !link->is_known || link->other != nullptr ||
            count_rules(&subschema.value) > 0) {
            break;
        }
        subschema.value = link->target;
        subschema.draft = link->draft;
    }
    return subschema;
}

struct eski_json_subschemas eski_json_simplify(struct eski_json_comparison *comparison,
                                               const struct eski_json_subschemas *subschemas) {
    struct eski_json_subschemas result = {0};
    struct esk_map seen;
    esk_map_init(&seen);
    for (size_t i = 0; i < subschemas->count; i++) {
        const struct eski_json_subschema subschema = follow_references(subschemas->items[i]);
        bool is_repeated =
            subschemas->count > 1 && subschema.value.type == ESK_JSON_OBJECT &&
            esk_map_put(&seen, eski_json_identity(&subschema.value), &seen) != nullptr;
        size_t at = result.count;
        if (!is_repeated || (subschema.flags & ESKI_JSON_POSSIBLE) == 0) {
            eski_json_add_subschema(comparison, &result, &subschema, &subschema.value);
        }
        if (result.count > at) {
            result.items[at].flags = subschema.flags;
        }
    }
    esk_map_fini(&seen);
    return result;
}

static bool match_objects(struct match *match, const struct esk_json_value *one,
                          const struct esk_json_value *other) {
    struct esk_json_iterator iterator = esk_json_each(one);
    struct esk_json_value value;
    struct esk_json_value counterpart;
    struct esk_slice key;
    match->comparison->work += 1 + esk_json_count(one) + esk_json_count(other);
    if (count_rules(one) != count_rules(other) || !match_links(match, one, other)) {
        return false;
    }
    while (esk_json_next_field(&iterator, &key, &value)) {
        enum eski_json_form form = eski_json_form_of(key);
        if (form == ESKI_JSON_ANNOTATION || form == ESKI_JSON_DEFINITIONS) {
            continue;
        }
        if (!eski_json_schema_field(match->schemas[1], other, key, &counterpart)) {
            return false;
        }
        bool is_list = value.type == ESK_JSON_ARRAY;
        bool matches = form == ESKI_JSON_ASSERTION ? match_texts(match, &value, &counterpart)
                       : form == ESKI_JSON_MAP     ? match_maps(match, &value, &counterpart)
                       : is_list                   ? match_lists(match, &value, &counterpart)
                                                   : match_schemas(match, &value, &counterpart);
        if (!matches) {
            return false;
        }
    }
    return true;
}

static bool match_schemas(struct match *match, const struct esk_json_value *one,
                          const struct esk_json_value *other) {
    if (one->type != ESK_JSON_OBJECT || other->type != ESK_JSON_OBJECT) {
        return one->type == other->type && one->type == ESK_JSON_BOOL &&
               one->boolean == other->boolean;
    }
    const uintptr_t key[4] = {one->container[0], one->container[1], other->container[0],
                              other->container[1]};
    struct esk_map *verdicts = &match->comparison->same;
    const struct esk_slice identity = esk_slice(key, sizeof key);
    const char *verdict = esk_map_get(verdicts, identity);
    if (verdict != nullptr) { /* A pair still being compared maps to open[its depth]. */
        size_t depth = verdict == &yes || verdict == &no ? SIZE_MAX
                       : verdict == &maybe               ? 0
                                                         : (size_t)(verdict - open);
        match->lowest = ESK_MIN(depth, match->lowest);
        return verdict != &no;
    }
    if (match->depth == DEPTH_MAX || match->comparison->work >= ESKI_JSON_WORK_MAX) {
        return false;
    }
    size_t lowest = match->lowest;
    match->lowest = SIZE_MAX;
    esk_map_put(verdicts, identity, &open[match->depth]);
    match->depth++;
    bool result = match_objects(match, one, other);
    match->depth--;
    bool is_assumed = result && match->lowest < match->depth;
    if (is_assumed) {
        esk_buffer_append(&match->assumed, key, sizeof key);
    }
    esk_map_put(verdicts, identity, !result ? &no : is_assumed ? &maybe : &yes);
    match->lowest = ESK_MIN(lowest, match->lowest);
    return result;
}

bool eski_json_is_same(struct eski_json_comparison *comparison, struct eski_json_schema *schemas[2],
                       const struct esk_json_value *one, const struct esk_json_value *other) {
    struct match match = {
        .comparison = comparison, .schemas = {schemas[0], schemas[1]}, .lowest = SIZE_MAX};
    esk_buffer_init(&match.texts[0]);
    esk_buffer_init(&match.texts[1]);
    esk_buffer_init(&match.assumed);
    bool result = match_schemas(&match, one, other);
    for (size_t i = 0; i < match.assumed.size; i += 4 * sizeof(uintptr_t)) {
        struct esk_slice identity = esk_slice(match.assumed.data + i, 4 * sizeof(uintptr_t));
        if (result) {
            esk_map_put(&comparison->same, identity, &yes);
        } else { /* The enclosing pair differs, so discard the result that assumed it was equal. */
            esk_map_remove(&comparison->same, identity);
        }
    }
    esk_buffer_fini(&match.texts[0]);
    esk_buffer_fini(&match.texts[1]);
    esk_buffer_fini(&match.assumed);
    return result;
}
