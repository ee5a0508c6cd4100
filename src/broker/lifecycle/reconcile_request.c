/* SPDX-License-Identifier: Apache-2.0 */
/* The request for a reconciliation is a folder of empty files whose names hold all the information:
 * `no-gap`, `without-uploads`, `lost-ID` for each group that begins empty, `completed-ID` for each
 * log that a recovery has extended with the batches of other replicas, `source-REVISION-CLUSTER`
 * for the catalogue of a restored backup, and `committed-PRODUCER-SERIAL` for each transaction
 * whose commit only an upload shows. */
#include "broker/lifecycle/layout.h"
#include "broker/lifecycle/reconcile_private.h"

#include <inttypes.h>
#include <stdlib.h>

#define NAME "reconcile"
#define FOLDER "%s/" NAME
#define NO_GAP "no-gap"
#define WITHOUT_UPLOADS "without-uploads"
#define LOST "lost-"
#define COMPLETED "completed-"
#define COMMITTED "committed-"
#define SOURCE "source-"

/* Creates an empty file in the request. Its name is durable after the next sync of the folder. */
static enum esk_err add_name(struct esk_broker *broker, const char *name, struct esk_error *error) {
    struct esk_platform *platform = broker->options.platform;
    char *folder = esk_text_format(FOLDER, broker->data_folder);
    char *path = esk_text_format("%s/%s", folder, name);
    struct esk_file *file = nullptr;
    enum esk_err err = esk_folder_make(platform, folder, error);
    err = err ? err : esk_file_open(platform, path, ESK_FILE_WRITE | ESK_FILE_CREATE, &file, error);
    esk_file_close(file);
    free(path);
    free(folder);
    return err;
}

enum esk_err eski_reconcile_record_lost(struct esk_broker *broker, uint64_t group_id,
                                        struct esk_error *error) {
    ESK_CLEANUP_FREE char *name = esk_text_format(LOST "%016" PRIx64, group_id);
    return add_name(broker, name, error);
}

enum esk_err eski_reconcile_record_completed(struct esk_broker *broker, uint64_t group_id,
                                             struct esk_error *error) {
    ESK_CLEANUP_FREE char *name = esk_text_format(COMPLETED "%016" PRIx64, group_id);
    return add_name(broker, name, error);
}

enum esk_err eski_reconcile_record_committed(struct eski_reconciliation *work,
                                             struct eski_transaction_key key,
                                             struct esk_error *error) {
    ESK_CLEANUP_FREE char *folder = esk_text_format(FOLDER, work->broker->data_folder);
    ESK_CLEANUP_FREE char *name =
        esk_text_format(COMMITTED "%" PRIx64 "-%" PRIx64, key.producer_id, key.serial);
    esk_buffer_append(&work->committed, &key, sizeof(key));
    enum esk_err err = add_name(work->broker, name, error);
    return err ? err : esk_folder_sync(work->broker->options.platform, folder, error);
}

enum esk_err eski_reconcile_record_source(struct esk_broker *broker, struct esk_error *error) {
    const struct esk_catalogue *catalogue = &broker->shards[0].catalogue;
    ESK_CLEANUP_FREE char *name =
        esk_text_format(SOURCE "%" PRIx64 "-%s", catalogue->revision, catalogue->uuid_text);
    return add_name(broker, name, error);
}

static enum esk_err read_source(void *context, const char *name, bool) {
    struct eski_source_catalogue *source = context, recorded = {0};
    char *rest;
    if (strncmp(name, SOURCE, strlen(SOURCE)) == 0) {
        recorded.revision = strtoull(name + strlen(SOURCE), &rest, 16);
        if (*rest == '-' && esk_uuid_parse(rest + 1, &recorded.cluster)) {
            *source = recorded;
        }
    }
    return ESK_OK;
}

struct eski_source_catalogue eski_reconcile_source(const struct esk_broker *broker) {
    ESK_CLEANUP_FREE char *folder = esk_text_format(FOLDER, broker->data_folder);
    const struct esk_catalogue *catalogue = &broker->shards[0].catalogue;
    struct eski_source_catalogue source = {catalogue->uuid, catalogue->revision};
    /* There may be no request yet, and eski_reconcile_request_read reports other errors. */
    (void)esk_folder_list(broker->options.platform, folder, read_source, &source,
                          &(struct esk_error){0});
    return source;
}

enum esk_err eski_reconcile_request(struct esk_broker *broker, struct esk_error *error) {
    struct esk_platform *platform = broker->options.platform;
    char *folder = esk_text_format(FOLDER, broker->data_folder);
    enum esk_err err = broker->options.recovers_without_gap
                           ? add_name(broker, NO_GAP, error)
                           : esk_folder_make(platform, folder, error);
    if (err == ESK_OK && broker->options.recovers_without_uploads) {
        err = add_name(broker, WITHOUT_UPLOADS, error);
    }
    err = err ? err : esk_folder_sync(platform, folder, error);
    free(folder);
    return err ? err : esk_folder_sync(platform, broker->data_folder, error);
}

bool eski_reconcile_is_requested(const struct esk_broker *broker) {
    ESK_CLEANUP_FREE char *folder = esk_text_format(FOLDER, broker->data_folder);
    return eski_has_folder(broker->options.platform, folder);
}

bool eski_reconcile_leaves_uploads(const struct esk_broker *broker) {
    ESK_CLEANUP_FREE char *path = esk_text_format(FOLDER "/" WITHOUT_UPLOADS, broker->data_folder);
    return broker->options.recovers_without_uploads ||
           eski_has_file(broker->options.platform, path);
}

static enum esk_err read_name(void *context, const char *name, bool) {
    struct eski_reconciliation *work = context;
    if (strcmp(name, NO_GAP) == 0) {
        work->has_gap = false;
    } else if (strcmp(name, WITHOUT_UPLOADS) == 0) {
        work->takes_later_uploads = false;
    } else if (strncmp(name, LOST, strlen(LOST)) == 0) {
        esk_u64_map_put(&work->lost, strtoull(name + strlen(LOST), nullptr, 16), work);
    } else if (strncmp(name, COMPLETED, strlen(COMPLETED)) == 0) {
        esk_u64_map_put(&work->completed, strtoull(name + strlen(COMPLETED), nullptr, 16), work);
    } else if (strncmp(name, COMMITTED, strlen(COMMITTED)) == 0) {
        char *rest;
        struct eski_transaction_key key = {strtoull(name + strlen(COMMITTED), &rest, 16), 0};
        key.serial = *rest == '-' ? strtoull(rest + 1, nullptr, 16) : 0;
        esk_buffer_append(&work->committed, &key, sizeof(key));
    }
    return ESK_OK;
}

enum esk_err eski_reconcile_request_read(struct eski_reconciliation *work,
                                         struct esk_error *error) {
    ESK_CLEANUP_FREE char *folder = esk_text_format(FOLDER, work->broker->data_folder);
    work->has_gap = work->takes_later_uploads = true;
    work->source = eski_reconcile_source(work->broker);
    return esk_folder_list(work->broker->options.platform, folder, read_name, work, error);
}

/* The folder is renamed before it is emptied. A crash could otherwise leave a request without its
 * `no-gap` file, and the next start would create an offset gap. */
enum esk_err eski_reconcile_request_remove(struct esk_broker *broker, struct esk_error *error) {
    struct esk_platform *platform = broker->options.platform;
    enum esk_err err =
        eski_remove_tree_atomically(platform, broker->data_folder, NAME, NAME ".done", error);
    if (err == ESK_OK && broker->options.plan == nullptr) { /* A plan may still be repeated. */
        eski_resumed_logs_forget(platform, broker->data_folder);
    }
    return err;
}
