{{- /* SPDX-License-Identifier: Apache-2.0 */ -}}
{{- /* `helm template` sees no cluster, so it leaves out all the hooks. Whoever applies its output
would otherwise run them all at once. */ -}}
{{- $name := include "esker.name" . }}
{{- $sets := lookup "apps/v1" "StatefulSet" .Release.Namespace "" }}
{{- $running := dict }}
{{- $renamed := "" }}
{{- range $sets.items }}
{{- if eq .metadata.name $name }}
{{- $running = .spec }}
{{- else if deepEqual .spec.selector.matchLabels (include "esker.selector" $ | fromYaml) }}
{{- $renamed = .metadata.name }}
{{- end }}
{{- end }}
{{- if and $renamed (not $running) }}
{{- fail (printf "the StatefulSet %s would be replaced by an empty cluster %s; set fullnameOverride=%s" $renamed $name $renamed) }}
{{- end }}
{{- if and (.Values.recovery).from (gt (int $running.replicas) 1) }}
{{- fail "recovery.from would stop nodes of the running cluster; uninstall the release first" }}
{{- end }}
{{- if and (not $sets) (not .Values.clusterKey.existingSecret) }}
{{- fail (printf "Helm cannot see here whether the Secret %s-cluster-key exists, and a new key would keep restarted pods from joining the others; put that key, or for a new cluster the output of `esk cluster key`, into the entry `key` of a Secret with another name, and set clusterKey.existingSecret; for a dry run, use --dry-run=server" $name) }}
{{- end }}

{{- if $sets }}
{{- $check := dict "context" . "server" (include "esker.podUrls" .) "commands" (list "cluster check-removed --timeout=5s --remedy=$(REMEDY)") }}
{{- $first := int (dig "ordinals" "start" 0 $running) }}
{{- $dropped := include "esker.pods" (list . (max $first .Values.replicas) (add $first (int $running.replicas))) }}

{{- /* An upgrade runs the guard only if it drops pods. */}}
{{- if and $dropped (not (.Values.recovery).from) }}
{{- $remedy := printf "to keep these pods, upgrade with --set replicas=%d, and delete the pod and the claim of each node that you have already removed" (add $first $running.replicas) }}
{{- include "esker.hook" (merge (dict "name" "members" "hook" "pre-upgrade" "env" (list
    (dict "name" "ESK_NODES" "value" $dropped) (dict "name" "REMEDY" "value" $remedy))) $check) }}
{{- end }}

{{- /* A rollback renders nothing, so its guard learns from the newer revision's ConfigMap which pods
it drops. If there are none, the guard asks no node. Helm takes this hook from the older revision,
so a mistake in the newer one's values cannot keep it from running. */}}
{{- $key := dict "name" (printf "%s-nodes" $name) "optional" true
    "key" (printf "beyond-%d" (ternary (int .Values.replicas) 0 (empty (.Values.recovery).from))) }}
{{- $remedy := printf "Helm accepts no upgrade until you delete the record of this rollback: kubectl --namespace %s delete secret --selector owner=helm,name=%s,status=pending-rollback" .Release.Namespace .Release.Name }}
{{- include "esker.hook" (merge (dict "name" "rollback" "hook" "pre-rollback" "env" (list
    (dict "name" "ESK_NODES" "valueFrom" (dict "configMapKeyRef" $key)) (dict "name" "REMEDY" "value" $remedy))) $check) }}

{{- $metadata := include "esker.jobMetadata" . | fromYaml }}
{{- $_ := set $metadata.annotations "helm.sh/hook" "test" }}
---
apiVersion: v1
kind: Pod
metadata:
  name: {{ $name }}-test
  {{- toYaml $metadata | nindent 2 }}
spec:
  restartPolicy: Never
  activeDeadlineSeconds: 240
  {{- include "esker.jobSpec" (dict "context" . "server" (include "esker.serviceUrl" .) "commands" (list
      "topic create esker-helm-test --partitions=1 --if-not-exists"
      "produce esker-helm-test /run/pod/uid"
      "consume esker-helm-test --offset=start --follow --max=1"
      "topic delete esker-helm-test")) | nindent 2 }}
{{- end }}
