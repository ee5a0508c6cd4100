/* SPDX-License-Identifier: Apache-2.0 */
/* Includes and helpers that all route handlers share. */
#pragma once

#include "broker/cluster/health/partition_condition.h"
#include "server/http/calls/handlers_private.h"
#include "server/http/protocol/fields.h"
#include "server/http/protocol/output.h"
#include "server/http/protocol/request.h"
#include "server/http/protocol/respond.h"
#include "wire/json/members.h"

/* Headers that let a page load styles and scripts from, and connect to, this broker only. */
#define ESKI_PAGE_POLICY                                                                           \
    "\r\nContent-Security-Policy: default-src 'none'; style-src 'self'; script-src 'self'; "       \
    "img-src data:; connect-src 'self'; base-uri 'none'; form-action 'none'; "                     \
    "frame-ancestors 'none'\r\nX-Content-Type-Options: nosniff"

/* Returns whether a name begins or ends with a space, which no listing would show. */
static inline bool eski_has_outer_space(struct esk_slice name) {
    return name.size > 0 && (name.data[0] == ' ' || name.data[name.size - 1] == ' ');
}

/* members.c: returns an array of `count` numbers, which are given as uint32_t. */
struct esk_output_array eski_numbers(const void *numbers, size_t count);
static inline struct esk_output_array eski_nodes(const struct esk_node_set *set) {
    return eski_numbers(set->nodes, set->count);
}
static inline struct esk_output_array eski_partitions(const struct esk_buffer *numbers) {
    return eski_numbers(numbers->data, numbers->size / sizeof(uint32_t));
}
/* Writes the strings of a struct esk_buffer, which each end with a zero byte, as elements. */
void eski_write_texts(struct esk_json_writer *writer, const void *buffer, size_t);
static inline struct esk_output_array eski_texts(const struct esk_buffer *texts) {
    return (struct esk_output_array){eski_write_texts, texts, texts->size > 0};
}
/* Formats a key's id in `text`. The member is absent for 0. */
struct esk_slice eski_key_id(uint64_t id, char text[ESK_KEY_ID_BYTES]);

/* The results of the next three functions point into their arguments. cluster.c has the first, and
 * cluster_health.c the others. */
struct esk_raft_group_overview;
struct esk_output_placement eski_placement(const struct esk_raft_group_overview *group);
struct esk_health_query;
struct esk_output_health eski_health(const struct esk_health_query *query);
struct esk_problems;
struct esk_output_array eski_problems(const struct esk_problems *problems);

/* partial.c: what is wrong with a topic's partitions. It starts zeroed. The lists are arrays of
 * uint32_t. */
struct eski_topic_faults {
    struct esk_buffer unreadable, unconfirmed, unwritable;
    enum esk_partition_condition worst;
};
void eski_topic_faults_add(struct eski_topic_faults *faults, uint32_t partition,
                           enum esk_partition_condition condition, bool is_unreadable,
                           bool is_unconfirmed);
/* The result points into `faults`. */
struct esk_output_topic_faults eski_topic_faults_output(const struct eski_topic_faults *faults);
void eski_topic_faults_fini(struct eski_topic_faults *faults);
/* Marks the response if no leader confirms the partition, or any partition if that is -1. Call it
 * both before and after the read, since a majority may be lost or regained in between. */
void eski_note_unconfirmed(struct esk_request *request, struct esk_slice topic, int64_t partition);

/* settings.c: writes the settings whose ESK_SETTING_BIT is in `wanted` as an object. */
void eski_write_settings(struct esk_json_writer *writer, const struct esk_topic_config *config,
                         uint64_t wanted);
/* Returns that object as a text that lives as long as the request. */
struct esk_slice eski_settings_json(struct esk_request *request,
                                    const struct esk_topic_config *config, uint64_t wanted);
/* Reads topic settings into `change`. `where` prefixes field names in error messages. */
enum esk_err eski_settings_read(const char *where, const struct esk_json_value *object,
                                struct esk_topic_config_change *change, struct esk_error *error);

/* topics.c: responds with the list of topics, without totals. */
void eski_topic_names_respond(struct esk_request *request);
/* Looks up a topic. If it does not exist, responds with 404 and returns false. */
bool eski_topic_find_or_refuse(struct esk_request *request, struct esk_slice name,
                               struct esk_topic_view *topic);
