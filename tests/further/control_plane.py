# SPDX-License-Identifier: Apache-2.0
"""A real Kubernetes control plane, and a substitute for its scheduler and kubelets. The control
plane has fixed ports, so it needs a namespaces.Network."""
import base64
import contextlib
import http.client
import json
import os
import re
import secrets
import ssl
import subprocess

from containers import Container

from harness.broker import esk_binary
from harness.waiting import TIMEOUT_S, until

CONTROLLERS = "statefulset,garbagecollector,serviceaccount,pvc-protection"


class ControlPlane:
    """`programs` is the folder with etcd and the programs of Kubernetes."""

    def __init__(self, programs, folder):
        self.programs, self.folder, self.processes = programs, folder, []
        self.token = secrets.token_hex(16)
        self.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        self.environment = self.log_in("admin", self.token)

    def log_in(self, name, token):
        """Returns the variables with which kubectl and helm act as the token's user."""
        server = {"server": "https://127.0.0.1:6443",
                  "certificate-authority": str(self.folder / "apiserver.crt")}
        (self.folder / name).write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test", "cluster": server}],
            "users": [{"name": name, "user": {"token": token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": name}}]}))
        return {"KUBECONFIG": str(self.folder / name), "HOME": str(self.folder),
                "PATH": f"{self.programs}:{os.environ['PATH']}"}

    def spawn(self, program, *options):
        with (self.folder / f"{program}.log").open("w") as log:
            self.processes.append(subprocess.Popen([self.programs / program, *options], env={},
                                                   cwd=self.folder, stdout=log, stderr=log))

    def start(self):
        (self.folder / "tokens").write_text(f"{self.token},admin,admin,system:masters\n")
        subprocess.run(["certtool", "--generate-privkey", "--bits=2048", "--no-text", "--outfile",
                        self.folder / "accounts.key"], check=True, capture_output=True)
        self.spawn("etcd", "--listen-client-urls=http://127.0.0.1:2379",
                   "--advertise-client-urls=http://127.0.0.1:2379")
        self.spawn("kube-apiserver", "--etcd-servers=http://127.0.0.1:2379", "--cert-dir=.",
                   "--bind-address=127.0.0.1", "--advertise-address=10.77.0.254",
                   "--service-cluster-ip-range=10.78.0.0/24", "--token-auth-file=tokens",
                   "--authorization-mode=RBAC", "--service-account-issuer=test",
                   "--service-account-key-file=accounts.key",
                   "--service-account-signing-key-file=accounts.key")

        def is_ready():
            with contextlib.suppress(OSError):
                self.tls.load_verify_locations(self.folder / "apiserver.crt")
                return self.request("GET", "/healthz")[0] == 200
            return False

        until(is_ready, self.logs)
        self.spawn("kube-controller-manager", "--kubeconfig=admin", "--leader-elect=false",
                   "--secure-port=0", f"--controllers={CONTROLLERS}")
        until(lambda: self.call("GET", "serviceaccounts")["items"], self.logs)

    def logs(self):
        return "\n".join(log.read_text()[-2000:] for log in self.folder.glob("*.log"))

    def close(self):
        for process in self.processes:
            process.kill()
            process.wait()

    def request(self, method, path, body=None):
        assert all(process.poll() is None for process in self.processes), self.logs()
        kind = "merge-patch+json" if method == "PATCH" else "json"
        with contextlib.closing(http.client.HTTPSConnection(
                "127.0.0.1", 6443, timeout=TIMEOUT_S, context=self.tls)) as connection:
            connection.request(method, path, body and json.dumps(body), {
                "authorization": f"Bearer {self.token}", "content-type": f"application/{kind}"})
            response = connection.getresponse()
            return response.status, response.read()

    def call(self, method, path, body=None):
        """A relative path is in the core API of the default namespace."""
        status, text = self.request(method, os.path.join("/api/v1/namespaces/default", path), body)
        assert status < 300, text
        return json.loads(text)

    def kubectl(self, line):
        return subprocess.run([self.programs / "kubectl", *line.split()], env=self.environment,
                              check=True, stdout=subprocess.PIPE, text=True,
                              timeout=TIMEOUT_S).stdout


class Kubelet:
    """Runs pod N of the release "esker" on machine N, in the zone "zone-N". It acts only inside
    run_until, and fails if a pod stops while another is down or is being deleted."""

    def __init__(self, plane, machines, all_containers):
        self.plane, self.machines, self.all_containers = plane, machines, all_containers
        self.hosts = {f"esker-{number}.esker-nodes.default.svc.cluster.local": machine
                      for number, machine in enumerate(machines)}
        self.containers, self.hooks, self.ready = {}, {}, {}  # by the pod's number
        self.held = set()  # the pods that are not started
        self.stopped = []
        for number in range(len(machines)):
            plane.call("POST", "/api/v1/nodes", {"metadata": {
                "name": f"machine-{number}",
                "labels": {"topology.kubernetes.io/zone": f"zone-{number}"}}})

    def close(self):
        for hook in self.hooks.values():
            hook.kill()
            hook.communicate()

    def run_until(self, condition):
        def step():
            for pod in self.plane.call("GET", "pods")["items"]:
                self.sync(pod, int(pod["metadata"]["name"].rpartition("-")[2]))
            return condition()

        until(step, lambda: (self.ready, self.hooks, self.stopped))

    def await_stops(self, *numbers):
        """Runs until these pods have been replaced in this order, and all pods are ready."""
        self.run_until(lambda: len(self.stopped) >= len(numbers) and
                       sum(self.ready.values()) == len(self.machines))
        assert self.stopped == list(numbers)
        self.stopped.clear()

    def sync(self, pod, number):
        path = f"pods/esker-{number}"
        if "nodeName" not in pod["spec"]:
            if self.claim(f"data-esker-{number}"):
                self.plane.call("POST", f"{path}/binding", {
                    "metadata": {"name": f"esker-{number}"},
                    "target": {"name": f"machine-{number}"}})
        elif "deletionTimestamp" in pod["metadata"]:
            self.terminate(pod, number)
        elif number not in self.containers and number not in self.held:
            self.start(pod, number)
        elif (is_ready := self.probe(pod, number)) != self.ready.get(number):
            self.ready[number] = is_ready
            self.plane.call("PATCH", f"{path}/status", {"status": {
                "phase": "Running", "conditions": [{"type": "Ready", "status": str(is_ready)}]}})

    def probe(self, pod, number):
        container = self.containers.get(number)
        if container is None:
            return False
        assert container.running, container.log_text()
        path = pod["spec"]["containers"][0]["readinessProbe"]["httpGet"]["path"]
        with contextlib.closing(container.client()) as client:
            return bool(container.events("ready")) and client.get(path).status == 200

    def claim(self, name):
        """Returns the claim's uid, or None while the claim is missing or is being deleted."""
        claims = self.plane.call("GET", "persistentvolumeclaims")["items"]
        return next((claim["uid"] for claim in (claim["metadata"] for claim in claims)
                     if claim["name"] == name and "deletionTimestamp" not in claim), None)

    def mount(self, volume, folder):
        if "persistentVolumeClaim" in volume:
            return self.plane.folder / self.claim(volume["persistentVolumeClaim"]["claimName"])
        folder.mkdir(parents=True)
        if "secret" in volume:
            secret = self.plane.call("GET", f"secrets/{volume['secret']['secretName']}")
            for name, value in secret["data"].items():
                (folder / name).write_bytes(base64.b64decode(value))
        return folder

    def start(self, pod, number):
        spec, folder = pod["spec"], self.plane.folder / f"container-{len(self.all_containers)}"
        volumes = {row["name"]: self.mount(row, folder / row["name"]) for row in spec["volumes"]}
        fields = {"metadata.name": f"esker-{number}", "spec.nodeName": spec["nodeName"],
                  "status.hostIP": self.machines[number].host,
                  **{f"metadata.labels['{name}']": text
                     for name, text in pod["metadata"]["labels"].items()}}

        def surroundings(container):
            return ({row["name"]: row.get("value") or
                     fields[row["valueFrom"]["fieldRef"]["fieldPath"]] for row in container["env"]},
                    {row["mountPath"]: volumes[row["name"]] for row in container["volumeMounts"]})

        for init in spec.get("initContainers", []):
            variables, mounts = surroundings(init)
            token = self.plane.call("POST", f"serviceaccounts/{spec['serviceAccountName']}/token",
                                    {"spec": {}})["status"]["token"]
            subprocess.run(init["command"], cwd=mounts[init["workingDir"]], check=True,
                           env=variables | self.plane.log_in("pod", token))
        (main,) = spec["containers"]
        variables, mounts = surroundings(main)
        arguments = [re.sub(r"\$\((\w+)\)", lambda found: variables[found[1]], text)
                     for text in main["args"]]
        self.containers[number] = Container(folder, self.machines[number], arguments, variables,
                                            mounts, self.hosts).start()
        self.all_containers.append(self.containers[number])

    def terminate(self, pod, number):
        container = self.containers[number]
        if number not in self.hooks:
            program, *line = pod["spec"]["containers"][0]["lifecycle"]["preStop"]["exec"]["command"]
            assert program == "esk"
            self.hooks[number] = subprocess.Popen(
                [*container.wrapper, esk_binary(), *line], env=container.environment,
                stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        if self.hooks[number].poll() is None:
            return
        assert self.hooks.pop(number).communicate()[0].endswith("the node may stop\n")
        assert len(self.containers) == len(self.machines) and not self.hooks
        assert self.containers.pop(number).stop() == 0
        del self.ready[number]
        self.stopped.append(number)
        self.plane.call("DELETE", f"pods/esker-{number}?gracePeriodSeconds=0")
