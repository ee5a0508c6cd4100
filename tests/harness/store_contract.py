# SPDX-License-Identifier: Apache-2.0
"""What every object store must do, as one life of a topic."""
from harness.bucket import COLD, QUICK, figures, freeze, has_manifest, objects, value
from harness.waiting import until

STEPS = ["read an absent object", "write", "list clusters", "read", "read a range", "overwrite",
         "list objects", "delete"]


def check_contract(make_broker, store, environment):
    """The store has a broker's `options`, names(part), read(name) and remove(name)."""
    old, new = (make_broker(*store.options, *QUICK, "--tier-delete-delay", "50ms",
                            environment=environment, start=False) for _ in range(2))
    old.start().wait_for_event("tier-claimed")
    client = old.client()
    steps = client.post("/admin/tier/check").json["steps"]
    assert steps == [{"step": step, "error": None} for step in STEPS], steps
    assert not store.names("/checks/")
    client.create_topic("t", 2, **COLD)
    for first, end in (0, 8), (8, 12), (12, 16):
        freeze(client, first, end)
    values = [value(n) for n in range(16)]
    assert client.values("t") == values
    until(lambda: has_manifest(store, 12))
    # A segment above 1 MiB is uploaded after "Expect: 100-continue", and read in several ranges.
    client.create_topic("large", **COLD)
    large = [letter * 400000 for letter in "abc"]
    client.produce("large", *large)
    client.produce("large", "seals it")
    until(lambda: figures(client, "large").get("local_start_offset") == 3)
    assert client.values("large")[:3] == large
    old.esk("tier", "verify")
    client.delete("/topics/large")
    until(lambda: len(store.names(".records")) == len(objects(client)) == 3)
    old.stop()

    client = new.start_recovered().client()
    assert len(objects(client)) == 3
    assert client.values("t") == values[:12]
    new.wait_for_event("tier-claimed")
    store.remove(lost := store.names("/0/0")[1])
    assert (f"{lost}: the object is missing; check --tier, then put the object back, trim the "
            "partition, or give") in new.esk("tier", "verify", check=False).stdout
    client.post("/topics/t/trim", {"partition": 0, "offset": 12})
    until(lambda: not store.names("/0/0"))  # This deletes the absent object too.
    until(lambda: figures(client)["objects"] == 0)
    client.delete("/topics/t")
    until(lambda: not store.names("/topics/"))
