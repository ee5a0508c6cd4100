/* SPDX-License-Identifier: Apache-2.0 */
/* Property test of the JSON Schema comparison. A random schema is changed at random. If the change
 * is accepted, every value that is made from the old schema's declared properties must be valid
 * under the new schema, as judged by the small validator in this file. Adding an optional property
 * with a fresh name must be accepted. ESK_SEED=N runs other seeds. */
#include "support/schema/compatibility_cases.h"

#include <stdcountof.h>

#define ROUNDS 3000
#define VALUES_PER_ROUND 40
#define NAMES 3 /* The number of property names. One more name serves only as the fresh name. */
#define NODES_MAX 2000
#define APPLIED_MAX 200

enum kind { NOTHING, INTEGER, FRACTION, STRING, ARRAY, OBJECT, KIND_COUNT };
#define ALL_KINDS ((1u << KIND_COUNT) - 1)

/* The keywords under which a schema can contain another schema. A list has two slots. */
enum slot {
    PROPERTY,
    ADDITIONAL = PROPERTY + NAMES + 1,
    ITEMS,
    CONTAINS,
    REFERENCE,
    NOT,
    IF,
    THEN,
    ELSE,
    DEPENDENT, /* Depends on the first property. */
    ALL_OF,
    ANY_OF = ALL_OF + 2,
    ONE_OF = ANY_OF + 2,
    SLOT_COUNT = ONE_OF + 2,
};

struct node {
    unsigned kinds;    /* The mask of kinds that `type` allows; 0 means the schema `false`. */
    unsigned required; /* One bit for each name. */
    unsigned numbers;  /* `enum` as one bit for each integer from 0 to 2; 0 for no enum. */
    int constant;      /* The value of `const`, or -1 for none. */
    int maximum;       /* -1 for none. */
    struct node *slots[SLOT_COUNT];
};

struct value {
    enum kind kind;
    int number;                   /* A FRACTION has this value plus 0.5. */
    struct value *members[NAMES]; /* An object's members. An array's only element is at index 0. */
};

static struct node nodes[NODES_MAX];
static struct value values[NODES_MAX];
static size_t node_count, value_count;
static uint64_t random_state;

static unsigned draw(unsigned below) {
    random_state = random_state * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
    return (unsigned)(random_state >> 33) % below;
}

/* --- Generating and changing random schemas --- */

static struct node *add_node(struct node node) {
    assert_true(node_count < NODES_MAX);
    nodes[node_count] = node;
    return &nodes[node_count++];
}

static void draw_rules(struct node *node, bool is_leaf) {
    static const unsigned kinds[] = {1 << STRING,
                                     1 << INTEGER,
                                     1 << INTEGER | 1 << FRACTION,
                                     1 << STRING | 1 << NOTHING,
                                     1 << ARRAY,
                                     0,
                                     1 << OBJECT,
                                     ALL_KINDS};
    node->kinds = kinds[is_leaf || draw(8) == 0 ? draw(8) : 6 + draw(2)];
    node->required = draw(4) == 0 ? 1u << draw(NAMES) : 0;
    node->numbers = is_leaf && draw(6) == 0 ? 1 + draw(7) : 0;
    node->constant = is_leaf && draw(6) == 0 ? (int)draw(3) : -1;
    node->maximum = is_leaf && draw(6) == 0 ? (int)draw(3) : -1;
}

static struct node *draw_node(unsigned depth) {
    struct node *node = add_node((struct node){0});
    draw_rules(node, depth == 0);
    for (unsigned i = 0; depth > 0 && i < 2; i++) {
        unsigned slot = draw(2) == 0 ? draw(NAMES) : ADDITIONAL + draw(SLOT_COUNT - ADDITIONAL);
        node->slots[slot] = draw_node(slot < NAMES ? draw(depth) : depth - 1);
        if (slot >= ALL_OF && draw(2) == 0) {
            node->slots[ALL_OF + ((slot - ALL_OF) ^ 1)] = draw_node(depth - 1);
        } else if (slot >= IF && slot <= ELSE) {
            node->slots[slot == IF ? THEN : IF] = draw_node(depth - 1);
        } else if (slot == ITEMS || slot == CONTAINS) {
            node->kinds |= 1 << ARRAY;
        }
    }
    return node;
}

static struct node *copy_node(const struct node *node) {
    struct node *copy = node != nullptr ? add_node(*node) : nullptr;
    for (unsigned slot = 0; copy != nullptr && slot < SLOT_COUNT; slot++) {
        copy->slots[slot] = copy_node(node->slots[slot]);
    }
    return copy;
}

static void change_node(struct node *node) {
    unsigned slot = draw(SLOT_COUNT), how = draw(8);
    slot = slot == PROPERTY + NAMES ? PROPERTY : slot;
    if (how < 2) {
        draw_rules(node, draw(2) == 0);
    } else if (how < 5) {
        node->slots[draw(NAMES)] = draw_node(draw(2));
    } else if (how == 5) {
        node->slots[slot] = node->slots[slot] != nullptr ? nullptr : draw_node(draw(2));
    } else if (how == 6) { /* Move the schema into a branch or a reference's target. */
        struct node *inner = add_node(*node);
        *node = (struct node){.kinds = ALL_KINDS, .constant = -1, .maximum = -1};
        node->slots[draw(4) == 0 ? REFERENCE : ALL_OF + draw(6)] = inner;
    } else {
        node->numbers = draw(8);
    }
}

static void write_rules(struct esk_buffer *out, const struct node *node) {
    static const char *const names[] = {"null", "integer", "number", "string", "array", "object"};
    const struct {
        const char *keyword;
        unsigned bits;
    } lists[] = {{"type", node->kinds != ALL_KINDS ? node->kinds : 0},
                 {"required", node->required},
                 {"enum", node->numbers}};
    for (unsigned i = 0; i < 3; i++) {
        for (unsigned bit = 0, left = lists[i].bits; left > 0; bit++, left >>= 1) {
            if ((left & 1) == 0) {
                continue;
            }
            bool is_first = left << bit == lists[i].bits;
            esk_buffer_u8(out, ',');
            if (is_first) {
                esk_buffer_format(out, "\"%s\":[", lists[i].keyword);
            }
            if (i == 0) {
                esk_buffer_format(out, "\"%s\"", names[bit]);
            } else {
                esk_buffer_format(out, i == 1 ? "\"p%u\"" : "%u", bit);
            }
            esk_buffer_append_text(out, left == 1 ? "]" : "");
        }
    }
    if (node->constant >= 0) {
        esk_buffer_format(out, ",\"const\":%d", node->constant);
    }
    if (node->maximum >= 0) {
        esk_buffer_format(out, ",\"maximum\":%d", node->maximum);
    }
}

static void write_node(struct esk_buffer *out, const struct node *node) {
    static const struct {
        unsigned slot, count;
        const char *open, *close;
    } keywords[] = {
        {PROPERTY, NAMES + 1, "\"properties\":{", "}"},
        {ADDITIONAL, 1, "\"additionalProperties\":", ""},
        {ITEMS, 1, "\"items\":", ""},
        {CONTAINS, 1, "\"contains\":", ""},
        {REFERENCE, 1, "\"$ref\":\"#/$defs/d\",\"$defs\":{\"d\":", "}"},
        {NOT, 1, "\"not\":", ""},
        {IF, 1, "\"if\":", ""},
        {THEN, 1, "\"then\":", ""},
        {ELSE, 1, "\"else\":", ""},
        {DEPENDENT, 1, "\"dependentSchemas\":{\"p0\":", "}"},
        {ALL_OF, 2, "\"allOf\":[", "]"},
        {ANY_OF, 2, "\"anyOf\":[", "]"},
        {ONE_OF, 2, "\"oneOf\":[", "]"},
    };
    if (node->kinds == 0) {
        esk_buffer_append_text(out, "false");
        return;
    }
    esk_buffer_format(out, "{\"$id\":\"n%td\"", node - nodes); /* The base URI for its $ref. */
    write_rules(out, node);
    for (size_t i = 0; i < countof(keywords); i++) {
        bool is_open = false;
        for (unsigned at = 0; at < keywords[i].count; at++) {
            if (node->slots[keywords[i].slot + at] != nullptr) {
                esk_buffer_format(out, ",%s", is_open ? "" : keywords[i].open);
                if (keywords[i].slot == PROPERTY) {
                    esk_buffer_format(out, "\"p%u\":", at);
                }
                write_node(out, node->slots[keywords[i].slot + at]);
                is_open = true;
            }
        }
        esk_buffer_append_text(out, is_open ? keywords[i].close : "");
    }
    esk_buffer_u8(out, '}');
}

/* --- The reference validator --- */

static bool is_valid(const struct node *node, const struct value *value);

static bool has_valid_members(const struct node *node, const struct value *value) {
    struct node *const *slots = node->slots;
    const struct value *first = value->members[0];
    if (value->kind == ARRAY) {
        return first != nullptr ? is_valid(slots[ITEMS], first) && is_valid(slots[CONTAINS], first)
                                : slots[CONTAINS] == nullptr;
    }
    for (unsigned i = 0; value->kind == OBJECT && i < NAMES; i++) {
        if (value->members[i] == nullptr
                ? (node->required >> i & 1) != 0
                : !is_valid(slots[slots[i] ? i : ADDITIONAL], value->members[i])) {
            return false;
        }
    }
    return value->kind != OBJECT || first == nullptr || is_valid(slots[DEPENDENT], value);
}

/* Returns how many schemas of a list accept the value, or 1 if the list is absent. */
static unsigned count_valid(struct node *const list[2], const struct value *value) {
    return list[0] == nullptr && list[1] == nullptr
               ? 1
               : (list[0] != nullptr && is_valid(list[0], value) ? 1u : 0u) +
                     (list[1] != nullptr && is_valid(list[1], value) ? 1u : 0u);
}

static bool is_valid(const struct node *node, const struct value *value) {
    if (node == nullptr) {
        return true;
    }
    struct node *const *slots = node->slots;
    bool is_integer = value->kind == INTEGER, is_fraction = value->kind == FRACTION;
    return (node->kinds >> value->kind & 1) != 0 &&
           (node->numbers == 0 || (is_integer && (node->numbers >> value->number & 1) != 0)) &&
           (node->constant < 0 || (is_integer && value->number == node->constant)) &&
           (node->maximum < 0 || !(is_integer || is_fraction) ||
            value->number + is_fraction <= node->maximum) &&
           has_valid_members(node, value) && is_valid(slots[REFERENCE], value) &&
           (slots[NOT] == nullptr || !is_valid(slots[NOT], value)) &&
           (slots[IF] == nullptr ||
            is_valid(slots[is_valid(slots[IF], value) ? THEN : ELSE], value)) &&
           is_valid(slots[ALL_OF], value) && is_valid(slots[ALL_OF + 1], value) &&
           count_valid(&slots[ANY_OF], value) > 0 && count_valid(&slots[ONE_OF], value) == 1;
}

/* --- Generating random values for a schema --- */

/* The schemas from which a value is generated, with one branch chosen from each set of
 * alternatives. */
struct applied {
    struct {
        const struct node *node;
        enum slot slot; /* The node's slot in its parent. */
        const struct node *parent;
    } items[APPLIED_MAX];
    size_t count;
};

static void apply(struct applied *applied, const struct node *parent, enum slot slot,
                  const struct node *node) {
    if (node == nullptr) {
        return;
    }
    assert_true(applied->count < APPLIED_MAX);
    applied->items[applied->count].node = node;
    applied->items[applied->count].slot = slot;
    applied->items[applied->count++].parent = parent;
    const enum slot chosen[] = {REFERENCE,        ALL_OF,         ALL_OF + 1, ANY_OF + draw(2),
                                ONE_OF + draw(2), THEN + draw(2), DEPENDENT};
    for (size_t i = 0; i < countof(chosen); i++) {
        bool is_conditional = chosen[i] == THEN || chosen[i] == ELSE;
        if (is_conditional ? node->slots[IF] != nullptr : chosen[i] != DEPENDENT || draw(2) == 0) {
            apply(applied, node, chosen[i], node->slots[chosen[i]]);
        }
    }
}

/* Returns whether every chosen schema really applies to the value and accepts it. */
static bool fits_all(const struct applied *applied, const struct value *value) {
    for (size_t i = 0; i < applied->count; i++) {
        enum slot slot = applied->items[i].slot;
        if (!is_valid(applied->items[i].node, value) ||
            (slot == DEPENDENT && (value->kind != OBJECT || value->members[0] == nullptr)) ||
            ((slot == THEN || slot == ELSE) &&
             is_valid(applied->items[i].parent->slots[IF], value) != (slot == THEN))) {
            return false;
        }
    }
    return true;
}

/* Generates a value whose members are all declared by an applied schema. Returns nullptr if the
 * attempt fails. */
static struct value *draw_value(const struct applied *applied) {
    unsigned kinds = ALL_KINDS;
    for (size_t i = 0; i < applied->count; i++) {
        kinds &= applied->items[i].node->kinds;
    }
    assert_true(value_count < NODES_MAX);
    struct value *value = &values[value_count++];
    *value = (struct value){.kind = draw(2) ? OBJECT : draw(KIND_COUNT), .number = (int)draw(3)};
    while (kinds != 0 && (kinds >> value->kind & 1) == 0) {
        value->kind = draw(KIND_COUNT);
    }
    for (unsigned i = 0; i < (value->kind == OBJECT ? NAMES : value->kind == ARRAY); i++) {
        struct applied below;
        below.count = 0;
        for (size_t j = 0; j < applied->count; j++) {
            const struct node *node = applied->items[j].node;
            apply(&below, node, PROPERTY, node->slots[value->kind == ARRAY ? ITEMS : i]);
            apply(&below, node, PROPERTY, value->kind == ARRAY ? node->slots[CONTAINS] : nullptr);
        }
        value->members[i] = below.count > 0 && draw(4) > 0 ? draw_value(&below) : nullptr;
    }
    return fits_all(applied, value) ? value : nullptr;
}

/* --- The test cases --- */

static bool is_accepted(const struct node *older, const struct node *newer,
                        struct esk_buffer texts[2], struct esk_error *error) {
    texts[0].size = texts[1].size = 0;
    write_node(&texts[0], older);
    write_node(&texts[1], newer);
    enum esk_err err =
        esk_schema_backward(ESK_SCHEMA_JSON, esk_schema_standalone(esk_buffer_slice(&texts[1])),
                            esk_schema_standalone(esk_buffer_slice(&texts[0])), error);
    esk_buffer_u8(&texts[0], 0);
    esk_buffer_u8(&texts[1], 0);
    assert_true(err == ESK_OK || err == ESK_ERR_CONFLICT);
    return err == ESK_OK;
}

static struct node *begin_round(unsigned round) {
    const char *seed = getenv("ESK_SEED");
    random_state = (seed != nullptr ? strtoull(seed, nullptr, 10) : 0) * ROUNDS + round;
    random_state *= UINT64_C(0x9e3779b97f4a7c15);
    node_count = 0;
    return draw_node(1 + draw(3));
}

static void an_accepted_change_keeps_declared_values_valid(void **) {
    struct esk_buffer texts[2] = {0};
    unsigned accepted_count = 0, checked_count = 0;
    for (unsigned round = 0; round < ROUNDS; round++) {
        const struct node *older = begin_round(round);
        struct node *newer = copy_node(older);
        for (unsigned changes = 1 + draw(2); changes > 0; changes--) {
            change_node(newer + draw((unsigned)(&nodes[node_count] - newer)));
        }
        bool is_compatible = is_accepted(older, newer, texts, nullptr);
        accepted_count += is_compatible;
        for (unsigned i = 0; is_compatible && i < VALUES_PER_ROUND; i++) {
            struct applied applied;
            applied.count = 0;
            apply(&applied, nullptr, PROPERTY, older);
            value_count = 0;
            const struct value *value = draw_value(&applied);
            checked_count += value != nullptr;
            if (value != nullptr && !is_valid(newer, value)) {
                fprintf(stderr, "old: %s\nnew: %s\n", texts[0].data, texts[1].data);
                fail_msg("round %u: the change is accepted, but an old value is invalid", round);
            }
        }
    }
    assert_in_range(accepted_count, ROUNDS / 4, ROUNDS - ROUNDS / 8);
    assert_true(checked_count > ROUNDS * 4);
    esk_buffer_fini(&texts[0]);
    esk_buffer_fini(&texts[1]);
}

/* Returns whether a new property must be compatible. That is not so with additionalProperties,
 * which restricts new names, or with `not`, `if` or a nested oneOf, which also depend on what their
 * schemas reject. */
static bool only_adds_rules(void) {
    unsigned one_of_count = 0; /* Counts both the old schema and its copy. */
    for (size_t i = 0; i < node_count; i++) {
        if (nodes[i].slots[ADDITIONAL] || nodes[i].slots[NOT] || nodes[i].slots[IF]) {
            return false;
        }
        one_of_count += nodes[i].slots[ONE_OF] || nodes[i].slots[ONE_OF + 1];
    }
    return one_of_count <= 2;
}

static void adding_an_optional_property_is_accepted(void **) {
    struct esk_buffer texts[2] = {0};
    struct esk_error error;
    for (unsigned round = 0; round < ROUNDS; round++) {
        const struct node *older = begin_round(round);
        struct node *newer = copy_node(older);
        struct node *changed = newer + draw((unsigned)(&nodes[node_count] - newer));
        changed->slots[PROPERTY + NAMES] = draw_node(0);
        if (only_adds_rules() && !is_accepted(older, newer, texts, &error)) {
            fprintf(stderr, "old: %s\nnew: %s\n", texts[0].data, texts[1].data);
            fail_msg("round %u: %s", round, error.text);
        }
    }
    esk_buffer_fini(&texts[0]);
    esk_buffer_fini(&texts[1]);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_accepted_change_keeps_declared_values_valid),
        cmocka_unit_test(adding_an_optional_property_is_accepted),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
