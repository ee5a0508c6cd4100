/* SPDX-License-Identifier: Apache-2.0 */
/* The in-memory model of .proto files, which is the same for text and for descriptors: messages,
 * fields, enums, services, options and reserved ranges. A set is a file with its imports. */
#pragma once

#include "base/map.h"
#include "schema/schema_private.h"

#define ESKI_PROTO_NUMBER_MAX 536870911 /* The largest field number, 2^29-1. */
#define ESKI_PROTO_DEPTH_MAX 64         /* The limit on message nesting. */
#define ESKI_PROTO_NAME_BYTES_MAX 1024
/* The most oneofs and reserved entries in one message. Both lists are searched linearly, so they
 * need limits. */
#define ESKI_PROTO_ONEOFS_MAX 2000
#define ESKI_PROTO_RESERVED_MAX 2000

/* The values are those of FieldDescriptorProto.Type, except for ESKI_PROTO_NAMED and
 * ESKI_PROTO_MAP. */
enum eski_proto_kind {
    ESKI_PROTO_DOUBLE = 1,
    ESKI_PROTO_FLOAT,
    ESKI_PROTO_INT64,
    ESKI_PROTO_UINT64,
    ESKI_PROTO_INT32,
    ESKI_PROTO_FIXED64,
    ESKI_PROTO_FIXED32,
    ESKI_PROTO_BOOL,
    ESKI_PROTO_STRING,
    ESKI_PROTO_GROUP, /* Also a message with delimited encoding. */
    ESKI_PROTO_MESSAGE,
    ESKI_PROTO_BYTES,
    ESKI_PROTO_UINT32,
    ESKI_PROTO_ENUM,
    ESKI_PROTO_SFIXED32,
    ESKI_PROTO_SFIXED64,
    ESKI_PROTO_SINT32,
    ESKI_PROTO_SINT64,
    ESKI_PROTO_NAMED, /* A type from a file that was not supplied; only its name is known. */
    ESKI_PROTO_MAP,
};

/* The values are those of the Edition enum in descriptor.proto. */
enum eski_proto_edition {
    ESKI_PROTO_2 = 998,
    ESKI_PROTO_3 = 999,
    ESKI_PROTO_2023 = 1000,
    ESKI_PROTO_2024 = 1001,
};

enum eski_proto_label { ESKI_PROTO_SINGULAR = 1, ESKI_PROTO_REQUIRED, ESKI_PROTO_REPEATED };

/* One field of a message in protobuf's wire format. */
struct eski_proto_item {
    uint64_t number;
    unsigned wire;          /* The wire type. */
    uint64_t value;         /* The value of a varint. */
    struct esk_slice bytes; /* The content of any other wire type. */
};

/* An option, `name = value`. The standard options of descriptor.proto have the same form whether
 * they come from text or a descriptor. A value is a quoted string, a word or a number. */
struct eski_proto_option {
    struct eski_proto_option *next;
    struct esk_slice name, value;
    struct esk_slice encoded; /* The field of the options message, if it came from a descriptor. */
};

struct eski_proto_type {
    enum eski_proto_kind kind;
    struct esk_slice name;                    /* As written, or the full name once resolved. */
    const struct eski_proto_message *message; /* nullptr if not a message or not supplied. */
    const struct eski_proto_enum *enumeration;
};

struct eski_proto_field {
    struct eski_proto_field *next;
    struct esk_slice name;
    uint32_t number;
    enum eski_proto_label label;
    bool is_optional; /* Declared with the keyword `optional`, as in proto3. */
    bool is_implicit; /* Has implicit presence: a zero value is not encoded. */
    struct eski_proto_type type;
    struct eski_proto_type key, value;      /* Only for a map. */
    const struct eski_proto_message *entry; /* The entry message that a map declared, or nullptr. */
    struct eski_proto_type extendee;        /* Only for an extension. */
    const struct eski_proto_message *scope; /* The scope in which an extension is defined. */
    const struct eski_proto_oneof *oneof;
    struct eski_proto_option *options; /* Includes `default` and `json_name`. */
};

struct eski_proto_oneof {
    struct eski_proto_oneof *next;
    bool is_synthetic; /* A descriptor declares it for a proto3 `optional` field. */
    struct esk_slice name;
    struct eski_proto_option *options;
};

struct eski_proto_reserved {
    struct eski_proto_reserved *next;
    /* A reserved name. If it is empty, the numbers from `first` to `last`, inclusive, are meant. */
    struct esk_slice name;
    int64_t first, last;
    bool is_for_extensions;
    /* Not part of the schema's identity, because generated code omits them. */
    struct eski_proto_option *options;
};

struct eski_proto_value { /* An enum value, or a service method. */
    struct eski_proto_value *next;
    struct esk_slice name;
    int64_t number;
    struct esk_slice input, output;
    bool streams_in, streams_out;
    struct eski_proto_option *options;
};

struct eski_proto_enum { /* An enum, or a service. */
    struct eski_proto_enum *next;
    struct esk_slice name, full_name;
    struct esk_slice visibility;
    bool is_closed; /* The enum accepts only its declared values. */
    struct eski_proto_value *values, **values_end;
    struct eski_proto_reserved *reserved;
    struct eski_proto_option *options;
};

/* A message, or the unnamed top-level scope of a file. */
struct eski_proto_message {
    struct eski_proto_message *next; /* The next message of the same parent. */
    struct eski_proto_message *parent;
    struct eski_proto_file *file;
    struct esk_slice name, full_name;
    struct esk_slice path; /* The full name without the package, such as "Outer.Inner". */
    struct esk_slice visibility;
    struct eski_proto_message *messages, **messages_end;
    struct eski_proto_enum *enums, **enums_end;
    struct eski_proto_field *fields, **fields_end;
    struct eski_proto_field *extensions, **extensions_end;
    struct eski_proto_oneof *oneofs, **oneofs_end;
    struct eski_proto_reserved *reserved;
    struct eski_proto_option *options;
    unsigned oneof_count, reserved_count;
    bool is_map_entry;       /* The message has the option map_entry, and represents a map. */
    struct esk_slice source; /* The definition in a .proto text; for a group, only its body. */
};

struct eski_proto_import {
    struct eski_proto_import *next;
    struct esk_slice path;
    struct esk_slice modifier;    /* "public", "weak", "option" or empty */
    struct eski_proto_file *file; /* nullptr if the file was not supplied. */
};

struct eski_proto_file {
    struct eski_proto_set *set;
    struct eski_proto_file *next;
    struct esk_slice name; /* The path by which other files import this file. */
    struct esk_slice package;
    enum eski_proto_edition edition;
    struct eski_proto_message top;
    struct eski_proto_enum *services, **services_end;
    struct eski_proto_import *imports, **imports_end;
    uint32_t index;
    bool is_builtin;    /* The file ships with protobuf and was not supplied as a reference. */
    bool lacks_imports; /* An import, or a public import of an import, was not supplied. */
};

struct eski_proto_set {
    struct esk_arena arena;
    struct esk_error *error;
    struct eski_proto_file *files, **files_end;
    struct eski_proto_file *main;
    uint32_t file_count;
    struct esk_map by_name;         /* file name -> file */
    struct esk_map symbols;         /* full name -> struct symbol (resolve.c) */
    struct esk_map extensions;      /* number and full name of the extended message -> field */
    struct esk_map extension_names; /* full name -> field */
    /* The pairs of files in which the first file can use the definitions of the second. */
    struct esk_u64_map visibility_map;
    struct eski_proto_set *known; /* The built-in types, once an option has needed them. Owned. */
    struct esk_buffer scratch;    /* Holds lookup keys. */
    uint64_t work;         /* The bytes of names built for lookups, counted to limit the work. */
    uint64_t repeated;     /* The bytes that eski_proto_may_repeat has granted. */
    uint64_t option_steps; /* The work for options; see eski_proto_spend. */
    struct esk_slice missing_type; /* A type of the main file that no supplied file defines. */
    bool is_lenient;       /* See esk_schema_identify. Unknown types are compared by name. */
    bool needs_descriptor; /* The types of descriptor.proto are large, and few schemas use them. */
};

/* Parses .proto text or a descriptor with its references, resolves types and validates the result.
 * Call eski_proto_fini even if this fails. The source texts must stay valid until then. */
enum esk_err eski_proto_init(struct eski_proto_set *set, const struct esk_schema_source *source,
                             bool is_lenient, struct esk_error *error);
void eski_proto_fini(struct eski_proto_set *set);

/* Returns the message with this path in a package, or nullptr. */
const struct eski_proto_message *eski_proto_message_of(const struct eski_proto_set *set,
                                                       struct esk_slice package,
                                                       struct esk_slice path);
/* Resolves the type by its full name, whichever file defines it. Leaves an unknown type as it is.
 */
void eski_proto_find_type(const struct eski_proto_set *set, struct eski_proto_type *type);
/* Returns the extension of the message `full_name` with this field number, or nullptr. */
const struct eski_proto_field *eski_proto_extension(const struct eski_proto_set *set,
                                                    struct esk_slice full_name, uint32_t number);
/* Appends the canonical form of one file. */
void eski_proto_write(const struct eski_proto_file *file, struct esk_buffer *out);
