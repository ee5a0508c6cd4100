# SPDX-License-Identifier: Apache-2.0
# Gives each pod a DNS name. A pod becomes ready only after it has reached the other pods, so the
# names must exist before that.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "esker.name" . }}-nodes
  labels:
    {{- include "esker.labels" . | nindent 4 }}
    app.kubernetes.io/component: nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "esker.selector" . | nindent 4 }}
  ports:
    {{- include "esker.clientPorts" . | nindent 4 }}
    - {name: cluster, port: 9003, targetPort: cluster}
---
# The address for clients, which leads to the pods that are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "esker.name" . }}
  labels: {{- include "esker.labels" . | nindent 4 }}
  {{- with (.Values.service).annotations }}
  annotations: {{- include "esker.serviceAnnotations" (list $ .) | nindent 4 }}
  {{- end }}
spec:
  selector: {{- include "esker.selector" . | nindent 4 }}
  ports: {{- include "esker.clientPorts" . | nindent 4 }}
