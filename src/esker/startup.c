/* SPDX-License-Identifier: Apache-2.0 */
/* Each component is created by its own function and destroyed in reverse order, also after a failed
 * startup. The broker finishes recovery before any listener opens, so every client that connects
 * can be served. */
#include "esker/startup.h"

#include "backup/backup.h"
#include "backup/unpack.h"
#include "base/min_max.h"
#include "base/time_units.h"
#include "base/version.h"
#include "broker/broker.h"
#include "broker/cluster/health/conditions.h"
#include "esker/backup_files.h"
#include "esker/copies.h"
#include "esker/data_folder.h"
#include "esker/host_names.h"
#include "esker/initial_topics.h"
#include "esker/kafka/config.h"
#include "esker/listeners.h"
#include "esker/log_output.h"
#include "esker/machine.h"
#include "esker/node.h"
#include "esker/node_report.h"
#include "esker/oidc.h"
#include "esker/ready_file.h"
#include "esker/restore.h"
#include "esker/security_settings.h"
#include "esker/stop.h"
#include "esker/systemd.h"
#include "esker/tls.h"
#include "esker/topic_defaults.h"
#include "esker/watch.h"
#include "observe/limits.h"
#include "observe/progress.h"
#include "platform/descriptors.h"
#include "runtime/faults.h"
#include "runtime/long_turn.h"
#include "runtime/loop.h"
#include "runtime/platform.h"
#include "runtime/probe.h"
#include "security/cluster_key/rescue.h"
#include "server/connection/server.h"
#include "server/es01/es01.h"
#include "server/http/http.h"
#include "server/kafka/apis.h"
#include "server/login/login.h"
#include "server/login/session.h"
#include "server/outbound/dialer.h"
#include "server/peers/peers.h"
#include "server/telemetry/telemetry.h"
#include "server/trace/trace.h"
#include "tier/store/store.h"
#include "tier/tier.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* The minimum of --memory, which also applies to the automatic memory budget. */
#define MEMORY_BYTES_MIN (UINT64_C(32) << 20)
/* The maximum of --shards, which also applies to the automatic shard count. */
#define SHARDS_MAX 256
/* The memory assumed per connection in the default limit on Kafka connections per client address.
 * An idle TLS connection uses 11 KB. */
#define CONNECTION_BYTES (16u << 10)
/* The memory limit for the metrics that Kafka clients push, enough for about 25,000 series. */
#define TELEMETRY_BYTES_MAX (8u << 20)
/* The size of the ballast of an idle broker with --ephemeral. */
#define EPHEMERAL_BALLAST_BYTES (2u << 20)

struct startup {
    struct esk_platform *backup_files; /* Is also `platform`, unless it is nullptr. */
    bool restores_partial_backup;
    bool has_read_certificates;
    const struct esk_options *options;
    const struct esk_log *log;
    struct esk_disk_scheduler *scheduler;
    struct esk_platform *real;
    struct esk_platform *faulty;   /* nullptr without injected faults */
    struct esk_platform *platform; /* `faulty` if set, otherwise `real`. */
    uint32_t shard_count;
    uint32_t journals_kept; /* See esk_broker_options; 0 at first. */
    uint64_t memory_bytes;
    struct esk_loop **loops;
    const struct esk_listener_plans *listeners;
    const struct esk_file_user *file_users[ESK_LISTENERS_MAX + 1]; /* See esk_broker_options. */
    struct esk_tls tls;
    struct esk_counter certificate_expiry_ns;
    struct esk_oidc *oidc;     /* nullptr without --oidc-jwks. */
    struct esk_logins *logins; /* nullptr for a standalone broker with authentication off. */
    struct esk_backups *backups;
    struct esk_tier_options tier; /* tier.store is nullptr without --tier. */
    struct esk_network *network;  /* nullptr for a standalone broker, as is the address below. */
    char *node_address;
    char *security_settings;
    struct esk_rescue rescue;
    struct esk_dialer *dialer; /* nullptr in a run that only converts the data directory. */
    struct esk_broker *broker;
    struct esk_http *http;
    struct esk_es01 *es01;                    /* nullptr if disabled */
    struct esk_kafka *kafka;                  /* nullptr if disabled */
    const struct esk_metrics **other_metrics; /* The ES01 and Kafka metrics, which HTTP exports. */
    uint32_t other_metrics_count;
    /* The Kafka server fills `trace` and `telemetry`, and HTTP serves them. */
    struct esk_trace *trace;
    struct esk_telemetry *telemetry;
    char *origins_text;   /* An owned copy of the value of --cors-origin. */
    const char **origins; /* Pointers to the origins in origins_text. */
    struct esk_server *server;
    char *bound[ESK_PROTOCOL_COUNT]; /* The addresses of the main listeners. */
    struct esk_node_report report;
};

static uint64_t number(const struct startup *startup, enum esk_option option) {
    return startup->options->values[option].number;
}

static const char *data_folder(const struct startup *startup) {
    return startup->options->values[ESK_OPTION_DATA_DIR].text;
}

/* Returns whether this run is a restore or `esker recover`. Such a run only converts the data
 * folder into that of a single broker, and then exits. */
static bool is_offline(const struct startup *startup) {
    return startup->options->is_recovery || startup->options->values[ESK_OPTION_RESTORE].text;
}

/* Returns the path of --ready-file, or nullptr if this run has no such file. */
static const char *ready_file(const struct startup *startup) {
    return is_offline(startup) ? nullptr : startup->options->values[ESK_OPTION_READY_FILE].text;
}

/* Sets the shard count and memory budget, from the machine's resources where --shards and --memory
 * are not given. */
static void resolve_resources(struct startup *startup) {
    struct esk_hardware machine;
    esk_machine_read("", &machine);
    startup->memory_bytes = number(startup, ESK_OPTION_MEMORY);
    if (startup->memory_bytes == 0) {
        uint64_t quarter = machine.memory_bytes / 4;
        startup->memory_bytes = ESK_MAX(quarter, MEMORY_BYTES_MIN);
    }
    startup->shard_count = (uint32_t)number(startup, ESK_OPTION_SHARDS);
    if (startup->shard_count == 0) {
        unsigned journals = (unsigned)number(startup, ESK_OPTION_JOURNALS);
        unsigned count = esk_machine_shard_count(&machine, startup->memory_bytes,
                                                 journals > 0 ? journals : ESK_JOURNALS_USUAL);
        startup->shard_count = ESK_MIN(count, SHARDS_MAX);
    }
    esk_machine_fit_allocator(startup->memory_bytes);
    esk_machine_fit_large_work(&machine, startup->memory_bytes, startup->shard_count);
}

static enum esk_err make_platform(struct startup *startup, struct esk_error *error) {
    startup->real = esk_runtime_platform_create();
    startup->platform = startup->real;
    startup->scheduler = esk_disk_scheduler_create(startup->real, nullptr);
    if (number(startup, ESK_OPTION_EPHEMERAL)) {
        esk_runtime_platform_skip_syncs(startup->real);
        ESK_LOG(startup->log, ESK_LOG_WARN, "ephemeral",
                "nothing is durable: the data directory is removed when this broker ends",
                esk_field_text("data", data_folder(startup)));
    }
    enum esk_err err = esk_runtime_platform_prepare(startup->real, startup->log, error);
    if (err != ESK_OK) {
        return err;
    }
#ifdef ESK_TEST_HOOKS
    const char *rules = getenv("ESKER_FAULTS");
    if (rules) {
        err = esk_faults_create(startup->real, rules, &startup->faulty, error);
        if (err != ESK_OK) {
            return err;
        }
        startup->platform = startup->faulty;
    }
#endif
    return ESK_OK;
}

static enum esk_err start_loops(struct startup *startup, struct esk_error *error) {
    enum esk_err err = ESK_OK;
    uint32_t long_turn_ms = ESK_LONG_TURN_MS;
#ifdef ESK_TEST_HOOKS
    const char *given = getenv("ESKER_LONG_TURN_MS");
    long_turn_ms = given != nullptr ? (uint32_t)strtoul(given, nullptr, 10) : long_turn_ms;
#endif
    startup->loops = esk_alloc_zeroed(startup->shard_count, sizeof(struct esk_loop *));
    for (uint32_t i = 0; i < startup->shard_count && err == ESK_OK; i++) {
        char name[24];
        snprintf(name, sizeof(name), "shard %u", (unsigned)i);
        err = esk_loop_launch(name, &startup->loops[i], error);
        if (err == ESK_OK) {
            esk_loop_log_long_turns(startup->loops[i], startup->log, long_turn_ms);
        }
    }
    return err;
}

static void stop_loops(struct startup *startup) {
    for (uint32_t i = 0; startup->loops && i < startup->shard_count; i++) {
        esk_loop_stop(startup->loops[i]);
    }
    for (uint32_t i = 0; startup->loops && i < startup->shard_count; i++) {
        esk_loop_join(startup->loops[i]);
    }
    for (uint32_t i = 0; startup->loops && i < startup->shard_count; i++) {
        esk_loop_destroy(startup->loops[i]);
    }
    free(startup->loops);
}

static void on_broker_failed(void *, const struct esk_error *error) {
    esk_stop_fail(error);
}

/* Returns the backup that --restore names, or nullptr. */
static const char *backup_to_restore(const struct startup *startup) {
    return startup->options->values[ESK_OPTION_RESTORE].text;
}

static enum esk_err open_store(struct startup *startup, struct esk_error *error) {
    const struct esk_option_value *values = startup->options->values;
    const struct esk_store_options options = {
        .platform = startup->platform,
        .location = values[ESK_OPTION_TIER].text,
        .endpoint = values[ESK_OPTION_TIER_ENDPOINT].text,
        .region = values[ESK_OPTION_TIER_REGION].text,
        .addressing = (enum esk_store_addressing)number(startup, ESK_OPTION_TIER_ADDRESSING),
        .encryption = (enum esk_store_encryption)number(startup, ESK_OPTION_TIER_ENCRYPTION),
        .encryption_key = values[ESK_OPTION_TIER_ENCRYPTION_KEY].text,
        .keys_path = values[ESK_OPTION_TIER_KEYS].text,
        .has_instance_role = strcmp(values[ESK_OPTION_TIER_INSTANCE_ROLE].text, "on") == 0,
        .trusts_mount = startup->options->is_recovery, /* Its plan lists what is missing. */
        .log = startup->log,
        .timeout_ms = number(startup, ESK_OPTION_TIER_TIMEOUT),
    };
    if (options.location == nullptr) {
        const char *option = esk_store_bucket_option(&options);
        return option != nullptr ? esk_fail(error, ESK_ERR_INVALID, "%s needs --tier", option)
                                 : ESK_OK;
    }
    startup->tier = ESK_TIER_DEFAULTS;
    startup->tier.timeout_ms = options.timeout_ms;
    startup->tier.interval_ms = number(startup, ESK_OPTION_TIER_INTERVAL);
    startup->tier.delete_delay_ms = number(startup, ESK_OPTION_TIER_DELETE_DELAY);
    enum esk_err err = esk_store_open(&options, &startup->tier.store, error);
    if (err != ESK_OK) {
        esk_wrap(error, "--tier");
    }
    return err;
}

static bool requires_auth(const struct startup *startup) {
    return strcmp(startup->options->values[ESK_OPTION_AUTH].text, "required") == 0;
}

static enum esk_err open_network(struct startup *startup, struct esk_error *error) {
    const struct esk_option_value *values = startup->options->values;
    const struct esk_peers_options options = {.platform = startup->real,
                                              .loops = startup->loops,
                                              .loop_count = startup->shard_count,
                                              .bind = values[ESK_OPTION_CLUSTER_BIND].text,
                                              .key_file = values[ESK_OPTION_CLUSTER_KEY].text};
    enum esk_err err = options.bind ? esk_peers_create(&options, &startup->network, error) : ESK_OK;
    if (err == ESK_OK && options.bind) {
        startup->node_address =
            esk_node_address(startup->options, esk_peers_address(startup->network));
        err = esk_node_join_check(startup->options, startup->node_address, error);
    }
    return err;
}

static enum esk_err make_dialer(struct startup *startup, struct esk_error *error) {
    const char *path = startup->options->values[ESK_OPTION_MIRROR_CREDENTIALS].text;
    struct stat status;
    if (path != nullptr && stat(path, &status) != 0) {
        return esk_fail_errno(error, ESK_ERR_INVALID, errno,
                              "--mirror-credentials %.300s: it is not a directory", path);
    }
    if (path != nullptr && !S_ISDIR(status.st_mode)) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "--mirror-credentials %.300s: it is not a directory", path);
    }
    startup->dialer = esk_dialer_create();
    return ESK_OK;
}

static void set_authorization(struct startup *startup, struct esk_broker_options *options) {
    const struct esk_option_value *values = startup->options->values;
    const char *prefix = values[ESK_OPTION_OIDC_USER_PREFIX].text;
    for (uint32_t i = 0, count = 0; i < startup->listeners->count; i++) {
        startup->file_users[count] = startup->listeners->all[i].settings.users;
        count += startup->file_users[count] != nullptr;
    }
    options->file_users = startup->file_users;
    options->has_user_prefix = prefix != nullptr && *prefix != '\0';
    options->has_user_groups = values[ESK_OPTION_OIDC_GROUPS_CLAIM].text != nullptr;
    options->admin_groups = values[ESK_OPTION_OIDC_ADMIN_GROUPS].text;
    options->super_users = values[ESK_OPTION_SUPER_USERS].text;
    options->has_strict_acls = values[ESK_OPTION_STRICT_ACLS].number != 0;
    options->allows_without_acl = values[ESK_OPTION_ALLOW_WITHOUT_ACL].number != 0;
}

static void set_journal_count(struct startup *startup, struct esk_broker_options *options) {
    options->journals_max = startup->journals_kept > 0
                                ? startup->journals_kept
                                : (uint32_t)number(startup, ESK_OPTION_JOURNALS);
    options->journals_kept = &startup->journals_kept;
    if (number(startup, ESK_OPTION_EPHEMERAL)) {
        options->usual_journals_reason = "the broker is ephemeral";
    } else if (esk_machine_has_journals_on_cloud_volume("", data_folder(startup))) {
        options->usual_journals_reason = "the disk is a cloud volume";
    }
}

static void set_client_limits(const struct startup *startup, struct esk_broker_options *options) {
    options->record_bytes_max = number(startup, ESK_OPTION_MAX_RECORD_BYTES);
    options->topics_raise_record_bytes =
        startup->options->values[ESK_OPTION_MAX_RECORD_BYTES].is_default;
    options->transactional_id_expiry_ms = number(startup, ESK_OPTION_TRANSACTIONAL_ID_EXPIRY);
    options->producer_id_expiry_ms = number(startup, ESK_OPTION_PRODUCER_ID_EXPIRY);
    options->fetch_records_max = (uint32_t)number(startup, ESK_OPTION_MAX_FETCH_RECORDS);
    options->fetch_bytes_max = number(startup, ESK_OPTION_MAX_FETCH_BYTES);
}

static enum esk_err start_broker(struct startup *startup, struct esk_error *error) {
    struct esk_broker_options options;
    esk_broker_options_init(&options);
    startup->backups =
        esk_backups_create(startup->platform, startup->scheduler, data_folder(startup));
    options.scheduler = startup->scheduler;
    options.platform = esk_backups_platform(startup->backups);
    options.backups = startup->backups;
    options.loops = startup->loops;
    options.shard_count = startup->shard_count;
    set_journal_count(startup, &options);
    options.flush_delay_ms = (uint32_t)number(startup, ESK_OPTION_FLUSH_DELAY);
    options.data_folder = data_folder(startup);
    options.log = startup->log;
    options.flush_every_records = (uint32_t)number(startup, ESK_OPTION_FLUSH_EVERY_RECORDS);
    /* In a power cut, btrfs can lose a checksum of two concurrent synchronous direct writes. */
    options.has_single_direct_writes = esk_machine_has_journals_on_btrfs(options.data_folder);
    options.flush_interval_ms = (uint32_t)number(startup, ESK_OPTION_FLUSH_INTERVAL);
    options.write_once_bytes = number(startup, ESK_OPTION_WRITE_ONCE_BYTES);
    options.adapts_write_once_bytes =
        startup->options->values[ESK_OPTION_WRITE_ONCE_BYTES].is_default;
    options.journal_compression =
        (enum esk_journal_compression)number(startup, ESK_OPTION_JOURNAL_COMPRESSION);
    /* Direct I/O needs a file size that is a multiple of the block size. */
    options.journal_file_bytes = number(startup, ESK_OPTION_JOURNAL_FILE_BYTES) >> 20 << 20;
    options.memory_bytes = startup->memory_bytes;
    set_client_limits(startup, &options);
    options.retention_interval_ms = number(startup, ESK_OPTION_RETENTION_INTERVAL);
    options.compaction_interval_ms = number(startup, ESK_OPTION_COMPACTION_INTERVAL);
    options.scrub_bytes_per_second = number(startup, ESK_OPTION_SCRUB_RATE);
    options.scrub_interval_ms = number(startup, ESK_OPTION_SCRUB_INTERVAL);
    options.member_timeout_ms = number(startup, ESK_OPTION_COORD_MEMBER_TIMEOUT);
    options.transaction_timeout_ms_max = number(startup, ESK_OPTION_MAX_TRANSACTION_TIMEOUT);
    options.group_initial_delay_ms = number(startup, ESK_OPTION_GROUP_INITIAL_DELAY);
    options.session_timeout_ms_min = number(startup, ESK_OPTION_GROUP_MIN_SESSION_TIMEOUT);
    options.session_timeout_ms_max = number(startup, ESK_OPTION_GROUP_MAX_SESSION_TIMEOUT);
    options.offsets_retention_ms = number(startup, ESK_OPTION_OFFSETS_RETENTION);
    options.is_offsets_retention_chosen =
        !startup->options->values[ESK_OPTION_OFFSETS_RETENTION].is_default;
    set_authorization(startup, &options);
    options.dead_letter_prefix = startup->options->values[ESK_OPTION_DEAD_LETTER_PREFIX].text;
    options.auth_required = requires_auth(startup);
    options.bootstrap_key_file = startup->options->values[ESK_OPTION_BOOTSTRAP_KEY_FILE].text;
    options.network = startup->network;
    options.dialer = startup->dialer;
    options.mirror_credentials = startup->options->values[ESK_OPTION_MIRROR_CREDENTIALS].text;
    startup->security_settings = esk_security_settings(startup->options, startup->listeners);
    options.records_version = true;
    options.security_settings = startup->security_settings;
    options.cluster_address = startup->node_address;
    esk_node_options_apply(startup->options, &options);
    options.has_listeners = true;
    options.founds_new_cluster = options.is_restored = backup_to_restore(startup) != nullptr;
    options.is_partial_backup = startup->restores_partial_backup;
    options.recovers_without_uploads = number(startup, ESK_OPTION_WITHOUT_UPLOADS) != 0;
    options.recovered_cluster = startup->options->values[ESK_OPTION_FROM_CLUSTER].text;
    options.recovers_without_gap = number(startup, ESK_OPTION_NO_GAP) != 0;
    options.tier = startup->tier.store != nullptr ? &startup->tier : nullptr;
    if (number(startup, ESK_OPTION_EPHEMERAL)) {
        options.reserve_step_bytes = EPHEMERAL_BALLAST_BYTES;
    }
    options.reporter = &startup->report.reporter;
    options.probe = &esk_runtime_probe;
    options.failed = on_broker_failed;
    return esk_declare_and_start(startup->options, &options, &startup->tier, &startup->broker,
                                 error);
}

/* Starts the broker again, with a shard for each journal that a full disk has made it keep. */
static enum esk_err start_with_kept_journals(struct startup *startup, struct esk_error *error) {
    esk_backups_destroy(startup->backups);
    esk_peers_destroy(startup->network);
    free(startup->node_address);
    free(startup->security_settings);
    stop_loops(startup);
    startup->shard_count = startup->journals_kept;
    enum esk_err err = start_loops(startup, error);
    err = err == ESK_OK && !is_offline(startup) ? open_network(startup, error) : err;
    return err == ESK_OK ? start_broker(startup, error) : err;
}

/* Splits the value of --cors-origin at spaces. */
static void read_origins(struct startup *startup, struct esk_http_options *options) {
    const char *text = startup->options->values[ESK_OPTION_CORS_ORIGIN].text;
    if (!text) {
        return;
    }
    startup->origins_text = esk_text_copy(text);
    startup->origins = esk_alloc(strlen(text) * sizeof(char *));
    char *rest = startup->origins_text;
    for (char *origin; (origin = strsep(&rest, " "));) {
        if (*origin) {
            size_t size = strlen(origin);
            origin[size - (origin[size - 1] == '/')] = '\0'; /* Strips a trailing slash. */
            startup->origins[options->cors_origin_count++] = origin;
        }
    }
    options->cors_origins = startup->origins;
}

static void make_http(struct startup *startup) {
    struct esk_http_options options;
    esk_http_options_init(&options);
    options.oidc = startup->oidc != nullptr ? esk_oidc_options_of(startup->oidc) : nullptr;
    options.logins = startup->logins;
    options.platform = startup->platform;
    options.broker = startup->broker;
    options.shard_count = startup->shard_count;
    options.log = startup->log;
    options.body_bytes_max = number(startup, ESK_OPTION_MAX_REQUEST_BODY_BYTES);
    esk_limit_set(ESK_LIMIT_REQUEST_SIZE, 0, options.body_bytes_max);
    read_origins(startup, &options);
    options.allowed_hosts = startup->options->values[ESK_OPTION_ALLOWED_HOSTS].text;
    options.limits_registry_fields =
        strcmp(startup->options->values[ESK_OPTION_REGISTRY_FIELDS].text, "confluent-7") == 0;
    if (startup->network != nullptr) {
        uint64_t challenge;
        esk_random_bytes(startup->platform, &challenge, sizeof challenge);
        startup->rescue = (struct esk_rescue){esk_peers_keys(startup->network), challenge};
        options.rescue = &startup->rescue;
    }
#ifdef ESK_TEST_HOOKS
    options.failing_operation = getenv("ESKER_FAIL_OPERATION");
#endif
    options.certificate_expiry_ns = &startup->certificate_expiry_ns;
    options.other_metrics = startup->other_metrics;
    options.other_metrics_count = startup->other_metrics_count;
    options.trace = startup->trace;
    options.telemetry = startup->telemetry;
    startup->http = esk_http_create(&options);
}

static void make_es01(struct startup *startup) {
    if (!esk_listener_plans_main(startup->listeners, ESK_PROTOCOL_BINARY)) {
        return;
    }
    struct esk_es01_options options;
    esk_es01_options_init(&options);
    options.logins = startup->logins;
    options.platform = startup->platform;
    options.broker = startup->broker;
    options.shard_count = startup->shard_count;
    options.log = startup->log;
    options.body_bytes_max = number(startup, ESK_OPTION_MAX_REQUEST_BODY_BYTES);
    options.connections_per_address_max =
        (uint32_t)number(startup, ESK_OPTION_BINARY_MAX_CONNECTIONS_PER_IP);
    options.idle_ms = (uint32_t)number(startup, ESK_OPTION_BINARY_IDLE_TIMEOUT);
    startup->es01 = esk_es01_create(&options);
    for (uint32_t i = 0; i < startup->shard_count; i++) {
        startup->other_metrics[startup->other_metrics_count++] = esk_es01_metrics(startup->es01, i);
    }
}

/* Returns the limit on Kafka connections per client address. All clients may share a NAT gateway or
 * one busy host, so the default is as many connections as the broker can hold. */
static uint32_t kafka_connections_per_address(const struct startup *startup) {
    uint64_t given = number(startup, ESK_OPTION_KAFKA_MAX_CONNECTIONS_PER_IP);
    uint64_t by_memory = startup->memory_bytes / CONNECTION_BYTES;
    uint64_t by_files =
        esk_descriptors_divide(esk_descriptors_limit(), startup->shard_count).connections;
    return (uint32_t)(given > 0 ? given : ESK_MIN(by_memory, by_files));
}

static void make_kafka(struct startup *startup) {
    if (!esk_listener_plans_main(startup->listeners, ESK_PROTOCOL_KAFKA)) {
        return;
    }
    startup->trace = esk_trace_create();
    startup->telemetry = esk_telemetry_create(TELEMETRY_BYTES_MAX);
    const struct esk_kafka_options options = {
        .platform = startup->platform,
        .broker = startup->broker,
        .shard_count = startup->shard_count,
        .log = startup->log,
        .logins = startup->logins,
        .apis = esk_kafka_apis,
        .auto_create_partitions = (uint32_t)number(startup, ESK_OPTION_AUTO_CREATE_TOPICS),
        .default_partitions = (uint32_t)number(startup, ESK_OPTION_DEFAULT_PARTITIONS),
        .has_kafka_retention = esk_kafka_config_is_used(startup->options),
        .connections_per_address_max = kafka_connections_per_address(startup),
        .idle_ms = (uint32_t)number(startup, ESK_OPTION_KAFKA_IDLE_TIMEOUT),
        .session_ms = (uint32_t)number(startup, ESK_OPTION_KAFKA_SESSION_LIFETIME),
        .trace = startup->trace,
        .telemetry = startup->telemetry,
        .client_metrics_ms = (uint32_t)number(startup, ESK_OPTION_CLIENT_METRICS_INTERVAL),
        .applies_remedies = number(startup, ESK_OPTION_CLIENT_REMEDIES) != 0,
    };
    startup->kafka = esk_kafka_create(&options);
    for (uint32_t i = 0; i < startup->shard_count; i++) {
        startup->other_metrics[startup->other_metrics_count++] =
            esk_kafka_metrics(startup->kafka, i);
    }
}

static enum esk_err open_listeners(struct startup *startup, struct esk_error *error) {
    struct esk_server_options options;
    esk_server_options_init(&options);
    options.platform = startup->platform;
    options.loops = startup->loops;
    options.shard_count = startup->shard_count;
    options.broker = startup->broker;
    options.log = startup->log;
    options.compute = esk_broker_compute_pool(esk_broker_shard(startup->broker, 0));
    options.readers = esk_broker_file_readers(esk_broker_shard(startup->broker, 0));
    options.read_memory = esk_broker_read_memory(startup->broker);
    options.storage = esk_broker_storage(startup->broker);
    options.unsent_bytes_max = esk_machine_unsent_bytes(startup->memory_bytes);
    options.large_unsent_bytes = esk_machine_large_unsent_bytes(startup->memory_bytes);
    options.is_in_cluster = startup->network != nullptr;
    startup->server = esk_server_create(&options);
    startup->other_metrics =
        esk_alloc_zeroed(startup->shard_count, 2 * sizeof(struct esk_metrics *));
    /* A node with authentication off still checks SCRAM proofs of passwords that others accept. */
    startup->logins = requires_auth(startup) || startup->network != nullptr
                          ? esk_logins_create(startup->platform, startup->oidc, startup->log)
                          : nullptr;
    if (startup->logins != nullptr && startup->network != nullptr) {
        esk_logins_share_sessions(startup->logins, esk_peers_keys(startup->network));
    }
    make_es01(startup);
    make_kafka(startup);
    make_http(startup);
    const struct esk_listeners listeners = {
        .plans = startup->listeners,
        .tls = &startup->tls,
        .server = startup->server,
        .protocols = {[ESK_PROTOCOL_BINARY] =
                          startup->es01 ? esk_es01_server(startup->es01) : nullptr,
                      [ESK_PROTOCOL_KAFKA] =
                          startup->kafka ? esk_kafka_server(startup->kafka) : nullptr,
                      [ESK_PROTOCOL_HTTP] = esk_http_server_of(startup->http)},
        .broker = startup->broker,
        .node_address = startup->node_address,
        .requires_auth = requires_auth(startup),
        .log = startup->log,
        .bound = startup->bound,
    };
    return esk_listeners_open(&listeners, error);
}

static enum esk_err prepare_topics(struct startup *startup, struct esk_error *error) {
    const struct esk_option_value *values = startup->options->values;
    enum esk_err err =
        esk_topic_defaults_store(startup->broker, values[ESK_OPTION_TOPIC_DEFAULT].text, error);
    return err == ESK_OK ? esk_initial_topics_create(startup->broker, values[ESK_OPTION_TOPIC].text,
                                                     values[ESK_OPTION_TOPIC].kafka_bytes, error)
                         : err;
}

/* A single broker creates its topics first, so that every client finds them. A cluster node can
 * create topics only after it has advertised its listeners. */
static enum esk_err begin_serving(struct startup *startup, struct esk_error *error) {
    bool is_node = startup->network != nullptr;
    enum esk_err err = is_node ? ESK_OK : prepare_topics(startup, error);
    err = err == ESK_OK ? open_listeners(startup, error) : err;
    if (err != ESK_OK) {
        return err;
    }
    esk_node_report_set_http(&startup->report, startup->http);
    err = is_node ? prepare_topics(startup, error) : ESK_OK;
    return err == ESK_OK && !esk_stop_requested()
               ? esk_ready_file_write(ready_file(startup), startup->bound, error)
               : err;
}

static void record_expiry(struct startup *startup) {
    uint64_t until_ms = (uint64_t)esk_tls_until_ms(&startup->tls);
    esk_counter_set(&startup->certificate_expiry_ns, until_ms * ESK_NS_PER_MS);
    if (startup->broker != nullptr) {
        esk_broker_set_certificate_end(startup->broker, (int64_t)until_ms,
                                       esk_tls_authority_until_ms(&startup->tls));
    }
}

/* Opens the data directory, and all else that the broker needs for its start. */
static enum esk_err prepare_broker(struct startup *startup, struct esk_error *error) {
    /* A run that only restores a backup must not open the object store, because that would mark the
     * data there as this broker's own. */
    if (backup_to_restore(startup)) {
        return esk_restore_unpack(startup->platform, backup_to_restore(startup),
                                  data_folder(startup), startup->log,
                                  &startup->restores_partial_backup, error);
    }
    startup->backup_files = esk_backup_files_open(startup->platform, startup->options);
    startup->platform = startup->backup_files ? startup->backup_files : startup->platform;
    enum esk_err err = esk_data_folder_open(startup->platform, data_folder(startup),
                                            is_offline(startup), startup->log, error);
    if (err == ESK_OK && !is_offline(startup)) {
        err = esk_host_names_check(startup->options, startup->listeners, startup->log, error);
        err = err == ESK_OK ? esk_oidc_start(startup->options, startup->platform, startup->log,
                                             &startup->oidc, error)
                            : err;
        err = err == ESK_OK ? open_network(startup, error) : err;
        err = err == ESK_OK ? make_dialer(startup, error) : err;
    }
    return err == ESK_OK ? open_store(startup, error) : err;
}

static enum esk_err start_program(struct startup *startup, struct esk_error *error) {
    enum esk_err err = esk_ready_file_remove(ready_file(startup), error);
    err = err == ESK_OK ? make_platform(startup, error) : err;
    if (err != ESK_OK) {
        return err;
    }
    resolve_resources(startup);
    ESK_LOG(startup->log, ESK_LOG_INFO, "starting", "esker " ESK_VERSION,
            esk_field_text("commit", esk_git_commit), esk_field_text("data", data_folder(startup)),
            esk_field_u64("shards", startup->shard_count),
            esk_field_u64("memory_bytes", startup->memory_bytes));
    uint64_t began_ns = esk_monotonic_ns(startup->platform);
    err = esk_watch_begin(startup->log, error);
    err = err == ESK_OK ? start_loops(startup, error) : err;
    if (err == ESK_OK) {
        err = esk_tls_init(&startup->tls, startup->listeners, startup->log, error);
        startup->has_read_certificates = err == ESK_OK;
    }
    record_expiry(startup);
    if (is_offline(startup)) {
        esk_stop_task_begin();
    }
    err = err == ESK_OK ? prepare_broker(startup, error) : err;
    if (err == ESK_OK) {
        err = start_broker(startup, error);
        err = startup->journals_kept > 0 ? start_with_kept_journals(startup, error) : err;
    }
    if (err == ESK_OK && backup_to_restore(startup)) {
        err = esk_backup_finish_restore(startup->platform, data_folder(startup), error);
    }
    if (is_offline(startup)) {
        esk_stop_task_end();
        if (err == ESK_OK && backup_to_restore(startup)) {
            ESK_LOG(startup->log, ESK_LOG_INFO, "restored",
                    startup->restores_partial_backup
                        ? "the partial backup is restored; start without --restore to serve it"
                        : "the backup is restored; start without --restore to serve it",
                    esk_field_text("data_dir", data_folder(startup)));
        }
        return err;
    }
    if (err == ESK_OK && esk_stop_open()) {
        esk_backups_tidy(startup->backups);
        err = begin_serving(startup, error);
    }
    if (err == ESK_OK && !esk_stop_requested()) {
        ESK_LOG(startup->log, ESK_LOG_INFO, "ready", "serving",
                esk_field_u64("milliseconds",
                              (esk_monotonic_ns(startup->platform) - began_ns) / ESK_NS_PER_MS));
        esk_kafka_announce(startup->log);
        esk_systemd_serving(nullptr);
    }
    return err;
}

/* Exits without cleanup. A failed broker keeps its threads and memory and completes no request in
 * flight, so there is nothing to wait for or to tear down. */
[[noreturn]]
static void end_at_once(int code) {
    esk_log_output_flush();
    _exit(code);
}

static void on_hangup(void *context) {
    struct startup *startup = context;
    esk_tls_reload(&startup->tls, startup->server);
    esk_tls_report(&startup->tls, startup->broker);
    record_expiry(startup);
}

static void on_second(void *context) {
    struct startup *startup = context;
    esk_logins_tick(startup->logins);
    esk_tls_tick(&startup->tls, startup->server);
    esk_tls_report(&startup->tls, startup->broker);
    record_expiry(startup);
}

/* Stops and destroys the components that startup created. */
static void stop_components(struct startup *startup) {
    struct esk_error error = {0};
    esk_node_report_set_http(&startup->report, nullptr);
    if (startup->server) { /* During --stop-delay, reads and logins must still work. */
        esk_broker_transfer_leaderships(startup->broker);
    }
    if (startup->tier.store) { /* Ends the requests that are waiting for the object store. */
        atomic_store(&startup->tier.store->is_closing, true);
    }
    esk_oidc_close(startup->oidc);
    if (startup->server) {
        esk_server_stop(startup->server);
    }
    if (startup->http) {
        esk_http_destroy(startup->http);
    }
    if (startup->es01) {
        esk_es01_destroy(startup->es01);
    }
    if (startup->kafka) {
        esk_kafka_destroy(startup->kafka);
    }
    esk_logins_destroy(startup->logins);
    esk_oidc_destroy(startup->oidc);
    esk_trace_destroy(startup->trace);
    esk_telemetry_destroy(startup->telemetry);
    for (unsigned i = 0; i < ESK_PROTOCOL_COUNT; i++) {
        free(startup->bound[i]);
    }
    free(startup->other_metrics);
    free(startup->origins);
    free(startup->origins_text);
    if (startup->broker && esk_broker_stop(startup->broker, &error) != ESK_OK) {
        esk_stop_fail(&error);
        end_at_once(ESK_EXIT_FAILURE);
    }
    if (startup->tier.store) {
        startup->tier.store->destroy(startup->tier.store);
    }
    esk_backups_destroy(startup->backups);
    esk_peers_destroy(startup->network);
    esk_dialer_destroy(startup->dialer);
    free(startup->node_address);
    free(startup->security_settings);
    stop_loops(startup);
    esk_tls_fini(&startup->tls);
    esk_backup_files_close(startup->backup_files);
#ifdef ESK_TEST_HOOKS
    esk_faults_destroy(startup->faulty);
#endif
    esk_disk_scheduler_destroy(startup->scheduler);
    esk_runtime_platform_destroy(startup->real);
}

int esk_startup_run(const struct esk_options *options, const struct esk_listener_plans *listeners,
                    const struct esk_log *log) {
    struct startup startup = {.options = options, .listeners = listeners, .log = log};
    struct esk_error error = {0};
    esk_limits_set_log(log);
    esk_node_report_init(&startup.report, options, log);
    esk_progress_set_starting(true);
    enum esk_err err = start_program(&startup, &error);
    esk_progress_set_starting(false);
    int failure_code = ESK_EXIT_FAILURE;
    if (startup.server) {
        esk_stop_on_hangup(on_hangup, &startup);
        esk_stop_on_second(startup.logins || startup.tls.count > 0 ? on_second : nullptr, &startup);
    }
    if (err != ESK_OK) {
        esk_stop_fail(&error); /* Logs the error and bounds the time for the shutdown. */
        /* A certificate that is invalid may be half installed, and so is worth another start. */
        failure_code = esk_systemd_exit_code(
            &error, err == ESK_ERR_INVALID && startup.has_read_certificates, ESK_EXIT_FAILURE);
        if (!startup.broker) {
            end_at_once(failure_code);
        }
    } else {
        bool has_failed = esk_stop_wait();
        (void)esk_ready_file_remove(ready_file(&startup), nullptr);
        if (has_failed) {
            end_at_once(ESK_EXIT_FAILURE);
        }
    }
    stop_components(&startup);
    if (esk_stop_wait()) {
        return failure_code;
    }
    if (!options->is_recovery) {
        esk_log_line(log, ESK_LOG_INFO, "stopped", "all data is written to disk", nullptr, 0);
    }
    return ESK_EXIT_CLEAN;
}
