# SPDX-License-Identifier: Apache-2.0
"""The OpenAPI description matches the broker, and third-party tools can use it.

Schemathesis sends arbitrary values, and a route might take one for an address. It therefore runs
with its broker in a network namespace that has no route to anything else. ESKER_OPENAPI_SEED and
ESKER_OPENAPI_EXAMPLES (for each operation) select another or a longer run.
"""
import importlib
import json
import os
import pathlib
import re
import subprocess
import sys
import urllib.parse

import pytest

from harness import namespaces, registries
from harness.broker import ROOT

HERE = pathlib.Path(__file__).with_name("openapi")
JSON = "application/json"
CHECKS = ("not_a_server_error,status_code_conformance,content_type_conformance,"
          "response_schema_conformance,negative_data_rejection,unsupported_method")


@pytest.fixture(scope="module")
def packages():
    return registries.installed("openapi", [*registries.PIP, "-r", "requirements.txt"],
                                HERE / "requirements.txt")


@pytest.fixture
def isolated(packages):
    """Moves this thread, and the processes that it starts, into a network of their own."""
    if not namespaces.is_possible():
        pytest.skip("network namespaces need root, iproute2 and iptables")
    network = namespaces.Network(0)
    yield packages
    network.close()


def run_python(paths, folder, *arguments, **variables):
    environment = {name: value for name, value in os.environ.items()
                   if not name.lower().endswith("_proxy")}
    environment |= {"PYTHONPATH": os.pathsep.join(map(str, paths)), "PYTHONHASHSEED": "0"}
    done = subprocess.run([sys.executable, "-B", *map(str, arguments)], cwd=folder, text=True,
                          env=environment | variables, capture_output=True, timeout=850,
                          check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def operations(description):
    return [(method.upper(), path, operation) for path, methods in description["paths"].items()
            for method, operation in methods.items()]


def is_endless(operation):
    return "text/event-stream" in operation["responses"].get("200", {}).get("content", {})


def populate(client):
    """Creates what the description's examples name."""
    client.create_topic("orders")
    record = {"key": "user-1", "value": "checkout", "headers": {"a": ["b", None]}, "sequence": 0}
    for path, body in [
        ("/topics/orders/produce", {"producer_id": "shop", "records": [record]}),
        ("/groups/analytics/commit", {"topic": "orders", "partition": 0, "offset": 0}),
        ("/schemas", {"subject": "orders-value", "type": "avro", "schema": '"string"'}),
    ]:
        assert client.post(path, body).status == 200


def closed(schema):
    """Returns a copy in which no object allows fields that it does not describe."""
    if isinstance(schema, list):
        return [closed(element) for element in schema]
    if not isinstance(schema, dict):
        return schema
    copy = {name: closed(value) for name, value in schema.items()}
    return {"additionalProperties": False, **copy} if "properties" in schema else copy


def example_request(path, operation):
    """Returns the target and the body, or None if a required value has no example."""
    query = {}
    for parameter in operation["parameters"]:
        if "example" not in parameter:
            if parameter["required"]:
                return None
        elif parameter["in"] == "path":
            path = path.replace(f"{{{parameter['name']}}}", str(parameter["example"]))
        else:
            value = parameter["example"]
            query[parameter["name"]] = json.dumps(value) if isinstance(value, bool) else value
    body = operation.get("requestBody", {}).get("content", {}).get(JSON, {"example": None})
    target = f"{path}?{urllib.parse.urlencode(query)}".rstrip("?")
    return (target, body["example"]) if "example" in body else None


def test_the_responses_to_the_examples_have_only_described_fields(isolated, make_broker,
                                                                  monkeypatch):
    monkeypatch.syspath_prepend(isolated)
    validator = importlib.import_module("jsonschema_rs").Draft202012Validator
    client = make_broker("--auth", "required").admin()
    populate(client)
    description = client.get("/openapi.json").json
    components = closed(description["components"])
    checked, problems = set(), []
    order = ["POST", "PUT", "GET", "DELETE"]
    for method, path, operation in sorted(operations(description),
                                          key=lambda row: (order.index(row[0]), -len(row[1]))):
        request = example_request(path, operation)
        if request is None or is_endless(operation):
            continue
        response = client.request(method, *request)
        described = operation["responses"].get(str(response.status), {}).get("content", {})
        if response.status >= 400:
            continue
        if not described:
            problems.append(f"{method} {path}: the status {response.status} is not described")
        elif list(described) == [JSON]:
            checked.add(operation["operationId"])
            schema = validator({**described[JSON]["schema"], "components": components})
            problems += [f"{method} {path}: {error.message}"
                         for error in schema.iter_errors(response.json)]
    assert not problems, "Correct definitions/openapi:\n" + "\n".join(problems)
    assert checked >= {"produce", "consume", "records", "take", "group_describe", "key_create",
                       "schema_get", "status", "cluster", "raft", "producer_list", "topic_delete"}


def test_schemathesis_finds_no_fault(isolated, make_broker, data_root):
    broker = make_broker("--auth", "required")
    populate(broker.admin())
    description = broker.client().get("/openapi.json").json
    # The deletions run last, so that the other operations find what the examples name.
    endless = [operation["operationId"] for _, _, operation in operations(description)
               if is_endless(operation)]
    for selection in ("--exclude-method=DELETE", "--include-method=DELETE"):
        report = run_python(
            [isolated, HERE], data_root, "-m", "schemathesis.cli", "run",
            f"{broker.url}/openapi.json", selection, f"--checks={CHECKS}",
            f"--header=Authorization: Bearer {broker.bootstrap_key()}",
            *(f"--exclude-operation-id={name}" for name in endless),
            "--phases=examples,coverage,fuzzing", "--workers=1", "--max-redirects=0",
            f"--seed={os.environ.get('ESKER_OPENAPI_SEED', '1')}",
            f"--max-examples={os.environ.get('ESKER_OPENAPI_EXAMPLES', '3')}",
            "--generation-database=none", "--suppress-health-check=all", "--no-shrink",
            "--request-timeout=120", "--continue-on-failure", "--no-color",
            SCHEMATHESIS_HOOKS="hooks")
        assert int(re.search(r"(\d+) generated", report)[1]) >= 50, report
    assert broker.admin().get("/readyz").status == 200


def test_a_generated_client_runs_the_first_session_of_the_readme(packages, broker, data_root):
    (data_root / "openapi.json").write_bytes(broker.client().get("/openapi.json").body)
    (data_root / "config.json").write_text('{"post_hooks": []}')
    run_python([packages], data_root, "-m", "openapi_python_client", "generate", "--meta=none",
               "--path=openapi.json", "--config=config.json", "--output-path=esker_client",
               "--fail-on-warning")
    responses = json.loads(run_python([packages, data_root], data_root,
                                      HERE / "first_session.py", broker.url))
    session = (ROOT / "docs/reference/http-api.md").read_text(encoding="utf-8")
    shown = [json.loads(line) for line in session.split("```")[1].splitlines()
             if line.startswith("{")]
    shown[2]["records"][0]["timestamp_ms"] = responses[2]["records"][0]["timestamp_ms"]
    assert responses == shown
