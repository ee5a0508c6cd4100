/* SPDX-License-Identifier: Apache-2.0 */
/* What the catalogue knows of cold storage: the cluster's claims, whose names it uses there, and
 * which topics have any. One owner per copy, as the catalogue. */
#ifndef ESK_CATALOGUE_ARCHIVE_H
#define ESK_CATALOGUE_ARCHIVE_H

#include "base/memory.h"
#include "model/entries.h"
#include "model/uuid.h"

/* On disk, as the next. */
enum esk_archive_phase {
    ESK_ARCHIVE_OWN,
    ESK_ARCHIVE_RESTORING, /* from the second of the clusters: topics are hidden, and none is made
                            */
    ESK_ARCHIVE_BORROWED,  /* restored, and not adopted yet */
};

enum esk_archive_stage {
    ESK_ARCHIVE_NOTHING, /* the row goes */
    ESK_ARCHIVE_LISTED,  /* a copy of the catalogue has the topic: it may upload */
    ESK_ARCHIVE_DELETED, /* a copy is without it */
    ESK_ARCHIVE_EMPTY,   /* a listing showed nothing of it */
};

/* It outlives its topic, as that one's tombstone. */
struct esk_archived_topic {
    struct esk_uuid uuid;
    enum esk_archive_stage stage;
    int64_t since_ms;
};

/* All zero: cold storage was never used. */
struct esk_archive {
    enum esk_archive_phase phase;
    struct esk_buffer clusters;        /* uuids: its own once it has a claim, then its forebears */
    struct esk_buffer claims;          /* u64 each, the newest first */
    struct esk_archived_topic *topics; /* by uuid */
    size_t topic_count;
};

void esk_archive_fini(struct esk_archive *archive);
const struct esk_archived_topic *esk_archive_find(const struct esk_archive *archive,
                                                  struct esk_uuid topic); /* or NULL */
/* Before a change of topics or schemas: ESK_ERR_UNAVAILABLE during a restore. */
enum esk_err esk_archive_check_settled(const struct esk_archive *archive, struct esk_error *error);

struct esk_catalogue_change esk_archive_topic_change(const struct esk_archived_topic *row);
enum esk_err esk_archive_apply(struct esk_archive *archive,
                               const struct esk_catalogue_change *change, struct esk_error *error);
void esk_archive_snapshot(const struct esk_archive *archive,
                          void (*emit)(void *context, struct esk_slice payload), void *context);

#endif
