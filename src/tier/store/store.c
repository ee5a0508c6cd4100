/* SPDX-License-Identifier: Apache-2.0 */
/* Opens the object store that --tier names, and lowers the priority of uploading threads. */
#include "tier/store/store_private.h"

#include <sched.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

#define MUCH_BYTES (1u << 20)
#define UPLOAD_NICENESS 10 /* A tenth of a serving thread's CPU share under contention. */
/* The uploader's scheduler time slice. It is above the default, because since Linux 6.12 a thread
 * with a shorter slice preempts other threads. */
#define UPLOAD_SLICE_NS 4000000
#define IO_OF_THREAD 1
#define IO_PRIORITY (2 << 13 | 7) /* The best-effort class at its lowest level. */

/* The kernel's struct sched_attr, which glibc has only from 2.41 on. */
struct scheduling {
    uint32_t size, policy;
    uint64_t flags;
    int32_t niceness;
    uint32_t priority;
    uint64_t slice_ns, deadline_ns, period_ns;
};

const char *eski_variable(const char *name, const char *other_name) {
    const char *value = getenv(name);
    if ((value == nullptr || *value == '\0') && other_name != nullptr) {
        value = getenv(other_name);
    }
    return value == nullptr || *value == '\0' ? nullptr : value;
}

/* The idle scheduling classes are avoided. On a busy machine uploads would starve and the disk
 * would fill, and a loop could wait long for a lock that an idle thread holds. */
void eski_thread_lower_priority(const struct esk_store_call *call) {
    if (call->method == ESK_STORE_PUT && call->object_bytes >= MUCH_BYTES) {
        struct scheduling scheduling = {.size = sizeof(scheduling),
                                        .policy = SCHED_BATCH, /* Never preempts other threads. */
                                        .niceness = UPLOAD_NICENESS,
                                        .slice_ns = UPLOAD_SLICE_NS};
        (void)syscall(SYS_sched_setattr, 0, &scheduling, 0);
        (void)syscall(SYS_ioprio_set, IO_OF_THREAD, 0, IO_PRIORITY);
    }
}

static const char *s3_option(const struct esk_store_options *options) {
    return options->region != nullptr                            ? "--tier-region"
           : options->addressing != ESK_STORE_ADDRESSING_AUTO    ? "--tier-addressing"
           : options->encryption != ESK_STORE_ENCRYPTION_DEFAULT ? "--tier-encryption"
                                                                 : nullptr;
}

const char *esk_store_bucket_option(const struct esk_store_options *options) {
    return options->endpoint != nullptr         ? "--tier-endpoint"
           : options->keys_path != nullptr      ? "--tier-keys"
           : options->has_instance_role         ? "--tier-instance-role"
           : options->encryption_key != nullptr ? "--tier-encryption-key"
                                                : s3_option(options);
}

const struct eski_service *eski_service_of(const char *location) {
    static const struct eski_service *const services[] = {&eski_s3_service, &eski_azure_service,
                                                          &eski_google_service};
    for (size_t i = 0; i < countof(services); i++) {
        if (eski_begins_with(location, services[i]->scheme)) {
            return services[i];
        }
    }
    return nullptr;
}

enum esk_err esk_store_open(const struct esk_store_options *options, struct esk_store **store,
                            struct esk_error *error) {
    const struct eski_service *service = eski_service_of(options->location);
    if (service != nullptr && service != &eski_s3_service && s3_option(options) != nullptr) {
        return esk_fail(error, ESK_ERR_INVALID, "%s is only for s3://; remove it",
                        s3_option(options));
    }
    if (service != nullptr) {
        return eski_bucket_open(options, store, error);
    }
    if (!eski_begins_with(options->location, ESKI_FOLDER_SCHEME "/")) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "expected s3://BUCKET/PREFIX, az://ACCOUNT/CONTAINER/PREFIX, "
                        "gs://BUCKET/PREFIX, or file:///FOLDER with an absolute path");
    }
    if (esk_store_bucket_option(options) != nullptr) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "a file:// store takes no endpoint, region or keys; remove %s",
                        esk_store_bucket_option(options));
    }
    *store = eski_folder_store_create(options);
    return ESK_OK;
}
