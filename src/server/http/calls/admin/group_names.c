/* SPDX-License-Identifier: Apache-2.0 */
/* GET /admin/groups lists the group names that have an owner or settings. Both outlive the group's
 * offsets and members, and count against limits. The catalogue may change between the pieces of the
 * response, but a name that stays is listed once. */
#include "broker/groups/settings.h"
#include "server/http/calls/api_admin.h"
#include "server/http/calls/calls_private.h"

#include "catalogue/access/owners.h"

#include <stdlib.h>

struct names_call {
    struct esk_json_writer writer;
    uint64_t cursor; /* Of the scan of the owners. */
    bool has_listed_owners;
    struct esk_buffer configured; /* The names that have settings, each after its u16 size. */
    struct esk_reader unlisted;   /* The rest of `configured`. */
};

static void write_owner(void *writer, struct esk_slice group, uint64_t owner) {
    char key_id[ESK_KEY_ID_BYTES];
    esk_key_id_format(owner, key_id);
    const char *name = owner == ESK_OWNER_ACLS      ? "acls"
                       : owner == ESK_OWNER_AWAITED ? "unclaimed"
                                                    : key_id;
    ESK_WRITE(writer, owned_group, {.group = group, .owner = esk_text(name)});
}

static void begin_configured(const struct esk_request *request, struct names_call *call) {
    const struct esk_group_settings *settings = esk_broker_group_settings(request->broker);
    struct esk_slice *names = esk_group_settings_names(settings);
    for (size_t i = 0; i < settings->groups.count; i++) {
        esk_buffer_u16(&call->configured, (uint16_t)names[i].size);
        esk_buffer_append(&call->configured, names[i].data, names[i].size);
    }
    free(names);
    call->unlisted = esk_reader(esk_buffer_slice(&call->configured));
    call->has_listed_owners = true;
    esk_json_close_array(&call->writer);
    esk_json_write_key(&call->writer, "configured");
    esk_json_open_array(&call->writer);
}

static bool fill_names(struct esk_request *request, struct esk_buffer *out) {
    struct names_call *call = esk_request_call(request, sizeof *call);
    struct esk_json_writer *writer = &call->writer;
    writer->buffer = out;
    if (request->position++ == 0) {
        esk_buffer_append_text(out, "{\"owned\":[");
    }
    while (out->size <= ESK_FILL_BYTES / 2) {
        if (!call->has_listed_owners) {
            if (!esk_owners_scan(esk_broker_group_owners(request->broker), &call->cursor,
                                 write_owner, writer)) {
                begin_configured(request, call);
            }
        } else if (esk_reader_left(&call->unlisted) > 0) {
            const size_t size = esk_read_u16(&call->unlisted);
            ESK_WRITE(writer, configured_group, {.group = esk_read_bytes(&call->unlisted, size)});
        } else {
            esk_buffer_append_text(out, "]}");
            return true;
        }
    }
    return false;
}

static void clean_names(struct esk_request *request) {
    struct names_call *call = esk_request_call(request, sizeof *call);
    esk_buffer_fini(&call->configured);
}

void eski_group_names_run(struct esk_request *request) {
    request->clean = clean_names;
    esk_respond_fill(request, fill_names);
}
