# SPDX-License-Identifier: Apache-2.0
"""The Compose file and the Helm chart: checked and rendered by their own tools, and then run as
the rendered command lines in network namespaces."""
import base64
import importlib
import json
import os
import secrets
import shutil
import subprocess

import pytest
from containers import Container

from harness import namespaces, registries
from harness.broker import ROOT
from harness.cluster import Cluster
from harness.founding import lose_volume, members, start_together
from harness.kafka import KafkaClient

CHART = ROOT / "packaging/helm/esker"
TOOLS = ["micromamba", "create", "--yes", "--quiet", "--prefix", "./tools", "--override-channels",
         "--channel", "conda-forge", "kubernetes-helm=4.2.0", "docker-compose=5.5.1"]


def tool(name, *arguments, check=True, **environment):
    program = shutil.which(name) or registries.installed("deployment", TOOLS) / "tools/bin" / name
    done = subprocess.run([program, *arguments], env=os.environ | environment, text=True,
                          capture_output=True, check=False)
    assert (done.returncode == 0) == check, done
    return done.stdout if check else done.stderr


@pytest.fixture
def render(monkeypatch):
    """render(*settings) maps the kind and the name of each of the chart's objects to the object."""
    monkeypatch.syspath_prepend(registries.installed("yaml", [*registries.PIP, "PyYAML==6.0.3"]))
    yaml = importlib.import_module("yaml")

    def rendered(*settings):
        options = [f"--set={setting}" for setting in settings]
        tool("helm", "lint", "--strict", CHART, *options)
        text = tool("helm", "template", "esker", CHART, "--namespace", "shop", *options)
        return {(item["kind"], item["metadata"]["name"]): item
                for item in yaml.safe_load_all(text) if item}

    return rendered


@pytest.fixture
def make_network(data_root):
    """make_network() returns three machines, an empty Cluster, and a list for the containers. After
    the call, no registry can be reached."""
    if not namespaces.is_possible():
        pytest.skip("network namespaces need root, iproute2 and iptables")
    networks, containers = [], []

    def make():
        networks.append(namespaces.Network(3))
        return networks[0].machines, Cluster(None, data_root), containers

    yield make
    try:
        codes = [container.stop() for container in containers if container.running]
    finally:
        for network in networks:
            network.close()
    assert not any(codes)


def advertised(address):
    client = KafkaClient(address)
    brokers = client.call("Metadata", 12, Topics=[])["Brokers"]
    client.close()
    return {f"{broker['Host']}:{broker['Port']}" for broker in brokers}


def replace_first_volume(cluster, containers):
    client = containers[1].client(key=cluster.admin_key)
    client.create_topic("orders")
    client.produce("orders", "checkout")
    names = sorted(members(cluster, "name").values())
    lose_volume(cluster, containers[0])
    assert cluster.enter(containers[0].start()).node == 4
    cluster.until(lambda: members(cluster, "name").keys() == {2, 3, 4})
    cluster.settle()
    assert sorted(members(cluster, "name").values()) == names
    assert containers[0].client(key=cluster.admin_key).values("orders") == ["checkout"]


def test_the_compose_file_forms_a_cluster_with_two_listeners(make_network, data_root):
    project = json.loads(tool("docker-compose", "--file", ROOT / "packaging/compose.yaml", "config",
                              "--format", "json", CLUSTER_KEY=secrets.token_hex(32)))
    services = project["services"]
    machines, cluster, containers = make_network()
    hosts = dict(zip(services, machines, strict=True))
    for name, service in services.items():
        (volume,), (secret,) = service["volumes"], service["secrets"]
        mounts = {volume["target"]: data_root / f"volume-{volume['source']}",
                  f"/run/secrets/{secret['source']}": cluster.key_file}
        containers.append(Container(data_root / name, hosts[name], service["command"],
                                    service["environment"], mounts, hosts))
    start_together(cluster, containers)

    published = {f"localhost:{port['published']}" for service in services.values()
                 for port in service["ports"] if port["target"] == 19092}
    assert len(published) == 3 and advertised(f"{machines[0].host}:19092") == published
    assert advertised(f"{machines[0].host}:9092") == {f"{name}:9092" for name in services}
    for host, status in (("page.example:19000", 403), ("localhost:19000", 404), ("esker-1", 404)):
        assert containers[0].client().delete("/topics/t", headers={"Host": host}).status == status
    _, program, *check = services["esker-1"]["healthcheck"]["test"]
    assert program == "esk" and containers[0].run_esk(*check) == 0
    replace_first_volume(cluster, containers)


def test_the_chart_forms_a_cluster_that_survives_a_rolling_restart(render, make_network, data_root):
    objects = render()
    stateful_set = objects["StatefulSet", "esker"]["spec"]
    pod = stateful_set["template"]["spec"]
    (container,) = pod["containers"]
    headless = objects["Service", stateful_set["serviceName"]]["spec"]
    assert stateful_set["podManagementPolicy"] == "Parallel"
    assert headless["clusterIP"] == "None" and headless["publishNotReadyAddresses"]
    budget = objects["PodDisruptionBudget", "esker"]["spec"]
    assert budget["maxUnavailable"] == 1
    for selector in (headless["selector"], budget["selector"]["matchLabels"]):
        assert selector.items() <= stateful_set["template"]["metadata"]["labels"].items()

    volumes = {}
    for volume in pod["volumes"]:
        folder = volumes[volume["name"]] = data_root / volume["name"]
        folder.mkdir()
        for name, value in objects["Secret", volume["secret"]["secretName"]]["data"].items():
            (folder / name).write_bytes(base64.b64decode(value))
    machines, cluster, containers = make_network()
    hosts = {f"esker-{number}.{stateful_set['serviceName']}.shop.svc.cluster.local": machine
             for number, machine in enumerate(machines)}
    for number, machine in enumerate(machines):
        name = f"esker-{number}"
        mounts = {mount["mountPath"]: volumes.get(mount["name"], data_root / f"data-{name}")
                  for mount in container["volumeMounts"]}
        arguments = [argument.replace("$(POD_NAME)", name) for argument in container["args"]]
        containers.append(Container(data_root / name, machine, arguments, {}, mounts, hosts))
    start_together(cluster, containers)
    assert containers[0].events("bootstrap-key")
    assert set(members(cluster, "kafka").values()) == {f"{host}:9092" for host in hosts}

    ports = {port["name"]: port["containerPort"] for port in container["ports"]}
    for restarted in reversed(containers):
        restarted.restart()
        for probe in ("startupProbe", "livenessProbe", "readinessProbe"):
            request = container[probe]["httpGet"]
            assert restarted.address.endswith(f":{ports[request['port']]}")
            assert restarted.client().get(request["path"]).status == 200
    replace_first_volume(cluster.settle(), containers)


def test_the_chart_limits_host_names_without_authentication_or_when_asked(render):
    def hosts(*values):
        pod = render(*values)["StatefulSet", "esker"]["spec"]["template"]["spec"]
        return {host for argument in pod["containers"][0]["args"]
                if argument.startswith("--allowed-hosts=")
                for host in argument.partition("=")[2].split(",")}

    assert hosts() == set()
    assert hosts("auth=off") >= {"esker", "esker.shop.svc",
                                 "$(POD_NAME).esker-nodes.shop.svc.cluster.local"}
    assert hosts("allowedHosts={ui.example}") == hosts("auth=off") | {"ui.example"}


def test_the_chart_uses_existing_secrets_and_refuses_too_few_nodes(render):
    objects = render("replicas=5", "clusterKey.existingSecret=key", "tls.existingSecret=site",
                     "auth=off", "extraArgs={--rack=a}", "automountServiceAccountToken=true")
    assert "Secret" not in {kind for kind, _ in objects}
    pod = objects["StatefulSet", "esker"]["spec"]["template"]["spec"]
    assert [volume["secret"]["secretName"] for volume in pod["volumes"]] == ["key", "site"]
    assert pod["automountServiceAccountToken"] is True
    (container,) = pod["containers"]
    options = dict(argument.split("=", 1) for argument in container["args"])
    assert len(options["--join"].split(",")) == 5
    assert (options["--auth"], options["--rack"]) == ("off", "a")
    assert os.path.dirname(options["--tls-key"]) == container["volumeMounts"][2]["mountPath"]
    assert container["readinessProbe"]["httpGet"]["scheme"] == "HTTPS"
    assert "from 3 to 14" in tool("helm", "template", CHART, "--set=replicas=2", check=False)
