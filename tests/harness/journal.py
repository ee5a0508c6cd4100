# SPDX-License-Identifier: Apache-2.0
"""Reads the compressed frames of journal files (docs/internals/format-journal.md)."""
import ctypes
import pathlib
import re
import struct
from collections.abc import Iterator

BLOCK = 4096
HEADER_BYTES = 72
CONTENT_BYTES_MAX = 2 << 20
COMPRESSED = 1


def decompress(data: bytes) -> bytes:
    """Returns no bytes if the data is damaged."""
    function = ctypes.CDLL("libzstd.so.1").ZSTD_decompress
    function.restype = ctypes.c_ssize_t
    output = ctypes.create_string_buffer(CONTENT_BYTES_MAX)
    size = function(output, ctypes.c_size_t(len(output)), data, ctypes.c_size_t(len(data)))
    return ctypes.string_at(output, max(size, 0))


def compressed_frames(data: bytes) -> Iterator[tuple[int, bytes]]:
    """Yields each frame's position and records, also for the stale frames of a reused file."""
    for position in (match.start() for match in re.finditer(b"ESKF", data)):
        if position % BLOCK == 0 and position + HEADER_BYTES <= len(data):
            used, flags = struct.unpack_from(">II", data, position + 12)
            if flags == COMPRESSED:
                yield position, decompress(data[position + HEADER_BYTES:position + used])


def searchable_bytes(path: pathlib.Path) -> bytes:
    """Returns the file's bytes, followed by the records of any compressed frames in it."""
    data = path.read_bytes()
    return b"".join([data, *(records for _, records in compressed_frames(data))])
