# SPDX-License-Identifier: Apache-2.0
# docs/guides/containers.md explains how to install, upgrade and resize the cluster.

image:
  # Push the image from `./do package` to your own registry, and name it here.
  repository: localhost/esker
  tag: ""  # The default is the chart's appVersion.
  pullPolicy: IfNotPresent
  pullSecrets: []

# The number of nodes, from 3 to 14.
replicas: 3
clusterDomain: cluster.local

clusterKey:
  # A Secret whose entry `key` holds the output of `esk cluster key`. Without it, the chart
  # generates a key at the installation. Set it if you apply the output of `helm template`.
  existingSecret: ""

# "required" or "off" (with the quotes).
auth: required

# Further host names by which HTTP clients reach the nodes, such as that of an Ingress. If auth is
# "off" or this list is not empty, only these names and those of the Services and pods are served.
allowedHosts: []

tls:
  # A Secret of the type kubernetes.io/tls. If it is set, all client listeners use TLS.
  existingSecret: ""

storage:
  size: 100Gi
  className: ""  # The default is the cluster's default storage class.

# The broker takes a quarter of the memory limit as its --memory.
resources:
  requests: {cpu: "1", memory: 2Gi}
  limits: {memory: 2Gi}

rollingUpdate:
  # How long a restarted node has to catch up before the next node restarts.
  minReadySeconds: 60
  # Only the pods with this number or a higher one are updated.
  partition: 0

# Further options of esker. $(POD_NAME) stands for the pod's name.
extraArgs: []
# Further variables, such as the credentials for tiered storage, in the format of a container's
# `env` and `envFrom`.
extraEnv: []
extraEnvFrom: []
extraVolumes: []
extraVolumeMounts: []

# Mounts the pod's service account token, for --oidc-jwks-token-file.
automountServiceAccountToken: false

podAnnotations: {}
nodeSelector: {}
tolerations: []
# The default prefers a different machine for each pod.
affinity: {}
