# SPDX-License-Identifier: Apache-2.0
"""--allowed-hosts refuses the names that a web page could have rebound to the broker's address."""
import pytest


def status(broker, host):
    return broker.client().delete("/topics/t", headers={"Host": host}).status


def test_only_listed_names_are_served_on_any_port(make_broker):
    broker = make_broker("--allowed-hosts", "esker-1, *.corp.example", "--allowed-hosts", "Other.")
    port = broker.address.rpartition(":")[2]
    for host in ("page.example:19000", "page.example", "esker-1.page.example", "xesker-1",
                 "corp.example", "evilcorp.example", "esker-1:x"):
        assert status(broker, host) == 403, host
    for host in ("localhost:19000", "127.0.0.1", "[::1]:1", "ESKER-1.:19000", f"esker-1:{port}",
                 "a.b.corp.example", "other"):
        assert status(broker, host) == 404, host
    broker.restart("--allowed-hosts", "*")
    assert status(broker, f"page.example:{port}") == 404


@pytest.mark.parametrize("value", ["http://a", "a:9000", "*a", "a.*", ".a", ","])
def test_a_value_that_could_never_match_is_refused(make_broker, value):
    broker = make_broker("--allowed-hosts", value, start=False)
    broker.start(ready=False)
    assert broker.wait_exit() == 2
