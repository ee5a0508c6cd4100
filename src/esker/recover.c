/* SPDX-License-Identifier: Apache-2.0 */
/* Runs a recovery, and prints its plan and outcome on standard output. */
#include "esker/recover.h"

#include "broker/lifecycle/copies/recover.h"
#include "wire/json/writer.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

static void write_json(const struct esk_recovery_plan *plan, bool is_applied,
                       struct esk_buffer *out) {
    struct esk_json_writer writer = esk_json_writer(out);
    esk_json_open_object(&writer);
    esk_plan_write_json(plan, &writer);
    esk_json_write_key(&writer, "applied");
    esk_json_write_bool(&writer, is_applied);
    esk_json_close_object(&writer);
    esk_buffer_u8(out, '\n');
}

static void write_text(const struct esk_recovery_plan *plan, bool is_applied,
                       struct esk_buffer *out) {
    char id[ESK_PLAN_ID_BYTES];
    esk_plan_id(plan, id);
    esk_plan_write_text(plan, out);
    if (!is_applied) {
        esk_buffer_format(
            out, "Nothing has changed. To accept this plan, repeat the command with --apply %s\n",
            id);
    } else {
        esk_buffer_append_text(out, "The plan is applied. Start the broker.\n");
    }
}

/* Nothing is written below a source, so such a data directory would stay as it is. */
static enum esk_err check_sources(const struct esk_options *given, const char *data_folder,
                                  struct esk_error *error) {
    ESK_CLEANUP_FREE char *own = realpath(data_folder, nullptr);
    for (size_t i = 0; own != nullptr && i < given->source_count; i++) {
        ESK_CLEANUP_FREE char *source = realpath(given->sources[i], nullptr);
        if (source != nullptr && strncmp(own, source, strlen(source)) == 0 &&
            own[strlen(source)] == '/') {
            return esk_fail(error, ESK_ERR_INVALID,
                            "%.200s lies inside the source %.200s; choose another --data-dir",
                            data_folder, given->sources[i]);
        }
    }
    return ESK_OK;
}

enum esk_err esk_recover_run(const struct esk_options *given,
                             const struct esk_broker_options *options, bool *is_rehearsal,
                             struct esk_error *error) {
    const char *declared = given->values[ESK_OPTION_DECLARE_COPY].text;
    const struct esk_recover_request request = {
        .sources = given->sources,
        .source_count = given->source_count,
        .accepted_id = given->values[ESK_OPTION_APPLY].text,
        .rehearsal =
            declared != nullptr && strstr(declared, "rehearsal:") == declared ? declared : nullptr,
        .is_rehearsal = is_rehearsal};
    ESK_CLEANUP(esk_plan_fini) struct esk_recovery_plan plan = {0};
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer out = {0};
    bool is_applied = false;
    enum esk_err err = check_sources(given, options->data_folder, error);
    err = err ? err : esk_recover(options, &request, &plan, &is_applied, error);
    if (err == ESK_ERR_PERMISSION) {
        esk_wrap(error, "a recovery runs as the owner of the data, who must be able to read each "
                        "source directory");
    }
    if (err != ESK_OK) {
        return err;
    }
    (given->values[ESK_OPTION_JSON].number != 0 ? write_json : write_text)(&plan, is_applied, &out);
    if (fwrite(out.data, 1, out.size, stdout) != out.size || fflush(stdout) != 0) {
        return esk_fail_errno(error, ESK_ERR_IO, errno, "write the plan");
    }
    return !is_applied && request.accepted_id != nullptr
               ? esk_fail(error, ESK_ERR_CONFLICT,
                          "--apply %.40s is not the id of the present plan; check the sources and "
                          "options, or read that plan",
                          request.accepted_id)
               : ESK_OK;
}
