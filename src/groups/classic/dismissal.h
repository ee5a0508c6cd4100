/* SPDX-License-Identifier: Apache-2.0 */
/* The removal of a classic group's members by an admin. */
#pragma once

#include "groups/classic/classic.h"

/* Removes all joined members, whose next calls get ESK_ERR_UNKNOWN_MEMBER. This is a step of the
 * state machine, so the owner must check afterwards what is to be stored. */
void esk_classic_dismiss_members(struct esk_classic *group, struct esk_slice reason,
                                 uint64_t now_ms);
