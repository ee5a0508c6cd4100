{{/* SPDX-License-Identifier: Apache-2.0 */}}
{{/* `helm upgrade --reuse-values` supplies no defaults for values that the installed chart lacked.
The templates therefore read newer values as (.Values.a).b, and repeat their defaults. */}}

{{/* The StatefulSet's name, which Kubernetes extends by 11 characters in a label of 63. */}}
{{- define "esker.name" -}}
{{- $name := ternary .Release.Name (printf "%s-esker" .Release.Name) (contains "esker" .Release.Name) -}}
{{- .Values.fullnameOverride | default $name | trunc 52 | trimSuffix "-" -}}
{{- end -}}

{{/* The DNS domain in which each pod has its name. */}}
{{- define "esker.domain" -}}
{{ include "esker.name" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{/* The full name of the clients' Service. */}}
{{- define "esker.serviceHost" -}}
{{ include "esker.name" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{/* The number of pods. A recovery runs only one. */}}
{{- define "esker.replicas" -}}
{{ if (.Values.recovery).from }}1{{ else }}{{ int .Values.replicas }}{{ end }}
{{- end -}}

{{/* Takes the context and two numbers, and names the pods from the first to before the second. */}}
{{- define "esker.pods" -}}
{{- $names := list -}}
{{- range untilStep (int (index . 1)) (int (index . 2)) 1 -}}
{{- $names = append $names (printf "%s-%d" (include "esker.name" (first $)) .) -}}
{{- end -}}
{{- join " " $names -}}
{{- end -}}

{{/* The value of --join, which is the same on all pods. A single pod lists itself, so that pods
which `kubectl scale` adds join it. The pod of a recovery has data, and any ordinal. */}}
{{- define "esker.join" -}}
{{- $addresses := list -}}
{{- range include "esker.pods" (list . 0 (include "esker.replicas" .)) | splitList " " -}}
{{- $addresses = append $addresses (printf "%s.%s:9003" . (include "esker.domain" $)) -}}
{{- end -}}
{{- if not (.Values.recovery).from }}{{ join "," $addresses }}{{ end -}}
{{- end -}}

{{- define "esker.image" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
{{- end -}}

{{- define "esker.clusterKeyVolume" -}}
name: cluster-key
secret:
  secretName: {{ .Values.clusterKey.existingSecret | default (printf "%s-cluster-key" (include "esker.name" .)) }}
  defaultMode: 288  # 0440
{{- end -}}

{{/* The options for the client listeners, as a list in YAML. Only --listener can name a file of
users. It replaces the image's listener of the same name. */}}
{{- define "esker.listenerArguments" -}}
{{- $any := ternary "" "0.0.0.0" (not (not .Values.ipv6)) -}}
{{- $kafka := printf "$(POD_NAME).%s:9092" (include "esker.domain" .) -}}
{{- $users := "" -}}
{{- if (.Values.users).existingSecret -}}
{{- $users = ",users=/run/secrets/users/users" }}
- --listener=name=http,protocol=http,bind={{ $any }}:9000{{ $users }}
- --listener=name=binary,protocol=binary,bind={{ $any }}:9001{{ $users }}
- --listener=name=kafka,protocol=kafka,bind={{ $any }}:9092,advertise={{ $kafka }}{{ $users }}
{{- else }}
{{- if .Values.ipv6 }}
- --bind=:9000
- --bind-binary=:9001
- --bind-kafka=:9092
{{- end }}
- --advertise-kafka={{ $kafka }}
{{- end }}
{{- if (.Values.external).enabled }}
- --listener=name=outside,protocol=kafka,bind={{ $any }}:9094,advertise={{ include "esker.outside" . }}{{ $users }}
{{- end }}
{{- end -}}

{{/* The value of --allowed-hosts: every form in which cluster DNS resolves the Services and the pod. */}}
{{- define "esker.hosts" -}}
{{- $name := include "esker.name" . -}}
{{- $hosts := .Values.allowedHosts | default list -}}
{{- range list $name (printf "%s-nodes" $name) (printf "$(POD_NAME).%s-nodes" $name) -}}
{{- $full := printf "%s.%s" . $.Release.Namespace -}}
{{- $hosts = concat $hosts (list . $full (printf "%s.svc" $full) (printf "%s.svc.%s" $full $.Values.clusterDomain)) -}}
{{- end -}}
{{- if and (.Values.external).enabled (.Values.external).domain -}}
{{- $hosts = append $hosts (printf "$(POD_NAME).%s" (include "esker.externalDomain" .)) -}}
{{- end -}}
{{- join "," $hosts -}}
{{- end -}}

{{/* Not empty if the release is a rehearsal, which has the values of its original. */}}
{{- define "esker.rehearses" -}}
{{- if hasPrefix "rehearsal:" (.Values.declareCopy | default "") }}true{{ end -}}
{{- end -}}

{{/* The domain in which outside clients find the pods. A rehearsal has one of its own, or it would
take over the original's DNS records, and send its Kafka clients to the original. */}}
{{- define "esker.externalDomain" -}}
{{- with (.Values.external).domain }}{{ if include "esker.rehearses" $ }}rehearsal.{{ end }}{{ . }}{{ end -}}
{{- end -}}

{{/* Takes the context and a Service's annotations. A rehearsal drops those of ExternalDNS. */}}
{{- define "esker.serviceAnnotations" -}}
{{- $kept := dict -}}
{{- range $key, $value := last . | default dict -}}
{{- if not (and (include "esker.rehearses" (first $)) (hasPrefix "external-dns." $key)) -}}
{{- $_ := set $kept $key $value -}}
{{- end -}}
{{- end -}}
{{- toYaml $kept -}}
{{- end -}}

{{/* The node port of pod 0; empty unless the external Services have node ports. */}}
{{- define "esker.firstNodePort" -}}
{{- if and (.Values.external).enabled (eq (toString (.Values.external).type) "NodePort") -}}
{{- if or (gt (int .Values.replicas) 10) (semverCompare "<1.28.0-0" .Capabilities.KubeVersion.Version) -}}
{{- fail "external.type=NodePort needs Kubernetes 1.28 and at most 10 replicas; use LoadBalancer otherwise" -}}
{{- end -}}
{{- if .Values.external.sourceRanges -}}
{{- fail "external.sourceRanges cannot restrict node ports; set it to [], and use a firewall" -}}
{{- end -}}
{{- int (.Values.external.firstNodePort | default 30040) -}}
{{- end -}}
{{- end -}}

{{/* The address to which outside Kafka clients are sent. All pods share one command line, and
Kubernetes cannot add numbers in it, so a pod's index becomes the last digit of its node port. */}}
{{- define "esker.outside" -}}
{{- $external := .Values.external -}}
{{- $domain := include "esker.externalDomain" . -}}
{{- with include "esker.firstNodePort" . -}}
{{ if $domain }}$(POD_NAME).{{ $domain }}{{ else if $.Values.ipv6 }}[$(HOST_IP)]{{ else }}$(HOST_IP){{ end }}:{{ div . 10 }}$(POD_INDEX)
{{- else -}}
$(POD_NAME).{{ required "external.domain must name the DNS domain in which clients find the pods" $domain }}:{{ int ($external.kafkaPort | default 9094) }}
{{- end -}}
{{- end -}}

{{/* The options for tiered storage, as a list in YAML. */}}
{{- define "esker.tierArguments" -}}
{{- $tier := .Values.tier | default dict -}}
{{- $options := dict "tier" $tier.url "tier-endpoint" $tier.endpoint "tier-region" $tier.region
    "tier-addressing" $tier.addressing "tier-encryption" $tier.encryption "tier-encryption-key" $tier.encryptionKey
    "tier-keys" (and $tier.existingSecret "/run/secrets/tier-keys/keys") "tier-instance-role" (and $tier.instanceRole "on") -}}
{{- $arguments := list -}}
{{- range $name, $value := $options -}}
{{- if $value }}{{ $arguments = append $arguments (printf "--%s=%s" $name $value) }}{{ end -}}
{{- end -}}
{{- if and $arguments (not $tier.url) }}{{ fail "the values of tier need tier.url" }}{{ end -}}
{{- toYaml $arguments -}}
{{- end -}}

{{- define "esker.selector" -}}
app.kubernetes.io/name: esker
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "esker.labels" -}}
{{ include "esker.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end -}}

{{- define "esker.clientPorts" -}}
- {name: http, port: 9000, targetPort: http}
- {name: binary, port: 9001, targetPort: binary}
- {name: kafka, port: 9092, targetPort: kafka}
{{- end -}}

{{/* Takes the context and further labels, which cannot replace the chart's own. */}}
{{- define "esker.labelsWith" -}}
{{- merge (include "esker.labels" (first .) | fromYaml) (last . | default dict) | toYaml -}}
{{- end -}}

{{/* The pods' ServiceAccount; empty for the namespace's default. */}}
{{- define "esker.serviceAccount" -}}
{{- $account := .Values.serviceAccount | default dict -}}
{{- $account.name | default (ternary "" (include "esker.name" .) (not $account.create)) -}}
{{- end -}}

{{/* One shard for each requested core, rounded up. Empty if extraEnv sets the number. */}}
{{- define "esker.shards" -}}
{{- $cpu := ((.Values.resources).requests).cpu | default ((.Values.resources).limits).cpu | default 1 | toString -}}
{{- $cores := divf (trimSuffix "m" $cpu) (ternary 1000 1 (hasSuffix "m" $cpu)) -}}
{{- $shards := ceil $cores | int | max 1 | min 256 -}}
{{- range .Values.extraEnv -}}
{{- if eq .name "ESKER_SHARDS" }}{{ $shards = "" }}{{ end -}}
{{- end -}}
{{- $shards -}}
{{- end -}}

{{/* The value of --lead-delay. Empty if extraEnv sets it. */}}
{{- define "esker.leadDelay" -}}
{{- $delay := printf "%ds" (int (dig "leadDelaySeconds" 75 .Values.rollingUpdate)) -}}
{{- range .Values.extraEnv -}}
{{- if eq .name "ESKER_LEAD_DELAY" }}{{ $delay = "" }}{{ end -}}
{{- end -}}
{{- $delay -}}
{{- end -}}

{{/* Nodes recognise a crash by a refused connection, which a sidecar would accept. Port 9003 is
therefore added to the ports that podAnnotations may already exclude from a mesh. */}}
{{- define "esker.podAnnotations" -}}
{{- $annotations := deepCopy (.Values.podAnnotations | default dict) -}}
{{- if dig "excludeClusterPort" true (.Values.mesh | default dict) -}}
{{- range list "traffic.sidecar.istio.io/excludeInboundPorts" "traffic.sidecar.istio.io/excludeOutboundPorts"
    "config.linkerd.io/skip-inbound-ports" "config.linkerd.io/skip-outbound-ports" -}}
{{- $ports := get $annotations . | toString | nospace | splitList "," -}}
{{- $_ := set $annotations . (append $ports "9003" | compact | uniq | join ",") -}}
{{- end -}}
{{- end -}}
{{- toYaml $annotations -}}
{{- end -}}

{{/* What the brokers' pods and the jobs' pods have in common. */}}
{{- define "esker.podSettings" -}}
# Service links would add variables such as ESKER_PORT, which look like options.
enableServiceLinks: false
{{- with .Values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
securityContext:
  runAsNonRoot: true
  {{- $user := .Values.userId | default 10001 }}
  {{- if ne (toString $user) "auto" }}
  runAsUser: {{ int $user }}
  runAsGroup: {{ int $user }}
  fsGroup: {{ int $user }}
  {{- end }}
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
imagePullSecrets: {{- toYaml .Values.image.pullSecrets | nindent 2 }}
nodeSelector: {{- toYaml .Values.nodeSelector | nindent 2 }}
tolerations: {{- toYaml .Values.tolerations | nindent 2 }}
{{- end -}}

{{- define "esker.containerSecurity" -}}
allowPrivilegeEscalation: false
readOnlyRootFilesystem: true
capabilities: {drop: [ALL]}
{{- end -}}
