/* SPDX-License-Identifier: Apache-2.0 */
/* Adds to a recovered catalogue what only the object store's copy has: the later topics,
 * partitions, schemas and ACLs, or everything if no disk has the catalogue. The new partitions
 * count as lost, and so get their uploads (reconcile_tier.c) and commits (reconcile_commits.c).
 *
 * The copy may be older, or of a diverged history. Within one cluster, the revisions show which is
 * newer, so a recovery continues above the copy's. A copy of release 0.11 has no revision, and only
 * a higher Raft group id or schema id shows that it is newer. reconcile_differences.c settles the
 * entries that both have. */
#include "broker/lifecycle/reconcile_private.h"

#include "broker/tier/manifest_rebuild.h"
#include "recovery/plan.h"
#include "tier/transfer.h"

#include <inttypes.h>
#include <stdlib.h>

/* --- Finding the cluster's copy --- */

static enum esk_err fetch(struct esk_tier *tier, struct esk_uuid cluster,
                          struct esk_stored_catalogue *stored, struct esk_error *error) {
    esk_stored_catalogue_fini(stored);
    return esk_tier_absent_if_unclaimed(tier, cluster,
                                        esk_stored_catalogue_fetch(tier, cluster, stored, error));
}

static bool descends_from(const struct esk_stored_catalogue *stored, struct esk_uuid cluster) {
    const struct esk_tier_state *state = &stored->catalogue.tier_state;
    bool is_listed = false;
    for (size_t i = 1; i < esk_tier_state_cluster_count(state); i++) {
        is_listed |= esk_tier_same_uuid(esk_tier_state_cluster(state, i), cluster);
    }
    return is_listed && state->phase == ESK_TIER_STATE_OWN;
}

struct choice {
    struct esk_tier *tier;
    struct esk_recovery_plan *plan;
    struct esk_uuid wanted; /* From --from-cluster or the data directory. */
    bool has_wanted;
    bool has_partitions; /* The directory has some, which may be of any cluster of a lineage. */
    struct esk_buffer clusters, text;
    struct esk_uuid newest;
    uint64_t newest_ms;
};

static enum esk_err consider(struct choice *choice, struct esk_uuid cluster, const char *id,
                             struct esk_error *error) {
    ESK_CLEANUP(esk_stored_catalogue_fini) struct esk_stored_catalogue stored = {0};
    const bool has_wanted = choice->has_wanted;
    enum esk_err err = fetch(choice->tier, cluster, &stored, error);
    if (err != ESK_OK) {
        return err == ESK_ERR_NOT_FOUND || has_wanted ? ESK_OK : err;
    }
    if (has_wanted && descends_from(&stored, choice->wanted)) {
        esk_plan_note(choice->plan,
                      "Cluster %s has since taken over these objects, and may have deleted some.",
                      id);
    }
    esk_buffer_format(
        &choice->text, "%s%s (copied %" PRId64 " s ago%s)", choice->text.size > 0 ? ", " : "", id,
        (esk_tier_stamp_ms(choice->tier) - (int64_t)stored.time_ms) / 1000,
        stored.catalogue.tier_state.phase != ESK_TIER_STATE_OWN ? ", an unadopted restore" : "");
    esk_buffer_append(&choice->clusters, &cluster, sizeof(cluster));
    if (stored.time_ms >= choice->newest_ms) {
        choice->newest = cluster;
        choice->newest_ms = stored.time_ms;
    }
    return ESK_OK;
}

static enum esk_err fetch_chosen(struct choice *choice, struct esk_stored_catalogue *stored,
                                 struct esk_error *error) {
    const struct esk_uuid *clusters = (const void *)choice->clusters.data;
    const size_t count = choice->clusters.size / sizeof(*clusters);
    const bool has_wanted = choice->has_wanted;
    enum esk_err err =
        fetch(choice->tier, has_wanted ? choice->wanted : choice->newest, stored, error);
    if (err == ESK_ERR_NOT_FOUND ||
        (err == ESK_OK && stored->catalogue.tier_state.clusters.size == 0)) {
        return esk_fail(error, ESK_ERR_NOT_FOUND,
                        "no disk has the catalogue, and %s has no copy of %s cluster; check "
                        "--data-dir, --tier and --from-cluster, or name a source",
                        choice->tier->options.store->location, has_wanted ? "that" : "any");
    }
    for (size_t i = 0; !err && !has_wanted && i < count; i++) {
        if (!esk_tier_same_uuid(clusters[i], stored->cluster) &&
            (choice->has_partitions || !descends_from(stored, clusters[i]))) {
            return esk_fail(error, ESK_ERR_INVALID,
                            "the store has several clusters; give --from-cluster one of %.*s",
                            (int)choice->text.size, (const char *)choice->text.data);
        }
    }
    if (err == ESK_OK && !has_wanted && count > 1) {
        esk_plan_note(choice->plan,
                      "The plan takes the latest of %zu clusters in the store, which was recovered "
                      "from the others. --from-cluster chooses another.",
                      count);
    }
    return err;
}

/* Takes the cluster of --from-cluster, or else the data directory's. If that is unknown, takes the
 * cluster that has uploaded last, provided that all others are its ancestors. */
static enum esk_err choose_cluster(const struct esk_broker *broker, bool has_partitions,
                                   struct esk_tier *tier, struct esk_stored_catalogue *stored,
                                   struct esk_error *error) {
    const struct esk_broker_options *options = &broker->options;
    const char *wanted = options->recovered_cluster;
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer names = {0};
    struct choice choice = {tier, options->plan, broker->uuid,
                            .has_wanted =
                                wanted != nullptr || !esk_uuid_is_none(broker->uuid.bytes),
                            .has_partitions = has_partitions};
    if (wanted != nullptr && !esk_uuid_parse(wanted, &choice.wanted)) {
        return esk_fail(error, ESK_ERR_INVALID, "--from-cluster %.40s is no cluster's id", wanted);
    }
    enum esk_err err = esk_tier_list(tier, "", &names, error);
    for (size_t at = 0; at < names.size && err == ESK_OK; at += sizeof(struct esk_remote_path)) {
        char *id = (char *)names.data + at;
        struct esk_uuid cluster;
        id[strcspn(id, "/")] = '\0';
        err = esk_uuid_parse(id, &cluster) ? consider(&choice, cluster, id, error) : ESK_OK;
    }
    err = err ? err : fetch_chosen(&choice, stored, error);
    esk_buffer_fini(&choice.clusters);
    esk_buffer_fini(&choice.text);
    return err;
}

enum esk_err eski_reconcile_fetch_catalogue(const struct esk_catalogue *own, struct esk_tier *tier,
                                            struct esk_stored_catalogue *stored,
                                            struct esk_error *error) {
    /* A new id has a copy only once it is in front of the list. */
    const struct esk_tier_state *state = &own->tier_state;
    return fetch(tier, state->clusters.size > 0 ? esk_tier_state_cluster(state, 0) : own->uuid,
                 stored, error);
}

/* An earlier recovery may have continued the cluster under a new id. Returns the successor that has
 * uploaded last, or else the copy's own cluster. Other clusters may share the store, so their
 * copies need not be readable. */
static struct esk_uuid find_successor(const struct esk_broker *broker, struct esk_tier *tier,
                                      const struct esk_stored_catalogue *stored) {
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer names = {0};
    ESK_CLEANUP(esk_stored_catalogue_fini) struct esk_stored_catalogue other = {0};
    struct esk_uuid newest = stored->cluster;
    uint64_t newest_ms = stored->time_ms;
    struct esk_error error;
    bool is_complete = esk_tier_list(tier, "", &names, &error) == ESK_OK;
    for (size_t at = 0; at < names.size; at += sizeof(struct esk_remote_path)) {
        char *id = (char *)names.data + at;
        struct esk_uuid cluster;
        id[strcspn(id, "/")] = '\0';
        if (!esk_uuid_parse(id, &cluster) || esk_tier_same_uuid(cluster, stored->cluster)) {
            continue;
        }
        const enum esk_err err = fetch(tier, cluster, &other, &error);
        is_complete &= err == ESK_OK || err == ESK_ERR_NOT_FOUND;
        if (err == ESK_OK && other.time_ms > newest_ms && descends_from(&other, stored->cluster)) {
            newest = cluster;
            newest_ms = other.time_ms;
        }
    }
    if (!is_complete && broker->options.plan != nullptr) {
        broker->options.plan->may_lack_successor = true;
    }
    if (!is_complete) {
        eski_plan_note(broker,
                       "Some other clusters in the store cannot be read. If one is an earlier "
                       "recovery of this cluster, its uploads do not return.");
    }
    return newest;
}

/* --- Taking the copy's entries --- */

struct import {
    struct esk_broker *broker;
    struct esk_catalogue *own;
    const struct esk_catalogue *stored;
    bool is_empty;       /* The own catalogue is, because no disk had one. */
    bool has_partitions; /* The data directory has topics' partitions all the same. */
    bool is_later;       /* The copy has something that was created after the own catalogue. */
    bool is_successor;   /* The copy is that of an earlier recovery. */
    bool leaves_uploads; /* The recovery has --without-uploads. */
    struct eski_comparison both;
    bool has_taken_last;
    uint64_t shift; /* Is added to the copy's Raft group ids. */
};

static void measure(struct import *import, struct esk_uuid cluster) {
    const struct esk_catalogue *own = import->own, *stored = import->stored;
    const struct eski_source_catalogue source = eski_reconcile_source(import->broker);
    size_t position = 0;
    import->both = (struct eski_comparison){import->broker, import->own, .stored = stored};
    const bool has_higher_id =
        stored->next_group > own->next_group || stored->schemas.next_id > own->schemas.next_id;
    if (import->is_successor) { /* The sources may have gone on after the successor began. */
        import->both.age = ESKI_COPY_UNKNOWN;
    } else if (stored->revision == 0) {
        import->both.age = has_higher_id ? ESKI_COPY_NEWER : ESKI_COPY_UNKNOWN;
    } else if (stored->revision > source.revision) {
        import->both.age = ESKI_COPY_NEWER;
    } else {
        import->both.age = has_higher_id ? ESKI_COPY_UNKNOWN : ESKI_COPY_OLDER;
    }
    import->both.may_be_undone =
        !import->is_successor && (!esk_tier_same_uuid(cluster, source.cluster) ||
                                  (stored->revision > 0 && stored->revision <= source.revision));
    import->is_later = has_higher_id || import->both.age == ESKI_COPY_NEWER || import->is_empty;
    for (void *value; esk_map_next(&own->by_name, &position, nullptr, &value);) {
        import->both.follows |= esk_topic_is_following(value);
    }
    /* The lost cluster may have had fewer offset partitions, whose ids come first. */
    const uint64_t first = esk_catalogue_next_group(stored, ESK_CATALOGUE_GROUP);
    import->shift = import->is_empty && first < own->next_group ? own->next_group - first : 0;
}

/* Returns the own catalogue's topic for the copy's live topic with this id, or nullptr. */
static const struct esk_topic *own_topic(const struct import *import, uint64_t stored_id) {
    const struct esk_topic *topic = esk_catalogue_topic(import->stored, stored_id);
    return topic != nullptr ? esk_catalogue_find_uuid(import->own, topic->uuid.bytes) : nullptr;
}

/* The row of a topic that the catalogue lacks has its objects deleted. */
static bool fit_row(const struct import *import, struct esk_catalogue_tier_topic *row) {
    const struct esk_uuid uuid = esk_uuid(row->uuid_high, row->uuid_low);
    const struct esk_topic *own = esk_catalogue_find_uuid(import->own, uuid.bytes);
    row->stage = ESK_TIERED_TOPIC_LISTED; /* The next upload restarts a deletion's delay. */
    return esk_tier_state_find(&import->own->tier_state, uuid) == nullptr &&
           (own != nullptr ? !(own->config.cleanup_policy & ESK_CLEANUP_COMPACT)
                           : import->is_empty &&
                                 esk_catalogue_find_uuid(import->stored, uuid.bytes) == nullptr);
}

/* Returns whether to try the entry, and adjusts it. The catalogue refuses those that it has. */
static bool fit_entry(const struct import *import, struct esk_catalogue_change *entry) {
    const struct esk_catalogue *own = import->own;
    const struct esk_topic *topic;
    if (entry->kind == ESK_CATALOGUE_REVISION_REACHED) {
        return entry->revision_reached.revision > own->revision;
    }
    if (import->leaves_uploads) { /* The offsets still continue above the successor's. */
        return entry->kind == ESK_CATALOGUE_TIER_STATE && import->is_successor;
    }
    switch (entry->kind) { /* A mirror would find the names of later topics taken. */
    case ESK_CATALOGUE_TOPIC_DEFINED:
        topic = esk_catalogue_topic(import->stored, entry->topic_defined.topic_id);
        entry->topic_defined.topic_id += import->shift;
        return !topic->deleted && !import->both.follows &&
               esk_catalogue_find_uuid(own, topic->uuid.bytes) == nullptr;
    case ESK_CATALOGUE_PARTITIONS_ADDED:
        topic = own_topic(import, entry->partitions_added.topic_id);
        entry->partitions_added.topic_id = topic != nullptr ? topic->topic_id : 0;
        entry->partitions_added.added_group += import->shift;
        return topic != nullptr && !esk_topic_is_following(topic);
    case ESK_CATALOGUE_TOPIC_DELETED:
        return false;
    case ESK_CATALOGUE_TIER_TOPIC:
        return fit_row(import, &entry->tier_topic);
    case ESK_CATALOGUE_TIER_STATE:
        return own->tier_state.clusters.size == 0 || import->is_successor ||
               (own->tier_state.phase == entry->tier_state.phase &&
                own->tier_state.clusters.size < entry->tier_state.clusters.size);
    case ESK_CATALOGUE_PRODUCER_IDS:
        return entry->producer_ids.next_block > own->producers.next_block;
    case ESK_CATALOGUE_SCHEMA_NEXT_ID:
        return entry->schema_next_id.next_id > own->schemas.next_id && !import->both.follows;
    case ESK_CATALOGUE_SCHEMA_DELETED: /* It follows its version. */
        return import->has_taken_last;
    case ESK_CATALOGUE_SCHEMA_VERSION:
        return import->is_later && !import->both.follows;
    case ESK_CATALOGUE_BROKER_SETTINGS:
        return import->is_empty && entry->broker_settings.node == ESK_WHOLE_CLUSTER;
    default:
        return import->is_empty && esk_catalogue_kinds[entry->kind].is_restored;
    }
}

/* A topic's cleanup policy is settled before its row, which follows all topics. */
static bool take_entry(struct import *import, struct esk_slice payload) {
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer fitted = {0};
    struct esk_catalogue_change entry;
    if (esk_catalogue_decode(payload, &entry, nullptr) != ESK_OK) {
        return false;
    }
    bool is_taken = fit_entry(import, &entry);
    if (is_taken) {
        esk_catalogue_encode(&fitted, &entry);
        is_taken = esk_catalogue_apply(import->own, esk_buffer_slice(&fitted), nullptr,
                                       &(struct esk_error){0}) == ESK_OK;
    }
    if (entry.kind == ESK_CATALOGUE_TOPIC_DEFINED && !import->is_empty && !import->leaves_uploads) {
        eski_reconcile_retention(&import->both,
                                 esk_catalogue_topic(import->stored, entry.topic_defined.topic_id));
    }
    return is_taken;
}

/* Names the copy's tiered topics that were not taken. */
static void report_unfit(const struct import *import) {
    const struct esk_broker_options *options = &import->broker->options;
    const struct esk_catalogue *own = import->own, *stored = import->stored;
    for (size_t i = 0; i < stored->tier_state.topic_count; i++) {
        const struct esk_uuid uuid = stored->tier_state.topics[i].uuid;
        const struct esk_topic *there = esk_catalogue_find_uuid(stored, uuid.bytes);
        if (there == nullptr || esk_tier_state_find(&own->tier_state, uuid) != nullptr) {
            continue;
        }
        ESK_LOG(options->log, ESK_LOG_WARN, "tier-ahead",
                "tiered storage has a later topic that does not fit the recovered ones; its "
                "records are not attached",
                esk_field_text("topic", there->name));
        if (options->plan != nullptr) {
            esk_plan_note(options->plan,
                          "The store's topic %s does not fit the others, and does not return. A "
                          "recovery into an empty directory gets it.",
                          there->name);
        }
    }
}

/* The groups are recorded as lost before the catalogue has them durably. */
static enum esk_err take_entries(struct import *import, const struct esk_stored_catalogue *stored,
                                 struct esk_error *error) {
    struct esk_broker *broker = import->broker;
    struct esk_catalogue *own = import->own;
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer known = {0};
    measure(import, stored->cluster);
    const bool compares =
        !import->leaves_uploads && !import->is_empty && import->both.age != ESKI_COPY_OLDER;
    if (compares) { /* A later topic may have a deleted one's name. */
        eski_reconcile_deletions(&import->both);
    }
    for (uint64_t id = 0; id != ESK_NO_GROUP; id = esk_catalogue_next_group(own, id)) {
        esk_buffer_u64(&known, id);
    }
    for (struct esk_reader reader = esk_reader(esk_buffer_slice(&stored->entries));
         esk_reader_left(&reader) > 0;) {
        import->has_taken_last = take_entry(import, esk_read_bytes(&reader, esk_read_u32(&reader)));
        import->both.has_changed |= import->has_taken_last;
    }
    if (!import->leaves_uploads) {
        report_unfit(import);
    }
    if (compares) {
        eski_reconcile_acls(&import->both);
    }
    enum esk_err err = ESK_OK;
    size_t at = 0;
    for (uint64_t id = 0; id != ESK_NO_GROUP && !err; id = esk_catalogue_next_group(own, id)) {
        const bool is_known = at < known.size && esk_load_u64(known.data + at) == id;
        at += is_known ? sizeof(id) : 0;
        err = is_known ? ESK_OK : eski_reconcile_record_lost(broker, id, error);
    }
    if (err != ESK_OK || !import->both.has_changed) {
        return err;
    }
    known.size = 0;
    esk_catalogue_encode(&known, &(struct esk_catalogue_change){.kind = ESK_CATALOGUE_NEXT_GROUP,
                                                                .next_group = {own->next_group}});
    err = eski_reconcile_request(broker, error);
    return err ? err
               : esk_partition_amend(
                     esk_log_shard_find(broker->shards[0].owned->log, ESK_CATALOGUE_GROUP),
                     esk_buffer_slice(&known), error);
}

static enum esk_err check_empty(struct import *import, struct esk_error *error) {
    const struct esk_catalogue *own = import->own;
    const struct esk_broker_options *options = &import->broker->options;
    ESK_CLEANUP_FREE uint64_t *ids = nullptr;
    size_t count = 0;
    if (options->plan == nullptr || !esk_uuid_is_none(own->uuid.bytes) ||
        own->tier_state.clusters.size > 0 || own->next_group > own->first_topic_group) {
        return options->recovered_cluster == nullptr || own->tier_state.clusters.size > 0
                   ? ESK_OK
                   : esk_fail(error, ESK_ERR_INVALID,
                              "--from-cluster needs a --data-dir without a catalogue");
    }
    enum esk_err err =
        esk_raft_group_files_list(&import->broker->storage, &ids, &count, nullptr, nullptr, error);
    import->is_empty = true;
    import->has_partitions = count > 0 && ids[count - 1] >= own->first_topic_group;
    return err;
}

/* Without any copy, a directory's partitions go to lost/, as they do without --tier. */
static enum esk_err take_everything(struct import *import, struct esk_tier *tier,
                                    struct esk_stored_catalogue *stored, struct esk_error *error) {
    const struct esk_broker_options *options = &import->broker->options;
    enum esk_err err = choose_cluster(import->broker, import->has_partitions, tier, stored, error);
    if (err == ESK_ERR_NOT_FOUND && import->has_partitions &&
        options->recovered_cluster == nullptr) {
        esk_plan_note(options->plan, "No topic returns, because %s.", error->text);
        return ESK_OK;
    }
    if (err != ESK_OK) { /* The caller would take ESK_ERR_NOT_FOUND for a missing file. */
        return error->code = err == ESK_ERR_NOT_FOUND ? ESK_ERR_INVALID : err;
    }
    esk_plan_note(
        options->plan,
        import->has_partitions
            ? "No disk has the catalogue, so it returns from cluster %s in the object store, with "
              "a new id and without API keys, users and quotas. The segments on the disks count as "
              "that cluster's."
            : "The data directory is empty, so cluster %s returns from the object store alone, "
              "with a new id and without its API keys, users and quotas.",
        esk_remote_cluster_path(stored->cluster, "").text);
    return take_entries(import, stored, error);
}

static enum esk_err take_later(struct import *import, struct esk_tier *tier,
                               struct esk_stored_catalogue *stored, struct esk_error *error) {
    const struct esk_broker_options *options = &import->broker->options;
    import->leaves_uploads = eski_reconcile_leaves_uploads(import->broker);
    enum esk_err err = eski_reconcile_fetch_catalogue(import->own, tier, stored, error);
    if (err == ESK_OK && import->own->tier_state.phase == ESK_TIER_STATE_OWN) {
        const struct esk_uuid successor = find_successor(import->broker, tier, stored);
        import->is_successor = !esk_tier_same_uuid(successor, stored->cluster);
        err = import->is_successor ? fetch(tier, successor, stored, error) : ESK_OK;
    }
    if (err == ESK_OK && import->is_successor) {
        eski_plan_note(import->broker,
                       "Cluster %s has since taken over this cluster's objects, so the store's "
                       "uploads and topics are that cluster's.",
                       esk_remote_cluster_path(stored->cluster, "").text);
    }
    if (err == ESK_OK) {
        return take_entries(import, stored, error);
    }
    if (err == ESK_ERR_NOT_FOUND || import->leaves_uploads) {
        return ESK_OK;
    }
    if (options->plan == nullptr) {
        ESK_LOG(options->log, ESK_LOG_WARN, "tier-ahead",
                "the store's catalogue cannot be read, so the topics, ACLs and retention are the "
                "backup's; to get the later ones, restore again once the store works",
                esk_field_text("detail", error->text));
    } else if (err == ESK_ERR_CORRUPT) {
        esk_plan_note(options->plan,
                      "The store's catalogue is damaged, so no later topic returns. The "
                      "sources' ACLs apply, and their retention covers later uploads too.");
    } else {
        return err; /* A plan must not depend on an outage. */
    }
    return ESK_OK;
}

enum esk_err eski_reconcile_catalogue(struct esk_broker *broker, struct esk_error *error) {
    const struct esk_broker_options *options = &broker->options;
    ESK_CLEANUP(esk_stored_catalogue_fini) struct esk_stored_catalogue stored = {0};
    struct import import = {broker, &broker->shards[0].catalogue, .stored = &stored.catalogue};
    const bool is_due = options->plan != nullptr
                            ? !options->salvages_source
                            : !options->founds_new_cluster && import.own->nodes.count <= 1 &&
                                  eski_reconcile_is_requested(broker);
    if (import.own->tier_state.phase == ESK_TIER_STATE_RESTORING) {
        return esk_fail(error, ESK_ERR_CONFLICT,
                        "%s has an unfinished restore from tiered storage, and no records of its "
                        "own; run esker recover on an empty data directory instead",
                        broker->data_folder);
    }
    if (options->is_restored && options->plan == nullptr) {
        if (import.own->tier_state.clusters.size > 0 && !options->recovers_without_uploads) {
            eski_plan_note(broker,
                           "Topics, schemas and records that tiered storage shows as "
                           "deleted stay deleted, and the first start lists them. " ESKI_UNDO);
        }
        return eski_reconcile_record_source(broker, error);
    }
    if (!is_due || options->tier == nullptr) {
        return ESK_OK;
    }
    enum esk_err err = check_empty(&import, error);
    if (err != ESK_OK) {
        return err;
    }
    struct esk_tier *tier = esk_tier_create(options->tier, options->platform, options->log);
    err = (import.is_empty ? take_everything : take_later)(&import, tier, &stored, error);
    esk_tier_destroy(tier);
    return err;
}
