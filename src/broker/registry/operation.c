/* SPDX-License-Identifier: Apache-2.0 */
/* Completes a schema registry operation and frees its state. */
#include "broker/registry/schemas_private.h"

#include <stdlib.h>

void eski_schema_finish(struct esk_schema_operation *operation, enum esk_err err) {
    struct eski_schema_work *work = operation->work;
    struct esk_schemas_readers *readers = &operation->shard->catalogue.schemas.readers;
    eski_schema_dequeue_retry(operation);
    eski_schema_candidates_clear(&work->own);
    eski_schema_candidates_clear(&work->converted);
    eski_schema_candidates_clear(&work->others);
    eski_schema_candidates_clear(&work->older);
    esk_buffer_fini(&work->rewritten);
    esk_schema_identity_fini(&work->identity);
    free(work->references);
    free(work);
    operation->work = nullptr;
    if (--readers->count == 0) {
        readers->idle(readers);
    }
    eski_operation_end(operation->shard);
    operation->done(operation, err);
}
