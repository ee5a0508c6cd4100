# SPDX-License-Identifier: Apache-2.0
"""The contract of object stores on Microsoft's Azurite, with each kind of Azure's credentials.
Azurite and the mock of the token services listen on loopback, and Azurite's telemetry is off."""
import base64
import email.utils
import hmac
import http.client
import json
import os
import re
import ssl
import subprocess
import time
import urllib.parse

import pytest

from harness.certificates import Authority
from harness.clouds import ACCOUNT, ACCOUNT_KEY, STORAGE, Tokens, base64url, shared_key
from harness.registries import NPM, installed, required
from harness.store_contract import check_contract

VERSION = "2021-08-06"
PREFIX = "some/prefix/"


class Container:
    def __init__(self, port, authority):
        self.port, self.authority = port, authority
        self.options = ("--tier", f"az://{ACCOUNT}/bucket/{PREFIX}",
                        "--tier-endpoint", f"https://127.0.0.1:{port}/{ACCOUNT}")
        self.call("PUT", "?restype=container")

    def call(self, method, rest):
        target = f"/{ACCOUNT}/bucket{rest}"
        headers = {"x-ms-version": VERSION, "x-ms-date": email.utils.formatdate(usegmt=True)}
        connection = http.client.HTTPSConnection(
            "127.0.0.1", self.port, context=ssl.create_default_context(cafile=self.authority))
        connection.request(method, target,
                           headers=headers | {"authorization": shared_key(method, target, headers)})
        answer = connection.getresponse()
        text = answer.read()
        connection.close()
        assert answer.status < 300, text
        return text

    def names(self, part):
        listing = self.call("GET", "?comp=list&restype=container").decode()
        return [name for name in re.findall(f"<Name>{PREFIX}(.*?)<", listing) if part in name]

    def read(self, name):
        return self.call("GET", f"/{PREFIX}{name}")

    def remove(self, name):
        self.call("DELETE", f"/{PREFIX}{name}")


@pytest.fixture
def container(data_root):
    folder = installed("azurite", [*NPM, "--prefix", ".", "azurite@3.38.0"])
    authority = Authority(data_root / "tls")
    pair = authority.server()
    command = [required("node"), folder / "node_modules/azurite/dist/src/blob/main.js",
               "--disableTelemetry", "--blobHost", "127.0.0.1", "--blobPort", "0", "--silent",
               "--inMemoryPersistence", "--oauth", "basic", "--cert", pair.certificate,
               "--key", pair.key]
    environment = os.environ | {"AZURITE_ACCOUNTS": f"{ACCOUNT}:{ACCOUNT_KEY}"}
    with subprocess.Popen(command, cwd=data_root, env=environment, stdout=subprocess.PIPE,
                          text=True) as process:
        try:
            ready = next(line for line in process.stdout if "successfully listens" in line)
            yield Container(int(ready.rpartition(":")[2]), authority.certificate)
        finally:
            process.kill()


def container_sas():
    """A service SAS with only the rights that the manual asks for."""
    expiry = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + 3600))
    lines = ["rwdl", "", expiry, f"/blob/{ACCOUNT}/bucket", "", "", "https", VERSION, "c"]
    lines += [""] * 7
    digest = hmac.digest(base64.b64decode(ACCOUNT_KEY), "\n".join(lines).encode(), "sha256")
    return urllib.parse.urlencode({"sp": "rwdl", "se": expiry, "spr": "https", "sv": VERSION,
                                   "sr": "c", "sig": base64.b64encode(digest)})


def access_token():
    """Azurite checks a token's claims, but not its signature."""
    now = int(time.time())
    claims = {"aud": STORAGE, "iss": "https://sts.windows.net/tenant-1/", "iat": now,
              "nbf": now - 60, "exp": now + 3600}
    return ".".join(base64url(json.dumps(part).encode()) for part in ({"alg": "RS256"}, claims, ""))


@pytest.mark.parametrize("kind", ["key", "sas", "workload", "managed"])
def test_azurite_keeps_the_contract(make_broker, container, data_root, kind):
    with Tokens() as tokens:
        tokens.token = access_token()
        variables = {"key": {"AZURE_STORAGE_KEY": ACCOUNT_KEY},
                     "sas": {"AZURE_STORAGE_SAS_TOKEN": container_sas()},
                     "workload": tokens.workload_identity(data_root / "token"),
                     "managed": {"ESKER_TIER_INSTANCE_ROLE": "on"}}[kind]
        check_contract(make_broker, container,
                       tokens.environment | variables | {"SSL_CERT_FILE": str(container.authority)})
        # Both brokers, the recovery's plan and its application each ask once.
        assert len(tokens.requests) == (4 if kind in ("workload", "managed") else 0)
