# SPDX-License-Identifier: Apache-2.0
"""An operator's slip exposes no excluded topic and no secret, and hides no silent source."""
import pathlib
import signal
from collections.abc import Callable

from harness.access import Admin
from harness.broker import Broker, pause
from harness.mirrors import Mirror
from harness.waiting import until


def test_an_exclusion_stays_until_it_is_removed(make_broker: Callable[..., Broker]) -> None:
    source, target = make_broker(), make_broker()
    for topic in "orders", "payroll":
        source.client().create_topic(topic)
    client = target.client()
    mirror = Mirror(client, source.door("kafka"), exclude_topics=["payroll"], exclude_groups=["a"])

    def configure(*options: str) -> tuple[list[str], list[str]]:
        target.esk("mirror", "config", "prod", *options)
        settings = client.get(mirror.path).json
        return settings.get("exclude_topics", []), settings["exclude_groups"]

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


def test_a_secret_goes_only_to_named_or_stored_addresses(make_broker: Callable[..., Broker],
                                                         tmp_path: pathlib.Path) -> None:
    source, other = Admin(make_broker("--auth", "required")), make_broker()
    source.http.create_topic("orders")
    client = make_broker("--mirror-credentials", str(tmp_path)).client()
    kafka, registry = source.broker.door("kafka"), source.broker.url
    secrets = ("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username=bootstrap\n"
               f"sasl.password={source.secret}\nbearer.auth.token={source.secret}\n")
    (tmp_path / "reader").write_text(
        f"{secrets}bootstrap.servers=SASL_PLAINTEXT://{kafka}\nschema.registry.url={registry}/\n")
    (tmp_path / "second").write_text(secrets)
    mirror = Mirror(client, kafka, credentials="reader", schema_registry=registry)
    both = f"{kafka},{other.door('kafka')}"
    for change, words in (({"bootstrap_servers": both}, "bootstrap.servers"),
                          ({"schema_registry": other.url}, "schema.registry.url"),
                          ({"schema_registry": f"{registry}/path"}, "schema.registry.url"),
                          ({"credentials": "second"}, "bootstrap.servers"),
                          ({"credentials": "absent"}, "absent")):
        new = {"name": "new", "bootstrap_servers": kafka, "credentials": "reader"} | change
        for answer in client.put(mirror.path, change), client.post("/admin/mirrors", new):
            assert answer.status == 400 and words in answer.error

    (tmp_path / "reader").write_text(f"{secrets}schema.registry.url={registry}/path\n")
    mirror.await_copy("orders", [0])
    mirror.change(bootstrap_servers=kafka, schema_registry=f"{registry}/path")


def test_a_source_that_hangs_does_not_prevent_a_fail_over(
        make_broker: Callable[..., Broker]) -> None:
    source, target = make_broker(), make_broker()
    source.client().create_topic("orders")
    mirror = Mirror(target.client(), source.door("kafka"))
    mirror.await_copy("orders", [0])
    pause(source.process)
    try:
        assert mirror.act("failover").status == 200
    finally:
        source.process.send_signal(signal.SIGCONT)


def test_the_status_of_a_mirror_that_never_copied_is_a_failure(broker: Broker) -> None:
    Mirror(broker.client(), broker.address)  # This is not a port for Kafka's clients.
    until(lambda: "nothing is being copied" in broker.esk("mirror", "status", "prod",
                                                          check=False).stderr)
