/* SPDX-License-Identifier: Apache-2.0 */
/* What a bucket answers. Of its XML only the texts of a few elements matter, and our names need no
 * escapes. An error's body may quote the request with its keys: only its code is passed on. Pure.
 */
#include "store/store_private.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

static void copy_printable(char *text, size_t capacity, struct esk_slice bytes) {
    size_t size = 0;
    for (size_t i = 0; i < bytes.size && size + 1 < capacity; i++) {
        if (bytes.data[i] >= ' ' + (size == 0) && bytes.data[i] < 0x7f) {
            text[size++] = (char)bytes.data[i];
        }
    }
    text[size] = '\0';
}

static bool copy_if_named(struct esk_slice line, const char *name, char *text, size_t capacity) {
    size_t length = strlen(name);
    bool is_named = line.size >= length && strncasecmp((const char *)line.data, name, length) == 0;
    if (is_named) {
        copy_printable(text, capacity, esk_slice(line.data + length, line.size - length));
    }
    return is_named;
}

void eski_s3_head_add(struct eski_s3_head *head, struct esk_slice line) {
    char first[sizeof("1.1 200")];
    if (copy_if_named(line, "HTTP/", first, sizeof(first))) {
        *head = (struct eski_s3_head){.status = (int)strtol(first + strcspn(first, " "), NULL, 10)};
    }
    copy_if_named(line, "content-range:", head->range, sizeof(head->range));
    copy_if_named(line, "date:", head->date, sizeof(head->date));
    copy_if_named(line, "x-amz-checksum-crc32c:", head->checksum, sizeof(head->checksum));
    copy_if_named(line, "x-amz-request-id:", head->request_id, sizeof(head->request_id));
    copy_if_named(line, "x-amz-bucket-region:", head->region, sizeof(head->region));
}

bool eski_s3_head_fits(const struct eski_s3_head *head, const struct esk_store_call *call) {
    if (call->size == 0) {
        return head->status == 200 || (head->status == 204 && call->method == ESK_STORE_DELETE);
    }
    char range[sizeof(head->range)];
    snprintf(range, sizeof(range), "bytes %" PRIu64 "-%" PRIu64 "/%" PRIu64, call->position,
             call->position + call->size - 1, call->object_bytes);
    return head->status == 206 && strcmp(range, head->range) == 0;
}

/* The text behind the next such tag, up to where *rest then begins; data NULL: there is none. */
static struct esk_slice next_element(struct esk_slice *rest, const char *tag) {
    const uint8_t *found = rest->size ? memmem(rest->data, rest->size, tag, strlen(tag)) : NULL;
    if (found == NULL) {
        return esk_slice(NULL, 0);
    }
    const uint8_t *end = rest->data + rest->size;
    struct esk_slice text = {found + strlen(tag), 0};
    while (text.data + text.size < end && text.data[text.size] != '<') {
        text.size++;
    }
    *rest = esk_slice(text.data + text.size, (size_t)(end - text.data) - text.size);
    return text;
}

static struct esk_slice first_element(struct esk_slice body, const char *tag) {
    return next_element(&body, tag);
}

enum esk_err eski_s3_refusal(const struct eski_s3_head *head, struct esk_slice body,
                             const struct esk_store_call *call, struct esk_error *error) {
    char code[64], region[sizeof(head->region)];
    copy_printable(code, sizeof(code), first_element(body, "<Code>"));
    copy_printable(region, sizeof(region),
                   *head->region ? esk_slice_text(head->region) : first_element(body, "<Region>"));
    if (head->status == 404 && strcmp(code, "NoSuchKey") == 0) {
        return call->method == ESK_STORE_DELETE ? ESK_OK
                                                : esk_fail(error, ESK_ERR_NOT_FOUND, "missing");
    }
    if (call->size > 0 && (head->status / 100 == 2 || head->status == 416)) {
        return esk_fail(error, ESK_ERR_CORRUPT,
                        "damaged: status %d with another range or size than was asked for",
                        head->status);
    }
    bool is_elsewhere = *region != '\0' && head->status <= 400;
    return esk_fail(
        error, head->status == 503 || head->status == 429 ? ESK_ERR_THROTTLED : ESK_ERR_UNAVAILABLE,
        "status %d%s%s%s%s%s%s", head->status, *code ? " " : "", code,
        *head->request_id ? ", request id " : "", head->request_id,
        is_elsewhere ? "; the bucket wants --tier-region " : "", is_elsewhere ? region : "");
}

/* A name that we cannot have made is somebody else's, and might lead a DELETE elsewhere. */
static bool is_our_kind(struct esk_slice name, const char *asked) {
    for (size_t i = 0; i < name.size; i++) {
        if (!isalnum(name.data[i]) && (name.data[i] == 0 || !strchr("-._/", name.data[i]))) {
            return false;
        }
    }
    return name.size > strlen(asked) && name.size < ESK_STORE_NAME_BYTES &&
           memcmp(name.data, asked, strlen(asked)) == 0 && !memmem(name.data, name.size, "..", 2);
}

enum esk_err eski_s3_listing(struct esk_slice body, const char *prefix, struct esk_store_call *call,
                             struct esk_slice *token, struct esk_error *error) {
    const char *tag = call->method == ESK_STORE_LIST ? "<Key>" : "<Prefix>";
    size_t length = strlen(prefix);
    *token = first_element(body, "<NextContinuationToken>");
    if (first_element(body, "</ListBucketResult>").data == NULL) {
        return esk_fail(error, ESK_ERR_UNAVAILABLE, "the answer is no listing of a bucket");
    }
    for (struct esk_slice name; (name = next_element(&body, tag)).data != NULL;) {
        if (name.size < length || memcmp(name.data, prefix, length) != 0) {
            continue;
        }
        name = esk_slice(name.data + length, name.size - length);
        if (is_our_kind(name, call->name)) {
            token->size = 0;
            if (!call->receive(call, name)) {
                return esk_fail(error, ESK_ERR_UNAVAILABLE, "broken off");
            }
        }
    }
    return ESK_OK;
}
