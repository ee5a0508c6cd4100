/* SPDX-License-Identifier: Apache-2.0 */
/* Tests schemas in the catalogue: lookups, sharing, deletion, inconsistent entries, references, and
 * that a snapshot recreates the state. */
#include "catalogue/schemas/schemas.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

static enum esk_err add_linked(struct esk_schemas *schemas, uint32_t id, const char *subject,
                               uint32_t version, enum esk_schema_type type, const char *text,
                               struct esk_slice links) {
    const struct esk_catalogue_change change = {
        .kind = ESK_CATALOGUE_SCHEMA_VERSION,
        .schema_version =
            {
                .id = id,
                .version = version,
                .type = type,
                .fingerprint = id * 11,
                .form = schemas->form,
                .subject = esk_slice_text(subject),
                .references = links,
                .text = esk_slice_text(text),
            },
    };
    struct esk_error error;
    return esk_schemas_apply(schemas, &change, &error);
}

static enum esk_err add(struct esk_schemas *schemas, uint32_t id, const char *subject,
                        uint32_t version, enum esk_schema_type type, const char *text) {
    return add_linked(schemas, id, subject, version, type, text, esk_slice("", 0));
}

static enum esk_err drop(struct esk_schemas *schemas, const char *subject, uint32_t version,
                         bool permanent) {
    const struct esk_catalogue_change change = {
        .kind = ESK_CATALOGUE_SCHEMA_DELETED,
        .schema_deleted = {.subject = esk_slice_text(subject),
                           .version = version,
                           .permanent = permanent},
    };
    struct esk_error error;
    return esk_schemas_apply(schemas, &change, &error);
}

static void fill(struct esk_schemas *schemas) {
    esk_schemas_init(schemas);
    assert_int_equal(add(schemas, 1, "b", 1, ESK_SCHEMA_AVRO, "\"int\""), ESK_OK);
    assert_int_equal(add(schemas, 2, "a", 1, ESK_SCHEMA_JSON, "{}"), ESK_OK);
    assert_int_equal(add(schemas, 3, "b", 2, ESK_SCHEMA_AVRO, "\"long\""), ESK_OK);
}

static bool says(const struct esk_schema *schema, const char *text) {
    return schema != nullptr &&
           esk_slice_equal(esk_slice(schema->text->data, schema->text->size), esk_slice_text(text));
}

static const struct esk_schema *find(const struct esk_schemas *schemas, const char *subject,
                                     uint32_t version) {
    return esk_subject_version(esk_schemas_subject(schemas, esk_slice_text(subject)), version,
                               false);
}

static void found_by_id_and_by_subject(void **) {
    struct esk_schemas schemas;
    fill(&schemas);
    assert_null(esk_schemas_find(&schemas, 0));
    assert_null(esk_schemas_find(&schemas, 4));
    assert_null(find(&schemas, "c", 0));
    assert_null(find(&schemas, "b", 3));
    assert_ptr_equal(find(&schemas, "b", 0), esk_schemas_find(&schemas, 3));
    assert_true(says(find(&schemas, "b", 0), "\"long\""));
    assert_true(says(find(&schemas, "b", 1), "\"int\""));
    assert_string_equal(find(&schemas, "b", 1)->subject->name, "b");
    size_t count;
    const struct esk_subject **sorted = esk_schemas_sorted(&schemas, &count);
    assert_int_equal(count, 2);
    assert_string_equal(sorted[0]->name, "a");
    assert_int_equal(sorted[1]->count, 2);
    free(sorted);
    esk_schemas_fini(&schemas);
}

static void what_does_not_fit_is_refused(void **) {
    struct esk_schemas schemas;
    fill(&schemas);
    assert_int_equal(add(&schemas, 0, "a", 2, ESK_SCHEMA_JSON, "{}"), ESK_ERR_CORRUPT);
    assert_int_equal(add(&schemas, 3, "a", 2, ESK_SCHEMA_JSON, "{}"), ESK_ERR_CORRUPT);
    assert_int_equal(add(&schemas, 4, "a", 1, ESK_SCHEMA_JSON, "{}"), ESK_ERR_CORRUPT);
    assert_int_equal(add(&schemas, 4, "a\n", 1, ESK_SCHEMA_JSON, "{}"), ESK_ERR_CORRUPT);
    assert_int_equal(add(&schemas, 4, "a", 2, 9, "{}"), ESK_ERR_VERSION);
    assert_int_equal(drop(&schemas, "a", 2, false), ESK_ERR_CORRUPT);
    assert_int_equal(drop(&schemas, "a", 1, true), ESK_ERR_CORRUPT);
    assert_int_equal(drop(&schemas, "c", 0, false), ESK_ERR_CORRUPT);
    assert_int_equal(schemas.next_id, 4);
    assert_int_equal(add(&schemas, 4, "a", 2, ESK_SCHEMA_JSON, "{}"), ESK_OK);
    esk_schemas_fini(&schemas);
}

static void an_entry_of_the_first_kind_is_a_version_without_references(void **) {
    struct esk_schemas schemas;
    struct esk_error error;
    esk_schemas_init(&schemas);
    const struct esk_catalogue_change change = {
        .kind = ESK_CATALOGUE_SCHEMA_REGISTERED,
        .schema_registered = {1, 1, ESK_SCHEMA_AVRO, 7, esk_slice_text("a"),
                              esk_slice_text("\"int\"")},
    };
    assert_int_equal(esk_schemas_apply(&schemas, &change, &error), ESK_OK);
    assert_true(says(find(&schemas, "a", 1), "\"int\""));
    assert_int_equal(find(&schemas, "a", 1)->links.size, 0);
    /* The stored fingerprint is for another canonical form. */
    assert_true(find(&schemas, "a", 1)->fingerprint == 0);
    esk_schemas_fini(&schemas);
}

static void copy(void *context, struct esk_slice payload) {
    struct esk_catalogue_change change;
    struct esk_error error;
    assert_int_equal(esk_catalogue_decode(payload, &change, &error), ESK_OK);
    assert_int_equal(esk_schemas_apply(context, &change, &error), ESK_OK);
}

static void assert_same(const struct esk_schemas *one, const struct esk_schemas *other) {
    assert_int_equal(one->next_id, other->next_id);
    assert_int_equal(one->bytes, other->bytes);
    assert_int_equal(one->settings.level, other->settings.level);
    assert_int_equal(one->subjects.count, other->subjects.count);
    struct esk_link *a = one->versions.next;
    struct esk_link *b = other->versions.next;
    for (; a != &one->versions; a = a->next, b = b->next) {
        assert_ptr_not_equal(b, &other->versions);
        const struct esk_schema *left = ESK_CONTAINER(a, struct esk_schema, link);
        const struct esk_schema *right = ESK_CONTAINER(b, struct esk_schema, link);
        assert_int_equal(left->id, right->id);
        assert_int_equal(left->version, right->version);
        assert_int_equal(left->type, right->type);
        assert_int_equal(left->is_deleted, right->is_deleted);
        assert_true(left->fingerprint == right->fingerprint);
        assert_string_equal(left->subject->name, right->subject->name);
        assert_true(esk_slice_equal(left->links, right->links));
        assert_int_equal(left->text->size, right->text->size);
        assert_memory_equal(left->text->data, right->text->data, left->text->size);
        assert_int_equal(left->subject->settings.level, right->subject->settings.level);
    }
    assert_ptr_equal(b, &other->versions);
}

static void set_level(struct esk_schemas *schemas, const char *subject,
                      enum esk_schema_level level) {
    const struct esk_catalogue_change change = {
        .kind = ESK_CATALOGUE_SCHEMA_SETTINGS,
        .schema_settings = {.level = level, .subject = esk_slice_text(subject)},
    };
    struct esk_error error;
    assert_int_equal(esk_schemas_apply(schemas, &change, &error), ESK_OK);
}

static void imported_ids_and_versions_come_in_any_order(void **) {
    struct esk_schemas schemas;
    struct esk_schemas again;
    esk_schemas_init(&schemas);
    assert_int_equal(add(&schemas, 2000000000, "a", 9, ESK_SCHEMA_AVRO, "\"int\""), ESK_OK);
    assert_int_equal(add(&schemas, 500, "a", 3, ESK_SCHEMA_AVRO, "\"long\""), ESK_OK);
    assert_int_equal(add(&schemas, 500, "b", 1, ESK_SCHEMA_AVRO, ""), ESK_OK);
    assert_int_equal(drop(&schemas, "b", 1, false), ESK_OK);
    assert_int_equal(drop(&schemas, "b", 1, true), ESK_OK);
    assert_int_equal(add(&schemas, 500, "c", 1, ESK_SCHEMA_AVRO, ""), ESK_OK);
    assert_int_equal(add(&schemas, 7, "a", 3, ESK_SCHEMA_AVRO, "\"float\""), ESK_ERR_CORRUPT);
    esk_schemas_init(&again);
    esk_schemas_snapshot(&schemas, copy, nullptr, &again);
    assert_same(&schemas, &again);
    assert_int_equal(again.next_id, 2000000001);
    assert_int_equal(find(&again, "a", 0)->version, 9);
    assert_ptr_equal(esk_schemas_find(&schemas, 500)->next_same, find(&schemas, "c", 1));
    assert_int_equal(esk_schemas_find_from(&again, 1)->id, 500);
    assert_int_equal(esk_schemas_find_from(&again, 501)->id, 2000000000);
    assert_null(esk_schemas_find(&again, 501));
    esk_schemas_fini(&schemas);
    esk_schemas_fini(&again);
}

static void a_snapshot_makes_the_same_state(void **) {
    struct esk_schemas schemas;
    struct esk_schemas again;
    struct esk_buffer links;
    fill(&schemas);
    esk_buffer_init(&links);
    esk_schema_link_append(&links,
                           &(struct esk_schema_link){esk_slice_text("x"), esk_slice_text("b"), 1});
    /* Several subjects share an id, one with different whitespace. The id's first version is
     * deleted. */
    assert_int_equal(add(&schemas, 1, "c", 1, ESK_SCHEMA_AVRO, ""), ESK_OK);
    assert_int_equal(add(&schemas, 1, "d", 1, ESK_SCHEMA_AVRO, " \"int\""), ESK_OK);
    assert_int_equal(add(&schemas, 1, "e", 1, ESK_SCHEMA_AVRO, "\"int\""), ESK_OK);
    assert_int_equal(
        add_linked(&schemas, 4, "d", 2, ESK_SCHEMA_AVRO, "\"x\"", esk_buffer_slice(&links)),
        ESK_OK);
    assert_int_equal(drop(&schemas, "b", 1, false), ESK_OK);
    assert_int_equal(drop(&schemas, "b", 1, true), ESK_OK);
    assert_int_equal(drop(&schemas, "a", 0, false), ESK_OK);
    assert_int_equal(add(&schemas, 5, "z", 1, ESK_SCHEMA_JSON, "true"), ESK_OK);
    assert_int_equal(drop(&schemas, "z", 0, false), ESK_OK);
    assert_int_equal(drop(&schemas, "z", 0, true), ESK_OK);
    set_level(&schemas, "", ESK_SCHEMA_LEVEL_FULL);
    set_level(&schemas, "none yet", ESK_SCHEMA_LEVEL_NONE);
    const struct esk_catalogue_change config = esk_schema_settings_entry(
        esk_slice_text("n"), (struct esk_schema_settings){.normalize = ESK_SCHEMA_NORMALIZE_TRUE});
    assert_int_equal(esk_schemas_apply(&schemas, &config, nullptr), ESK_OK);
    esk_schemas_init(&again);
    esk_schemas_snapshot(&schemas, copy, nullptr, &again);
    assert_same(&schemas, &again);
    assert_int_equal(again.next_id, 6); /* Id 5 is not reused. */
    assert_int_equal(esk_schemas_subject(&again, esk_slice_text("n"))->settings.normalize,
                     ESK_SCHEMA_NORMALIZE_TRUE);
    assert_int_equal(esk_schemas_with_guid(&again, find(&schemas, "d", 1)->guid)->id, 1);
    assert_true(says(find(&again, "c", 1), "\"int\""));
    assert_true(says(find(&again, "d", 1), " \"int\""));
    assert_string_equal(esk_schemas_find(&again, 1)->subject->name, "c");
    esk_buffer_fini(&links);
    esk_schemas_fini(&schemas);
    esk_schemas_fini(&again);
}

static void what_is_read_stays_until_nobody_reads(void **) {
    struct esk_schemas schemas;
    fill(&schemas);
    const struct esk_schema *schema = find(&schemas, "a", 1);
    schemas.readers.count++;
    assert_int_equal(drop(&schemas, "a", 0, false), ESK_OK);
    assert_null(find(&schemas, "a", 1));
    assert_ptr_equal(esk_schemas_find(&schemas, 2), schema); /* Records may still carry the id. */
    assert_int_equal(drop(&schemas, "a", 0, true), ESK_OK);
    assert_null(esk_schemas_find(&schemas, 2));
    assert_null(esk_schemas_subject(&schemas, esk_slice_text("a")));
    assert_true(says(schema, "{}"));
    assert_string_equal(schema->subject->name, "a");
    schemas.readers.count--;
    schemas.readers.idle(&schemas.readers);
    assert_null(schemas.gone);
    esk_schemas_fini(&schemas);
}

static void references_come_before_what_refers_to_them(void **) {
    struct esk_schemas schemas;
    struct esk_buffer links;
    struct esk_schema_reference *references;
    struct esk_error error;
    size_t count;
    esk_schemas_init(&schemas);
    esk_buffer_init(&links);
    assert_int_equal(add(&schemas, 1, "a", 1, ESK_SCHEMA_JSON, "1"), ESK_OK);
    const struct esk_schema_link a = {esk_slice_text("a.json"), esk_slice_text("a"), 1};
    const struct esk_schema_link b = {esk_slice_text("b.json"), esk_slice_text("b"), 1};
    esk_schema_link_append(&links, &a);
    assert_int_equal(
        add_linked(&schemas, 2, "b", 1, ESK_SCHEMA_JSON, "2", esk_buffer_slice(&links)), ESK_OK);
    links.size = 0;
    esk_schema_link_append(&links, &b);
    esk_schema_link_append(&links, &a);
    assert_int_equal(esk_schemas_resolve(&schemas, ESK_SCHEMA_JSON, esk_buffer_slice(&links),
                                         &references, &count, &error),
                     ESK_OK);
    assert_int_equal(count, 2); /* "a" is listed once, although it is referenced twice. */
    assert_true(esk_slice_equal(references[0].name, a.name));
    assert_true(esk_slice_equal(references[0].text, esk_slice_text("1")));
    assert_true(esk_slice_equal(references[1].name, b.name));
    free(references);
    assert_int_equal(esk_schemas_resolve(&schemas, ESK_SCHEMA_AVRO, esk_buffer_slice(&links),
                                         &references, &count, &error),
                     ESK_ERR_INVALID);
    assert_string_equal(error.text, "reference 'b.json' is of type json_schema, not avro");
    assert_null(esk_schemas_referrer(&schemas, find(&schemas, "b", 1), true, nullptr));
    assert_string_equal(
        esk_schemas_referrer(&schemas, find(&schemas, "a", 1), true, nullptr)->subject->name, "b");
    esk_buffer_fini(&links);
    esk_schemas_fini(&schemas);
}

static void a_chain_of_references_is_bounded(void **) {
    struct esk_schemas schemas;
    struct esk_buffer links;
    struct esk_schema_reference *references;
    struct esk_error error;
    size_t count;
    esk_schemas_init(&schemas);
    esk_buffer_init(&links);
    for (uint32_t i = 1; i <= ESK_SCHEMA_REFERENCES_MAX + 1; i++) {
        char name[16];
        (void)snprintf(name, sizeof(name), "s%u", i);
        assert_int_equal(
            add_linked(&schemas, i, name, 1, ESK_SCHEMA_JSON, "{}", esk_buffer_slice(&links)),
            ESK_OK);
        enum esk_err err = esk_schemas_resolve(&schemas, ESK_SCHEMA_JSON, esk_buffer_slice(&links),
                                               &references, &count, &error);
        assert_int_equal(err, ESK_OK);
        assert_int_equal(count, i - 1);
        free(references);
        links.size = 0;
        esk_schema_link_append(
            &links, &(struct esk_schema_link){esk_slice_text(name), esk_slice_text(name), 1});
    }
    assert_int_equal(esk_schemas_resolve(&schemas, ESK_SCHEMA_JSON, esk_buffer_slice(&links),
                                         &references, &count, &error),
                     ESK_ERR_INVALID);
    esk_buffer_fini(&links);
    esk_schemas_fini(&schemas);
}

static void all_texts_together_are_bounded(void **) {
    struct esk_schemas schemas;
    esk_schemas_init(&schemas);
    char *text = esk_alloc_zeroed(1, ESK_SCHEMA_BYTES_MAX + 1);
    memset(text, 'x', ESK_SCHEMA_BYTES_MAX);
    uint32_t id = 1;
    uint64_t bytes = 0;
    for (; bytes + ESK_SCHEMA_BYTES_MAX <= ESK_SCHEMAS_BYTES_MAX; id++) {
        assert_int_equal(add(&schemas, id, "s", id, ESK_SCHEMA_AVRO, text), ESK_OK);
        bytes += ESK_SCHEMA_BYTES_MAX;
    }
    assert_int_equal(add(&schemas, id, "s", id, ESK_SCHEMA_AVRO, text), ESK_ERR_CORRUPT);
    free(text);
    esk_schemas_fini(&schemas);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(found_by_id_and_by_subject),
        cmocka_unit_test(what_does_not_fit_is_refused),
        cmocka_unit_test(an_entry_of_the_first_kind_is_a_version_without_references),
        cmocka_unit_test(imported_ids_and_versions_come_in_any_order),
        cmocka_unit_test(a_snapshot_makes_the_same_state),
        cmocka_unit_test(what_is_read_stays_until_nobody_reads),
        cmocka_unit_test(references_come_before_what_refers_to_them),
        cmocka_unit_test(a_chain_of_references_is_bounded),
        cmocka_unit_test(all_texts_together_are_bounded),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
