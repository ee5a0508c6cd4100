# SPDX-License-Identifier: Apache-2.0
"""--journal-file-bytes sets the size of new journal files, and may change between two starts."""

from harness.waiting import attempts

MIB = 1 << 20


def await_journal_file(broker, *sizes_mib):
    """Waits until the newest journal file has one of these sizes."""
    for _ in attempts():
        try:
            newest = max(broker.data_dir.glob("journal/*/*.journal")).stat().st_size
        except (FileNotFoundError, ValueError):  # the broker is changing files
            newest = None
        if newest in [size * MIB for size in sizes_mib]:
            return


def test_records_survive_changes_of_the_journal_file_size(make_broker, monkeypatch):
    monkeypatch.delenv("ESKER_JOURNAL_FILE_BYTES")
    broker = make_broker("--shards", "1", "--write-once-bytes", "0", start=False)
    written = []
    for options, first, later in (((), 8, (16, 32, 64)), (("--journal-file-bytes", "4MiB"), 4, [4]),
                                  (("--journal-file-bytes", "6000000"), 5, [5])):
        client = broker.start(*options).client()
        await_journal_file(broker, first)
        if not written:
            client.create_topic("t")
        for _ in range(25):  # more than two small files hold
            written.append(f"{len(written):04}" * 100_000)
            client.produce("t", written[-1])
        await_journal_file(broker, *later)  # The default size depends on the rate.
        broker.kill9()
    assert broker.start().client().values("t") == written
