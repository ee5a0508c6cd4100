# SPDX-License-Identifier: Apache-2.0
"""A second writer of docs/internals/tiered-storage.md. It made tests/golden/cold, and
makes the store of
a lost cluster with more objects than a test could upload."""
import base64
import struct

from harness.kafka import batch, crc32c, sized, varint

CLUSTER, TOPIC = b"\x11" * 16, b"\x22" * 16
CLAIM, EPOCH, TIME_MS, PAGE = 0xc1a1, 3, 1700000000000, 1024


def text(uuid):
    return base64.urlsafe_b64encode(uuid)[:22].decode()


def numbers(*values):
    return b"".join(map(varint, values))


def checked(magic, rest):
    return magic + struct.pack(">I", crc32c(rest)) + rest


def frame(payload, serial=0):
    return checked(b"ESKERCPY", struct.pack(">IQ", 1, serial) + payload)


def name_of(base, is_page=False):
    return CLUSTER + numbers(CLAIM, 2 * base + 1 + is_page, base, is_page)


def path_of(base, is_page=False):
    return f"{base:020}-{CLAIM:016x}-{2 * base + 1 + is_page:016x}.{('records', 'page')[is_page]}"


def item(base, count, batch_bytes, data, index=b"", is_page=False):
    """Of `count` objects with one record each."""
    return name_of(base, is_page) + numbers(
        base + count, batch_bytes, count, crc32c(data), len(data),
        0 if is_page else 384 + batch_bytes, len(index), crc32c(index), TIME_MS, TIME_MS,
        TIME_MS + base + count - 1, 0, EPOCH, EPOCH)


def record_batch(offset):
    return batch(f"{offset:09}", timestamp=TIME_MS + offset, base_offset=offset, leader_epoch=EPOCH,
                 producer_id=7, epoch=1, sequence=offset)


def make_object(offset, aborted=b""):
    """Its bytes, and its item."""
    records = record_batch(offset)
    head = struct.pack(">I16s16sQQqI4B", 1, CLUSTER, TOPIC, offset, offset + 1, TIME_MS,
                       0, 0, 0, 0, 1)
    index = struct.pack(">QIIq", offset + 1, len(records), crc32c(records), TIME_MS + offset)
    sections = [checked(b"ESKEROBJ", (head + b"t").ljust(372, b"\0")) + records, index,
                struct.pack(">iQ", EPOCH, offset), aborted,
                struct.pack(">QhiIQ", 7, 1, offset, 1, offset)]
    data = table = b""
    for kind, section in enumerate(sections, 1):
        table += struct.pack(">IIQQ", kind, crc32c(section), len(data), len(section))
        data += section
    data += table + struct.pack(">II", crc32c(table), len(sections))
    return data, item(offset, 1, len(records), data, index)


def make_page(base, items):
    data = frame(varint(len(items)) + b"".join(items))
    return data, item(base, len(items), len(items) * len(record_batch(0)), data, is_page=True)


def make_list(end, items, rest=b"\0\0\0"):
    """rest: names that were begun, marks, strays."""
    return (numbers(1, 0) + sized(b"") + numbers(9) + TOPIC
            + numbers(0, end, 0, 0, 0, 0, len(items)) + b"".join(items) + rest)


def make_catalogue(settings=b"retention_ms=-1\ntiered=true\n"):
    entries = [struct.pack(">BBQI16sH1sI", 6, 1, 17, 1, TOPIC, 1, b"t", len(settings)) + settings,
               struct.pack(">BBBI", 80, 1, 0, 16) + CLUSTER]
    return b"".join(struct.pack(">I", len(entry)) + entry for entry in entries)


def forge_store(store, count, written):
    """Topic t with `count` objects in its list; only those in `written` have any bytes."""
    top = store / text(CLUSTER)
    folder = top / "topics" / text(TOPIC) / "0"
    folder.mkdir(parents=True)
    (top / "claims").mkdir()
    (top / "claims" / f"{CLAIM:016x}").touch()
    (top / "catalogue.a").write_bytes(frame(make_catalogue(), TIME_MS))
    size = len(record_batch(0))
    items = [item(offset, 1, size, b"", b"?") for offset in range(count)]
    for offset in range(count):
        (folder / path_of(offset)).touch()
    for offset in written:
        data, items[offset] = make_object(offset)
        (folder / path_of(offset)).write_bytes(data)
    heads = []
    for base in range(0, count - PAGE + 1, PAGE):
        data, head = make_page(base, items[base:base + PAGE])
        (folder / path_of(base, True)).write_bytes(data)
        heads.append(head)
    (folder / "list.a").write_bytes(frame(make_list(count, heads + items[len(heads) * PAGE:])))
