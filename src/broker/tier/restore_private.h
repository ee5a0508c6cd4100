/* SPDX-License-Identifier: Apache-2.0 */
/* A restore under way: restore.c has its steps, restore_source.c what it reads of the lost cluster.
 */
#ifndef ESK_BROKER_TIER_RESTORE_PRIVATE_H
#define ESK_BROKER_TIER_RESTORE_PRIVATE_H

#include "broker/tier/archivist_private.h"

struct eski_restore {
    struct eski_archivist *archivist;
    struct esk_tier_operation *operation; /* its cluster is the source */
    struct esk_error *error;
    struct eski_facts facts;
    struct esk_buffer entries;    /* the source's copy of its catalogue, */
    struct esk_catalogue source;  /* and what they make */
    struct esk_u64_map topic_ids; /* the new ones by the old */
    struct esk_buffer clusters;   /* for the first entry */
};

/* Chooses the cluster and reads its catalogue. */
enum esk_err eski_restore_read_source(struct eski_restore *restore);
/* Enters its schemas, id counters and settings of groups, as far as they are not there yet. */
enum esk_err eski_restore_registry(struct eski_restore *restore);

#endif
