# SPDX-License-Identifier: Apache-2.0
"""The stored mirror of tests/data/VERSION/, with expiring keys and ACLs on schema subjects.

mirror.tar.xz holds `source` and `standby`, the data directories of two killed brokers. The
standby's mirror `prod` follows the source's topic `orders`, its groups, its ACLs and its schemas,
and has promoted the topic `moved`. mirror.json holds the secrets of the `keys`, and the standby's
`acls` and `answers` before the kill.
"""
import pathlib
from collections.abc import Callable

from data.stored import Stored
from data.stored_cluster import OPTIONS
from harness import Broker

# The mirror stores these addresses, so they cannot be free ports. See addresses_reserved.
SOURCE_HTTP, SOURCE_KAFKA = "127.26.0.4:19000", "127.26.0.4:19092"


class StoredMirror(Stored):
    def __init__(self, folder: pathlib.Path) -> None:
        self.archive = folder / "mirror.tar.xz"
        self.path = folder / "mirror.json"


def start_source(make_broker: Callable[..., Broker], folder: pathlib.Path) -> Broker:
    return make_broker(*OPTIONS, "--auth", "required", "--bind", SOURCE_HTTP, "--bind-kafka",
                       SOURCE_KAFKA, data_dir=folder / "source", start=True)


def start_standby(make_broker: Callable[..., Broker], folder: pathlib.Path, secret: str) -> Broker:
    """`secret` belongs to the source's admin key."""
    credentials = folder / "credentials"
    credentials.mkdir(exist_ok=True)
    (credentials / "reader").write_text(
        "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-256\nsasl.username=bootstrap\n"
        f"sasl.password={secret}\nbasic.auth.user.info=bootstrap:{secret}\n")
    return make_broker(*OPTIONS, "--auth", "required", "--mirror-credentials", str(credentials),
                       data_dir=folder / "standby", start=True)
