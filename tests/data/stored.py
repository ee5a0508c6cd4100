# SPDX-License-Identifier: Apache-2.0
"""What tests/data/VERSION/ holds, for the script that makes it and the test that opens it.

folder.tar.xz is a data folder as a broker of that version left it when it was killed. answers.json:

  options   what the broker was started with
  keys      name: secret of the API keys, one of them revoked
  answers   "KEY PATH": what the owner of that key got for it right before the kill
  requests  what was asked after another start, in order: key, method, path, body, and the status
            and answer that came
"""
import functools
import hashlib
import json
import pathlib
import subprocess
import tarfile
import tempfile
from typing import Any

import pytest

from harness import Answer, HttpClient
from harness.clock import set_clock

TEXT_MAX = 100  # characters; of a longer one its hash is kept

YEAR_S = 365 * 86400
# The ages, in years, at which the tests open stored data.
AGES = [pytest.param(0, id="new"), pytest.param(10, id="ten_years_old", marks=pytest.mark.slow)]

# Numbers that go up while a broker runs, and how much too low a start may show them.
RISING = {"term": 0, "last_index": 0, "commit_index": 0, "applied_index": 0, "match_index": 0,
          "last_used_ms": 3_600_000}
UNSET_SEGMENT_MS = (604_800_000, 86_400_000)  # The second is that of a tiered topic.


@functools.cache
def extracted(path: pathlib.Path) -> tuple[tempfile.TemporaryDirectory[str], float]:
    """Returns a folder with the archive's files, and the time of the newest. The journals' zeros
    become holes, so that each case's copy is cheap."""
    folder = tempfile.TemporaryDirectory(prefix="esker-stored-")
    with tempfile.TemporaryDirectory() as whole, tarfile.open(path) as archive:
        archive.extractall(whole)
        subprocess.run(["cp", "-aT", "--sparse=always", whole, folder.name], check=True)
        return folder, max(member.mtime for member in archive)


class Stored:
    """One version's folder."""

    def __init__(self, folder: pathlib.Path) -> None:
        self.archive = folder / "folder.tar.xz"
        self.path = folder / "answers.json"

    def load(self) -> dict[str, Any]:
        return json.loads(self.path.read_text(encoding="utf-8"))

    def save(self, content: dict[str, Any]) -> None:
        """One answer a line, so that a change of the file can be read."""
        parts = []
        for name, part in content.items():
            if isinstance(part, dict):
                lines = [f"{json.dumps(key)}: {json.dumps(value)}" for key, value in part.items()]
                parts.append(f"{json.dumps(name)}: {{\n" + ",\n".join(lines) + "\n}")
            else:
                lines = [json.dumps(value) for value in part]
                parts.append(f"{json.dumps(name)}: [\n" + ",\n".join(lines) + "\n]")
        self.path.write_text("{\n" + ",\n".join(parts) + "\n}\n", encoding="utf-8")

    def unpack(self, to: pathlib.Path, monkeypatch: pytest.MonkeyPatch, years: int = 0) -> None:
        """Also sets the clock of the test's programs to `years` after the data was stored, so that
        no result depends on today's date."""
        folder, stored_at_s = extracted(self.archive)
        to.mkdir(parents=True, exist_ok=True)
        subprocess.run(["cp", "-a", *pathlib.Path(folder.name).iterdir(), to], check=True)
        set_clock(monkeypatch, stored_at_s + 60 + years * YEAR_S)


def shortened(value: Any) -> Any:
    """The answer with long texts as their hashes."""
    if isinstance(value, dict):
        return {name: shortened(each) for name, each in value.items()}
    if isinstance(value, list):
        return [shortened(each) for each in value]
    if isinstance(value, str) and len(value) > TEXT_MAX:
        digest = hashlib.sha256(value.encode()).hexdigest()[:32]
        return f"{len(value)} characters, SHA-256 {digest}"
    return value


def ask(client: HttpClient, path: str) -> Any:
    answer = client.get(path)
    assert answer.status == 200, (path, answer)
    return shortened(answer.json)


def send(client: HttpClient, request: dict[str, Any]) -> Answer:
    return client.request(request["method"], request["path"], request.get("body"))


def differences(then: Any, now: Any, place: str = "") -> list[str]:
    """Where an answer lacks what it had then; fields that came later are fine."""
    if isinstance(then, dict) and isinstance(now, dict):
        found = []
        for name, value in then.items():
            if name not in now and name == "last_used_ms":
                continue  # A key's first use is stored with a delay, so the kill may have lost it.
            if name not in now:
                found.append(f"{place}.{name} is gone")
            elif name == "segment_ms" and value == 3_600_000 and now[name] in UNSET_SEGMENT_MS:
                continue  # Up to 0.11, a topic without this setting showed an hour.
            elif (name == "retention_ms" and "/cluster/defaults" in place
                  and (value, now[name]) == (604_800_000, None)):
                continue  # Up to 0.11, a cluster without this default showed a week.
            elif name in RISING:
                if now[name] < value - RISING[name]:
                    found.append(f"{place}.{name} was {value}, is only {now[name]}")
            else:
                found += differences(value, now[name], f"{place}.{name}")
        return found
    if isinstance(then, list) and isinstance(now, list) and len(then) == len(now):
        return [each for number, (old, new) in enumerate(zip(then, now, strict=True))
                for each in differences(old, new, f"{place}[{number}]")]
    return [] if then == now and type(then) is type(now) else [f"{place} was {then}, is {now}"]
