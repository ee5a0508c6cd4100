/* SPDX-License-Identifier: Apache-2.0 */
#include "store/store_private.h"

#include <sched.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

#define MUCH_BYTES (1u << 20)
#define UPLOAD_NICENESS 10 /* a tenth of a serving thread's share, where both want a core */

const char *eski_variable(const char *name, const char *other_name) {
    const char *value = getenv(name);
    if ((value == NULL || *value == '\0') && other_name != NULL) {
        value = getenv(other_name);
    }
    return value == NULL || *value == '\0' ? NULL : value;
}

void eski_thread_step_back(const struct esk_store_call *call) {
    if (call->method == ESK_STORE_PUT && call->object_bytes >= MUCH_BYTES) {
        (void)sched_setscheduler(0, SCHED_BATCH, &(struct sched_param){0}); /* it preempts nobody */
        (void)setpriority(PRIO_PROCESS, (id_t)gettid(), UPLOAD_NICENESS);
    }
}

enum esk_err esk_store_open(const struct esk_store_options *options, struct esk_store **store,
                            struct esk_error *error) {
    if (strncmp(options->location, ESKI_S3_SCHEME, strlen(ESKI_S3_SCHEME)) == 0) {
        return eski_s3_open(options, store, error);
    }
    if (strncmp(options->location, ESKI_FOLDER_SCHEME "/", sizeof(ESKI_FOLDER_SCHEME)) != 0) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "allowed is s3://BUCKET/PREFIX, or file:///FOLDER with the whole path");
    }
    if (options->endpoint != NULL || options->region != NULL || options->keys_path != NULL) {
        return esk_fail(error, ESK_ERR_INVALID, "a folder has no endpoint, region or keys");
    }
    *store = eski_folder_store_create(options);
    return ESK_OK;
}
