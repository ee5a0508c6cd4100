# SPDX-License-Identifier: Apache-2.0
"""200 MB of JSON lines through the tool: produced by a key field, exported, imported; then the
broker with both topics is backed up and restored. Each beside a plain durable write of the lines.
"""
import json
import os
import subprocess
import sys
import time

from lib import Run


def main() -> int:
    title = "200 MB through produce, export, import, backup and restore"
    with Run(title, rounds=1) as run:
        line = json.dumps({"user": {"id": "%07d"}, "event": "checkout", "note": "x" * 139}) + "\n"
        data = "".join(line % i for i in range(20_000 if run.quick else 1_000_000)).encode()
        began = time.monotonic()
        with open(run.folder / "lines", "wb") as file:
            file.write(data)
            os.fsync(file)
        plain_s = time.monotonic() - began
        run.note(f"a plain write of {len(data) / 1e6:.0f} MB: {plain_s:.2f} s")
        broker = run.broker()
        broker.client().create_topic("t", 8)
        for command in ("esk produce t --json --key .user.id lines", "esk topic export t export",
                        "esk topic import copy export", "esk backup backup",
                        "esker --restore backup --data-dir restored"):
            program, *arguments = command.split()
            began = time.monotonic()
            subprocess.run([os.environ[f"{program.upper()}_BINARY"], *arguments], cwd=run.folder,
                           env={"ESK_SERVER": broker.url}, capture_output=True, check=True)
            seconds = time.monotonic() - began
            run.note(f"{command}: {seconds:.2f} s, {seconds / plain_s:.1f} times the plain write")
        run.stop(broker)
    return int(run.code)


if __name__ == "__main__":
    sys.exit(main())
