{{/* SPDX-License-Identifier: Apache-2.0

Makes each Secret that does not exist yet. So to renew a certificate, delete its Secret, and run `helm upgrade`.
Members and clients have different CAs, because each certificate of the members' CA may do everything. */}}
{{- if and .Values.tls.enabled (not .Values.tls.peerSecret) }}
{{- $name := include "zraft.name" . }}
{{- $namespace := .Release.Namespace }}
{{- $days := 3650 }}
{{- $authorities := dict }}
{{- $renewed := dict }}
{{- range $kind := list "peer" "client" }}
{{- $old := (lookup "v1" "Secret" $namespace (printf "%s-%s-ca" $name $kind)).data }}
{{- if $old }}
{{- $_ := set $authorities $kind (buildCustomCert (get $old "tls.crt") (get $old "tls.key")) }}
{{- else }}
{{- $_ := set $authorities $kind (genCA (printf "%s %s CA" $name $kind) (mul 2 $days | int)) }}
{{- $_ := set $renewed $kind true }}
{{- end }}
---
apiVersion: v1
kind: Secret
type: kubernetes.io/tls
metadata:
  name: {{ $name }}-{{ $kind }}-ca
  labels: {{- include "zraft.labels" $ | nindent 4 }}
  annotations: {helm.sh/resource-policy: keep}
data:
  tls.crt: {{ (get $authorities $kind).Cert | b64enc }}
  tls.key: {{ (get $authorities $kind).Key | b64enc }}
{{- end }}

{{- /* The certificate of the members is ready for five. */}}
{{- $nodes := list }}
{{- range until 5 }}{{ $nodes = append $nodes (printf "%s-%d" $name .) }}{{ end }}
{{- $pods := printf "*.%s.%s.svc" $name $namespace }}
{{- $hosts := list "localhost" (printf "*.%s" $name) $pods (printf "%s.%s" $pods .Values.tls.clusterDomain) }}
{{- range $service := list $name (print $name "-client") }}
{{- $full := printf "%s.%s.svc" $service $namespace }}
{{- $hosts = concat $hosts (list $service (print $service "." $namespace) $full (print $full "." $.Values.tls.clusterDomain)) }}
{{- end }}
{{- range list
  (dict "kind" "peer" "ca" "peer" "user" "root" "hosts" $nodes "addresses" list)
  (dict "kind" "server" "ca" "client" "user" "root" "hosts" $hosts "addresses" (list "127.0.0.1"))
  (dict "kind" "client" "ca" "client" "user" "client" "hosts" list "addresses" list) }}
{{- $data := (lookup "v1" "Secret" $namespace (printf "%s-%s" $name .kind)).data }}
{{- if or (not $data) (hasKey $renewed .ca) }}
{{- $authority := get $authorities .ca }}
{{- $made := genSignedCert .user .addresses .hosts $days $authority }}
{{- $data = dict "ca.crt" (b64enc $authority.Cert) "tls.crt" (b64enc $made.Cert) "tls.key" (b64enc $made.Key) }}
{{- end }}
---
apiVersion: v1
kind: Secret
type: kubernetes.io/tls
metadata:
  name: {{ $name }}-{{ .kind }}
  labels: {{- include "zraft.labels" $ | nindent 4 }}
data: {{- toYaml $data | nindent 2 }}
{{- end }}
{{- end }}
