{{/* SPDX-License-Identifier: Apache-2.0

Refuses values that cannot work, or that would harm the running group. Renders nothing. */}}
{{- $name := include "zraft.name" . }}
{{- if not (regexMatch "^[a-z]([-a-z0-9]{0,43}[a-z0-9])?$" $name) }}
{{- fail "the name of the release becomes part of host names: begin it with a letter, and use at most 45 characters and no dot" }}
{{- end }}
{{- if lt (include "zraft.volumeMebibytes" . | int64) 900 }}
{{- fail "volume.size is too small: choose at least 1Gi" }}
{{- end }}
{{- if ne (empty .Values.tls.peerSecret) (empty .Values.tls.serverSecret) }}
{{- fail "set both tls.peerSecret and tls.serverSecret, or neither" }}
{{- end }}
{{- if and .Values.tls.peerSecret (eq .Values.tls.peerSecret .Values.tls.serverSecret) }}
{{- fail "tls.peerSecret and tls.serverSecret need different CAs, or each client could act as a member" }}
{{- end }}

{{- /* The remaining checks look at the cluster, so they do nothing if the chart is only rendered. A pod is ready only
while its member serves. */}}
{{- $namespace := .Release.Namespace }}
{{- $members := int .Values.members }}
{{- $ready := list }}
{{- range $number := until 5 }}
{{- range dig "status" "conditions" list (lookup "v1" "Pod" $namespace (printf "%s-%d" $name $number)) }}
{{- if and (eq .type "Ready") (eq .status "True") }}{{ $ready = append $ready $number }}{{ end }}
{{- end }}
{{- end }}

{{- range untilStep $members 5 1 }}
{{- $pod := printf "%s-%d" $name . }}
{{- if has . $ready }}
{{- $remove := printf "zraft remove kv %s@%s.%s.%s.svc:2380" $pod $pod $name $namespace }}
{{- fail (printf "%s is still a member. Run: kubectl --namespace %s exec %s-0 -- %s" $pod $namespace $name $remove) }}
{{- end }}
{{- if and $.Release.IsInstall (lookup "v1" "PersistentVolumeClaim" $namespace (print "data-" $pod)) }}
{{- fail (printf "the claim data-%s exists: set members=5, or delete it if that member was removed" $pod) }}
{{- end }}
{{- end }}

{{- /* Kubernetes restarts the last pod first, even while others are down. */}}
{{- $pods := min $members (dig "spec" "replicas" 0 (lookup "apps/v1" "StatefulSet" $namespace $name)) | int }}
{{- $is_bare_majority := and (gt $pods 1) (eq (len $ready) (add (div $pods 2) 1 | int)) }}
{{- if and $is_bare_majority (has (sub $pods 1 | int) $ready) (ne (int .Values.allowOutageAtRevision) .Release.Revision) }}
{{- $advice := printf "Mend the other pods first, or add: --set allowOutageAtRevision=%d" .Release.Revision }}
{{- fail (printf "only %d pods are ready, so the restart of one would stop the group. %s" (len $ready) $advice) }}
{{- end }}
