# SPDX-License-Identifier: Apache-2.0
"""Finds a rare word in 5 GB of JSON records with `esk search`, and in turn with `kcat | grep`.

The records have about 500 bytes, lie uncompressed in 8 partitions, and are in the page cache. Both
programs must print the same records.
"""
import json
import os
import random
import shlex
import subprocess
import sys
import time

from lib import Run, median

WORD = "Zimmermann"
BLOCK_RECORDS = 20_000  # The topic repeats one block, in which one record has the word.
# With its defaults, librdkafka pauses for a second whenever its queue is full.
KCAT_OPTIONS = ("-X queued.min.messages=10000000 -X queued.max.messages.kbytes=1000000 "
                "-X fetch.wait.max.ms=10")


def make_block() -> bytes:
    draw = random.Random(1)
    words = ["".join(draw.choices("abcdefghilmnorstu", k=draw.randint(3, 9))) for _ in range(5000)]
    records = [{
        "order": draw.randrange(10**9),
        "customer": {"name": WORD if number == 0 else draw.choice(words).title(),
                     "city": draw.choice(["Zürich", "Bern", "Köln", "Lyon"])},
        "status": draw.choice(["paid", "open", "sent"]),
        "items": [{"sku": draw.choice(words), "count": draw.randint(1, 9),
                   "price": draw.randrange(10**4) / 100} for _ in range(4)],
        "note": " ".join(draw.choices(words, k=28)),
    } for number in range(BLOCK_RECORDS)]
    return "".join(json.dumps(record) + "\n" for record in records).encode()


def fill(esk: list[str], block: bytes, count: int) -> None:
    with subprocess.Popen([*esk, "produce", "orders"], stdin=subprocess.PIPE,
                          stdout=subprocess.DEVNULL) as producer:
        assert producer.stdin is not None
        for _ in range(count):
            producer.stdin.write(block)
    if producer.returncode != 0:
        raise SystemExit(f"esk produce exited with {producer.returncode}")


def main() -> int:
    with Run("a search in JSON records", add_options=lambda parser: parser.add_argument(
            "--megabytes", type=int, default=5000, help="the size of the records")) as run:
        block = make_block()
        blocks = 2 if run.quick else max(1, round(run.arguments.megabytes * 1e6 / len(block)))
        megabytes = blocks * len(block) / 1e6
        broker = run.broker()
        broker.client().create_topic("orders", 8, retention_bytes=-1)
        esk = [os.environ["ESK_BINARY"], "--server", broker.url]
        fill(esk, block, blocks)
        commands = {
            "esk search": shlex.join([*esk, "search", "orders", "--contains", WORD]),
            "kcat | grep": f"kcat -b {broker.door('kafka')} -C -t orders -e -q {KCAT_OPTIONS}"
                           f" | LC_ALL=C grep -F {WORD}",
        }
        rates: dict[str, list[float]] = {name: [] for name in commands}
        for number in range(run.rounds + 1):
            # The first search only fills the page cache.
            for name in list(commands)[:1 if number == 0 else None]:
                began = time.monotonic()
                found = subprocess.run(commands[name], shell=True, capture_output=True, check=True)
                if number > 0:
                    rates[name].append(megabytes / (time.monotonic() - began))
                if found.stdout != block[:block.index(b"\n") + 1] * blocks:
                    run.fail(f"{name} did not print the {blocks} matching records")
        for name, each in rates.items():
            run.note(f"{name}: {median(each):,.0f} MB/s, "
                     f"from {min(each):,.0f} to {max(each):,.0f} in {len(each)} rounds")
        ours, theirs = rates.values()
        run.headline(f"`esk search` in {megabytes / 1000:.1f} GB of JSON", ours, " MB/s",
                     {"kcat and grep": theirs})
        run.goal("the rate of esk search", median(ours) / median(theirs), 3,
                 " times that of kcat | grep", at_least=True)
        run.stop(broker)
    return int(run.code)


if __name__ == "__main__":
    sys.exit(main())
