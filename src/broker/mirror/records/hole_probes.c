/* SPDX-License-Identifier: Apache-2.0 */
/* Copies the holes that retention has made in a source's log (partition/holes.h). Kafka's protocol
 * does not announce them, so a feed fetches the first offset of an expired segment or object. The
 * offsets up to the first record of the response are a hole. Only expired records are given up.
 *
 * A feed takes turns among these offsets, and pauses longer after each probe that finds nothing. A
 * shard has one probe at a time. */
#include "broker/mirror/records/records_private.h"

#include "base/min_max.h"
#include "partition/holes.h"

#define PAUSE_NS_MIN (100 * ESK_NS_PER_MS)
#define PAUSE_NS_MAX (10 * ESK_NS_PER_S)

/* The verifier does not check which log it reads, but an advancing feed has done so. */
static bool is_advancing(const struct eski_feed *feed) {
    return feed->step >= ESKI_FEED_LAST_BATCH && feed->error == nullptr;
}

static void on_probed(struct esk_mirror_verify_call *call, enum esk_err err) {
    struct eski_mirror_records *records = ESK_CONTAINER(call, struct eski_mirror_records, probe);
    struct eski_feed_view view;
    call->on_probed = nullptr;
    if (err != ESK_OK || !eski_feed_find(records, call->rpc.group_id, &view) ||
        !is_advancing(view.feed)) {
        return;
    }
    struct esk_offset_range hole = {
        call->from_offset,
        ESK_MIN(call->hole_end_offset, esk_partition_list_expired(view.partition, 0, 0, nullptr))};
    if (hole.first < hole.end) {
        esk_partition_add_holes(view.partition, &(struct esk_offset_set){&hole, 1}, nullptr);
        view.feed->probe_offset = hole.end;
        view.feed->probe_ns = view.feed->probe_pause_ns = 0;
    }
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
