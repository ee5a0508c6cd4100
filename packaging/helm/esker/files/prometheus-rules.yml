# Made from definitions/metrics.toml by tools/generate_monitoring.py; do not edit.
groups:
- name: esker
  rules:
  - alert: EskerDown
    expr: "up == 0 and on (cluster, namespace, job, instance) last_over_time(esker_build_info[1d])"
    for: 2m
    labels:
      severity: critical
    annotations:
      summary: "The broker does not respond to scrapes."
  - alert: EskerAbsent
    expr: "(group by (cluster, namespace, job) (last_over_time(esker_build_info[1d])) unless on (cluster, namespace, job) up) or on () absent(esker_build_info)"
    for: 5m
    labels:
      severity: critical
    annotations:
      summary: "Prometheus scrapes no broker, or a job has lost all its brokers; check the service discovery."
  - alert: EskerRestartsOften
    expr: "changes(process_start_time_seconds[15m]) >= 3 and on (cluster, namespace, job, instance) last_over_time(esker_build_info[15m])"
    for: 1m
    labels:
      severity: critical
    annotations:
      summary: "The broker has restarted at least three times in 15 minutes; its log says why."
  - alert: EskerDamagedFiles
    expr: "esker_storage_damaged_files > 0"
    for: 5m
    labels:
      severity: critical
    annotations:
      summary: "A damaged file could not be repaired from another copy. The log event damage-not-repaired names the file."
  - alert: EskerDiskDamagesFiles
    expr: "increase(esker_storage_repaired_files_total[1h]) > 0"
    for: 1m
    labels:
      severity: warning
    annotations:
      summary: "A damaged file was repaired. Check this node's disk."
  - alert: EskerMirrorLags
    expr: "esker_mirror_lag_seconds > 60 or esker_mirror_metadata_age_seconds > 60"
    for: 5m
    labels:
      severity: warning
    annotations:
      summary: "A mirror is more than a minute behind its source. esk mirror status shows the cause."
  - alert: EskerMirrorFailed
    expr: "esker_mirror_failed_partitions > 0"
    for: 1m
    labels:
      severity: critical
    annotations:
      summary: "A mirror can no longer copy a partition. esk mirror status shows the cause."
  - alert: EskerMirrorSourceWritten
    expr: "esker_mirror_diverged_partitions > 0"
    for: 1m
    labels:
      severity: critical
    annotations:
      summary: "A producer still writes to the source of a promoted topic. Its records are not copied."
  - alert: EskerRefusesProduces
    expr: "esker_accepts_produces == 0"
    for: 1m
    labels:
      severity: critical
    annotations:
      summary: "The disk is full, so the broker refuses produce requests. Free disk space, or lower the retention of topics."
  - alert: EskerClusterUnavailable
    expr: "esker_cluster_health == 2"
    for: 1m
    labels:
      severity: critical
    annotations:
      summary: "This node sees partitions that refuse writes. Run esk status for the reasons."
  - alert: EskerSecuritySettingsDiffer
    expr: "esker_cluster_health_reason{reason='security_differs'} > 0"
    for: 10m
    labels:
      severity: critical
    annotations:
      summary: "The nodes have different security settings, so clients can choose the weakest. Compare them in GET /cluster."
  - alert: EskerClusterDegraded
    expr: "esker_cluster_health == 1"
    for: 10m
    labels:
      severity: warning
    annotations:
      summary: "The cluster serves requests, but is degraded. Run esk status for the reasons."
  - alert: EskerNodeImpaired
    expr: "(esker_cluster_node_fault{reason=~\"disk_stalled|disk_slow|link_slow|large_packets_lost|commits_stuck\"} > 0) * on (cluster, namespace, job, instance, node_id) group_left (node_name) esker_cluster_node_info or ignoring (node_name) esker_cluster_node_fault{reason=~\"disk_stalled|disk_slow|link_slow|large_packets_lost|commits_stuck\"} > 0"
    for: 1m
    labels:
      severity: warning
    annotations:
      summary: "{{ $labels.node_name }} (node {{ $labels.node_id }}) makes little or no progress, because of {{ $labels.reason }}. Run esk status for the remedy."
  - alert: EskerLeaderless
    expr: "esker_cluster_partitions_leaderless > 0"
    for: 1m
    labels:
      severity: critical
    annotations:
      summary: "Some partitions have no leader and accept no writes. Run esk cluster nodes."
  - alert: EskerUnderReplicated
    expr: "esker_cluster_partitions_under_replicated > 0"
    for: 10m
    labels:
      severity: warning
    annotations:
      summary: "Some replicas are down or lagging, so one more failure may stop writes. Run esk cluster nodes."
  - alert: EskerDiskNearlyFull
    expr: "esker_disk_free_bytes / esker_disk_size_bytes < 0.1"
    for: 10m
    labels:
      severity: warning
    annotations:
      summary: "Less than a tenth of the disk is free."
  - alert: EskerDiskFillsUp
    expr: "predict_linear(esker_disk_free_bytes[1h], 4 * 3600) < 0"
    for: 30m
    labels:
      severity: warning
    annotations:
      summary: "At the current rate, the disk will be full within four hours."
  - alert: EskerUploadsStand
    expr: "esker_tier_claimed == 0 or (esker_tier_lag_bytes > 0 and rate(esker_tier_uploads_total[10m]) == 0)"
    for: 15m
    labels:
      severity: warning
    annotations:
      summary: "Uploads to tiered storage have stopped, so segments accumulate on the local disk. Run esk tier status."
  - alert: EskerCompactionFallsBehind
    expr: "min_over_time(esker_compaction_backlog_bytes[10m]) > (min_over_time(esker_compaction_backlog_bytes[10m] offset 10m) > 0)"
    for: 15m
    labels:
      severity: warning
    annotations:
      summary: "The data that is due for compaction on shard {{ $labels.shard }} keeps growing. Look for not-compacted in the log, raise --memory, or use a faster disk."
  - alert: EskerJournalSlow
    expr: "histogram_quantile(0.99, rate(esker_journal_flush_duration_seconds_bucket[5m])) > 0.25"
    for: 10m
    labels:
      severity: warning
    annotations:
      summary: "The 99th percentile of journal flushes on shard {{ $labels.shard }} is above 250 ms. Check the disk."
  - alert: EskerOverloaded
    expr: "rate(esker_requests_refused_total{status='503'}[5m]) > 0"
    for: 10m
    labels:
      severity: warning
    annotations:
      summary: "The {{ $labels.door }} listener refuses requests with 503. Check whether --memory is too low."
  - alert: EskerAbortsUseMemory
    expr: "sum without (topic, partition) (esker_partition_aborted_memory_bytes) > esker_memory_budget_bytes / 8"
    for: 5m
    labels:
      severity: warning
    annotations:
      summary: "Aborted transactions use over an eighth of --memory. Find their topic in esker_partition_aborted_memory_bytes, and fix its producer or lower its retention."
  - alert: EskerTransactionHangs
    expr: "esker_transaction_oldest_open_seconds > 300"
    for: 1m
    labels:
      severity: warning
    annotations:
      summary: "A transaction has been open for over five minutes and blocks read_committed consumers. Run esk txn list."
  - alert: EskerGroupStuck
    expr: "max by (cluster, namespace, job, group, topic) (esker_group_warning{reason=~'group_stuck|queue_stopped|queue_without_workers'})"
    for: 10m
    labels:
      severity: warning
    annotations:
      summary: "The group {{ $labels.group }} has stopped advancing on {{ $labels.topic }}. esk group describe shows the cause."
  - alert: EskerGroupFallsBehind
    expr: "max by (cluster, namespace, job, group, topic) ((min by (cluster, namespace, job, group, topic, partition) (min_over_time(esker_group_lag_seconds[5m])) > 300) > min by (cluster, namespace, job, group, topic, partition) (min_over_time(esker_group_lag_seconds[5m] offset 5m)) + 15 and on (cluster, namespace, job, group, topic, partition) (changes(esker_group_committed_offset[10m]) > 0 or (esker_group_committed_offset and on (cluster, namespace, job, group) esker_queue_delayed_records > 0))) unless on (cluster, namespace, job, group, topic) esker_group_silenced"
    for: 15m
    labels:
      severity: warning
    annotations:
      summary: "The group {{ $labels.group }} is {{ $value | humanizeDuration }} behind on {{ $labels.topic }}, and keeps falling behind."
  - alert: EskerGroupNearRetention
    expr: "max by (cluster, namespace, job, group, topic) (esker_group_warning{reason='group_near_retention'})"
    for: 2m
    labels:
      severity: warning
    annotations:
      summary: "Retention will soon delete records of {{ $labels.topic }} that the group {{ $labels.group }} has not read. Raise the retention, or add consumers."
  - alert: EskerGroupOvertaken
    expr: "max by (cluster, namespace, job, group) (esker_group_warning{reason='group_overtaken'})"
    for: 1m
    labels:
      severity: critical
    annotations:
      summary: "Records were deleted before the group {{ $labels.group }} had read them."
  - alert: EskerUnfinishedJobsDeleted
    expr: "max by (cluster, namespace, job, group) (esker_group_warning{reason='queue_overtaken'})"
    for: 2m
    labels:
      severity: critical
    annotations:
      summary: "Retention has deleted jobs that the share group {{ $labels.group }} had not finished."
  - alert: EskerQueueNearDelayLimit
    expr: "max by (cluster, namespace, job, group, topic) (esker_group_warning{reason='queue_near_delay_limit'})"
    for: 2m
    labels:
      severity: warning
    annotations:
      summary: "Retries in {{ $labels.topic }} will soon hold up the other jobs of the share group {{ $labels.group }}."
  - alert: EskerQueueJobFailing
    expr: "max by (cluster, namespace, job, group, topic) (esker_group_warning{reason='queue_job_failing'})"
    for: 15m
    labels:
      severity: warning
    annotations:
      summary: "A job in {{ $labels.topic }} keeps failing in the share group {{ $labels.group }}."
  - alert: EskerJobsGivenUp
    expr: "max by (cluster, namespace, job, group) (esker_group_warning{reason='jobs_given_up'})"
    for: 1m
    labels:
      severity: critical
    annotations:
      summary: "The share group {{ $labels.group }} has given up jobs without a dead letter."
  - alert: EskerJobsDied
    expr: "max by (cluster, namespace, job, group) (increase(esker_queue_dead_records_total[1h])) > 0"
    for: 1m
    labels:
      severity: warning
    annotations:
      summary: "Jobs of the share group {{ $labels.group }} were rejected or reached the delivery limit in the last hour. Fix the cause, and run esk queue redrive."
  - alert: EskerDeadLettersBlocked
    expr: "max by (cluster, namespace, job, group) (esker_group_warning{reason='dead_letters_blocked'})"
    for: 5m
    labels:
      severity: warning
    annotations:
      summary: "The share group {{ $labels.group }} cannot write its dead letters; esk queue describe shows why."
  - alert: EskerDescriptorsShort
    expr: "process_open_fds / process_max_fds > 0.9 and on (cluster, namespace, job, instance) esker_build_info"
    for: 10m
    labels:
      severity: warning
    annotations:
      summary: "Over 90 % of the allowed file descriptors are open. Raise LimitNOFILE."
  - alert: EskerCertificateExpires
    expr: "(esker_tls_certificate_expiry_timestamp_seconds > 0) - time() < 7 * 86400 or (esker_tls_authority_expiry_timestamp_seconds > 0) - time() < 7 * 86400"
    for: 10m
    labels:
      severity: warning
    annotations:
      summary: "The TLS certificate, an intermediate certificate or an authority of client certificates expires within a week. Run esk status, and replace its file."
  - alert: EskerLimitConnections
    expr: "increase(esker_limit_refusals_total{limit='connections'}[10m]) > 0 or esker_limit_used{limit='connections'} / (esker_limit_max{limit='connections'} > 0) > 0.8"
    for: 1m
    labels:
      severity: warning
    annotations:
      summary: "The limit connections is over 80 % used, or has been reached. Raise the limit of open files (LimitNOFILE or ulimit -Hn)."
  - alert: EskerLimitKafkaConnectionsPerAddress
    expr: "increase(esker_limit_refusals_total{limit='kafka_connections_per_address'}[10m]) > 0 or esker_limit_used{limit='kafka_connections_per_address'} / (esker_limit_max{limit='kafka_connections_per_address'} > 0) > 0.8"
    for: 1m
    labels:
      severity: warning
    annotations:
      summary: "The limit kafka_connections_per_address is over 80 % used, or has been reached. Look for a client that leaks connections, or raise --kafka-max-connections-per-ip."
  - alert: EskerLimitBinaryConnectionsPerAddress
    expr: "increase(esker_limit_refusals_total{limit='binary_connections_per_address'}[10m]) > 0 or esker_limit_used{limit='binary_connections_per_address'} / (esker_limit_max{limit='binary_connections_per_address'} > 0) > 0.8"
    for: 1m
    labels:
      severity: warning
    annotations:
      summary: "The limit binary_connections_per_address is over 80 % used, or has been reached. Look for a client that leaks connections, or raise --binary-max-connections-per-ip."
  - alert: EskerLimitRequestSize
    expr: "increase(esker_limit_refusals_total{limit='request_size'}[10m]) > 0 unless on (cluster, namespace, job, instance) esker_clients_silenced{reason='client_refused'}"
    for: 1m
    labels:
      severity: warning
    annotations:
      summary: "The limit request_size has been reached. Send smaller requests, or raise what the client's error names: --max-request-body-bytes, --max-record-bytes, max.message.bytes or --memory."
  - alert: EskerLimitRequestMemory
    expr: "increase(esker_limit_refusals_total{limit='request_memory'}[10m]) > 0"
    for: 1m
    labels:
      severity: warning
    annotations:
      summary: "The limit request_memory has been reached. Raise --memory, or send fewer large requests at a time."
  - alert: EskerLimitFetchMemory
    expr: "increase(esker_limit_refusals_total{limit='fetch_memory'}[10m]) > 0"
    for: 1m
    labels:
      severity: warning
    annotations:
      summary: "The limit fetch_memory has been reached. Wait until the consumers have caught up. If this goes on, look for consumers on slow links, or add memory, keeping --memory at a quarter of it."
  - alert: EskerLimitKeyQuota
    expr: "increase(esker_limit_refusals_total{limit='key_quota'}[10m]) > 0 unless on (cluster, namespace, job, instance) esker_clients_silenced{reason='client_throttled'}"
    for: 1m
    labels:
      severity: warning
    annotations:
      summary: "The limit key_quota has been reached. Find the key in esker_key_throttled_total, and raise its quota if the traffic is legitimate."
  - alert: EskerLimitDiskSpace
    expr: "increase(esker_limit_refusals_total{limit='disk_space'}[10m]) > 0"
    for: 1m
    labels:
      severity: warning
    annotations:
      summary: "The limit disk_space has been reached. Free disk space, or lower the retention of topics."
  - alert: EskerLimitPartitions
    expr: "increase(esker_limit_refusals_total{limit='partitions'}[10m]) > 0 or esker_limit_used{limit='partitions'} / (esker_limit_max{limit='partitions'} > 0) > 0.9"
    for: 1m
    labels:
      severity: warning
    annotations:
      summary: "The limit partitions is over 90 % used, or has been reached. Delete topics, add nodes, or raise --memory on every node."
  - alert: EskerLimitProducerMemory
    expr: "increase(esker_limit_refusals_total{limit='producer_memory'}[10m]) > 0 or esker_limit_used{limit='producer_memory'} / (esker_limit_max{limit='producer_memory'} > 0) > 0.8"
    for: 1m
    labels:
      severity: warning
    annotations:
      summary: "The limit producer_memory is over 80 % used, or has been reached. Use fewer producer ids, lower idempotency_window_ms of the topics with idempotency keys, or raise --memory."
  - alert: EskerLimitKafkaProducerMemory
    expr: "increase(esker_limit_refusals_total{limit='kafka_producer_memory'}[10m]) > 0 or esker_limit_used{limit='kafka_producer_memory'} / (esker_limit_max{limit='kafka_producer_memory'} > 0) > 0.8"
    for: 1m
    labels:
      severity: warning
    annotations:
      summary: "The limit kafka_producer_memory is over 80 % used, or has been reached. Reuse the producers of the client that the log event producer-refused names, or raise --memory."
  - alert: EskerLimitProducerIdsPerKey
    expr: "increase(esker_limit_refusals_total{limit='producer_ids_per_key'}[10m]) > 0 or esker_limit_used{limit='producer_ids_per_key'} / (esker_limit_max{limit='producer_ids_per_key'} > 0) > 0.8"
    for: 1m
    labels:
      severity: warning
    annotations:
      summary: "The limit producer_ids_per_key is over 80 % used, or has been reached. Reuse producer ids, or remove old ones with DELETE /admin/producers/ID."
  - alert: EskerLimitTransactionalIdMemory
    expr: "increase(esker_limit_refusals_total{limit='transactional_id_memory'}[10m]) > 0 or esker_limit_used{limit='transactional_id_memory'} / (esker_limit_max{limit='transactional_id_memory'} > 0) > 0.75"
    for: 1m
    labels:
      severity: warning
    annotations:
      summary: "The limit transactional_id_memory is over 75 % used, or has been reached. Reuse transactional ids, or raise --memory up to 1GiB. From 75 % on, the broker removes ids that have run at most one transaction and have been idle for an hour."
  - alert: EskerLimitGroupMemory
    expr: "increase(esker_limit_refusals_total{limit='group_memory'}[10m]) > 0 or esker_limit_used{limit='group_memory'} / (esker_limit_max{limit='group_memory'} > 0) > 0.8"
    for: 1m
    labels:
      severity: warning
    annotations:
      summary: "The limit group_memory is over 80 % used, or has been reached. Delete unused groups, or raise --memory."
  - alert: EskerLimitDelayedJobMemory
    expr: "increase(esker_limit_refusals_total{limit='delayed_job_memory'}[10m]) > 0 or esker_limit_used{limit='delayed_job_memory'} / (esker_limit_max{limit='delayed_job_memory'} > 0) > 0.8"
    for: 1m
    labels:
      severity: warning
    annotations:
      summary: "The limit delayed_job_memory is over 80 % used, or has been reached. Run the queue's workers, delete unused queues, or raise --memory."
  - alert: EskerLimitGroupOwners
    expr: "increase(esker_limit_refusals_total{limit='group_owners'}[10m]) > 0 or esker_limit_used{limit='group_owners'} / (esker_limit_max{limit='group_owners'} > 0) > 0.8"
    for: 1m
    labels:
      severity: warning
    annotations:
      summary: "The limit group_owners is over 80 % used, or has been reached. Delete the unused groups that esk admin group-names lists, or raise --memory."
  - alert: EskerLimitMemberMemory
    expr: "increase(esker_limit_refusals_total{limit='member_memory'}[10m]) > 0 or esker_limit_used{limit='member_memory'} / (esker_limit_max{limit='member_memory'} > 0) > 0.8"
    for: 1m
    labels:
      severity: warning
    annotations:
      summary: "The limit member_memory is over 80 % used, or has been reached. Run fewer consumers, or raise --memory."
  - alert: EskerLimitAssignmentMemory
    expr: "increase(esker_limit_refusals_total{limit='assignment_memory'}[10m]) > 0 or esker_limit_used{limit='assignment_memory'} / (esker_limit_max{limit='assignment_memory'} > 0) > 0.8"
    for: 1m
    labels:
      severity: warning
    annotations:
      summary: "The limit assignment_memory is over 80 % used, or has been reached. Run fewer consumers, or raise --memory."
  - alert: EskerLimitGroupMembers
    expr: "increase(esker_limit_refusals_total{limit='group_members'}[10m]) > 0 or esker_limit_used{limit='group_members'} / (esker_limit_max{limit='group_members'} > 0) > 0.8"
    for: 1m
    labels:
      severity: warning
    annotations:
      summary: "The limit group_members is over 80 % used, or has been reached. Split the group, or run fewer consumers in it."
  - alert: EskerLimitUncommittedLagSeries
    expr: "increase(esker_limit_refusals_total{limit='uncommitted_lag_series'}[10m]) > 0 or esker_limit_used{limit='uncommitted_lag_series'} / (esker_limit_max{limit='uncommitted_lag_series'} > 0) > 0.8"
    for: 1m
    labels:
      severity: warning
    annotations:
      summary: "The limit uncommitted_lag_series is over 80 % used, or has been reached. Delete unused groups, or raise --memory."
  - alert: EskerLimitShareSessions
    expr: "increase(esker_limit_refusals_total{limit='share_sessions'}[10m]) > 0 or esker_limit_used{limit='share_sessions'} / (esker_limit_max{limit='share_sessions'} > 0) > 0.8"
    for: 1m
    labels:
      severity: warning
    annotations:
      summary: "The limit share_sessions is over 80 % used, or has been reached. Run fewer share consumers, or add nodes."
  - alert: EskerLimitConfiguredGroups
    expr: "increase(esker_limit_refusals_total{limit='configured_groups'}[10m]) > 0 or esker_limit_used{limit='configured_groups'} / (esker_limit_max{limit='configured_groups'} > 0) > 0.8"
    for: 1m
    labels:
      severity: warning
    annotations:
      summary: "The limit configured_groups is over 80 % used, or has been reached. Remove the settings of groups that are no longer used."
  - alert: EskerLimitClientQuotas
    expr: "increase(esker_limit_refusals_total{limit='client_quotas'}[10m]) > 0 or esker_limit_used{limit='client_quotas'} / (esker_limit_max{limit='client_quotas'} > 0) > 0.8"
    for: 1m
    labels:
      severity: warning
    annotations:
      summary: "The limit client_quotas is over 80 % used, or has been reached. Remove the quotas that are no longer used."
  - alert: EskerLimitKeys
    expr: "increase(esker_limit_refusals_total{limit='keys'}[10m]) > 0 or esker_limit_used{limit='keys'} / (esker_limit_max{limit='keys'} > 0) > 0.8"
    for: 1m
    labels:
      severity: warning
    annotations:
      summary: "The limit keys is over 80 % used, or has been reached. Revoke unused keys."
  - alert: EskerLimitGrantsPerKey
    expr: "increase(esker_limit_refusals_total{limit='grants_per_key'}[10m]) > 0"
    for: 1m
    labels:
      severity: warning
    annotations:
      summary: "The limit grants_per_key has been reached. Replace grants for single topics with a grant for a common prefix."
  - alert: EskerLimitAcls
    expr: "increase(esker_limit_refusals_total{limit='acls'}[10m]) > 0 or esker_limit_used{limit='acls'} / (esker_limit_max{limit='acls'} > 0) > 0.8"
    for: 1m
    labels:
      severity: warning
    annotations:
      summary: "The limit acls is over 80 % used, or has been reached. Replace ACLs for single names with an ACL for a common prefix."
  - alert: EskerLimitSchemaRegistry
    expr: "increase(esker_limit_refusals_total{limit='schema_registry'}[10m]) > 0 or esker_limit_used{limit='schema_registry'} / (esker_limit_max{limit='schema_registry'} > 0) > 0.8"
    for: 1m
    labels:
      severity: warning
    annotations:
      summary: "The limit schema_registry is over 80 % used, or has been reached. Permanently delete unused schema versions."
  - alert: EskerLimitMetricsSubscriptions
    expr: "increase(esker_limit_refusals_total{limit='metrics_subscriptions'}[10m]) > 0"
    for: 1m
    labels:
      severity: warning
    annotations:
      summary: "The limit metrics_subscriptions has been reached. Remove or merge subscriptions."
  - alert: EskerLimitSilences
    expr: "increase(esker_limit_refusals_total{limit='silences'}[10m]) > 0"
    for: 1m
    labels:
      severity: warning
    annotations:
      summary: "The limit silences has been reached. Delete the silences that are no longer needed, or cover several names with one prefix."
  - alert: EskerLimitClusterNodes
    expr: "increase(esker_limit_refusals_total{limit='cluster_nodes'}[10m]) > 0"
    for: 1m
    labels:
      severity: warning
    annotations:
      summary: "The limit cluster_nodes has been reached. Remove a node before adding another."
  - alert: EskerLimitColdStorageReads
    expr: "increase(esker_limit_refusals_total{limit='cold_storage_reads'}[10m]) > 0"
    for: 1m
    labels:
      severity: warning
    annotations:
      summary: "The limit cold_storage_reads has been reached. Check the object store's latency with esk tier status, or run fewer readers of old records."
  - alert: EskerLimitColdStorageCalls
    expr: "increase(esker_limit_refusals_total{limit='cold_storage_calls'}[10m]) > 0"
    for: 1m
    labels:
      severity: warning
    annotations:
      summary: "The limit cold_storage_calls has been reached. Wait for the running esk tier commands to finish."
