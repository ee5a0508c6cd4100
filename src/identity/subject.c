/* SPDX-License-Identifier: Apache-2.0 */
/* GnuTLS has a formatter of its own, but it knows more attribute names than Java does: it writes
 * EMAIL=a@b where Java writes 1.2.840.113549.1.9.1=#1603614062. */
#include "identity/subject.h"

#include "base/memory.h"

#include <gnutls/x509.h>
#include <stdcountof.h>
#include <stdlib.h>

#define URI_BYTES_MAX 2048 /* The longest SPIFFE id that must be accepted. */

/* The tags of the ASN.1 string types whose bytes Java reads as UTF-8. */
enum { UTF8_STRING = 12, PRINTABLE_STRING = 19, T61_STRING = 20, IA5_STRING = 22 };

/* The attribute names of RFC 2253, section 2.3. */
static const struct {
    const char *oid, *name;
} attributes[] = {
    {"2.5.4.3", "CN"},
    {"2.5.4.6", "C"},
    {"2.5.4.7", "L"},
    {"2.5.4.8", "ST"},
    {"2.5.4.9", "STREET"},
    {"2.5.4.10", "O"},
    {"2.5.4.11", "OU"},
    {"0.9.2342.19200300.100.1.1", "UID"},
    {"0.9.2342.19200300.100.1.25", "DC"},
};

static void append_text(struct esk_buffer *out, const gnutls_datum_t *value) {
    size_t start = 0, end = value->size;
    while (start < end && value->data[start] == ' ') {
        start++;
    }
    while (end > start && value->data[end - 1] == ' ') {
        end--;
    }
    for (size_t i = 0; i < value->size; i++) {
        uint8_t byte = value->data[i];
        if (byte == 0) {
            esk_buffer_append_text(out, "\\00");
            continue;
        }
        if (i < start || i >= end || strchr(",=+<>#;\"\\", byte) != nullptr) {
            esk_buffer_u8(out, '\\');
        }
        esk_buffer_u8(out, byte);
    }
}

/* Appends the value's DER encoding in hexadecimal: the tag, the length and the bytes. */
static void append_encoded(struct esk_buffer *out, const gnutls_x509_ava_st *attribute) {
    unsigned size = attribute->value.size;
    int length_bytes = size > 0xffff ? 3 : size > 0xff ? 2 : 1;
    esk_buffer_format(out, "#%02lx", attribute->value_tag);
    if (size >= 0x80) {
        esk_buffer_format(out, "8%d", length_bytes);
    }
    esk_buffer_format(out, "%0*x", 2 * length_bytes, size);
    for (unsigned i = 0; i < size; i++) {
        esk_buffer_format(out, "%02x", attribute->value.data[i]);
    }
}

static void append_attribute(struct esk_buffer *out, const gnutls_x509_ava_st *attribute) {
    const char *oid = (const char *)attribute->oid.data, *name = nullptr;
    struct esk_slice type = esk_slice(oid, strnlen(oid, attribute->oid.size));
    for (size_t i = 0; i < countof(attributes); i++) {
        name = esk_slice_equal(type, esk_slice_text(attributes[i].oid)) ? attributes[i].name : name;
    }
    type = name != nullptr ? esk_slice_text(name) : type;
    esk_buffer_append(out, type.data, type.size);
    esk_buffer_u8(out, '=');
    unsigned long tag = attribute->value_tag;
    if (name != nullptr &&
        (tag == UTF8_STRING || tag == PRINTABLE_STRING || tag == T61_STRING || tag == IA5_STRING)) {
        append_text(out, &attribute->value);
    } else {
        append_encoded(out, attribute);
    }
}

/* Returns nullptr if an attribute cannot be read, because the rest might be another user's subject.
 */
static char *format_name(gnutls_x509_dn_t name) {
    struct esk_buffer out = {0};
    gnutls_x509_ava_st attribute;
    int count = 0, result;
    while ((result = gnutls_x509_dn_get_rdn_ava(name, count, 0, &attribute)) == 0) {
        count++;
    }
    /* The text lists the components in the reverse of their order in the certificate. */
    for (int i = count - 1; i >= 0 && result == GNUTLS_E_ASN1_ELEMENT_NOT_FOUND; i--) {
        for (int k = 0; (result = gnutls_x509_dn_get_rdn_ava(name, i, k, &attribute)) == 0; k++) {
            if (out.size > 0) {
                esk_buffer_u8(&out, k == 0 ? ',' : '+');
            }
            append_attribute(&out, &attribute);
        }
    }
    if (result != GNUTLS_E_ASN1_ELEMENT_NOT_FOUND) {
        esk_buffer_fini(&out);
        return nullptr;
    }
    esk_buffer_u8(&out, 0);
    return (char *)out.data;
}

char *esk_certificate_subject(struct esk_slice certificate) {
    const gnutls_datum_t bytes = {(unsigned char *)certificate.data, (unsigned)certificate.size};
    gnutls_x509_crt_t parsed;
    gnutls_x509_dn_t name;
    if (gnutls_x509_crt_init(&parsed) < 0) {
        return nullptr;
    }
    bool is_valid = gnutls_x509_crt_import(parsed, &bytes, GNUTLS_X509_FMT_DER) == 0 &&
                    gnutls_x509_crt_get_subject(parsed, &name) == 0;
    char *text = is_valid ? format_name(name) : nullptr;
    gnutls_x509_crt_deinit(parsed);
    return text;
}

static char *find_only_uri(gnutls_x509_crt_t parsed) {
    char *uri = nullptr, name[URI_BYTES_MAX + 1];
    for (unsigned i = 0;; i++) {
        size_t size = sizeof name;
        int type = gnutls_x509_crt_get_subject_alt_name(parsed, i, name, &size, nullptr);
        if (type == GNUTLS_E_REQUESTED_DATA_NOT_AVAILABLE) {
            return uri;
        }
        if (type < 0 || (type == GNUTLS_SAN_URI && (uri != nullptr || memchr(name, 0, size)))) {
            free(uri);
            return nullptr;
        }
        if (type == GNUTLS_SAN_URI) {
            uri = esk_text_format(ESK_URI_PREFIX "%.*s", (int)size, name);
        }
    }
}

char *esk_certificate_uri(struct esk_slice certificate) {
    const gnutls_datum_t bytes = {(unsigned char *)certificate.data, (unsigned)certificate.size};
    gnutls_x509_crt_t parsed;
    if (gnutls_x509_crt_init(&parsed) < 0) {
        return nullptr;
    }
    bool is_valid = gnutls_x509_crt_import(parsed, &bytes, GNUTLS_X509_FMT_DER) == 0;
    char *text = is_valid ? find_only_uri(parsed) : nullptr;
    gnutls_x509_crt_deinit(parsed);
    return text;
}
