# SPDX-License-Identifier: Apache-2.0
"""A namespace with a release of the chart, in which a shell runs the commands of the guides."""
import base64
import json
import re
import secrets
import shutil
import subprocess
import textwrap
import time

from harness.broker import ROOT
from harness.waiting import attempts

CHART = "packaging/helm/esker"
GUIDES = [ROOT / "docs/guides" / name for name in ("kubernetes.md", "recovery.md")]
PODS = "--selector app.kubernetes.io/name=esker"
WAIT_S = 900
SMALL = {'{cpu: "1", memory: 2Gi}': "{cpu: 50m, memory: 256Mi}"}
QUICK = {"leadDelaySeconds: 75": "leadDelaySeconds: 1", "minReadySeconds: 5": "minReadySeconds: 0"}


def guide_commands():
    """Maps the heading of each section to its blocks of commands."""
    sections = {}
    for guide in GUIDES:
        for section in guide.read_text().split("\n## ")[1:]:
            blocks = re.findall(r"\n\n((?: {4}.*\n)+)", section)
            if blocks and (guide.stem == "kubernetes" or section.startswith("On Kubernetes")):
                sections[section.partition("\n")[0]] = list(map(textwrap.dedent, blocks))
    return sections


class Release:
    """The namespace has the restricted Pod Security Standard. The chart is a copy in `folder`, with
    smaller requests and delays."""

    def __init__(self, kubernetes, helm, folder):
        self.kubernetes, self.helm, self.folder = kubernetes, helm, folder
        self.namespace = f"esker-test-{secrets.token_hex(3)}"
        self.environment = {"PATH": kubernetes.path(helm), "HOME": str(folder),
                            "KUBECONFIG": f"{folder}/kubeconfig", "NAMESPACE": self.namespace}
        self.esk_options = ""
        self.copy_chart(SMALL | QUICK)
        self.run(f"""umask 077
            kubectl config view --kubeconfig {kubernetes.kubeconfig} --flatten --minify > kubeconfig
            kubectl config set-context --current --namespace $NAMESPACE
            kubectl create namespace $NAMESPACE
            kubectl label namespace $NAMESPACE pod-security.kubernetes.io/enforce=restricted""")

    def close(self):
        """A pod that is deleted for the first time keeps to a short grace period."""
        self.run("""kubectl delete statefulset --all --cascade=orphan
            kubectl delete pod --all --grace-period=1 --wait=false
            kubectl delete namespace $NAMESPACE --ignore-not-found --wait=false""")

    def copy_chart(self, changes):
        shutil.copytree(ROOT / CHART, self.folder / CHART, dirs_exist_ok=True)
        values = self.folder / CHART / "values.yaml"
        text = values.read_text()
        for old, new in changes.items():
            assert old in text
            text = text.replace(old, new)
        values.write_text(text)

    def attempt(self, script):
        return subprocess.run([*self.kubernetes.wrapper, "sh", "-ec", script], cwd=self.folder,
                              env=self.environment, stdin=subprocess.DEVNULL, capture_output=True,
                              text=True, timeout=WAIT_S, check=False)

    def run(self, script):
        done = self.attempt(script)
        assert done.returncode == 0, f"{script}\n{done.stdout}{done.stderr}{self.describe()}"
        return done.stdout

    def describe(self):
        return self.attempt("""kubectl get pods; kubectl get events | tail -20
            for pod in $(kubectl get pods --output name); do
                kubectl logs $pod --all-containers --prefix --tail 5 || true
            done""").stdout

    def commands(self, heading, *numbers):
        """Returns these blocks of a guide's section, or all."""
        blocks = guide_commands()[heading]
        script = "".join(blocks[number] for number in numbers or range(len(blocks)))
        return script.replace("registry.example/", "localhost/")

    def follow(self, heading, *numbers):
        began = time.monotonic()
        output = self.run(self.commands(heading, *numbers))
        print(f"{heading}: {time.monotonic() - began:.0f} s")
        return output

    def until(self, condition):
        """Polls slowly, because each kubectl costs a tenth of a second of CPU time."""
        any(condition() for _ in attempts(self.describe, WAIT_S, pause_s_max=5))

    def get(self, what):
        return json.loads(self.run(f"kubectl get {what} --output json"))

    def secret(self, name, entry):
        return base64.b64decode(self.get(f"secret {name}")["data"][entry]).decode()

    def pods(self):
        """Maps the names of the brokers' pods to their uids."""
        return {pod["metadata"]["name"]: pod["metadata"]["uid"]
                for pod in self.get(f"pods {PODS}")["items"]}

    def esk(self, line, pod=0):
        return self.run(f"kubectl exec esker-{pod} --container esker -- esk {line} --key $KEY "
                        f"{self.esk_options}")

    def upgrade(self, options):
        return self.attempt(f"helm upgrade esker {CHART} --reuse-values {options}")

    def install(self, options="", chart=CHART):
        self.environment["KEY"] = secrets.token_hex(32)
        self.run(f"""kubectl create secret generic esker-admin --from-literal=key=$KEY
            helm install esker {chart} --set adminKey.existingSecret=esker-admin {options}""")
        self.settle()

    def settle(self, count=3):
        """Waits until the cluster has so many pods, all current and with their replicas."""
        def is_rolled_out():
            status = self.get("statefulset esker")
            pods = self.get(f"pods {PODS}")["items"]
            return (status["status"].get("observedGeneration") == status["metadata"]["generation"]
                    and not any("deletionTimestamp" in pod["metadata"] for pod in pods)
                    and all(status["status"].get(name) == count
                            for name in ("replicas", "readyReplicas", "updatedReplicas")))

        self.until(is_rolled_out)
        self.esk(f"cluster nodes --wait --count {count}")

    def fill(self):
        self.esk("topic create orders --partitions 6")
        self.run("seq 100 | kubectl exec -i esker-0 -- esk produce orders --key $KEY "
                 f"{self.esk_options}")

    def check_records(self):
        values = self.esk("consume orders --offset start", pod=1).split()
        assert sorted(map(int, values)) == list(range(1, 101))
