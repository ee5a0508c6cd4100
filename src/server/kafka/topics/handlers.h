/* SPDX-License-Identifier: Apache-2.0 */
/* Handlers for the APIs about topics, configs, partition leadership and the cluster. */
#pragma once

#include "server/kafka/protocol/call.h"

void esk_kafka_metadata(struct esk_kafka_call *call);
void esk_kafka_describe_topic_partitions(struct esk_kafka_call *call);
void esk_kafka_create_topics(struct esk_kafka_call *call);
void esk_kafka_create_partitions(struct esk_kafka_call *call);
void esk_kafka_delete_topics(struct esk_kafka_call *call);
void esk_kafka_describe_configs(struct esk_kafka_call *call);
void esk_kafka_alter_configs(struct esk_kafka_call *call);
void esk_kafka_incremental_alter_configs(struct esk_kafka_call *call);
void esk_kafka_list_config_resources(struct esk_kafka_call *call);
void esk_kafka_describe_cluster(struct esk_kafka_call *call);
void esk_kafka_describe_quorum(struct esk_kafka_call *call);
void esk_kafka_describe_log_dirs(struct esk_kafka_call *call);
void esk_kafka_alter_replica_log_dirs(struct esk_kafka_call *call);
void esk_kafka_elect_leaders(struct esk_kafka_call *call);
void esk_kafka_alter_partition_reassignments(struct esk_kafka_call *call);
void esk_kafka_list_partition_reassignments(struct esk_kafka_call *call);
