/* SPDX-License-Identifier: Apache-2.0 */
/* A certificate's subject as text, spelled as Java spells it (RFC 2253), so that ACLs and mapping
 * rules that were written for Kafka match. */
#pragma once

#include "base/bytes.h"

/* Returns the subject of a DER-encoded certificate, such as "CN=billing,OU=Services,O=Example", or
 * nullptr if the certificate cannot be parsed. The caller frees the text. Any thread may call this.
 */
char *esk_certificate_subject(struct esk_slice certificate);

#define ESK_URI_PREFIX "URI:"
/* Returns the URI among the certificate's alternative names, such as "URI:spiffe://shop/billing",
 * or nullptr unless there is exactly one. The caller frees the text. Any thread may call this. */
char *esk_certificate_uri(struct esk_slice certificate);
