/* SPDX-License-Identifier: Apache-2.0 */
/* The bodies of take and ack. Unknown fields are refused: a misspelt "action" would accept. */
#include "server/http/calls/queue_private.h"

#include "model/names.h"

static bool find_field(struct eski_form *form, const char *name, bool is_required,
                       struct esk_json_value *value) {
    bool is_found = form->err == ESK_OK && esk_json_find(form->object, name, value);
    if (form->err == ESK_OK && !is_found && is_required) {
        form->err = esk_body_missing(name, form->error);
    }
    return is_found;
}

void eski_form_check(struct eski_form *form, const char *const *known) {
    form->err = form->err ? form->err : esk_body_object(form->object, form->error);
    form->err = form->err ? form->err : esk_body_check("", form->object, known, form->error);
}

int64_t eski_form_number(struct eski_form *form, const char *name, int64_t low, int64_t high,
                         int64_t absent) {
    struct esk_json_value value;
    int64_t number = absent;
    if (find_field(form, name, absent == ESKI_REQUIRED, &value)) {
        form->err = esk_body_integer(name, &value, low, high, &number, form->error);
    }
    return number;
}

struct esk_slice eski_form_text(struct eski_form *form, const char *name) {
    struct esk_json_value value;
    struct esk_slice text = {0};
    if (find_field(form, name, true, &value)) {
        form->err = esk_body_text(name, &value, &text, form->error);
        form->err = form->err ? form->err : esk_request_keep(form->request, &text, form->error);
    }
    return text;
}

unsigned eski_form_choice(struct eski_form *form, const char *name, const char *choices) {
    struct esk_json_value value;
    if (!find_field(form, name, false, &value)) {
        return 0;
    }
    const char *word = choices;
    for (unsigned position = 1; *word != '\0' && value.type == ESK_JSON_STRING; position++) {
        size_t size = strcspn(word, ",");
        if (esk_slice_equal(value.string, esk_slice(word, size))) {
            return position;
        }
        word += size + strspn(word + size, ", ");
    }
    form->err = esk_fail(form->error, ESK_ERR_INVALID, "%s must be one of %s", name, choices);
    return 0;
}

bool eski_queue_topic(struct esk_request *request, struct esk_slice name,
                      struct esk_topic_view *topic) {
    struct esk_error error;
    if (esk_topic_name_check(name, &error) != ESK_OK) {
        esk_respond_error(request, error.code, &error);
        return false;
    }
    if (!esk_request_may(request, ESK_ACTION_READ, name)) {
        return false;
    }
    return eski_topic_find_or_refuse(request, name, topic);
}
