# SPDX-License-Identifier: Apache-2.0
"""Cases for client telemetry."""
from compare.session import pairs


def subscribe(s, label):
    """Returns the fields that a push has to name."""
    answer = s.ask(label, "GetTelemetrySubscriptions")
    answer["RequestedMetrics"].sort()
    return {name: answer.pop(name) for name in ("ClientInstanceId", "SubscriptionId")}


def case_telemetry(s):
    own = subscribe(s, "new")
    s.ask("first", "PushTelemetry", **own)
    s.ask("too early", "PushTelemetry", **own)
    s.ask("last", "PushTelemetry", **own, Terminating=True)
    s.ask("after the last", "PushTelemetry", **own)
    for label, fields in {"no instance": {"ClientInstanceId": bytes(16)},
                          "other subscription": {"SubscriptionId": 1},
                          "unknown codec": {"CompressionType": 9},
                          "too large": {"Metrics": bytes(1048577)}}.items():
        s.ask(label, "PushTelemetry", **subscribe(s, label) | fields)


def case_subscriptions(s):
    resource = {"ResourceType": 16, "ResourceName": "~s"}

    def change(label, **configs):
        s.ask(label, "IncrementalAlterConfigs",
              Resources=[resource | {"Configs": pairs(**configs)}])

    change("made", metrics="a.,b.", interval_ms="60000", match="client_id=other.*")
    subscribe(s, "not matched")
    change("matches", match="client_id=te.t,client_source_address=127.*")
    s.ask("subscription", "DescribeConfigs", Resources=[resource | {"ConfigurationKeys": None}])
    s.ask_all("subscriptions", "ListConfigResources", ResourceTypes=[16])
    own = subscribe(s, "matched")
    change("all", metrics="a.,*")
    s.ask("after a change", "PushTelemetry", **own)
    subscribe(s, "all")
    change("too often", interval_ms="1")
    change("unknown config", colour="red")
    change("unknown selector", match="colour=red")
    change("bad pattern", match="client_id=(")
    s.ask("removed", "AlterConfigs", Resources=[resource])
    subscribe(s, "removed")
