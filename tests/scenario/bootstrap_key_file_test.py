# SPDX-License-Identifier: Apache-2.0
"""The first admin key with a secret that the operator supplies."""
import secrets


def test_the_first_key_has_the_secret_of_the_file(make_broker, tmp_path):
    file, secret = tmp_path / "admin.key", secrets.token_hex(32)
    broker = make_broker("--auth", "required", "--bootstrap-key-file", str(file), start=False)
    for wrong in None, b"", secret[:31].encode(), secret.encode("utf-16"):
        if wrong is not None:
            file.write_bytes(wrong)
        assert broker.start(ready=False).wait_exit() == 1
        assert "--bootstrap-key-file" in broker.log_text() and str(file) in broker.log_text()
        assert secret[:31] not in broker.log_text()

    file.write_bytes(f"{secret}\r\n".encode("utf-8-sig"))
    assert broker.start().client(key=secret).get("/admin/keys").status == 200
    assert not (broker.data_dir / "bootstrap.key").exists()

    file.write_text(secret[::-1])
    broker.restart()
    assert [broker.client(key=key).get("/admin/keys").status
            for key in (secret, secret[::-1])] == [200, 401]
