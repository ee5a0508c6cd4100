/* SPDX-License-Identifier: Apache-2.0 */
/* Tells the settings of a queue from those of other groups. */
#pragma once

#include "catalogue/settings/group_settings.h"

bool esk_setting_is_of_queues(enum esk_group_setting_id id);
/* Returns whether somebody has given the group a setting that applies only to queues. */
bool esk_queue_has_settings(const struct esk_group_settings *settings, struct esk_slice group);
