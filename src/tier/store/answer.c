/* SPDX-License-Identifier: Apache-2.0 */
/* Interprets a bucket's responses, without I/O. An error body may quote the request with its keys,
 * so only its code is reported. */
#include "tier/store/store_private.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdcountof.h>
#include <stdio.h>

/* A listing fails after this many consecutive response pages without a usable name. A versioned
 * bucket returns such pages while it skips deleted objects. */
#define EMPTY_PAGES_MAX 1000
/* A listing with more names is an error, and is never silently truncated. */
#define NAMES_MAX 100000

static void copy_printable(char *text, size_t capacity, struct esk_slice bytes) {
    size_t size = 0;
    for (size_t i = 0; i < bytes.size && size + 1 < capacity; i++) {
        if (bytes.data[i] >= ' ' + (size == 0) && bytes.data[i] < 0x7f) {
            text[size++] = (char)bytes.data[i];
        }
    }
    text[size] = '\0';
}

/* Returns the value of the header's occurrence `index`, or nullptr. */
static const char *header_at(const struct eski_head *head, const char *name, size_t index) {
    struct curl_header *header;
    return head->curl->easy_header(head->handle, name, index, CURLH_HEADER, -1, &header) ==
                   CURLHE_OK
               ? header->value
               : nullptr;
}

static void copy_header(const struct eski_head *head, const char *name, char *text,
                        size_t capacity) {
    const char *value = header_at(head, name, 0);
    if (value != nullptr) {
        copy_printable(text, capacity, esk_slice_text(value));
    }
}

/* Reads the whole head at its empty line, so that a head that is cut off is never judged. */
static size_t on_header(char *line, size_t one, size_t size, void *context) {
    struct eski_head *head = context;
    long status = 0;
    if (one * size == 0 || (*line != '\r' && *line != '\n')) {
        return size;
    }
    head->curl->easy_getinfo(head->handle, CURLINFO_RESPONSE_CODE, &status);
    *head = (struct eski_head){.status = (int)status, .curl = head->curl, .handle = head->handle};
    copy_header(head, "content-range", head->range, sizeof(head->range));
    copy_header(head, "retry-after", head->retry_after, sizeof(head->retry_after));
    copy_header(head, "date", head->date, sizeof(head->date));
    copy_header(head, "x-amz-checksum-crc32c", head->checksum, sizeof(head->checksum));
    copy_header(head, "x-ms-request-id", head->request_id, sizeof(head->request_id));
    copy_header(head, "x-amz-request-id", head->request_id, sizeof(head->request_id));
    copy_header(head, "x-amz-bucket-region", head->region, sizeof(head->region));
    const char *hashes; /* Google sends its hashes in one header or in several. */
    for (size_t i = 0; (hashes = header_at(head, "x-goog-hash", i)) != nullptr; i++) {
        const char *crc = strstr(hashes, "crc32c=");
        if (crc != nullptr) {
            crc += strlen("crc32c=");
            copy_printable(head->checksum, sizeof(head->checksum),
                           esk_slice(crc, strcspn(crc, ", ")));
        }
    }
    return size;
}

void eski_head_expect(struct eski_head *head, const struct esk_curl *curl, CURL *handle) {
    *head = (struct eski_head){.curl = curl, .handle = handle};
    curl->easy_setopt(handle, CURLOPT_HEADERFUNCTION, on_header);
    curl->easy_setopt(handle, CURLOPT_HEADERDATA, head);
}

bool eski_head_fits(const struct eski_head *head, const struct esk_store_call *call) {
    if (call->size == 0) {
        return head->status == 200 || (head->status == 201 && call->method == ESK_STORE_PUT) ||
               ((head->status == 202 || head->status == 204) && call->method == ESK_STORE_DELETE);
    }
    char range[sizeof(head->range)];
    snprintf(range, sizeof(range), "bytes %" PRIu64 "-%" PRIu64 "/%" PRIu64, call->position,
             call->position + call->size - 1, call->object_bytes);
    return head->status == 206 && strcmp(range, head->range) == 0;
}

static void copy_element(struct esk_slice body, const char *name, char *text, size_t capacity) {
    struct esk_buffer elements = {0};
    (void)eski_xml_read(body, &elements);
    copy_printable(text, capacity, eski_xml_first(esk_buffer_slice(&elements), name));
    esk_buffer_fini(&elements);
}

void eski_xml_error_code(struct esk_slice body, char code[ESKI_XML_CODE_BYTES]) {
    copy_element(body, "Code", code, ESKI_XML_CODE_BYTES);
}

enum esk_err eski_absence(const struct esk_store_call *call, struct esk_error *error) {
    return call->method == ESK_STORE_DELETE
               ? ESK_OK
               : esk_fail(
                     error, ESK_ERR_NOT_FOUND,
                     "the object is missing from the store; check --tier, and run esk tier verify");
}

bool eski_status_is_transient(int status) {
    return status == 408 || status == 429 || (status >= 500 && status != 501 && status != 505);
}

/* These codes come with status 400 or 409, and S3 documents them as transient. */
static bool is_transient_code(const char *code) {
    return strcmp(code, "RequestTimeout") == 0 || strcmp(code, "OperationAborted") == 0 ||
           strcmp(code, "KMS.ThrottlingException") == 0;
}

/* Returns what an operator can do about the store's error code, to be appended to the message. */
static const char *remedy_for(const char *code, const struct esk_store_call *call) {
    static const char *const remedies[][2] = {
        {"AccessDenied", "; give the broker's credentials this right under the prefix"},
        {"AuthenticationFailed",
         "; check the account's name and key, the SAS token's expiry, and the broker's clock"},
        {"AuthorizationPermissionMismatch",
         "; a SAS token needs the permissions rwdl, and an identity needs the role Storage Blob "
         "Data Contributor"},
        {"ContainerNotFound", "; create the container, or correct --tier"},
        {"InvalidAccessKeyId", "; check the access key and --tier-endpoint"},
        {"NoSuchBucket", "; create the bucket, or correct --tier"},
        {"PathStyleDomainForbidden", "; use --tier-addressing host"},
        {"PermanentRedirect", "; correct --tier-region or --tier-endpoint"},
        {"RequestTimeTooSkewed", "; correct the broker's clock"},
        {"SecondLevelDomainForbidden", "; use --tier-addressing host"},
        {"SignatureDoesNotMatch", "; check the secret access key"},
    };
    if (call->method == ESK_STORE_PUT && strcmp(code, "AccessDenied") == 0) {
        return "; give the broker's credentials this right under the prefix, or check whether the "
               "bucket's policy demands --tier-encryption";
    }
    for (size_t i = 0; i < countof(remedies); i++) {
        if (strcmp(code, remedies[i][0]) == 0) {
            return remedies[i][1];
        }
    }
    return "";
}

/* A listing of claims tells a missing bucket from an outage, because the objects are then gone. */
static enum esk_err error_for(const struct eski_head *head, const char *code,
                              const struct esk_store_call *call) {
    if (call->method == ESK_STORE_LIST && strstr(call->name, ESK_STORE_CLAIMS) != nullptr &&
        (strcmp(code, "NoSuchBucket") == 0 || strcmp(code, "ContainerNotFound") == 0)) {
        return ESK_ERR_NOT_FOUND;
    }
    return head->status == 503 || head->status == 429 ? ESK_ERR_THROTTLED : ESK_ERR_UNAVAILABLE;
}

enum esk_err eski_refusal(const struct eski_head *head, struct esk_slice body,
                          struct esk_store_call *call, struct esk_error *error) {
    char code[ESKI_XML_CODE_BYTES], region[sizeof(head->region)];
    eski_xml_error_code(body, code);
    memcpy(region, head->region, sizeof(region));
    if (*region == '\0') {
        copy_element(body, "Region", region, sizeof(region));
    }
    call->is_transient = eski_status_is_transient(head->status) || is_transient_code(code);
    /* Any other 404, such as that for a missing bucket, says nothing about the object. */
    if (head->status == 404 &&
        (strcmp(code, "NoSuchKey") == 0 || strcmp(code, "BlobNotFound") == 0) &&
        (call->method == ESK_STORE_GET || call->method == ESK_STORE_DELETE)) {
        return eski_absence(call, error);
    }
    /* The response to a ranged GET is the whole object, which is no sign that the object is
     * damaged. */
    if (call->size > 0 && head->status == 200) {
        return esk_fail(
            error, ESK_ERR_UNAVAILABLE,
            "a range request got status 200: the store, or a proxy in front of it, ignores ranges");
    }
    if (call->size > 0 && (head->status == 206 || head->status == 416)) {
        return esk_fail(error, ESK_ERR_CORRUPT,
                        "damaged: status %d with another range or size than was asked for",
                        head->status);
    }
    bool is_elsewhere = *region != '\0' && head->status <= 400;
    return esk_fail(error, error_for(head, code, call), "status %d%s%s%s%s%s%s", head->status,
                    *code ? " " : "", code, *head->request_id ? ", request id " : "",
                    head->request_id,
                    is_elsewhere ? "; the bucket needs --tier-region " : remedy_for(code, call),
                    is_elsewhere ? region : "");
}

/* Returns whether Esker could have created this name under the prefix `asked`. Other names are
 * ignored, since they might direct a DELETE elsewhere. */
static bool is_our_kind(struct esk_slice name, const char *asked) {
    for (size_t i = 0; i < name.size; i++) {
        if (!isalnum(name.data[i]) && (name.data[i] == 0 || !strchr("-._/", name.data[i]))) {
            return false;
        }
    }
    return name.size > strlen(asked) && name.size < ESK_STORE_NAME_BYTES &&
           memcmp(name.data, asked, strlen(asked)) == 0 && !memmem(name.data, name.size, "..", 2);
}

/* Returns whether the entry that continues at `rest` is a directory. An Azure account with a
 * hierarchical namespace lists directories among its blobs, and refuses to delete one that is in
 * use. */
static bool is_directory(struct esk_slice rest, const char *tag) {
    struct esk_slice after = rest;
    (void)eski_xml_next(&after, tag);
    rest.size -= after.size;
    return esk_slice_equal(eski_xml_first(rest, "ResourceType"), esk_slice_text("directory"));
}

/* Sets the next page's token. A page may have any number of names, so only IsTruncated and the
 * token show whether more follow. Some services send a token with the last page too. */
static enum esk_err find_next_page(struct esk_slice elements, const char *token_tag,
                                   const struct esk_store_call *call, struct eski_listing *listing,
                                   struct esk_error *error) {
    const struct esk_slice truncated = eski_xml_first(elements, "IsTruncated");
    listing->token.size = 0;
    if (esk_slice_equal(truncated, esk_slice_text("false")) ||
        (call->names_max > 0 && listing->name_count >= call->names_max)) {
        return ESK_OK;
    }
    const struct esk_slice token = eski_xml_first(elements, token_tag);
    if (token.size > 0) {
        esk_buffer_append(&listing->token, token.data, token.size);
    }
    if (listing->token.size == 0 && truncated.size > 0) {
        return esk_fail(error, ESK_ERR_UNAVAILABLE,
                        "the listing is truncated but has no continuation token: the store must "
                        "support ListObjectsV2");
    }
    if (listing->token.size > 0 &&
        (listing->empty_page_count >= EMPTY_PAGES_MAX || listing->name_count >= NAMES_MAX)) {
        return esk_fail(error, ESK_ERR_UNAVAILABLE,
                        "the listing does not end: the store keeps sending continuation tokens");
    }
    return ESK_OK;
}

static enum esk_err read_page(struct esk_slice elements, const struct eski_address *address,
                              struct esk_store_call *call, struct eski_listing *listing,
                              struct esk_error *error) {
    const struct eski_listing_format *format = address->service->listing;
    bool lists_folders = call->method == ESK_STORE_LIST_FOLDERS;
    const char *tag = lists_folders ? format->folder_tag : format->object_tag,
               *prefix = address->prefix;
    size_t length = strlen(prefix);
    listing->empty_page_count++;
    for (struct esk_slice rest = elements, name;
         (name = eski_xml_next(&rest, tag)).data != nullptr;) {
        if (name.size < length || memcmp(name.data, prefix, length) != 0) {
            continue;
        }
        name = esk_slice(name.data + length, name.size - length);
        /* A folder whose objects span two pages may be named on both. */
        if (is_our_kind(name, call->name) &&
            (lists_folders ? name.data[name.size - 1] == '/' : !is_directory(rest, tag)) &&
            !esk_slice_equal(name, esk_slice_text(listing->last_name))) {
            copy_printable(listing->last_name, sizeof(listing->last_name), name);
            listing->name_count++;
            listing->empty_page_count = 0;
            if (!call->receive(call, name)) {
                return esk_fail(error, ESK_ERR_UNAVAILABLE, "the listing was interrupted");
            }
        }
    }
    return find_next_page(elements, format->token_tag, call, listing, error);
}

enum esk_err eski_listing_read(struct esk_slice body, const struct eski_address *address,
                               struct esk_store_call *call, struct eski_listing *listing,
                               struct esk_error *error) {
    struct esk_buffer cleaned = {}, buffer = {};
    eski_xml_blank_forbidden(body, &cleaned);
    const char *fault = eski_xml_read(esk_buffer_slice(&cleaned), &buffer);
    esk_buffer_fini(&cleaned);
    const struct esk_slice elements = esk_buffer_slice(&buffer);
    enum esk_err err =
        fault == nullptr &&
                eski_xml_first(elements, address->service->listing->root_tag).data != nullptr
            ? read_page(elements, address, call, listing, error)
            : esk_fail(error, ESK_ERR_UNAVAILABLE,
                       "the answer is not a bucket listing%s%s; check --tier-endpoint",
                       fault != nullptr ? ": " : "", fault != nullptr ? fault : "");
    esk_buffer_fini(&buffer);
    return err;
}
