/* SPDX-License-Identifier: Apache-2.0 */
/* Reads everything after a start: the topics, every partition from start to end, and the commits.
 * Also checks the batches that any consumer reads. */
#include "broker_clients.h"

#include "base/list.h"
#include "base/memory.h"
#include "base/min_max.h"
#include "model/record_batch.h"

#include <inttypes.h>
#include <stdlib.h>

void broker_sim_check_parts(struct broker_sim *broker_sim, struct model_topic *topic,
                            const struct esk_consume *consume, uint64_t *next) {
    struct sim_run *run = broker_sim->run;
    uint64_t first = ESK_MAX(consume->offset, consume->start_offset);
    *next = first;
    for (uint32_t i = 0; i < consume->part_count && !run->failed; i++) {
        const struct esk_read_part *part = &consume->parts[i];
        struct esk_slice bytes = esk_slice(part->block->data + part->position, part->size);
        while (bytes.size > 0 && !run->failed) {
            struct esk_batch_header header;
            struct esk_buffer scratch;
            struct esk_slice records;
            struct esk_record record;
            esk_buffer_init(&scratch);
            if (esk_batch_parse(bytes, &header, nullptr) != ESK_OK ||
                !esk_batch_crc_valid(bytes.data, &header) ||
                esk_batch_records(esk_slice(bytes.data, header.size_bytes), &header, 1u << 20,
                                  &scratch, &records, nullptr) != ESK_OK) {
                sim_run_fail(run, "%s/%u: a broken batch was read at %" PRIu64, topic->name,
                             consume->partition, *next);
                return;
            }
            struct esk_record_iterator at = esk_record_iterator(records, header.record_count);
            while (esk_record_next(&at, &record)) {
                uint64_t offset = (uint64_t)header.base_offset + (uint64_t)record.offset_delta;
                bool before = offset < first;
                bool gap = topic->compacts && offset > *next;
                if (!before && offset != *next && !gap) {
                    sim_run_fail(run, "%s/%u: %" PRIu64 " was read where %" PRIu64 " follows",
                                 topic->name, consume->partition, offset, *next);
                }
                *next = before ? *next : offset + 1;
                model_seen(&broker_sim->model, topic, consume->partition, offset, &record);
            }
            uint64_t end = (uint64_t)header.base_offset + (uint64_t)header.last_offset_delta + 1;
            *next = topic->compacts && end > *next ? end : *next;
            if (at.failed) {
                sim_run_fail(run, "%s/%u: records do not parse", topic->name, consume->partition);
            }
            esk_buffer_fini(&scratch);
            bytes.data += header.size_bytes;
            bytes.size -= header.size_bytes;
        }
    }
    if (*next > consume->high_watermark && *next > first) {
        sim_run_fail(run, "%s/%u: read to %" PRIu64 ", behind the end at %" PRIu64, topic->name,
                     consume->partition, *next, consume->high_watermark);
    }
}

/* --- segments at rest ------------------------------------------------------------------------- */

static void record_batch(struct broker_sim *broker_sim, struct esk_slice batch,
                         const struct esk_batch_header *header) {
    struct esk_buffer scratch;
    struct esk_slice records;
    struct esk_record record;
    esk_buffer_init(&scratch);
    if (esk_batch_records(batch, header, 1u << 20, &scratch, &records, nullptr) == ESK_OK) {
        struct esk_record_iterator at = esk_record_iterator(records, header->record_count);
        while (esk_record_next(&at, &record)) {
            uint64_t id =
                record.value.size >= MODEL_VALUE_MIN ? esk_load_u64(record.value.data) : 0;
            uint32_t index = id ? esk_load_u32(record.value.data + 8) : 0;
            if (id && id <= broker_sim->model.count &&
                index < broker_sim->model.requests[id - 1]->count) {
                broker_sim->model.requests[id - 1]->records[index].in_segment = true;
            }
        }
    }
    esk_buffer_fini(&scratch);
}

static void record_segment(struct broker_sim *broker_sim, const struct sim_inode *file) {
    uint8_t *media = esk_alloc(file->media_size);
    sim_copy_read(&file->media, media, 0, file->media_size);
    uint64_t at = SIM_PAGE;
    while (at < file->media_size) {
        struct esk_slice bytes = esk_slice(media + at, file->media_size - at);
        struct esk_batch_header header;
        if (esk_batch_parse(bytes, &header, nullptr) != ESK_OK ||
            !esk_batch_crc_valid(bytes.data, &header)) {
            break; /* The end mark, or unsynced bytes. */
        }
        record_batch(broker_sim, esk_slice(bytes.data, header.size_bytes), &header);
        at += header.size_bytes;
    }
    free(media);
}

void broker_sim_record_segments(struct broker_sim *broker_sim, const struct sim_inode *folder) {
    for (size_t i = 0; folder && i < folder->entries.count; i++) {
        const struct sim_entry *entry = &folder->entries.items[i];
        const char *dot = strchr(entry->name, '.');
        if (entry->inode->is_folder) {
            broker_sim_record_segments(broker_sim, entry->inode);
        } else if (dot && strstr(dot, ".segment") != nullptr) {
            record_segment(broker_sim, entry->inode);
        }
    }
}

/* --- the scanner --- */

struct scan {
    struct esk_consume consume;
    struct broker_sim *broker_sim;
};

static void scan_step(struct broker_sim *broker_sim);

static void scan_next_partition(struct broker_sim *broker_sim) {
    broker_sim->scan_begun = false;
    if (++broker_sim->scan_partition >=
        broker_sim->model.names[broker_sim->scan_name]->partitions) {
        broker_sim->scan_partition = 0;
        broker_sim->scan_name++;
    }
}

static void scan_read(struct esk_consume *consume, enum esk_err err) {
    struct scan *own = ESK_CONTAINER(consume, struct scan, consume);
    struct broker_sim *broker_sim = own->broker_sim;
    struct model_topic *topic = broker_sim->model.names[broker_sim->scan_name];
    broker_sim->in_flight--;
    if (err != ESK_OK) {
        if (broker_sim_tolerates(broker_sim, err, topic)) {
            broker_sim->failed = true; /* This process cannot be checked any further. */
        } else {
            sim_run_fail(broker_sim->run, "read %s/%u at %" PRIu64 ": error %d: %s", topic->name,
                         broker_sim->scan_partition, broker_sim->scan_offset, (int)err,
                         consume->error.text);
        }
        free(own);
        return;
    }
    uint64_t next;
    if (!broker_sim->scan_begun) {
        broker_sim->scan_begun = true;
        broker_sim->scan_start = consume->start_offset;
    } else if (topic->retains && !topic->compacts &&
               consume->start_offset != broker_sim->scan_start) {
        sim_run_fail(broker_sim->run, "%s/%u: the start moves", topic->name,
                     broker_sim->scan_partition);
    }
    broker_sim->scan_start = consume->start_offset;
    broker_sim_check_parts(broker_sim, topic, consume, &next);
    if (consume->part_count == 0) { /* A consume skips a gap, which only older logs may have. */
        next = ESK_MAX(broker_sim->scan_offset, consume->start_offset);
    }
    /* Some batch reaches the high watermark, even after compaction. */
    bool at_end = next >= consume->high_watermark;
    if (!at_end && consume->part_count == 0) {
        sim_run_fail(broker_sim->run, "%s/%u: nothing at %" PRIu64 " of %" PRIu64, topic->name,
                     broker_sim->scan_partition, next, consume->high_watermark);
    }
    if (at_end && !broker_sim->run->failed) {
        model_scanned(&broker_sim->model, topic, broker_sim->scan_partition, consume->start_offset,
                      consume->high_watermark);
        scan_next_partition(broker_sim);
    } else {
        broker_sim->scan_offset = next;
    }
    esk_consume_fini(consume);
    free(own);
    if (!broker_sim->run->failed) {
        scan_step(broker_sim);
    }
}

/* Checks a topic after a restart, and records the outcome of unacknowledged operations on it.
 * Returns whether the topic exists. */
static bool resolve_topic(struct broker_sim *broker_sim, struct model_topic *topic) {
    struct esk_topic_view view;
    bool found = esk_broker_topic_find(esk_broker_shard(broker_sim->broker, 0),
                                       esk_slice_text(topic->name), &view);
    if (found && topic->deleted) {
        sim_run_fail(broker_sim->run, "%s was deleted and is there again", topic->name);
    } else if (!found && topic->created && !topic->deleting) {
        sim_run_fail(broker_sim->run, "%s is gone", topic->name);
    } else if (found && topic->created &&
               memcmp(&view.uuid, &topic->uuid, sizeof(view.uuid)) != 0) {
        sim_run_fail(broker_sim->run, "%s has another uuid", topic->name);
    } else if (found && (view.partition_count < topic->partitions ||
                         view.partition_count > topic->partitions_asked)) {
        sim_run_fail(broker_sim->run, "%s has %u partitions, not %u", topic->name,
                     view.partition_count, topic->partitions);
    }
    if (!found) {
        topic->deleted = true;
        return false;
    }
    topic->created = true;
    topic->deleting = false;
    topic->uuid = view.uuid;
    topic->partitions = topic->partitions_asked = view.partition_count;
    struct esk_topic_config changed = topic->config;
    if (topic->config_pending) {
        esk_topic_config_overlay(&changed, &topic->change.values);
        topic->config_pending = false;
    }
    const struct esk_topic_config *is = &view.config, *was = &topic->config;
    bool old = is->retention_bytes == was->retention_bytes &&
               is->retention_ms == was->retention_ms && is->segment_bytes == was->segment_bytes &&
               is->segment_ms == was->segment_ms && is->cleanup_policy == was->cleanup_policy;
    bool new = is->retention_bytes == changed.retention_bytes &&
               is->retention_ms == changed.retention_ms &&
               is->segment_bytes == changed.segment_bytes && is->segment_ms == changed.segment_ms &&
               is->cleanup_policy == changed.cleanup_policy;
    if (!old && !new) {
        sim_run_fail(broker_sim->run, "%s has a configuration that nobody gave it", topic->name);
    }
    topic->config = view.config;
    return true;
}

/* --- commits --- */

struct fetch {
    struct esk_offset_fetch fetch;
    struct broker_sim *broker_sim;
};

static const char *const group_names[MODEL_GROUPS] = {"analytics", "billing"};

static void resolve_commit(struct broker_sim *broker_sim, struct model_topic *topic,
                           uint32_t partition, struct model_commit *commit,
                           const struct esk_offset_fetch *fetch) {
    const struct esk_offset_view *view = nullptr;
    for (size_t i = 0; i < fetch->count; i++) {
        if (strcmp(fetch->offsets[i].topic, topic->name) == 0 &&
            fetch->offsets[i].partition == partition) {
            view = &fetch->offsets[i];
        }
    }
    bool old = view ? commit->known && view->offset == commit->offset : !commit->known;
    bool new = view && commit->pending && view->offset == commit->pending_offset;
    if (!old && !new) {
        sim_run_fail(broker_sim->run, "%s/%u: group has committed %" PRId64 ", not %" PRId64,
                     topic->name, partition, view ? (int64_t)view->offset : -1,
                     commit->known ? (int64_t)commit->offset : -1);
    }
    commit->pending = false;
    commit->known = view != nullptr;
    commit->offset = view ? view->offset : 0;
}

static void scan_fetched(struct esk_offset_fetch *fetch, enum esk_err err) {
    struct fetch *own = ESK_CONTAINER(fetch, struct fetch, fetch);
    struct broker_sim *broker_sim = own->broker_sim;
    broker_sim->in_flight--;
    if (err != ESK_OK && broker_sim_tolerates(broker_sim, err, nullptr)) {
        broker_sim->failed = true;
    } else if (err != ESK_OK) {
        sim_run_fail(broker_sim->run, "fetch of offsets: error %d: %s", (int)err,
                     fetch->error.text);
    }
    size_t expected = 0;
    for (size_t i = 0; i < MODEL_NAMES && err == ESK_OK; i++) {
        struct model_topic *topic = broker_sim->model.names[i];
        for (uint32_t p = 0; topic && !topic->deleted && p < topic->partitions; p++) {
            struct model_commit *commit = &topic->commits[broker_sim->scan_group][p];
            resolve_commit(broker_sim, topic, p, commit, fetch);
            expected += commit->known;
        }
    }
    if (err == ESK_OK && fetch->count != expected) {
        sim_run_fail(broker_sim->run, "group %s has %zu commits, not %zu",
                     group_names[broker_sim->scan_group], fetch->count, expected);
    }
    if (err == ESK_OK) {
        esk_offset_fetch_fini(fetch);
    }
    free(own);
    broker_sim->scan_group++;
    if (!broker_sim->failed && !broker_sim->run->failed) {
        scan_step(broker_sim);
    }
}

static void scan_fetch(struct broker_sim *broker_sim) {
    struct fetch *own = esk_alloc_zeroed(1, sizeof(*own));
    own->broker_sim = broker_sim;
    own->fetch.group = esk_slice_text(group_names[broker_sim->scan_group]);
    own->fetch.done = scan_fetched;
    broker_sim->in_flight++;
    esk_broker_offset_fetch(esk_broker_shard(broker_sim->broker, 0), &own->fetch);
}

static void scan_step(struct broker_sim *broker_sim) {
    struct broker_model *model = &broker_sim->model;
    while (broker_sim->scan_name < MODEL_NAMES && !broker_sim->run->failed) {
        struct model_topic *topic = model->names[broker_sim->scan_name];
        if (topic && broker_sim->scan_partition == 0 && !broker_sim->scan_begun &&
            !resolve_topic(broker_sim, topic)) {
            topic = nullptr;
        }
        if (topic) {
            break;
        }
        broker_sim->scan_name++;
    }
    if (broker_sim->run->failed) {
        return;
    }
    if (broker_sim->scan_name < MODEL_NAMES) {
        if (!broker_sim->scan_begun) { /* The scan may see later compactions only in part. */
            broker_sim->scan_offset = 0;
            model->compactions = esk_reached_count[ESK_REACHED_COMPACTION];
        }
        struct scan *own = esk_alloc_zeroed(1, sizeof(*own));
        own->broker_sim = broker_sim;
        own->consume = (struct esk_consume){
            .topic = esk_slice_text(model->names[broker_sim->scan_name]->name),
            .partition = broker_sim->scan_partition,
            .offset = broker_sim->scan_offset,
            /* Short reads let the readahead go ahead of them. */
            .records_max = sim_one_in(&broker_sim->run->random, 2) ? 1000 : 8,
            .bytes_max = 1u << 20,
            .done = scan_read,
        };
        broker_sim->in_flight++;
        esk_broker_consume(esk_broker_shard(broker_sim->broker, 0), &own->consume);
    } else if (broker_sim->scan_group < MODEL_GROUPS) {
        scan_fetch(broker_sim);
    } else {
        model_resolve_pending(model);
        broker_sim->scanned = true;
    }
}

static void scan_start(struct esk_mail *mail) {
    struct broker_sim *broker_sim = ESK_CONTAINER(mail, struct broker_sim, scan_mail);
    classic_check(broker_sim,
                  /* Runs before timeouts change the group. */
                  esk_broker_shard(broker_sim->broker, 0));
    scan_step(broker_sim);
}

void broker_sim_scan(struct broker_sim *broker_sim) {
    broker_sim->scanned = broker_sim->scan_begun = false;
    broker_sim->model.scan++;
    broker_sim->scan_name = broker_sim->scan_group = 0;
    broker_sim->scan_partition = 0;
    broker_sim->scan_mail = (struct esk_mail){.run = scan_start};
    esk_post(&broker_sim->loops[0]->executor, &broker_sim->scan_mail);
}
