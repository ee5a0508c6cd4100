{{/* SPDX-License-Identifier: Apache-2.0 */}}
{{/* Pods that run commands of esk against the cluster. They log in with the cluster key, which,
unlike the first admin key, is always in a Secret and cannot be revoked. */}}

{{/* These labels do not match the selector of the Services and the disruption budget. */}}
{{- define "esker.jobSelector" -}}
app.kubernetes.io/name: esker-job
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "esker.urlScheme" -}}
{{ ternary "http" "https" (empty .Values.tls.existingSecret) }}
{{- end -}}

{{- define "esker.serviceUrl" -}}
{{ include "esker.urlScheme" . }}://{{ include "esker.serviceHost" . }}:9000
{{- end -}}

{{/* Every pod that the StatefulSet can have. After a refused rollback, it has more than `replicas`. */}}
{{- define "esker.podUrls" -}}
{{- $urls := list -}}
{{- range include "esker.pods" (list . 0 14) | splitList " " -}}
{{- $urls = append $urls (printf "%s://%s.%s:9000" (include "esker.urlScheme" $) . (include "esker.domain" $)) -}}
{{- end -}}
{{- join "," $urls -}}
{{- end -}}

{{/* The labels and annotations of such a pod. A mesh's sidecar would keep it from ending. */}}
{{- define "esker.jobMetadata" -}}
labels: {{- merge (include "esker.jobSelector" . | fromYaml) (.Values.podLabels | default dict) | toYaml | nindent 2 }}
annotations: {{- mergeOverwrite (dict "sidecar.istio.io/inject" "false" "linkerd.io/inject" "disabled")
    (.Values.jobAnnotations | default dict) | toYaml | nindent 2 }}
{{- end -}}

{{/* The spec of such a pod. It takes a dict of the `context`, the `server`, the `commands` and
optionally `env`. The image has no shell, so all commands but the last are init containers. */}}
{{- define "esker.jobSpec" -}}
{{ include "esker.podSettings" .context }}
automountServiceAccountToken: false
volumes:
  - {{- include "esker.clusterKeyVolume" .context | nindent 4 }}
  - name: pod
    downwardAPI:
      items:
        - {path: uid, fieldRef: {fieldPath: metadata.uid}}
  {{- with .context.Values.tls.existingSecret }}
  - name: tls
    secret:
      secretName: {{ quote . }}
      items: [{key: tls.crt, path: tls.crt}]
  {{- end }}
{{- range $index, $command := .commands }}
{{- if eq (add1 $index) (len $.commands) }}
containers:
{{- else if eq $index 0 }}
initContainers:
{{- end }}
  - name: step-{{ add1 $index }}
    {{- include "esker.image" $.context | nindent 4 }}
    command: {{ printf "esk %s" $command | splitList " " | compact | toJson }}
    args:
      - --server={{ $.server }}
      - --cluster-key=/run/secrets/cluster-key/key
      {{- if $.context.Values.tls.existingSecret }}
      # Whoever answers receives an admin's token, so only the brokers' own chain is trusted.
      - --ca=/run/secrets/tls/tls.crt
      {{- end }}
    env: {{ $.env | default list | toJson }}
    resources:
      requests: {cpu: 10m, memory: 64Mi}
      limits: {cpu: 500m, memory: 64Mi}
    securityContext: {{- include "esker.containerSecurity" $.context | nindent 6 }}
    terminationMessagePolicy: FallbackToLogsOnError
    volumeMounts:
      - {name: cluster-key, mountPath: /run/secrets/cluster-key, readOnly: true}
      - {name: pod, mountPath: /run/pod, readOnly: true}
      {{- if $.context.Values.tls.existingSecret }}
      - {name: tls, mountPath: /run/secrets/tls, readOnly: true}
      {{- end }}
{{- end }}
{{- end -}}

{{/* A Job that Helm waits for. It takes the dict of esker.jobSpec, with a `name` and a `hook`. */}}
{{- define "esker.hook" }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "esker.name" .context }}-{{ .name }}
  labels: {{- include "esker.labels" .context | nindent 4 }}
  annotations:
    helm.sh/hook: {{ .hook }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 120
  ttlSecondsAfterFinished: 3600
  template:
    metadata: {{- include "esker.jobMetadata" .context | nindent 6 }}
    spec:
      restartPolicy: Never
      # The brokers' machines have the image, even if the registry is down.
      affinity:
        podAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- include "esker.selector" .context | nindent 20 }}
      {{- include "esker.jobSpec" . | nindent 6 }}
{{- end -}}
