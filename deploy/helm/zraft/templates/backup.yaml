{{/* SPDX-License-Identifier: Apache-2.0

The archiver. It is a StatefulSet so that its pod has a fixed name for `kubectl exec`. Its claim stays when the release
is uninstalled, as those of the members do. */}}
{{- if .Values.backup.enabled }}
{{- $name := printf "%s-backup" (include "zraft.name" .) }}
{{- $backup := .Values.backup }}
{{- if not $backup.bucket }}
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ $name }}
  labels: {{- include "zraft.labels" . | nindent 4 }}
  annotations: {helm.sh/resource-policy: keep}
spec: {{- include "zraft.claim" $backup.volume | nindent 2 }}
---
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "zraft.labels" . | nindent 4 }}
spec:
  serviceName: {{ $name }}
  replicas: 1
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: {{ $name }}}
  template:
    metadata:
      labels:
        app: {{ $name }}
        {{- include "zraft.labels" . | nindent 8 }}
    spec:
      {{- include "zraft.pod" . | nindent 6 }}
      automountServiceAccountToken: false
      containers:
        - name: zraft
          {{- include "zraft.container" . | nindent 10 }}
            - {name: ARCHIVE, value: {{ $backup.bucket | default "/var/lib/zraft/archive" | quote }}}
            - {name: TMPDIR, value: /var/tmp}
          {{- with $backup.secret }}
          envFrom:
            - secretRef: {name: {{ quote . }}}
          {{- end }}
          command: [zraft, backup, $(ARCHIVE), --continuous]
          args: [--keep-for, {{ quote $backup.keepFor }}, --every, {{ quote $backup.every }}, --metrics-listen, "[::]:2381"]
          ports:
            - {name: metrics, containerPort: 2381}
          resources: {{- toYaml $backup.resources | nindent 12 }}
          volumeMounts:
            - {name: temporary, mountPath: /var/tmp}
            {{- if not $backup.bucket }}
            - {name: archive, mountPath: /var/lib/zraft}
            {{- end }}
            {{- if .Values.tls.enabled }}
            {{- include "zraft.tlsMount" "peer" | nindent 12 }}
            {{- end }}
      volumes:
        - {name: temporary, emptyDir: {}}
        {{- if not $backup.bucket }}
        - name: archive
          persistentVolumeClaim: {claimName: {{ $name }}}
        {{- end }}
        {{- if .Values.tls.enabled }}
        {{- include "zraft.tlsVolume" (dict "root" . "kind" "peer") | nindent 8 }}
        {{- end }}
{{- end }}
