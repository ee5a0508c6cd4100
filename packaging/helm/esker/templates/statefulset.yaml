# SPDX-License-Identifier: Apache-2.0
{{- $name := include "esker.name" . }}
{{- $host := printf "$(POD_NAME).%s" (include "esker.domain" .) }}
{{- $scheme := ternary "HTTP" "HTTPS" (empty .Values.tls.existingSecret) }}
{{- $stopWait := int (dig "stopWaitSeconds" 600 .Values.rollingUpdate) }}
{{- $zoneImage := and (.Values.racks).fromZones (.Values.racks).kubectlImage }}
{{- if and (.Values.racks).fromZones (not $zoneImage) (semverCompare "<1.35.0-0" .Capabilities.KubeVersion.Version) }}
{{- fail "racks.fromZones needs racks.kubectlImage before Kubernetes 1.35, where pods lack the label of their zone" }}
{{- end }}
{{- if not (has (int .Values.replicas) (prepend (untilStep 3 15 1) 1)) }}
{{- fail "replicas must be 1, or from 3 to 14; two nodes survive no failure, a cluster has at most 15 nodes, and a replacement needs one more" }}
{{- end }}
{{- if not (has .Values.auth (list "required" "off")) }}
{{- fail "auth must be \"required\" or \"off\", with the quotes" }}
{{- end }}
{{- if and (.Values.users).existingSecret (eq .Values.auth "off") }}
{{- fail "users.existingSecret has no effect with auth=off; set auth=required" }}
{{- end }}
{{- $recovery := .Values.recovery | default dict }}
{{- if and $recovery.from (ge (int $recovery.pod) (int .Values.replicas)) }}
{{- fail "recovery.pod must be below replicas" }}
{{- end }}
{{- if and $recovery.from $recovery.pod (semverCompare "<1.27.0-0" .Capabilities.KubeVersion.Version) }}
{{- fail "recovery.pod needs Kubernetes 1.27; bind the surviving volume to the claim of pod 0 instead" }}
{{- end }}
{{- $ownVariables := list }}
{{- range .Values.extraEnv }}
{{- $ownVariables = append $ownVariables .name }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "esker.labels" . | nindent 4 }}
spec:
  serviceName: {{ $name }}-nodes
  replicas: {{ include "esker.replicas" . }}
  {{- if and $recovery.from $recovery.pod }}
  ordinals: {start: {{ int $recovery.pod }}}
  {{- end }}
  # The cluster forms only when all pods run. An update continues when the restarted pod is ready.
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
      labels: {{- include "esker.labelsWith" (list . .Values.podLabels) | nindent 8 }}
      annotations: {{- include "esker.podAnnotations" . | nindent 8 }}
    spec:
      {{- include "esker.podSettings" . | nindent 6 }}
      automountServiceAccountToken: {{ .Values.automountServiceAccountToken | default false }}
      {{- with include "esker.serviceAccount" . }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      # The pre-stop hook's wait, 10 s for its last request, and 30 s for the shutdown.
      terminationGracePeriodSeconds: {{ add $stopWait 40 }}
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
      {{- if (.Values.racks).fromZones }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "esker.selector" . | nindent 14 }}
      {{- end }}
      {{- if or $zoneImage $recovery.from .Values.initContainers }}
      initContainers:
      {{- end }}
        {{- with .Values.initContainers }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        {{- if $recovery.from }}
        # Turns the volume into the first node of a new cluster.
        - name: recovery
          {{- include "esker.image" . | nindent 10 }}
          {{- $isBackup := eq $recovery.from "backup" }}
          args:
            {{- if $isBackup }}
            - --restore=-
            {{- else }}
            - recover
            {{- range $recovery.claims }}
            - /sources/{{ . }}
            {{- end }}
            # Without the plan's id, the container prints the plan and fails.
            - --apply={{ $recovery.plan | default "none" }}
            {{- range include "esker.tierArguments" . | fromYamlArray }}
            - {{ quote . }}
            {{- end }}
            {{- end }}
            {{- range $recovery.extraArgs }}
            - {{ quote . }}
            {{- end }}
          {{- if not $isBackup }}
          env: {{- toYaml (.Values.extraEnv | default list) | nindent 12 }}
          envFrom: {{- toYaml .Values.extraEnvFrom | nindent 12 }}
          {{- end }}
          stdin: {{ $isBackup }}
          stdinOnce: {{ $isBackup }}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          securityContext: {{- include "esker.containerSecurity" . | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/esker}
            {{- if not $isBackup }}
            {{- range $index, $claim := $recovery.claims }}
            - {name: source-{{ $index }}, mountPath: /sources/{{ $claim }}, readOnly: true}
            {{- end }}
            {{- if (.Values.tier).existingSecret }}
            - {name: tier-keys, mountPath: /run/secrets/tier-keys, readOnly: true}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
            {{- end }}
        {{- end }}
        {{- if $zoneImage }}
        # Writes a configuration file with the image's options and the rack.
        - name: zone
          image: {{ quote $zoneImage }}
          workingDir: /run/zone
          command:
            - sh
            - -ec
            - |
              zone=`kubectl get node "$MACHINE" -o 'jsonpath={.metadata.labels.topology\.kubernetes\.io/zone}'`
              : "${zone:?the machine $MACHINE needs the label topology.kubernetes.io/zone}"
              printf '%s = %s\n' data-dir /var/lib/esker bind 0.0.0.0:9000 bind-binary 0.0.0.0:9001 \
                  bind-kafka 0.0.0.0:9092 rack "$zone" > esker.conf
          env:
            - name: MACHINE
              valueFrom:
                fieldRef: {fieldPath: spec.nodeName}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          securityContext: {{- include "esker.containerSecurity" . | nindent 12 }}
          volumeMounts:
            - {name: zone, mountPath: /run/zone}
            - {name: api-access, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
        {{- end }}
      containers:
        - name: esker
          {{- include "esker.image" . | nindent 10 }}
          args:
            - --node-name=$(POD_NAME)
            - --cluster-bind={{ if not .Values.ipv6 }}0.0.0.0{{ end }}:9003
            - --cluster-advertise={{ $host }}:9003
            - --cluster-key=/run/secrets/cluster-key/key
            - --auth={{ .Values.auth }}
            {{- if or (eq .Values.auth "off") .Values.allowedHosts }}
            - --allowed-hosts={{ include "esker.hosts" . }}
            {{- end }}
            - --log-format=json
            {{- if .Values.tls.existingSecret }}
            - --tls-cert=/run/secrets/tls/tls.crt
            - --tls-key=/run/secrets/tls/tls.key
            {{- end }}
            {{- if (.Values.adminKey).existingSecret }}
            - --bootstrap-key-file=/run/secrets/admin-key/key
            {{- end }}
            {{- range include "esker.listenerArguments" . | fromYamlArray }}
            - {{ quote . }}
            {{- end }}
            {{- range .Values.topics }}
            - --topic={{ .name }}:{{ int (.partitions | default 1) }}{{ with .cleanupPolicy }}:{{ replace "," "+" . }}{{ end }}
            {{- end }}
            {{- if $zoneImage }}
            - --config=/run/zone/esker.conf
            {{- else if (.Values.racks).fromZones }}
            - --rack=$(ZONE)
            {{- end }}
            {{- range include "esker.tierArguments" . | fromYamlArray }}
            - {{ quote . }}
            {{- end }}
            {{- with .Values.declareCopy }}
            - {{ printf "--declare-copy=%s" . | quote }}
            {{- end }}
            {{- range .Values.extraArgs }}
            - {{ quote . }}
            {{- end }}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            {{- if not (has "ESKER_JOIN" $ownVariables) }}
            # Each start of the container reads the current list.
            - name: ESKER_JOIN
              valueFrom:
                configMapKeyRef: {name: {{ $name }}-nodes, key: join}
            {{- end }}
            {{- if include "esker.firstNodePort" . }}
            - name: POD_INDEX
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}
            - name: HOST_IP
              valueFrom:
                fieldRef: {fieldPath: status.hostIP}
            {{- end }}
            {{- with include "esker.leadDelay" . }}
            - {name: ESKER_LEAD_DELAY, value: {{ quote . }}}
            {{- end }}
            {{- with include "esker.shards" . }}
            - {name: ESKER_SHARDS, value: {{ quote . }}}
            {{- end }}
            {{- if and (.Values.racks).fromZones (not $zoneImage) }}
            - name: ZONE
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}
            {{- end }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          envFrom: {{- toYaml .Values.extraEnvFrom | nindent 12 }}
          ports:
            - {name: http, containerPort: 9000}
            - {name: binary, containerPort: 9001}
            - {name: cluster, containerPort: 9003}
            - {name: kafka, containerPort: 9092}
            {{- if (.Values.external).enabled }}
            - {name: outside, containerPort: 9094}
            {{- end }}
          # HTTP opens only after the node has joined and recovered, and a restore may take days.
          # This probe only holds the others back until then, so its threshold is never reached.
          startupProbe:
            httpGet: {path: /healthz, port: http, scheme: {{ $scheme }}}
            periodSeconds: 2
            failureThreshold: 1000000000
          livenessProbe:
            httpGet: {path: /healthz, port: http, scheme: {{ $scheme }}}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /cluster/ready, port: http, scheme: {{ $scheme }}}
            periodSeconds: 5
            timeoutSeconds: 5
          # Kubernetes may delete this pod while another is down. The hook can only delay the stop.
          lifecycle:
            preStop:
              exec:
                command:
                  - esk
                  - cluster
                  - may-stop
                  - --brief
                  - --reserve
                  - --cluster-key=/run/secrets/cluster-key/key
                  # After an uninstall, the last pods would wait for others that never return.
                  - --while-name={{ include "esker.serviceHost" . }}
                  - --max-wait={{ $stopWait }}s
                  - --timeout=2s
                  - --server={{ lower $scheme }}://127.0.0.1:9000
                  {{- if .Values.tls.existingSecret }}
                  - --insecure  # The certificate does not name this address.
                  {{- end }}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          securityContext: {{- include "esker.containerSecurity" . | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/esker}
            - {name: cluster-key, mountPath: /run/secrets/cluster-key, readOnly: true}
            {{- if .Values.tls.existingSecret }}
            - {name: tls, mountPath: /run/secrets/tls, readOnly: true}
            {{- end }}
            {{- if (.Values.adminKey).existingSecret }}
            - {name: admin-key, mountPath: /run/secrets/admin-key, readOnly: true}
            {{- end }}
            {{- if (.Values.users).existingSecret }}
            - {name: users, mountPath: /run/secrets/users, readOnly: true}
            {{- end }}
            {{- if (.Values.tier).existingSecret }}
            - {name: tier-keys, mountPath: /run/secrets/tier-keys, readOnly: true}
            {{- end }}
            {{- if $zoneImage }}
            - {name: zone, mountPath: /run/zone, readOnly: true}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - {{- include "esker.clusterKeyVolume" . | nindent 10 }}
        {{- with .Values.tls.existingSecret }}
        - name: tls
          secret:
            secretName: {{ . }}
            defaultMode: 288  # 0440
        {{- end }}
        {{- with (.Values.adminKey).existingSecret }}
        - name: admin-key
          secret:
            secretName: {{ quote . }}
            defaultMode: 288  # 0440
        {{- end }}
        {{- with (.Values.users).existingSecret }}
        - name: users
          secret:
            secretName: {{ quote . }}
            defaultMode: 288  # 0440
        {{- end }}
        {{- if eq ($recovery.from | default "") "volume" }}
        {{- range $index, $claim := $recovery.claims }}
        - name: source-{{ $index }}
          persistentVolumeClaim: {claimName: {{ $claim }}, readOnly: true}
        {{- end }}
        {{- end }}
        {{- with (.Values.tier).existingSecret }}
        - name: tier-keys
          secret:
            secretName: {{ quote . }}
            defaultMode: 288  # 0440
        {{- end }}
        {{- if $zoneImage }}
        - {name: zone, emptyDir: {}}
        - name: api-access
          projected:
            sources:
              - serviceAccountToken: {path: token}
              - configMap: {name: kube-root-ca.crt}
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
        {{- with .Values.storage.annotations }}
        annotations: {{- toYaml . | nindent 10 }}
        {{- end }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}
