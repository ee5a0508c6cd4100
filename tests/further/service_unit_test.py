# SPDX-License-Identifier: Apache-2.0
"""The systemd unit restricts the broker, and allows all that the broker does. No systemd runs
here, so a trace of the broker is compared with the unit."""
import configparser
import json
import os
import re

from as_a_user import need, run

from harness.broker import ROOT
from harness.bucket import COLD, QUICK, Bucket, freeze
from harness.waiting import until

UNIT = ROOT / "packaging/esker.service"


def expand(names):
    """The system calls of systemd's groups."""
    calls = {name for name in names if not name.startswith("@")}
    for group in set(names) - calls:
        listing = run("systemd-analyze", "syscall-filter", group)
        calls |= expand(re.findall(r"^ +([@\w-]+)$", listing, re.MULTILINE))
    return calls


def test_systemd_rates_the_exposure_as_low():
    need("systemd-analyze")
    run("systemd-analyze", "security", "--offline=yes", "--threshold=30", UNIT)


def test_the_unit_allows_what_a_broker_uses(make_broker, data_root, tmp_path):
    need("systemd-analyze", "strace")
    trace, profile, keys = tmp_path / "trace", tmp_path / "config", tmp_path / "keys"
    profile.write_text(f"[default]\ncredential_process = cat {keys}\n")
    profile.chmod(0o600)
    clean = [part for name in os.environ if name.startswith("AWS_") for part in ("-u", name)]
    with Bucket() as bucket:
        keys.write_text(json.dumps({"Version": 1, "AccessKeyId": "id", "SessionToken": "session",
                                    "SecretAccessKey": bucket.secret}))
        broker = make_broker(*bucket.options, *QUICK, "--tier-instance-role", "off", wrapper=[
            "strace", "-Dfo", str(trace), "env", *clean, f"HOME={tmp_path}",
            f"AWS_CONFIG_FILE={profile}"])
        client = broker.client()
        client.create_topic("t", **COLD)
        client.produce("t", "v" * 2_000_000)
        freeze(client, 0, 8)
        assert len(client.values("t")) == 9
        client.create_topic("local")
        client.produce("local", "v" * 2_000_000)
        broker.esk("backup", str(data_root / "backup"))
        assert client.get("/status").status == client.get("/metrics").status == 200
        text = ""
        for is_restarted in False, True:  # After the restart, the record comes from its file.
            if is_restarted:
                broker.start()
            assert broker.kafka().fetch("local")["Records"]
            last_line = re.compile(rf"^{broker.pid} +\+\+\+ exited", re.MULTILINE)
            assert broker.stop() == 0
            until(lambda last_line=last_line: last_line.search(trace.read_text()))
            text += trace.read_text()

    unit = configparser.ConfigParser(strict=False, interpolation=None)
    unit.read(UNIT)
    service = unit["Service"]
    calls = set(re.findall(r"^\d+ +(\w+)\(", text, re.MULTILINE))
    assert {"io_setup", "sched_setattr", "ioprio_set", "wait4"} <= calls
    assert calls - expand(service["SystemCallFilter"].split()) == set()
    assert set(re.findall(r" socket\((\w+)", text)) <= set(
        service["RestrictAddressFamilies"].split())
    assert set(re.findall(r'open\w*\(.*"/dev/(\w+)', text)) <= {"null", "shm", "urandom", "tty"}
    assert not re.findall(r'open\w*\(.*"/(?:proc|sys)/(?!self/).*O_(?:WRONLY|RDWR)', text)
