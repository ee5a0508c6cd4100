# SPDX-License-Identifier: Apache-2.0
"""The Compose file and the Helm chart: checked and rendered by their own tools, and then run as
the rendered command lines in network namespaces. kubernetes_test.py installs the chart."""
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
from harness.certificates import Authority
from harness.cluster import Cluster
from harness.copies import kill_all, snapshot
from harness.founding import lose_volume, members, start_together
from harness.kafka import KafkaClient
from harness.recovery import GAP
from harness.waiting import until
from kube.release import guide_commands

CHART = ROOT / "packaging/helm/esker"
TOOLS = [*registries.CONDA, "kubernetes-helm=4.2.0", "docker-compose=5.5.1"]
OWN_KEY = "--set=clusterKey.existingSecret=own"


def tool(name, *arguments, check=True, **environment):
    program = shutil.which(name) or registries.installed("deployment", TOOLS) / "tools/bin" / name
    done = subprocess.run([program, *arguments], env=os.environ | environment, text=True,
                          capture_output=True, check=False)
    assert (done.returncode == 0) == check, done
    return done.stdout if check else done.stderr


@pytest.fixture
def render(monkeypatch):
    """render(*settings) maps the kind and the name of each of the chart's objects to the object."""
    monkeypatch.syspath_prepend(registries.installed("yaml", [*registries.PIP, "PyYAML==6.0.5"]))
    yaml = importlib.import_module("yaml")

    def rendered(*settings, chart=CHART, namespace="shop"):
        options = ["--kube-version=1.35.0", OWN_KEY, *(f"--set={setting}" for setting in settings)]
        tool("helm", "lint", "--strict", chart, *options)
        text = tool("helm", "template", "esker", chart, "--namespace", namespace, *options)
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

    published = {f"127.0.0.1:{port['published']}" for service in services.values()
                 for port in service["ports"] if port["target"] == 19092}
    assert len(published) == 3 and advertised(f"{machines[0].host}:19092") == published
    assert advertised(f"{machines[0].host}:9092") == {f"{name}:9092" for name in services}
    for host, status in (("page.example:19000", 403), ("localhost:19000", 404), ("esker-1", 404)):
        assert containers[0].client().delete("/topics/t", headers={"Host": host}).status == status
    _, program, *check = services["esker-1"]["healthcheck"]["test"]
    assert program == "esk"
    replace_first_volume(cluster, containers)
    until(lambda: containers[0].run_esk(*check) == 0)
    assert [container.stop() for container in containers] == [0, 0, 0]
    assert containers[0].start(ready=True).run_esk(*check) == 1  # It cannot catch up alone.


def pod_of(objects):
    return objects["StatefulSet", "esker"]["spec"]["template"]["spec"]


@pytest.mark.parametrize("commit", ["817bc27", "68aaea97", "f057438d"])
def test_the_chart_upgrades_a_release_with_only_its_old_values(render, tmp_path, commit):
    """`helm upgrade --reuse-values` renders the new templates with the old values.yaml."""
    archive = subprocess.run(["git", "-C", ROOT, "archive", f"{commit}:packaging/helm/esker"],
                             capture_output=True, check=False)
    if archive.returncode != 0:
        pytest.skip("the Git history lacks the release")
    subprocess.run(["tar", "-x", "-C", tmp_path], input=archive.stdout, check=True)
    old = render(chart=tmp_path)["StatefulSet", "esker"]["spec"]
    shutil.copytree(CHART, tmp_path, ignore=shutil.ignore_patterns("values.yaml"),
                    dirs_exist_ok=True)
    new = render(chart=tmp_path)["StatefulSet", "esker"]["spec"]
    pause = f"rollingUpdate.minReadySeconds={old['minReadySeconds']}"
    assert new == render(pause)["StatefulSet", "esker"]["spec"]
    assert new | {"template": None} == old | {"template": None}
    before, after = ({word for word in spec["template"]["spec"]["containers"][0]["args"]
                      if word.startswith(("--advertise", "--cluster-advertise", "--node-name"))}
                     for spec in (old, new))
    assert len(before) == 3 and after == before  # Certificates cover these names.


@pytest.mark.parametrize("setting, delay", [
    ("replicas=3", "75s"), ("rollingUpdate.leadDelaySeconds=0", "0s"),
    ("extraEnv[0].name=ESKER_LEAD_DELAY,extraEnv[0].value=2m", "2m")])
def test_a_new_pod_waits_for_dns_caches_before_it_leads(render, setting, delay):
    variables = pod_of(render(setting))["containers"][0]["env"]
    assert [item["value"] for item in variables if item["name"] == "ESKER_LEAD_DELAY"] == [delay]


def test_the_cluster_port_bypasses_sidecars(render):
    def annotations(setting):
        pod = render(setting)["StatefulSet", "esker"]["spec"]["template"]
        return pod["metadata"]["annotations"]

    assert annotations(r"podAnnotations.config\.linkerd\.io/skip-outbound-ports=25\, 443") == {
        "traffic.sidecar.istio.io/excludeInboundPorts": "9003",
        "traffic.sidecar.istio.io/excludeOutboundPorts": "9003",
        "config.linkerd.io/skip-inbound-ports": "9003",
        "config.linkerd.io/skip-outbound-ports": "25,443,9003"}
    assert annotations("mesh.excludeClusterPort=false,podAnnotations.a=b") == {"a": "b"}


def test_the_chart_s_objects_refer_to_each_other(render):
    objects = render("serviceMonitor.enabled=true,serviceMonitor.keySecret=metrics",
                     "serviceMonitor.interval=5s,serviceMonitor.labels.release=watch",
                     "serviceMonitor.tlsConfig.ca.secret.name=ca,tls.existingSecret=site",
                     "prometheusRule.enabled=true,prometheusRule.labels.release=watch",
                     "external.enabled=true,external.domain=shop.example,external.kafkaPort=443",
                     "external.type=ClusterIP,external.annotations.tier=inner,podLabels.team=shop",
                     "serviceAccount.create=true,serviceAccount.name=broker,userId=1000660000",
                     "serviceAccount.annotations.role=store,rollingUpdate.stopWaitSeconds=90",
                     "racks.fromZones=true")
    pod, headless = pod_of(objects), objects["Service", "esker-nodes"]["spec"]
    (container,) = pod["containers"]
    labels = objects["StatefulSet", "esker"]["spec"]["template"]["metadata"]["labels"]
    budget = objects["PodDisruptionBudget", "esker"]["spec"]
    assert headless["clusterIP"] == "None" and headless["publishNotReadyAddresses"]
    assert budget["maxUnavailable"] == 1
    for selector in headless["selector"], budget["selector"]["matchLabels"], {"team": "shop"}:
        assert selector.items() <= labels.items()
    account = objects["ServiceAccount", pod["serviceAccountName"]]["metadata"]
    assert (account["name"], account["annotations"]) == ("broker", {"role": "store"})
    assert pod["securityContext"]["runAsUser"] == pod["securityContext"]["fsGroup"] == 1000660000
    assert "--rack=$(ZONE)" in container["args"] and container["env"][-1]["name"] == "ZONE"
    assert "--max-wait=90s" in container["lifecycle"]["preStop"]["exec"]["command"]
    assert pod["terminationGracePeriodSeconds"] >= 90 + 30

    outside = objects["Service", "esker-2-outside"]
    assert set(outside["metadata"]["annotations"].values()) == {"inner", "esker-2.shop.example"}
    assert (outside["spec"]["type"], outside["spec"]["ports"][-1]["port"]) == ("ClusterIP", 443)
    assert {port["targetPort"] for port in outside["spec"]["ports"]} <= {
        port["name"] for port in container["ports"]}
    assert any(text.endswith("$(POD_NAME).shop.example:443") for text in container["args"])

    monitor, rules = objects["ServiceMonitor", "esker"], objects["PrometheusRule", "esker"]
    assert [name for (kind, name), item in objects.items() if kind == "Service" and
            monitor["spec"]["selector"]["matchLabels"].items() <= item["metadata"]["labels"].items()
            ] == ["esker-nodes"]
    (endpoint,) = monitor["spec"]["endpoints"]
    assert (endpoint["scheme"], endpoint["interval"]) == ("https", "5s")
    assert endpoint["authorization"]["credentials"]["name"] == "metrics"
    assert endpoint["tlsConfig"].keys() == {"ca", "serverName"}
    assert {item["metadata"]["labels"]["release"] for item in (monitor, rules)} == {"watch"}
    assert rules["spec"] == importlib.import_module("yaml").safe_load(
        (ROOT / "monitoring/prometheus-rules.yml").read_text()), (
        "run ./do generate")


def test_with_ipv6_every_listener_has_an_empty_host(render):
    objects = render("ipv6=true,external.enabled=true,external.type=NodePort")
    arguments = pod_of(objects)["containers"][0]["args"]
    assert {"--bind=:9000", "--bind-binary=:9001", "--bind-kafka=:9092",
            "--cluster-bind=:9003"} <= set(arguments)
    assert arguments[-1].endswith("bind=:9094,advertise=[$(HOST_IP)]:3004$(POD_INDEX)")


def test_node_ports_can_have_dns_names(render):
    objects = render("external.enabled=true,external.type=NodePort,external.domain=shop.example")
    assert objects["Service", "esker-2-outside"]["spec"]["ports"][-1]["nodePort"] == 30042
    assert pod_of(objects)["containers"][0]["args"][-1].endswith(
        "advertise=$(POD_NAME).shop.example:3004$(POD_INDEX)")


def test_the_hook_works_over_tls_without_a_key_or_a_certificate(render, make_broker, tmp_path):
    (container,) = pod_of(render("tls.existingSecret=site"))["containers"]
    authority, key = Authority(tmp_path), tmp_path / "cluster.key"
    pair = authority.server()
    key.touch(0o600)
    key.write_text(secrets.token_hex(32))
    broker = make_broker("--auth=required", f"--tls-cert={pair.certificate}",
                         f"--tls-key={pair.key}", f"--tls-client-ca={authority.certificate}",
                         "--tls-client-users=on", "--cluster-bind=127.0.0.1:0",
                         f"--cluster-key={key}", start=False)
    broker.start(ready=False).wait_for_event("ready")
    _, *line = container["lifecycle"]["preStop"]["exec"]["command"]
    assert "--reserve" in line
    line = [text.replace("127.0.0.1:9000", broker.address)
            .replace("/run/secrets/cluster-key/key", str(key)) for text in line]
    assert broker.esk(*line).stdout == "the node may stop\n"
    other = broker.esk("topic", "list", f"--server=https://{broker.address}", "--insecure",
                       f"--cluster-key={key}", check=False)
    assert "certificate is required" in other.stderr


def test_a_job_sends_its_token_only_to_the_release_s_certificate(render, make_broker, tmp_path):
    objects = render("tls.existingSecret=site,users.acls={--cluster}")
    (pod,) = (item["spec"]["template"]["spec"] for (kind, _), item in objects.items()
              if kind == "Job")
    assert pod["volumes"][-1]["secret"] == {
        "secretName": "site", "items": [{"key": "tls.crt", "path": "tls.crt"}]}
    authority, key = Authority(tmp_path), tmp_path / "cluster.key"
    own, other = authority.server(), authority.server()
    key.touch(0o600)
    key.write_text(secrets.token_hex(32))
    broker = make_broker("--auth=required", f"--tls-cert={own.certificate}", f"--tls-key={own.key}",
                         "--cluster-bind=127.0.0.1:0", f"--cluster-key={key}", start=False)
    broker.start(ready=False).wait_for_event("ready")
    for pair, code in (own, 0), (other, 1):
        line = [text.replace("esker.shop.svc.cluster.local:9000", broker.address)
                .replace("/run/secrets/cluster-key/key", str(key))
                .replace("/run/secrets/tls/tls.crt", str(pair.certificate))
                for text in pod["containers"][0]["args"]]
        assert broker.esk("key", "list", *line, check=False).returncode == code


def test_the_kubernetes_tests_follow_every_section_with_commands():
    source = (ROOT / "tests/further/kubernetes_test.py").read_text()
    assert [heading for heading in guide_commands() if f'follow("{heading}"' not in source] == []


def test_the_pods_template_does_not_depend_on_their_number(render):
    assert pod_of(render("replicas=1")) == pod_of(render("replicas=5"))


def test_the_values_for_platform_teams_reach_their_objects(render):
    objects = render("fullnameOverride=events,priorityClassName=high,service.annotations.a=b",
                     "storage.annotations.c=d,networkPolicy.enabled=true,jobAnnotations.e=f",
                     "networkPolicy.clients[0].podSelector.matchLabels.team=shop",
                     "initContainers[0].name=first,recovery.from=,users.acls={--cluster}",
                     "topics[0].name=prices,topics[0].partitions=6,topics[0].cleanupPolicy=compact")
    # The guard has the release's name, so that it notices a changed name of the other objects.
    assert [name for _, name in objects if not name.startswith("events")] == ["esker-cluster-guard"]
    assert objects["Service", "events"]["metadata"]["annotations"] == {"a": "b"}
    spec = objects["StatefulSet", "events"]["spec"]
    assert spec["volumeClaimTemplates"][0]["metadata"]["annotations"] == {"c": "d"}
    pod = spec["template"]["spec"]
    assert pod["initContainers"] == [{"name": "first"}]
    assert "--topic=prices:6:compact" in pod["containers"][0]["args"]
    (job,) = (item["spec"]["template"] for (kind, _), item in objects.items() if kind == "Job")
    assert pod["priorityClassName"] == job["spec"]["priorityClassName"] == "high"
    assert job["metadata"]["annotations"]["e"] == "f"

    def open_ports(labels):
        return {port["port"] for rule in objects["NetworkPolicy", "events"]["spec"]["ingress"]
                for port in rule["ports"] for peer in rule["from"]
                if peer["podSelector"]["matchLabels"].items() <= labels.items()}

    assert open_ports(spec["template"]["metadata"]["labels"]) == {9003}
    assert open_ports(job["metadata"]["labels"]) == {9000}
    assert open_ports({"team": "shop"}) == {9000, 9001, 9092} and not open_ports({})


def test_a_rehearsal_announces_none_of_its_original_s_names(render):
    dns = r"annotations.external-dns\.alpha\.kubernetes\.io/hostname"
    objects = render("declareCopy=rehearsal:1,external.enabled=true,external.domain=shop.example",
                     f"service.{dns}=kafka.shop.example,service.annotations.tier=inner",
                     f"external.{dns}=all.shop.example,auth=off")
    assert objects["Service", "esker"]["metadata"]["annotations"] == {"tier": "inner"}
    text = str(objects)
    assert text.count(".shop.example") == text.count(".rehearsal.shop.example") == 5


def test_a_single_pod_is_listed_for_the_pods_that_are_added(render):
    join = render("replicas=1")["ConfigMap", "esker-nodes"]["data"]["join"]
    assert join == "esker-0.esker-nodes.shop.svc.cluster.local:9003"


def test_a_recovery_runs_one_pod_that_joins_nobody(render):
    objects = render("recovery.from=volume,recovery.pod=2,recovery.extraArgs={--no-gap}",
                     "recovery.claims={data-esker-0},recovery.plan=abc")
    spec = objects["StatefulSet", "esker"]["spec"]
    assert (spec["replicas"], spec["ordinals"]) == (1, {"start": 2})
    assert pod_of(objects)["initContainers"][0]["args"] == [
        "recover", "/sources/data-esker-0", "--apply=abc", "--no-gap"]
    assert {"name": "source-0", "persistentVolumeClaim": {
        "claimName": "data-esker-0", "readOnly": True}} in pod_of(objects)["volumes"]
    assert objects["ConfigMap", "esker-nodes"]["data"]["join"] == ""


def test_another_name_and_a_recovery_change_the_immutable_guard(render):
    usual, renamed, recovering = (
        render(*settings)["ConfigMap", "esker-cluster-guard"] for settings in (
            [], ["fullnameOverride=new"], ["recovery.from=backup"]))
    assert usual["immutable"] and not recovering["immutable"]
    assert usual["data"] != renamed["data"]


@pytest.mark.parametrize("setting, shards", [
    ("resources.requests.cpu=2500m", "3"), ("resources.requests.cpu=0.5", "1"),
    ("resources.requests.cpu=null,resources.limits.cpu=4", "4"), ("resources=null", "1"),
    ("extraEnv[0].name=ESKER_SHARDS,extraEnv[0].value=07", "07")])
def test_the_shards_follow_the_cpu_request(render, setting, shards):
    pod = pod_of(render(setting, "userId=auto"))
    variables = pod["containers"][0]["env"]
    assert [item["value"] for item in variables if item["name"] == "ESKER_SHARDS"] == [shards]
    assert not pod["securityContext"].keys() & {"runAsUser", "runAsGroup", "fsGroup"}


@pytest.mark.parametrize("setting, named", [
    ("replica=3", "replica"), ("storage.sise=1Gi", "sise"), ("userId=0", "userId"),
    ("auth=false", "with the quotes"), ("external.enabled=true", "external.domain"),
    ("serviceMonitor.enabled=true", "keySecret"), ("racks.fromZones=true", "kubectlImage"),
    ("external.firstNodePort=30041", "firstNodePort"),
    ("external.enabled=true,external.type=NodePort,replicas=11", "at most 10"),
    ("external.enabled=true,external.type=NodePort,external.sourceRanges={::/0}", "firewall"),
    ("tier.instanceRole=true", "tier.url"),
    ("recovery.from=volume,recovery.pod=3", "below"),
    ("clusterKey.existingSecret=", "set clusterKey.existingSecret"),
    ("users.existingSecret=users,auth=off", "auth=required"),
    ("racks.fromZones=true,racks.kubectlImage=kubectl", "serviceAccount")])
def test_the_chart_refuses_wrong_values(setting, named):
    assert named in tool("helm", "template", CHART, "--kube-version=1.34.0", OWN_KEY,
                         f"--set={setting}", check=False)


def test_the_default_values_pass_the_linter():
    assert "0 chart(s) failed" in tool("helm", "lint", "--strict", CHART)


def test_the_chart_passes_the_values_of_tiered_storage(render):
    def options(pod):
        return {text for text in pod["containers"][0]["args"] if text.startswith("--tier")}

    assert options(pod_of(render())) == set()
    assert options(pod_of(render("tier.url=gs://b/p,tier.instanceRole=true"))) == {
        "--tier=gs://b/p", "--tier-instance-role=on"}
    pod = pod_of(render("tier.url=s3://b,tier.endpoint=https://store.invalid,tier.region=r",
                        "tier.addressing=host,tier.encryption=sse-kms,tier.encryptionKey=k",
                        "tier.existingSecret=cold"))
    mount, volume = pod["containers"][0]["volumeMounts"][-1], pod["volumes"][-1]
    assert (volume["name"], volume["secret"]["secretName"]) == (mount["name"], "cold")
    assert options(pod) == {
        "--tier=s3://b", "--tier-endpoint=https://store.invalid", "--tier-region=r",
        "--tier-addressing=host", "--tier-encryption=sse-kms", "--tier-encryption-key=k",
        f"--tier-keys={mount['mountPath']}/keys"}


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
    assert "$(POD_NAME).example" in hosts("auth=off,external.enabled=true,external.domain=example")


@pytest.mark.parametrize("purpose, namespace, gaps", [
    ("rehearsal", "trial", 1), ("move", "market", 0)])
def test_the_chart_declares_a_copy_once(render, make_network, make_broker, data_root, purpose,
                                        namespace, gaps):
    tool("helm", "version")
    machines, cluster, containers = make_network()
    (data_root / "secret").mkdir()
    shutil.copy(cluster.key_file, data_root / "secret/key")

    def install(namespace, volumes, *settings):
        """Replaces all pods at once, and returns the new ones."""
        kill_all(cluster, containers)
        objects = render("auth=off,rollingUpdate.leadDelaySeconds=0", *settings,
                         "extraArgs={--journal-file-bytes=4MiB}", namespace=namespace)
        (main,) = pod_of(objects)["containers"]
        join = objects["ConfigMap", "esker-nodes"]["data"]["join"]
        hosts = {f"esker-{number}.esker-nodes.{namespace}.svc.cluster.local": machine
                 for number, machine in enumerate(machines)}
        for number, volume in enumerate(volumes):
            name, sources = f"esker-{number}", {"data": volume, "cluster-key": data_root / "secret"}
            containers.append(Container(
                data_root / name, machines[number],
                [text.replace("$(POD_NAME)", name) for text in main["args"]],
                {row["name"]: row.get("value") for row in main["env"]} |
                {"POD_NAME": name, "ESKER_JOIN": join},
                {row["mountPath"]: sources[row["name"]] for row in main["volumeMounts"]}, hosts))
        start_together(cluster, containers[-3:])
        return containers[-3:]

    pods = install("shop", [data_root / f"volume-{number}" for number in range(3)])
    pods[0].client().create_topic("orders")
    pods[0].client().produce("orders", "saved")
    if purpose == "move":
        assert [pod.stop() for pod in pods] == [0, 0, 0]
    volumes, setting = [snapshot(pod) for pod in pods], f"declareCopy={purpose}:2027-01-02"
    if purpose == "rehearsal":
        make_broker(data_dir=volumes[0], start=False).recover(*volumes[1:])
        volumes[1:] = data_root / "empty-1", data_root / "empty-2"
    pods = install(namespace, volumes, setting)
    offset = pods[0].client().produce("orders", "new")[0]["offset"]
    assert offset // GAP == gaps

    # The value is forgotten in the release, while a volume is replaced and all pods restart.
    lose_volume(cluster, pods[0])
    cluster.enter(pods[0].start())
    cluster.until(lambda: members(cluster, "name").keys() == cluster.nodes.keys())
    nodes = members(cluster.settle(), "name")
    pods = install(namespace, volumes, setting)
    assert all(pod.events("copy-declared-before") for pod in pods)
    assert members(cluster, "name") == nodes
    assert pods[0].client().produce("orders", "later")[0]["offset"] == offset + 1
    assert pods[0].client().values("orders") == ["saved", "new", "later"]


def test_the_chart_uses_existing_secrets_and_refuses_too_few_nodes(render):
    objects = render("replicas=5", "clusterKey.existingSecret=key", "tls.existingSecret=site",
                     "auth=off", "extraArgs={--rack=a}", "automountServiceAccountToken=true")
    assert "Secret" not in {kind for kind, _ in objects}
    pod = objects["StatefulSet", "esker"]["spec"]["template"]["spec"]
    assert [volume["secret"]["secretName"] for volume in pod["volumes"]] == ["key", "site"]
    assert pod["automountServiceAccountToken"] is True
    (container,) = pod["containers"]
    options = dict(argument.split("=", 1) for argument in container["args"])
    assert len(objects["ConfigMap", "esker-nodes"]["data"]["join"].split(",")) == 5
    assert (options["--auth"], options["--rack"]) == ("off", "a")
    assert os.path.dirname(options["--tls-key"]) == container["volumeMounts"][2]["mountPath"]
    assert container["readinessProbe"]["httpGet"]["scheme"] == "HTTPS"
    startup = container["startupProbe"]  # It must outlast any restore.
    assert 10 * 365 * 86400 < startup["periodSeconds"] * startup["failureThreshold"] < 2**31
    assert "from 3 to 14" in tool("helm", "template", CHART, OWN_KEY, "--set=replicas=2",
                                  check=False)
