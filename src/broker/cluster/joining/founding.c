/* SPDX-License-Identifier: Apache-2.0 */
/* One empty node's decisions during a founding; founding.h states the protocol. */
#include "broker/cluster/joining/founding.h"

#include <stdio.h>
#include <stdlib.h>

static bool begins_with_address(const char *list, const char *address) {
    size_t size = strcspn(list, ", ");
    return size == strlen(address) && memcmp(list, address, size) == 0;
}

static bool has_promised(const struct eski_founding *founding) {
    return !esk_uuid_is_none(founding->promise.cluster.bytes);
}

bool eski_is_first_listed(const struct esk_broker_options *options) {
    return begins_with_address(options->join, options->cluster_address);
}

bool eski_is_listed(const struct esk_broker_options *options) {
    bool is_listed = eski_is_first_listed(options);
    for (const char *at = options->join; (at = strchr(at, ',')) != nullptr;) {
        at += 1 + strspn(at + 1, " ");
        is_listed |= begins_with_address(at, options->cluster_address);
    }
    return is_listed;
}

void eski_founding_init_with_data(struct eski_founding *founding,
                                  const struct esk_broker_options *options,
                                  struct esk_uuid cluster) {
    *founding = (struct eski_founding){.options = options,
                                       .list = esk_alloc_zeroed(strlen(options->join) + 1, 1),
                                       .is_listed = eski_is_listed(options),
                                       .own_cluster = cluster};
    char *end = founding->list;
    for (const char *at = options->join; *at != '\0'; at++) {
        if (*at != ' ') {
            *end++ = *at;
        }
    }
}

enum esk_err eski_founding_init(struct eski_founding *founding,
                                const struct esk_broker_options *options, struct esk_error *error) {
    eski_founding_init_with_data(founding, options, (struct esk_uuid){});
    return eski_cluster_file_load(options->platform, options->data_folder,
                                  ESKI_PROMISED_CLUSTER_FILE, &founding->promise, error);
}

void eski_founding_fini(struct eski_founding *founding) {
    free(founding->list);
}

enum eski_founding_step eski_founding_step(const struct eski_founding *founding) {
    if (eski_founding_has_data(founding)) {
        return has_promised(founding) ? ESKI_FOUNDING_PROMISE : ESKI_FOUNDING_PROBE;
    }
    if (!eski_is_first_listed(founding->options)) {
        return ESKI_FOUNDING_NONE;
    }
    if (!has_promised(founding)) {
        return ESKI_FOUNDING_PROBE;
    }
    /* If the list was reordered since the promise, its earlier first node may have founded. */
    return strcmp(founding->promise.address, founding->options->cluster_address) == 0
               ? ESKI_FOUNDING_PROMISE
               : ESKI_FOUNDING_NONE;
}

static enum esk_err store_promise(struct eski_founding *founding, struct esk_uuid cluster,
                                  const char *founder, struct esk_error *error) {
    const struct esk_broker_options *options = founding->options;
    struct eski_cluster_file promise = {.cluster = cluster};
    snprintf(promise.address, sizeof(promise.address), "%s", founder);
    enum esk_err err = eski_cluster_file_store(options->platform, options->data_folder,
                                               ESKI_PROMISED_CLUSTER_FILE, &promise, error);
    if (err == ESK_OK) {
        char id[ESK_UUID_TEXT_BYTES];
        esk_uuid_text(cluster.bytes, id);
        founding->promise = promise;
        ESK_LOG(options->log, ESK_LOG_INFO, "cluster-promised",
                "the listed nodes agree on a founder; this node will join only this new cluster",
                esk_field_text("cluster", id), esk_field_text("founder", founder));
    }
    return err;
}

enum esk_err eski_founding_begin(struct eski_founding *founding, struct esk_error *error) {
    if (eski_founding_has_data(founding)) {
        founding->promise.cluster = founding->own_cluster;
        return ESK_OK;
    }
    struct esk_uuid bits;
    esk_random_bytes(founding->options->platform, &bits, sizeof(bits));
    return store_promise(founding, esk_uuid_from_random(bits), founding->options->cluster_address,
                         error);
}

enum esk_err eski_promise_check(struct esk_uuid promised, struct esk_uuid cluster,
                                struct esk_error *error) {
    if (esk_uuid_is_none(promised.bytes) || memcmp(&promised, &cluster, sizeof(cluster)) == 0) {
        return ESK_OK;
    }
    char id[ESK_UUID_TEXT_BYTES];
    esk_uuid_text(promised.bytes, id);
    return esk_fail(
        error, ESK_ERR_CONFLICT,
        "the data directory is promised to another cluster, %s; if that cluster is gone "
        "for good, remove the file " ESKI_PROMISED_CLUSTER_FILE " and start again",
        id);
}

enum esk_err eski_founding_answer(struct eski_founding *founding,
                                  const struct eski_join_params *request, struct esk_error *error) {
    if (request->step != ESKI_FOUNDING_PROBE && request->step != ESKI_FOUNDING_PROMISE) {
        return esk_fail(error, ESK_ERR_UNAVAILABLE, "that node belongs to no cluster yet");
    }
    if (eski_founding_has_data(founding)) {
        return esk_fail(error, ESK_ERR_UNAVAILABLE, "%s",
                        request->has_data
                            ? "that node has data too; keep the data directory of one node, and "
                              "start the others with empty ones"
                            : "that node has data, and founds the cluster once all others run");
    }
    if (strcmp(request->list, founding->list) != 0) {
        return esk_fail(error, ESK_ERR_UNAVAILABLE,
                        "that node was started with another list: --join %s", founding->list);
    }
    if (!founding->is_listed ||
        (!request->has_data && (eski_is_first_listed(founding->options) ||
                                !begins_with_address(founding->list, request->address)))) {
        return esk_fail(error, ESK_ERR_UNAVAILABLE,
                        "that node advertises %s, which is not its address in the list",
                        founding->options->cluster_address);
    }
    if (has_promised(founding) || request->step == ESKI_FOUNDING_PROBE) {
        return eski_promise_check(founding->promise.cluster, request->promised, error);
    }
    return store_promise(founding, request->promised, request->address, error);
}
