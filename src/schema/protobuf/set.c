/* SPDX-License-Identifier: Apache-2.0 */
/* Loads a .proto file with its imports. Each input is .proto text, or a FileDescriptorProto or
 * FileDescriptorSet in base64 with optional line breaks. An import resolves to the reference with
 * that name or to one of protobuf's well-known files. Otherwise its types are identified by name
 * only. */
#include "base/text_file.h"
#include "schema/protobuf/build_private.h"
#include "wire/json/base64.h"

#include <stdcountof.h>
#include <stdlib.h>

#define ARENA_BYTES_MIN ((size_t)1 << 20)
/* The arena's limit allows this many bytes for each byte of schema text; a 10-byte field needs a
 * few hundred. */
#define ARENA_FACTOR 100

/* Stubs of protobuf's well-known files. Only the type names matter, because their content never
 * changes. */
static const struct {
    const char *name, *text;
} builtin[] = {
    {"google/protobuf/any.proto", "package google.protobuf; message Any {}"},
    {"google/protobuf/duration.proto", "package google.protobuf; message Duration {}"},
    {"google/protobuf/empty.proto", "package google.protobuf; message Empty {}"},
    {"google/protobuf/field_mask.proto", "package google.protobuf; message FieldMask {}"},
    {"google/protobuf/source_context.proto", "package google.protobuf; message SourceContext {}"},
    {"google/protobuf/struct.proto",
     "package google.protobuf; message Struct {} message Value {} message ListValue {}"
     "enum NullValue {}"},
    {"google/protobuf/timestamp.proto", "package google.protobuf; message Timestamp {}"},
    {"google/protobuf/wrappers.proto",
     "package google.protobuf; message DoubleValue {} message FloatValue {} message Int64Value {}"
     "message UInt64Value {} message Int32Value {} message UInt32Value {} message BoolValue {}"
     "message StringValue {} message BytesValue {}"},
};

/* --- Loading one input: .proto text or a base64 descriptor --- */

bool eski_proto_is_base64(struct esk_slice text) {
    for (size_t i = esk_text_bom_size(text); i < text.size; i++) {
        uint8_t c = text.data[i];
        if (!((c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') ||
              c == '+' || c == '/' || c == '=' || c == '\r' || c == '\n')) {
            return false;
        }
    }
    return true;
}

/* Returns a copy of the text without line breaks, or nullptr if the text is not base64. */
static const uint8_t *find_base64(struct eski_proto_set *set, struct esk_slice text, size_t *size) {
    if (!eski_proto_is_base64(text)) {
        return nullptr;
    }
    uint8_t *joined = text.size > 0 ? eski_proto_alloc(set, text.size + 1) : nullptr;
    *size = 0;
    for (size_t i = 0; joined != nullptr && i < text.size; i++) {
        if (text.data[i] != '\r' && text.data[i] != '\n') {
            joined[(*size)++] = text.data[i];
        }
    }
    return *size > 0 ? joined : nullptr;
}

/* Distinguishes a FileDescriptorSet from a FileDescriptorProto. Field 1 holds files in a set but
 * the name in a file. An encoded file begins with a field tag, whereas a name begins with a
 * printable character. */
static bool is_descriptor_set(struct esk_slice bytes) {
    struct esk_reader reader = esk_reader(bytes);
    struct eski_proto_item item;
    size_t count = 0;
    while (eski_proto_next_item(&reader, &item)) {
        if (item.number != 1 || item.bytes.size == 0 || item.bytes.data[0] >= ' ') {
            return false;
        }
        count++;
    }
    return count > 0 && !reader.failed;
}

static struct esk_slice name_of(struct esk_slice bytes) {
    struct esk_reader reader = esk_reader(bytes);
    struct eski_proto_item item;
    while (eski_proto_next_item(&reader, &item)) {
        if (item.number == 1) {
            return item.bytes;
        }
    }
    return esk_slice("", 0);
}

/* Adds all files of a descriptor set. The last is the main file, because compilers write imports
 * first. */
static enum esk_err add_descriptor_set(struct eski_proto_set *set, struct esk_slice name,
                                       struct esk_slice bytes, struct eski_proto_file **file) {
    struct esk_reader reader = esk_reader(bytes);
    struct eski_proto_item item;
    enum esk_err err = ESK_OK;
    while (err == ESK_OK && eski_proto_next_item(&reader, &item)) {
        bool is_last = esk_reader_left(&reader) == 0;
        *file = eski_proto_add_file(set, is_last ? name : name_of(item.bytes));
        if (*file == nullptr) {
            return ESK_ERR_TOO_LARGE;
        }
        (*file)->is_builtin = !is_last && (*file)->name.size > 16 &&
                              memcmp((*file)->name.data, "google/protobuf/", 16) == 0;
        err = eski_proto_parse_descriptor(*file, item.bytes);
        if (err == ESK_OK && !is_last && esk_map_get(&set->by_name, (*file)->name) == nullptr) {
            esk_map_put(&set->by_name, (*file)->name, *file);
        }
    }
    return err;
}

static enum esk_err add_text(struct eski_proto_set *set, struct esk_slice name,
                             struct esk_slice text, struct eski_proto_file **file) {
    size_t size = 0;
    text = esk_text_without_bom(text);
    const uint8_t *base64 = find_base64(set, text, &size);
    if (base64 == nullptr) {
        *file = eski_proto_add_file(set, name);
        return *file != nullptr ? eski_proto_parse_text(*file, text) : ESK_ERR_TOO_LARGE;
    }
    uint8_t *bytes = eski_proto_alloc(set, esk_base64_decoded_max(size) + 1);
    if (bytes == nullptr) {
        return ESK_ERR_TOO_LARGE;
    }
    if (!esk_base64_decode(esk_slice(base64, size), bytes, &size)) {
        return esk_fail(set->error, ESK_ERR_INVALID, "schema: neither a .proto file nor base64");
    }
    if (is_descriptor_set(esk_slice(bytes, size))) {
        return add_descriptor_set(set, name, esk_slice(bytes, size), file);
    }
    *file = eski_proto_add_file(set, name);
    return *file != nullptr ? eski_proto_parse_descriptor(*file, esk_slice(bytes, size))
                            : ESK_ERR_TOO_LARGE;
}

/* --- Resolving imports --- */

static enum esk_err find_import(struct eski_proto_set *set, struct eski_proto_import *import) {
    import->file = esk_map_get(&set->by_name, import->path);
    enum esk_err err = ESK_OK;
    for (size_t i = 0; import->file == nullptr && i < countof(builtin); i++) {
        if (esk_slice_equal(import->path, esk_slice_text(builtin[i].name))) {
            err = add_text(set, import->path, esk_slice_text(builtin[i].text), &import->file);
            if (err == ESK_OK) {
                import->file->is_builtin = true;
                esk_map_put(&set->by_name, import->path, import->file);
            }
            break;
        }
    }
    return err;
}

static enum esk_err load(struct eski_proto_set *set, const struct esk_schema_source *source) {
    enum esk_err err = ESK_OK;
    for (size_t i = 0; err == ESK_OK && i <= source->reference_count; i++) {
        bool is_main = i == source->reference_count;
        struct eski_proto_file *file = nullptr;
        struct esk_slice name = is_main ? esk_slice("", 0) : source->references[i].name;
        err = add_text(set, name, is_main ? source->text : source->references[i].text, &file);
        err = eski_wrap_reference(source, i, set->error, err);
        if (err == ESK_OK && is_main) {
            set->main = file;
        } else if (err == ESK_OK) {
            esk_map_put(&set->by_name, name, file);
        }
    }
    for (struct eski_proto_file *file = set->files; err == ESK_OK && file != nullptr;
         file = file->next) {
        for (struct eski_proto_import *import = file->imports; err == ESK_OK && import != nullptr;
             import = import->next) {
            err = find_import(set, import);
        }
    }
    return err;
}

enum esk_err eski_proto_init(struct eski_proto_set *set, const struct esk_schema_source *source,
                             bool is_lenient, struct esk_error *error) {
    size_t size = source->text.size;
    for (size_t i = 0; i < source->reference_count; i++) {
        size += source->references[i].text.size;
    }
    memset(set, 0, sizeof *set);
    set->error = error;
    set->is_lenient = is_lenient;
    set->files_end = &set->files;
    /* Normalizing copies the repeated options again. */
    esk_arena_init(&set->arena,
                   ARENA_BYTES_MIN + ARENA_FACTOR * size + 3 * ESKI_PROTO_REPEATED_BYTES_MAX);
    esk_buffer_init(&set->scratch);
    esk_map_init(&set->by_name);
    esk_map_init(&set->symbols);
    esk_map_init(&set->extensions);
    esk_map_init(&set->extension_names);
    esk_u64_map_init(&set->visibility_map);
    enum esk_err err = load(set, source);
    err = err ? err : eski_proto_name_all(set);
    err = err ? err : eski_proto_resolve_all(set);
    return err ? err : eski_proto_check_all(set);
}

void eski_proto_fini(struct eski_proto_set *set) {
    if (set->known != nullptr) {
        eski_proto_fini(set->known);
        free(set->known);
    }
    esk_map_fini(&set->by_name);
    esk_map_fini(&set->symbols);
    esk_map_fini(&set->extensions);
    esk_map_fini(&set->extension_names);
    esk_u64_map_fini(&set->visibility_map);
    esk_buffer_fini(&set->scratch);
    esk_arena_fini(&set->arena);
}
