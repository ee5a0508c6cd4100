/* SPDX-License-Identifier: Apache-2.0 */
/* Applies an entry of every kind to the catalogue, and checks that a snapshot keeps its effect. */
#include "catalogue/catalogue.h"

#include "support/model/entry_script.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define TOPIC 17 /* The topic id that the golden entries use. */
#define TEXT(text) esk_slice_text(text)
#define RUN(upper, lower, ...)                                                                     \
    run(&(struct esk_catalogue_change){.kind = ESK_CATALOGUE_##upper, .lower = {__VA_ARGS__}})

static struct entry_script script;

static void run(const struct esk_catalogue_change *change) {
    struct esk_block *payload = esk_catalogue_payload(change);
    entry_script_run(&script, esk_slice(payload->data, payload->size));
    esk_block_release(payload);
}

static void run_golden(const char *kind) {
    entry_script_run(&script, golden_entry("catalogue", kind));
}

static struct esk_catalogue_change golden(const char *kind) {
    struct esk_catalogue_change change;
    assert_int_equal(esk_catalogue_decode(golden_entry("catalogue", kind), &change, nullptr),
                     ESK_OK);
    return change;
}

static void run_topics(void) {
    run_golden("topic_defined");
    run_golden("topic_configured");
    run_golden("topic_settings");
    run_golden("partitions_added");
    run_golden("broker_settings");
    run_golden("option_defaults");
    struct esk_catalogue_change old = golden("topic_created");
    old.topic_created.topic_id = 20000;
    old.topic_created.partition_count = 1;
    run(&old);
    run_golden("cluster_identified");
    RUN(TOPIC_DELETED, topic_deleted, 20000);
    RUN(TOPIC_GONE, topic_gone, 20000);
    RUN(NEXT_GROUP, next_group, 30000);
}

static void run_nodes(void) {
    run_golden("cluster_founded");
    run_golden("node_described");
    run_golden("node_listeners");
    run_golden("node_named");
    run_golden("node_security");
    run_golden("node_version");
    run_golden("stop_reserved");
    RUN(LEVEL_RAISED, level_raised, 3);
    run_golden("groups_placed");
    RUN(REVISED, revised, .revision = 1);
    run_golden("revision_reached");
    RUN(NODE_DESCRIBED, node_described, .node = 9, .level = 3, .address = TEXT("c:9003"));
    RUN(NODE_REMOVED, node_removed, 9);
}

static void run_access(void) {
    entry_script_prepare(&script, golden_entry("catalogue", "key_former_names"));
    struct esk_catalogue_change key = golden("key_created");
    key.key_created.key_id = 7;
    run(&key);
    RUN(KEY_REVOKED, key_revoked, 7);
    run_golden("expiring_key_created");
    run_golden("key_edited");
    run_golden("keys_used");
    run_golden("acls_added");
    run_golden("acls_removed");
    run_golden("group_owned");
    RUN(GROUP_OWNED, group_owned, 7, TEXT("adopted"), 1);
    run_golden("group_released");
    run_golden("group_settings");
    run_golden("client_quota");
    run_golden("client_quota_extended");
    run_golden("metrics_subscribed");
    run_golden("silence_set");
}

static void run_producers(void) {
    run_golden("producer_block");
    RUN(PRODUCER_IDS, producer_ids, 2000, 1004, 2000);
    RUN(PRODUCER_CREATED, producer_created, .producer_id = 1004, .name = TEXT("checkout"));
    run_golden("producer_owned");
    RUN(PRODUCERS_USED, producers_used, 5000, esk_slice("\0\0\0\0\0\0\3\354", 8));
    run_golden("producers_forgotten");
}

static void run_schemas(void) {
    RUN(SCHEMA_REGISTERED, schema_registered, .id = 1, .version = 1, .type = 2,
        .subject = TEXT("a"), .text = TEXT("\"long\""));
    RUN(SCHEMA_VERSION, schema_version, .id = 2, .version = 1, .type = 2, .subject = TEXT("b"),
        .text = TEXT("\"null\""));
    RUN(SCHEMA_DELETED, schema_deleted, .version = 1, .subject = TEXT("a"));
    run_golden("schema_settings");
    run_golden("schema_config");
    run_golden("schema_alias");
    RUN(SCHEMA_NEXT_ID, schema_next_id, 5);
}

static void run_mirrors(void) {
    run_golden("mirror_defined");
    run_golden("mirror_topic");
    run_golden("mirror_topic_retired");
    struct esk_catalogue_change change = golden("mirror_acls");
    change.mirror_acls.mirror = 7;
    change.mirror_acls.removes = 0;
    run(&change);
    change = golden("mirror_schema");
    change.mirror_schema.mirror = 7;
    run(&change);
    run_golden("mirror_switched");
    run_golden("mirror_deleted");
}

static void every_kind_survives_a_snapshot(void **) {
    static struct esk_catalogue catalogue, replica;
    esk_catalogue_init(&catalogue, TOPIC);
    esk_catalogue_init(&replica, TOPIC);
    script = (struct entry_script){
        .kinds = esk_catalogue_kinds, .machine = &catalogue.machine, .replica = &replica.machine};
    run_topics();
    run_nodes();
    run_access();
    run_producers();
    run_schemas();
    run_mirrors();
    run_golden("tier_state");
    run_golden("tier_claims");
    run_golden("tier_topic");
    run_golden("cluster_refounded");
    entry_script_end(&script);
    esk_catalogue_fini(&catalogue);
    esk_catalogue_fini(&replica);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(every_kind_survives_a_snapshot)};
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
