{{- /* SPDX-License-Identifier: Apache-2.0 */ -}}
{{- /* Where Helm sees no cluster, Kubernetes guards it. It refuses to change an immutable ConfigMap,
as another name or a recovery would, and Argo CD then applies nothing of the later waves. */ -}}
{{- if not (lookup "apps/v1" "StatefulSet" .Release.Namespace "") }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-cluster-guard
  labels: {{- include "esker.labels" . | nindent 4 }}
  annotations:
    argocd.argoproj.io/sync-wave: "-1"
immutable: {{ empty (.Values.recovery).from }}
data:
  statefulSet: {{ include "esker.name" . | quote }}
{{- end }}
