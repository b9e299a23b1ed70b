{{/* SPDX-License-Identifier: Apache-2.0 */}}

{{/* The name of the release. As a subchart, its own name follows, because its parent uses that of the release. */}}
{{- define "zraft.name" -}}
{{ .Release.Name }}{{ if not .Chart.IsRoot }}-{{ .Chart.Name }}{{ end }}
{{- end }}

{{- define "zraft.labels" -}}
app.kubernetes.io/name: zraft
app.kubernetes.io/instance: {{ include "zraft.name" . | quote }}
{{- end }}

{{/* One item for each member, joined by commas. In `format`, POD stands for its name and HOST for its address. */}}
{{- define "zraft.eachMember" -}}
{{- $name := include "zraft.name" .root -}}
{{- $items := list -}}
{{- range until (int .root.Values.members) -}}
{{- $item := $.format | replace "HOST" (printf "POD.%s.$(NAMESPACE).svc:2380" $name) -}}
{{- $items = append $items (replace "POD" (printf "%s-%d" $name .) $item) -}}
{{- end -}}
{{ join "," $items }}
{{- end }}

{{/* A size such as 10Gi, in MiB. */}}
{{- define "zraft.mebibytes" -}}
{{- $unit := regexFind "[a-zA-Z]+" . -}}
{{- $bytes := dict "" 1 "m" 1e-3 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 -}}
{{ divf (mulf (trimSuffix $unit .) (get $bytes $unit)) 1048576 | int64 }}
{{- end }}

{{/* The fields that all pods share. */}}
{{- define "zraft.pod" -}}
enableServiceLinks: false
securityContext: {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- range $field := list "priorityClassName" "nodeSelector" "tolerations" }}
{{- with get $.Values $field }}
{{ toYaml (dict $field .) }}
{{- end }}
{{- end }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
{{- range . }}
  - name: {{ quote . }}
{{- end }}
{{- end }}
{{- end }}

{{/* The fields that all containers share. `env` comes last, so that a template can add to it. With these variables,
the command `zraft` works in each container. */}}
{{- define "zraft.container" -}}
{{- $advice := "set image.repository to where you have pushed the image of deploy/Dockerfile" -}}
{{- $image := required $advice .Values.image.repository -}}
image: {{ printf "%s:%s" $image (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
env:
  - name: NAMESPACE
    valueFrom:
      fieldRef: {fieldPath: metadata.namespace}
  - name: ZRAFT_HOSTS
    value: {{ include "zraft.eachMember" (dict "root" . "format" "HOST") }}
  - name: PEERS
    value: {{ include "zraft.eachMember" (dict "root" . "format" "POD@HOST") | replace "," " " }}
  {{- if .Values.tls.enabled }}
  - {name: ZRAFT_TLS_CA, value: /etc/zraft/peer/ca.crt}
  - {name: ZRAFT_TLS_CERT, value: /etc/zraft/peer/tls.crt}
  - {name: ZRAFT_TLS_KEY, value: /etc/zraft/peer/tls.key}
  {{- end }}
{{- end }}

{{/* The volume with the certificate `kind`, which is peer or server, and its mount. */}}
{{- define "zraft.tlsVolume" -}}
- name: {{ .kind }}
  secret:
    secretName: {{ get .root.Values.tls (print .kind "Secret") | default (printf "%s-%s" (include "zraft.name" .root) .kind) }}
    defaultMode: 288  # 0440
{{- end }}
{{- define "zraft.tlsMount" -}}
- {name: {{ . }}, mountPath: /etc/zraft/{{ . }}, readOnly: true}
{{- end }}

{{/* The spec of a claim, from `volume` or `backup.volume`. */}}
{{- define "zraft.claim" -}}
accessModes: [ReadWriteOnce]
{{- with .storageClass }}
storageClassName: {{ quote . }}
{{- end }}
resources:
  requests: {storage: {{ .size }}}
{{- end }}
