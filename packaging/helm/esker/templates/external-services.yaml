{{- /* SPDX-License-Identifier: Apache-2.0 */ -}}
{{- if (.Values.external).enabled }}
{{- $external := .Values.external }}
{{- range $index := until (int .Values.replicas) }}
{{- $pod := printf "%s-%d" (include "esker.name" $) . }}
{{- $dns := dict }}
{{- with include "esker.externalDomain" $ }}
{{- $dns = dict "external-dns.alpha.kubernetes.io/hostname" (printf "%s.%s" $pod .) }}
{{- end }}
---
# Kafka clients connect to each partition's leader, which may be a pod that is not ready yet.
apiVersion: v1
kind: Service
metadata:
  name: {{ $pod }}-outside
  labels: {{- include "esker.labels" $ | nindent 4 }}
  annotations: {{- toYaml (merge $dns (include "esker.serviceAnnotations" (list $ $external.annotations) | fromYaml)) | nindent 4 }}
spec:
  type: {{ $external.type | default "LoadBalancer" }}
  publishNotReadyAddresses: true
  {{- with $external.sourceRanges }}
  loadBalancerSourceRanges: {{- toYaml . | nindent 4 }}
  {{- end }}
  selector:
    statefulset.kubernetes.io/pod-name: {{ $pod }}
  ports:
    - {name: http, port: 9000, targetPort: http}
    - {name: binary, port: 9001, targetPort: binary}
    - name: kafka
      port: {{ int ($external.kafkaPort | default 9094) }}
      targetPort: outside
      {{- with include "esker.firstNodePort" $ }}
      nodePort: {{ add . $index }}
      {{- end }}
{{- end }}
{{- end }}
