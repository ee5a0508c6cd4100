{{- /* SPDX-License-Identifier: Apache-2.0 */ -}}
{{- $name := printf "%s-cluster-key" (include "esker.name" .) }}
{{- $named := .Values.clusterKey.existingSecret }}
{{- $installed := lookup "v1" "Secret" .Release.Namespace $name }}
{{- /* Helm deletes what leaves the release, so a generated Secret stays in it whichever Secret is
named. The running pods and a rollback need it if the name is a mistake. */}}
{{- if or (not $named) (eq (dig "metadata" "annotations" "meta.helm.sh/release-name" "" $installed) .Release.Name) }}
# An upgrade keeps the installed key, because nodes with different keys cannot connect.
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: {{- include "esker.labels" . | nindent 4 }}
  {{- if eq $named $name }}
  annotations: {helm.sh/resource-policy: keep}
  {{- end }}
data:
  key: {{ if $installed }}{{ $installed.data.key }}{{ else }}{{ randBytes 32 | sha256sum | b64enc }}{{ end }}
{{- end }}
