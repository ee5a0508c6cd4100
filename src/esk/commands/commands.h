/* SPDX-License-Identifier: Apache-2.0 */
/* What the commands of esk share. command_rows.h declares the functions that esk.toml names. */
#pragma once

#include "esk/command_rows.h"

/* Appends the cluster summary of `esk status`, or nothing for a single broker. Overwrites the
 * session's last response. */
void esk_cluster_print_status(struct esk_session *session);
/* Adds the second argument to the request as its partition, and returns an enum esk_exit. */
int esk_cluster_add_partition(struct esk_session *session);
/* Both take the response of GET /cluster. The first lists the Kafka listeners if a node has
 * several. The second tries their addresses, prints the results and returns the exit code. */
void esk_cluster_print_kafka(struct esk_buffer *out, const struct esk_json_value *cluster);
int esk_cluster_try_kafka(struct esk_session *session, const struct esk_json_value *cluster);

/* Prints the completions for the argument that is esk_names_cursor, which is recognised by its
 * address. */
esk_command_function esk_names;
extern const char esk_names_cursor[];

/* Appends the `remarks` of a description after an empty line, if it has any. */
void esk_append_remark_lines(struct esk_buffer *out, const struct esk_json_value *object);

/* Commits `offset` as the next offset that the group reads. Returns an enum esk_exit. The
 * command's row must have none of these fields. */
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
