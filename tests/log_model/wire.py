# SPDX-License-Identifier: Apache-2.0
"""Kafka's record batches and message sets in every codec. Checksums and compression come from the
system's C libraries, because Python is too slow for megabytes."""

import collections
import contextlib
import ctypes
import ctypes.util
import gzip
import io
import mmap
import struct
import threading
import zlib

from harness import compression
from harness.kafka import BATCH_HEAD, batches, read_sized, read_varint, sized, unpack, varint

CODECS = ("uncompressed", "gzip", "snappy", "lz4", "zstd")
TRANSACTIONAL, CONTROL = 0x10, 0x20
UNKNOWN = "not shown"  # Stands for a field that a protocol lacks.
Seen = collections.namedtuple("Seen", "offset timestamp key value headers")

ISAL, SNAPPY, LZ4, ZSTD = (ctypes.CDLL(ctypes.util.find_library(name))
                           for name in ("isal", "snappy", "lz4", "zstd"))
SCRATCH = (ctypes.c_char * (80 << 20)).from_buffer(mmap.mmap(-1, 80 << 20))
SCRATCH_LOCK = threading.Lock()
Size = ctypes.c_size_t


def crc32c(data):
    return ~ISAL.crc32_iscsi(data, len(data), -1) & 0xFFFFFFFF


@contextlib.contextmanager
def owning_scratch():
    with SCRATCH_LOCK:
        yield


def scratch(size):
    assert 0 <= size <= len(SCRATCH), "the codec failed"
    return ctypes.string_at(SCRATCH, size)


def snappy(function, data):
    size = Size(len(SCRATCH))
    assert function(data, Size(len(data)), SCRATCH, ctypes.byref(size)) == 0
    return scratch(size.value)


@owning_scratch()
def compress(codec, data):
    sizes = SCRATCH, Size(len(SCRATCH)), data, Size(len(data))
    match codec:
        case compression.GZIP:
            return gzip.compress(data, 1, mtime=0)
        case compression.SNAPPY:
            return snappy(SNAPPY.snappy_compress, data)
        case compression.LZ4:  # Its blocks are linked, so the broker compresses it again.
            return scratch(LZ4.LZ4F_compressFrame(*sizes, None))
        case compression.ZSTD:
            return scratch(ZSTD.ZSTD_compress(*sizes, 1))
    return data


def decompress_snappy(data):
    if not data.startswith(b"\x82SNAPPY"):
        return snappy(SNAPPY.snappy_uncompress, data)
    stream, blocks = io.BytesIO(data[16:]), []
    while size := int.from_bytes(stream.read(4)):
        blocks.append(snappy(SNAPPY.snappy_uncompress, stream.read(size)))
    return b"".join(blocks)


def decompress_lz4(data):
    context, size = ctypes.c_void_p(), Size(len(SCRATCH))
    LZ4.LZ4F_createDecompressionContext(ctypes.byref(context), 100)
    left = LZ4.LZ4F_decompress(context, SCRATCH, ctypes.byref(size), data,
                               ctypes.byref(Size(len(data))), None)
    LZ4.LZ4F_freeDecompressionContext(context)
    assert left == 0
    return scratch(size.value)


@owning_scratch()
def decompress(codec, data):
    match codec:
        case compression.GZIP:
            return gzip.decompress(data)
        case compression.SNAPPY:
            return decompress_snappy(data)
        case compression.LZ4:
            return decompress_lz4(data)
        case compression.ZSTD:
            return scratch(ZSTD.ZSTD_decompress(SCRATCH, Size(len(SCRATCH)), data, Size(len(data))))
    return data


def encode_batch(records, attributes, producer_id=-1, epoch=-1, sequence=-1):
    first = records[0].timestamp
    body = compress(attributes & 7, b"".join(
        sized(b"".join([b"\0", varint(record.timestamp - first), varint(delta), sized(record.key),
                        sized(record.value), varint(len(record.headers)),
                        *(sized(name) + sized(value) for name, value in record.headers)]))
        for delta, record in enumerate(records)))
    head = struct.pack(BATCH_HEAD, 0, 49 + len(body), -1, 2, 0, attributes, len(records) - 1, first,
                       max(record.timestamp for record in records), producer_id, epoch, sequence,
                       len(records))
    covered = head[21:] + body
    return head[:17] + struct.pack(">I", crc32c(covered)) + covered


def decode_batches(data):
    """Yields the header of each batch with its end offset, and checks the CRC."""
    for head in batches(data):
        assert head["crc"] == crc32c(head["bytes"][21:]), f"wrong CRC at {head['base_offset']}"
        yield head | {"end": head["base_offset"] + head["last_delta"] + 1}


def decode_records(head):
    stream = io.BytesIO(decompress(head["attributes"] & 7, head["bytes"][61:]))
    records = []
    for _ in range(head["count"]):
        read_varint(stream)
        stream.read(1)
        timestamp = head["timestamp"] + read_varint(stream)
        records.append(Seen(
            head["base_offset"] + read_varint(stream), timestamp, read_sized(stream),
            read_sized(stream),
            [(read_sized(stream), read_sized(stream)) for _ in range(read_varint(stream))]))
    assert not stream.read(1)
    return records


def encode_messages(records):
    """Returns a message set of format 1."""
    def field(data):
        return struct.pack(">i", -1 if data is None else len(data)) + (data or b"")

    bodies = (struct.pack(">bbq", 1, 0, record.timestamp) + field(record.key) + field(record.value)
              for record in records)
    return b"".join(struct.pack(">qiI", offset, 4 + len(body), zlib.crc32(body)) + body
                    for offset, body in enumerate(bodies))


def decode_messages(data):
    def field(stream):
        [size] = unpack(">i", stream)
        return None if size < 0 else stream.read(size)

    stream, records = io.BytesIO(data), []
    while stream.tell() < len(data):
        offset, size, crc = unpack(">qiI", stream)
        body = stream.read(size - 4)
        assert zlib.crc32(body) == crc, f"wrong CRC at {offset}"
        message = io.BytesIO(body[2:])
        timestamp = unpack(">q", message)[0] if body[0] == 1 else UNKNOWN
        records.append(Seen(offset, timestamp, field(message), field(message), UNKNOWN))
    return records
