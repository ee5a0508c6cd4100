/* SPDX-License-Identifier: Apache-2.0 */
/* Classifies group settings by their names; see queue_settings.h. */
#include "catalogue/settings/queue_settings.h"

bool esk_setting_is_of_queues(enum esk_group_setting_id id) {
    const char *name = esk_group_setting_rows[id].name;
    return strncmp(name, "share.", strlen("share.")) == 0 ||
           strncmp(name, "errors.", strlen("errors.")) == 0;
}

bool esk_queue_has_settings(const struct esk_group_settings *settings, struct esk_slice group) {
    if (esk_map_get(&settings->groups, group) == nullptr) {
        return false;
    }
    for (enum esk_group_setting_id id = 0; id < ESK_GROUP_SETTING_COUNT; id++) {
        if (esk_setting_is_of_queues(id) &&
            esk_group_setting_text(settings, group, id).data != nullptr) {
            return true;
        }
    }
    return false;
}
