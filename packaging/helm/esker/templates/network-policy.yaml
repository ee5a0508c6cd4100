{{- /* SPDX-License-Identifier: Apache-2.0 */ -}}
{{- if (.Values.networkPolicy).enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "esker.name" . }}
  labels: {{- include "esker.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "esker.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 9003}]
      from:
        - podSelector:
            matchLabels: {{- include "esker.selector" . | nindent 14 }}
    - ports: [{port: 9000}]
      from:
        - podSelector:
            matchLabels: {{- include "esker.jobSelector" . | nindent 14 }}
    - ports:
        - port: 9000
        - port: 9001
        - port: 9092
        {{- if (.Values.external).enabled }}
        - port: 9094
        {{- end }}
      {{- with .Values.networkPolicy.clients }}
      from: {{- toYaml . | nindent 8 }}
      {{- end }}
{{- end }}
