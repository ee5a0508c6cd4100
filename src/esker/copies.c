/* SPDX-License-Identifier: Apache-2.0 */
/* Starts the broker on a data directory that may be a copy; see copies.h. */
#include "esker/copies.h"

#include "base/hash.h"
#include "broker/lifecycle/copies/declare.h"
#include "broker/tier/place.h"
#include "runtime/data_directory.h"

#include <limits.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* A snapshot of a volume has the same inode numbers, but is another device or in another boot. On
 * its original's host, it has another path. */
static struct esk_tier_place locate(struct esk_platform *platform, const char *folder,
                                    const char *address) {
    struct stat status = {0};
    char host[256] = "", path[PATH_MAX] = "";
    (void)!realpath(folder, path);
    (void)esk_path_stat(folder, &status);
    (void)gethostname(host, sizeof(host) - 1);
    uint64_t node = address != NULL ? esk_hash64(address, strlen(address)) : 0;
    const uint64_t in_boot[] = {node, status.st_ino, status.st_dev, esk_boot_id(platform)};
    const uint64_t on_host[] = {node, status.st_ino, esk_hash64(host, strlen(host)),
                                esk_hash64(path, strlen(path))};
    return (struct esk_tier_place){.in_boot = esk_hash64(in_boot, sizeof(in_boot)) | 1,
                                   .on_host = esk_hash64(on_host, sizeof(on_host)) | 1};
}

enum esk_err esk_declare_and_start(const struct esk_options *given,
                                   struct esk_broker_options *options,
                                   struct esk_tier_options *tier, struct esk_broker **broker,
                                   struct esk_error *error) {
    struct esk_copy_outcome outcome = {0};
    enum esk_err err = ESK_OK;
    if (options->is_restored) { /* A backup is never the original. */
        err = esk_tier_place_store(options->platform, options->data_folder,
                                   (struct esk_tier_place){0}, error);
    } else if (!options->founds_new_cluster) {
        err =
            esk_copy_declare(options, given->values[ESK_OPTION_DECLARE_COPY].text, &outcome, error);
    }
    if (err != ESK_OK) {
        return err;
    }
    if (outcome.founds_cluster) {
        options->join = NULL;
    }
    tier->is_rehearsal = outcome.is_rehearsal;
    tier->locate = locate;
    return esk_broker_start(options, broker, error);
}
