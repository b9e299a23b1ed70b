{{/* SPDX-License-Identifier: Apache-2.0

Refuses values that cannot work, or that would harm the running group. Renders nothing. */}}
{{- $name := .Release.Name }}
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

{{- /* A pod is ready only while it has a member. */}}
{{- range untilStep (int .Values.members) 5 1 }}
{{- $pod := printf "%s-%d" $name . }}
{{- range dig "status" "conditions" list (lookup "v1" "Pod" $.Release.Namespace $pod) }}
{{- if and (eq .type "Ready") (eq .status "True") }}
{{- $peer := printf "%s@%s.%s.%s.svc:2380" $pod $pod $name $.Release.Namespace }}
{{- fail (printf "%s is still a member. Run: kubectl --namespace %s exec %s-0 -- zraft remove kv %s" $pod $.Release.Namespace $name $peer) }}
{{- end }}
{{- end }}
{{- end }}
