{{/* SPDX-License-Identifier: Apache-2.0

Refuses values that cannot work, or that would harm the running group. Renders nothing. */}}
{{- $name := include "zraft.name" . }}
{{- if not (regexMatch "^[a-z]([-a-z0-9]{0,43}[a-z0-9])?$" $name) }}
{{- fail "the name of the release becomes part of host names: begin it with a letter, and use at most 45 characters and no dot" }}
{{- end }}
{{- $volume := include "zraft.mebibytes" .Values.volume.size | int64 }}
{{- if lt $volume 900 }}
{{- fail "volume.size is too small: choose at least 1Gi" }}
{{- end }}
{{- if ne (empty .Values.tls.peerSecret) (empty .Values.tls.serverSecret) }}
{{- fail "set both tls.peerSecret and tls.serverSecret, or neither" }}
{{- end }}
{{- if .Values.tls.peerSecret }}
{{- $authorities := list }}
{{- range list .Values.tls.peerSecret .Values.tls.serverSecret }}
{{- $authorities = append $authorities (dig "data" "ca.crt" . (lookup "v1" "Secret" $.Release.Namespace .)) }}
{{- end }}
{{- if eq (first $authorities) (last $authorities) }}
{{- fail "tls.peerSecret and tls.serverSecret need different CAs, or each client could act as a member" }}
{{- end }}
{{- end }}

{{- /* The remaining checks look at the cluster, so they do nothing if the chart is only rendered. A pod is ready only
while its member serves. */}}
{{- $namespace := .Release.Namespace }}
{{- $members := int .Values.members }}
{{- $existing := list }}
{{- $ready := list }}
{{- range $number := until 5 }}
{{- $existing = append $existing (lookup "v1" "Pod" $namespace (printf "%s-%d" $name $number)) }}
{{- range dig "status" "conditions" list (last $existing) }}
{{- if and (eq .type "Ready") (eq .status "True") }}{{ $ready = append $ready $number }}{{ end }}
{{- end }}
{{- end }}

{{- /* A pod that is not ready may be only down, so the operator must say that its member was removed. */}}
{{- range untilStep $members 5 1 }}
{{- $pod := printf "%s-%d" $name . }}
{{- $found := index $existing . }}
{{- if and $found $.Release.IsUpgrade (or (has . $ready) (not (dig "metadata" "labels" "removed" "" $found))) }}
{{- $kubectl := print "kubectl --namespace " $namespace }}
{{- $remove := printf "%s exec %s-0 -- zraft remove kv %s@%s.%s.%s.svc:2380" $kubectl $name $pod $pod $name $namespace }}
{{- fail (printf "%s may still be a member. Run: %s && %s label pod %s removed=true" $pod $remove $kubectl $pod) }}
{{- end }}
{{- if and $.Release.IsInstall (lookup "v1" "PersistentVolumeClaim" $namespace (print "data-" $pod)) }}
{{- fail (printf "the claim data-%s exists: set members=5, or delete it if that member was removed" $pod) }}
{{- end }}
{{- end }}

{{- /* The quota follows volume.size, which only a new StatefulSet can change. */}}
{{- $set := lookup "apps/v1" "StatefulSet" $namespace $name }}
{{- $smallest := dict }}
{{- range until $members }}
{{- with lookup "v1" "PersistentVolumeClaim" $namespace (printf "data-%s-%d" $name .) }}
{{- $size := include "zraft.mebibytes" .spec.resources.requests.storage | int64 }}
{{- if or (not $smallest) (lt $size $smallest.size) }}{{ $smallest = dict "size" $size "claim" . }}{{ end }}
{{- end }}
{{- end }}
{{- if and (not $set) $smallest (ne $smallest.size $volume) }}
{{- $advice := "set volume.size to the size of the smallest claim, or enlarge the claims first" }}
{{- fail (printf "the claim %s has %s: %s" $smallest.claim.metadata.name $smallest.claim.spec.resources.requests.storage $advice) }}
{{- end }}

{{- /* Kubernetes restarts the last pod first, even while others are down. */}}
{{- $pods := min $members (dig "spec" "replicas" $members $set) | int }}
{{- $is_bare_majority := and (gt $pods 1) (eq (len $ready) (add (div $pods 2) 1 | int)) }}
{{- if and $is_bare_majority (has (sub $pods 1 | int) $ready) (ne (int .Values.allowOutageAtRevision) .Release.Revision) }}
{{- $advice := printf "Mend the other pods first, or add: --set allowOutageAtRevision=%d" .Release.Revision }}
{{- fail (printf "only %d pods are ready, so the restart of one would stop the group. %s" (len $ready) $advice) }}
{{- end }}
