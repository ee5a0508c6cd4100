# SPDX-License-Identifier: Apache-2.0
"""The broker serves its OpenAPI description. further.openapi checks the description's content."""
import tomllib

from harness.broker import ROOT


def test_the_description_needs_no_key_and_lists_every_route(make_broker):
    broker = make_broker("--auth", "required")
    response = broker.client().get("/openapi.json")
    assert response.status == 200
    description = response.json
    assert description["openapi"] == "3.1.0"
    assert description["info"]["version"] == broker.admin().get("/status").json["version"]
    routes = tomllib.loads((ROOT / "definitions/routes.toml").read_text(encoding="utf-8"))["route"]
    names = {route["operation"] for route in routes} - {"move"} | {"partition_move"}
    assert {operation["operationId"] for methods in description["paths"].values()
            for operation in methods.values()} == names


def test_the_method_query_is_not_allowed_like_any_other_method_without_a_route(client):
    response = client.request("QUERY", "/topics", {"name": "orders"})
    assert (response.status, response.headers["allow"]) == (405, "GET, HEAD, POST")
    assert client.get("/topics").json == {"topics": []}
