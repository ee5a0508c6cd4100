/* SPDX-License-Identifier: Apache-2.0 */
/* Builds and reads lists of names; see user_groups.h. */
#include "identity/user_groups.h"

bool esk_user_groups_add(struct esk_buffer *groups, struct esk_slice name) {
    for (size_t i = 0; i < name.size; i++) {
        if (name.data[i] < ' ' || name.data[i] == 0x7f) {
            return false;
        }
    }
    if (name.size > 0) {
        esk_buffer_u8(groups, ESK_USER_GROUP_SEPARATOR);
        esk_buffer_append(groups, name.data, name.size);
    }
    return true;
}

/* Removes the text before the next separator from *list, and returns that text. */
static struct esk_slice take_name(struct esk_slice *list, char separator) {
    const uint8_t *end = memchr(list->data, separator, list->size);
    const struct esk_slice name =
        esk_slice(list->data, end != nullptr ? (size_t)(end - list->data) : list->size);
    *list = esk_slice(list->data + name.size, list->size - name.size);
    return name;
}

bool esk_user_groups_next(struct esk_slice *groups, struct esk_slice *name) {
    if (groups->size == 0) {
        return false;
    }
    *groups = esk_slice(groups->data + 1, groups->size - 1);
    *name = take_name(groups, ESK_USER_GROUP_SEPARATOR);
    return true;
}

bool esk_comma_list_next(struct esk_slice *list, struct esk_slice *name) {
    while (list->size > 0 && (list->data[0] == ',' || list->data[0] == ' ')) {
        *list = esk_slice(list->data + 1, list->size - 1);
    }
    if (list->size == 0) {
        return false;
    }
    *name = take_name(list, ',');
    while (name->data[name->size - 1] == ' ') {
        name->size--;
    }
    return true;
}

bool esk_comma_list_has(const char *list, struct esk_slice name) {
    for (struct esk_slice rest = esk_slice_text(list), item; esk_comma_list_next(&rest, &item);) {
        if (esk_slice_equal(item, name)) {
            return true;
        }
    }
    return false;
}
