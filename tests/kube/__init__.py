# SPDX-License-Identifier: Apache-2.0
"""A real Kubernetes inside namespaces. Each level of processes dies with the one above it:

    cluster.py      makes one cgroup below its own in each hierarchy, and removes it at the end
      hub.py        has its own network, mounts and pids: etcd, the control plane, CoreDNS, volumes
        machine.py  also has its own host name and cgroups: containerd, kubelet, kube-proxy
"""
