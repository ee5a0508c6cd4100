/* SPDX-License-Identifier: Apache-2.0 */
/* The client's messages of PLAIN (RFC 4616) and OAUTHBEARER (RFC 7628), and the start of SCRAM. As
 * in Kafka, names and passwords are used as they are, without SASLprep. */
#include "broker/source/source_private.h"

#include "security/secret.h"

void eski_source_sasl_present(struct eski_source_sasl *sasl, const char *token) {
    const char *extensions = sasl->credentials->extensions;
    esk_buffer_format(&sasl->message, "n,,\1auth=Bearer %s\1", token);
    for (const char *at = extensions; at != nullptr && *at != '\0'; at++) {
        esk_buffer_u8(&sasl->message, *at == ',' ? 1 : (uint8_t)*at);
    }
    esk_buffer_append_text(&sasl->message, extensions != nullptr ? "\1\1" : "\1");
}

void eski_source_sasl_begin(struct eski_source_sasl *sasl, struct esk_platform *platform) {
    const struct esk_source_credentials *credentials = sasl->credentials;
    if (credentials->mechanism == ESK_SOURCE_PLAIN) {
        esk_buffer_format(&sasl->message, "%c%s%c", 0, credentials->user, 0);
        esk_buffer_append_text(&sasl->message, credentials->password);
        return;
    }
    uint8_t bits[ESK_SCRAM_NONCE_BYTES / 4 * 3];
    esk_random_bytes(platform, bits, sizeof bits);
    sasl->scram.hash =
        credentials->mechanism == ESK_SOURCE_SCRAM_SHA_256 ? ESK_SCRAM_SHA_256 : ESK_SCRAM_SHA_512;
    esk_scram_client_begin(&sasl->scram, credentials->user, bits, &sasl->message);
}

enum esk_err eski_source_sasl_verify(const struct eski_source_sasl *sasl, struct esk_slice message,
                                     struct esk_error *error) {
    return sasl->credentials->mechanism == ESK_SOURCE_PLAIN ||
                   sasl->credentials->mechanism == ESK_SOURCE_OAUTHBEARER
               ? ESK_OK
               : esk_scram_client_verify(&sasl->scram, message, error);
}

void eski_source_sasl_fini(struct eski_source_sasl *sasl) {
    if (sasl->message.size > 0) {
        esk_secret_wipe(sasl->message.data, sasl->message.size);
    }
    esk_buffer_fini(&sasl->message);
    esk_scram_client_fini(&sasl->scram);
}
