{{/* SPDX-License-Identifier: Apache-2.0 */}}
{{- $choice := toString .Values.monitoring.enabled }}
{{- if or (eq $choice "true") (and (eq $choice "auto") (.Capabilities.APIVersions.Has "monitoring.coreos.com/v1")) }}
{{- $labels := merge (include "zraft.labels" . | fromYaml) .Values.monitoring.labels }}
{{- $groups := (.Files.Get "files/alerts.yml" | fromYaml).groups }}
{{- if .Values.backup.enabled }}
{{- $groups = concat $groups (.Files.Get "files/archive_alerts.yml" | fromYaml).groups }}
{{- end }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "zraft.name" . }}
  labels: {{- toYaml $labels | nindent 4 }}
spec:
  selector:
    matchLabels: {{- include "zraft.labels" . | nindent 6 }}
  podMetricsEndpoints:
    - port: metrics
      interval: 10s
      # The alerts follow a member by its instance, and the address of a pod changes at each restart.
      relabelings:
        - {action: replace, sourceLabels: [__meta_kubernetes_pod_name], targetLabel: instance}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "zraft.name" . }}
  labels: {{- toYaml $labels | nindent 4 }}
spec:
  groups: {{- toYaml $groups | nindent 4 }}
{{- end }}
