# SPDX-License-Identifier: Apache-2.0
"""The Helm chart on a real Kubernetes, with the commands of the guides. The tests take about an
hour, so they are skipped except in `./do check kubernetes`."""
import contextlib
import json
import os
import re
import shutil
import subprocess
import sys

import operator_kinds
import pytest

from harness.broker import ROOT
from harness.certificates import Authority
from harness.releases import PREVIOUS_RELEASE
from kube.cluster import running_kubernetes
from kube.release import CHART, PODS, SMALL, WAIT_S, Release

pytestmark = [pytest.mark.manual, pytest.mark.skipif("ESKER_TEST_KUBERNETES" not in os.environ,
                                                     reason="run ./do check kubernetes")]


@pytest.fixture(scope="module")
def kubernetes(tmp_path_factory):
    with running_kubernetes(tmp_path_factory.mktemp("kubernetes")) as cluster:
        yield cluster


@pytest.fixture(params=[3, 4], ids=["helm3", "helm4"])
def release(kubernetes, request, tmp_path):
    with contextlib.closing(Release(kubernetes, request.param, tmp_path)) as made:
        yield made


only_helm_4 = pytest.mark.parametrize("release", [4], ids=["helm4"], indirect=True)


@contextlib.contextmanager
def load(release, topic, user, password):
    """Writes to the topic meanwhile, and then checks that it has each record once."""
    with subprocess.Popen(
            [*release.kubernetes.client_wrapper(), sys.executable, ROOT / "tests/kube/load.py",
             f"esker-nodes.{release.namespace}.svc.cluster.local:9092", topic, user, password],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as client:
        try:
            assert client.stdout.readline() == "running\n"
            yield
            result = json.loads(client.communicate(timeout=WAIT_S)[0])
        finally:
            client.kill()
    print(result)
    values = release.esk(f"consume {topic} --offset start").split()
    assert result["failed"] == 0 and sorted(map(int, values)) == list(range(result["sent"]))


def test_no_command_drops_a_member(release):
    release.follow("Installing", 0)
    release.environment["KEY"] = release.secret("esker-admin", "key")
    release.settle()
    release.follow("Installing", 1)
    release.fill()
    first = release.pods()
    release.follow("Adding nodes")
    grown = release.pods()
    assert first.items() < grown.items()

    refused = release.attempt("helm rollback esker 1")
    assert refused.returncode != 0 and "first run esk cluster remove 4" in refused.stderr
    release.follow("Removing a node", 1)
    assert release.upgrade("--set replicas=3").returncode != 0
    assert "first run esk cluster remove 4" in release.run("kubectl logs job/esker-members")
    assert "empty cluster" in release.upgrade("--set replicas=4,fullnameOverride=new").stderr
    assert "uninstall" in release.upgrade("--set replicas=4,recovery.from=volume").stderr
    assert release.pods() == grown

    release.run("kubectl scale statefulset esker --replicas 3")
    release.until(lambda: "replicas to 4 again" in " ".join(release.attempt(
        "kubectl exec esker-0 -- esk status --key $KEY").stdout.split()))
    force = "--force-conflicts" if release.helm == 4 else ""
    release.run(f"helm upgrade esker {CHART} --reuse-values --set replicas=4 {force}")
    release.settle(4)

    release.follow("Removing a node", 0)
    release.follow("Applying the output of `helm template`")
    release.follow("Enlarging the volumes")
    release.settle()
    assert release.pods() == first
    release.follow("Replacing a volume")
    release.check_records()
    release.follow("Uninstalling")
    assert release.pods() == {} and release.secret("esker-cluster-key", "key")


def test_a_failed_upgrade_is_undone_unless_it_has_added_a_member(release):
    release.install()
    first = release.pods()
    undo = "--rollback-on-failure" if release.helm == 4 else "--atomic"
    failing = f"--set users.acls={{--wrong}} {undo} --wait-for-jobs --timeout 90s"
    assert "has been rolled back" in release.upgrade(failing).stderr
    assert "is still a member" in release.upgrade(f"{failing} --set replicas=4").stderr
    release.follow("Removing a node", 1)
    release.run(f"helm upgrade esker {CHART} --reuse-values --set replicas=4")
    release.settle(4)
    assert first.items() < release.pods().items()


def test_a_mistake_in_the_values_blocks_neither_a_rollback_nor_an_uninstall(release):
    release.run(f"helm install esker {CHART} --set image.tag=mistake")
    release.until(lambda: len(release.pods()) == 3)
    release.follow("Uninstalling")

    def break_last_pod(setting):
        old = release.pods()["esker-2"]
        assert release.upgrade(f"--set {setting}").returncode == 0
        release.until(lambda: release.pods().get("esker-2", old) != old)

    release.install()
    release.fill()
    for setting in "image.tag=mistake", "clusterKey.existingSecret=mistake":
        break_last_pod(setting)
        release.run("helm rollback esker")
        release.settle()
    release.check_records()
    break_last_pod("image.tag=mistake")
    release.follow("Uninstalling")


@only_helm_4
def test_the_jobs_verify_tls_and_an_installation_may_follow_an_uninstall_at_once(release):
    domain = f"{release.namespace}.svc.cluster.local"
    pair = Authority(release.folder).server(f"esker.{domain}", also=[f"*.esker-nodes.{domain}"])
    release.run(f"""kubectl create secret tls site --cert {pair.certificate} --key {pair.key}
        kubectl create secret generic key --from-literal=key={"5a" * 32}
        kubectl create secret generic users --from-literal=users=shop=password-of-shop""")
    release.esk_options = "--server https://127.0.0.1:9000 --insecure"
    options = ("--set tls.existingSecret=site,clusterKey.existingSecret=key "
               f"--set users.existingSecret=users,rollingUpdate.stopWaitSeconds={2 * WAIT_S} "
               "--set 'users.acls={--allow-principal User:shop --producer --topic orders}'")
    release.install(options)
    release.fill()
    release.until(lambda: "User:shop" in release.esk("acl list"))
    release.run("helm test esker")
    assert release.upgrade("--set replicas=1").returncode != 0
    assert "is still a member" in release.run("kubectl logs job/esker-members")

    old = release.pods()
    release.run(f"helm uninstall esker; helm install esker {CHART} {options}")
    release.until(lambda: not old.items() & release.pods().items())
    release.settle()
    release.check_records()


def test_an_application_logs_in_after_one_install(release):
    release.follow("Topics and users", 0)
    notes = release.run("helm get notes esker")
    key = release.environment["KEY"] = release.run(notes[notes.index("    kubectl"):]).strip()
    assert all(key not in release.run(f"kubectl logs {pod} --all-containers")
               for pod in release.pods())
    release.run("helm test esker")
    assert "esker-helm-test" not in release.esk("topic list")
    page = (ROOT / "docs/guides/troubleshooting.md").read_text()
    release.run("\n".join(re.findall(r"(?m)^    (kubectl .*)", page)))
    assert json.loads((release.folder / "esker-debug.json").read_text())
    with load(release, "orders", *release.secret("esker-users", "users").split("=")):
        release.follow("Topics and users", 1)
        release.settle()


def test_pods_stop_one_at_a_time_unless_all_are_allowed_to(release):
    release.install()
    release.fill()
    release.esk("cluster may-stop 1 --wait")
    release.run("kubectl delete pod esker-1 esker-2 --wait=false")
    release.settle()
    events = re.findall(r'"event":"node-(dead|alive)"', release.run("kubectl logs esker-0"))
    assert events[-4:] == ["dead", "alive", "dead", "alive"]

    release.follow("Stopping all pods", 1)
    release.until(lambda: len(release.pods()) == 2)
    release.follow("Stopping all pods", 0)
    release.run(f"kubectl wait pod {PODS} --for delete --timeout 300s")


def test_a_backup_and_a_surviving_volume_each_restore_the_cluster(release):
    release.install()
    release.fill()
    release.follow("Taking a backup")
    release.esk("topic delete orders")
    release.follow("On Kubernetes", 0, 1)
    release.settle()
    release.check_records()
    assert release.attempt("helm rollback esker 1").returncode != 0

    release.follow("On Kubernetes", 0, 2, 3)
    release.settle()
    release.check_records()


@pytest.mark.parametrize("moves", [False, True])
def test_snapshots_restore_the_cluster_in_another_namespace(release, kubernetes, tmp_path, moves):
    volumes = kubernetes.folder() / "volumes"
    release.install()
    release.fill()
    claims = release.get("pvc")["items"]
    release.run("helm get values esker --output yaml > saved.yaml")
    release.follow("Uninstalling")
    (tmp_path / "copy").mkdir()
    with contextlib.closing(Release(kubernetes, release.helm, tmp_path / "copy")) as copy:
        shutil.copy(tmp_path / "saved.yaml", copy.folder)
        copy.environment["KEY"] = release.environment["KEY"]
        copy.run("kubectl create secret generic esker-admin --from-literal=key=$KEY")
        for claim in claims:
            name = claim["metadata"]["name"]
            (copy.folder / "claim.json").write_text(json.dumps({
                "apiVersion": "v1", "kind": "PersistentVolumeClaim",
                "metadata": {"name": name, "annotations": {"snapshot": f"{copy.folder}/{name}"}},
                "spec": {key: claim["spec"][key] for key in ("accessModes", "resources")}}))
            copy.run(f"cp -a {volumes / claim['spec']['volumeName']} {name}\n"
                     "kubectl create --filename claim.json")
        if moves:
            copy.follow("Moving to another namespace")
        else:
            copy.follow("On Kubernetes", 2, 3)
        copy.settle()
        copy.check_records()


@only_helm_4
def test_tiered_storage_alone_restores_the_cluster(release):
    (release.folder / "claim.json").write_text(json.dumps({
        "apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "store"},
        "spec": {"accessModes": ["ReadWriteMany"], "resources": {"requests": {"storage": "1Gi"}}}}))
    (release.folder / "tier.json").write_text(json.dumps({
        "tier": {"url": "file:///store"}, "extraArgs": ["--tier-interval=1s"],
        "extraVolumes": [{"name": "store", "persistentVolumeClaim": {"claimName": "store"}}],
        "extraVolumeMounts": [{"name": "store", "mountPath": "/store"}]}))
    release.run("kubectl create --filename claim.json")
    release.install("--values tier.json")
    release.fill()
    release.esk("topic config orders tiered=true segment_ms=1s local_retention_bytes=0")
    release.until(lambda: sum(row.get("local_start_offset", 0) for row in json.loads(
        release.esk("tier status --json"))["partitions"]) == 100)
    release.follow("On Kubernetes", 0)
    release.run(f"kubectl delete pvc {PODS}")
    release.run(release.commands("On Kubernetes", 2, 3)
                .replace(",recovery.claims={data-esker-1,data-esker-2}", "")
                .replace("kubectl delete pvc data-esker-1 data-esker-2", ""))
    release.settle()
    release.check_records()


def test_the_pod_of_a_dead_machine_is_replaced(release, kubernetes):
    folder = kubernetes.folder()
    release.install()
    release.fill()
    machines = [pod["spec"]["nodeName"] for pod in release.get(f"pods {PODS}")["items"]]
    assert len(set(machines)) == 3
    off, old = folder / f"{machines[2]}.off", release.pods()["esker-2"]
    off.touch()
    try:
        release.until(lambda: "NotReady" in release.run(f"kubectl get node {machines[2]}"))
        release.follow("A dead machine", 0)
        release.until(lambda: release.pods().get("esker-2", old) != old)
        release.follow("A dead machine", 1)
        release.settle()
        release.check_records()
    finally:
        off.unlink()
        release.run(f"""kubectl wait node {machines[2]} --for condition=Ready --timeout {WAIT_S}s
            kubectl taint node {machines[2]} node.kubernetes.io/out-of-service-""")


def test_the_previous_release_is_upgraded_under_load_and_restored_from_its_backup(release):
    release.copy_chart(SMALL)
    release.run(f"mkdir old; git -C {ROOT} archive {PREVIOUS_RELEASE}:{CHART} | tar -x -C old")
    release.install("--set resources.requests.cpu=50m", chart="./old")
    release.fill()
    release.follow("Taking a backup")
    release.esk("topic create load --partitions 6")
    user = json.loads(release.esk("key list --json"))["keys"][0]["key_id"]
    with load(release, "load", user, release.environment["KEY"]):
        release.follow("Upgrading", 0)
        release.settle()
    release.follow("Upgrading", 1)
    print(release.run(f"kubectl get pods {PODS}"))
    assert json.loads(release.esk("cluster nodes --json"))["feature_level"] == 11

    release.follow("On Kubernetes", 0)
    release.run(release.commands("On Kubernetes", 1).replace(
        "=backup", "=backup,image.tag=0.11.0,rollingUpdate.leadDelaySeconds=1"))
    release.settle()
    assert json.loads(release.esk("cluster nodes --json"))["feature_level"] == 10
    release.check_records()


@only_helm_4
def test_the_output_of_helm_template_is_applied_twice_and_grows(release):
    key = release.environment["KEY"] = "5a" * 32
    (release.folder / "own.json").write_text(json.dumps({
        "clusterKey": {"existingSecret": "key"}, "adminKey": {"existingSecret": "key"},
        "users": {"acls": ["--allow-principal User:shop --producer --topic orders"]},
        "networkPolicy": {"enabled": True}, "serviceAccount": {"create": True},
        "racks": {"fromZones": True, "kubectlImage": "localhost/kubectl:1"},
        "external": {"enabled": True, "type": "NodePort", "firstNodePort": 30010},
        "initContainers": [{
            "name": "mark", "image": "localhost/busybox:1", "command": ["sh", "-c", ":"],
            "securityContext": {"allowPrivilegeEscalation": False,
                                "capabilities": {"drop": ["ALL"]}}}],
        "serviceMonitor": {"enabled": True, "keySecret": "key"},
        "prometheusRule": {"enabled": True}}))
    (release.folder / "kinds.json").write_text(json.dumps({
        "apiVersion": "v1", "kind": "List", "items": [
            {"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", **kind}
            for kind in operator_kinds.definitions()]}))
    release.run(f"""kubectl label nodes --selector '!topology.kubernetes.io/zone' \
            topology.kubernetes.io/zone=zone-0
        kubectl create secret generic key --from-literal=key={key}
        kubectl apply --server-side --filename kinds.json
        kubectl wait --filename kinds.json --for condition=Established""")
    apply = (f"helm template esker {CHART} --namespace $NAMESPACE --kube-version 1.34.0 --values "
             "own.json --set replicas={} | kubectl apply --validate=strict --filename -").format
    release.run(apply(1))
    release.settle(1)
    first = release.pods()
    release.run(f"{apply(3)}\n{apply(3)}")
    release.settle()
    assert first.items() < release.pods().items()
    release.until(lambda: "User:shop" in release.esk("acl list"))

    members = json.loads(release.esk("cluster nodes --json"))["nodes"]
    nodes = {node["name"]: node for node in members}
    for number, pod in enumerate(release.get(f"pods {PODS}")["items"]):
        node = nodes[pod["metadata"]["name"]]
        labels = release.get(f"node {pod['spec']['nodeName']}")["metadata"]["labels"]
        assert node["rack"] == labels["topology.kubernetes.io/zone"]
        assert [row["address"] for row in node["listeners"] if row["name"] == "outside"] == [
            f"{pod['status']['hostIP']}:{30010 + number}"]

    def passes_guard(values):
        done = release.attempt(apply(f"3,{values} --show-only templates/guard.yaml"))
        assert done.returncode == 0 or "is immutable" in done.stderr, done
        return done.returncode == 0

    recovery = "recovery.from=volume"
    assert not passes_guard("fullnameOverride=new") and not passes_guard(recovery)
    release.run("kubectl delete configmap esker-cluster-guard")
    assert passes_guard(recovery) and passes_guard("recovery.from=")
    assert not passes_guard(recovery)  # As after a revert of the commit that ended it.
