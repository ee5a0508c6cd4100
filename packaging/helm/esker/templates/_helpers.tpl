{{/* SPDX-License-Identifier: Apache-2.0 */}}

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
