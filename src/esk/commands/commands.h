/* SPDX-License-Identifier: Apache-2.0 */
/* The commands of esk. Each runs once and returns an enum esk_exit. */
#pragma once

#include "esk/cli/session.h"

esk_command_function esk_topic_create;
esk_command_function esk_topic_list;
esk_command_function esk_topic_describe;
esk_command_function esk_topic_config_command;
esk_command_function esk_topic_add_partitions;
esk_command_function esk_topic_delete;
esk_command_function esk_topic_trim;
esk_command_function esk_topic_erase;
esk_command_function esk_produce;
esk_command_function esk_consume;
esk_command_function esk_search;
esk_command_function esk_group_offsets;
esk_command_function esk_group_commit;
esk_command_function esk_topic_tail;
esk_command_function esk_group_describe;
esk_command_function esk_group_seek;
esk_command_function esk_group_list;
esk_command_function esk_group_delete;
esk_command_function esk_group_delete_offsets;
esk_command_function esk_queue_create;
esk_command_function esk_queue_describe;
esk_command_function esk_queue_config;
esk_command_function esk_queue_take;
esk_command_function esk_queue_ack;
esk_command_function esk_queue_job;
esk_command_function esk_queue_cancel;
esk_command_function esk_queue_redrive;
esk_command_function esk_cluster_key;
esk_command_function esk_cluster_nodes;
esk_command_function esk_cluster_ready;
esk_command_function esk_cluster_may_stop;
esk_command_function esk_cluster_allow_stop;
esk_command_function esk_cluster_check_removed;
esk_command_function esk_cluster_drain;
esk_command_function esk_cluster_resume;
esk_command_function esk_cluster_remove;
esk_command_function esk_cluster_topic;
esk_command_function esk_cluster_defaults;
esk_command_function esk_cluster_move;
esk_command_function esk_cluster_accept_loss;
esk_command_function esk_admin_read_segment;
/* Appends the cluster summary of `esk status`, or nothing for a single broker. Overwrites the
 * session's last response. */
void esk_cluster_print_status(struct esk_session *session);
/* Both take the response of GET /cluster. The first lists the Kafka listeners if a node has
 * several. The second tries their addresses, prints the results and returns the exit code. */
void esk_cluster_print_kafka(struct esk_buffer *out, const struct esk_json_value *cluster);
int esk_cluster_try_kafka(struct esk_session *session, const struct esk_json_value *cluster);
esk_command_function esk_api_key_create;
esk_command_function esk_key_list;
esk_command_function esk_api_key_revoke;
esk_command_function esk_key_rescue;
/* Sends a request that creates a key or a user, and prints the result with its warning. */
int esk_key_post(struct esk_session *session, const char *path, struct esk_slice body);
void esk_write_if_not_exists(struct esk_json_writer *writer, const struct esk_arguments *arguments);
esk_command_function esk_user_create;
esk_command_function esk_user_password;
esk_command_function esk_user_list;
esk_command_function esk_user_delete;
esk_command_function esk_silence_list;
esk_command_function esk_silence_set;
esk_command_function esk_silence_delete;
esk_command_function esk_quota_list;
esk_command_function esk_quota_set;
esk_command_function esk_quota_delete;
esk_command_function esk_acl_list_command;
esk_command_function esk_acl_add_command;
esk_command_function esk_acl_remove_command;
esk_command_function esk_acl_check_command;
esk_command_function esk_schema_register;
esk_command_function esk_schema_check;
esk_command_function esk_schema_list;
esk_command_function esk_schema_show;
esk_command_function esk_schema_latest;
esk_command_function esk_schema_references_command;
esk_command_function esk_schema_delete_command;
esk_command_function esk_schema_compatibility_command;
esk_command_function esk_client_list_command;
esk_command_function esk_client_describe_command;
esk_command_function esk_connections;
esk_command_function esk_debug_bundle;
esk_command_function esk_debug_log_level;
esk_command_function esk_txn_list;
esk_command_function esk_txn_describe;
esk_command_function esk_txn_abort;
esk_command_function esk_group_names;
esk_command_function esk_producer_list;
esk_command_function esk_producer_forget;
esk_command_function esk_raft_list;
esk_command_function esk_admin_run_retention;
esk_command_function esk_admin_run_compaction;
esk_command_function esk_admin_scrub;
esk_command_function esk_admin_reset_offsets;
esk_command_function esk_admin_tiered;
esk_command_function esk_tier_status;
esk_command_function esk_tier_verify;
esk_command_function esk_tier_claim;
esk_command_function esk_tier_check;
esk_command_function esk_tier_restore;
esk_command_function esk_tier_adopt;
esk_command_function esk_tier_forget;
esk_command_function esk_mirror_create;
esk_command_function esk_mirror_list;
esk_command_function esk_mirror_status;
esk_command_function esk_mirror_verify;
esk_command_function esk_mirror_promote;
esk_command_function esk_mirror_failover;
esk_command_function esk_mirror_config;
esk_command_function esk_mirror_delete;
esk_command_function esk_admin_catalogue;
esk_command_function esk_bench_produce;
esk_command_function esk_bench_consume;
esk_command_function esk_topic_export;
esk_command_function esk_topic_import;
esk_command_function esk_kafka_trace;
esk_command_function esk_backup_command;
esk_command_function esk_status_command;
esk_command_function esk_ping_command;
esk_command_function esk_version_command;

/* Prints the completions for the argument that is esk_names_cursor, which is recognised by its
 * address. */
esk_command_function esk_names;
extern const char esk_names_cursor[];

/* Commits `offset` as the next offset that the group reads. Returns an enum esk_exit. */
int esk_commit(struct esk_session *session, const char *group, const char *topic,
               uint64_t partition, uint64_t offset);

/* Warns if a group's lag, as returned by GET /groups, omits partitions that have no leader, and
 * if retention is about to overtake the group or has done so. */
void esk_warn_of_lag(const struct esk_json_value *group);

/* Warns of the unwritable and unreadable partitions in a topic's description or totals. Returns
 * whether any partition is unreadable. */
bool esk_warn_of_partitions(const struct esk_json_value *topic);

/* Returns the value of --key-separator, with `\t` translated to a tab, or nullptr if it was not
 * given. */
const char *esk_separator(const struct esk_arguments *arguments);
