/* SPDX-License-Identifier: Apache-2.0 */
/* Applies an entry of every kind to an offset partition, and checks that a snapshot keeps its
 * effect. */
#include "groups/offsets/awaited_topics.h"

#include "support/model/entry_script.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

static struct entry_script script;

static void run_golden(const char *kind) {
    entry_script_run(&script, golden_entry("offsets", kind));
}

static void run(const struct esk_offsets_change *change) {
    struct esk_buffer payload = {0};
    esk_offsets_encode(&payload, change);
    entry_script_run(&script, esk_buffer_slice(&payload));
    esk_buffer_fini(&payload);
}

/* Runs an entry of a kind that has the fields of offsets_committed. */
static void run_commit(enum esk_offsets_kind kind, uint64_t topic) {
    struct esk_buffer commits = {0};
    esk_commits_encode(&(struct esk_committed){.topic = topic, .offset = 5}, 1, &commits);
    run(&(struct esk_offsets_change){
        .kind = kind, .offsets_committed = {esk_slice_text("h"), esk_buffer_slice(&commits)}});
    esk_buffer_fini(&commits);
}

static void run_commits(void) {
    run_golden("offset_committed");
    run_golden("offsets_committed");
    run_commit(ESK_OFFSETS_OFFSETS_OVERRIDDEN, 20);
    run_commit(ESK_OFFSETS_OFFSETS_EXPIRED, 20);
    run_commit(ESK_OFFSETS_OFFSETS_COPIED, 17);
    run_golden("commits_reset");
    run_golden("expiry_started");
    run_golden("named_topic_dropped");
    run_golden("tombstone_kept");
}

static void run_groups(void) {
    run_golden("group_assigned");
    run_golden("group_deleted");
    run_golden("classic_stored");
    run_golden("group_purged");
    run_golden("served_changed");
    run_golden("consumer_topic_started");
    run(&(struct esk_offsets_change){.kind = ESK_OFFSETS_GROUP_DELETED,
                                     .group_deleted = {esk_slice_text("g")}});
    run_golden("queue_stored");
    run_golden("queue_patched");
    run_golden("queue_counted");
    run_golden("queue_scheduled");
    run_golden("share_topic_started");
    run_golden("topic_dropped");
    run_golden("topic_awaited");
}

static void run_transactions(void) {
    run_golden("transaction_changed");
    run_golden("offsets_staged");
    run_golden("offsets_staged_in_order");
    run_golden("offsets_marked");
    run_golden("transaction_forgotten");
}

static void every_kind_survives_a_snapshot(void **) {
    static struct esk_offsets offsets, replica;
    esk_offsets_init(&offsets);
    esk_offsets_init(&replica);
    script = (struct entry_script){
        .kinds = esk_offsets_kinds, .machine = &offsets.machine, .replica = &replica.machine};
    run_commits();
    run_groups();
    run_transactions();
    entry_script_end(&script);
    esk_offsets_fini(&offsets);
    esk_offsets_fini(&replica);
}

static void drop_topic_of_queue(const char *name, bool is_awaited) {
    run_commit(ESK_OFFSETS_OFFSETS_COMMITTED, 20);
    run(&(struct esk_offsets_change){.kind = ESK_OFFSETS_SHARE_TOPIC_STARTED,
                                     .share_topic_started = {20, 1, esk_slice_text("h")}});
    run(&(struct esk_offsets_change){
        .kind = ESK_OFFSETS_NAMED_TOPIC_DROPPED,
        .named_topic_dropped = {20, esk_slice_text(name), is_awaited}});
}

static void a_queue_awaits_the_newest_names_once_and_none_of_an_old_entry(void **) {
    static struct esk_offsets offsets, replica;
    char name[250] = "";
    esk_offsets_init(&offsets);
    esk_offsets_init(&replica);
    script = (struct entry_script){
        .kinds = esk_offsets_kinds, .machine = &offsets.machine, .replica = &replica.machine};
    drop_topic_of_queue("a", true);
    drop_topic_of_queue("old", false);
    drop_topic_of_queue("b", true);
    drop_topic_of_queue("a", true);
    struct esk_consumer_group_state *group = esk_map_get(&replica.groups, esk_slice_text("h"));
    assert_true(esk_slice_equal(esk_awaited_topics(group), esk_slice_text("\001b\001a")));

    for (int i = 0; i < 300; i++) {
        snprintf(name, sizeof name, "%0249d", i);
        esk_awaited_topics_set(group, esk_slice_text(name), true);
    }
    const struct esk_slice names = esk_awaited_topics(group);
    assert_in_range(names.size, ESK_AWAITED_TOPICS_BYTES_MAX - 250, ESK_AWAITED_TOPICS_BYTES_MAX);
    assert_memory_equal(names.data + names.size - 249, name, 249);
    esk_offsets_fini(&offsets);
    esk_offsets_fini(&replica);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_kind_survives_a_snapshot),
        cmocka_unit_test(a_queue_awaits_the_newest_names_once_and_none_of_an_old_entry)};
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
