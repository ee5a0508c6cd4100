/* SPDX-License-Identifier: Apache-2.0 */
/* A file of --mirror-credentials, which holds librdkafka's properties as NAME=VALUE lines. */
#pragma once

#include "base/memory.h"
#include "broker/core/options.h"
#include "platform/stream.h"

enum esk_source_mechanism {
    ESK_SOURCE_PLAIN,
    ESK_SOURCE_SCRAM_SHA_256,
    ESK_SOURCE_SCRAM_SHA_512,
    ESK_SOURCE_OAUTHBEARER,
};
extern const char *const esk_source_mechanisms[]; /* The names, followed by nullptr. */

/* A zeroed struct stands for plain TCP without a login. Texts that are not set are nullptr. */
struct esk_source_credentials {
    bool has_tls, has_sasl;
    struct esk_stream_tls_settings tls;
    enum esk_source_mechanism mechanism;
    const char *user, *password; /* For OAUTHBEARER, the client's id and secret. */
    const char *token_url, *token_scope, *token_authorities_path;
    const char *extensions; /* NAME=VALUE pairs of OAUTHBEARER, separated by commas. */

    struct esk_stream_tls_settings registry_tls;
    const char *registry_login; /* USER:PASSWORD */
    const char *registry_token;

    /* The addresses for which the secrets are meant, separated by commas or spaces. */
    const char *servers, *registry_urls;

    struct esk_buffer text;
    struct esk_arena paths;
};

/* Fills zeroed credentials from a file's text. Relative paths start at `directory`. Returns
 * ESK_ERR_INVALID with a message that repeats no value. Call _fini in either case. */
enum esk_err esk_source_credentials_parse(struct esk_slice text, const char *directory,
                                          struct esk_source_credentials *credentials,
                                          struct esk_error *error);
/* Reads and parses the file `name`; an empty name leaves the credentials zeroed. It blocks. */
enum esk_err esk_source_credentials_load(const struct esk_broker_options *options, const char *name,
                                         struct esk_source_credentials *credentials,
                                         struct esk_error *error);
void esk_source_credentials_fini(struct esk_source_credentials *credentials); /* Wipes secrets. */
