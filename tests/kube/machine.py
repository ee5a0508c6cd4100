# SPDX-License-Identifier: Apache-2.0
"""The first process of a machine's namespaces. usage: -m kube.machine FOLDER NUMBER PLUGINS"""
import json
import os
import shutil
import sys
from pathlib import Path

from harness.waiting import until
from kube.common import HUB, PAUSE_IMAGE, START_S, address_of, own_cgroups, shell, spawn

SOCKET = Path("/run/containerd/containerd.sock")
# The kubelet demands these values, and would set them for the whole host. It sees files instead.
KERNEL = {"vm/overcommit_memory": 1, "vm/panic_on_oom": 0, "kernel/panic": 10,
          "kernel/panic_on_oops": 1, "kernel/keys/root_maxkeys": 1000000,
          "kernel/keys/root_maxbytes": 25000000}


def isolate(home):
    """Leaves only this network's settings writable, and only this machine's cgroups visible."""
    script = f"""hostname {home.name}
        mkdir -p {home}/lib {home}/log {home}/cni
        mount -t tmpfs tmpfs /run
        mount --bind {home}/lib /var/lib
        mount --bind {home}/log /var/log
        mount --bind /proc/sys/net /proc/sys/net
        mount --rbind /proc/sys /proc/sys
        mount -o remount,bind,ro /proc/sys
        mount -t sysfs -o ro sysfs /sys
        mount -t tmpfs tmpfs /sys/fs/cgroup
        echo 1 > /proc/sys/net/ipv4/ip_forward\n"""
    for kind in own_cgroups().keys() - {"unified"}:
        option = "none,name=systemd" if kind == "systemd" else kind
        script += f"""mkdir /sys/fs/cgroup/{kind}
            mount -t cgroup -o {option} cgroup /sys/fs/cgroup/{kind}\n"""
    for index, (setting, value) in enumerate(KERNEL.items()):
        script += f"""echo {value} > /run/setting{index}
            mount --bind /run/setting{index} /proc/sys/{setting}\n"""
    shell(script + "mount --make-rshared /")


def start_containerd(home, number, plugins):
    shutil.rmtree(home / "lib/cni/results", ignore_errors=True)
    (home / "cni/pods.conflist").write_text(json.dumps({
        "cniVersion": "1.0.0", "name": "pods", "plugins": [{
            "type": "bridge", "bridge": "pods", "isDefaultGateway": True, "hairpinMode": True,
            "ipam": {"type": "host-local", "subnet": f"10.244.{number}.0/24"}}]}))
    unused = ["io.containerd.internal.v1.opt", *(
        f"io.containerd.snapshotter.v1.{name}" for name in ("aufs", "btrfs", "zfs", "devmapper"))]
    (home / "containerd.toml").write_text(f"""version = 2
        disabled_plugins = {json.dumps(unused)}
        [plugins."io.containerd.grpc.v1.cri"]
        sandbox_image = "{PAUSE_IMAGE}"
        restrict_oom_score_adj = true
        disable_apparmor = true
        cni = {{bin_dir = "{plugins}", conf_dir = "{home}/cni"}}\n""")
    spawn(home, "containerd", "--config", home / "containerd.toml")
    until(SOCKET.exists, "containerd listens", START_S)
    for image in (home.parent / "images").iterdir():
        shell(f"ctr --namespace k8s.io images import {image} > /dev/null")


def start_kubelet(home, number):
    (home / "kubelet.json").write_text(json.dumps({
        "apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration",
        "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}},
        "authorization": {"mode": "AlwaysAllow"}, "clusterDNS": [HUB], "resolvConf": "",
        "clusterDomain": "cluster.local", "cgroupDriver": "cgroupfs", "oomScoreAdj": 0,
        "protectKernelDefaults": True, "failSwapOn": False, "imageGCHighThresholdPercent": 100,
        "evictionHard": {"memory.available": "100Mi"}, "volumePluginDir": f"{home}/flex",
        "containerRuntimeEndpoint": f"unix://{SOCKET}"}))
    login = f"--kubeconfig={home.parent}/kubeconfig"
    spawn(home, "kubelet", login, f"--config={home}/kubelet.json", "--housekeeping-interval=60s",
          f"--node-ip={address_of(number)}",
          f"--node-labels=topology.kubernetes.io/zone=zone-{number}")
    spawn(home, "kube-proxy", login, "--cluster-cidr=10.244.0.0/16", "--conntrack-max-per-core=0",
          "--oom-score-adj=0")


def main():
    assert os.getpid() == 1, "this program runs only in namespaces of its own"
    folder, number, plugins = sys.argv[1:]
    home = Path(folder, f"machine-{number}")
    isolate(home)
    start_containerd(home, number, plugins)
    start_kubelet(home, int(number))
    while True:
        os.wait()


if __name__ == "__main__":
    main()
