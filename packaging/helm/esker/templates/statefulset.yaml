# SPDX-License-Identifier: Apache-2.0
{{- $name := include "esker.name" . }}
{{- $host := printf "$(POD_NAME).%s" (include "esker.domain" .) }}
{{- $scheme := ternary "HTTP" "HTTPS" (empty .Values.tls.existingSecret) }}
{{- if or (lt (int .Values.replicas) 3) (gt (int .Values.replicas) 14) }}
{{- fail "replicas must be from 3 to 14; a cluster has at most 15 nodes, and a replacement needs one more" }}
{{- end }}
{{- if not (has .Values.auth (list "required" "off")) }}
{{- fail "auth must be \"required\" or \"off\", with the quotes" }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "esker.labels" . | nindent 4 }}
spec:
  serviceName: {{ $name }}-nodes
  replicas: {{ int .Values.replicas }}
  # The cluster forms only when all pods run. Updates still restart one pod at a time.
  podManagementPolicy: Parallel
  minReadySeconds: {{ int .Values.rollingUpdate.minReadySeconds }}
  updateStrategy:
    type: RollingUpdate
    rollingUpdate:
      partition: {{ int .Values.rollingUpdate.partition }}
  selector:
    matchLabels: {{- include "esker.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "esker.labels" . | nindent 8 }}
      annotations: {{- toYaml .Values.podAnnotations | nindent 8 }}
    spec:
      # Service links would add variables such as ESKER_PORT, which look like options.
      enableServiceLinks: false
      automountServiceAccountToken: {{ .Values.automountServiceAccountToken | default false }}
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      imagePullSecrets: {{- toYaml .Values.image.pullSecrets | nindent 8 }}
      nodeSelector: {{- toYaml .Values.nodeSelector | nindent 8 }}
      tolerations: {{- toYaml .Values.tolerations | nindent 8 }}
      affinity:
        {{- if .Values.affinity }}
        {{- toYaml .Values.affinity | nindent 8 }}
        {{- else }}
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- include "esker.selector" . | nindent 20 }}
        {{- end }}
      containers:
        - name: esker
          image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - --node-name=$(POD_NAME)
            - --cluster-bind=0.0.0.0:9003
            - --cluster-advertise={{ $host }}:9003
            - --cluster-key=/run/secrets/cluster-key/key
            - --join={{ include "esker.join" . }}
            - --advertise-kafka={{ $host }}:9092
            - --auth={{ .Values.auth }}
            {{- if or (eq .Values.auth "off") .Values.allowedHosts }}
            - --allowed-hosts={{ include "esker.hosts" . }}
            {{- end }}
            - --log-format=json
            {{- if .Values.tls.existingSecret }}
            - --tls-cert=/run/secrets/tls/tls.crt
            - --tls-key=/run/secrets/tls/tls.key
            {{- end }}
            {{- range .Values.extraArgs }}
            - {{ quote . }}
            {{- end }}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          envFrom: {{- toYaml .Values.extraEnvFrom | nindent 12 }}
          ports:
            - {name: http, containerPort: 9000}
            - {name: binary, containerPort: 9001}
            - {name: cluster, containerPort: 9003}
            - {name: kafka, containerPort: 9092}
          # HTTP opens only after the node has joined and recovered. This allows an hour.
          startupProbe:
            httpGet: {path: /healthz, port: http, scheme: {{ $scheme }}}
            periodSeconds: 2
            failureThreshold: 1800
          livenessProbe:
            httpGet: {path: /healthz, port: http, scheme: {{ $scheme }}}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: http, scheme: {{ $scheme }}}
            periodSeconds: 5
            timeoutSeconds: 5
          resources: {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/esker}
            - {name: cluster-key, mountPath: /run/secrets/cluster-key, readOnly: true}
            {{- if .Values.tls.existingSecret }}
            - {name: tls, mountPath: /run/secrets/tls, readOnly: true}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - name: cluster-key
          secret:
            secretName: {{ .Values.clusterKey.existingSecret | default (printf "%s-cluster-key" $name) }}
            defaultMode: 288  # 0440
        {{- with .Values.tls.existingSecret }}
        - name: tls
          secret:
            secretName: {{ . }}
            defaultMode: 288  # 0440
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}
