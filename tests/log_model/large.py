# SPDX-License-Identifier: Apache-2.0
"""A batch above 16 MiB, which the seed's later operations then clean, move, mirror and restore."""

from log_model import readers, upkeep, writers

MIB = 1 << 20
OPTIONS = ["--max-record-bytes", "64MiB", "--memory", "512MiB"]
SIZES = (17 * MIB, 17 * MIB, 25 * MIB, 64 * MIB - 100)


def write_huge_batch(run, log):
    """Any Kafka producer may write it. The brokers may then restart with less memory than its
    size."""
    draw, first = run.random, log.end
    size = draw.choice(SIZES)
    upkeep.configure(run.site, log, max_message_bytes=65 * MIB)
    usual_text, run.text = run.text, draw.randbytes(size // 2 + 1).hex().encode()
    producer = draw.choice([None, run.idempotent, *run.transactional])
    shape = (0, (1, 1), (size, size))
    if producer:
        producer.write(log, shape)
        producer.end(draw.random() < 0.8)
    else:
        writers.write_kafka(run, log, shape)
    run.text = usual_text
    run.end_transactions()
    run.paths["huge_batches"] += log.records[-1].value is not None
    if draw.random() < 0.7:
        for broker in run.site.brokers:
            broker.options += ["--memory", "32MiB"]
        upkeep.restart(run, run.site.brokers, kills=draw.random() < 0.5)
    for reader in readers.READERS:
        readers.read(run, run.site, log, reader, first, draw.choice(reader.isolations))


OPERATIONS = {write_huge_batch: 0.15}
