/* SPDX-License-Identifier: Apache-2.0 */
/* The part of the catalogue's state machine that covers topics. */
#pragma once

#include "catalogue/catalogue.h"

void eski_topics_fini(struct esk_catalogue *catalogue);
/* Works like esk_catalogue_apply, for the entry kinds that concern topics. */
enum esk_err eski_topics_apply(struct esk_catalogue *catalogue,
                               const struct esk_catalogue_change *change,
                               struct esk_topic_cursor *cursor, struct esk_error *error);
void eski_topics_snapshot(const struct esk_catalogue *catalogue,
                          void (*emit)(void *context, struct esk_slice payload), void *context);

/* Converts a legacy topic_created or topic_configured entry to its current form, which borrows from
 * `settings`. */
struct esk_catalogue_change eski_topic_entry_upgrade(const struct esk_catalogue *catalogue,
                                                     const struct esk_catalogue_change *old,
                                                     struct esk_buffer *settings);

/* Tells the topic's mirror, if it has one, that the topic is being deleted. */
void eski_mirrors_remove_topic(struct esk_mirrors *mirrors, const struct esk_topic *topic);
