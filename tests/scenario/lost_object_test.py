# SPDX-License-Identifier: Apache-2.0
"""The status leads from a lost object to its remedy, which takes effect at once."""
from harness import bucket
from harness.plans import COMMAND, accept_loss
from harness.status import status_text
from harness.waiting import until


def test_a_lost_object_is_reported_and_skipped_once_its_loss_is_accepted(make_broker, data_root):
    store = data_root / "store"
    broker = make_broker("--tier", f"file://{store}", *bucket.QUICK)
    client = broker.client()
    client.create_topic("t", **bucket.COLD)
    for start, end in (0, 8), (8, 12), (12, 16):
        bucket.freeze(client, start, end)
    [lost] = [each for each in bucket.objects(client) if each["start_offset"] == 4]
    assert broker.stop() == 0
    (store / lost["object"]).unlink()
    client = broker.start("--tier-interval", "1h").client()

    assert client.get("/topics/t/consume?partition=0&offset=4").status == 503
    assert client.get("/topics/t/consume?partition=0&offset=8").status == 200
    until(lambda: "`esk cluster accept-loss TOPIC`" in status_text(broker))
    assert "name a topic" in broker.esk(*COMMAND).stdout
    accept_loss(broker, "t")
    assert client.values("t") == [*map(bucket.value, [*range(4), *range(8, 16)])]
