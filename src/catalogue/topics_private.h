/* SPDX-License-Identifier: Apache-2.0 */
/* The topics' share of the catalogue's machine. */
#ifndef ESK_CATALOGUE_TOPICS_PRIVATE_H
#define ESK_CATALOGUE_TOPICS_PRIVATE_H

#include "catalogue/catalogue.h"

void eski_topics_fini(struct esk_catalogue *catalogue);
/* As esk_catalogue_apply, for the kinds that are about topics. */
enum esk_err eski_topics_apply(struct esk_catalogue *catalogue,
                               const struct esk_catalogue_change *change,
                               struct esk_topic_cursor *cursor, struct esk_error *error);
void eski_topics_snapshot(const struct esk_catalogue *catalogue,
                          void (*emit)(void *context, struct esk_slice payload), void *context);

/* A topic_created or topic_configured as the entry that is written today, which borrows from
 * `settings`. */
struct esk_catalogue_change eski_topic_entry_upgrade(const struct esk_catalogue *catalogue,
                                                     const struct esk_catalogue_change *old,
                                                     struct esk_buffer *settings);

#endif
