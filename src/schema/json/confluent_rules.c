/* SPDX-License-Identifier: Apache-2.0 */
/* Decides whether Confluent's registry accepts a change of a JSON Schema under its default policy.
 * It compares the two versions keyword by keyword, and ignores some keywords, such as `format` and
 * `if`. It therefore accepts changes that compare.c cannot prove to be safe, and refuses others
 * that compare.c proves. A comparison that exceeds a limit counts as a refusal. */
#include "base/min_max.h"
#include "schema/codec_private.h"
#include "schema/json/compare_private.h"
#include "schema/json/shape_private.h"

#include <math.h>
#include <stdlib.h>

#define DEPTH_MAX 300
#define WORK_MAX 20000000 /* Keywords and members examined; takes about a second. */
#define MEMBERS_MAX 1000  /* The most members of an allOf, anyOf or oneOf. */

typedef struct esk_json_value json;
enum side { OLDER, NEWER };

struct comparison {
    struct eski_shapes *shapes[2];
    unsigned depth;
    uint64_t work;
};

/* The keywords of two shapes of the same kind. */
struct pair {
    struct comparison *comparison;
    const json *keywords[2];
};

static bool widens(struct comparison *comparison, struct eski_shape *older,
                   struct eski_shape *newer);

/* Returns a keyword's value, which is null if the keyword is absent. */
static json get(const struct pair *pair, enum side side, const char *keyword) {
    json value;
    return esk_json_find(pair->keywords[side], keyword, &value) ? value
                                                                : (json){.type = ESK_JSON_NULL};
}

static json get_modern(const struct pair *pair, enum side side, const char *keyword) {
    return pair->comparison->shapes[side]->is_modern ? get(pair, side, keyword)
                                                     : (json){.type = ESK_JSON_NULL};
}

static bool is_boolean(json value, bool which) {
    return value.type == ESK_JSON_BOOL && value.boolean == which;
}

static bool find(const struct pair *pair, enum side side, json object, struct esk_slice name,
                 json *value) {
    pair->comparison->work += 1 + name.size / 16;
    return pair->comparison->work < WORK_MAX && object.type == ESK_JSON_OBJECT &&
           eski_json_schema_field(pair->comparison->shapes[side]->schema, &object, name, value);
}

static bool subschema_widens(const struct pair *pair, json older, json newer) {
    struct eski_shapes **shapes = pair->comparison->shapes;
    return widens(pair->comparison, eski_shape_of(shapes[OLDER], &older),
                  eski_shape_of(shapes[NEWER], &newer));
}

/* --- Values and bounds --- */

static void add_value(struct comparison *comparison, const json *value, struct esk_buffer *text) {
    text->size = 0;
    eski_json_canonical(text, value);
    comparison->work += 1 + text->size / 16;
}

/* Returns whether `whole` has every element of the array `part`. */
static bool is_subset(struct comparison *comparison, json part, json whole) {
    struct esk_map known;
    struct esk_buffer text = {0};
    bool has_all = true;
    json value;
    esk_map_init(&known);
    for (struct esk_json_iterator each = esk_json_each(&whole);
         esk_json_next_element(&each, &value);) {
        add_value(comparison, &value, &text);
        esk_map_put(&known, esk_buffer_slice(&text), &known);
    }
    for (struct esk_json_iterator each = esk_json_each(&part);
         has_all && esk_json_next_element(&each, &value);) {
        add_value(comparison, &value, &text);
        has_all = esk_map_get(&known, esk_buffer_slice(&text)) != nullptr;
    }
    esk_map_fini(&known);
    esk_buffer_fini(&text);
    return has_all;
}

static bool is_unchanged(const struct pair *pair, const char *keyword) {
    struct esk_buffer texts[2] = {0};
    for (enum side side = OLDER; side <= NEWER; side++) {
        json value = get(pair, side, keyword);
        add_value(pair->comparison, &value, &texts[side]);
    }
    bool is_equal = esk_slice_equal(esk_buffer_slice(&texts[0]), esk_buffer_slice(&texts[1]));
    esk_buffer_fini(&texts[0]);
    esk_buffer_fini(&texts[1]);
    return is_equal;
}

static long double number(const struct pair *pair, enum side side, const char *keyword,
                          long double otherwise) {
    json value = get(pair, side, keyword);
    long double result;
    return eski_number_of(&value, &result) ? result : otherwise;
}

static bool range_widens(const struct pair *pair, const char *lower, const char *upper) {
    return number(pair, NEWER, lower, -INFINITY) <= number(pair, OLDER, lower, -INFINITY) &&
           number(pair, NEWER, upper, INFINITY) >= number(pair, OLDER, upper, INFINITY);
}

static bool number_widens(const struct pair *pair) {
    long double older = number(pair, OLDER, "multipleOf", 0);
    long double newer = number(pair, NEWER, "multipleOf", 0);
    return range_widens(pair, "minimum", "maximum") &&
           range_widens(pair, "exclusiveMinimum", "exclusiveMaximum") &&
           (newer == 0 || newer == older || (older > newer && fmodl(older, newer) == 0));
}

/* --- What objects and arrays allow besides their listed properties and items --- */

struct others {
    json additional;  /* Null if it is absent or true. */
    json unevaluated; /* Null if it is absent. */
    json patterns;
};

static struct others others_of(const struct pair *pair, enum side side, json additional,
                               const char *unevaluated) {
    return (struct others){is_boolean(additional, true) ? (json){.type = ESK_JSON_NULL}
                                                        : additional,
                           get_modern(pair, side, unevaluated),
                           {.type = ESK_JSON_NULL}};
}

/* Returns the schema for an unlisted property or item. It is true in an open content model, and
 * false in a closed one. */
static json schema_of_other(const struct pair *pair, const struct others *others,
                            struct esk_slice name) {
    struct esk_json_iterator each = esk_json_each(&others->patterns);
    struct esk_slice pattern;
    json value;
    while (++pair->comparison->work < WORK_MAX && esk_json_next_field(&each, &pattern, &value)) {
        pair->comparison->work += pattern.size / 4;
        if (eski_json_may_match(pattern, name)) {
            return value;
        }
    }
    if (others->additional.type != ESK_JSON_NULL) {
        return others->additional;
    }
    return others->unevaluated.type != ESK_JSON_NULL
               ? others->unevaluated
               : (json){ESK_JSON_BOOL, .boolean = esk_json_count(&others->patterns) == 0};
}

/* An absent schema allows everything. */
static bool optional_widens(const struct pair *pair, json older, json newer) {
    return newer.type == ESK_JSON_NULL ||
           (older.type != ESK_JSON_NULL && subschema_widens(pair, older, newer));
}

static bool others_widen(const struct pair *pair, const struct others others[2]) {
    return optional_widens(pair, others[OLDER].additional, others[NEWER].additional) &&
           optional_widens(pair, others[OLDER].unevaluated, others[NEWER].unevaluated);
}

static bool array_widens(const struct pair *pair) {
    struct others others[2];
    json tuples[2], every[2], items[2];
    for (enum side side = OLDER; side <= NEWER; side++) {
        json additional = get(pair, side, "additionalItems");
        tuples[side] = get_modern(pair, side, "prefixItems");
        every[side] = get(pair, side, "items");
        if (every[side].type == ESK_JSON_ARRAY) {
            tuples[side] = every[side];
            every[side].type = ESK_JSON_NULL;
        } else if (pair->comparison->shapes[side]->is_modern &&
                   (tuples[side].type == ESK_JSON_ARRAY || every[side].type == ESK_JSON_BOOL)) {
            additional = every[side];
            every[side].type = ESK_JSON_NULL;
        }
        others[side] = others_of(pair, side, additional, "unevaluatedItems");
    }
    struct esk_json_iterator each[2] = {esk_json_each(&tuples[0]), esk_json_each(&tuples[1])};
    for (unsigned listed = 2; listed > 0;) {
        listed = 0;
        for (enum side side = OLDER; side <= NEWER; side++) {
            if (esk_json_next_element(&each[side], &items[side])) {
                listed++;
            } else {
                items[side] = schema_of_other(pair, &others[side], esk_slice("", 0));
            }
        }
        if (listed > 0 && !subschema_widens(pair, items[OLDER], items[NEWER])) {
            return false;
        }
    }
    return optional_widens(pair, every[OLDER], every[NEWER]) && others_widen(pair, others) &&
           range_widens(pair, "minItems", "maxItems") &&
           (!pair->comparison->shapes[NEWER]->is_modern ||
            (number(pair, NEWER, "minContains", 1) <= number(pair, OLDER, "minContains", 1) &&
             number(pair, NEWER, "maxContains", INFINITY) >=
                 number(pair, OLDER, "maxContains", INFINITY) &&
             (get(pair, NEWER, "contains").type == ESK_JSON_NULL ||
              get(pair, OLDER, "contains").type != ESK_JSON_NULL))) &&
           (!is_boolean(get(pair, NEWER, "uniqueItems"), true) ||
            is_boolean(get(pair, OLDER, "uniqueItems"), true));
}

/* A newly required property needs a default, unless the newer version does not describe it. */
static bool required_widens(const struct pair *pair, const json properties[2]) {
    const json required[2] = {get(pair, OLDER, "required"), get(pair, NEWER, "required")};
    struct esk_map before;
    json name, schema, found;
    bool fits = true;
    esk_map_init(&before);
    for (enum side side = OLDER; side <= NEWER; side++) {
        for (struct esk_json_iterator each = esk_json_each(&required[side]);
             fits && pair->comparison->work < WORK_MAX && esk_json_next_element(&each, &name) &&
             name.type == ESK_JSON_STRING;) {
            bool is_described = find(pair, side, properties[side], name.string, &schema);
            if (is_described && side == OLDER) {
                esk_map_put(&before, name.string, &before);
            } else if (is_described && esk_map_get(&before, name.string) == nullptr) {
                fits = find(pair, side, schema, esk_slice_text("default"), &found);
            }
        }
    }
    esk_map_fini(&before);
    return fits;
}

static bool dependencies_widen(const struct pair *pair, const char *keyword) {
    const json older = get(pair, OLDER, keyword), newer = get(pair, NEWER, keyword);
    struct esk_json_iterator each = esk_json_each(&newer);
    struct esk_slice name;
    json before, now;
    bool fits = true;
    while (fits && esk_json_next_field(&each, &name, &now)) {
        fits = find(pair, OLDER, older, name, &before) &&
               (now.type == ESK_JSON_ARRAY ? is_subset(pair->comparison, now, before)
                                           : subschema_widens(pair, before, now));
    }
    return fits;
}

static bool object_widens(const struct pair *pair) {
    const json properties[2] = {get(pair, OLDER, "properties"), get(pair, NEWER, "properties")};
    struct others others[2];
    for (enum side side = OLDER; side <= NEWER; side++) {
        others[side] =
            others_of(pair, side, get(pair, side, "additionalProperties"), "unevaluatedProperties");
        others[side].patterns = get(pair, side, "patternProperties");
    }
    for (enum side side = OLDER; side <= NEWER; side++) {
        struct esk_json_iterator each = esk_json_each(&properties[side]);
        struct esk_slice name;
        json schemas[2];
        while (esk_json_next_field(&each, &name, &schemas[side])) {
            if (!find(pair, !side, properties[!side], name, &schemas[!side])) {
                schemas[!side] = schema_of_other(pair, &others[!side], name);
            } else if (side == NEWER) {
                continue;
            }
            if (!subschema_widens(pair, schemas[OLDER], schemas[NEWER])) {
                return false;
            }
        }
    }
    return required_widens(pair, properties) && others_widen(pair, others) &&
           range_widens(pair, "minProperties", "maxProperties") &&
           dependencies_widen(pair, "dependencies") &&
           (!pair->comparison->shapes[NEWER]->is_modern ||
            (dependencies_widen(pair, "dependentRequired") &&
             dependencies_widen(pair, "dependentSchemas")));
}

/* --- Schemas with members --- */

/* A bipartite matching of older members to the newer members that widen them. */
struct matching {
    size_t newer_count;
    bool *fits;       /* One row for each older member. */
    size_t *matches;  /* For each newer member, its older member plus 1, or 0. */
    size_t *tried_by; /* For each newer member, the last search that tried it. */
};

static bool find_match(struct comparison *comparison, struct matching *matching, size_t older,
                       size_t search) {
    comparison->work += matching->newer_count / 16;
    for (size_t i = 0; i < matching->newer_count && comparison->work < WORK_MAX; i++) {
        if (matching->fits[older * matching->newer_count + i] && matching->tried_by[i] != search) {
            matching->tried_by[i] = search;
            if (matching->matches[i] == 0 ||
                find_match(comparison, matching, matching->matches[i] - 1, search)) {
                matching->matches[i] = older + 1;
                return true;
            }
        }
    }
    return false;
}

/* Each member of the shorter list needs a match of its own in the other list. */
static bool members_widen(struct comparison *comparison, const struct eski_shape *older,
                          const struct eski_shape *newer) {
    size_t rows = older->member_count, columns = newer->member_count, matched = 0;
    bool may_combine_so = older->kind == newer->kind || newer->kind == ESKI_SHAPE_ANY_OF ||
                          (rows == 1 && (columns == 1 || newer->kind == ESKI_SHAPE_ONE_OF)) ||
                          (columns == 1 && older->kind == ESKI_SHAPE_ALL_OF);
    if (!may_combine_so || (rows < columns && newer->kind == ESKI_SHAPE_ALL_OF) ||
        (rows > columns && older->kind != ESKI_SHAPE_ALL_OF) || rows > MEMBERS_MAX ||
        columns > MEMBERS_MAX || (comparison->work += rows * columns) >= WORK_MAX) {
        return false;
    }
    struct matching matching = {columns, esk_alloc_zeroed(rows * columns + 1, sizeof(bool)),
                                esk_alloc_zeroed(columns + 1, sizeof(size_t)),
                                esk_alloc_zeroed(columns + 1, sizeof(size_t))};
    for (size_t row = 0; row < rows; row++) {
        for (size_t i = 0; i < columns; i++) {
            matching.fits[row * columns + i] =
                widens(comparison, older->members[row], newer->members[i]);
        }
        matched += find_match(comparison, &matching, row, row + 1);
    }
    free(matching.fits);
    free(matching.matches);
    free(matching.tried_by);
    return matched == (ESK_MIN(rows, columns));
}

/* Compares a shape with members to a shape without. */
static bool one_member_widens(struct comparison *comparison, struct eski_shape *older,
                              struct eski_shape *newer) {
    bool is_older = older->kind >= ESKI_SHAPE_ALL_OF;
    const struct eski_shape *list = is_older ? older : newer;
    if (list->member_count != 1 && is_older != (list->kind == ESKI_SHAPE_ALL_OF)) {
        return false;
    }
    for (size_t i = 0; i < list->member_count; i++) {
        if (widens(comparison, is_older ? list->members[i] : older,
                   is_older ? newer : list->members[i])) {
            return true;
        }
    }
    return false;
}

/* --- Whole shapes --- */

/* The newer version may forbid less, so the two sides change places. */
static bool negation_widens(const struct pair *pair) {
    struct eski_shapes **shapes = pair->comparison->shapes;
    struct eski_shapes *older = shapes[OLDER], *newer = shapes[NEWER];
    shapes[OLDER] = newer;
    shapes[NEWER] = older;
    bool fits = subschema_widens(pair, get(pair, NEWER, "not"), get(pair, OLDER, "not"));
    shapes[OLDER] = older;
    shapes[NEWER] = newer;
    return fits;
}

static bool keywords_widen(const struct pair *pair, const struct eski_shape *older,
                           const struct eski_shape *newer) {
    switch (older->kind) {
    case ESKI_SHAPE_NUMBER:
        return (older->is_integer || !newer->is_integer) && number_widens(pair);
    case ESKI_SHAPE_STRING:
        return range_widens(pair, "minLength", "maxLength") &&
               (get(pair, NEWER, "pattern").type == ESK_JSON_NULL || is_unchanged(pair, "pattern"));
    case ESKI_SHAPE_ARRAY:
        return array_widens(pair);
    case ESKI_SHAPE_OBJECT:
        return object_widens(pair);
    case ESKI_SHAPE_CONST:
        return is_unchanged(pair, "const");
    case ESKI_SHAPE_ENUM:
        return is_subset(pair->comparison, get(pair, OLDER, "enum"), get(pair, NEWER, "enum"));
    case ESKI_SHAPE_NOT:
        return negation_widens(pair);
    default:
        return older->kind != ESKI_SHAPE_UNKNOWN;
    }
}

/* Kafka Connect has changed the JSON type in which it writes bytes and decimals. */
static bool is_connect_bytes(const struct pair *pair, enum side side) {
    json type = get(pair, side, "connect.type");
    return type.type == ESK_JSON_STRING && esk_slice_equal(type.string, esk_slice_text("bytes"));
}

static bool widens(struct comparison *comparison, struct eski_shape *older,
                   struct eski_shape *newer) {
    const struct pair pair = {comparison, {&older->keywords, &newer->keywords}};
    /* The rules of one shape search its keywords about ten times. */
    comparison->work +=
        1 + 4 * (esk_json_count(&older->keywords) + esk_json_count(&newer->keywords));
    if (comparison->work >= WORK_MAX || comparison->depth == DEPTH_MAX) {
        return false;
    }
    if (older->kind == ESKI_SHAPE_FALSE || newer->kind == ESKI_SHAPE_TRUE) {
        return true;
    }
    unsigned lists = (older->kind >= ESKI_SHAPE_ALL_OF) + (newer->kind >= ESKI_SHAPE_ALL_OF);
    bool fits = true; /* A recursive schema fits where it recurs. */
    comparison->depth++;
    if (older->kind != newer->kind && lists < 2) {
        fits = (lists == 1 && one_member_widens(comparison, older, newer)) ||
               (is_connect_bytes(&pair, OLDER) && is_connect_bytes(&pair, NEWER));
    } else if (!older->is_entered) {
        older->is_entered = true;
        fits = lists == 2 ? members_widen(comparison, older, newer)
                          : keywords_widen(&pair, older, newer);
        older->is_entered = false;
    }
    comparison->depth--;
    return fits;
}

bool eski_json_confluent_accepts(const struct esk_schema_source *newer,
                                 const struct esk_schema_source *older) {
    const struct esk_schema_source *sources[2] = {older, newer};
    struct eski_json_schema schemas[2];
    struct eski_shapes shapes[2];
    struct esk_error ignored;
    bool is_accepted = true;
    for (enum side side = OLDER; side <= NEWER; side++) {
        is_accepted &=
            eski_json_schema_init(&schemas[side], sources[side], true, &ignored) == ESK_OK;
        eski_shapes_init(&shapes[side], &schemas[side]);
    }
    struct comparison comparison = {.shapes = {&shapes[OLDER], &shapes[NEWER]}};
    is_accepted = is_accepted &&
                  subschema_widens(&(struct pair){.comparison = &comparison}, schemas[OLDER].root,
                                   schemas[NEWER].root) &&
                  comparison.work < WORK_MAX;
    for (enum side side = OLDER; side <= NEWER; side++) {
        eski_shapes_fini(&shapes[side]);
        eski_json_schema_fini(&schemas[side]);
    }
    return is_accepted;
}
