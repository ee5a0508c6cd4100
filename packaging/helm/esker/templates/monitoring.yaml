{{- /* SPDX-License-Identifier: Apache-2.0 */ -}}
{{- $name := include "esker.name" . }}
{{- if (.Values.serviceMonitor).enabled }}
{{- $monitor := .Values.serviceMonitor }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}
  labels: {{- include "esker.labelsWith" (list . $monitor.labels) | nindent 4 }}
spec:
  selector:
    matchLabels:
      {{- include "esker.selector" . | nindent 6 }}
      app.kubernetes.io/component: nodes
  endpoints:
    - port: http
      path: /metrics
      interval: {{ $monitor.interval | default "30s" }}
      # The alerts follow a node by its instance, and a pod's address changes with each restart.
      relabelings:
        - {action: replace, sourceLabels: [__meta_kubernetes_pod_name], targetLabel: instance}
      {{- if eq .Values.auth "required" }}
      authorization:
        credentials:
          name: {{ required "serviceMonitor.keySecret must name a Secret with an API key, because /metrics needs one" $monitor.keySecret | quote }}
          key: key
      {{- end }}
      {{- if .Values.tls.existingSecret }}
      scheme: https
      {{- $server := dict "serverName" (printf "%s-0.%s" $name (include "esker.domain" .)) }}
      tlsConfig: {{- toYaml (mergeOverwrite $server ($monitor.tlsConfig | default dict)) | nindent 8 }}
      {{- end }}
{{- end }}
{{- if (.Values.prometheusRule).enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  labels: {{- include "esker.labelsWith" (list . .Values.prometheusRule.labels) | nindent 4 }}
spec: {{- .Files.Get "files/prometheus-rules.yml" | nindent 2 }}
{{- end }}
