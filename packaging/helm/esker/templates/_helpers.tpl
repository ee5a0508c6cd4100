{{/* SPDX-License-Identifier: Apache-2.0 */}}
{{/* `helm upgrade --reuse-values` supplies no defaults for values that the installed chart lacked.
The templates therefore read newer values as (.Values.a).b, and repeat their defaults. */}}

{{/* The StatefulSet's name, which Kubernetes extends by 11 characters in a label of 63. */}}
{{- define "esker.name" -}}
{{- $name := ternary .Release.Name (printf "%s-esker" .Release.Name) (contains "esker" .Release.Name) -}}
{{- $name | trunc 52 | trimSuffix "-" -}}
{{- end -}}

{{/* The DNS domain in which each pod has its name. */}}
{{- define "esker.domain" -}}
{{ include "esker.name" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{/* The value of --join, which is the same on all pods. */}}
{{- define "esker.join" -}}
{{- $addresses := list -}}
{{- range until (int .Values.replicas) -}}
{{- $addresses = append $addresses (printf "%s-%d.%s:9003" (include "esker.name" $) . (include "esker.domain" $)) -}}
{{- end -}}
{{- join "," $addresses -}}
{{- end -}}

{{/* The value of --allowed-hosts: every form in which cluster DNS resolves the Services and the pod. */}}
{{- define "esker.hosts" -}}
{{- $name := include "esker.name" . -}}
{{- $hosts := .Values.allowedHosts | default list -}}
{{- range list $name (printf "%s-nodes" $name) (printf "$(POD_NAME).%s-nodes" $name) -}}
{{- $full := printf "%s.%s" . $.Release.Namespace -}}
{{- $hosts = concat $hosts (list . $full (printf "%s.svc" $full) (printf "%s.svc.%s" $full $.Values.clusterDomain)) -}}
{{- end -}}
{{- if (.Values.external).enabled -}}
{{- $hosts = append $hosts (printf "$(POD_NAME).%s" .Values.external.domain) -}}
{{- end -}}
{{- join "," $hosts -}}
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

{{- define "esker.containerSecurity" -}}
allowPrivilegeEscalation: false
readOnlyRootFilesystem: true
capabilities: {drop: [ALL]}
{{- end -}}
