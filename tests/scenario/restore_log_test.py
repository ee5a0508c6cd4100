# SPDX-License-Identifier: Apache-2.0
"""A restore that follows the guide logs nothing misleading."""
import datetime
import time


def test_a_restore_names_the_time_of_its_backup_and_warns_of_no_acls(make_broker, data_root):
    old = make_broker()
    old.esk("acl", "add", "--allow-principal", "User:shop", "--consumer", "--topic", "t",
            "--group", "g")
    began = int(time.time())
    old.esk("backup", data_root / "backup")
    ended = time.time()
    new = make_broker(start=False).start("--restore", str(data_root / "backup"), ready=False)
    assert new.wait_exit() == 0
    assert not new.events("acls-not-enforced")
    taken = datetime.datetime.fromisoformat(new.events("unpacked")[0]["taken"])
    assert began <= taken.timestamp() <= ended
    new.start().wait_for_event("acls-not-enforced")
