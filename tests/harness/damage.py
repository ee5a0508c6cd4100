# SPDX-License-Identifier: Apache-2.0
"""Ways in which a stopped broker's data folder loses data, and waits for what notices them."""
import contextlib
import shutil
import struct
import subprocess

from harness.waiting import attempts

BLOCK = 4096


def frames(path):
    """(position, size, sequence) of each frame of a journal file."""
    found = []
    with path.open("rb") as file:
        position = BLOCK
        while True:
            file.seek(position)
            head = file.read(56)
            if len(head) < 56 or head[:4] != b"ESKF" or head[24:32].hex() != path.stem:
                return found
            size, sequence = struct.unpack(">I", head[8:12])[0], struct.unpack(">Q", head[48:])[0]
            found.append((position, size, sequence))
            position += size


def journal_files(folder):
    """Those that have frames, the oldest first."""
    found = []
    for path in sorted(folder.glob("*.journal")):
        with contextlib.suppress(FileNotFoundError):  # a running broker has released it
            found += [path] if frames(path) else []
    return found


def wait_for_evidence(broker):
    """Until the evidence file of each journal covers the frames that there are now."""
    for folder in (broker.data_dir / "journal").iterdir():
        last = frames(journal_files(folder)[-1])[-1][2]
        for _ in attempts():
            if int.from_bytes((folder / "evidence").read_bytes()[16:24], "big") >= last:
                break


def counters(broker):
    """The node's own counter, and what it remembers of its peers' by node."""
    data = (broker.data_dir / "esker.node").read_bytes()
    peers = struct.iter_unpack(">IQQ", data[192:472])
    return int.from_bytes(data[72:80], "big"), {node: value for node, _, value in peers if node}


def place_of(folder, text):
    """The first journal file with that text, and where the frame that has it begins."""
    for path in journal_files(folder):
        found = frames(path)
        with path.open("rb") as file:
            at = file.read(found[-1][0] + found[-1][1]).find(text.encode())
        if at >= 0:
            return path, max(position for position, _, _ in found if position <= at)
    raise AssertionError(f"no journal in {folder} has {text}")


def later_files(path):
    return [other for other in journal_files(path.parent) if other >= path]


def truncate(path, position):
    for each in later_files(path):
        with each.open("r+b") as file:
            file.truncate(position if each == path else BLOCK)


def zero_tail(path, position):
    sizes = {each: each.stat().st_size for each in later_files(path)}
    truncate(path, position)
    for each, size in sizes.items():
        with each.open("r+b") as file:
            file.truncate(size)


def delete_newest(path, _position):
    for each in path.parent.glob("*.journal"):
        if each >= path:
            each.unlink()


def flip(path, position):
    with path.open("r+b") as file:
        file.seek(position)
        byte = file.read(1)[0]
        file.seek(position)
        file.write(bytes([byte ^ 0x10]))


def flip_in_frame(path, position):
    flip(path, position + 80)


def delete_journal(path, _position):
    shutil.rmtree(path.parent)


def copy_folder(source, target):
    subprocess.run(["cp", "-a", "--sparse=always", source, target], check=True)


def put_back(copy, broker):
    shutil.rmtree(broker.data_dir)
    copy.rename(broker.data_dir)
