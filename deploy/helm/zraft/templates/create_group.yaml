{{/* SPDX-License-Identifier: Apache-2.0

The Job that creates the group: see createGroup in values.yaml. It is no hook, because `helm install --wait` runs hooks
only when the members are ready. */}}
{{- define "zraft.createPod" -}}
{{- $bucket := and .Values.backup.enabled .Values.backup.bucket -}}
{{ include "zraft.pod" . }}
restartPolicy: OnFailure
containers:
  - name: zraft
    {{- include "zraft.container" . | nindent 4 }}
    {{- if $bucket }}
      - {name: ARCHIVE, value: {{ quote $bucket }}}
    {{- with .Values.backup.secret }}
    envFrom:
      - secretRef: {name: {{ quote . }}}
    {{- end }}
    {{- end }}
    command:
      - sh
      - -c
      - |
        trap 'exit 1' TERM
        {{- if $bucket }}
        is_archive_empty() {
          found=$(zraft --output json backup inspect --quick "$ARCHIVE")
          case $?$found in
            *'"group":"kv"'*) echo "$ARCHIVE has a backup of kv: restore it, or choose another backup.bucket" ;;
            0* | *'"error":"not_found"'*) return 0 ;;
          esac
          return 1
        }
        {{- end }}
        until zraft members kv; do
          {{ if $bucket }}is_archive_empty && {{ end }}zraft create kv $PEERS --revisions counted --if-needed || sleep 2
        done
    resources:
      requests: {cpu: 10m, memory: 32Mi}
{{- if .Values.tls.enabled }}
    volumeMounts: {{- include "zraft.tlsMount" "peer" | nindent 6 }}
volumes: {{- include "zraft.tlsVolume" (dict "root" . "kind" "peer") | nindent 2 }}
{{- end }}
{{- end }}

{{- $choice := toString .Values.createGroup }}
{{- if or (eq $choice "true") (and (eq $choice "auto") .Release.IsInstall) }}
{{- $pod := include "zraft.createPod" . }}
apiVersion: batch/v1
kind: Job
metadata:
  {{- /* The pod of a Job cannot be changed, so another pod needs another name. */}}
  name: {{ .Release.Name }}-create-{{ sha256sum $pod | trunc 6 }}
  labels: {{- include "zraft.labels" . | nindent 4 }}
spec:
  {{- if eq $choice "true" }}
  ttlSecondsAfterFinished: 60
  {{- end }}
  template:
    metadata:
      labels: {app: {{ .Release.Name }}-create}
    spec: {{- $pod | nindent 6 }}
{{- end }}
