# SPDX-License-Identifier: Apache-2.0
"""The first process of the cluster's namespaces. usage: -m kube.hub FOLDER PLUGINS

It creates FOLDER/ready when pods can run. A machine has no power while FOLDER/machine-N.off exists.
"""
import contextlib
import http.client
import json
import math
import os
import secrets
import shutil
import ssl
import subprocess
import sys
from pathlib import Path

from harness.waiting import attempts, until
from kube.common import (
    HUB,
    SPAWNED,
    START_S,
    address_of,
    make_cgroups,
    remove_cgroups,
    shell,
    spawn,
)

MACHINES = [1, 2, 3]
TOKEN = secrets.token_hex(16)


class Hub:
    def __init__(self, folder, plugins):
        self.folder, self.plugins, self.machines = folder, plugins, {}
        shell(f"""mount -t tmpfs tmpfs /run
            ip link set lo up
            ip link add lan address 02:00:00:00:01:00 type bridge
            ip address add {HUB}/24 dev lan
            ip link set lan up
            openssl req -x509 -newkey rsa:2048 -nodes -days 2 -subj /CN=kubernetes -keyout api.key \
                -out api.crt -addext subjectAltName=IP:{HUB},IP:10.96.0.1 2> /dev/null
            echo {TOKEN},admin,admin,system:masters > tokens.csv
            mkdir etcd volumes
            mount -t tmpfs tmpfs etcd""", cwd=folder)
        self.api = http.client.HTTPSConnection(
            HUB, 6443, timeout=30, context=ssl.create_default_context(cafile=folder / "api.crt"))

    def call(self, method, path, body=None):
        """Returns the response's body, or None after a failure, as every caller tries again."""
        try:
            self.api.request(method, path, body and json.dumps(body), {
                "authorization": f"Bearer {TOKEN}", "content-type": "application/json"})
            response = self.api.getresponse()
            text = response.read()
            return text if response.status < 300 else None
        except (OSError, http.client.HTTPException):
            self.api.close()
            return None

    def items(self, kind):
        return json.loads(self.call("GET", f"/api/v1/{kind}") or "{}").get("items", [])

    def start_control_plane(self):
        folder = self.folder
        key, certificate, login = folder / "api.key", folder / "api.crt", folder / "kubeconfig"
        login.write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "own",
            "clusters": [{"name": "own", "cluster": {
                "server": f"https://{HUB}:6443", "certificate-authority": str(certificate)}}],
            "users": [{"name": "own", "user": {"token": TOKEN}}],
            "contexts": [{"name": "own", "context": {"cluster": "own", "user": "own"}}]}))
        spawn(folder, "etcd", f"--data-dir={folder}/etcd/data", "--heartbeat-interval=500",
              "--election-timeout=2500")
        spawn(folder, "kube-apiserver", "--etcd-servers=http://127.0.0.1:2379",
              f"--advertise-address={HUB}", "--service-cluster-ip-range=10.96.0.0/16",
              f"--tls-cert-file={certificate}", f"--tls-private-key-file={key}",
              f"--token-auth-file={folder}/tokens.csv", "--authorization-mode=RBAC",
              f"--service-account-key-file={key}", f"--service-account-signing-key-file={key}",
              "--service-account-issuer=https://kubernetes.default.svc",
              "--kubelet-preferred-address-types=InternalIP")
        # The controller manager exits if the API is not healthy within 10 s.
        until(lambda: self.call("GET", "/healthz"), "the API is healthy", START_S)
        until(lambda: self.call("POST", "/apis/storage.k8s.io/v1/storageclasses", {
            "metadata": {"name": "folders", "annotations": {
                "storageclass.kubernetes.io/is-default-class": "true"}},
            "provisioner": "test/folders", "allowVolumeExpansion": True}), "the API", START_S)
        common = [f"--kubeconfig={login}", "--leader-elect=false", "--secure-port=0"]
        spawn(folder, "kube-controller-manager", *common, f"--root-ca-file={certificate}",
              f"--service-account-private-key-file={key}",
              f"--flex-volume-plugin-dir={folder}/flex")
        spawn(folder, "kube-scheduler", *common)
        # Answers are cached for 30 s, as in most hosted clusters. Nothing is forwarded.
        (folder / "Corefile").write_text(f""".:53 {{
            bind {HUB}
            kubernetes cluster.local in-addr.arpa ip6.arpa {{
                kubeconfig {login} own
                ttl 30
            }}
            cache 30
        }}\n""")
        spawn(folder, "coredns", "-conf", folder / "Corefile")

    def provide_volumes(self):
        """Gives each claim a folder that every machine can mount, like a network disk. A claim with
        the annotation `snapshot` takes that folder."""
        anywhere = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "Exists"}]}
        for claim in self.items("persistentvolumeclaims"):
            about, spec = claim["metadata"], claim["spec"]
            if spec.get("volumeName"):
                continue
            path = self.folder / "volumes" / f"pvc-{about['uid']}"
            if not path.exists() and "snapshot" in about.get("annotations", {}):
                shutil.move(about["annotations"]["snapshot"], path)
            (path / "lost+found").mkdir(parents=True, exist_ok=True)
            volume = {"metadata": {"name": path.name}, "spec": {
                "capacity": spec["resources"]["requests"], "accessModes": spec["accessModes"],
                "storageClassName": "folders", "local": {"path": str(path)},
                "claimRef": {key: about[key] for key in ("namespace", "name", "uid")},
                "nodeAffinity": {"required": {"nodeSelectorTerms": [anywhere]}}}}
            self.call("POST", "/api/v1/persistentvolumes", volume)
        for volume in self.items("persistentvolumes"):
            if volume["status"].get("phase") == "Released":
                self.call("DELETE", f"/api/v1/persistentvolumes/{volume['metadata']['name']}")
                shutil.rmtree(volume["spec"]["local"]["path"], ignore_errors=True)

    def boot(self, number):
        name = f"machine-{number}"
        routes = "".join(f"ip -n {name} route add 10.244.{other}.0/24 via {address_of(other)}\n"
                         for other in MACHINES if other != number)
        shell(f"""ip netns add {name}
            ip link add {name} type veth peer eth0 address 02:00:00:00:00:0{number} netns {name}
            ip link set {name} master lan up
            ip -n {name} link set lo up
            ip -n {name} link set eth0 up
            ip -n {name} address add {address_of(number)}/24 dev eth0
            ip -n {name} route add default via {HUB}
            ip route replace 10.244.{number}.0/24 via {address_of(number)}
            {routes}""")
        self.machines[number] = subprocess.Popen([
            *make_cgroups(name), "nsenter", f"--net=/run/netns/{name}", "unshare", "--mount",
            "--pid", "--uts", "--ipc", "--cgroup", "--kill-child", "--mount-proc", sys.executable,
            "-B", "-m", "kube.machine", self.folder, str(number), self.plugins])

    def switch_machines(self):
        for number in MACHINES:
            name = f"machine-{number}"
            is_off = (self.folder / f"{name}.off").exists()
            if is_off and number in self.machines:
                shell(f"ip link delete {name}; ip netns delete {name}")  # No connection is closed.
                self.machines.pop(number).kill()
                remove_cgroups(name)
            elif not is_off and number not in self.machines:
                self.boot(number)

    def run(self):
        ready = self.folder / "ready"
        for _ in attempts(timeout_s=math.inf, pause_s_max=1):
            self.switch_machines()
            self.provide_volumes()
            with contextlib.suppress(ChildProcessError):
                while os.waitpid(-1, os.WNOHANG)[0]:
                    pass
            for program, process in SPAWNED.items():
                if process.poll() is not None:
                    sys.exit(f"{program} has exited; read {self.folder}/{program}.log")
            if not ready.exists() and len(MACHINES) == sum(
                    not node["spec"].get("taints") for node in self.items("nodes")):
                ready.touch()


if __name__ == "__main__":
    assert os.getpid() == 1, "this program runs only in namespaces of its own"
    hub = Hub(Path(sys.argv[1]), sys.argv[2])
    hub.start_control_plane()
    hub.run()
