# SPDX-License-Identifier: Apache-2.0
# What depends on the number of pods is kept out of their template, so that growing restarts none.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "esker.name" . }}-nodes
  labels: {{- include "esker.labels" . | nindent 4 }}
data:
  join: {{ include "esker.join" . | quote }}
  # The pods that a rollback to so many replicas would drop.
  {{- $replicas := int (include "esker.replicas" .) }}
  {{- range until $replicas }}
  beyond-{{ . }}: {{ include "esker.pods" (list $ . $replicas) | quote }}
  {{- end }}
