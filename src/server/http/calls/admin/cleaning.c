/* SPDX-License-Identifier: Apache-2.0 */
/* Runs retention, compaction or a scrub on demand. */
#include "broker/topics/cleaning.h"
#include "broker/topics/scrub.h"
#include "server/http/calls/api_admin.h"
#include "server/http/calls/calls_private.h"

struct cleaning_call {
    struct esk_request *request;
    struct esk_cleaning cleaning;
};

/* --- Running retention on demand --- */

static void respond_to_retention(struct esk_cleaning *cleaning) {
    struct esk_request *request = ESK_CONTAINER(cleaning, struct cleaning_call, cleaning)->request;
    ESK_RESPOND(request, 200, run_retention_response,
                {.segments_deleted = cleaning->segments,
                 .bytes_freed = cleaning->bytes_freed,
                 .open_segments_kept = {cleaning->open_segments > 0, cleaning->open_segments}});
}

void eski_run_retention_run(struct esk_request *request) {
    struct cleaning_call *call = esk_request_call(request, sizeof *call);
    call->cleaning.done = respond_to_retention;
    esk_broker_run_retention(request->broker, &call->cleaning);
}

/* --- Running compaction on demand --- */

static void respond_to_compaction(struct esk_cleaning *cleaning) {
    struct esk_request *request = ESK_CONTAINER(cleaning, struct cleaning_call, cleaning)->request;
    ESK_RESPOND(request, 200, run_compaction_response,
                {.segments_compacted = cleaning->segments,
                 .records_removed = cleaning->records_removed,
                 .bytes_freed = cleaning->bytes_freed});
}

void eski_run_compaction_run(struct esk_request *request) {
    struct cleaning_call *call = esk_request_call(request, sizeof *call);
    call->cleaning.done = respond_to_compaction;
    esk_broker_run_compaction(request->broker, &call->cleaning);
}

/* --- Running a scrub on demand --- */

struct scrub_call {
    struct esk_request *request;
    struct esk_scrub scrub;
};

static void respond_to_scrub(struct esk_scrub *scrub) {
    struct esk_request *request = ESK_CONTAINER(scrub, struct scrub_call, scrub)->request;
    ESK_RESPOND(request, 200, scrub_response,
                {.nodes_checked = scrub->nodes_checked,
                 .nodes_missed = scrub->nodes_missed,
                 .files_checked = scrub->totals.files_checked,
                 .bytes_checked = scrub->totals.bytes_checked,
                 .files_repaired = scrub->totals.files_repaired,
                 .files_damaged = scrub->totals.files_damaged});
}

void eski_scrub_run(struct esk_request *request) {
    struct scrub_call *call = esk_request_call(request, sizeof *call);
    call->scrub.done = respond_to_scrub;
    esk_broker_run_scrub(request->broker, &call->scrub);
}
