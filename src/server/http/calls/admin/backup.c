/* SPDX-License-Identifier: Apache-2.0 */
/* POST /admin/backup streams a backup archive at the client's pace. A failure of the first read is
 * an ordinary error response. A later failure is reported in the archive's last frame. */
#include "broker/backup/backup.h"
#include "base/min_max.h"
#include "server/http/calls/api_admin.h"
#include "server/http/calls/calls_private.h"
#include "wire/backup/archive.h"

struct backup_call {
    struct esk_request *request;
    struct esk_backup *backup;
};

static struct esk_backup *backup_of(struct esk_request *request) {
    struct backup_call *call = esk_request_call(request, sizeof *call);
    return call->backup;
}

static void destroy_backup(struct esk_request *request) {
    esk_backup_destroy(backup_of(request));
}

static void write_failure(struct esk_request *request, struct esk_buffer *out) {
    struct esk_backup *backup = backup_of(request);
    const char *text = backup->error.text;
    char visible[40];
    if (esk_err_http_status(backup->err) == 500) {
        esk_request_log_internal(request, backup->err, text, visible);
        text = visible;
    }
    esk_archive_write(&(struct esk_archive_frame){ESK_ARCHIVE_FAILED, 0, esk_slice_text(text)},
                      &backup->checksum, out);
}

static bool fill_archive(struct esk_request *request, struct esk_buffer *out) {
    struct esk_backup *backup = backup_of(request);
    size_t left = backup->bytes.size - request->position;
    if (left) {
        size_t size = ESK_MIN(left, ESK_FILL_BYTES);
        esk_buffer_append(out, backup->bytes.data + request->position, size);
        request->position += size;
        return backup->is_whole && size == left;
    }
    if (esk_caller_is_revoked(&request->caller)) {
        backup->err = esk_caller_ended_error(&request->caller, &backup->error);
    } else if (esk_connection_stopping(request->connection)) {
        backup->err = esk_fail(&backup->error, ESK_ERR_UNAVAILABLE,
                               "it is shutting down; repeat the backup when the broker is back");
    }
    if (backup->err) {
        write_failure(request, out);
        return true;
    }
    request->position = 0;
    request->is_waiting = true;
    esk_backup_read(backup);
    return false;
}

static void on_read(void *context) {
    struct esk_request *request = context;
    const struct esk_backup *backup = backup_of(request);
    bool is_first = !request->is_waiting;
    request->is_waiting = false;
    if (is_first && backup->err) {
        esk_respond_error(request, backup->err, &backup->error);
    } else if (is_first) {
        request->response.content_type = "application/octet-stream";
        esk_respond_fill(request, fill_archive);
    } else if (esk_connection_is_open(request->connection)) {
        esk_connection_wake(request->connection);
    } else {
        esk_request_destroy(request);
    }
}

void eski_backup_run(struct esk_request *request) {
    request->response.no_store = true;
    struct backup_call *call = esk_request_call(request, sizeof *call);
    call->backup = esk_broker_backup_create(request->broker, esk_input_backup(request)->partial,
                                            on_read, request);
    request->clean = destroy_backup;
    esk_backup_read(call->backup);
}
