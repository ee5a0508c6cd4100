/* SPDX-License-Identifier: Apache-2.0 */
/* Reads and changes the settings of a consumer group (catalogue/settings/group_settings.h). */
#pragma once

#include "broker/access/caller.h"
#include "broker/groups/request.h"
#include "catalogue/settings/group_settings.h"

/* Returns this shard's copy of the group settings. */
const struct esk_group_settings *esk_broker_group_settings(const struct esk_broker_shard *shard);
/* Returns this shard's copy of the owners of groups. */
const struct esk_owners *esk_broker_group_owners(const struct esk_broker_shard *shard);
/* Returns the group's owner according to this shard's catalogue, or 0 if it has none. */
uint64_t esk_broker_group_owner(const struct esk_broker_shard *shard, struct esk_slice group);

struct esk_consumer_group_configuration {
    struct esk_group_request request;
    bool is_named[ESK_GROUP_SETTING_COUNT];           /* Selects the settings to change. */
    struct esk_slice values[ESK_GROUP_SETTING_COUNT]; /* nullptr data restores the default. */
    bool is_dry_run;
    /* To change the dead-letter settings, it needs Write on the dead-letter topic, and for copies
     * Read on the topics that the group reads now. Removing this caller later does not stop the
     * letters. It is nullptr for a mirror. */
    const struct esk_caller *caller;
    /* Refuses a dead-letter topic that cannot be used at present. Kafka accepts such a topic. */
    bool checks_dead_letter_topic;
};
/* Changes the settings atomically; they are durable when `done` reports success. Only an admin or
 * the group's owner may do so. Fails with ESK_ERR_INVALID if a value is invalid or too many groups
 * have settings, and with ESK_ERR_FORBIDDEN if the caller lacks a right for dead letters. */
void esk_broker_group_configure(struct esk_broker_shard *shard,
                                struct esk_consumer_group_configuration *configuration);

/* Returns the name of the group's dead-letter topic, which is empty if dead letters are off. They
 * are also off if release 0.2 stored the name, because it checked nobody's rights.
 * The name is borrowed until the next catalogue entry is applied. */
struct esk_slice esk_broker_dead_letter_topic(const struct esk_broker_shard *shard,
                                              struct esk_slice group);
/* Returns whether a mirror has set the group's dead-letter topic. No caller's rights were checked
 * then, so the letters may copy from and to only the topics that the second function allows. */
bool esk_dead_letters_are_mirrored(const struct esk_broker_shard *shard, struct esk_slice group);
bool esk_mirrored_letters_may_use(const struct esk_broker_shard *shard, struct esk_slice topic);
/* Returns whether a copy of a record of `topic` would reach the caller who set the group's
 * dead-letter topic, although that caller may not read `topic`. A group can begin to read a topic
 * after that caller's rights were checked. A caller without any right on the letters gets none. */
bool esk_dead_letters_would_leak(const struct esk_broker_shard *shard, struct esk_slice group,
                                 struct esk_slice topic);
/* Returns whether a DENY keeps the caller from learning that `topic` is the group's dead-letter
 * topic, which is a setting of the group. */
bool esk_dead_letter_topic_is_hidden(const struct esk_caller *caller, struct esk_slice group,
                                     struct esk_slice topic);
/* Checks the safeguards of KIP-1191: the topic has the prefix of dead-letter topics, exists, and
 * has errors.deadletterqueue.group.enable. Returns ESK_ERR_INVALID otherwise. */
enum esk_err esk_broker_dead_letter_topic_check(const struct esk_broker_shard *shard,
                                                struct esk_slice topic, struct esk_error *error);
