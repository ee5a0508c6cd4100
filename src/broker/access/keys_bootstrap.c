/* SPDX-License-Identifier: Apache-2.0 */
/* Creates the first admin key, named "bootstrap", whose secret is written to a file in the
 * data directory. The file is written before the key is stored. A crash in between leaves a secret
 * that matches no key, and the next start creates both again. While an admin key exists, the file
 * is never touched, even if it was changed or deleted. With --bootstrap-key-file, the operator
 * supplies the secret, and no file is written. */
#include "broker/access/keys_private.h"

#include "base/text_file.h"

#include <ctype.h>
#include <stdlib.h>

#define FILE_NAME "bootstrap.key"
#define GIVEN_SECRET_BYTES_MIN 32
#define GIVEN_SECRET_BYTES_MAX 128
#define GIVEN_FILE_BYTES_MAX 4096
#define POLL_NS UINT64_C(100000) /* The interval for polling shard 0's result: 0.1 ms. */

struct bootstrap {
    struct esk_mail mail;
    struct esk_broker_shard *shard0;
    struct esk_grant everything;
    struct esk_key_creation creation;
    bool has_keys;
    enum esk_err err;
    atomic_bool is_done;
};

static void created(struct esk_key_creation *creation, enum esk_err err) {
    struct bootstrap *bootstrap = ESK_CONTAINER(creation, struct bootstrap, creation);
    const struct esk_keys *keys = &bootstrap->shard0->catalogue.keys;
    /* Another node with the same --bootstrap-key-file may have been faster. */
    bool exists = keys->admins > 0 && esk_keys_find_hash(keys, creation->hash) != nullptr;
    bootstrap->err = exists ? ESK_OK : err;
    atomic_store(&bootstrap->is_done, true);
}

/* Runs in shard 0, and names the creation if an admin key is needed. */
static void inspect_run(struct esk_mail *mail) {
    struct bootstrap *bootstrap = ESK_CONTAINER(mail, struct bootstrap, mail);
    const struct esk_broker_options *options = &bootstrap->shard0->broker->options;
    const struct esk_keys *keys = &bootstrap->shard0->catalogue.keys;
    uint64_t acls = esk_acl_table_count(bootstrap->shard0->catalogue.acls.table);
    bootstrap->has_keys = keys->by_id.count > 0;
    /* A restore or a recovery serves no client. */
    if (!options->auth_required && acls > 0 && !options->founds_new_cluster) {
        ESK_LOG(
            options->log, ESK_LOG_WARN, "acls-not-enforced",
            "ACLs are stored, but they are not enforced until the broker runs with --auth required",
            esk_field_u64("acls", acls));
    } else if (options->auth_required && keys->admins == 0) {
        /* A second key with a user's name would cost that user its ACLs. */
        bool is_taken = esk_map_get(&keys->by_name, esk_slice_text("bootstrap")) != nullptr;
        bootstrap->creation.name = esk_slice_text(is_taken ? "bootstrap-admin" : "bootstrap");
    } else if (options->auth_required &&
               !esk_keys_have_admin(keys, nullptr, esk_wall_ms(options->platform))) {
        esk_log_line(options->log, ESK_LOG_WARN, "no-admin-key",
                     "all admin keys have expired; run esk key rescue in a cluster, or create a "
                     "key under --auth off on a single broker",
                     nullptr, 0);
    }
    atomic_store(&bootstrap->is_done, true);
}

static void bootstrap_run(struct esk_mail *mail) {
    struct bootstrap *bootstrap = ESK_CONTAINER(mail, struct bootstrap, mail);
    esk_change_submit(bootstrap->shard0, &bootstrap->creation.change);
}

static enum esk_err store_secret(struct esk_broker *broker, const char *secret,
                                 struct esk_error *error) {
    char *path = esk_text_format("%s/" FILE_NAME, broker->data_folder);
    char *line = esk_text_format("%s\n", secret);
    enum esk_err err =
        esk_file_store_private(broker->options.platform, path, esk_slice_text(line), error);
    if (err == ESK_OK) {
        ESK_LOG(broker->options.log, ESK_LOG_INFO, "bootstrap-key",
                "there is no admin key, so a first one is created and its secret is in this file; "
                "use it to create other keys, then delete the file",
                esk_field_text("file", path));
    }
    esk_secret_wipe(line, strlen(line));
    free(line);
    free(path);
    return err;
}

/* Returns the text without a byte order mark and surrounding white space, or an empty slice if the
 * rest is not hexadecimal or base64. */
static struct esk_slice secret_in(const uint8_t *text, size_t end) {
    size_t start = esk_text_bom_size(esk_slice(text, end));
    while (start < end && isspace(text[start])) {
        start++;
    }
    while (start < end && isspace(text[end - 1])) {
        end--;
    }
    for (size_t i = start; i < end; i++) {
        if (!isalnum(text[i]) && (text[i] == 0 || strchr("+/=_-", text[i]) == nullptr)) {
            return esk_slice(nullptr, 0);
        }
    }
    return esk_slice(text + start, end - start);
}

static enum esk_err load_secret(struct esk_broker *broker, struct esk_key_creation *creation,
                                struct esk_error *error) {
    const char *path = broker->options.bootstrap_key_file;
    uint8_t *text;
    size_t size;
    enum esk_err err =
        esk_file_load(broker->options.platform, path, GIVEN_FILE_BYTES_MAX, &text, &size, error);
    if (err != ESK_OK) {
        esk_wrap(error, "--bootstrap-key-file");
        return err;
    }
    const struct esk_slice secret = secret_in(text, size);
    if (secret.size < GIVEN_SECRET_BYTES_MIN || secret.size > GIVEN_SECRET_BYTES_MAX) {
        err = esk_fail(error, ESK_ERR_INVALID,
                       "--bootstrap-key-file %s must hold one line of %d to %d hexadecimal or "
                       "base64 characters in UTF-8; `openssl rand -hex 32` prints one",
                       path, GIVEN_SECRET_BYTES_MIN, GIVEN_SECRET_BYTES_MAX);
    } else {
        esk_secret_hash(secret, creation->hash);
        esk_scram_from_password(broker->options.platform, secret, creation->verifiers);
        ESK_LOG(broker->options.log, ESK_LOG_INFO, "bootstrap-key-read",
                "the first admin key gets its secret from this file", esk_field_text("file", path));
    }
    esk_secret_wipe(text, size);
    free(text);
    return err;
}

/* Waits for shard 0 to finish a step. Returns false if the broker has failed. */
static bool wait_for_step(struct bootstrap *bootstrap) {
    struct esk_broker *broker = bootstrap->shard0->broker;
    while (!atomic_exchange(&bootstrap->is_done, false)) {
        if (atomic_load(&broker->failed)) {
            return false;
        }
        esk_pause(broker->options.platform, POLL_NS);
    }
    return true;
}

enum esk_err eski_keys_bootstrap(struct esk_broker *broker, bool may_create,
                                 struct esk_error *error) {
    struct esk_broker_shard *shard0 = &broker->shards[0];
    struct bootstrap *bootstrap = esk_alloc_zeroed(1, sizeof(*bootstrap));
    bootstrap->everything = (struct esk_grant){ESK_ACTION_ADMIN, esk_slice_text("*")};
    bootstrap->shard0 = shard0;
    eski_post(shard0, &bootstrap->mail, inspect_run);
    /* On failure `bootstrap` is not freed, because shard 0's loop may still refer to it. */
    if (!wait_for_step(bootstrap)) {
        return esk_fail(error, ESK_ERR_IO, "%s", broker->failure.text);
    }
    if (bootstrap->creation.name.size == 0 || !may_create) {
        free(bootstrap);
        return ESK_OK;
    }
    bootstrap->creation.grants = &bootstrap->everything;
    bootstrap->creation.grant_count = 1;
    bootstrap->creation.done = created;
    eski_key_creation_prepare(shard0, &bootstrap->creation);
    enum esk_err err = broker->options.bootstrap_key_file != nullptr
                           ? load_secret(broker, &bootstrap->creation, error)
                           : store_secret(broker, bootstrap->creation.secret, error);
    esk_secret_wipe(bootstrap->creation.secret, sizeof(bootstrap->creation.secret));
    if (err == ESK_OK) {
        eski_post(shard0, &bootstrap->mail, bootstrap_run);
        if (!wait_for_step(bootstrap)) {
            return esk_fail(
                error, ESK_ERR_IO,
                "the disk failed during the start; the log names the operation that failed");
        }
        err = bootstrap->err;
        if (err != ESK_OK) {
            *error = bootstrap->creation.error;
        }
    }
    if (err != ESK_OK && bootstrap->has_keys) { /* The existing keys' clients can be served. */
        ESK_LOG(broker->options.log, ESK_LOG_WARN, "no-admin-key",
                "the first admin key could not be stored, so " FILE_NAME
                " is not valid; the next start tries again",
                esk_field_text("error", error->text));
        err = ESK_OK;
    } else if (err != ESK_OK) {
        esk_wrap(error, "the first key");
    }
    free(bootstrap);
    return err;
}
