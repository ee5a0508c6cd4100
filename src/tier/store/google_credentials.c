/* SPDX-License-Identifier: Apache-2.0 */
/* The sources of Google's access tokens, in their order: a service account's file, and with
 * --tier-instance-role the metadata server, which also serves GKE's workload identity. The key in a
 * service account's file signs a JWT, which Google exchanges for an access token (RFC 7523). The
 * file is read for every exchange, as its key may be rotated. */
#include "tier/store/credentials_private.h"

#include "wire/json/base64.h"
#include "wire/json/writer.h"

#include <gnutls/abstract.h>
#include <stdlib.h>

#define FILE_VARIABLE "GOOGLE_APPLICATION_CREDENTIALS"
#define TOKEN_URL "https://oauth2.googleapis.com/token"
#define SCOPE "https://www.googleapis.com/auth/devstorage.read_write"
#define ASSERTION_LIFETIME_S 3600 /* The most that Google accepts. */

/* --- A service account --- */

struct account {
    char *email, *key_id, *token_url;
    gnutls_privkey_t key;
};

static void account_fini(struct account *account) {
    free(account->email);
    free(account->key_id);
    free(account->token_url);
    gnutls_privkey_deinit(account->key);
}

static const char *account_path(const struct eski_credentials *credentials) {
    const char *path = credentials->options->keys_path;
    return path != nullptr ? path : eski_variable(FILE_VARIABLE, nullptr);
}

static char *copy_member(const struct esk_json_value *root, const char *name) {
    const struct esk_slice value = eski_json_string(root, name);
    return esk_text_format("%.*s", (int)value.size, (const char *)value.data);
}

/* Fills in the account. Returns what is wrong with the file, or nullptr. */
static const char *read_account(const struct esk_json_value *root, struct account *account) {
    const struct esk_slice pem = eski_json_string(root, "private_key");
    const gnutls_datum_t datum = {(unsigned char *)(uintptr_t)pem.data, (unsigned)pem.size};
    if (!esk_slice_equal(eski_json_string(root, "type"), esk_slice_text("service_account"))) {
        return "its type is not service_account, and other types are not supported";
    }
    account->email = copy_member(root, "client_email");
    account->key_id = copy_member(root, "private_key_id");
    account->token_url = copy_member(root, "token_uri");
    if (*account->email == '\0') {
        return "it lacks client_email";
    }
    if (!eski_url_is_private(account->token_url)) {
        return "its token_uri is missing, or does not use https";
    }
    if (gnutls_privkey_init(&account->key) != 0 ||
        gnutls_privkey_import_x509_raw(account->key, &datum, GNUTLS_X509_FMT_PEM, nullptr, 0) !=
            0 ||
        gnutls_privkey_get_pk_algorithm(account->key, nullptr) != GNUTLS_PK_RSA) {
        return "its private_key is not an RSA key in PEM";
    }
    return nullptr;
}

/* The caller zeroes the account first, and calls account_fini even after a failure. */
static enum esk_err load_account(const struct eski_credentials *credentials,
                                 struct account *account, struct esk_error *error) {
    const char *path = account_path(credentials);
    char *text;
    enum esk_err err = eski_text_file_load(credentials->options->platform, path, &text, error);
    if (text == nullptr) {
        return err;
    }
    struct esk_json_document *document;
    struct esk_json_value root;
    const char *fault = eski_json_parse(esk_slice_text(text), &document, &root)
                            ? read_account(&root, account)
                            : "it is not JSON";
    esk_json_document_destroy(document);
    free(text);
    return fault == nullptr
               ? ESK_OK
               : esk_fail(error, ESK_ERR_INVALID,
                          "%s must be the JSON key file of a service account: %s", path, fault);
}

/* Appends the bytes in base64url without padding. */
static void append_base64url(struct esk_buffer *out, struct esk_slice bytes) {
    size_t size = esk_base64_encoded_size(bytes.size);
    uint8_t *text = esk_buffer_grow(out, size);
    esk_base64_encode(bytes, text);
    for (size_t i = 0; i < size && text[i] != '='; i++, out->size++) {
        text[i] = text[i] == '+' ? '-' : text[i] == '/' ? '_' : text[i];
    }
}

/* Appends a JSON object in base64url. `members` has names and texts in turn, and ends with nullptr.
 * If now_s is not 0, the object also gets a lifetime that begins then. */
static void append_part(struct esk_buffer *out, const char *const *members, int64_t now_s) {
    struct esk_buffer json = {0};
    struct esk_json_writer writer = esk_json_writer(&json);
    esk_json_open_object(&writer);
    for (; *members != nullptr; members += 2) {
        esk_json_write_key(&writer, members[0]);
        esk_json_write_text(&writer, members[1]);
    }
    if (now_s != 0) {
        esk_json_write_key(&writer, "iat");
        esk_json_write_int64(&writer, now_s);
        esk_json_write_key(&writer, "exp");
        esk_json_write_int64(&writer, now_s + ASSERTION_LIFETIME_S);
    }
    esk_json_close_object(&writer);
    append_base64url(out, esk_buffer_slice(&json));
    esk_buffer_fini(&json);
}

static enum esk_err append_assertion(const struct account *account, int64_t now_s,
                                     struct esk_buffer *out, struct esk_error *error) {
    size_t start = out->size;
    append_part(out,
                (const char *[]){"alg", "RS256", "typ", "JWT", "kid", account->key_id, nullptr}, 0);
    esk_buffer_u8(out, '.');
    append_part(out,
                (const char *[]){"iss", account->email, "scope", SCOPE, "aud", TOKEN_URL, nullptr},
                now_s);
    const gnutls_datum_t text = {out->data + start, (unsigned)(out->size - start)};
    gnutls_datum_t signature;
    int code = gnutls_privkey_sign_data(account->key, GNUTLS_DIG_SHA256, 0, &text, &signature);
    if (code != 0) {
        return esk_fail(error, ESK_ERR_INVALID, "its private_key cannot sign: %s",
                        gnutls_strerror(code));
    }
    esk_buffer_u8(out, '.');
    append_base64url(out, esk_slice(signature.data, signature.size));
    gnutls_free(signature.data);
    return ESK_OK;
}

static enum esk_err fetch_for_account(struct eski_credentials *credentials, struct eski_keys *keys,
                                      struct esk_error *error) {
    struct account account = {0};
    struct esk_buffer form = {0};
    esk_buffer_append_text(
        &form, "grant_type=urn%3Aietf%3Aparams%3Aoauth%3Agrant-type%3Ajwt-bearer&assertion=");
    enum esk_err err = load_account(credentials, &account, error);
    err = err ? err
              : append_assertion(&account, esk_wall_ms(credentials->options->platform) / 1000,
                                 &form, error);
    esk_buffer_u8(&form, 0);
    const struct eski_provider_request request = {.method = "POST",
                                                  .url = account.token_url,
                                                  .form = (const char *)form.data,
                                                  .may_use_proxy = true};
    err = err ? err : eski_access_token_fetch(credentials, &request, keys, error);
    esk_buffer_fini(&form);
    account_fini(&account);
    return err;
}

/* --- The metadata server --- */

char *eski_google_metadata_url(void) {
    const char *host = eski_variable("GCE_METADATA_HOST", nullptr);
    return esk_text_format("http://%s/computeMetadata/v1/instance/service-accounts/default/token",
                           host != nullptr ? host : "metadata.google.internal");
}

static enum esk_err fetch_from_metadata(struct eski_credentials *credentials,
                                        struct eski_keys *keys, struct esk_error *error) {
    ESK_CLEANUP_FREE char *url = eski_google_metadata_url();
    const struct eski_provider_request request = {
        .method = "GET", .url = url, .header = "Metadata-Flavor: Google"};
    return eski_access_token_fetch(credentials, &request, keys, error);
}

enum esk_err eski_google_choose_provider(struct eski_credentials *credentials,
                                         struct esk_error *error) {
    static const struct eski_provider file = {.name = "the service account",
                                              .is_remote = true,
                                              .gives_bearer_tokens = true,
                                              .fetch = fetch_for_account};
    static const struct eski_provider metadata = {.name = "the metadata server",
                                                  .is_remote = true,
                                                  .gives_bearer_tokens = true,
                                                  .fetch = fetch_from_metadata};
    if (account_path(credentials) != nullptr) {
        struct account account = {0};
        enum esk_err err = load_account(credentials, &account, error);
        account_fini(&account);
        eski_warn_if_exposed(credentials->options->log, account_path(credentials));
        credentials->provider = &file;
        return err;
    }
    credentials->provider = &metadata;
    return credentials->options->has_instance_role
               ? ESK_OK
               : esk_fail(error, ESK_ERR_INVALID,
                          "a service account's file is needed in --tier-keys or " FILE_VARIABLE
                          "; for GKE's workload identity or the machine's account, give "
                          "--tier-instance-role on");
}
