/* SPDX-License-Identifier: Apache-2.0 */
/* The broker's default options, its accessors, the leader check and shared error texts. */
#include "broker/core/broker_private.h"

#include "base/time_units.h"
#include "broker/metadata/leaders_private.h"
#include "broker/metadata/replica_set.h"
#include "model/limits.h"
#include "model/option_defaults.h"
#include "partition/replicas.h"

void esk_broker_options_init(struct esk_broker_options *options) {
    *options = (struct esk_broker_options){
        .shard_count = 1,
        .journals_max = ESK_JOURNALS_USUAL,
        .flush_delay_ms = ESK_DEFAULT_FLUSH_DELAY,
        .helper_threads = 2,
        .rebuild_after_ms = ESK_OPTION_AUTOMATIC,
        .rebuild_reserve_bytes = ESK_OPTION_AUTOMATIC,
        .balance_disk_percent = ESK_DEFAULT_BALANCE_DISK_PERCENT,
        .flush_every_records = ESK_DEFAULT_FLUSH_EVERY_RECORDS,
        .flush_interval_ms = ESK_DEFAULT_FLUSH_INTERVAL,
        .memory_bytes = UINT64_C(1) << 30,
        .record_bytes_max = ESK_DEFAULT_MAX_RECORD_BYTES,
        .fetch_records_max = ESK_DEFAULT_MAX_FETCH_RECORDS,
        .fetch_bytes_max = ESK_DEFAULT_MAX_FETCH_BYTES,
        .retention_interval_ms = ESK_DEFAULT_RETENTION_INTERVAL,
        .compaction_interval_ms = ESK_DEFAULT_COMPACTION_INTERVAL,
        .scrub_bytes_per_second = ESK_DEFAULT_SCRUB_RATE,
        .scrub_interval_ms = ESK_DEFAULT_SCRUB_INTERVAL,
        .producer_interval_ms = 600000,
        .transactional_id_expiry_ms = ESK_DEFAULT_TRANSACTIONAL_ID_EXPIRY,
        .producer_id_expiry_ms = ESK_DEFAULT_PRODUCER_ID_EXPIRY,
        .producer_idle_ms = 7 * 86400000u,
        .member_timeout_ms = ESK_DEFAULT_COORD_MEMBER_TIMEOUT,
        .transaction_timeout_ms_max = ESK_DEFAULT_MAX_TRANSACTION_TIMEOUT,
        .group_initial_delay_ms = ESK_DEFAULT_GROUP_INITIAL_DELAY,
        .session_timeout_ms_min = ESK_DEFAULT_GROUP_MIN_SESSION_TIMEOUT,
        .session_timeout_ms_max = ESK_DEFAULT_GROUP_MAX_SESSION_TIMEOUT,
        .offsets_retention_ms = ESK_DEFAULT_OFFSETS_RETENTION,
        .dead_letter_prefix = "dlq.",
        .journal_file_bytes = 64u << 20,
        .journal_held_bytes_max = 512u << 20,
        .write_once_bytes = ESK_DEFAULT_WRITE_ONCE_BYTES,
        .journal_frame_bytes_max = 1u << 20,
        .journal_writes_max = 2,
        .journal_erase_interval_ms = 30000,
        .reserve_step_bytes = ESK_BALLAST_STEP_BYTES,
        .reserve_bytes_max = ESK_BALLAST_BYTES_MAX,
        .offset_partitions = 16,
    };
}

struct esk_broker_shard *esk_broker_shard(struct esk_broker *broker, uint32_t shard) {
    return &broker->shards[shard];
}

struct esk_loop *esk_broker_shard_loop(const struct esk_broker_shard *shard) {
    return shard->loop;
}

const struct esk_broker_options *esk_broker_shard_options(const struct esk_broker_shard *shard) {
    return &shard->broker->options;
}

struct esk_compute_pool *esk_broker_compute_pool(const struct esk_broker_shard *shard) {
    return shard->broker->compute;
}

struct esk_read_memory *esk_broker_read_memory(const struct esk_broker *broker) {
    return broker->read_memory;
}

const struct esk_storage *esk_broker_storage(const struct esk_broker *broker) {
    return &broker->storage;
}

struct esk_executor *esk_broker_file_readers(const struct esk_broker_shard *shard) {
    return shard->broker->readers;
}

bool esk_broker_ready(const struct esk_broker *broker) {
    return atomic_load(&broker->serving) && !atomic_load(&broker->failed);
}

bool esk_broker_has_level(const struct esk_broker *broker, enum esk_feature_level level) {
    return atomic_load(&broker->feature_level) >= (uint32_t)level;
}

enum esk_err esk_require_level(const struct esk_broker *broker, enum esk_feature_level level,
                               const char *feature, enum esk_err refusal, struct esk_error *error) {
    return level <= ESK_BASELINE_LEVEL || esk_broker_has_level(broker, level)
               ? ESK_OK
               : esk_fail(error, refusal, "%s needs feature level %d: upgrade all nodes first",
                          feature, (int)level);
}

void eski_broker_update_level(struct esk_broker *broker) {
    const struct esk_nodes *nodes = &broker->shards[0].catalogue.nodes;
    /* A standalone broker, or a first node without peers, has no older release to wait for. */
    bool is_alone = broker->catalogue_replica == 0 && nodes->count <= 1;
    uint32_t level = is_alone ? esk_feature_level() : nodes->level;
    if (level > atomic_load(&broker->feature_level)) {
        atomic_store(&broker->feature_level, level);
    }
}

static int64_t monotonic_ms(const struct esk_broker *broker) {
    return (int64_t)(esk_monotonic_ns(broker->options.platform) / ESK_NS_PER_MS);
}

void eski_publish_catalogue_clock(struct esk_broker_shard *shard0) {
    const struct esk_partition *log = esk_log_shard_find(shard0->owned->log, ESK_CATALOGUE_GROUP);
    if (log != nullptr) {
        atomic_store(&shard0->broker->catalogue_clock_ms,
                     esk_partition_time_ms(log) - monotonic_ms(shard0->broker));
    }
}

int64_t eski_catalogue_time_ms(const struct esk_broker *broker) {
    return atomic_load(&broker->catalogue_clock_ms) + monotonic_ms(broker);
}

void eski_broker_fail(struct esk_broker *broker, const char *event, const struct esk_error *error) {
    if (!atomic_exchange(&broker->is_failing, true)) {
        ESK_LOG(broker->options.log, ESK_LOG_ERROR, event, error->text);
        broker->failure = *error;
        atomic_store(&broker->failed, true);
        if (broker->options.failed != nullptr) {
            broker->options.failed(broker->options.context, error);
        }
    }
}

bool esk_broker_has_room(const struct esk_broker *broker) {
    for (struct eski_owned *owned = nullptr; (owned = eski_next_owned(broker, owned)) != nullptr;) {
        if (esk_counter_get(&esk_log_shard_metrics(owned->log)->is_full)) {
            return false;
        }
    }
    return true;
}

enum esk_err eski_unknown_topic(struct esk_slice name, struct esk_error *error) {
    return esk_fail(error, ESK_ERR_NOT_FOUND, "topic '%.*s' does not exist",
                    name.size > ESK_TOPIC_NAME_BYTES_MAX ? ESK_TOPIC_NAME_BYTES_MAX
                                                         : (int)name.size,
                    (const char *)name.data);
}

enum esk_err eski_unknown_partition(struct esk_slice topic, uint64_t partition,
                                    struct esk_error *error) {
    return esk_fail(error, ESK_ERR_NOT_FOUND, "topic '%.*s' has no partition %llu", (int)topic.size,
                    (const char *)topic.data, (unsigned long long)partition);
}

/* Returns whether a newer leader has been announced. A leader whose disk hangs processes no Raft
 * messages, but still receives announcements. */
static bool is_superseded(const struct esk_broker_shard *shard,
                          const struct esk_partition *partition) {
    const struct eski_leader_info *announced =
        eski_leader_info_of(shard, esk_partition_group_id(partition));
    return announced != nullptr && announced->epoch > esk_partition_leader_epoch(partition);
}

enum esk_err eski_check_leader(const struct esk_broker_shard *shard,
                               const struct esk_partition *partition, int32_t epoch) {
    if (partition == nullptr) {
        return eski_missing_partition(shard);
    }
    if (shard->transport != nullptr &&
        (esk_partition_leader(partition) != esk_broker_node(shard) ||
         is_superseded(shard, partition) || esk_partition_awaits_gap(partition))) {
        return ESK_ERR_NOT_LEADER;
    }
    return esk_partition_check_epoch(partition, epoch);
}

enum esk_err eski_no_leader(struct esk_error *error) {
    return esk_fail(error, ESK_ERR_UNAVAILABLE,
                    "no leader took the request: too few brokers answer, or they are overloaded");
}

enum esk_err eski_explain(enum esk_err err, struct esk_error *error) {
    if (err == ESK_ERR_NO_SPACE) {
        return esk_fail(error, err, "the disk is full: nothing was written");
    }
    if (err == ESK_ERR_AGAIN) {
        return esk_fail(error, err, "the disk is full: this may be written when there is room");
    }
    if (err == ESK_ERR_UNAVAILABLE) {
        return esk_fail(error, err,
                        "the broker is starting or shutting down; try again, or use another node");
    }
    if (err == ESK_ERR_NOT_FOUND) {
        return esk_fail(error, err,
                        "the topic was deleted meanwhile; create the topic again, or use another");
    }
    return esk_fail(error, err, "%s", esk_err_meaning(err));
}
