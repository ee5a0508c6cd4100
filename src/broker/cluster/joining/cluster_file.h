/* SPDX-License-Identifier: Apache-2.0 */
/* Small files in the data directory, each of which names a cluster other than the one in
 * esker.meta. docs/internals/format-data-folder.md has the bytes. The functions that take a folder
 * block. */
#pragma once

#include "base/error.h"
#include "model/uuid.h"
#include "platform/network.h"
#include "platform/platform.h"

/* The cluster to which an empty folder is promised, and its founder's address (founding.h). */
#define ESKI_PROMISED_CLUSTER_FILE "promised.cluster"
/* The cluster that expects a member at this node's address, and the node of it that called. */
#define ESKI_OTHER_CLUSTER_FILE "other.cluster"
/* The cluster that the folder belonged to before a recovery; no address. */
#define ESKI_FORMER_CLUSTER_FILE "former.cluster"

struct eski_cluster_file {
    struct esk_uuid cluster;
    char address[ESK_ADDRESS_BYTES_MAX + 1];
};

void eski_cluster_file_encode(const struct eski_cluster_file *file, struct esk_buffer *out);
/* Returns false if the bytes are damaged or have an unknown version. */
bool eski_cluster_file_decode(struct esk_slice bytes, struct eski_cluster_file *file);

/* Reads the file `name`. If it does not exist, the call succeeds and file->cluster is unset.
 * Returns ESK_ERR_CORRUPT, with the path, for a damaged file. */
enum esk_err eski_cluster_file_load(struct esk_platform *platform, const char *folder,
                                    const char *name, struct eski_cluster_file *file,
                                    struct esk_error *error);
/* Writes the file atomically and durably. */
enum esk_err eski_cluster_file_store(struct esk_platform *platform, const char *folder,
                                     const char *name, const struct eski_cluster_file *file,
                                     struct esk_error *error);
/* Removes the file if it exists. The removal is durable once the folder has been synced. */
enum esk_err eski_cluster_file_remove(struct esk_platform *platform, const char *folder,
                                      const char *name, struct esk_error *error);
