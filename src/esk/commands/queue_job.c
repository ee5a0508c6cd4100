/* SPDX-License-Identifier: Apache-2.0 */
/* Implements `esk queue job` and `esk queue cancel`. */
#include "esk/commands/commands.h"
#include "esk/output/listing.h"
#include "esk/output/terminal.h"

#include <inttypes.h>
#include <stdlib.h>

/* Sets *path, which the caller frees, to the job that the arguments name. */
static int find_path(const struct esk_session *session, char **path) {
    const char **arguments = session->arguments->arguments;
    uint64_t partition, offset;
    if (!esk_number_read(arguments[2], ESK_TOOL_INTEGER, &partition)) {
        return esk_print_error(ESK_EXIT_USAGE, "partition '%s' is not a whole number",
                               arguments[2]);
    }
    if (!esk_number_read(arguments[3], ESK_TOOL_INTEGER, &offset)) {
        return esk_print_error(ESK_EXIT_USAGE, "offset '%s' is not a whole number", arguments[3]);
    }
    char *jobs = esk_path("/groups/", arguments[0], "/jobs/");
    char *place = esk_text_format("/%" PRIu64 "/%" PRIu64, partition, offset);
    *path = esk_path(jobs, arguments[1], place);
    free(place);
    free(jobs);
    return ESK_EXIT_DONE;
}

int esk_queue_job(struct esk_session *session) {
    char *path = nullptr;
    struct esk_json_value root;
    int code = find_path(session, &path);
    code = code ? code : esk_session_get(session, path, &root);
    free(path);
    return code ? code : esk_listing_fields(session, &root);
}

static int confirm_cancellation(const struct esk_session *session) {
    const char **arguments = session->arguments->arguments;
    char *question = esk_text_format("Cancel the job at offset %s of %s/%s in the queue %s?",
                                     arguments[3], arguments[1], arguments[2], arguments[0]);
    const int code = esk_confirm(session, question);
    free(question);
    return code;
}

int esk_queue_cancel(struct esk_session *session) {
    char *path = nullptr;
    int code = find_path(session, &path);
    code = code ? code : confirm_cancellation(session);
    code = code
               ? code
               : esk_listing_do(session, "DELETE", path, esk_slice(nullptr, 0),
                                "cancelled the job at offset %s", session->arguments->arguments[3]);
    free(path);
    return code;
}
