# SPDX-License-Identifier: Apache-2.0
"""Follows the guides as an ordinary user on a booted Debian 13, with the real package and systemd.
The cases share one machine, and each continues where the previous one ended."""
import os
import re
import subprocess
import sys
import textwrap

import pytest
from as_a_user import BUILD, need, run
from bare_system import need_root
from secured_cluster_guide_test import commands_and_output

from harness.broker import ROOT
from harness.guides import GUIDES, all_steps
from harness.releases import PREVIOUS_RELEASE, released_broker
from harness.virtual_machine import VirtualMachine

MAKE_DEB = """import sys, pathlib, package
build, work = map(pathlib.Path, sys.argv[1:])
package.make_deb(package.Installation(build, work), work / "new", work)"""
SERVES = "curl -sf localhost:9000/readyz"
pytestmark = [pytest.mark.manual, pytest.mark.skipif("ESKER_TEST_BOOT" not in os.environ,
                                                     reason="run ./do check boot")]


def blocks(page, heading):
    """Returns the indented blocks of commands between a guide's heading and the next one."""
    section = (GUIDES / page).read_text("utf-8").split(f"# {heading}")[1].split("\n#")[0]
    return [textwrap.dedent(block) for block in re.findall(r"(?m)\n\n((?:^ {4,}\S.*\n)+)", section)]


def previous_file(path):
    return run("git", "show", f"{PREVIOUS_RELEASE}:{path}", cwd=ROOT)


def make_old_deb(new, work):
    """Puts the previous release's broker, unit, options and scripts into a copy of the package."""
    tree = work / "old"
    run("dpkg-deb", "--raw-extract", new, tree)
    run("strip", "-o", tree / "usr/bin/esker", released_broker(PREVIOUS_RELEASE))
    # Debian 13 lacks the broker's version of simdjson, so the package has a copy there.
    run("patchelf", "--force-rpath", "--set-rpath", "$ORIGIN/../lib/esker", tree / "usr/bin/esker")
    files = {"esker.service": "usr/lib/systemd/system/esker.service",
             "esker.conf": "etc/esker.conf",
             **{f"debian/{name}": f"DEBIAN/{name}" for name in ("postinst", "prerm", "postrm")}}
    for source, target in files.items():
        (tree / target).write_text(previous_file(f"packaging/{source}"))
    version = previous_file("VERSION").strip()
    run("sed", "-i", f"s/^Version: .*/Version: {version}/", tree / "DEBIAN/control")
    run("dpkg-deb", "-Zgzip", "-z1", "--build", tree, work / "old.deb")
    return work / "old.deb"


@pytest.fixture(scope="module")
def vm(tmp_path_factory):
    need_root()
    need("qemu-system-x86_64", "mmdebstrap", "ssh", "dpkg-shlibdeps")
    work = tmp_path_factory.mktemp("boot")
    run(sys.executable, "-B", "-c", MAKE_DEB, BUILD, work, cwd=ROOT / "packaging")
    (new,) = work.glob("esker_*.deb")
    debian = VirtualMachine(work)
    try:
        debian.boot()
        debian.put(new, f"build/packages/{new.name}")
        debian.put(make_old_deb(new, work), "old.deb")
        debian.run("ln build/packages/*.deb .")
        yield debian
    finally:
        debian.cut_power()
        run("rm", "-f", work / "disk", work / "spare")


def show(vm, name):
    return vm.run(f"systemctl show --value --property {name} esker")


def configure(vm, *lines):
    """Gives the package's options these further lines, or other values."""
    changes = "".join(f"sudo sed -i '/^{line.split()[0]} =/d' /etc/esker.conf\n"
                      f"echo '{line}' | sudo tee -a /etc/esker.conf\n" for line in lines)
    vm.run(f"sudo cp stock.conf /etc/esker.conf\n{changes}")


def errors(vm):
    """Returns the errors that the journal has got since the previous call."""
    return vm.run("sudo journalctl --sync\n"
                  "sudo journalctl -q -u esker -p err -o cat --cursor-file cursor")


def records(vm, topic="events"):
    return vm.run(f"esk consume {topic}").split()


def follow(vm, text):
    """Runs the commands in a page's console blocks, which must print what the page shows."""
    steps = all_steps(text)
    assert steps
    for command, shown in steps:
        assert vm.run(command) == shown, command


def test_the_broker_serves_when_the_installation_returns(vm):
    (install,) = blocks("install.md", "The Debian package")
    vm.run(install + "esk topic create events --partitions 1; cp /etc/esker.conf stock.conf\n"
                     "echo first | kcat -b localhost:9092 -P -t events")
    assert records(vm) == ["first"]
    assert (show(vm, "StatusText"), errors(vm)) == ("Serving", "")


def test_the_readme_s_first_record_arrives(vm):
    follow(vm, (ROOT / "README.md").read_text("utf-8"))


def test_localhost_works_at_both_of_its_addresses(vm):
    """kcat picks one of the two addresses of localhost at random."""
    hosts = ["127.0.0.1", "[::1]", *["localhost"] * 4]
    for host in hosts:
        vm.run(f"curl -f '{host}:9000/readyz'; echo '{host}' | kcat -b '{host}:9092' -P -t hosts")
    assert records(vm, "hosts") == hosts


def test_the_tutorial_works_with_the_service(vm):
    before, after = (GUIDES / "tutorial.md").read_text("utf-8").split("# Crash the broker")
    follow(vm, before)
    killed = show(vm, "MainPID")
    vm.run(*blocks("tutorial.md", "Crash the broker"))
    follow(vm, after)
    assert show(vm, "MainPID") != killed


def test_what_is_missing_is_retried_beyond_the_limit_of_starts(vm):
    vm.run("""sudo mkdir -p /run/systemd/system/esker.service.d
        printf '%s\\n' [Unit] StartLimitBurst=3 [Service] RestartSec=1s |
            sudo tee /run/systemd/system/esker.service.d/quick.conf
        sudo systemctl daemon-reload; sudo systemctl reset-failed esker
        mkdir tls; cd tls; /usr/share/doc/esker/examples/certificates.sh 10.0.0.9""")
    configure(vm, "bind = 10.0.0.9:9000", "tls-cert = /etc/server.pem",
              "tls-key = /etc/server.key")
    assert vm.attempt("sudo systemctl restart esker").returncode != 0
    vm.wait_for("[ $(sudo journalctl -u esker -p err | grep -c 'server.*No such file') -gt 4 ]")
    vm.run("sudo install -o esker -m 400 tls/server.pem tls/server.key /etc")
    vm.wait_for("sudo journalctl -u esker -p err | grep 'cannot listen at 10.0.0.9:9000'")
    vm.run("sudo ip address add 10.0.0.9/32 dev lo")
    vm.wait_for("systemctl is-active esker")
    vm.run("curl -f --cacert tls/ca.pem https://10.0.0.9:9000/readyz")


def test_a_failed_reload_is_in_both_statuses(vm):
    vm.run("sudo chown root /etc/server.key; sudo systemctl reload esker")
    vm.wait_for("systemctl status esker | grep 'Status:.*server.key: Permission denied'")
    assert "could not be reloaded" in vm.run(
        "esk --server https://10.0.0.9:9000 --ca tls/ca.pem status")


def test_another_failure_ends_at_the_limit_of_starts(vm):
    assert vm.attempt("sudo systemctl restart esker").returncode != 0
    vm.wait_for("sudo journalctl -u esker | grep 'Start request repeated too quickly'")
    assert show(vm, "ActiveState") == "failed"


def test_a_start_outlasts_the_units_timeout(vm):
    """The broker waits for its key in a named pipe."""
    vm.run("""sudo rm /etc/server.key; sudo mkfifo -m 644 /etc/server.key
        echo TimeoutStartSec=45s | sudo tee -a /run/systemd/system/esker.service.d/quick.conf
        sudo systemctl daemon-reload
        sudo systemctl reset-failed esker; sudo systemctl start --no-block esker""")
    vm.wait_for("[ $(ps -o etimes= -C esker || echo 0) -gt 50 ]")
    assert (show(vm, "ActiveState"), show(vm, "NRestarts")) == ("activating", "0")
    vm.run("sudo sh -c 'cat tls/server.key >/etc/server.key; rm /etc/server.key'")
    vm.wait_for("systemctl is-active esker")


def test_invalid_options_are_not_retried(vm):
    configure(vm, "shards = many")
    errors(vm)
    vm.run("sudo systemctl reset-failed esker")
    assert vm.attempt("sudo systemctl restart esker").returncode != 0
    assert show(vm, "SubState") == "failed" and "shards" in errors(vm)
    configure(vm)
    vm.run("""sudo rm -r /run/systemd/system/esker.service.d; sudo systemctl daemon-reload
        sudo systemctl reset-failed esker; sudo systemctl start esker""")


def test_the_service_waits_for_its_disk_after_a_reboot(vm):
    vm.run(blocks("install.md", "A disk for the data")[0] + "echo second | esk produce events")
    vm.run("sudo e2label /dev/vdb away")
    vm.reboot()
    vm.wait_for("sudo journalctl -b -u esker -p err | grep 'file system at /var/lib/esker,'")
    assert vm.attempt(SERVES).returncode != 0 and vm.run("sudo ls /var/lib/esker") == ""
    vm.run("sudo e2label /dev/vdb esker")
    vm.wait_for(SERVES)
    assert records(vm) == ["first", "second"]


def test_the_service_waits_for_the_disk_of_another_data_directory(vm):
    line = blocks("install.md", "A disk for the data")[1]
    configure(vm, "data-dir = /srv/esker")
    vm.run(f"""sudo systemctl stop esker; sudo umount /var/lib/esker; sudo mkdir /srv/esker
        sudo sed -i '/esker/c {line.strip()}' /etc/fstab
        sudo systemctl daemon-reload; sudo systemctl start esker""")
    assert records(vm) == ["first", "second"]
    vm.run("""sudo systemctl stop esker; sudo umount /srv/esker
        sudo e2label /dev/vdb away; sudo udevadm trigger --settle /dev/vdb""")
    assert vm.attempt("sudo systemctl start esker").returncode != 0
    assert "file system at /srv/esker," in errors(vm)
    vm.run("sudo e2label /dev/vdb esker")
    vm.wait_for(SERVES)
    assert records(vm) == ["first", "second"]


def test_a_power_cut_loses_no_acknowledged_record(vm):
    vm.run("esk topic create cut --partitions 4")
    writes = "for n in $(seq 1000); do seq -f $n-%g 50 | esk produce cut >&2 && echo $n; done"
    with subprocess.Popen(vm.command(writes), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.DEVNULL, text=True) as writer:
        acknowledged = [writer.stdout.readline().strip() for _ in range(20)]
        vm.cut_power()
        acknowledged += writer.stdout.read().split()
    vm.boot()
    vm.wait_for(SERVES)
    assert all(acknowledged)
    written = {f"{batch}-{n}" for batch in acknowledged for n in range(1, 51)}
    assert written <= {*records(vm, "cut")}


def test_a_deliberate_new_start_works_and_a_late_mount_does_no_harm(vm):
    new_start = blocks("install.md", "A disk for the data")[2]
    vm.run(f"""sudo systemctl stop esker; sudo umount /srv/esker; sudo chown esker: /srv/esker
        sudo sed -i /esker/d /etc/fstab; sudo systemctl daemon-reload
        if sudo systemctl start esker; then exit 1; fi
        {new_start} sudo systemctl restart esker
        esk topic create stray; sudo mount /dev/vdb /srv/esker""")
    vm.wait_for("esk consume events")
    assert records(vm) == ["first", "second"]
    assert "are in /srv/esker beneath a new mount" in errors(vm)
    vm.run("""sudo DEBIAN_FRONTEND=noninteractive apt-get purge -y esker; sudo umount /srv/esker
        sudo rm -rf /var/lib/esker; [ ! -e /var/lib/esker-service ]""")


def test_an_upgrade_keeps_the_records_and_the_options(vm):
    vm.run("sudo dpkg -i old.deb; cp /usr/lib/systemd/system/esker.service old.service")
    vm.wait_for(SERVES)
    (backup,) = blocks("upgrading.md", "Before an upgrade")
    vm.run("echo 'memory = 200MiB' | sudo tee -a /etc/esker.conf; umask 077\n"
           "esk topic create events --partitions 1; echo old | esk produce events\n" + backup)
    (upgrade,) = blocks("upgrading.md", "A single broker")
    status = vm.run(upgrade)
    assert (ROOT / "VERSION").read_text().strip() in status and "budget of 200" in status
    vm.run("echo new | esk produce events")
    assert records(vm) == ["old", "new"]


def test_the_broker_runs_under_the_unit_of_the_previous_release(vm):
    """An administrator's copy of the unit outlasts an upgrade."""
    vm.run("""sudo cp old.service /etc/systemd/system/esker.service; sudo systemctl daemon-reload
        sudo systemctl restart esker""")
    vm.wait_for(SERVES)
    assert records(vm) == ["old", "new"]
    vm.run("sudo systemctl reload esker; sudo systemctl kill --signal=KILL esker")
    vm.wait_for(f"[ $(systemctl show --value --property NRestarts esker) = 1 ]; {SERVES}")
    vm.run("sudo systemctl stop esker")
    assert show(vm, "Result") == "success"
    vm.run("sudo rm /etc/systemd/system/esker.service; sudo systemctl daemon-reload")


def test_the_service_opens_what_sudo_has_restored(vm):
    (restore,) = blocks("backup.md", "Restoring a backup")
    vm.run("mv before-upgrade.backup monday.backup; sudo systemctl stop esker\n"
           "sudo mv /var/lib/esker /var/lib/esker.newer\n" + restore)
    assert vm.run("sudo find /var/lib/esker ! -user esker") == ""
    vm.run("sudo systemctl start esker")
    assert records(vm) == ["old"]


def test_the_guide_gives_a_secured_cluster(vm):
    """Nodes 2 and 3 are copies of the service, with other paths. Each node's home is a folder."""
    page = (GUIDES / "secured-cluster.md").read_text("utf-8")
    _, (secrets, _), (installation, _), (session, shown) = map(
        commands_and_output, re.split(r"\n## [234]\. ", page))
    vm.run("""for n in 1 2 3; do
            sudo ip address add 10.0.0.$n/32 dev lo; mkdir 10.0.0.$n; ln esker_*.deb 10.0.0.$n
        done
        PATH=$PATH:/usr/share/doc/esker/examples
        scp() { local target=${!#}; cp "${@:1:$#-1}" "$HOME/${target%:}"; }
        """ + secrets)
    first_line = re.search(r"(?m)^address=.*", installation)[0]
    for number in 1, 2, 3:
        script = installation.replace(first_line, re.sub(r"1\b", str(number), first_line))
        if number > 1:
            script = re.sub(r"(/etc/|/lib/|start )esker", rf"\g<1>esker{number}",
                            script[script.index("install -d -o"):])
            vm.run(f"""sed -E 's,(/etc/|/lib/|StateDirectory=|%S/)esker,&{number},g' \
                /usr/lib/systemd/system/esker.service |
                    sudo tee /etc/systemd/system/esker{number}.service
                sudo systemctl daemon-reload""")
        vm.run(f"cd 10.0.0.{number}; cat >steps <<'STEPS'\n{script}STEPS\nsudo bash -e steps")
        if number == 1:
            assert "needs other nodes" in show(vm, "StatusText")
    # The emulated kcat needs longer for SCRAM than a broker waits for a login, and longer for TLS
    # than it waits for metadata itself. secured_cluster_guide_test.py runs these lines unchanged.
    printed = vm.run('cd esker-secrets; kcat() { command kcat -m 120 "$@"; }\n'
                     + session.replace("=SCRAM-SHA-256", "=PLAIN"))
    assert re.fullmatch(re.escape(shown.strip()).replace("…", ".*"), printed, re.DOTALL), printed
    assert show(vm, "StatusText") == "Serving"
