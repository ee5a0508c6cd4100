/* SPDX-License-Identifier: Apache-2.0 */
/* A partition's manifest lists its objects in the object store. The manifest is replicated state
 * that only entries of the partition's Raft log change. A name is in the manifest from before its
 * object can exist until the object is certainly deleted:
 *
 *   BEGIN -> upload -> DONE -> log start passes it -> COPIED -> a day -> delete -> GONE
 *        \-> orphaned by the next BEGIN -> delete -> SWEPT -> a day -> delete -> SWEPT
 *
 * These functions do no I/O and are not thread-safe. */
#pragma once

#include "model/aborted.h"
#include "model/offset_gaps.h"
#include "tier/manifest_items.h"

#define ESK_MANIFEST_BEGUN_MAX 4 /* The most concurrent uploads per partition. */
#define ESK_MANIFEST_MARKS_MAX 32
/* The most orphans (objects that await deletion) in a manifest. It is reached only if the object
 * store refuses deletions. The oldest orphan is then dropped from the manifest, and its object
 * stays in the store. */
#define ESK_MANIFEST_ORPHANS_MAX 4096
#define ESK_MANIFEST_OFFSET_MAX (UINT64_C(1) << 62)

/* Records that since time_ms, the copy of the manifest in the object store has had its log start at
 * `offset`, and so has needed no object below it. */
struct esk_manifest_mark {
    uint64_t offset;
    int64_t time_ms;
};

struct esk_manifest_orphan {
    struct esk_remote_name name;
    /* When the orphan was first deleted; 0 until then. It is deleted twice, in case a delayed PUT
     * recreates it. */
    int64_t deleted_ms;
};

struct esk_manifest {
    uint64_t index; /* The Raft index of the last entry applied. */
    struct esk_remote_owner owner;
    /* The remote offset: the offset after the last uploaded record, where the next object
     * begins. */
    uint64_t end_offset;
    /* Replicas may delete local files below this offset, which is at most end_offset. */
    uint64_t released_offset;
    /* The copy of the manifest in the object store lists the records below this offset, so a
     * restore finds them. Snapshots store it beside the manifest, and copies lack it. */
    uint64_t listed_offset;
    /* Objects that end at or below this offset have been deleted from the object store. */
    uint64_t gone_offset;
    /* Records below this offset come from an earlier cluster, and are served with leader epoch
     * 0. */
    uint64_t restored_offset;
    /* The objects were restored from another cluster and this cluster has not adopted them yet, so
     * nothing expires or is deleted. */
    bool is_borrowed;
    /* The summaries of the manifest pages, each of which lists many older objects, and the
     * objects that are not in a page. */
    struct esk_manifest_items items;
    struct esk_remote_name begun[ESK_MANIFEST_BEGUN_MAX];
    size_t begun_count;
    struct esk_manifest_mark marks[ESK_MANIFEST_MARKS_MAX];
    size_t mark_count;
    /* Abandoned uploads and obsolete manifest pages, to delete from the object store. */
    struct esk_manifest_orphan *orphans;
    size_t orphan_count;
    /* The items of the manifest page that contains the log start, once loaded. Not replicated. */
    struct esk_manifest_items open_page;
    /* The end offset of the last copy that this replica has uploaded, and whether its last upload
     * of a copy has failed. Not replicated. */
    uint64_t copied_offset;
    bool has_copy_failed;
};

/* The operations of manifest entries, with the members that each uses. The values are stored on
 * disk and must never be reused. */
enum esk_manifest_op : uint8_t {
    /* Starts the uploads `names` of the partition `owner`; earlier unfinished uploads become
     * orphans. Raises the remote offset to `offset`, which is at most the log start. */
    ESK_MANIFEST_BEGIN = 1,
    ESK_MANIFEST_DONE, /* The upload of `item` is complete. */
    /* Raises released_offset to `offset`, so replicas may delete local files below it. */
    ESK_MANIFEST_RELEASED,
    /* A copy of the manifest with log start `offset` was uploaded. Adds a mark with that offset and
     * time_ms. */
    ESK_MANIFEST_COPIED,
    /* The objects that end at or below `offset` were deleted from the object store. */
    ESK_MANIFEST_GONE,
    /* The orphans in `names` were deleted from the object store at time_ms. The second such entry
     * for an orphan removes it from the manifest. */
    ESK_MANIFEST_SWEPT,
    /* `bytes` has some of the aborted transactions of a manifest copy that is being restored.
     * Precedes ESK_MANIFEST_RESTORED. */
    ESK_MANIFEST_ABORTED,
    /* `bytes` has the manifest copy of a lost cluster, without its aborted transactions, which
     * becomes this partition's manifest. Only for an empty log. */
    ESK_MANIFEST_RESTORED,
    ESK_MANIFEST_ADOPTED,
    /* Drops all object names from the manifest, without deleting the objects. `offset` must still
     * equal released_offset, which the log start has reached. */
    ESK_MANIFEST_FORGOTTEN,
    /* A copy of the manifest that ends at `offset` was uploaded. Raises listed_offset. */
    ESK_MANIFEST_LISTED,
    /* The objects in `names` lie in a hole. They become orphans that count as first deleted at
     * time_ms, so they are deleted once, after the delay. Needs ESK_LEVEL_HOLES. */
    ESK_MANIFEST_DROPPED,
    /* Replaces the page in `names`, which is dropped likewise, with its items in `bytes`. */
    ESK_MANIFEST_UNFOLDED,
};

struct esk_manifest_entry {
    enum esk_manifest_op verb;
    uint64_t offset;
    int64_t time_ms;
    struct esk_remote_name names[ESK_MANIFEST_BEGUN_MAX];
    size_t name_count;
    struct esk_remote_owner owner;
    struct esk_manifest_item item;
    struct esk_slice bytes;
};

/* The copy of a manifest that is uploaded for restores. */
struct esk_uploaded_manifest {
    uint64_t start_offset;    /* The log start. */
    struct esk_slice aborted; /* The aborted transactions, encoded as in an object. */
    struct esk_manifest *manifest;
};

/* --- manifest.c --- */

void esk_manifest_destroy(struct esk_manifest *manifest); /* nullptr is allowed. */
/* Applies an entry, except ABORTED and RESTORED, which the partition handles. An entry that does
 * not match the manifest's state leaves `items` unchanged. */
void esk_manifest_apply(struct esk_manifest *manifest, const struct esk_manifest_entry *entry);
/* Converts a lost cluster's copy into the initial manifest of its successor. New records begin at
 * resume_offset, which must be at least the copy's end. Returns ESK_ERR_CORRUPT if the offsets are
 * too large. */
enum esk_err esk_manifest_inherit(struct esk_uploaded_manifest *copy, uint64_t resume_offset,
                                  struct esk_error *error);

/* Returns the offset below which this replica knows that a restore finds the records. */
uint64_t esk_manifest_restorable_offset(const struct esk_manifest *manifest);
/* Returns the first item whose end offset is above `offset`, or nullptr. If that item summarizes
 * the manifest page in open_page, returns the object within the page. */
const struct esk_manifest_item *esk_manifest_item_at(const struct esk_manifest *manifest,
                                                     uint64_t offset);
/* Returns the first item of `copy`, from its log start on, that `other` neither lists nor has
 * deleted, or nullptr. `other` may be nullptr. */
const struct esk_manifest_item *esk_manifest_first_unknown(const struct esk_uploaded_manifest *copy,
                                                           const struct esk_manifest *other);
/* Sums the batch bytes and the object counts of the items whose end offset is above `offset`. */
void esk_manifest_sum(const struct esk_manifest *manifest, uint64_t offset, uint64_t *batch_bytes,
                      uint64_t *object_count);

/* Read the `aborted` bytes of a copy or an entry. */
size_t esk_manifest_aborted_count(struct esk_slice aborted);
struct esk_aborted_range esk_manifest_aborted_at(struct esk_slice aborted, size_t position);

/* --- manifest_format.c; decoding returns ESK_ERR_CORRUPT or ESK_ERR_VERSION --- */

struct esk_block *esk_manifest_entry_encode(struct esk_manifest_entry *entry);
enum esk_err esk_manifest_entry_decode(struct esk_slice bytes, struct esk_manifest_entry *entry,
                                       struct esk_error *error);
/* Encode and decode a copy, in the format that snapshots also use. A decoded copy owns its
 * manifest, and its other members point into `bytes`. */
void esk_uploaded_manifest_encode(struct esk_uploaded_manifest *copy, struct esk_buffer *out);
enum esk_err esk_uploaded_manifest_decode(struct esk_slice bytes,
                                          struct esk_uploaded_manifest *copy,
                                          struct esk_error *error);
