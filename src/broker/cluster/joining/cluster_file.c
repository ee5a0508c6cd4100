/* SPDX-License-Identifier: Apache-2.0 */
/* Reads and writes the files that name another cluster; see cluster_file.h. */
#include "broker/cluster/joining/cluster_file.h"

#include "base/hash.h"

#include <stdlib.h>

#define MAGIC 0x45534b43u /* "ESKC" */
#define VERSION 1u
#define FILE_BYTES_MAX 4096

void eski_cluster_file_encode(const struct eski_cluster_file *file, struct esk_buffer *out) {
    size_t start = out->size, address_size = strlen(file->address);
    esk_buffer_u32(out, MAGIC);
    esk_buffer_u32(out, VERSION);
    esk_buffer_append(out, file->cluster.bytes, ESK_UUID_BYTES);
    esk_buffer_u32(out, (uint32_t)address_size);
    esk_buffer_append(out, file->address, address_size);
    esk_buffer_u32(out, esk_crc32c(0, out->data + start, out->size - start));
}

bool eski_cluster_file_decode(struct esk_slice bytes, struct eski_cluster_file *file) {
    struct esk_reader reader = esk_reader(bytes);
    uint32_t magic = esk_read_u32(&reader);
    uint32_t version = esk_read_u32(&reader);
    uint64_t high = esk_read_u64(&reader);
    *file = (struct eski_cluster_file){.cluster = esk_uuid(high, esk_read_u64(&reader))};
    const struct esk_slice address = esk_read_bytes(&reader, esk_read_u32(&reader));
    uint32_t crc = esk_read_u32(&reader);
    if (reader.failed || esk_reader_left(&reader) > 0 || magic != MAGIC || version != VERSION ||
        address.size > ESK_ADDRESS_BYTES_MAX ||
        crc != esk_crc32c(0, bytes.data, bytes.size - sizeof(crc))) {
        return false;
    }
    memcpy(file->address, address.data, address.size);
    return strlen(file->address) == address.size;
}

enum esk_err eski_cluster_file_load(struct esk_platform *platform, const char *folder,
                                    const char *name, struct eski_cluster_file *file,
                                    struct esk_error *error) {
    char *path = esk_text_format("%s/%s", folder, name);
    uint8_t *bytes;
    size_t size;
    *file = (struct eski_cluster_file){0};
    enum esk_err err = esk_file_load(platform, path, FILE_BYTES_MAX, &bytes, &size, error);
    if (err == ESK_OK) {
        if (!eski_cluster_file_decode(esk_slice(bytes, size), file)) {
            err = esk_fail(error, ESK_ERR_CORRUPT, "%s is damaged (%zu bytes)", path, size);
        }
        free(bytes);
    }
    free(path);
    return err == ESK_ERR_NOT_FOUND ? ESK_OK : err;
}

enum esk_err eski_cluster_file_store(struct esk_platform *platform, const char *folder,
                                     const char *name, const struct eski_cluster_file *file,
                                     struct esk_error *error) {
    char *path = esk_text_format("%s/%s", folder, name);
    struct esk_buffer bytes = {0};
    eski_cluster_file_encode(file, &bytes);
    enum esk_err err = esk_file_store(platform, path, esk_buffer_slice(&bytes), error);
    esk_buffer_fini(&bytes);
    free(path);
    return err;
}

enum esk_err eski_cluster_file_remove(struct esk_platform *platform, const char *folder,
                                      const char *name, struct esk_error *error) {
    char *path = esk_text_format("%s/%s", folder, name);
    enum esk_err err = esk_path_remove(platform, path, error);
    free(path);
    return err == ESK_ERR_NOT_FOUND ? ESK_OK : err;
}
