/* SPDX-License-Identifier: Apache-2.0 */
/* Lists each Kafka API with its versions, required grant, auditing and handler. An API that is not
 * in this table is neither advertised nor served. */
#include "server/kafka/apis.h"

#include "server/kafka/access/handlers.h"
#include "server/kafka/groups/handlers.h"
#include "server/kafka/offsets/handlers.h"
#include "server/kafka/records/handlers.h"
#include "server/kafka/server_assigned/handlers.h"
#include "server/kafka/shares/handlers.h"
#include "server/kafka/telemetry/handlers.h"
#include "server/kafka/topics/handlers.h"
#include "server/kafka/transactions/handlers.h"

const struct esk_kafka_api esk_kafka_apis[] = {
    {"ApiVersions", 0, 5, ESK_KAFKA_ANYONE, ESK_UNAUDITED, esk_kafka_api_versions},

    /* Authentication, ACLs, quotas and credentials (access/). */
    {"SaslHandshake", 0, 1, ESK_KAFKA_ANYONE, ESK_UNAUDITED, esk_kafka_sasl_handshake},
    {"SaslAuthenticate", 0, 2, ESK_KAFKA_ANYONE, ESK_UNAUDITED, esk_kafka_sasl_authenticate},
    {"DescribeAcls", 0, 3, ESK_KAFKA_ADMIN, ESK_UNAUDITED, esk_kafka_describe_acls},
    {"CreateAcls", 0, 3, ESK_KAFKA_KEY, ESK_AUDITED, esk_kafka_create_acls},
    {"DeleteAcls", 0, 3, ESK_KAFKA_KEY, ESK_AUDITED, esk_kafka_delete_acls},
    {"DescribeClientQuotas", 0, 1, ESK_KAFKA_ADMIN, ESK_UNAUDITED,
     esk_kafka_describe_client_quotas},
    {"AlterClientQuotas", 0, 1, ESK_KAFKA_KEY, ESK_AUDITED, esk_kafka_alter_client_quotas},
    {"DescribeUserScramCredentials", 0, 0, ESK_KAFKA_ADMIN, ESK_UNAUDITED,
     esk_kafka_describe_user_scram_credentials},
    {"AlterUserScramCredentials", 0, 0, ESK_KAFKA_KEY, ESK_AUDITED,
     esk_kafka_alter_user_scram_credentials},
    {"CreateDelegationToken", 0, 3, ESK_KAFKA_KEY, ESK_AUDITED, esk_kafka_create_delegation_token},
    {"RenewDelegationToken", 0, 2, ESK_KAFKA_KEY, ESK_AUDITED, esk_kafka_renew_delegation_token},
    {"ExpireDelegationToken", 0, 2, ESK_KAFKA_KEY, ESK_AUDITED, esk_kafka_expire_delegation_token},
    {"DescribeDelegationToken", 0, 3, ESK_KAFKA_KEY, ESK_UNAUDITED,
     esk_kafka_describe_delegation_token},

    /* Classic groups and committed offsets (groups/). */
    {"FindCoordinator", 0, 6, ESK_KAFKA_KEY, ESK_UNAUDITED, esk_kafka_find_coordinator},
    {"JoinGroup", 0, 9, ESK_KAFKA_KEY, ESK_UNAUDITED, esk_kafka_join_group},
    {"SyncGroup", 0, 5, ESK_KAFKA_KEY, ESK_UNAUDITED, esk_kafka_sync_group},
    {"Heartbeat", 0, 4, ESK_KAFKA_KEY, ESK_UNAUDITED, esk_kafka_heartbeat},
    {"LeaveGroup", 0, 5, ESK_KAFKA_KEY, ESK_UNAUDITED, esk_kafka_leave_group},
    {"OffsetCommit", 0, 10, ESK_KAFKA_KEY, ESK_UNAUDITED, esk_kafka_offset_commit},
    {"OffsetFetch", 0, 10, ESK_KAFKA_KEY, ESK_UNAUDITED, esk_kafka_offset_fetch},
    {"OffsetDelete", 0, 0, ESK_KAFKA_KEY, ESK_AUDITED, esk_kafka_offset_delete},
    {"DescribeGroups", 0, 6, ESK_KAFKA_KEY, ESK_UNAUDITED, esk_kafka_describe_groups},
    {"ListGroups", 0, 5, ESK_KAFKA_KEY, ESK_UNAUDITED, esk_kafka_list_groups},
    {"DeleteGroups", 0, 3, ESK_KAFKA_KEY, ESK_AUDITED, esk_kafka_delete_groups},

    /* Partition offsets and producer ids (offsets/). */
    {"ListOffsets", 0, 11, ESK_KAFKA_KEY, ESK_UNAUDITED, esk_kafka_list_offsets},
    {"OffsetForLeaderEpoch", 0, 4, ESK_KAFKA_KEY, ESK_UNAUDITED, esk_kafka_offset_for_leader_epoch},
    {"DeleteRecords", 0, 2, ESK_KAFKA_KEY, ESK_AUDITED, esk_kafka_delete_records},
    {"InitProducerId", 0, 5, ESK_KAFKA_KEY, ESK_UNAUDITED, esk_kafka_init_producer_id},
    {"AllocateProducerIds", 0, 0, ESK_KAFKA_ADMIN, ESK_AUDITED, esk_kafka_allocate_producer_ids},
    {"DescribeProducers", 0, 0, ESK_KAFKA_KEY, ESK_UNAUDITED, esk_kafka_describe_producers},

    /* Producing and fetching records (records/). */
    {"Produce", 0, 13, ESK_KAFKA_KEY, ESK_UNAUDITED, esk_kafka_produce},
    {"Fetch", 0, 18, ESK_KAFKA_KEY, ESK_UNAUDITED, esk_kafka_fetch},

    /* Transactions. */
    {"AddPartitionsToTxn", 0, 5, ESK_KAFKA_KEY, ESK_UNAUDITED, esk_kafka_add_partitions_to_txn},
    {"AddOffsetsToTxn", 0, 4, ESK_KAFKA_KEY, ESK_UNAUDITED, esk_kafka_add_offsets_to_txn},
    {"TxnOffsetCommit", 0, 6, ESK_KAFKA_KEY, ESK_UNAUDITED, esk_kafka_txn_offset_commit},
    {"EndTxn", 0, 5, ESK_KAFKA_KEY, ESK_UNAUDITED, esk_kafka_end_txn},
    {"DescribeTransactions", 0, 0, ESK_KAFKA_KEY, ESK_UNAUDITED, esk_kafka_describe_transactions},
    {"ListTransactions", 0, 2, ESK_KAFKA_KEY, ESK_UNAUDITED, esk_kafka_list_transactions},
    {"WriteTxnMarkers", 0, 2, ESK_KAFKA_KEY, ESK_AUDITED, esk_kafka_write_txn_markers},

    /* Consumer groups and streams groups (server_assigned/). */
    {"ConsumerGroupHeartbeat", 0, 1, ESK_KAFKA_KEY, ESK_UNAUDITED,
     esk_kafka_consumer_group_heartbeat},
    {"ConsumerGroupDescribe", 0, 1, ESK_KAFKA_KEY, ESK_UNAUDITED,
     esk_kafka_consumer_group_describe},
    {"StreamsGroupHeartbeat", 0, 1, ESK_KAFKA_KEY, ESK_UNAUDITED,
     esk_kafka_streams_group_heartbeat},
    {"StreamsGroupDescribe", 0, 1, ESK_KAFKA_KEY, ESK_UNAUDITED, esk_kafka_streams_group_describe},

    /* Share groups (shares/). */
    {"ShareGroupHeartbeat", 1, 1, ESK_KAFKA_KEY, ESK_UNAUDITED, esk_kafka_share_group_heartbeat},
    {"ShareGroupDescribe", 1, 1, ESK_KAFKA_KEY, ESK_UNAUDITED, esk_kafka_share_group_describe},
    {"ShareFetch", 1, 2, ESK_KAFKA_KEY, ESK_UNAUDITED, esk_kafka_share_fetch},
    {"ShareAcknowledge", 1, 2, ESK_KAFKA_KEY, ESK_UNAUDITED, esk_kafka_share_acknowledge},
    {"DescribeShareGroupOffsets", 0, 1, ESK_KAFKA_KEY, ESK_UNAUDITED,
     esk_kafka_describe_share_group_offsets},
    {"AlterShareGroupOffsets", 0, 0, ESK_KAFKA_KEY, ESK_AUDITED,
     esk_kafka_alter_share_group_offsets},
    {"DeleteShareGroupOffsets", 0, 0, ESK_KAFKA_KEY, ESK_AUDITED,
     esk_kafka_delete_share_group_offsets},

    /* Client telemetry (telemetry/). */
    {"GetTelemetrySubscriptions", 0, 0, ESK_KAFKA_KEY, ESK_UNAUDITED,
     esk_kafka_get_telemetry_subscriptions},
    {"PushTelemetry", 0, 0, ESK_KAFKA_KEY, ESK_UNAUDITED, esk_kafka_push_telemetry},

    /* Topics, configs and the cluster (topics/). */
    {"Metadata", 0, 13, ESK_KAFKA_KEY, ESK_UNAUDITED, esk_kafka_metadata},
    {"DescribeTopicPartitions", 0, 0, ESK_KAFKA_KEY, ESK_UNAUDITED,
     esk_kafka_describe_topic_partitions},
    {"CreateTopics", 0, 7, ESK_KAFKA_KEY, ESK_AUDITED, esk_kafka_create_topics},
    {"CreatePartitions", 0, 3, ESK_KAFKA_KEY, ESK_AUDITED, esk_kafka_create_partitions},
    {"DeleteTopics", 0, 6, ESK_KAFKA_KEY, ESK_AUDITED, esk_kafka_delete_topics},
    {"DescribeConfigs", 0, 4, ESK_KAFKA_KEY, ESK_UNAUDITED, esk_kafka_describe_configs},
    {"AlterConfigs", 0, 2, ESK_KAFKA_KEY, ESK_AUDITED, esk_kafka_alter_configs},
    {"IncrementalAlterConfigs", 0, 1, ESK_KAFKA_KEY, ESK_AUDITED,
     esk_kafka_incremental_alter_configs},
    {"ListConfigResources", 0, 1, ESK_KAFKA_ADMIN, ESK_UNAUDITED, esk_kafka_list_config_resources},
    {"DescribeCluster", 0, 2, ESK_KAFKA_KEY, ESK_UNAUDITED, esk_kafka_describe_cluster},
    {"DescribeQuorum", 0, 2, ESK_KAFKA_ADMIN, ESK_UNAUDITED, esk_kafka_describe_quorum},
    {"DescribeLogDirs", 0, 5, ESK_KAFKA_ADMIN, ESK_UNAUDITED, esk_kafka_describe_log_dirs},
    {"AlterReplicaLogDirs", 0, 2, ESK_KAFKA_KEY, ESK_AUDITED, esk_kafka_alter_replica_log_dirs},
    {"ElectLeaders", 0, 2, ESK_KAFKA_KEY, ESK_AUDITED, esk_kafka_elect_leaders},
    {"AlterPartitionReassignments", 0, 1, ESK_KAFKA_ADMIN, ESK_AUDITED,
     esk_kafka_alter_partition_reassignments},
    {"ListPartitionReassignments", 0, 0, ESK_KAFKA_ADMIN, ESK_UNAUDITED,
     esk_kafka_list_partition_reassignments},

    {.name = nullptr},
};
