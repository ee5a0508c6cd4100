# SPDX-License-Identifier: Apache-2.0
"""Makes model/entries.h and model/entries.c from definitions/entries.toml."""
import tomllib

TYPES = {  # type -> (C type, reader, buffer appender)
    "u8": ("uint8_t", "esk_read_u8", "esk_buffer_u8"),
    "u32": ("uint32_t", "esk_read_u32", "esk_buffer_u32"),
    "u64": ("uint64_t", "esk_read_u64", "esk_buffer_u64"),
    "i64": ("int64_t", "esk_read_i64", "esk_buffer_u64"),
    "text": ("struct esk_slice", None, None),
    "bytes": ("struct esk_slice", None, None),
}
LENGTHS = {"text": "16", "bytes": "32"}  # bits of the length of what has one
NOTE = "/* SPDX-License-Identifier: Apache-2.0 */\n" \
       "/* Generated from definitions/entries.toml; do not edit. */\n"


def levels_of(kind: dict) -> list[int]:
    """Returns the feature level of each version, which is 0 if it has no gate."""
    level = kind.get("level", [0] * kind["version"])
    return level if isinstance(level, list) else [level]


def written_version(kind: dict) -> str:
    """Returns a C expression for the newest version of the lowest level that holds the change."""
    levels = levels_of(kind)
    expression = str(levels.count(levels[0]))
    for field, type_, *later in kind["fields"]:
        if later and levels[later[0] - 1] > levels[0]:
            differs = ".size > 0" if type_ in LENGTHS else f" != {later[1]}"
            expression = f"change->{kind['name']}.{field}{differs} ? {later[0]} : {expression}"
    return expression


def structs(family, kind):
    name = f"esk_{family['name']}_{kind['name']}"
    lines = [f"/* {kind['about']} */", f"struct {name} {{"]
    lines += [f"    {TYPES[type_][0]} {field};" for field, type_, *_ in kind["fields"]]
    lines += ["};", ""]
    return lines


def part_labels(family):
    """`case ESK_CATALOGUE_OF_KEYS:` stands for all kinds of a part, and NOT_OF for the others."""
    upper, kinds, lines = f"ESK_{family['name'].upper()}", family["entry_kind"], []
    for part in dict.fromkeys(kind["part"] for kind in kinds if "part" in kind):
        for word, is_inside in ("OF", True), ("NOT_OF", False):
            labels = ": \\\n    case ".join(f"{upper}_{kind['name'].upper()}" for kind in kinds
                                            if (kind["part"] == part) == is_inside)
            lines += [f"#define {upper}_{word}_{part.upper()} {labels}", ""]
    return lines


def header(families):
    newest = max(kind["version"] for family in families for kind in family["entry_kind"])
    out = [NOTE + "#pragma once", "",
           '#include "base/error.h"', '#include "base/memory.h"', "",
           "/* The columns of a kind. All are 0 for a number that no kind has. */",
           "struct esk_kind_rules {", "    const char *name;",
           f"    uint8_t levels[{newest + 1}]; /* The feature level of each version. */",
           "    bool is_restored;", "};", ""]
    for family in families:
        prefix = f"esk_{family['name']}"
        upper = f"ESK_{family['name'].upper()}"
        out += [f"enum {prefix}_kind : uint8_t {{"]
        out += [f"    {upper}_{k['name'].upper()} = {k['kind']}," for k in family["entry_kind"]]
        out += ["};", f"extern const struct esk_kind_rules {prefix}_kinds[256];", ""]
        out += part_labels(family)
        for kind in family["entry_kind"]:
            out += structs(family, kind)
        out += ["/* A decoded payload; texts and bytes borrow from it. */",
                f"struct {prefix}_change {{", f"    enum {prefix}_kind kind;", "    union {"]
        out += [f"        struct {prefix}_{k['name']} {k['name']};" for k in family["entry_kind"]]
        out += ["    };", "};", "",
                "/* Returns the version in which the change is encoded. */",
                f"uint8_t {prefix}_entry_version(const struct {prefix}_change *change);",
                "/* Appends the payload. Texts are at most 65535 bytes, bytes at most 4 GiB. */",
                f"void {prefix}_encode(struct esk_buffer *out,",
                f"                     const struct {prefix}_change *change);",
                "/* ESK_ERR_VERSION: a kind or version of a newer program. ESK_ERR_CORRUPT:",
                " * the bytes do not match the kind. */",
                f"enum esk_err {prefix}_decode(struct esk_slice payload, "
                f"struct {prefix}_change *change,\n    struct esk_error *error);", ""]
    return "\n".join(out)


def encode_case(family, kind):
    upper = f"ESK_{family['name'].upper()}_{kind['name'].upper()}"
    lines = [f"    case {upper}:"]
    for field, type_, *later in kind["fields"]:
        if later:
            lines += [f"        if (version < {later[0]}) {{", "            break;", "        }"]
        value = f"change->{kind['name']}.{field}"
        if type_ in LENGTHS:
            bits = LENGTHS[type_]
            lines += [f"        esk_buffer_u{bits}(out, (uint{bits}_t){value}.size);",
                      f"        esk_buffer_append(out, {value}.data, {value}.size);"]
        else:
            cast = "(uint64_t)" if type_ == "i64" else ""
            lines += [f"        {TYPES[type_][2]}(out, {cast}{value});"]
    return lines + ["        break;"]


def decode_case(family, kind):
    upper = f"ESK_{family['name'].upper()}_{kind['name'].upper()}"
    lines = [f"    case {upper}:",
             f"        known = version >= 1 && version <= {kind['version']};"]
    for field, type_, *later in kind["fields"]:
        value = f"change->{kind['name']}.{field}"
        if type_ in LENGTHS:
            read = f"esk_read_bytes(&reader, esk_read_u{LENGTHS[type_]}(&reader))"
            default = "(struct esk_slice){0}"
        else:
            read = f"{TYPES[type_][1]}(&reader)"
            default = later[1] if later else None
        if later:
            read = f"version >= {later[0]} ? {read} : {default}"
        lines += [f"        {value} = {read};"]
    return lines + ["        break;"]


def source(families):
    out = [NOTE + '#include "model/entries.h"', ""]
    for family in families:
        prefix = f"esk_{family['name']}"
        out += [f"const struct esk_kind_rules {prefix}_kinds[256] = {{"]
        out += [f'    [{k["kind"]}] = {{"{k["name"]}", {{0, {str(levels_of(k))[1:-1]}}}, '
                f'{int(k["restored"])}}},' for k in family["entry_kind"]]
        out += ["};", "",
                f"uint8_t {prefix}_entry_version(const struct {prefix}_change *change) {{",
                "    switch ((int)change->kind) {"]
        out += [f"    case {k['kind']}:\n        return {written_version(k)};"
                for k in family["entry_kind"] if k["version"] > 1]
        out += ["    default:", "        return 1;", "    }"]
        out += ["}", "", f"void {prefix}_encode(struct esk_buffer *out,",
                f"                     const struct {prefix}_change *change) {{",
                f"    const uint8_t version = {prefix}_entry_version(change);",
                "    esk_buffer_u8(out, (uint8_t)change->kind);",
                "    esk_buffer_u8(out, version);", "    switch (change->kind) {"]
        for kind in family["entry_kind"]:
            out += encode_case(family, kind)
        out += ["    }", "}", "",
                f"enum esk_err {prefix}_decode(struct esk_slice payload,",
                f"    struct {prefix}_change *change, struct esk_error *error) {{",
                "    struct esk_reader reader = esk_reader(payload);",
                f"    enum {prefix}_kind kind = esk_read_u8(&reader);",
                "    uint8_t version = esk_read_u8(&reader);",
                "    bool known = false;",
                "    change->kind = kind;",
                "    switch (kind) {"]
        for kind in family["entry_kind"]:
            out += decode_case(family, kind)
        out += ["    default:", "        break;", "    }", "    if (payload.size >= 2 && !known) {",
                "        return esk_fail(error, ESK_ERR_VERSION,",
                f'            "{family["name"]} entry of unknown kind %u, version %u",',
                "            kind, version);", "    }",
                "    if (reader.failed || esk_reader_left(&reader) != 0) {",
                "        return esk_fail(error, ESK_ERR_CORRUPT,",
                f'            "{family["name"]} entry of kind %u has %zu bytes",',
                "            kind, payload.size);",
                "    }", "    return ESK_OK;", "}", ""]
    return "\n".join(out)


def check(families):
    """A version is the newest of its fields; those of a later version come last."""
    for family in families:
        for kind in family["entry_kind"]:
            for column in ["restored"] + ["part"] * (family["name"] == "catalogue"):
                if column not in kind:
                    raise ValueError(f"{kind['name']}: the kind needs the column `{column}`")
            levels = levels_of(kind)
            if len(levels) != kind["version"] or levels != sorted(levels):
                raise ValueError(f"{kind['name']}: `level` must list the level of each version")
            since = [later[0] if later else 1 for _, _, *later in kind["fields"]]
            if since != sorted(since) or max(since + [1]) > kind["version"]:
                raise ValueError(f"{kind['name']}: the fields of later versions come last, and "
                                 "its version is the newest")


def generate(root):
    families = tomllib.loads((root / "definitions/entries.toml").read_text("utf-8"))["family"]
    check(families)
    return {"model/entries.h": header(families), "model/entries.c": source(families)}
