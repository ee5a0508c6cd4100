# SPDX-License-Identifier: Apache-2.0
"""The contract of object stores, and the credentials and headers of each cloud. Every endpoint,
token service, metadata service and proxy is a mock on loopback."""
import base64
import contextlib
import json
import os
import time
import types

import pytest

from harness import clouds
from harness.bucket import COLD, QUICK, Bucket, fill, freeze, refusal, status
from harness.clouds import AzureContainer, GoogleBucket, HostStyleBucket, Tokens
from harness.store_contract import check_contract
from harness.waiting import until

ON = "--tier-instance-role", "on"


@pytest.fixture
def tokens():
    with Tokens() as made:
        yield made


@pytest.fixture
def make_store(tokens):
    kinds = {"s3": Bucket, "s3-host": HostStyleBucket, "az": lambda: AzureContainer(tokens),
             "gs": lambda: GoogleBucket(tokens)}
    with contextlib.ExitStack() as stack:
        yield lambda kind: stack.enter_context(kinds[kind]())


@pytest.fixture
def start(make_broker, tokens, data_root):
    """The broker gets no keys but those among the variables."""
    return lambda store, *options, start=True, **variables: make_broker(
        *store.options, *QUICK, *map(str, options), start=start,
        environment=tokens.environment | {"HOME": str(data_root)} | variables)


def write(path, text):
    path.parent.mkdir(exist_ok=True)
    path.with_suffix(".new").write_text(text, encoding="utf-8")
    path.with_suffix(".new").chmod(0o600)
    return path.with_suffix(".new").replace(path)


def last_error(broker, word):
    client = broker.client()
    return until(lambda: word in (text := status(client)["last_error"] or "") and text)


def refusal_at_start(broker):
    assert broker.start(ready=False).wait_exit() != 0
    assert "hush" not in broker.log_text()
    return broker.log_text()


@pytest.mark.parametrize("kind", ["folder", "s3", "s3-host", "az", "gs"])
def test_every_store_keeps_the_contract(make_broker, make_store, tokens, data_root, kind):
    folder = data_root / "store"
    store = make_store(kind) if kind != "folder" else types.SimpleNamespace(
        options=("--tier", f"file://{folder}"), environment={},
        names=lambda part: sorted(name for name in files_below(folder) if part in name),
        read=lambda name: (folder / name).read_bytes(),
        remove=lambda name: (folder / name).unlink())
    account = {"GOOGLE_APPLICATION_CREDENTIALS": tokens.account_file(data_root / "account")
               } if kind == "gs" else {}
    check_contract(make_broker, store, tokens.environment | store.environment | account)
    assert [path for path, _ in tokens.requests] == (["/token"] * 4 if kind == "gs" else [])


def files_below(folder):
    return [f"{parent}/{name}".removeprefix(f"{folder}/")
            for parent, _, names in os.walk(folder) for name in names if not name.endswith(".new")]


@pytest.mark.parametrize("kind, options, headers", [
    ("s3", ["--tier-encryption=sse-s3"], {"x-amz-server-side-encryption": "AES256"}),
    ("s3", ["--tier-encryption=dsse-kms"], {"x-amz-server-side-encryption": "aws:kms:dsse"}),
    ("s3", ["--tier-encryption=sse-kms", "--tier-encryption-key=arn:aws:kms:r:1:key/k"],
     {"x-amz-server-side-encryption": "aws:kms",
      "x-amz-server-side-encryption-aws-kms-key-id": "arn:aws:kms:r:1:key/k"}),
    ("az", ["--tier-encryption-key=scope"], {"x-ms-encryption-scope": "scope"}),
    ("gs", ["--tier-encryption-key=projects/p/cryptoKeys/k", *ON],
     {"x-goog-encryption-kms-key-name": "projects/p/cryptoKeys/k"})])
def test_only_uploads_ask_for_encryption(start, make_store, kind, options, headers):
    def demand(call):
        sent = {name: text for name, text in call.headers.items() if "encryption" in name}
        is_signed = kind != "s3" or all(name in call.headers["authorization"] for name in sent)
        is_right = is_signed and sent == (headers if call.command == "PUT" else {})
        return store.honestly(call) if is_right else refusal(403, "AccessDenied")

    store = make_store(kind)
    store.behave = demand
    start(store, *options, **store.environment).esk("tier", "check")


def test_google_s_checksum_saves_reading_an_upload_back(start, make_store):
    store = make_store("gs")
    client = start(store, *ON).client()
    client.create_topic("t", **COLD)
    freeze(client, 0, 8)
    assert [(method, bool(part)) for method, name, part in store.calls if ".records" in name] == [
        ("PUT", False), ("GET", True), ("GET", True)]  # The index is read again before the release.


@pytest.mark.parametrize("text", [
    "[default]\nregion = eu-west-3\nendpoint_url = {}\n",
    ("[default]\nregion = eu-west-3\nendpoint_url = {}/other\nservices = own\n"
     "[services own]\nsts =\n  endpoint_url = {}/sts\ns3 =\n  endpoint_url = {}\n")])
def test_the_profile_s_endpoint_applies_wherever_the_keys_come_from(start, make_store, tokens,
                                                                    data_root, text):
    store, scopes = make_store("s3"), set()
    store.options = store.options[:2]
    store.behave = lambda call: (scopes.add(call.headers["authorization"].split("/")[2])
                                 or store.honestly(call))
    write(data_root / ".aws/config", text.replace("{}", store.endpoint))
    start(store, **store.environment).wait_for_event("tier-claimed")
    keys = write(data_root / ".aws/credentials",
                 f"[default]\nendpoint_url = {tokens.url}\naws_access_key_id = id\n"
                 f"aws_secret_access_key = {store.secret}")
    start(store, "--tier-keys", keys).wait_for_event("tier-claimed")
    assert scopes == {"eu-west-3"} and not tokens.requests


def test_a_broken_profile_does_not_stop_a_broker_with_other_keys(start, make_store, data_root):
    store = make_store("s3")
    write(data_root / ".aws/config", "[\0d\0")
    broker = start(store, **store.environment)
    assert "UTF-16" in broker.wait_for_event("tier-profile-missing")["error"]
    broker.wait_for_event("tier-claimed")


def test_azure_s_keys_are_read_again_from_their_file(start, make_store, data_root):
    store = make_store("az")
    old_key = base64.b64encode(b"hush" * 16).decode()
    keys = write(data_root / "keys", f"\ufeffexport AZURE_STORAGE_KEY='{old_key}'\r\n")
    broker = start(store, "--tier-keys", keys, **store.environment)
    last_error(broker, "403 AuthenticationFailed")
    write(keys, f'AZURE_STORAGE_SAS_TOKEN="?{clouds.SAS}"\r\n')
    broker.wait_for_event("tier-claimed")
    broker.esk("tier", "check")
    store.behave = lambda _: refusal(404, "ContainerNotFound")
    output = broker.esk("tier", "check", check=False).stdout
    assert output.count("404 ContainerNotFound") == 3 and "hush" not in output + broker.log_text()


def test_a_workload_identity_of_azure_is_renewed_with_the_rotated_token(start, make_store, tokens,
                                                                        data_root):
    store, variables = make_store("az"), tokens.workload_identity(data_root / "token")
    tokens.pod_token, tokens.lifetime_s = "hush-rotated", 1
    broker = start(store, *ON, **variables)
    assert "workload identity" in last_error(broker, "status 400 invalid_client AADSTS700213")
    write(data_root / "token", "hush-rotated\n")
    broker.wait_for_event("tier-claimed")
    count = len(tokens.requests)
    until(lambda: len(tokens.requests) > count)
    assert {path for path, _ in tokens.requests} == {"/tenant-1/oauth2/v2.0/token"}
    assert "hush" not in broker.log_text()


@pytest.mark.parametrize("kind, path, variables", [
    ("az", clouds.AZURE_METADATA, {"AZURE_CLIENT_ID": "client-2"}),
    ("az", "/agent", {"IDENTITY_ENDPOINT": "{}/agent", "IDENTITY_HEADER": "hush"}),
    ("gs", clouds.GOOGLE_METADATA, {})])
def test_a_metadata_service_is_asked_only_on_request(start, make_store, tokens, kind, path,
                                                     variables):
    store = make_store(kind)
    variables = {name: text.format(tokens.url) for name, text in variables.items()}
    assert "--tier-instance-role on" in refusal_at_start(start(store, start=False, **variables))
    assert not tokens.requests
    start(store, *ON, **variables).esk("tier", "check")
    assert [(asked, fields.get("client_id")) for asked, fields in tokens.requests] == [
        (path, variables.get("AZURE_CLIENT_ID"))]


def test_a_revoked_token_is_replaced_through_a_busy_token_service(start, make_store, tokens,
                                                                  data_root):
    store = make_store("gs")
    tokens.failures = [503]
    broker = start(store, "--tier-keys", tokens.account_file(data_root / "account"))
    assert broker.client().post("/admin/tier/claim").status == 200
    tokens.token = "hush-2"
    until(lambda: broker.client().post("/admin/tier/check").json["ok"])
    assert len(tokens.requests) == 3 and "hush" not in broker.log_text()


def test_azure_s_metadata_service_is_asked_again_during_its_update(start, make_store, tokens):
    tokens.failures = [404, 410]
    assert start(make_store("az"), *ON).client().post("/admin/tier/claim").status == 200


def test_the_longest_token_of_google_is_accepted(start, make_store, tokens):
    tokens.token = "t" * 12288
    start(make_store("gs"), *ON).esk("tier", "check")


@pytest.mark.parametrize("headers", [
    {"Retry-After": "600"},
    {"Retry-After": "Tue, 01 Jan 2030 00:10:00 GMT", "Date": "Tue, 01 Jan 2030 00:00:00 GMT"}])
def test_a_token_service_is_not_asked_before_its_retry_after(start, make_store, tokens, headers):
    tokens.failures, tokens.headers = [429] * 9, headers
    broker = start(make_store("az"), *ON, "--tier-timeout", "1s")
    # A call fails after 2 s of retries, and without the header the service is asked each second.
    assert "status 429" in last_error(broker, "waiting 600 s")
    count = len(tokens.requests)
    assert not broker.client().post("/admin/tier/check").json["ok"]
    assert len(tokens.requests) == count


@pytest.mark.parametrize("scheme, is_for_token", [("http", False), ("https", False),
                                                  ("https", True)])
def test_a_proxy_that_wants_a_login_is_named(start, make_store, tokens, data_root, scheme,
                                             is_for_token):
    store, proxy = make_store("gs" if is_for_token else "s3"), tokens.url.removeprefix("http://")
    tokens.failures, url = [407] * 100000, f"{scheme}://behind.invalid"
    options = ("--tier-keys", tokens.account_file(data_root / "account", token_uri=url + "/token")
               ) if is_for_token else ("--tier-endpoint", url)
    broker = start(store, *options, **store.environment,
                   **{f"{scheme}_proxy": f"http://user:hush@{proxy}"})
    assert f"the proxy {proxy} in {scheme}_proxy refused {url} " in last_error(broker, "status 407")
    assert "hush" not in broker.log_text()


def test_changes_of_one_object_at_google_are_spaced(start, make_store):
    def limit(call):
        if call.command != "GET" and ("/list." in call.name or "/checks/" in call.name):
            if time.monotonic() < allowed.get(call.name, 0):
                refused.append(call.name)
            allowed[call.name] = time.monotonic() + 0.2
        return store.honestly(call)

    store, allowed, refused = make_store("gs"), {}, []
    store.behave = limit
    broker = start(store, *ON, "--tier-interval", "200ms")  # It stands for Google's second.
    client = broker.client()
    client.create_topic("t", **COLD)
    until(lambda: fill(client, 0, 4) or store.count("PUT", "list.b") >= 4)
    broker.esk("tier", "check")
    assert not refused


def test_a_check_outlasts_google_s_limit_on_changes_of_one_object(start, make_store):
    store, refusals = make_store("gs"), [refusal(429, "SlowDown")] * 5
    store.behave = lambda call: (
        refusals.pop() if refusals and call.command == "PUT" and "/checks/" in call.name
        and call.name in store.objects else store.honestly(call))
    start(store, *ON).esk("tier", "check")
    assert not refusals


@pytest.mark.parametrize("kind, options, variables, cause", [
    ("az", [], {"AZURE_STORAGE_KEY": "hush!"}, "in base64"),
    ("az", [], {"AZURE_STORAGE_SAS_TOKEN": "https://a.invalid/c?sv=1&sig=hush"}, "question mark"),
    ("az", [], {"AZURE_STORAGE_CONNECTION_STRING": "AccountKey=hush"}, "copy its AccountKey"),
    ("az", [], {"AZURE_STORAGE_ACCOUNT": "other"}, "az://ACCOUNT/CONTAINER"),
    ("az", [], {"AZURE_FEDERATED_TOKEN_FILE": "/token"}, "needs AZURE_CLIENT_ID"),
    ("az", ["--tier-region=r"], {}, "--tier-region is only for s3://"),
    ("s3", ["--tier-addressing=host"], {}, "not an IP address"),
    ("s3", ["--tier-encryption-key=k"], {}, "needs --tier-encryption sse-kms"),
    ("gs", ["--tier-encryption-key=a b"], {}, "the name of a key")])
def test_wrong_settings_stop_the_start(start, make_store, kind, options, variables, cause):
    assert cause in refusal_at_start(start(make_store(kind), *options, start=False, **variables))


def test_a_file_of_another_kind_is_no_service_account(start, make_store, tokens, data_root):
    store, path = make_store("gs"), data_root / "account"
    for members, cause in [({"type": "authorized_user"}, "its type"),
                           ({"private_key": "hush"}, "RSA key"), ({"token_uri": ""}, "token_uri")]:
        tokens.account_file(path, **members)
        assert cause in refusal_at_start(start(store, "--tier-keys", path, start=False))
    write(path, json.dumps({"private_key": "hush"})[:-1])
    assert "not JSON" in refusal_at_start(start(store, "--tier-keys", path, start=False))
