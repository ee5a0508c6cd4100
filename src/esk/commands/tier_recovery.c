/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the commands that change who owns tiered records: `esk tier claim`, `adopt`, `restore`
 * and `forget`. */
#include "esk/commands/tier_private.h"

#include "esk/output/progress.h"
#include "esk/output/terminal.h"

#include <inttypes.h>
#include <poll.h>
#include <stdlib.h>

#define PROGRESS_MS 250 /* How often the progress of a restore is asked for. */
#define STATUS_TIMEOUT_MS 2000

int esk_tier_claim(struct esk_session *session) {
    int code =
        esk_confirm(session, "This broker will upload and delete according to its own manifests. "
                             "Is every other broker with its identity stopped permanently?");
    return code ? code
                : esk_listing_do(session, "POST", "/admin/tier/claim", esk_slice(nullptr, 0),
                                 "the store is claimed");
}

int esk_tier_adopt(struct esk_session *session) {
    const char *path = esk_arguments_given(session->arguments, "force")
                           ? "/admin/tier/adopt?force=true"
                           : "/admin/tier/adopt";
    eski_tier_extend_timeout(session);
    int code =
        esk_confirm(session, "Retention will delete the objects of the cluster that this one "
                             "was restored from. Is that one gone for good?");
    return code ? code
                : esk_listing_do(session, "POST", path, esk_slice(nullptr, 0),
                                 "the restored objects are adopted");
}

/* Asks for the status, and shows the progress of the running restore. A failure is ignored, since
 * the restore goes on without this connection. */
static void show_progress(struct esk_session *session, struct esk_http_client *client,
                          struct esk_progress *progress) {
    struct esk_json_value root, counts;
    struct esk_error error;
    if (esk_http_client_send(client, "GET", "/admin/tier", esk_slice(nullptr, 0), &error) ==
            ESK_OK &&
        esk_http_client_receive(client, 0, &error) == ESK_OK &&
        esk_json_document_parse(session->document, esk_buffer_slice(&client->answer.body), &root,
                                &error) == ESK_OK &&
        esk_json_find(&root, "restore_progress", &counts)) {
        progress->total = esk_json_field_number(&counts, "partitions");
        esk_progress_show(progress, esk_json_field_number(&counts, "restored_partitions"), 0, 0);
    }
}

/* Shows the progress until the response to the session's request begins, or its timeout has passed.
 */
static enum esk_err watch_restore(struct esk_session *session, struct esk_error *error) {
    struct esk_progress progress = esk_progress_begin(true, 0, 0);
    struct pollfd poller = {.fd = session->client.stream.fd, .events = POLLIN};
    struct esk_http_client client;
    enum esk_err err = ESK_OK;
    esk_http_client_init(&client, session->client.server, STATUS_TIMEOUT_MS);
    while (err == ESK_OK &&
           (poll(&poller, 1, PROGRESS_MS) <= 0 || !esk_http_client_read_ahead(&session->client))) {
        show_progress(session, &client, &progress);
        if (esk_steady_ms() - progress.began_ms >= session->client.timeout_ms) {
            err = esk_fail(error, ESK_ERR_TIMEOUT,
                           "the restore has not ended within --timeout; it goes on, and esk tier "
                           "status shows its progress");
        }
    }
    esk_http_client_fini(&client);
    esk_progress_clear();
    return err;
}

/* POSTs a JSON object that has the command's argument, if any, as `field`. */
static int post_argument(struct esk_session *session, const char *path, const char *field,
                         bool is_restore, struct esk_json_value *root) {
    struct esk_buffer body = {0};
    struct esk_error error;
    struct esk_json_writer writer = esk_json_writer(&body);
    esk_json_open_object(&writer);
    if (session->arguments->count > 0) {
        esk_json_write_key(&writer, field);
        esk_json_write_text(&writer, session->arguments->arguments[0]);
    }
    esk_json_close_object(&writer);
    eski_tier_extend_timeout(session);
    enum esk_err err =
        esk_http_client_send(&session->client, "POST", path, esk_buffer_slice(&body), &error);
    esk_buffer_fini(&body);
    session->was_reached |= err == ESK_OK;
    if (err == ESK_OK && is_restore && session->shows_progress) {
        err = watch_restore(session, &error);
    }
    err = err ? err : esk_http_client_receive(&session->client, 0, &error);
    int code = err ? esk_session_print_error(session, err, &error)
                   : esk_session_read(session, &session->client.answer, root);
    return code == ESK_EXIT_DONE && session->is_json ? esk_session_print_answer(session) : code;
}

int esk_tier_restore(struct esk_session *session) {
    struct esk_json_value root;
    char timestamp[ESK_TIMESTAMP_TEXT_BYTES];
    int code = post_argument(session,
                             esk_arguments_given(session->arguments, "no-gap")
                                 ? "/admin/tier/restore?no_gap=true"
                                 : "/admin/tier/restore",
                             "cluster", true, &root);
    if (code != ESK_EXIT_DONE || session->is_json) {
        return code;
    }
    esk_buffer_format(
        &session->out,
        "restored    cluster %.*s, catalogue of %s\ntopics      %" PRIu64 "\nobjects     %" PRIu64
        ", %s\nempty       %" PRIu64
        " of the partitions got no records, as is expected only of those without uploads\n",
        TEXT(esk_json_field_text(&root, "cluster")),
        eski_timestamp_of(&root, "copied_ms", timestamp), esk_json_field_number(&root, "topics"),
        esk_json_field_number(&root, "objects"),
        esk_formatted_size(esk_json_field_number(&root, "bytes")).text,
        esk_json_field_number(&root, "empty_partitions"));
    uint64_t skipped = esk_json_field_number(&root, "skipped_partitions");
    if (skipped > 0) {
        esk_buffer_format(&session->out,
                          "skipped     %" PRIu64 " partitions were finished by an earlier run\n",
                          skipped);
    }
    esk_buffer_append_text(&session->out,
                           "\nNothing restored expires or is deleted until: esk tier adopt\n");
    uint64_t incomplete = esk_json_field_number(&root, "incomplete_partitions");
    if (incomplete > 0) {
        esk_buffer_format(
            &session->out,
            "\nWarning: partitions with objects that no manifest lists: %" PRIu64 ".\n"
            "Those records are not restored; the broker's log names them (tier-unlisted).\n",
            incomplete);
    }
    return esk_session_flush(session);
}

int esk_tier_forget(struct esk_session *session) {
    const char *topic = session->arguments->arguments[0];
    struct esk_json_value root;
    char *question =
        esk_text_format("Give up the records of %s that only tiered storage has?", topic);
    int code = esk_confirm(session, question);
    free(question);
    code = code ? code : post_argument(session, "/admin/tier/forget", "topic", false, &root);
    if (code != ESK_EXIT_DONE || session->is_json) {
        return code;
    }
    esk_buffer_format(&session->out,
                      "%s: %" PRIu64 " objects are forgotten, and stay in the store\n", topic,
                      esk_json_field_number(&root, "objects"));
    return esk_session_flush(session);
}
