# SPDX-License-Identifier: Apache-2.0
"""Kafka's own performance tools and librdkafka's against Esker, durable, and Kafka 4.4 without
fsync, in turn: records of 100 B, 16 partitions, acks=all, else the tools' defaults. Rates are those
that the tools report. They take more CPU than either broker, so they are mostly the limit."""
import re
import subprocess
import sys
from typing import Any

from lib import Run
from peers.pair import Pair

RECORDS_PER_SECOND = 1000000  # of --seconds


def measure(pair: Pair, what: str, command: str, rate_pattern: str, records: int) -> None:
    """In the command, ADDRESS stands for the broker's and TOOLS for the peers' folder."""
    def once(peer: Any) -> dict[str, float]:
        words = [word.replace("ADDRESS", f"127.0.0.1:{peer.port}").replace("TOOLS", str(pair.tools))
                 for word in command.split()]
        text = subprocess.run(words, capture_output=True, text=True, check=True, timeout=300).stdout
        return {"records_per_second": float(re.findall(rate_pattern, text)[-1]), "records": records}

    pair.tell(what, *pair.in_turn(once), 1, 1 / 3)


def main() -> int:
    with Run("Kafka's performance tools", seconds=2, rounds=5) as run, Pair(run) as pair:
        records = run.seconds * RECORDS_PER_SECOND
        java = "java -Xmx512M -cp TOOLS/kafka/* org.apache.kafka.tools."
        with pair.topic(16) as topic:
            common = f"--bootstrap-server ADDRESS --topic {topic} --num-records {records}"
            measure(pair, "kafka-producer-perf-test",
                    f"{java}ProducerPerformance {common} --record-size 100 --throughput -1",
                    r"([\d.]+) records/sec", records)
            measure(pair, "kafka-consumer-perf-test", f"{java}ConsumerPerformance {common}",
                    r"([\d.]+)\s*$", records)
        if not (pair.tools / "rdkafka_performance").exists():
            run.note("librdkafka's tool is left out: it needs the package librdkafka-dev")
            return int(run.code)
        with pair.topic(16) as topic:
            tool = f"TOOLS/rdkafka_performance -b ADDRESS -t {topic} -c {records}"
            partitions = " ".join(f"-p {partition}" for partition in range(16))
            measure(pair, "rdkafka_performance -P", f"{tool} -P -s 100 -a -1",
                    r"(\d+) msgs/s", records)
            # With a full queue the library would sleep for a second, whatever the broker.
            measure(pair, "rdkafka_performance -C",
                    f"{tool} -C -o beginning {partitions} -X queued.min.messages=10000000 "
                    "-X queued.max.messages.kbytes=2000000", r"(\d+) msgs/s", records)
    return int(run.code)


if __name__ == "__main__":
    sys.exit(main())
