# SPDX-License-Identifier: Apache-2.0
"""A broker touches only the directory that it has locked, and the service waits for its disk."""
import os
import shutil
import subprocess

import pytest

from harness.recovery import refusal
from harness.systemd import Systemd
from harness.waiting import until

OTHER_USER = 65534


def contents(folder):
    return {path.relative_to(folder): path.is_file() and path.read_bytes()
            for path in folder.rglob("*")}


def write(broker, *values):
    client = broker.client()
    client.create_topic("t")
    client.produce("t", *values)
    return broker


def failure(broker, code=1):
    broker.allow_exit(code)
    assert broker.wait_exit() == code, broker.log_text()
    return broker.events("failed")[0]["text"]


def test_a_broker_works_on_while_its_path_names_no_directory(make_broker, data_root):
    broker = write(make_broker("--shards", "1", data_dir=f"{data_root}/data"), "before")
    moved = broker.data_dir.rename(data_root / "moved")
    broker.data_dir.touch()  # Any use of the path now fails.
    client = broker.client()
    for topic in "new", "deleted":
        client.create_topic(topic, segment_bytes=1 << 20)
        for _ in range(3):
            client.produce(topic, "v" * 700_000)
    broker.esk("backup", str(data_root / "backup"))
    assert client.delete("/topics/deleted").status < 300
    disk = client.get("/status").json["disk"]
    assert disk["free_bytes"] > 0 and disk["journal_bytes"] > 0
    until(lambda: not (moved / "backup.tmp").exists())
    assert broker.stop() == 0
    assert not [line for line in broker.log if line["level"] == "error"]
    client = make_broker(data_dir=moved).client()
    assert client.values("t") == ["before"] and len(client.values("new")) == 3


@pytest.mark.parametrize("change", ["moved", "linked", "deleted"])
def test_a_broker_stops_when_its_path_names_another_directory(make_broker, data_root, change):
    other = write(make_broker("--shards", "1"), "other")
    assert other.stop() == 0
    before = contents(other.data_dir)
    path, place = data_root / "data", data_root / "place"
    if change == "linked":
        place.mkdir()
        path.symlink_to(place)
    broker = write(make_broker("--shards", "1", data_dir=path), "own")
    if change == "linked":
        path.unlink()
    else:
        path.rename(place)
    if change == "deleted":
        until(lambda: shutil.rmtree(place, ignore_errors=True) or not place.exists())
    path.symlink_to(other.data_dir)
    said = failure(broker)
    assert contents(other.data_dir) == before
    if change != "deleted":  # Otherwise, a missing file may end the broker first.
        assert said.endswith(f"are in {place.resolve()}")
        assert make_broker(data_dir=place).client().values("t") == ["own"]


@pytest.mark.mounts
def test_a_disk_that_is_mounted_under_a_running_broker_keeps_its_records(make_broker):
    volume = write(make_broker("--shards", "1"), "on the disk")
    assert volume.stop() == 0
    before = contents(volume.data_dir)
    broker = write(make_broker("--shards", "1", wrapper=["unshare", "--mount"]), "stray")
    subprocess.run(["nsenter", "--mount", "--target", str(broker.pid), "mount", "--bind",
                    volume.data_dir, broker.data_dir], check=True)
    assert f"are in {broker.data_dir.resolve()} beneath a new mount" in failure(broker)
    assert contents(volume.data_dir) == before
    assert broker.start().client().values("t") == ["stray"]


@pytest.mark.mounts
def test_folders_inside_may_be_links_and_mounts(make_broker, data_root):
    data, elsewhere = data_root / "data", data_root / "elsewhere"
    (data / "journal").mkdir(parents=True)
    elsewhere.mkdir()
    (data / "groups").symlink_to(elsewhere)
    broker = make_broker("--shards", "1", data_dir=data, wrapper=[
        "unshare", "--mount", "sh", "-ec", 'mount -t tmpfs journal "$0"; exec "$@"',
        f"{data}/journal"])
    assert write(broker, "kept").client().values("t") == ["kept"]
    assert broker.stop() == 0
    assert any(elsewhere.iterdir()) and not any((data / "journal").iterdir())


@pytest.mark.mounts
@pytest.mark.parametrize("below", [".", "data", "link"])
def test_the_service_refuses_its_mount_point_without_a_disk(make_broker, data_root, below):
    mount, state = data_root / "mount", data_root / "esker-service"
    mount.mkdir()
    state.mkdir()
    (data_root / "link").symlink_to(mount / "linked")
    with_new_disk = ["unshare", "--mount", "sh", "-ec",
                     'mount -t tmpfs disk "$0"; mkdir "$0/linked"; exec "$@"', str(mount)]
    with Systemd() as systemd:
        broker = make_broker("--shards", "1", start=False, wrapper=with_new_disk,
                             data_dir=data_root / "link" if below == "link" else mount / below,
                             environment={"STATE_DIRECTORY": f"/none:{state}",
                                          **systemd.environment})
        for _ in "first disk", "replaced disk":
            assert write(broker.start(), "v").stop() == 0
        broker.wrapper = []
        said = failure(broker.start(ready=False), 75)
        assert f"a file system at {mount.resolve()}," in said and not any(mount.iterdir())
        assert make_broker(environment=broker.environment).stop() == 0  # Another --data-dir.
        (mount / "linked").mkdir()
        assert failure(broker.start(ready=False), 75) == said
        os.remove(said.split("sudo rm ")[1])
        for _ in "new start", "wiped directory":
            assert write(broker.start(), "v").stop() == 0
            shutil.rmtree(broker.data_dir.resolve())
            broker.data_dir.resolve().mkdir()


@pytest.mark.root
def test_root_restores_and_converts_as_the_owner_of_the_data(make_broker, data_root):
    backup, data = data_root / "backup", data_root / "restored"
    write(make_broker("--shards", "1"), "kept").esk("backup", str(backup))
    backup.chmod(0o600)
    data.mkdir()
    os.chown(data, OTHER_USER, 0)
    broker = make_broker("--shards", "1", data_dir=data, start=False)
    assert broker.start("--restore", str(backup), ready=False).wait_exit() == 0, broker.log_text()
    assert {path.stat().st_uid for path in data.rglob("*")} == {OTHER_USER}
    broker.recover()
    assert {path.stat().st_uid for path in data.rglob("*")} == {OTHER_USER}
    assert broker.start().client().values("t") == ["kept"]
    assert broker.events("data-of-root", level="warn", user=OTHER_USER)


@pytest.mark.parametrize("name", ["", "journal", "groups"])
def test_a_link_to_a_missing_disk_is_retried(make_broker, data_root, name):
    with Systemd() as systemd:
        broker = make_broker("--shards", "1", environment=systemd.environment)
        assert write(broker, "v").stop() == 0
        link = broker.data_dir / name
        link.rename(data_root / "absent")
        link.symlink_to(data_root / "disk")
        assert "link to a missing folder" in failure(broker.start(ready=False), 75)
        (data_root / "absent").rename(data_root / "disk")
        assert broker.start().client().values("t") == ["v"]


@pytest.mark.root
def test_root_recovers_from_a_backup_that_only_root_can_read(make_broker, data_root):
    backup, data = data_root / "private/backup", data_root / "recovered"
    backup.parent.mkdir(0o700)
    old = write(make_broker("--shards", "1"), "kept")
    old.esk("backup", str(backup))
    old.stop()
    data.mkdir()
    os.chown(data, OTHER_USER, 0)
    broker = make_broker("--shards", "1", data_dir=data, start=False)
    assert "must be able to read each source" in refusal(broker, str(old.data_dir))
    broker.recover(backup)
    assert {path.stat().st_uid for path in data.rglob("*")} == {OTHER_USER}
    assert broker.start().client().values("t") == ["kept"]


@pytest.mark.root
def test_a_broker_names_the_remedy_for_a_directory_of_root(make_broker, data_root):
    data = data_root / "of-root"
    data.mkdir(0o700)
    data_root.chmod(0o755)
    wrapper = ["setpriv", f"--reuid={OTHER_USER}", f"--regid={OTHER_USER}", "--clear-groups"]
    broker = make_broker(data_dir=data, wrapper=wrapper, start=False)
    assert f"chown -R {OTHER_USER}: {data}" in failure(broker.start(ready=False), 1)
