# SPDX-License-Identifier: Apache-2.0
"""A change of a mirror's settings exposes neither an excluded topic nor a secret."""
from collections.abc import Callable

from harness.broker import Broker
from harness.mirrors import Mirror


def test_an_exclusion_stays_until_it_is_removed(make_broker: Callable[..., Broker]) -> None:
    source, target = make_broker(), make_broker()
    for topic in "orders", "payroll":
        source.client().create_topic(topic)
    client = target.client()
    mirror = Mirror(client, source.door("kafka"), exclude_topics=["payroll"], exclude_groups=["a"])

    def configure(*options: str) -> tuple[list[str], list[str]]:
        target.esk("mirror", "config", "prod", *options)
        settings = client.get(mirror.path).json
        return settings["exclude_topics"], settings["exclude_groups"]

    for _ in range(2):
        assert configure("--exclude-topic", "logs", "--exclude-group", "b") == (
            ["payroll", "logs"], ["a", "b"])
    mirror.refresh()
    assert [client.get(f"/topics/{name}").status for name in ("orders", "payroll")] == [200, 404]
    assert "no exclusion 'pay'" in client.put(mirror.path, {"unexclude_topics": ["pay"]}).error
    assert "256" in client.put(mirror.path, {"exclude_topics": [*map(str, range(255))]}).error
    assert configure("--unexclude-topic", "payroll", "--unexclude-group", "b") == (["logs"], ["a"])
    mirror.await_copy("payroll", [0])
    assert configure("--exclude-topic", "") == ([], ["a"])
