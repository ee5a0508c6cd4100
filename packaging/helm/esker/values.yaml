# SPDX-License-Identifier: Apache-2.0
# docs/guides/kubernetes.md explains how to install, upgrade and resize the cluster.
# The chart refuses values that are not listed here.

image:
  # Push the image from `./do package` to your own registry, and name it here.
  repository: localhost/esker
  tag: ""  # The default is the chart's appVersion.
  pullPolicy: IfNotPresent
  pullSecrets: []

# Replaces the name of the StatefulSet, from which all other names derive. It cannot change later.
fullnameOverride: ""

# The number of nodes: 1, or from 3 to 14. Remove a node from the cluster before you lower it.
replicas: 3
clusterDomain: cluster.local
# Set this where the pods' primary addresses are IPv6. All listeners then bind IPv6 and IPv4.
ipv6: false

clusterKey:
  # A Secret whose entry `key` holds the output of `esk cluster key`. Without it, the chart
  # generates a key at the installation. `helm template` needs it.
  existingSecret: ""

# "required" or "off" (with the quotes).
auth: required

# Further host names by which HTTP clients reach the nodes, such as that of an Ingress. If auth is
# "off" or this list is not empty, only these names and those of the Services and pods are served.
allowedHosts: []

adminKey:
  # A Secret whose entry `key` becomes the secret of the first admin key, such as the output of
  # `openssl rand -hex 32`. Without it, `helm install` prints a command that creates an admin
  # key. Changing the Secret later changes no key.
  existingSecret: ""

# Topics that each pod creates at its start, unless they exist (--topic). For example:
#   - {name: prices, partitions: 6, cleanupPolicy: compact}
topics: []

users:
  # A Secret whose entry `users` has a line NAME=PASSWORD for each user, as in Java's properties
  # files. The pods read it at their start.
  existingSecret: ""
  # Each item has the options of one `esk acl add`, without quotes. Removing an item removes no ACL.
  #   - --allow-principal User:shop --producer --topic orders
  acls: []

tls:
  # A Secret of the type kubernetes.io/tls. If it is set, all client listeners use TLS.
  # The certificate must cover esker.NAMESPACE.svc.cluster.local, which is the Service, and
  # *.esker-nodes.NAMESPACE.svc.cluster.local.
  existingSecret: ""

storage:
  size: 100Gi  # To change it later, follow "Enlarging the volumes" in the guide.
  className: ""  # The default is the cluster's default storage class.
  annotations: {}  # For new claims. Changing them takes the same steps as changing the size.

service:
  annotations: {}  # For the clients' Service.

networkPolicy:
  # Lets only the cluster's own pods reach port 9003, and only `clients` the other ports.
  enabled: false
  # The `from` of an ingress rule, which must cover Prometheus too. An empty list admits everyone.
  clients: []

# Tiered storage. Each of the first six values sets an option of esker: --tier, --tier-endpoint and
# so on. For a workload identity, see "Credentials" in docs/guides/tiered-storage.md.
tier:
  url: ""  # s3://BUCKET/PREFIX, az://ACCOUNT/CONTAINER/PREFIX or gs://BUCKET/PREFIX
  endpoint: ""
  region: ""
  addressing: ""
  encryption: ""
  encryptionKey: ""
  # A Secret whose entry `keys` holds the file of --tier-keys.
  existingSecret: ""
  # Lets the broker ask the cloud's metadata service, as GKE's workload identity needs.
  instanceRole: false

# The broker takes a quarter of the memory limit as its --memory, and runs one shard for each
# requested core, rounded up, unless extraArgs has --shards. Raise both memory values together.
resources:
  requests: {cpu: "1", memory: 2Gi}
  limits: {memory: 2Gi}

rollingUpdate:
  # How long a deleted pod keeps running while partitions need it. The node then has at least 30 s
  # to shut down.
  stopWaitSeconds: 600
  # How long a new pod waits before it leads (--lead-delay). Clients may keep the old pod's address
  # for as long as the cluster's DNS caches it (often 30 s), and a JVM for 30 s more.
  leadDelaySeconds: 75
  # A further pause after a restarted pod has become ready. Kubernetes may pause for twice as long.
  # The next pod spends the rest of leadDelaySeconds in its pre-stop hook.
  minReadySeconds: 5
  # Only the pods with this number or a higher one are updated.
  partition: 0

# Gives each pod a Service for clients outside Kubernetes. NodePort needs Kubernetes 1.28 and at
# most 10 replicas. Kubernetes then chooses the ports for HTTP and ES01, and without a domain,
# Kafka clients are sent to the IPv4 address of the pod's machine.
external:
  enabled: false
  domain: ""  # Kafka clients are sent to POD_NAME.DOMAIN. With NodePort, it is optional.
  kafkaPort: 9094
  type: LoadBalancer  # Or NodePort, or ClusterIP behind your own gateway.
  firstNodePort: 30040  # With NodePort, the Kafka port of pod 0. It must end in 0.
  sourceRanges: []
  annotations: {}

mesh:
  # Takes port 9003, on which the nodes talk to each other, out of Istio's and Linkerd's sidecars.
  # Before you change it for pods that have sidecars, read "Meshes and load balancers" in the guide.
  excludeClusterPort: true

racks:
  # Spreads the pods over the zones, and gives each node its zone as --rack.
  fromZones: false
  # Before Kubernetes 1.35: an image with sh and kubectl, in which an init container reads the zone.
  # Also set serviceAccount.create. The chart then lets that account read Node objects.
  kubectlImage: ""

# These two objects need the Prometheus Operator.
serviceMonitor:
  enabled: false
  keySecret: ""  # A Secret whose entry `key` holds an API key that may read /metrics.
  interval: 30s
  tlsConfig: {}  # For example, the `ca` that has signed the certificate of tls.existingSecret.
  labels: {}
# The rules cover all brokers that Prometheus scrapes, so enable them in only one release.
prometheusRule:
  enabled: false
  labels: {}

serviceAccount:
  create: false
  name: ""  # With `create`, the default is the StatefulSet's name.
  annotations: {}

# The pods' user and group id. With `auto`, the platform chooses them, as OpenShift requires.
userId: 10001

# Says that the volumes are copies: rehearsal:LABEL or move:LABEL, with a new label
# such as the date. Each value acts only once. See docs/guides/recovery.md.
declareCopy: ""

# Runs only one pod, which founds a new cluster. See docs/guides/recovery.md.
recovery:
  # "backup" restores a file into an empty volume, and "volume" runs `esker recover`.
  from: ""
  pod: 0
  claims: []  # For "volume": other claims with data directories, which are only read.
  plan: ""  # For "volume": the id of the plan that the container `recovery` has printed.
  extraArgs: []  # Such as --no-gap or --without-uploads.

# Further options of esker. $(POD_NAME) stands for the pod's name.
extraArgs: []
# Further variables, in the format of a container's `env` and `envFrom`.
extraEnv: []
extraEnvFrom: []
extraVolumes: []
extraVolumeMounts: []
# Containers that run before the broker. They can mount the volume `data` and the extraVolumes.
initContainers: []

# Mounts the pod's service account token, for --oidc-jwks-token-file.
automountServiceAccountToken: false

podLabels: {}
podAnnotations: {}
# For the pods of Helm's hooks, `helm test` and users.acls, which by default get no mesh's sidecar.
jobAnnotations: {}
priorityClassName: ""
nodeSelector: {}
tolerations: []
# The default prefers a different machine for each pod.
affinity: {}
