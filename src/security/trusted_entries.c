/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the certificates that Java trusts in a PKCS #12 store (RFC 7292) with a private key: the
 * entries of keytool -importcert, and each key's own certificate. The issuers in a key's chain are
 * not trusted. Only a bag's attributes tell these apart, and GnuTLS drops those, so this file reads
 * the bags itself. GnuTLS has checked the store's password and structure before. */
#include "security/key_store_private.h"

#include <stdlib.h>

#include <gnutls/crypto.h>

#define OID(bytes) esk_slice(bytes, sizeof(bytes) - 1)
#define PKCS "\x2a\x86\x48\x86\xf7\x0d\x01"
#define DATA OID(PKCS "\x07\x01")
#define CERTIFICATE_BAG OID(PKCS "\x0c\x0a\x01\x03")
#define LOCAL_KEY_ID OID(PKCS "\x09\x15")
#define PBES2 OID(PKCS "\x05\x0d")
#define HMAC_SHA_256 OID("\x2a\x86\x48\x86\xf7\x0d\x02\x09")
#define AES_256_CBC OID("\x60\x86\x48\x01\x65\x03\x04\x01\x2a")
#define JAVA_TRUSTED_KEY_USAGE OID("\x60\x86\x48\x01\x86\xf9\x66\xad\xca\x7b\x01\x01")
#define ITERATIONS_MAX 5000000 /* As in Java. */
#define AES_KEY_BYTES 32
#define AES_BLOCK_BYTES 16

/* Returns the contents of the DER element with this position, or nothing if there is none. */
static struct esk_slice child(struct esk_slice elements, unsigned position) {
    struct esk_reader reader = esk_reader(elements);
    for (;; position--) {
        (void)esk_read_u8(&reader);
        uint64_t size = esk_read_u8(&reader);
        if (size >= 0x80) {
            unsigned digits = size & 0x7f;
            for (size = 0; digits > 0; digits--) {
                size = size << 8 | esk_read_u8(&reader);
            }
        }
        const struct esk_slice contents = esk_read_bytes(&reader, size);
        if (reader.failed || position == 0) {
            return reader.failed ? esk_slice("", 0) : contents;
        }
    }
}

/* Returns the value of a pair of an OID and an explicitly tagged value. */
static struct esk_slice value_of(struct esk_slice pair) {
    return child(child(pair, 1), 0);
}

static void append_trusted(struct esk_slice safe, struct esk_buffer *pem) {
    struct esk_slice bag, attribute;
    for (unsigned b = 0; (bag = child(child(safe, 0), b)).size > 0; b++) {
        bool is_trusted = false;
        for (unsigned a = 0; (attribute = child(child(bag, 2), a)).size > 0; a++) {
            is_trusted |= esk_slice_equal(child(attribute, 0), JAVA_TRUSTED_KEY_USAGE) ||
                          esk_slice_equal(child(attribute, 0), LOCAL_KEY_ID);
        }
        if (is_trusted && esk_slice_equal(child(bag, 0), CERTIFICATE_BAG)) {
            (void)eski_pem_append("CERTIFICATE", value_of(value_of(bag)), pem);
        }
    }
}

static gnutls_datum_t datum_of(struct esk_slice bytes) {
    return (gnutls_datum_t){(uint8_t *)(uintptr_t)bytes.data, (unsigned)bytes.size};
}

/* Knows the encryption that keytool and OpenSSL 3 use by default: PBES2 (RFC 8018) with AES-256. */
static bool append_encrypted(struct esk_slice encrypted_data, const char *password,
                             struct esk_buffer *pem) {
    const struct esk_slice info = child(encrypted_data, 1), algorithm = child(info, 1),
                           derivation = child(child(child(algorithm, 1), 0), 1),
                           cipher = child(child(algorithm, 1), 1), count = child(derivation, 1),
                           function = child(derivation, 2 + (child(derivation, 3).size > 0)),
                           text = child(info, 2);
    unsigned iterations = 0;
    for (size_t i = 0; i < count.size; i++) {
        iterations = iterations << 8 | count.data[i];
    }
    uint8_t key_bytes[AES_KEY_BYTES];
    const gnutls_datum_t secret = datum_of(esk_slice_text(password)),
                         salt = datum_of(child(derivation, 0)), iv = datum_of(child(cipher, 1)),
                         key = {key_bytes, sizeof key_bytes};
    gnutls_cipher_hd_t handle;
    if (!esk_slice_equal(child(algorithm, 0), PBES2) ||
        !esk_slice_equal(child(function, 0), HMAC_SHA_256) ||
        !esk_slice_equal(child(cipher, 0), AES_256_CBC) || iv.size != AES_BLOCK_BYTES ||
        iterations == 0 || iterations > ITERATIONS_MAX || text.size == 0 ||
        text.size % AES_BLOCK_BYTES != 0 ||
        gnutls_pbkdf2(GNUTLS_MAC_SHA256, &secret, &salt, iterations, key.data, key.size) < 0 ||
        gnutls_cipher_init(&handle, GNUTLS_CIPHER_AES_256_CBC, &key, &iv) < 0) {
        return false;
    }
    uint8_t *safe = esk_alloc(text.size);
    bool is_decrypted = gnutls_cipher_decrypt2(handle, text.data, text.size, safe, text.size) >= 0;
    if (is_decrypted) {
        append_trusted(esk_slice(safe, text.size), pem);
    }
    gnutls_cipher_deinit(handle);
    free(safe);
    return is_decrypted;
}

bool eski_trusted_entries_to_pem(struct esk_slice store, const char *password,
                                 struct esk_buffer *pem) {
    const struct esk_slice safes = child(value_of(child(child(store, 0), 1)), 0);
    struct esk_slice safe;
    for (unsigned i = 0; (safe = child(safes, i)).size > 0; i++) {
        if (esk_slice_equal(child(safe, 0), DATA)) {
            append_trusted(value_of(safe), pem);
        } else if (!append_encrypted(value_of(safe), password, pem)) {
            return false;
        }
    }
    return pem->size > 0;
}
