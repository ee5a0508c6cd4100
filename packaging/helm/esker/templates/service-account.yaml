{{- /* SPDX-License-Identifier: Apache-2.0 */ -}}
{{- $account := include "esker.serviceAccount" . }}
{{- if (.Values.serviceAccount).create }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ quote $account }}
  labels: {{- include "esker.labels" . | nindent 4 }}
  annotations: {{- toYaml (.Values.serviceAccount.annotations | default dict) | nindent 4 }}
automountServiceAccountToken: false
{{- end }}
{{- if and (.Values.racks).fromZones (.Values.racks).kubectlImage }}
{{- $role := printf "%s:%s:zones" .Release.Namespace (include "esker.name" .) }}
---
# Lets the init container read the zone of its machine.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $role }}
  labels: {{- include "esker.labels" . | nindent 4 }}
rules:
  - {apiGroups: [""], resources: [nodes], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $role }}
  labels: {{- include "esker.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ quote $role }}}
subjects:
  - kind: ServiceAccount
    name: {{ required "racks.kubectlImage needs serviceAccount.create or serviceAccount.name" $account | quote }}
    namespace: {{ quote .Release.Namespace }}
{{- end }}
