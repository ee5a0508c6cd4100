/* SPDX-License-Identifier: Apache-2.0 */
#include "base/address.h"

struct esk_address esk_address_split(struct esk_slice text) {
    struct esk_address address = {text, text, ESK_ADDRESS_NO_PORT, true};
    if (text.size == 0) {
        return address;
    }
    const uint8_t *end = text.data + text.size;
    const uint8_t *colon = end[-1] == ']' ? nullptr : memrchr(text.data, ':', text.size);
    if (colon != nullptr) {
        int32_t port = 0;
        for (const uint8_t *at = colon + 1; at < end && address.is_valid; at++) {
            port = port * 10 + *at - '0';
            address.is_valid = *at >= '0' && *at <= '9' && port <= UINT16_MAX;
        }
        address.port = address.is_valid && colon + 1 < end ? port : ESK_ADDRESS_NO_PORT;
        address.host.size = address.written.size = (size_t)(colon - text.data);
    }
    const size_t size = address.host.size;
    if (size > 2 && text.data[0] == '[' && text.data[size - 1] == ']') {
        address.host = esk_slice(text.data + 1, size - 2);
    } else if (text.data[0] == '[' || memchr(text.data, ':', size) != nullptr) {
        address.is_valid = false;
    }
    return address;
}
