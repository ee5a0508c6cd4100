# SPDX-License-Identifier: Apache-2.0
"""The stored brokers of tests/data/VERSION/ that require authentication. They hold ACLs,
identities, listeners, delayed jobs and dead letters.

features.tar.xz holds `single`, the data directory of a killed broker; node-1 to node-3, those of a
killed cluster; and `backup`, a backup of that cluster. For "single" and for "cluster",
features.json holds the admin's `key`, the `answers` before the kill, and `made_at_s`. From v11
on, it also holds the secrets of two `readers`, each of which has created one group and adopted one.
"""
import json
import pathlib

from data.stored import Stored
from harness import oidc

PASSWORD = "pässword"
DELAY_S = 7 * 86400


class StoredFeatures(Stored):
    def __init__(self, folder: pathlib.Path) -> None:
        self.archive = folder / "features.tar.xz"
        self.path = folder / "features.json"


def options_of(node: int, folder: pathlib.Path) -> list[str]:
    """Returns a node's options, and writes the token issuer's public key to the folder."""
    key_set = folder / f"jwks-{node}.json"
    key_set.write_text(json.dumps({"keys": [oidc.public_jwk("first")]}))
    return [*oidc.options(key_set), "--listener",
            f"name=outside,protocol=kafka,bind=127.0.0.1:0,advertise=node-{node}.example:19092"]
