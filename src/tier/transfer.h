/* SPDX-License-Identifier: Apache-2.0 */
/* Verified uploads and downloads. All calls block and run on the tier's workers. They return the
 * object store's errors or ESK_ERR_CORRUPT, with the object's name. */
#pragma once

#include "storage/segment/segment.h"
#include "tier/tier.h"

/* Identifies a partition's objects and its local files. */
struct esk_remote_location {
    struct esk_tier *tier;
    struct esk_remote_owner owner;
    /* Holds the partition's local segments and manifest pages; nullptr if there are none. */
    const struct esk_storage *storage;
    uint64_t group_id;
    /* Once this is true, no further PUT begins for the partition. It may be nullptr. */
    const atomic_bool *is_removed;
};

/* --- transfer.c --- */

/* Uploads an object, and reads it back unless the store confirmed the checksum. */
enum esk_err esk_tier_put(struct esk_tier *tier, const char *name, struct esk_slice bytes,
                          struct esk_error *error);
enum esk_err esk_tier_delete(struct esk_tier *tier, const char *name, struct esk_error *error);
/* Lists a prefix into *names, an array of struct esk_remote_path whose contents are replaced. An
 * empty prefix lists the clusters. Clusters and claims are listed completely; other listings end
 * after ESK_STORE_LIST_MAX names. */
enum esk_err esk_tier_list(struct esk_tier *tier, const char *prefix, struct esk_buffer *names,
                           struct esk_error *error);
/* Lists like esk_tier_list, but never truncates. */
enum esk_err esk_tier_list_all(struct esk_tier *tier, const char *prefix, struct esk_buffer *names,
                               struct esk_error *error);

/* Uploads a metadata copy under two names, .a and .b. Copies are overwritten repeatedly, so a
 * delayed PUT or damage may spoil one name. Readers use the intact object with the higher serial
 * number. */
enum esk_err esk_tier_put_manifest(struct esk_tier *tier, struct esk_remote_path path,
                                   uint64_t serial, struct esk_slice payload,
                                   struct esk_error *error);
/* Downloads the newest intact version of a metadata copy. Returns ESK_ERR_NOT_FOUND if both its .a
 * and its .b object are missing. */
enum esk_err esk_tier_get_manifest(struct esk_tier *tier, struct esk_remote_path path,
                                   uint64_t *serial, struct esk_buffer *payload,
                                   struct esk_error *error);

/* Upload a partition's objects, like esk_tier_put and esk_tier_put_manifest. */
enum esk_err esk_remote_put(const struct esk_remote_location *location, const char *name,
                            struct esk_slice bytes, struct esk_error *error);
enum esk_err esk_remote_put_manifest(const struct esk_remote_location *location,
                                     struct esk_remote_path path, uint64_t serial,
                                     struct esk_slice payload, struct esk_error *error);
enum esk_err esk_remote_get_index(const struct esk_remote_location *location,
                                  const struct esk_manifest_item *item, struct esk_buffer *index,
                                  struct esk_error *error);
/* Replaces the contents of `block` with the verified block at `position` in the object. */
enum esk_err esk_remote_get_block(const struct esk_remote_location *location,
                                  const struct esk_manifest_item *item, uint64_t position,
                                  uint32_t size, uint32_t checksum, struct esk_buffer *block,
                                  struct esk_error *error);
/* Loads a manifest page from its local file, or else from the store. After a download, `fetched`
 * has the page's bytes unless it is nullptr. */
enum esk_err esk_remote_get_page(const struct esk_remote_location *location,
                                 const struct esk_manifest_item *head,
                                 struct esk_manifest_items *objects, struct esk_buffer *fetched,
                                 struct esk_error *error);
/* Returns the path of a manifest page's local file, which the caller frees. */
char *esk_manifest_page_file(const struct esk_remote_location *location, uint64_t id);
/* Checks an object in the object store against its manifest item: every byte if reads_all is set,
 * and otherwise only the size and the index. */
enum esk_err esk_remote_verify(const struct esk_remote_location *location,
                               const struct esk_manifest_item *item, bool reads_all,
                               struct esk_error *error);

/* --- upload.c --- */

/* A checkpointed segment to upload. */
struct esk_upload_source {
    uint64_t base_offset;
    uint64_t bytes;
    uint32_t revision;
    uint64_t skipped_bytes; /* Output: the batch bytes before the object's first offset. */
    bool was_uncached;      /* Private: the file was not in the page cache before the upload. */
};

struct esk_remote_upload {
    const char *topic_name;
    struct esk_upload_source *sources;
    size_t source_count;
    struct esk_buffer aborted;
    /* The caller sets name, end_offset and newest, and the upload sets the rest. */
    struct esk_manifest_item item;
    /* The object's header and trailing sections, kept for a retry. The caller frees it. */
    struct esk_buffer frame;
};

/* Uploads the segments as one object and verifies it. Every attempt sends the same bytes. */
enum esk_err esk_remote_upload(const struct esk_remote_location *location,
                               struct esk_remote_upload *upload, struct esk_error *error);
