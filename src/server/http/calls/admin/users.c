/* SPDX-License-Identifier: Apache-2.0 */
/* The routes that create and delete users and set passwords. A user is the API key with that name.
 * A password is hashed on the helper thread, and only its SCRAM verifiers are stored. */
#include "server/http/calls/admin/keys_private.h"
#include "server/http/calls/api_users.h"

#include "broker/access/key_edit.h"
#include "broker/access/namesakes.h"

#define PASSWORD_BYTES_MAX 1024

/* --- Creating a user, and setting a password --- */

struct password_call {
    struct esk_request *request;
    struct esk_slice password;
    bool accepts_existing, inherits_acls;
    struct esk_scram_verifier verifiers[ESK_SCRAM_HASHES];
    /* With if_not_exists, the password is compared with that of the user who has the name. */
    bool compares, is_password;
    struct esk_scram_verifier existing[ESK_SCRAM_HASHES];
    struct esk_key_edit edit;
    struct esk_key_editing editing;
    struct esk_mail mail;
};

static enum esk_err check_password(struct esk_slice password, struct esk_error *error) {
    return password.size > 0 && password.size <= PASSWORD_BYTES_MAX &&
                   esk_text_is_printable(password)
               ? ESK_OK
               : esk_fail(error, ESK_ERR_INVALID,
                          "password must have 1 to %d bytes, and no control characters",
                          PASSWORD_BYTES_MAX);
}

enum esk_err eski_user_create_prepare(struct esk_request *request, struct esk_error *error) {
    struct password_call *call = esk_request_call(request, sizeof *call);
    const struct esk_input_user_create *input = esk_input_user_create(request);
    uint64_t id;
    request->target = input->name;
    call->password = input->password;
    call->accepts_existing = input->if_not_exists;
    call->inherits_acls = input->inherit_acls;
    if (esk_key_id_parse(input->name, &id) || esk_slice_equal(input->name, esk_slice_text("*")) ||
        esk_slice_equal(input->name, esk_slice_text(ESK_PRINCIPAL_ANONYMOUS_NAME))) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "name must not be ANONYMOUS or *, or look like a key id");
    }
    if (eski_has_outer_space(input->name)) {
        return esk_fail(error, ESK_ERR_INVALID, "name must not begin or end with a space");
    }
    return check_password(call->password, error);
}

enum esk_err eski_password_put_prepare(struct esk_request *request, struct esk_error *error) {
    struct password_call *call = esk_request_call(request, sizeof *call);
    request->target = esk_input_password_put(request)->user;
    call->password = esk_input_password_put(request)->password;
    return check_password(call->password, error);
}

static void on_edited(struct esk_key_editing *editing, enum esk_err err) {
    const struct password_call *call = ESK_CONTAINER(editing, struct password_call, editing);
    struct esk_request *request = call->request;
    if (err == ESK_ERR_CONFLICT && call->accepts_existing && editing->existing_id != 0) {
        eski_respond_existing(request, editing->existing_id,
                              call->compares ? &call->is_password : nullptr);
        return;
    }
    if (err != ESK_OK || editing->edit->kind != ESK_KEY_CREATE_USER) {
        eski_respond_to_change(request, &editing->change, err);
        return;
    }
    char id[ESK_KEY_ID_BYTES];
    eski_warn_of_login_name(request, request->target);
    ESK_RESPOND(request, 201, user_create_response,
                {.key_id = eski_key_id(editing->key.id, id),
                 .warning = esk_text(request->response.warning)});
}

static void on_hashed(struct esk_mail *mail) {
    struct password_call *call = ESK_CONTAINER(mail, struct password_call, mail);
    esk_broker_key_edit(call->request->broker, &call->editing);
}

static void hash_on_helper(struct esk_mail *mail) {
    struct password_call *call = ESK_CONTAINER(mail, struct password_call, mail);
    esk_scram_from_password(esk_request_options(call->request)->platform, call->password,
                            call->verifiers);
    for (unsigned hash = 0; call->compares && hash < ESK_SCRAM_HASHES; hash++) {
        call->is_password =
            call->is_password || esk_scram_is_password(hash, &call->existing[hash], call->password);
    }
    mail->run = on_hashed;
    esk_post(&esk_broker_shard_loop(call->request->broker)->executor, mail);
}

static void store_password(struct esk_request *request, enum esk_key_edit_kind kind) {
    struct password_call *call = esk_request_call(request, sizeof *call);
    call->edit =
        (struct esk_key_edit){.kind = kind, .user = request->target, .verifier = call->verifiers};
    /* Whoever sets an admin's password becomes that admin. */
    call->editing = (struct esk_key_editing){.edit = &call->edit,
                                             .spares_admins = !request->caller.admin,
                                             .inherits_acls = call->inherits_acls,
                                             .done = on_edited};
    call->mail.run = hash_on_helper;
    esk_request_to_helper(request, ESK_WORK_ADMIN, &call->mail);
}

/* Only a caller who could set the password learns whether it matches. */
static void note_existing_password(struct esk_request *request) {
    struct password_call *call = esk_request_call(request, sizeof *call);
    const struct esk_key *key =
        esk_namesakes_find_login(request->broker, request->target, ESK_ANY_SCRAM_HASH);
    call->compares = key != nullptr && (request->caller.admin || !key->admin);
    if (call->compares) {
        memcpy(call->existing, key->about.verifiers, sizeof call->existing);
    }
}

void eski_user_create_run(struct esk_request *request) {
    const struct password_call *call = esk_request_call(request, sizeof *call);
    if (call->accepts_existing) {
        note_existing_password(request);
    }
    if (eski_admit_key_name(request, call->inherits_acls)) {
        store_password(request, ESK_KEY_CREATE_USER);
    }
}

void eski_password_put_run(struct esk_request *request) {
    store_password(request, ESK_KEY_SET_PASSWORD);
}

/* --- Deleting a user --- */

struct delete_call {
    struct esk_request *request;
    struct esk_key_revocation revocation;
};

static void on_revoked(struct esk_key_revocation *revocation, enum esk_err err) {
    eski_respond_to_revocation(ESK_CONTAINER(revocation, struct delete_call, revocation)->request,
                               revocation, err);
}

void eski_user_delete_run(struct esk_request *request) {
    struct delete_call *call = esk_request_call(request, sizeof *call);
    struct esk_error error;
    struct esk_key *key = nullptr;
    request->target = esk_input_user_delete(request)->user;
    enum esk_err err = esk_broker_key_find(request->broker, request->target, &key, &error);
    if (err) {
        esk_respond_error(request, err, &error);
        return;
    }
    call->revocation = (struct esk_key_revocation){.key_id = key->about.id, .done = on_revoked};
    esk_broker_key_revoke(request->broker, &call->revocation);
}
