/* SPDX-License-Identifier: Apache-2.0 */
/* Copies the holes that retention has made in a source's log (partition/holes.h). Kafka's protocol
 * does not announce them, so a feed fetches the first offset of an expired segment or object. The
 * offsets up to the first record of the response are a hole. Only expired records are given up,
 * and only those in which this cluster's own queues have no unfinished job.
 *
 * A feed takes turns among these offsets, and pauses longer after each probe that finds nothing. A
 * shard has one probe at a time. */
#include "broker/mirror/records/records_private.h"

#include "base/min_max.h"
#include "broker/progress/retention_holds.h"
#include "model/offset_gaps.h"
#include "partition/holes.h"

#include <stdlib.h>

#define PAUSE_NS_MIN (100 * ESK_NS_PER_MS)
#define PAUSE_NS_MAX (10 * ESK_NS_PER_S)
#define RANGES_MAX 1024

/* The verifier does not check which log it reads, but an advancing feed has done so. */
static bool is_advancing(const struct eski_feed *feed) {
    return feed->step >= ESKI_FEED_LAST_BATCH && feed->error == nullptr;
}

/* A hole of the source, about which this cluster's queues are being asked. */
struct finding {
    struct esk_hold_query query;
    struct esk_retention_hold hold;
    struct esk_offset_range hole;
    struct eski_mirror_records *records;
};

static void on_holds_found(struct esk_hold_query *query) {
    struct finding *finding = ESK_CONTAINER(query, struct finding, query);
    struct eski_mirror_records *records = finding->records;
    struct esk_offset_set *unheld = &finding->hold.unheld;
    struct eski_feed_view view;
    records->probe.on_probed = nullptr;
    if (eski_feed_find(records, finding->hold.group_id, &view) && is_advancing(view.feed)) {
        esk_partition_choose_holes(view.partition, unheld);
        esk_offset_set_remove(unheld, 0, finding->hole.first);
        esk_offset_set_remove(unheld, finding->hole.end, UINT64_MAX);
        if (unheld->count > 0) {
            esk_partition_add_holes(view.partition, unheld, nullptr);
            view.feed->probe_offset = unheld->at[unheld->count - 1].end;
            view.feed->probe_ns = view.feed->probe_pause_ns = 0;
        }
    }
    esk_buffer_fini(&finding->hold.ranges);
    esk_offset_set_fini(unheld);
    free(finding);
    eski_operation_end(records->shard);
}

static void on_probed(struct esk_mirror_verify_call *call, enum esk_err err) {
    struct eski_mirror_records *records = ESK_CONTAINER(call, struct eski_mirror_records, probe);
    const struct esk_offset_range hole = {call->from_offset, call->hole_end_offset};
    struct eski_feed_view view;
    /* A wide gap stands for records that the source has lost, so this may be their only copy. */
    if (err != ESK_OK || hole.first >= hole.end || hole.end - hole.first >= ESK_RESTORE_GAP / 2 ||
        !eski_feed_find(records, call->rpc.group_id, &view) || !is_advancing(view.feed)) {
        call->on_probed = nullptr;
        return;
    }
    struct finding *finding = esk_alloc(sizeof(*finding));
    *finding = (struct finding){
        {&finding->hold, 1, on_holds_found}, {.group_id = call->rpc.group_id}, hole, records};
    (void)esk_partition_list_expired(view.partition, hole.first, RANGES_MAX, &finding->hold.ranges);
    eski_operation_begin(records->shard);
    esk_broker_find_unheld(records->shard, &finding->query);
}

void eski_feed_probe_holes(const struct eski_feed_view *view) {
    struct eski_feed *feed = view->feed;
    struct eski_mirror_records *records = feed->records;
    const uint64_t now_ns = eski_records_now_ns(records);
    if (records->probe.on_probed != nullptr || now_ns < feed->probe_ns || !is_advancing(feed)) {
        return;
    }
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer ranges = {0};
    (void)esk_partition_list_expired(view->partition, feed->probe_offset, 1, &ranges);
    if (ranges.size == 0 && feed->probe_offset > 0) {
        (void)esk_partition_list_expired(view->partition, 0, 1, &ranges);
    }
    feed->probe_pause_ns = ESK_MIN(feed->probe_pause_ns * 5 / 4 + PAUSE_NS_MIN, PAUSE_NS_MAX);
    feed->probe_ns = now_ns + feed->probe_pause_ns;
    if (ranges.size > 0) {
        const struct esk_offset_range *range = (const void *)ranges.data;
        feed->probe_offset = range->end;
        records->probe = (struct esk_mirror_verify_call){
            .rpc.group_id = feed->group_id, .from_offset = range->first, .on_probed = on_probed};
        eski_verifier_enqueue(records, &records->probe);
    }
}
