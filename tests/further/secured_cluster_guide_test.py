# SPDX-License-Identifier: Apache-2.0
"""Runs the fenced blocks of docs/guides/secured-cluster.md. Each machine is a directory and a
loopback address. The test stands in for scp, apt and systemd, and builds no package."""
import os
import re
import subprocess

from harness.broker import ROOT, esk_binary
from harness.guides import GUIDES
from harness.registries import required
from harness.waiting import TIMEOUT_S

STAND_INS = """
scp() { local target=${!#}; cp "${@:1:$#-1}" "$HOME/${target%:}"; }
apt() { mkdir -p etc var/lib/esker; echo single > var/lib/esker/esker.meta; }
systemctl() { echo "$@"; }
"""
# Like the systemd unit, this passes the file, and none of the harness's addresses and directories.
SERVICE = 'exec env -u ESKER_BIND_KAFKA "$1" --config "$0" --log-format json'


def commands_and_output(section):
    commands, output = [], []
    for language, block in re.findall(r"(?s)```(sh|console)\n(.*?)```", section):
        for line in block.splitlines(keepends=True):
            is_command = language == "sh" or line.startswith("$ ")
            (commands if is_command else output).append(line.removeprefix("$ "))
    return "".join(commands), "".join(output)


def test_the_page_leads_to_a_cluster_that_admits_only_its_clients(make_cluster, make_broker,
                                                                  data_root):
    def run(script, folder=data_root / "esker-secrets", code=0):
        path = f"{os.path.dirname(os.path.abspath(esk_binary()))}:{ROOT}/examples"
        result = subprocess.run(
            ["bash", "-ec", STAND_INS + script], cwd=folder, capture_output=True, text=True,
            env=os.environ | {"HOME": str(data_root), "PATH": f"{path}:{os.environ['PATH']}"},
            timeout=2 * TIMEOUT_S, check=False)
        assert result.returncode == code, result.stderr
        return result.stderr if code else result.stdout

    for program in "certtool", "jq", "kcat", "openssl":
        required(program)
    page = (GUIDES / "secured-cluster.md").read_text("utf-8").replace("10.0.0.", "127.0.0.")
    reserve_address = make_cluster(0).reserve_address
    ports = {port: reserve_address().split(":")[1] for port in ("9000", "9003", "9092")}
    page = re.sub("|".join(ports), lambda found: ports[found[0]], page)
    _, (secrets, _), (installation, _), (session, shown) = map(
        commands_and_output, re.split(r"\n## [234]\. ", page))

    machines = [data_root / f"127.0.0.{number}" for number in (1, 2, 3)]
    for machine in machines:
        machine.mkdir()
    run(secrets, data_root)
    nodes = []
    for number, machine in enumerate(machines, 1):
        first_line = re.search(r"(?m)^address=.*", installation)[0]
        script = installation.replace(first_line, re.sub(r"1\b", str(number), first_line))
        script = re.sub(r" (/etc|/var)/", rf" {machine}\1/", script)
        script = script.replace("-o esker", f"-o {os.getuid()}")
        assert run(script, machine) == "stop esker\nstart esker\n"
        node = make_broker(wrapper=["sh", "-c", SERVICE, f"{machine}/etc/esker.conf"], start=False)
        nodes.append(node.start(ready=False))
    printed = run(session)
    assert re.fullmatch(re.escape(shown).replace("…", ".*"), printed, re.DOTALL), printed

    for node in nodes:
        assert "ESK_KEY" in run(f"esk --server https://{node.address} --ca ca.pem consume orders",
                                code=1)
    login = "".join(re.findall(r"(?m)^export .*\n", session))
    run(login + "esk topic create salaries; esk cluster nodes --wait")
    assert "authorization failed" in run("echo 1 | kcat -F shop.properties -P -t salaries", code=1)

    nodes[0].kill9()
    run("echo paid | kcat -F shop.properties -P -t orders -X enable.idempotence=true")
    assert sorted(run("kcat -F shop.properties -C -t orders -c 2").split()) == ["checkout", "paid"]
