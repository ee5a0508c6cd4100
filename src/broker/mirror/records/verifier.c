/* SPDX-License-Identifier: Apache-2.0 */
/* Serves the RPCs that compare a copy with its source. A call finds the source's leader and log
 * start, fetches once, reads the same offsets locally, and compares them on a helper thread. A
 * shard has several verifiers. Each serves one call at a time, on connections of its own. */
#include "broker/mirror/records/records_private.h"

#include "base/min_max.h"
#include "partition/holes.h"
#include "partition/read.h"
#include "partition/span.h"
#include "partition/transactions.h"

#include <stdlib.h>

#define STEP_BYTES ESK_MIB
#define VERIFIER_BYTES (4 * STEP_BYTES) /* Both sides' batches, and a copy of each. */
#define PROBE_BYTES 65536
#define ATTEMPTS_MAX 4
#define TIMEOUT_MS 5000
#define IDLE_NS (5 * ESK_NS_PER_S)

struct eski_verifier {
    struct eski_mirror_records *records;
    struct esk_link queue; /* The first call is being served. */
    size_t queued_count;
    struct eski_scan *scan; /* nullptr unless the call's topic is compacted. */
    uint64_t used_ns;
    struct eski_upstream *upstream;
    struct esk_source_call metadata; /* Its response is kept for further partitions of topic_id. */
    uint64_t topic_id;
    struct esk_source_call call;
    bool is_calling;
    unsigned attempts;
    const struct esk_kafka_fetch_response_partition_data *data;
    struct esk_read read;
    struct esk_aborted aborted;
    uint64_t copied_offset;
    struct esk_mirror_comparison comparison;
    struct esk_error error;
    struct esk_mail mail;
};

static void begin_attempt(struct esk_mail *mail);

static struct esk_mirror_verify_call *current(const struct eski_verifier *verifier) {
    return ESK_CONTAINER(verifier->queue.next, struct esk_mirror_verify_call, link);
}

/* Responds to the current call. `text` explains an error, and may be nullptr. */
static void finish(struct eski_verifier *verifier, enum esk_err err, const char *text) {
    struct esk_mirror_verify_call *call = current(verifier);
    if (text != nullptr) {
        esk_error_set(&call->rpc.error, err, "%s", text);
    }
    call->next_offset = verifier->comparison.end_offset;
    call->is_done = call->next_offset >= verifier->copied_offset;
    if (verifier->scan != nullptr && err == ESK_OK) {
        call->is_done =
            eski_scan_advance(verifier->scan, &verifier->comparison, verifier->copied_offset);
        call->next_offset = verifier->scan->cursor;
    }
    if (verifier->scan != nullptr && err == ESK_OK && !call->is_done &&
        !verifier->records->shard->stopping) {
        eski_scan_keep(verifier->records, verifier->scan);
    } else {
        eski_scan_destroy(verifier->scan);
    }
    verifier->scan = nullptr;
    verifier->queued_count--;
    call->records = verifier->comparison.records;
    call->fault_count = verifier->comparison.fault_count;
    esk_source_release(&verifier->call);
    esk_list_remove(&call->link);
    verifier->attempts = 0;
    verifier->used_ns = eski_records_now_ns(verifier->records);
    if (!esk_list_empty(&verifier->queue)) {
        eski_post(verifier->records->shard, &verifier->mail, begin_attempt);
    }
    if (call->on_probed != nullptr) {
        call->on_probed(call, err);
    } else {
        esk_rpc_respond(&call->rpc, err);
    }
    eski_operation_end(verifier->records->shard);
}

/* Reports that the source's log ends below the offsets that remain. */
static void finish_missing(struct eski_verifier *verifier) {
    struct esk_mirror_comparison *comparison = &verifier->comparison;
    comparison->fault_offsets[comparison->fault_count++] = comparison->from_offset;
    comparison->end_offset = verifier->copied_offset;
    comparison->keys = nullptr;
    finish(verifier, ESK_OK, nullptr);
}

static void retry(struct eski_verifier *verifier, const char *text) {
    verifier->topic_id = 0;
    if (++verifier->attempts == ATTEMPTS_MAX) {
        finish(verifier, ESK_ERR_UNAVAILABLE, text);
    } else {
        esk_source_release(&verifier->call);
        eski_post(verifier->records->shard, &verifier->mail, begin_attempt);
    }
}

static void retry_refused(struct eski_verifier *verifier, int16_t kafka_code) {
    retry(verifier, esk_source_refusal(kafka_code).text);
}

/* Finds the current call's partition. Returns false, and has ended the attempt, if the partition is
 * gone or the source's response has failed. `response` may be nullptr. */
static bool find(struct eski_verifier *verifier, const struct esk_source_call *response,
                 struct eski_feed_view *view) {
    const struct esk_broker_shard *shard = verifier->records->shard;
    uint64_t group_id = current(verifier)->rpc.group_id;
    verifier->is_calling = false;
    *view = (struct eski_feed_view){.partition = esk_log_shard_find(shard->owned->log, group_id),
                                    .topic = esk_catalogue_topic_of(&shard->catalogue, group_id)};
    if (shard->stopping || view->partition == nullptr || view->topic == nullptr ||
        !esk_group_partition(&view->topic->groups, group_id, &view->number)) {
        finish(verifier, ESK_ERR_UNAVAILABLE, "the partition's leader has changed; try again");
        return false;
    }
    if (response != nullptr && response->error.code != ESK_OK) {
        verifier->attempts =
            response == &verifier->metadata ? ATTEMPTS_MAX - 1 : verifier->attempts;
        retry(verifier, response->error.text);
        return false;
    }
    return true;
}

/* --- Comparing --- */

static void on_compared(struct esk_mail *mail) {
    struct eski_verifier *verifier = ESK_CONTAINER(mail, struct eski_verifier, mail);
    struct esk_mirror_comparison *comparison = &verifier->comparison;
    if (comparison->end_offset > comparison->from_offset) {
        finish(verifier, ESK_OK, nullptr);
    } else if (verifier->error.code != ESK_OK) {
        retry(verifier, verifier->error.text);
    } else if (verifier->data->high_watermark <= (int64_t)comparison->from_offset) {
        finish_missing(verifier);
    } else {
        retry(verifier, ESKI_NO_BATCH);
    }
}

static void compare_on_helper(struct esk_mail *mail) {
    struct eski_verifier *verifier = ESK_CONTAINER(mail, struct eski_verifier, mail);
    struct esk_mirror_comparison *comparison = &verifier->comparison;
    struct esk_mirror_batches source = {0}, copy = {0};
    verifier->error.code =
        esk_mirror_batches_read(verifier->data, comparison->from_offset, &source, &verifier->error);
    const struct esk_kafka_fetch_response *response = verifier->call.response;
    /* The source's log may end in a gap. The copy's records there must then be obsolete. */
    if (comparison->keys != nullptr && verifier->error.code == ESK_OK &&
        verifier->data->records.size == 0 && response->throttle_time_ms <= 0 &&
        verifier->attempts == ATTEMPTS_MAX - 1) {
        source.end_offset = (uint64_t)verifier->data->last_stable_offset;
    }
    for (uint32_t i = 0; i < verifier->read.part_count; i++) {
        const struct esk_read_part *part = &verifier->read.parts[i];
        struct esk_batch_header header;
        for (uint32_t at = 0; at < part->size; at += header.size_bytes) {
            const uint8_t *batch = part->block->data + part->position + at;
            ESK_ASSERT(esk_batch_parse_stored(batch, part->size - at, &header) == nullptr);
            bool is_aborted = !(header.attributes & ESK_BATCH_CONTROL) &&
                              esk_aborted_has_batch(&verifier->aborted, &header);
            esk_mirror_batches_add(&copy, esk_slice(batch, header.size_bytes),
                                   is_aborted ? ESK_MIRRORED_ABORTED : ESK_MIRRORED_PLAIN, false);
        }
    }
    uint64_t end = verifier->read.next_offset;
    end = ESK_MIN(source.end_offset, end);
    comparison->end_offset = ESK_MIN(end, comparison->end_offset);
    esk_mirror_compare(&source, &copy, comparison);
    esk_mirror_batches_fini(&source);
    esk_mirror_batches_fini(&copy);
    esk_read_release(&verifier->read);
    esk_aborted_fini(&verifier->aborted);
    eski_post(verifier->records->shard, mail, on_compared);
}

static void on_read(struct esk_read *read, enum esk_err err) {
    struct eski_verifier *verifier = ESK_CONTAINER(read, struct eski_verifier, read);
    if (err == ESK_OK && read->start_offset <= verifier->comparison.from_offset) {
        if (verifier->scan != nullptr) {
            struct esk_mirror_keys *keys = verifier->comparison.keys = &verifier->scan->keys;
            keys->is_source_longer =
                verifier->data->high_watermark > (int64_t)verifier->copied_offset;
            keys->is_copy_longer = read->high_watermark > verifier->copied_offset;
        }
        verifier->mail.run = compare_on_helper;
        esk_compute_pool_post(verifier->records->shard->broker->compute, ESK_WORK_RECORDS,
                              ESK_NO_CLIENT, &verifier->mail);
        return;
    }
    esk_read_release(read);
    esk_aborted_fini(&verifier->aborted);
    verifier->comparison.end_offset = read->start_offset;
    finish(verifier, err, err != ESK_OK ? read->error.text : nullptr);
}

static void on_probe_read(struct esk_mail *mail) {
    struct eski_verifier *verifier = ESK_CONTAINER(mail, struct eski_verifier, mail);
    finish(verifier, verifier->error.code, nullptr);
}

/* The source makes up the markers of the aborted transactions in a hole. */
static void read_probe_on_helper(struct esk_mail *mail) {
    struct eski_verifier *verifier = ESK_CONTAINER(mail, struct eski_verifier, mail);
    struct esk_mirror_verify_call *call = current(verifier);
    struct esk_mirror_batches source = {0};
    verifier->error.code =
        esk_mirror_batches_read(verifier->data, call->from_offset, &source, &verifier->error);
    call->hole_end_offset = source.end_offset;
    for (size_t i = source.count; i-- > 0;) {
        const struct esk_batch_header header = esk_mirror_batch_header(&source, i);
        if (!(header.attributes & ESK_BATCH_CONTROL)) {
            call->hole_end_offset = (uint64_t)header.base_offset;
        }
    }
    esk_mirror_batches_fini(&source);
    eski_post(verifier->records->shard, mail, on_probe_read);
}

/* --- Asking the source --- */

static void ask_leader(struct eski_verifier *verifier, const struct eski_feed_view *view,
                       enum esk_source_api api, void (*done)(struct esk_source_call *call)) {
    const struct eski_source_partition partition = {view->topic, view->number, -1,
                                                    api == ESK_SOURCE_FETCH
                                                        ? (int64_t)verifier->comparison.from_offset
                                                        : ESKI_EARLIEST_TIMESTAMP};
    esk_arena_reset(&verifier->upstream->arena);
    verifier->call.api = api;
    verifier->call.request =
        eski_source_request(&verifier->upstream->arena, api, &partition, 1, ESKI_FETCH_WAIT_MS,
                            current(verifier)->on_probed != nullptr ? PROBE_BYTES : STEP_BYTES);
    verifier->call.done = done;
    verifier->is_calling = true;
    esk_source_send(verifier->upstream->source, &verifier->call);
}

static void on_log_start(struct esk_source_call *call) {
    struct eski_verifier *verifier = ESK_CONTAINER(call, struct eski_verifier, call);
    const struct esk_kafka_list_offsets_response *response = call->response;
    struct eski_feed_view view;
    if (!find(verifier, call, &view)) {
        return;
    }
    if (response->topics.count != 1 || response->topics.items->partitions.count != 1) {
        retry(verifier, ESKI_OMITTED);
    } else if (response->topics.items->partitions.items->error_code != ESK_KAFKA_ERR_NONE) {
        retry_refused(verifier, response->topics.items->partitions.items->error_code);
    } else if (response->topics.items->partitions.items->offset >
               (int64_t)verifier->comparison.from_offset) {
        verifier->comparison.end_offset =
            (uint64_t)response->topics.items->partitions.items->offset;
        finish(verifier, ESK_OK, nullptr);
    } else {
        finish_missing(verifier);
    }
}

static void on_fetched(struct esk_source_call *call) {
    struct eski_verifier *verifier = ESK_CONTAINER(call, struct eski_verifier, call);
    const struct esk_kafka_fetch_response *response = call->response;
    struct eski_feed_view view;
    if (!find(verifier, call, &view)) {
        return;
    }
    if (response->responses.count != 1 || response->responses.items->partitions.count != 1) {
        retry(verifier, ESKI_OMITTED);
        return;
    }
    verifier->data = response->responses.items->partitions.items;
    if (verifier->data->error_code == ESK_KAFKA_ERR_OFFSET_OUT_OF_RANGE) {
        ask_leader(verifier, &view, ESK_SOURCE_LIST_OFFSETS, on_log_start);
    } else if (verifier->data->error_code != ESK_KAFKA_ERR_NONE) {
        retry_refused(verifier, verifier->data->error_code);
    } else if (current(verifier)->on_probed != nullptr) {
        verifier->mail.run = read_probe_on_helper;
        esk_compute_pool_post(verifier->records->shard->broker->compute, ESK_WORK_RECORDS,
                              ESK_NO_CLIENT, &verifier->mail);
    } else {
        const struct esk_topic_config *config = &view.topic->config;
        verifier->comparison.holes_end_offset = esk_partition_holes_bound(view.partition);
        if (!esk_retention_is_chosen(config) && config->retention_ms >= 0) {
            verifier->comparison.expired_ms =
                esk_partition_mirrored_time_ms(view.partition) - config->retention_ms;
        }
        verifier->comparison.stable_offset = esk_partition_stable_offset(view.partition);
        verifier->aborted = esk_aborted_view(esk_partition_aborted(view.partition), 0);
        verifier->read = (struct esk_read){.offset = verifier->comparison.from_offset,
                                           .bytes_max = STEP_BYTES,
                                           .records_max = UINT32_MAX,
                                           .as_stored = true,
                                           .done = on_read};
        esk_partition_read(view.partition, &verifier->read);
    }
}

static void on_metadata(struct esk_source_call *call) {
    struct eski_verifier *verifier = ESK_CONTAINER(call, struct eski_verifier, metadata);
    const struct esk_kafka_metadata_response *response = call->response;
    struct eski_feed_view view;
    if (!find(verifier, call, &view)) {
        return;
    }
    int16_t code = ESK_KAFKA_ERR_LEADER_NOT_AVAILABLE;
    if (response->topics.count == 1) {
        const struct esk_kafka_metadata_response_metadata_response_topic *topic =
            response->topics.items;
        code = topic->error_code;
        for (int32_t i = 0; i < topic->partitions.count; i++) {
            if (topic->partitions.items[i].partition_index != (int32_t)view.number) {
                continue;
            }
            code = ESK_KAFKA_ERR_LEADER_NOT_AVAILABLE;
            if ((verifier->call.node = topic->partitions.items[i].leader_id) >= 0) {
                verifier->topic_id = view.topic->topic_id;
                ask_leader(verifier, &view, ESK_SOURCE_FETCH, on_fetched);
                return;
            }
        }
    }
    if ((code == ESK_KAFKA_ERR_NONE || code == ESK_KAFKA_ERR_UNKNOWN_TOPIC_OR_PARTITION) &&
        verifier->attempts > 0) {
        finish_missing(verifier);
    } else {
        retry_refused(verifier, code);
    }
}

static void disconnect(struct eski_verifier *verifier) {
    esk_source_release(&verifier->metadata);
    esk_source_release(&verifier->call);
    eski_upstream_destroy(verifier->upstream);
    verifier->upstream = nullptr;
    verifier->topic_id = 0;
}

static void begin_attempt(struct esk_mail *mail) {
    struct eski_verifier *verifier = ESK_CONTAINER(mail, struct eski_verifier, mail);
    struct esk_mirror_verify_call *call = current(verifier);
    struct eski_feed_view view;
    if (!find(verifier, nullptr, &view)) {
        return;
    }
    const struct esk_mirror *mirror =
        esk_mirrors_find_id(&verifier->records->shard->catalogue.mirrors, view.topic->mirror_id);
    const struct esk_mirrored_state *state = esk_partition_mirrored_state(view.partition);
    uint64_t start = esk_partition_start_offset(view.partition);
    verifier->copied_offset = state != nullptr ? state->end_offset : 0;
    if (verifier->scan == nullptr && view.topic->config.cleanup_policy & ESK_CLEANUP_COMPACT) {
        verifier->scan = eski_scan_take(verifier->records, call->rpc.group_id, call->from_offset);
    }
    uint64_t offset = verifier->scan != nullptr ? verifier->scan->offset : call->from_offset;
    verifier->comparison =
        (struct esk_mirror_comparison){.from_offset = ESK_MAX(offset, start),
                                       .end_offset = verifier->copied_offset,
                                       .counted_offset = call->from_offset,
                                       .fault_offsets = call->fault_offsets,
                                       .faults_max = ESK_MIRROR_VERIFY_FAULTS_MAX};
    if (mirror == nullptr || verifier->comparison.from_offset >= verifier->copied_offset) {
        finish(verifier, mirror == nullptr ? ESK_ERR_NOT_FOUND : ESK_OK, nullptr);
        return;
    }
    if (verifier->scan != nullptr && offset < start) {
        verifier->comparison.end_offset = start; /* The scan must learn of the skipped offsets. */
        finish(verifier, ESK_OK, nullptr);
        return;
    }
    if (verifier->upstream == nullptr || !eski_upstream_is_current(verifier->upstream, mirror)) {
        disconnect(verifier);
        verifier->upstream = eski_upstream_create(verifier->records, mirror);
    }
    if (verifier->topic_id == view.topic->topic_id) {
        on_metadata(&verifier->metadata);
    } else {
        verifier->topic_id = 0;
        verifier->is_calling = true;
        eski_upstream_ask(verifier->upstream, &view.topic, 1, &verifier->metadata);
    }
}

static void tidy(struct eski_mirror_records *records, size_t index) {
    struct eski_verifier *verifier = records->verifiers[index];
    if (verifier != nullptr && verifier->is_calling && records->shard->stopping) {
        disconnect(verifier);
        begin_attempt(&verifier->mail); /* It fails at once. */
    }
    if (verifier != nullptr && esk_list_empty(&verifier->queue) &&
        (records->shard->stopping || eski_records_now_ns(records) - verifier->used_ns > IDLE_NS)) {
        disconnect(verifier);
        free(verifier);
        records->verifiers[index] = nullptr;
    }
}

void eski_verifier_tidy(struct eski_mirror_records *records) {
    for (size_t i = 0; i < ESKI_VERIFIERS_MAX; i++) {
        tidy(records, i);
    }
    eski_scans_expire(records);
}

/* --- The RPC --- */

/* Returns the verifier with the fewest calls, among as many as the memory allows. */
static struct eski_verifier *choose_verifier(struct eski_mirror_records *records) {
    uint64_t count = esk_source_budget_bytes(records->shard) / VERIFIER_BYTES;
    struct eski_verifier **best = &records->verifiers[0];
    for (size_t i = 1; i < count && i < ESKI_VERIFIERS_MAX && *best != nullptr; i++) {
        struct eski_verifier **other = &records->verifiers[i];
        best =
            (*other != nullptr ? (*other)->queued_count : 0) < (*best)->queued_count ? other : best;
    }
    if (*best == nullptr) {
        *best = esk_alloc(sizeof(**best));
        /* Fetching by name also compares a topic that the source has re-created. */
        **best = (struct eski_verifier){
            .records = records,
            .metadata = {.timeout_ms = TIMEOUT_MS, .done = on_metadata},
            .call = {.timeout_ms = TIMEOUT_MS, .version_max = ESKI_FETCH_VERSION_WITH_NAMES}};
        esk_list_init(&(*best)->queue);
    }
    return *best;
}

void eski_verifier_enqueue(struct eski_mirror_records *records,
                           struct esk_mirror_verify_call *call) {
    struct eski_verifier *verifier = choose_verifier(records);
    if (verifier->queued_count++ == 0) {
        eski_post(records->shard, &verifier->mail, begin_attempt);
    }
    esk_list_append(&verifier->queue, &call->link);
    eski_operation_begin(records->shard);
}

static void serve_verify(struct esk_rpc *rpc, struct esk_partition *) {
    struct esk_mirror_verify_call *call = ESK_CONTAINER(rpc, struct esk_mirror_verify_call, rpc);
    call->on_probed = nullptr;
    eski_verifier_enqueue(eski_records_of(rpc->server), call);
}

static void serde_request(struct esk_serde *serde, struct esk_rpc *rpc) {
    ESK_SERDE(serde, ESK_CONTAINER(rpc, struct esk_mirror_verify_call, rpc)->from_offset);
}

static void serde_result(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct esk_mirror_verify_call *call = ESK_CONTAINER(rpc, struct esk_mirror_verify_call, rpc);
    ESK_SERDE(serde, call->records);
    ESK_SERDE(serde, call->next_offset);
    ESK_SERDE(serde, call->is_done);
    ESK_SERDE(serde, call->fault_count);
    if (!esk_serde_require(serde, call->fault_count <= ESK_MIRROR_VERIFY_FAULTS_MAX)) {
        call->fault_count = 0;
    }
    for (uint32_t i = 0; i < call->fault_count; i++) {
        ESK_SERDE(serde, call->fault_offsets[i]);
    }
}

const struct esk_rpc_kind esk_mirror_verify_rpc = {
    .number = ESK_RPC_MIRROR_VERIFY,
    .size = sizeof(struct esk_mirror_verify_call),
    .is_idempotent = true,
    .request = serde_request,
    .answer = serde_result,
    .serve = serve_verify,
};
