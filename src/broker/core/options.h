/* SPDX-License-Identifier: Apache-2.0 */
/* The options with which a broker starts. */
#pragma once

#include "base/error.h"
#include "journal/journal_options.h"
#include "observe/log.h"
#include "platform/platform.h"

struct esk_file_user;

/* The value of a numeric option that the operator has left to the broker. */
#define ESK_OPTION_AUTOMATIC UINT64_MAX
/* The number of journals that suits every disk. */
#define ESK_JOURNALS_USUAL 2u

/* Sizes and limits are run-time values, so that a simulated run can be small.
 * esk_broker_options_init sets the defaults. */
struct esk_broker_options {
    struct esk_platform *platform;
    /* See platform/probe.h. If nullptr, reports contain no measurements. */
    const struct esk_probe *probe;
    struct esk_node_reporter *reporter; /* See broker/report/diagnostics.h; may be nullptr. */
    struct esk_loop **loops;            /* One loop per shard, running or about to run. */
    uint32_t shard_count;
    /* The most shards that have a journal and own partitions. With 0, an existing folder keeps its
     * number, and the broker chooses one for a new or restored folder. */
    uint32_t journals_max;
    /* If not nullptr, says why that choice must not exceed ESK_JOURNALS_USUAL. Borrowed. */
    const char *usual_journals_reason;
    /* May be nullptr. A start that must keep more journals than it has shards, because the disk is
     * full, fails and stores their number here. A start with that many shards then succeeds. */
    uint32_t *journals_kept;
    const char *data_folder;
    /* See platform/disk_scheduler.h. Borrowed; must not be nullptr. */
    struct esk_disk_scheduler *scheduler;
    const struct esk_tier_options *tier; /* See tier/tier.h; nullptr without tiered storage. */
    unsigned helper_threads;
    const struct esk_log *log;

    /* The network to other nodes. nullptr for a standalone broker, which ignores the fields
     * up to has_listeners. */
    struct esk_network *network;
    /* The address at which other nodes reach this node. Borrowed, as are `join` and `rack`. */
    const char *cluster_address;
    /* Comma-separated node addresses through which an empty folder joins, or nullptr. */
    const char *join;
    const char *rack;      /* May be nullptr. */
    const char *node_name; /* Borrowed; may be nullptr. */
    /* See catalogue/nodes/node_security.h. Borrowed; if nullptr, the node records no settings. */
    const char *security_settings;
    bool records_version; /* The node records its version and commit in the catalogue. */
    /* The time after which a dead node's replicas are rebuilt (0: never), and the disk space that
     * a rebuild leaves free. Both default to ESK_OPTION_AUTOMATIC. */
    uint64_t rebuild_after_ms, rebuild_reserve_bytes;
    uint64_t lead_delay_ms, stop_delay_ms; /* --lead-delay and --stop-delay; 0 unless set. */
    uint32_t balance_disk_percent;         /* See disk_percent in catalogue/placement/plan.h. */
    /* The node takes part only after esk_broker_advertise has named its listeners. */
    bool has_listeners;
    bool founds_new_cluster; /* The other nodes of the folder's cluster are permanently gone. */
    bool is_partial_backup;  /* The restore continues with what is left of damaged replicas. */
    /* These are set in a run of `esker recover`, which has locked the folder. It keeps all that is
     * intact, and adds to the plan what that is. */
    struct esk_recovery_plan *plan;
    bool only_plans;      /* The run ends once the plan is whole. */
    bool salvages_source; /* The run only makes the folder readable, and marks its lost replicas. */

    /* Reaches the sources of mirrors (platform/stream.h). If nullptr, all are unreachable. */
    struct esk_dialer *dialer;
    const char *mirror_credentials; /* A directory. Borrowed; may be nullptr. */

    bool is_restored; /* The folder was just unpacked from a backup. */
    /* --no-gap: after a restore or an accepted data loss, partitions continue at their end offsets
     * instead of skipping the offsets that lost records may have had. */
    bool recovers_without_gap;
    /* --without-uploads: a log does not get what was uploaded beyond its end. */
    bool recovers_without_uploads;
    const char *recovered_cluster; /* --from-cluster. Borrowed; may be nullptr. */
    struct esk_backups *backups;   /* See backup/backup.h. If nullptr, no backups can be taken. */

    uint32_t flush_every_records;
    uint32_t flush_interval_ms;
    uint32_t flush_delay_ms; /* See produce/append.h; 0 disables the pacing. */
    /* When one partition gets this many bytes at once, the batches bypass the journal (a direct
     * write). With 0, all batches go through the journal. */
    uint64_t write_once_bytes;
    bool adapts_write_once_bytes; /* That size rises while the disk has bandwidth to spare. */
    uint64_t memory_bytes;        /* The whole budget for requests, memory tails and caches. */
    uint64_t record_bytes_max;
    bool topics_raise_record_bytes; /* See esk_topic_record_bytes_max. */
    uint32_t fetch_records_max;
    uint64_t fetch_bytes_max;
    uint64_t retention_interval_ms;
    uint64_t compaction_interval_ms;
    uint64_t scrub_bytes_per_second; /* The total of all shards; 0 disables the background scrub. */
    uint64_t scrub_interval_ms;
    /* The memory for compaction's key maps in all shards; 0 selects a part of memory_bytes. */
    uint64_t key_map_bytes;
    uint64_t producer_interval_ms; /* The time between checks for idle producers. */
    uint64_t producer_idle_ms;  /* The idle time after which a producer expires; default 7 days. */
    uint64_t member_timeout_ms; /* How long a consumer group member may go without a heartbeat. */
    bool has_strict_acls;       /* Ownership of a group or transactional id gives no right. */
    bool auth_required;         /* If true, every request needs an API key; if false, none does. */
    bool has_user_groups;       /* Tokens give their users groups. */
    const char
        *bootstrap_key_file; /* Has the secret for the first key. Borrowed; may be nullptr. */

    /* The groups of users whose members are admins, separated by commas. Borrowed; may be nullptr.
     */
    const char *admin_groups;
    const char *super_users; /* See esk_super_users_have. Borrowed; may be nullptr. */
    /* The listeners' lists of users, ended by nullptr. Borrowed; may be nullptr. */
    const struct esk_file_user *const *file_users;
    bool has_user_prefix;    /* The operator has set names apart for the users of tokens. */
    bool allows_without_acl; /* Every user may use a resource to which no ACL applies. */

    uint64_t transaction_timeout_ms_max;
    uint64_t transactional_id_expiry_ms;
    uint64_t producer_id_expiry_ms; /* For Kafka's producers; the others have producer_idle_ms. */
    /* How long the first rebalance of an empty classic group waits for more members to join. */
    uint64_t group_initial_delay_ms;
    /* The range of session timeouts that members of classic groups may request. */
    uint64_t session_timeout_ms_min;
    uint64_t session_timeout_ms_max;
    /* How long committed offsets that can expire (those of Kafka clients) are kept after their
     * group becomes empty. */
    uint64_t offsets_retention_ms;
    bool is_offsets_retention_chosen; /* Otherwise commits outlast it; see groups/expiry.h. */
    const char *dead_letter_prefix;   /* Borrowed; "*" allows any name for a dead-letter topic. */

    uint64_t journal_file_bytes; /* Default 64 MiB. */
    /* The limit on journal bytes that cannot be recycled yet, summed over all shards; default 512
     * MiB. Above it, writes wait. Many journals with much memory get more; see budgets.c. */
    uint64_t journal_held_bytes_max;
    uint32_t journal_frame_bytes_max;
    uint64_t tail_bytes; /* The total of all memory tails; 0 selects a part of memory_bytes. */
    unsigned journal_writes_max; /* Concurrent writes per journal; default 2. */
    enum esk_journal_compression journal_compression;
    bool has_single_direct_writes; /* As in struct esk_journal_options. */
    /* The time within which a journal begins to overwrite a deleted Raft group's data, and the
     * least time between two such erasures; default 30 s. See journal.h. */
    uint32_t journal_erase_interval_ms;
    uint64_t reserve_step_bytes;
    uint64_t reserve_bytes_max;
    /* The limit for deleted segments' files that are kept for reuse; 0 selects the default. */
    uint64_t pool_bytes_max;
    /* The limit of open segment files; 0 derives it from the process's limit
     * (platform/descriptors.h). */
    uint32_t segment_files_max;
    uint32_t offset_partitions; /* Default 16. */

    /* Called once, in any loop, after a fatal error such as a disk failure. The process must then
     * exit with a non-zero status. */
    void (*failed)(void *context, const struct esk_error *error);
    void *context;
};
void esk_broker_options_init(struct esk_broker_options *options);
